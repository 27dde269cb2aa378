//! Calls as the clients of etcd and immudb make them: gRPC, which is HTTP/2 with each message behind its length.

use bytes::{BufMut, Bytes};
use h2::client::SendRequest;
use http::{HeaderMap, Request};
use tokio::net::TcpStream;

use crate::failure::{Failure, because};

/// A connection to a server, which several clients may share.
#[derive(Clone)]
pub struct Connection {
    requests: SendRequest<Bytes>,
    port: u16,
    /// Go with every call.
    pub headers: HeaderMap,
}

impl Connection {
    /// # Errors
    /// When the server does not take it.
    pub async fn open(port: u16) -> Result<Connection, Failure> {
        let stream = TcpStream::connect(("127.0.0.1", port)).await.map_err(because("cannot connect"))?;
        stream.set_nodelay(true).map_err(because("cannot connect"))?;
        let (requests, driver) = h2::client::handshake(stream).await.map_err(because("the server speaks no HTTP/2"))?;
        // Whatever breaks it is told to those who wait for answers.
        tokio::spawn(driver);
        Ok(Connection { requests, port, headers: HeaderMap::new() })
    }

    /// Sends a message to a method, such as `/etcdserverpb.KV/Put`, and returns the one that it is answered with.
    ///
    /// # Errors
    /// When there is no answer, or a refusal.
    pub async fn call(&self, method: &str, message: &[u8]) -> Result<Vec<u8>, Failure> {
        let answered = self.exchange(method, message).await;
        let (mut body, said) = answered.map_err(because(format_args!("{method} is not answered")))?;
        match said.get("grpc-status") {
            Some(status) if status == "0" && body.len() >= HEAD_BYTES => Ok(body.split_off(HEAD_BYTES)),
            status => Err(Failure(format!("{method} is refused with {status:?}: {:?}", said.get("grpc-message")))),
        }
    }

    /// The body of the answer, and the headers that tell how it went.
    async fn exchange(&self, method: &str, message: &[u8]) -> Result<(Vec<u8>, HeaderMap), h2::Error> {
        let request = Request::post(format!("http://127.0.0.1:{}{method}", self.port));
        let request = request.header("content-type", "application/grpc").header("te", "trailers");
        let mut request = request.body(()).expect("a request of constants and a port is valid");
        request.headers_mut().extend(self.headers.clone());
        let (answer, mut sent) = self.requests.clone().ready().await?.send_request(request, false)?;
        sent.send_data(framed(message), true)?;
        let (head, mut answer) = answer.await?.into_parts();
        let mut body = Vec::new();
        while let Some(data) = answer.data().await.transpose()? {
            // Room on the connection is given back by whoever has read.
            answer.flow_control().release_capacity(data.len())?;
            body.extend_from_slice(&data);
        }
        // A refusal has nothing but a head.
        Ok((body, answer.trailers().await?.unwrap_or(head.headers)))
    }
}

/// A message behind the word that it is not compressed, and its length.
fn framed(message: &[u8]) -> Bytes {
    let mut framed = Vec::with_capacity(HEAD_BYTES + message.len());
    framed.put_u8(0);
    framed.put_u32(message.len() as u32);
    framed.put_slice(message);
    framed.into()
}

const HEAD_BYTES: usize = 5;
