//! Callers who mean no good: each says something that takes a server's time, memory or patience, until it hangs up.

use std::future::pending;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use futures::future::join_all;
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;

/// What a hostile caller does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hostile {
    /// Connects, and never says a word.
    Silent,
    /// Sends the head of a request byte by byte, for ever.
    SlowHead,
    /// Sends a body byte by byte.
    SlowBody,
    /// Asks again and again, and reads no answer.
    Deaf,
    /// Says half of something and hangs up on one side only.
    HalfClosed,
    /// Sends bytes that are no request right after one that is.
    Garbage,
    /// Sends a head without an end.
    LongHead,
    /// Sends a body without an end.
    LongBody,
    /// Sends JSON that is as deep as it is long.
    DeepBody,
    /// Sends a batch of far more things than one may have.
    LongBatch,
}

impl Hostile {
    /// All kinds of them.
    pub const ALL: [Hostile; 10] = [
        Hostile::Silent,
        Hostile::SlowHead,
        Hostile::SlowBody,
        Hostile::Deaf,
        Hostile::HalfClosed,
        Hostile::Garbage,
        Hostile::LongHead,
        Hostile::LongBody,
        Hostile::DeepBody,
        Hostile::LongBatch,
    ];

    /// Calls a server once, and returns the statuses that it answered with until it hung up.
    pub async fn call(self, server: SocketAddr) -> Vec<u16> {
        let Ok(mut stream) = connect(server).await else {
            return Vec::new();
        };
        let (mut hears, mut says) = stream.split();
        let mut heard = Vec::new();
        // What a server does not want to hear ends in an error, and so does listening to one that hangs up at once.
        if self == Hostile::Deaf {
            let _hung_up = self.say(&mut says).await;
        } else {
            tokio::select! {
                _hung_up = hears.read_to_end(&mut heard) => {}
                () = async { let _ = self.say(&mut says).await; pending().await } => {}
            }
        }
        let heard = String::from_utf8_lossy(&heard);
        let statuses = heard.split("HTTP/1.1 ").skip(1).filter_map(|answer| answer.get(..3)?.parse().ok());
        statuses.collect()
    }

    async fn say(self, server: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        match self {
            Hostile::Silent => Ok(()),
            Hostile::SlowHead => {
                server.write_all(b"GET /livez HTTP/1.1\r\nx: ").await?;
                again(server, b"x", BETWEEN_BYTES).await
            }
            Hostile::SlowBody => {
                server.write_all(post(1_000).as_bytes()).await?;
                again(server, b" ", BETWEEN_BYTES).await
            }
            Hostile::Deaf => {
                let questions = "GET /openapi.json HTTP/1.1\r\nhost: localhost\r\n\r\n".repeat(100);
                again(server, questions.as_bytes(), BETWEEN_BYTES).await
            }
            Hostile::HalfClosed => {
                server.write_all(b"GET /livez HTTP/1.1\r\nhost:").await?;
                server.shutdown().await
            }
            Hostile::Garbage => {
                server.write_all(b"GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n\0\x01\xff{]\r\n\r\n").await
            }
            Hostile::LongHead => {
                server.write_all(b"GET /livez HTTP/1.1\r\nx: ").await?;
                again(server, &[b'x'; 4_096], Duration::ZERO).await
            }
            Hostile::LongBody => {
                server.write_all(POST.as_bytes()).await?;
                server.write_all(b"transfer-encoding: chunked\r\n\r\n").await?;
                again(server, format!("1000\r\n{}\r\n", " ".repeat(4_096)).as_bytes(), Duration::ZERO).await
            }
            Hostile::DeepBody => {
                let depth = 100_000;
                let body =
                    format!("{{\"act\": \"transfer\", \"payload\": {}1{}}}", "{\"\":".repeat(depth), "}".repeat(depth));
                server.write_all((post(body.len()) + &body).as_bytes()).await
            }
            Hostile::LongBatch => {
                let body = format!("{{\"transfers\": [0{}]}}", ",0".repeat(300_000));
                server.write_all((post(body.len()) + &body).as_bytes()).await
            }
        }
    }
}

/// So many callers who are connected and say nothing. After every few hundred the server is `asked` something: who is answered
/// came in after all before, so none of them still waits to be let in.
///
/// # Panics
/// When one of them cannot connect.
pub async fn gather(server: SocketAddr, callers: u32, asked: impl AsyncFn()) -> Vec<TcpStream> {
    let mut crowd = Vec::new();
    while crowd.len() < callers as usize {
        let more = (callers as usize - crowd.len()).min(500);
        let more = join_all((0..more).map(|_| connect(server))).await;
        crowd.extend(more.into_iter().map(|caller| caller.expect("a connection")));
        asked().await;
    }
    crowd
}

/// Has sixty callers who live from a server's patience call each of these, again and again, while what is returned is kept.
pub fn pester(servers: &[SocketAddr]) -> JoinSet<()> {
    let mut calls = JoinSet::new();
    for hostile in PATIENT.repeat(HOSTILE_OF_A_KIND) {
        for &server in servers {
            let comes_in = BETWEEN_HOSTILE * calls.len() as u32;
            calls.spawn(async move {
                tokio::time::sleep(comes_in).await;
                loop {
                    hostile.call(server).await;
                    tokio::time::sleep(BETWEEN_CALLS).await;
                }
            });
        }
    }
    calls
}

/// From an address that no honest caller of a test has, where there is more than one address for this machine.
pub async fn connect(server: SocketAddr) -> io::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    // So that what one of them does not read is soon noticed.
    socket.set_recv_buffer_size(4 << 10)?;
    // Otherwise the system keeps their ports for a minute, and soon has none for the next ten thousand.
    socket.set_zero_linger()?;
    if cfg!(target_os = "linux") {
        socket.bind((Ipv4Addr::new(127, 0, 0, 2), 0).into())?;
    }
    socket.connect(server).await
}

async fn again(server: &mut (impl AsyncWrite + Unpin), piece: &[u8], pause: Duration) -> io::Result<()> {
    loop {
        server.write_all(piece).await?;
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
    }
}

/// The head of a request whose body is to have so many bytes.
pub fn post(length: usize) -> String {
    format!("{POST}content-length: {length}\r\n\r\n")
}

const POST: &str =
    "POST /v1/transfers HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-type: application/json\r\n";

/// Far less than any server waits, so that none of them is only silent.
const BETWEEN_BYTES: Duration = Duration::from_millis(10);

/// Others take as much processor time as they give, and here all share two.
const PATIENT: [Hostile; 6] =
    [Hostile::Silent, Hostile::SlowHead, Hostile::SlowBody, Hostile::HalfClosed, Hostile::Deaf, Hostile::Garbage];
const HOSTILE_OF_A_KIND: usize = 10;
/// They come in one after the other, as callers do.
const BETWEEN_HOSTILE: Duration = Duration::from_millis(5);
/// For those whose calls are soon over.
const BETWEEN_CALLS: Duration = Duration::from_millis(100);
