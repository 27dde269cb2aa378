//! The network of a simulation: it delays, loses and repeats messages, and cuts servers apart.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bulla_consensus::{Lane, NodeId, Transport, TransportError};
use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::sync::oneshot;

use crate::chance::Chance;

type Answered = oneshot::Sender<Result<Bytes, TransportError>>;

/// One call from one server to another.
pub struct Call {
    pub from: NodeId,
    pub to: NodeId,
    pub lane: Lane,
    pub request: Bytes,
    answer: Answered,
}

/// What one server answers another.
struct Reply {
    from: NodeId,
    to: NodeId,
    answer: Answered,
    bytes: Bytes,
}

/// Something that arrives.
pub enum Arrival {
    /// At the server that is called.
    Request(Call),
    /// The same request once more: nobody waits for its answer.
    Repeated { from: NodeId, to: NodeId, lane: Lane, request: Bytes },
    /// At the server that called; `None` when nothing comes back.
    Answer { answer: Answered, bytes: Result<Bytes, TransportError> },
}

/// What a link does to messages in one direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Link {
    /// Brings them, sooner or later.
    #[default]
    Open,
    /// Nothing arrives, and nobody is told.
    Silent,
    /// Nothing arrives, and the sender learns of it.
    Refusing,
    /// Nothing arrives until it is open again, and then everything does: TCP sends it again.
    Stalled,
}

/// How good the network is at the moment.
#[derive(Debug, Clone, Copy)]
pub struct Quality {
    /// The longest time that a message takes, in ticks, and at least one.
    pub ticks_max: u64,
    /// Of a thousand messages, how many are lost.
    pub lost: usize,
    /// Of a thousand requests, how many arrive twice.
    pub repeated: usize,
}

/// All that is on its way.
pub struct Network {
    called: Arc<Mutex<Vec<Call>>>,
    answered: Arc<Mutex<Vec<Reply>>>,
    /// Calls that nobody will answer. Their callers would notice if these were dropped.
    silenced: Vec<Answered>,
    /// What met a link that is [`Link::Stalled`].
    stalled: (Vec<Call>, Vec<Reply>),
    /// By the tick in which it arrives, and in the order in which it was sent.
    under_way: BTreeMap<(u64, u64), Arrival>,
    sent: u64,
    /// When the last message of a lane arrives: none overtakes another.
    last: BTreeMap<(NodeId, NodeId, u8), u64>,
    links: BTreeMap<(NodeId, NodeId), Link>,
    pub quality: Quality,
    pub lost: u64,
    chance: Chance,
}

impl Network {
    pub fn new(chance: Chance) -> Self {
        Self {
            called: Arc::default(),
            answered: Arc::default(),
            silenced: Vec::new(),
            stalled: Default::default(),
            under_way: BTreeMap::new(),
            sent: 0,
            last: BTreeMap::new(),
            links: BTreeMap::new(),
            quality: Quality { ticks_max: 1, lost: 0, repeated: 0 },
            lost: 0,
            chance,
        }
    }

    /// The calling half of a server.
    pub fn transport(&self, from: NodeId) -> Arc<dyn Transport> {
        Arc::new(Caller { from, called: self.called.clone() })
    }

    /// Where the answer to a call is left by the server that was called.
    pub fn answers(&self, call: Call) -> (Bytes, impl FnOnce(Bytes) + Send + 'static) {
        let answered = self.answered.clone();
        let Call { from, to, request, answer, .. } = call;
        let leave = move |bytes| answered.lock().expect(NO_PANIC).push(Reply { from: to, to: from, answer, bytes });
        (request, leave)
    }

    /// What a message in this direction meets.
    pub fn set_link(&mut self, from: NodeId, to: NodeId, link: Link) {
        self.links.insert((from, to), link);
    }

    /// Opens all links.
    pub fn join(&mut self) {
        self.links.clear();
        let (calls, replies) = std::mem::take(&mut self.stalled);
        self.called.lock().expect(NO_PANIC).splice(..0, calls);
        self.answered.lock().expect(NO_PANIC).splice(..0, replies);
    }

