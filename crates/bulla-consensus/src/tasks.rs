//! Tasks that run until their node stops. One that meets a bug takes its node with it: whoever relies on what it did would
//! wait for ever, and no other server would lead.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use futures::FutureExt;
use tokio::task::JoinSet;

use crate::engine::Engine;

#[derive(Default)]
pub(crate) struct Tasks(JoinSet<()>);

impl Tasks {
    /// Has a task of the node run; `name` is for whoever reads the log.
    pub(crate) fn spawn(
        &mut self,
        engine: &Arc<Engine>,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        let stop = engine.stop.clone();
        self.0.spawn(async move {
            if let Err(_told_by_the_panic_hook) = AssertUnwindSafe(task).catch_unwind().await {
                // First, because an embedder's logger may block or panic.
                stop.send_replace(true);
                tracing::error!(task = name, "a task panicked; this node stops");
            }
        });
    }

    /// Waits until all have ended.
    pub(crate) async fn ended(mut self) {
        while self.0.join_next().await.is_some() {}
    }
}
