//! Clients of a store of keys and values: each puts keys that nobody has put before, a request at a time.

use std::fmt;
use std::time::{Duration, Instant};

use futures::future::try_join_all;

use crate::failure::Failure;
use crate::figures::Figures;
use crate::grpc::Connection;
use crate::protobuf::message;

/// How many put, and how much at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Puts {
    /// Clients that put at once.
    pub clients: u64,
    /// Keys in a request.
    pub batch: u64,
}

/// What is sent to have some keys put: the method, and its message around their pairs.
pub type Request = fn(Vec<Vec<u8>>) -> (&'static str, Vec<u8>);

impl fmt::Display for Puts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "clients: {}, puts of 128 bytes in a request: {}", self.clients, self.batch)
    }
}

impl Puts {
    /// Has the clients share these connections, and put for so long. Also says how many requests were acknowledged.
    ///
    /// # Errors
    /// When one is not.
    pub async fn send(
        self,
        connections: &[Connection],
        request: Request,
        time: Duration,
    ) -> Result<(Figures, u64), Failure> {
        let began = Instant::now();
        let clients = (0..self.clients).zip(connections.iter().cloned().cycle());
        let clients =
            clients.map(|(client, connection)| tokio::spawn(self.put(client, connection, request, began + time)));
        let mut waited = Vec::new();
        for client in try_join_all(clients).await.expect("clients do not panic") {
            waited.extend(client?);
        }
        let per_s = waited.len() as f64 * self.batch as f64 / began.elapsed().as_secs_f64();
        waited.sort_unstable();
        let p99_ms = waited.get(waited.len() * 99 / 100).map(|p99| p99.as_secs_f64() * 1_000.0);
        Ok((Figures { per_s, p99_ms, busy_per_s: None }, waited.len() as u64))
    }

    /// One client; how long each of its requests took.
    async fn put(
        self,
        client: u64,
        connection: Connection,
        request: Request,
        ends: Instant,
    ) -> Result<Vec<Duration>, Failure> {
        let (mut waited, mut began) = (Vec::new(), Instant::now());
        while began < ends {
            let first = waited.len() as u64 * self.batch;
            let (method, message) = request((first..first + self.batch).map(|number| pair(number, client)).collect());
            connection.call(method, &message).await?;
            let answered = Instant::now();
            waited.push(answered - began);
            began = answered;
        }
        Ok(waited)
    }
}

/// A key of 16 bytes and a value of 112: etcd's `PutRequest`, and immudb's `KeyValue`.
fn pair(number: u64, client: u64) -> Vec<u8> {
    message([(1, [number.to_be_bytes(), client.to_be_bytes()].as_flattened()), (2, &[7; 112])])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_put_has_a_key_of_its_own_and_128_bytes_in_all() {
        let fields = pair(3, 5);
        assert_eq!(fields[..18], [0x0a, 16, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 0, 0, 0, 0, 5]);
        assert_eq!((&fields[18..20], fields[20..].len()), ([0x12, 112].as_slice(), 128 - 16));
    }
}
