//! The caller's end of one connection: makes it, sends calls, matches answers, notices that it died.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bulla_node::config::Address;
use bulla_node::{CertifiedInstance, Lane, NodeId, TransportError};
use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpStream, lookup_host};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{Instant, MissedTickBehavior};

use super::backoff::Backoff;
use super::frame::{BODY_BYTES_MAX, Frame, FrameError, Kind, read_frame, write_frame};
use super::hello::Hello;
use super::security::{PeerStream, Secured, refused_or_unreachable};
use super::sent::Sent;
use super::{HELLO_BODY_BYTES_MAX, LocalNode, PeerSecurity};

/// A request on its way, and where its answer is wanted.
pub(super) struct Call {
    pub(super) request: Bytes,
    pub(super) answer: oneshot::Sender<Result<Bytes, TransportError>>,
}

/// One lane to one peer, over one connection after another.
pub(super) struct Line {
    pub(super) me: LocalNode,
    pub(super) to: NodeId,
    pub(super) address: Address,
    /// Where its name led last.
    pub(super) known: Vec<SocketAddr>,
    pub(super) lane: Lane,
    pub(super) security: PeerSecurity,
}

impl Line {
    /// Serves calls until nobody can make any. Only a call makes a connection.
    pub(super) async fn run(mut self, mut calls: mpsc::Receiver<Call>) {
        let mut backoff = Backoff::default();
        let mut refused = None;
        while let Some(call) = calls.recv().await {
            if call.answer.is_closed() {
                continue;
            }
            if let Some(error) = backoff.refuses(Instant::now()) {
                call.fail(error);
                continue;
            }
            match self.connect().await {
                Err(error) => {
                    self.log_no_connection(&error, &mut refused);
                    backoff.failed(error.clone(), Instant::now(), jitter());
                    call.fail(error);
                }
                Ok(secured) => {
                    let ended = self.converse(secured, call, &mut calls).await;
                    tracing::debug!(peer = self.to, lane = ?self.lane, why = %ended.why, "connection to peer ended");
                    if matches!(ended.why, TransportError::Refused(_)) {
                        self.call_others_first().await;
                        self.log_no_connection(&ended.why, &mut refused);
                    } else {
                        refused = None;
                    }
                    // A peer that says hello and nothing else is not a peer that is back.
                    match ended.answered {
                        true => backoff.succeeded(),
                        false => backoff.failed(ended.why, Instant::now(), jitter()),
                    }
                }
            }
        }
    }

    /// A peer that is down comes back by itself. One that refuses does not, so a person is told, once.
    fn log_no_connection(&self, error: &TransportError, refused: &mut Option<String>) {
        match error {
            TransportError::Refused(why) if refused.as_ref() != Some(why) => {
                let (peer, address, lane) = (self.to, &self.address, self.lane);
                tracing::warn!(peer, %address, ?lane, why, "what answers for a peer is refused, or refuses this node; check its address, and that its data directory is of the same ledger");
                *refused = Some(why.clone());
            }
            _ => tracing::debug!(peer = self.to, lane = ?self.lane, %error, "no connection to peer"),
        }
    }

    /// To where the name led last, so that no name server is needed for that; and if nobody answers there, to where it leads
    /// now.
    async fn connect(&mut self) -> Result<Secured, TransportError> {
        let known = self.known.clone();
        let connected = self.connect_to_one_of(&known).await;
        if connected.is_ok() {
            return connected;
        }
        self.look_up().await?;
        let news: Vec<_> = self.known.iter().copied().filter(|address| !known.contains(address)).collect();
        if news.is_empty() { connected } else { self.connect_to_one_of(&news).await }
    }

    /// The one that answers is called first the next time.
    async fn connect_to_one_of(&mut self, addresses: &[SocketAddr]) -> Result<Secured, TransportError> {
        let mut connected = Err(TransportError::Unreachable("there is no address to call".to_owned()));
        for address in addresses {
            connected = self.connect_to(*address).await;
            if connected.is_ok() {
                self.known.sort_by_key(|known| known != address);
                break;
            }
        }
        connected
    }

    async fn connect_to(&self, address: SocketAddr) -> Result<Secured, TransportError> {
        let connected = tokio::time::timeout(CONNECT_TIME_MAX, async {
            let socket = TcpStream::connect(address).await.map_err(|error| unreachable(&error))?;
            socket.set_nodelay(true).map_err(|error| unreachable(&error))?;
            let peer = LocalNode { node_id: self.to, ..self.me };
            let mut secured = self.security.secure(socket, peer).await?;
            self.greet(&mut secured.stream).await?;
            Ok(secured)
        });
        connected.await.unwrap_or_else(|_| Err(TransportError::Unreachable("connecting took too long".to_owned())))
    }

