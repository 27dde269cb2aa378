//! A bare connection: HTTP/1.1 (RFC 9112) to one server of this machine, with no TLS, no second try and no other server.
//!
//! The client library takes as much of the processors for a single request as the leader does, and they share them. This
//! takes little more than the kernel, as the programs do by which others are measured. See decision 81.

use std::io::{self, Write};
use std::time::{Duration, Instant};

use serde::de::DeserializeOwned;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::cli::Failure;

/// One connection, on which one request at a time is answered.
pub(super) struct Bare {
    /// Host and port.
    authority: String,
    stream: TcpStream,
    used: Instant,
    /// The request, and then its answer.
    buffer: Vec<u8>,
}

impl Bare {
    /// # Errors
    /// When nobody listens at this host and port.
    pub(super) async fn open(authority: &str) -> Result<Bare, Failure> {
        let stream = connect(authority).await.map_err(|error| unanswered(authority, &error))?;
        Ok(Bare { authority: authority.to_owned(), stream, used: Instant::now(), buffer: Vec::new() })
    }

    /// The body of the answer to a GET.
    ///
    /// # Errors
    /// When there is none in time, or its status is not 200.
    pub(super) async fn get(&mut self, path: &str) -> Result<&[u8], Failure> {
        self.begin("GET", path);
        self.buffer.extend_from_slice(b"\r\n");
        self.ask().await
    }

    /// The body of the answer to a POST, which `sends` one media type and `accepts` another.
    ///
    /// # Errors
    /// As [`Bare::get`].
    pub(super) async fn post(
        &mut self,
        path: &str,
        [sends, accepts]: [&str; 2],
        body: &[u8],
    ) -> Result<&[u8], Failure> {
        self.begin("POST", path);
        let length = body.len();
        write!(self.buffer, "content-type: {sends}\r\naccept: {accepts}\r\ncontent-length: {length}\r\n\r\n")
            .expect(IN_MEMORY);
        self.buffer.extend_from_slice(body);
        self.ask().await
    }

    fn begin(&mut self, method: &str, path: &str) {
        self.buffer.clear();
        write!(self.buffer, "{method} {path} HTTP/1.1\r\nhost: {}\r\n", self.authority).expect(IN_MEMORY);
    }

    async fn ask(&mut self) -> Result<&[u8], Failure> {
        let exchanged = timeout(ANSWER_MAX, self.exchange()).await.unwrap_or_else(|late| Err(late.into()));
        let head = exchanged.map_err(|error| unanswered(&self.authority, &error))?;
        match (head.status, &self.buffer[head.bytes..]) {
            (200, body) => Ok(body),
            (status, body) => {
                let (authority, body) = (&self.authority, String::from_utf8_lossy(body));
                Err(Failure::could_not(format!("{authority} answers {status}: {body}")).and(ONCE))
            }
        }
    }

    /// Sends the buffer, and fills it with the answer.
    async fn exchange(&mut self) -> io::Result<Head> {
        let now = Instant::now();
        if now - std::mem::replace(&mut self.used, now) > IDLE_MAX {
            self.stream = connect(&self.authority).await?;
        }
        self.stream.write_all(&self.buffer).await?;
        self.buffer.clear();
        loop {
            self.buffer.reserve(READ_BYTES_MIN);
            if self.stream.read_buf(&mut self.buffer).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            if let Some(head) = Head::of_whole(&self.buffer)? {
                return Ok(head);
            }
        }
    }
}

/// Reads the body of an answer.
///
/// # Errors
/// When it is not this JSON.
pub(super) fn json<T: DeserializeOwned>(body: &[u8]) -> Result<T, Failure> {
    serde_json::from_slice(body).map_err(|error| Failure::caused("an answer cannot be read", &error))
}

/// What an answer begins with.
#[derive(Debug, PartialEq, Eq)]
struct Head {
    status: u16,
    bytes: usize,
}

impl Head {
    /// `None` while some of the answer is still to come.
    fn of_whole(answer: &[u8]) -> io::Result<Option<Head>> {
        let mut headers = [httparse::EMPTY_HEADER; 16];
        let mut head = httparse::Response::new(&mut headers);
        let httparse::Status::Complete(bytes) = head.parse(answer).map_err(io::Error::other)? else { return Ok(None) };
        let length = head.headers.iter().find(|header| header.name.eq_ignore_ascii_case("content-length"));
        let length = length.and_then(|header| str::from_utf8(header.value).ok()?.parse::<usize>().ok());
        let (status, length) = head.code.zip(length).ok_or_else(|| io::Error::other("an answer has no length"))?;
        Ok((answer.len() - bytes >= length).then_some(Head { status, bytes }))
    }
}

async fn connect(authority: &str) -> io::Result<TcpStream> {
    let stream = TcpStream::connect(authority).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

fn unanswered(authority: &str, error: &io::Error) -> Failure {
    Failure::caused(format_args!("{authority} does not answer"), error).and(ONCE)
}

/// Longer than a server lets a request take.
const ANSWER_MAX: Duration = Duration::from_secs(40);
/// Below the time after which a server closes a connection that asks for nothing.
const IDLE_MAX: Duration = Duration::from_secs(4);
const READ_BYTES_MIN: usize = 1 << 10;
const IN_MEMORY: &str = "memory takes what is written";
const ONCE: &str = "with --bare nothing is asked again: leave it out, or give less load";

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    const ANSWER: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\nlive";

    #[test]
    fn an_answer_is_whole_with_its_last_byte_and_not_before() {
        assert!((0..ANSWER.len()).all(|length| Head::of_whole(&ANSWER[..length]).unwrap().is_none()));
        assert_eq!(Head::of_whole(ANSWER).unwrap(), Some(Head { status: 200, bytes: ANSWER.len() - 4 }));
    }

    /// What a GET comes to where a server says this, and hangs up.
    async fn told(answer: &[u8]) -> Option<Vec<u8>> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut bare = Bare::open(&listener.local_addr().unwrap().to_string()).await.ok()?;
        let (mut server, _) = listener.accept().await.unwrap();
        server.write_all(answer).await.unwrap();
        server.shutdown().await.unwrap();
        bare.get("/livez").await.map(Vec::from).ok()
    }

    #[tokio::test]
    async fn a_refusal_half_an_answer_and_one_without_a_length_are_no_answers() {
        assert_eq!(told(ANSWER).await.unwrap(), b"live");
        assert_eq!(told(b"HTTP/1.1 429 Too Many Requests\r\ncontent-length: 0\r\n\r\n").await, None);
        assert_eq!(told(&ANSWER[..ANSWER.len() - 1]).await, None);
        assert_eq!(told(b"HTTP/1.1 200 OK\r\n\r\nlive").await, None);
    }
}
