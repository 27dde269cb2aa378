//! The listening socket: bounded connections, no patience for slow ones, and an orderly end.
//!
//! ```text
//!   accept ──▶ a place? ──yes──▶ TLS ──▶ head ──▶ routes ──▶ answer ──▶ the next head ...
//!                 └─────no──▶ 429 from a few, and the rest are closed
//! ```

use std::error::Error;
use std::io::{self, ErrorKind::ConnectionAborted, ErrorKind::ConnectionReset};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Router;
use bulla_node::Node;
use bulla_node::config::LimitsSection;
use hyper::Request;
use hyper::body::{Body, Incoming};
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::server::graceful::{GracefulShutdown, Watcher};
use hyper_util::service::TowerToHyperService;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, oneshot};
use tokio::task::{JoinHandle, JoinSet};
use tokio_io_timeout::TimeoutStream;
use tokio_rustls::TlsAcceptor;

use super::connections::{Connections, Place};
use super::linger::Lingering;
use super::routes::{refusals, router};
use super::{descriptors, metrics};
use crate::access::{Access, Reread, Shown, now};

/// How long requests that are being answered may go on after the server was told to stop.
const LAST_ANSWERS: Duration = Duration::from_secs(10);

/// How long to wait when no connection can be accepted, for lack of file descriptors as a rule.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Bytes of the head of a request, 431 above; and of what is read ahead or written at once.
const HEAD_BYTES_MAX: usize = 64 << 10;

/// How many callers at once are told that there is no room.
const REFUSALS_MAX: usize = 64;

