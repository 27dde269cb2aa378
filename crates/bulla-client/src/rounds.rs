//! Rounds: one request is under way at a time, and whatever is asked meanwhile goes with the next one.
//!
//! ```text
//!  asked       a    b  c  d    a  e
//!  under way   a ───────────▶  b c d a e ───────────▶
//! ```

use std::sync::Arc;

use tokio::sync::{mpsc, oneshot};
use tokio::task::yield_now;

use crate::{Client, ClientError};

/// Where acts wait for their round.
#[derive(Clone, Debug)]
pub(crate) struct Rounds<Act, Answer>(mpsc::Sender<Asked<Act, Answer>>);

/// What is known of an act that got no answer of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unanswered {
    NotDone,
    MayBeDone,
}

type Asked<Act, Answer> = (Act, oneshot::Sender<Result<Answer, Unanswered>>);

impl<Act: Send + 'static, Answer: Send + 'static> Rounds<Act, Answer> {
    /// Starts the task that has `send` get an answer for each of up to `acts_max` acts, in their order.
    pub(crate) fn start<Sent>(client: Arc<Client>, acts_max: usize, send: fn(Arc<Client>, Vec<Act>) -> Sent) -> Self
    where
        Sent: Future<Output = Result<Vec<Answer>, ClientError>> + Send + 'static,
    {
        let (asked, mut queue) = mpsc::channel(acts_max);
        tokio::spawn(async move {
            while let Some(round) = gather(&mut queue).await {
                let (acts, callers): (Vec<_>, Vec<_>) = round.into_iter().unzip();
                match send(client.clone(), acts).await {
                    Ok(answers) => callers.into_iter().zip(answers).for_each(|(caller, its)| _ = caller.send(Ok(its))),
                    Err(error) => {
                        callers.into_iter().for_each(|caller| _ = caller.send(Err(Unanswered::by(&error))));
                        // These have waited through its attempts, and are not to wait through those of another round.
                        while let Ok((_, caller)) = queue.try_recv() {
                            _ = caller.send(Err(Unanswered::NotDone));
                        }
                    }
                }
            }
        });
        Rounds(asked)
    }

    pub(crate) async fn ask(&self, act: Act) -> Result<Answer, Unanswered> {
        let (caller, answered) = oneshot::channel();
        // Both fail when the runtime that sends has ended.
        self.0.send((act, caller)).await.map_err(|_| Unanswered::NotDone)?;
        answered.await.unwrap_or(Err(Unanswered::MayBeDone))
    }
}

impl Unanswered {
    fn by(error: &ClientError) -> Unanswered {
        match error {
            ClientError::Undecided { .. } => Unanswered::MayBeDone,
            _ => Unanswered::NotDone,
        }
    }
}

/// The acts of the next round, without those that nobody waits for any more; `None` when no more can come.
async fn gather<Act, Answer>(queue: &mut mpsc::Receiver<Asked<Act, Answer>>) -> Option<Vec<Asked<Act, Answer>>> {
    let (mut round, acts_max) = (Vec::new(), queue.max_capacity());
    while round.is_empty() {
        round.push(queue.recv().await?);
        // Tasks that have just been answered get to ask again first: else they would take turns with the others for ever.
        yield_now().await;
        while let room @ 1.. = acts_max - round.len()
            && !queue.is_empty()
        {
            queue.recv_many(&mut round, room).await;
            yield_now().await;
        }
        round.retain(|(_, caller)| !caller.is_closed());
    }
    Some(round)
}

#[cfg(test)]
mod tests {
    use tokio::time::{Duration, sleep};

    use super::*;
    use crate::ClientOptions;

    #[tokio::test(start_paused = true)]
    async fn acts_that_wait_behind_a_round_that_fails_are_given_back_and_later_ones_are_sent() {
        let client = Client::new(ClientOptions::new(["http://127.0.0.1:1"])).unwrap();
        let rounds = Rounds::start(Arc::new(client), 10, |_, acts| async move {
            sleep(Duration::from_secs(2)).await;
            if acts == ["fails"] { Err(ClientError::NoEndpoint.undecided(Vec::new())) } else { Ok(acts) }
        });
        let ask_at = async |second, act| {
            sleep(Duration::from_secs(second)).await;
            rounds.ask(act).await
        };
        let answers = tokio::join!(ask_at(0, "fails"), ask_at(1, "waits"), ask_at(3, "later"));
        assert_eq!(answers, (Err(Unanswered::MayBeDone), Err(Unanswered::NotDone), Ok("later")));
    }
}
