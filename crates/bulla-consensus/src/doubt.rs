//! What becomes of a data directory that knows itself for a copy: it is never believed, unless a person vouches for it.
//!
//! A majority that would let it in says too little. One server that was away since the copy was made is a majority with it, and
//! the two would do without all that was acknowledged meanwhile. See decision 67.

use std::convert::Infallible;

use futures::future::join_all;
use tokio::time::sleep;

use crate::fence::Purpose;
use crate::introduction::{AGAIN, Introduction, Refusal};
use crate::log_store::LogEnd;
use crate::status::tell;

impl Introduction<'_> {
    /// Asks until the others can do without what this copy has. Till then it is left as it is: it may be the best there is, as when a
    /// whole cluster was moved.
    ///
    /// # Errors
    /// [`Refusal::Copied`] once a majority answers that are no copies and have forgotten nothing, or what any server has against it.
    pub(crate) async fn doubt(&self, log_end: LogEnd) -> Result<Infallible, Refusal> {
        let mut waited = false;
        loop {
            let mut believed = 0;
            for (peer, answer) in join_all(self.peers().map(|peer| self.ask(peer, Purpose::MayEnter))).await {
                let memory = self.welcome(peer, answer, log_end).await?;
                believed += usize::from(memory.is_some_and(|memory| memory.log_end.is_some()));
            }
            if self.are_most(believed) {
                return Err(Refusal::Copied);
            }
            if !std::mem::replace(&mut waited, true) {
                tracing::warn!("this data directory is a copy and takes no part; it waits for {WAITS_FOR}");
            }
            tell(self.told, WAITS_FOR.to_owned());
            sleep(AGAIN).await;
        }
    }
}

const WAITS_FOR: &str = "a majority of servers that are no copies, to be rebuilt from; or, if it was only moved and the directory that it \
                         was made of has not run since and never will, stop this server, remove the file `original` here, and start it again";