/// A node on HTTP/1.1, over TLS or not. Dropping it stops it as [`HttpServer::shutdown`] does, but does not wait.
#[derive(Debug)]
pub struct HttpServer {
    address: SocketAddr,
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl HttpServer {
    /// Serves `node` on `address`; port 0 takes a free one. Whoever reaches it may do everything: `bulla serve` is what asks
    /// for tokens and speaks TLS.
    ///
    /// # Errors
    /// When the address cannot be listened on.
    pub async fn start(node: Node, address: SocketAddr) -> io::Result<HttpServer> {
        HttpServer::start_on(node, TcpListener::bind(address).await?)
    }

    /// Serves `node` on a socket that listens already.
    ///
    /// # Errors
    /// When the socket does not know its own address.
    pub fn start_on(node: Node, listener: TcpListener) -> io::Result<HttpServer> {
        let limits = node.options().limits.clone();
        HttpServer::serve_router(router(node), limits, Access::default(), listener)
    }

    /// Serves any routes, with these limits on connections; over TLS where there is a certificate to show.
    pub(crate) fn serve_router(
        router: Router,
        limits: LimitsSection,
        access: Access,
        listener: TcpListener,
    ) -> io::Result<HttpServer> {
        let address = listener.local_addr()?;
        let (stop, stopped) = oneshot::channel();
        let task = tokio::spawn(serve(router, limits, access, listener, stopped));
        Ok(HttpServer { address, stop, task })
    }

    /// Where it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Accepts no more requests and waits for the answers to those that arrived, at most 10 seconds.
    pub async fn shutdown(self) {
        // It fails only when the task has ended, which is what is wanted.
        let _ = self.stop.send(());
        if let Err(error) = self.task.await {
            tracing::error!(%error, "http server ended early");
        }
    }
}

async fn serve(
    router: Router,
    limits: LimitsSection,
    access: Access,
    listener: TcpListener,
    mut stopped: oneshot::Receiver<()>,
) {
    let door = Door::new(router, &limits, access.shown.clone());
    let mut talks = JoinSet::new();
    let mut upkeep = tokio::time::interval(metrics::UPKEEP);
    loop {
        tokio::select! {
            // Dropping the server drops the sender, which ends the wait as well.
            _ = &mut stopped => break,
            _ = upkeep.tick() => {
                metrics::recorder().run_upkeep();
                access.look_at_ends(now());
            }
            _ = talks.join_next(), if !talks.is_empty() => {}
            accepted = listener.accept() => match accepted {
                Ok((stream, caller)) => door.open(stream, caller.ip(), &mut talks),
                // That caller left before it was accepted; the next one need not wait for that.
                Err(error) if matches!(error.kind(), ConnectionAborted | ConnectionReset) => {}
                Err(error) => {
                    tracing::warn!(%error, "no connection could be accepted");
                    door.connections.make_room();
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            },
        }
    }
    drop(listener);
    door.connections.stop();
    if tokio::time::timeout(LAST_ANSWERS, door.graceful.shutdown()).await.is_err() {
        tracing::warn!("some connections did not end in time and were cut");
    }
    talks.shutdown().await;
}

/// Who gets in, and what they find there.
struct Door {
    connections: Arc<Connections>,
    /// Those who may be told that there is no room, at once. The rest are not even told.
    refusals: Arc<Semaphore>,
    router: Router,
    refusing: Router,
    shown: Option<Arc<Reread<Shown>>>,
    header_time: Duration,
    reading_time: Duration,
    graceful: GracefulShutdown,
}

impl Door {
    fn new(router: Router, limits: &LimitsSection, shown: Option<Arc<Reread<Shown>>>) -> Door {
        let wanted = usize::try_from(limits.connections_max).unwrap_or(usize::MAX);
        let possible = descriptors::for_callers();
        if possible < wanted {
            tracing::warn!(wanted, possible, "fewer connections than connections_max: raise the limit on open files");
        }
        let address_max = usize::try_from(limits.address_connections_max).unwrap_or(usize::MAX);
        Door {
            connections: Connections::new(wanted.min(possible), address_max),
            refusals: Arc::new(Semaphore::new(REFUSALS_MAX)),
            router,
            refusing: refusals(),
            shown,
            header_time: Duration::from_millis(u64::from(limits.header_ms_max)),
            reading_time: Duration::from_millis(u64::from(limits.body_ms_max)),
            graceful: GracefulShutdown::new(),
        }
    }

    fn open(&self, stream: TcpStream, caller: IpAddr, talks: &mut JoinSet<()>) {
        // Answers are small and whole; waiting for more to send with them would only delay them.
        if let Err(error) = stream.set_nodelay(true) {
            tracing::debug!(%error, "a caller left at once");
        }
        if let Some(place) = self.connections.admit(caller) {
            let place = Arc::new(place);
            let talk = self.talk(stream, self.router.clone(), Some(place.clone()));
            talks.spawn(async move {
                tokio::select! {
                    () = talk => {}
                    () = place.lost() => {}
                }
            });
        } else if let Ok(refusal) = self.refusals.clone().try_acquire_owned() {
            let talk = self.talk(stream, self.refusing.clone(), None);
            talks.spawn(async move {
                talk.await;
                drop(refusal);
            });
        }
    }

    /// Everything that is said on one connection.
    fn talk(
        &self,
        stream: TcpStream,
        router: Router,
        place: Option<Arc<Place>>,
    ) -> impl Future<Output = ()> + Send + use<> {
        let tls = self.shown.as_ref().map(|shown| TlsAcceptor::from(shown.now().tls.clone()));
        let (watcher, header_time) = (self.graceful.watcher(), self.header_time);
        // A caller who takes nothing of an answer for this long is gone.
        let unread = Arc::<AtomicBool>::default();
        let mut stream = TimeoutStream::new(Lingering::new(stream, unread.clone()));
        stream.set_write_timeout(Some(self.reading_time));
        let stream = Box::pin(stream);
        async move {
            let ended = match tls {
                None => answer(stream, router, place, watcher, header_time, unread).await,
                Some(tls) => match tokio::time::timeout(header_time, tls.accept(stream)).await {
                    Ok(Ok(stream)) => answer(stream, router, place, watcher, header_time, unread).await,
                    Ok(Err(error)) => Err(error.into()),
                    Err(late) => Err(late.into()),
                },
            };
            if let Err(error) = ended {
                // Callers come and go; nobody needs to be woken.
                tracing::debug!(error, "connection ended early");
            }
        }
    }
}

async fn answer(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    router: Router,
    place: Option<Arc<Place>>,
    watcher: Watcher,
    header_time: Duration,
    unread: Arc<AtomicBool>,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    // HTTP/1.1 only: to tell it from HTTP/2 the builder would wait for first bytes without a limit.
    let mut builder = Builder::new(TokioExecutor::new()).http1_only();
    builder.http1().timer(TokioTimer::new()).header_read_timeout(header_time).max_buf_size(HEAD_BYTES_MAX);
    let routes = TowerToHyperService::new(router);
    let service = service_fn(move |mut request: Request<Incoming>| {
        let (place, routes, unread) = (place.clone(), routes.clone(), unread.clone());
        async move {
            let has_body = !request.body().is_end_stream();
            if let Some(place) = &place {
                place.work().await;
                request.extensions_mut().insert(place.clone());
            }
            let answered = routes.call(request).await;
            let is_refused = answered.as_ref().is_ok_and(|answer| !answer.status().is_success());
            unread.store(has_body && is_refused, Ordering::Relaxed);
            if let Some(place) = &place {
                place.wait(true);
            }
            answered
        }
    });
    let connection = builder.serve_connection(TokioIo::new(stream), service).into_owned();
    watcher.watch(connection).await
}