    /// Takes what the servers have sent during this tick.
    pub fn collect(&mut self, tick: u64) {
        let called = std::mem::take(&mut *self.called.lock().expect(NO_PANIC));
        for call in called {
            let (from, to, lane) = (call.from, call.to, call.lane);
            match self.fate(from, to) {
                Link::Open => {
                    let again = self.chance.below(1_000) < self.quality.repeated;
                    let request = call.request.clone();
                    self.send(tick, (from, to, 1 + lane as u8), Arrival::Request(call));
                    if again {
                        let repeated = Arrival::Repeated { from, to, lane, request };
                        self.send(tick, (from, to, 1 + lane as u8), repeated);
                    }
                }
                Link::Stalled => self.stalled.0.push(call),
                link => self.lose(tick, link, from, call.answer),
            }
        }
        let answered = std::mem::take(&mut *self.answered.lock().expect(NO_PANIC));
        for Reply { from, to, answer, bytes } in answered {
            match self.fate(from, to) {
                Link::Open => self.send(tick, (from, to, ANY_LANE), Arrival::Answer { answer, bytes: Ok(bytes) }),
                Link::Stalled => self.stalled.1.push(Reply { from, to, answer, bytes }),
                link => self.lose(tick, link, to, answer),
            }
        }
    }

    /// What arrives in this tick, in order.
    pub fn arrivals(&mut self, tick: u64) -> Vec<Arrival> {
        let later = self.under_way.split_off(&(tick + 1, 0));
        std::mem::replace(&mut self.under_way, later).into_values().collect()
    }

    /// Tells whoever called that nobody is there.
    pub fn refuse(&mut self, tick: u64, call: Call) {
        self.lose(tick, Link::Refusing, call.from, call.answer);
    }

    fn fate(&mut self, from: NodeId, to: NodeId) -> Link {
        match self.links.get(&(from, to)).copied().unwrap_or_default() {
            Link::Open if self.chance.below(1_000) < self.quality.lost => {
                [Link::Silent, Link::Refusing][self.chance.below(2)]
            }
            link => link,
        }
    }

    fn lose(&mut self, tick: u64, link: Link, caller: NodeId, answer: Answered) {
        self.lost += 1;
        if link == Link::Refusing {
            let bytes = Err(TransportError::Unreachable("the connection was lost".into()));
            self.send(tick, (caller, caller, ANY_LANE), Arrival::Answer { answer, bytes });
        } else {
            self.silenced.push(answer);
        }
    }

    fn send(&mut self, tick: u64, lane: (NodeId, NodeId, u8), message: Arrival) {
        let takes = 1 + self.chance.below(self.quality.ticks_max as usize) as u64;
        let mut arrives = tick + takes;
        if lane.2 != ANY_LANE {
            let last = self.last.entry(lane).or_default();
            arrives = arrives.max(*last);
            *last = arrives;
        }
        self.sent += 1;
        self.under_way.insert((arrives, self.sent), message);
    }
}

struct Caller {
    from: NodeId,
    called: Arc<Mutex<Vec<Call>>>,
}

impl Transport for Caller {
    fn call(
        &self,
        to: NodeId,
        lane: Lane,
        request: Bytes,
        ttl: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async move {
            let (answer, answered) = oneshot::channel();
            self.called.lock().expect(NO_PANIC).push(Call { from: self.from, to, lane, request, answer });
            match tokio::time::timeout(ttl, answered).await {
                Ok(Ok(answer)) => answer,
                Ok(Err(_other_end_gone)) => Err(TransportError::Unreachable("the connection was lost".into())),
                Err(_late) => Err(TransportError::TimedOut),
            }
        })
    }
}

/// Of answers: each finds its way by itself.
const ANY_LANE: u8 = 0;
const NO_PANIC: &str = "one thread, and it does not panic here";
