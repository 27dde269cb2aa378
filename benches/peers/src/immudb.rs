//! immudb: one server that hashes and chains what it is given, and clients that set keys.

use std::path::Path;
use std::time::Duration;

use http::HeaderValue;
use tokio::process::Command;
use tokio::time::sleep;

use crate::failure::{Failure, because};
use crate::figures::Figures;
use crate::grpc::Connection;
use crate::process::{self, Servers};
use crate::protobuf::{Value, field, message};
use crate::puts::Puts;

/// Starts a server, and has clients set keys for so many seconds.
///
/// # Errors
/// When it ends, refuses a request, or does not have a transaction for each in the end.
pub async fn run(program: &Path, work: Puts, seconds: u64) -> Result<Figures, Failure> {
    let mut servers = Servers::new()?;
    let [port] = process::free_ports()?;
    let mut server = Command::new(program);
    server.current_dir(servers.directory()).args(["--dir=data", "--address=127.0.0.1", &format!("--port={port}")]);
    server.args(["--synced", "--metrics-server=false", "--web-server=false", "--pgsql-server=false"]);
    servers.start(&mut server)?;
    let figures = servers.during(measure(port, work, Duration::from_secs(seconds))).await?;
    servers.end().await?;
    Ok(figures)
}

async fn measure(port: u16, work: Puts, time: Duration) -> Result<Figures, Failure> {
    let session = session(port).await?;
    let before = transactions(&session).await?;
    let (figures, requests) = work.send(std::slice::from_ref(&session), request, time).await?;
    match transactions(&session).await? - before {
        found if found == requests => Ok(figures),
        found => Err(Failure(format!("immudb has {found} transactions after {requests} requests"))),
    }
}

/// A connection to the database that a new server has, as soon as it listens.
async fn session(port: u16) -> Result<Connection, Failure> {
    let mut connection = loop {
        match Connection::open(port).await {
            Ok(connection) => break connection,
            Err(_still_starting) => sleep(Duration::from_millis(50)).await,
        }
    };
    let user_password_database = message([(1, "immudb"), (2, "immudb"), (3, "defaultdb")]);
    let opened = connection.call("/immudb.schema.ImmuService/OpenSession", &user_password_database).await?;
    let Some(Value::Bytes(id)) = field(&opened, 1) else { return Err(Failure("immudb names no session".to_owned())) };
    connection.headers.insert("sessionid", HeaderValue::from_bytes(id).map_err(because("immudb names no session"))?);
    Ok(connection)
}

/// `txId` of its `ImmutableState`, which is left out while it is 0.
async fn transactions(session: &Connection) -> Result<u64, Failure> {
    let state = session.call("/immudb.schema.ImmuService/CurrentState", &[]).await?;
    Ok(if let Some(Value::Number(last)) = field(&state, 2) { last } else { 0 })
}

/// A `SetRequest`, which is one transaction. It is answered when its keys can be read.
fn request(pairs: Vec<Vec<u8>>) -> (&'static str, Vec<u8>) {
    ("/immudb.schema.ImmuService/Set", message(pairs.iter().map(|pair| (1, pair))))
}