    /// What has answered last was replaced. The name may lead to the one in its place.
    async fn call_others_first(&mut self) {
        let replaced = self.known[0];
        self.look_up().await.expect("it leads at least to where it did");
        self.known.sort_by_key(|known| *known == replaced);
    }

    /// Finds out where the peer is now. A name that leads nowhere for the moment leads where it did.
    async fn look_up(&mut self) -> Result<(), TransportError> {
        let found = tokio::time::timeout(LOOK_UP_TIME_MAX, lookup_host((self.address.host(), self.address.port())));
        let found: Vec<SocketAddr> = found.await.ok().and_then(Result::ok).into_iter().flatten().collect();
        if !found.is_empty() {
            self.known = found;
        }
        match self.known.is_empty() {
            true => Err(TransportError::Refused(format!("the name in {} leads nowhere", self.address))),
            false => Ok(()),
        }
    }

    /// Says hello, and makes sure that the answer comes from the node that was called.
    async fn greet(&self, stream: &mut PeerStream) -> Result<(), TransportError> {
        let hello = Hello::new(self.me, self.to);
        let frame = Frame::hello(self.lane, &hello);
        write_frame(stream, &frame).await.map_err(|error| refused_or_unreachable(&error))?;
        stream.flush().await.map_err(|error| refused_or_unreachable(&error))?;

        let answer = match read_frame(stream, HELLO_BODY_BYTES_MAX).await {
            Ok(frame) => frame,
            Err(FrameError::Io(error)) => return Err(refused_or_unreachable(&error)),
            Err(FrameError::Closed) => return Err(unreachable(&FrameError::Closed)),
            Err(error) => return Err(TransportError::Refused(error.to_string())),
        };
        match answer.kind {
            Kind::Hello => {}
            Kind::Error => return Err(TransportError::Refused(sentence(&answer.body))),
            Kind::Request | Kind::Response => {
                return Err(TransportError::Refused("the other end did not say hello".to_owned()));
            }
        }
        let peer = Hello::decode(&answer.body).map_err(TransportError::Refused)?;
        peer.check_meant_for(self.me).map_err(TransportError::Refused)?;
        if peer.from != self.to {
            let other =
                format!("node {} answers at the address of node {}; check the peer addresses", peer.from, self.to);
            return Err(TransportError::Refused(other));
        }
        Ok(())
    }

    /// Carries `first` and the calls after it until the connection ends. Calls that were sent and not
    /// answered fail; those that still wait are left for the next connection.
    async fn converse(&self, secured: Secured, first: Call, calls: &mut mpsc::Receiver<Call>) -> Ended {
        let (reader, writer) = tokio::io::split(secured.stream);
        let sent = Mutex::new(Sent::default());
        let why = tokio::select! {
            why = send_calls(writer, self.lane, secured.proof.instance(), first, calls, &sent) => why,
            why = take_answers(reader, self.lane, &sent) => why,
            why = watch_silence(&sent) => why,
        };
        let mut sent = sent.into_inner().expect("no holder of the lock panics");
        sent.fail(&why);
        Ended { why, answered: sent.answers > 0 }
    }
}

impl Call {
    fn fail(self, error: TransportError) {
        // The caller may have given up; then nobody needs to know.
        self.answer.send(Err(error)).ok();
    }
}

/// How a connection ended.
struct Ended {
    why: TransportError,
    answered: bool,
}

async fn send_calls(
    mut writer: impl AsyncWrite + Unpin,
    lane: Lane,
    instance: Option<CertifiedInstance>,
    first: Call,
    calls: &mut mpsc::Receiver<Call>,
    sent: &Mutex<Sent>,
) -> TransportError {
    let room = Arc::new(Semaphore::new(UNANSWERED_MAX));
    let mut next = Some(first);
    while let Some(Call { request, answer }) = next {
        if !answer.is_closed() {
            let room = room.clone().acquire_owned().await.expect("the semaphore is never closed");
            let request_id = sent.lock().expect("no holder of the lock panics").add(answer, room);
            if instance.is_some_and(|instance| !instance.may_be_sent(&request)) {
                return TransportError::Refused("what answers has a data directory that was replaced".to_owned());
            }
            let frame = Frame { kind: Kind::Request, lane, request_id, body: request };
            if let Err(error) = write_frame(&mut writer, &frame).await {
                return unreachable(&error);
            }
        }
        next = match calls.try_recv() {
            Ok(call) => Some(call),
            Err(_) => {
                if let Err(error) = writer.flush().await {
                    return unreachable(&error);
                }
                calls.recv().await
            }
        };
    }
    TransportError::Unreachable("the transport is shutting down".to_owned())
}

async fn take_answers(mut reader: impl AsyncRead + Unpin, lane: Lane, sent: &Mutex<Sent>) -> TransportError {
    loop {
        let frame = match read_frame(&mut reader, BODY_BYTES_MAX).await {
            Ok(frame) if frame.lane == lane => frame,
            Ok(_) => {
                return TransportError::Unreachable("the peer answered on another lane".to_owned());
            }
            Err(error) => return unreachable(&error),
        };
        let answer = match frame.kind {
            Kind::Response => Ok(frame.body),
            Kind::Error => Err(TransportError::Refused(sentence(&frame.body))),
            Kind::Hello | Kind::Request => {
                return TransportError::Unreachable("the peer asked instead of answering".to_owned());
            }
        };
        sent.lock().expect("no holder of the lock panics").answer(frame.request_id, answer);
    }
}

/// Resolves when the peer seems to be gone. A peer that lost its power closes no connection, and the
/// kernel would go on sending to it for a quarter of an hour.
async fn watch_silence(sent: &Mutex<Sent>) -> TransportError {
    let mut ticks = tokio::time::interval(SILENCE_CHECK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        let now = ticks.tick().await;
        if sent.lock().expect("no holder of the lock panics").give_up(now) {
            return TransportError::Unreachable("the peer fell silent".to_owned());
        }
    }
}

fn unreachable(error: &(impl std::error::Error + ?Sized)) -> TransportError {
    TransportError::Unreachable(error.to_string())
}

fn sentence(body: &[u8]) -> String {
    String::from_utf8_lossy(body).into_owned()
}

fn jitter() -> u32 {
    // Without randomness the peers merely try again at the same time.
    getrandom::u32().unwrap_or(0)
}

/// Name servers that do not answer are given up one after the other.
const LOOK_UP_TIME_MAX: Duration = Duration::from_secs(10);
const CONNECT_TIME_MAX: Duration = Duration::from_secs(3);
const SILENCE_CHECK: Duration = Duration::from_secs(1);

// Sent and not answered. Callers that gave up count until the next check.
const UNANSWERED_MAX: usize = 4096;

#[cfg(test)]
mod tests {
    use bulla_node::PeerHandler;
    use futures::future::BoxFuture;
    use tokio::net::TcpListener;
    use uuid::Uuid;

    use super::*;
    use crate::peer::serve_peers;

    struct Echo;

    impl PeerHandler for Echo {
        fn handle(&self, _from: NodeId, _lane: Lane, request: Bytes) -> BoxFuture<'static, Bytes> {
            Box::pin(async { request })
        }
    }

    #[tokio::test]
    async fn a_peer_is_reached_although_nobody_answers_at_the_first_of_its_addresses() {
        let (silent, answers) = (TcpListener::bind("127.0.0.1:0").await, TcpListener::bind("127.0.0.1:0").await);
        let (silent, answers) = (silent.unwrap(), answers.unwrap());
        let (first, second) = (silent.local_addr().unwrap(), answers.local_addr().unwrap());
        let node = |node_id| LocalNode { ledger_id: Uuid::from_u128(1), node_id };
        let never = std::future::pending();
        tokio::spawn(serve_peers(answers, node(1), vec![2], std::sync::Arc::new(Echo), PeerSecurity::Insecure, never));

        let address = first.to_string().parse().unwrap();
        let (me, lane, security) = (node(2), Lane::Control, PeerSecurity::Insecure);
        let mut line = Line { me, to: 1, address, known: vec![first, second], lane, security };
        line.connect().await.expect("the second one answers");
        assert_eq!(line.known, [second, first], "it is called first the next time");
    }

    #[tokio::test]
    async fn after_a_replaced_directory_has_answered_the_name_is_followed_to_where_it_leads_now() {
        let [replaced, new] = ["192.0.2.1:7700", "192.0.2.2:7700"].map(|address| address.parse().unwrap());
        let (me, lane) = (LocalNode { ledger_id: Uuid::from_u128(1), node_id: 2 }, Lane::Control);
        let address = "192.0.2.2:7700".parse().unwrap();
        let mut line = Line { me, to: 1, address, known: vec![replaced], lane, security: PeerSecurity::Insecure };
        line.call_others_first().await;
        assert_eq!(line.known, [new]);
    }
}
