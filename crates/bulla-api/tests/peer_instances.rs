//! A certificate is that of one data directory: its keys speak for no other, and are sent nothing once it is replaced.

mod peer_ends;

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bulla_api::keygen::{install, load_peer_security};
use bulla_api::peer::{LocalNode, PeerSecurity, TcpTransport};
use bulla_node::config::ClusterNode;
use bulla_node::{Lane, PeerHandler, Transport, TransportError, dated_instance_id, identity_files};
use futures::FutureExt;
use peer_ends::authority::Authority;
use peer_ends::ledger::Ledger;
use peer_ends::{Answering, Server, echo};
use tokio::sync::Barrier;
use uuid::Uuid;

/// A data directory that is ready.
struct Directory {
    node: LocalNode,
    id: Uuid,
    data: PathBuf,
    security: PeerSecurity,
}

impl Ledger {
    fn directory(&self, node_id: u64, name: &str) -> Directory {
        let data = self.directory.path().join(name);
        let server = ClusterNode { data: data.clone(), ..self.config.node(node_id).unwrap().clone() };
        let identity = install(&self.keys_of(node_id), &server).unwrap();
        let security = load_peer_security(&data, &identity).unwrap();
        Directory { node: self.node(node_id), id: identity.instance_id, security, data }
    }
}

impl Directory {
    async fn serve(&self, handler: Arc<dyn PeerHandler>) -> Server {
        Server::start_as(self.node, "127.0.0.1:0".parse().unwrap(), handler, self.security.clone()).await
    }

    fn calls(&self, server: &Server) -> TcpTransport {
        TcpTransport::new(self.node, vec![(1, server.address)], self.security.clone()).unwrap()
    }
}

/// Sends node 1 a message that says it is from a directory, and for a start with this number.
async fn send(caller: &TcpTransport, from: Uuid, to: u64) -> Result<(), TransportError> {
    let message = [&[0; 8][..], from.as_bytes(), &[0; 16], &to.to_be_bytes(), &[0; 33]].concat();
    caller.call(1, Lane::Control, message.into(), Duration::from_secs(60)).await.map(drop)
}

#[tokio::test]
async fn the_keys_of_a_directory_speak_for_no_other_directory_of_its_server() {
    let ledger = Ledger::new();
    let (first, lost, new) = (ledger.directory(1, "first"), ledger.directory(2, "lost"), ledger.directory(2, "new"));
    let server = first.serve(echo()).await;
    let (thief, owner) = (lost.calls(&server), new.calls(&server));
    send(&owner, new.id, 1).await.unwrap();
    let refused = send(&thief, new.id, 1).await.unwrap_err().to_string();
    assert!(refused.contains("another data directory than the certificate"), "{refused}");
    send(&thief, lost.id, 1).await.expect("what its own name is worth is for the fence to say");
}

#[tokio::test]
async fn the_keys_of_a_directory_end_no_connection_of_another_directory_of_its_server() {
    let ledger = Ledger::new();
    let (first, lost, new) = (ledger.directory(1, "first"), ledger.directory(2, "lost"), ledger.directory(2, "new"));
    let both = Arc::new(Barrier::new(2));
    let answers_both_at_once = Answering(move |_, _, request| {
        let both = both.clone();
        async move { both.wait().map(|_| request).await }
    });
    let server = first.serve(Arc::new(answers_both_at_once)).await;
    let (thief, owner) = (lost.calls(&server), new.calls(&server));
    tokio::try_join!(send(&owner, new.id, 1), send(&thief, lost.id, 1)).unwrap();
}

#[tokio::test]
async fn a_directory_is_sent_nothing_from_the_moment_that_it_is_known_to_be_replaced() {
    let ledger = Ledger::new();
    let (lost, second) = (ledger.directory(1, "lost"), ledger.directory(2, "second"));
    let thief = lost.serve(echo()).await;
    let caller = second.calls(&thief);
    send(&caller, second.id, 7).await.unwrap();
    let of_a_later_directory = u64::MAX;
    let refused = send(&caller, second.id, of_a_later_directory).await.unwrap_err().to_string();
    assert!(refused.contains("a data directory that was replaced"), "{refused}");
}

#[test]
fn a_directory_does_not_start_with_the_certificate_of_another_and_holds_no_key_that_makes_one() {
    let ledger = Ledger::new();
    let (lost, new) = (ledger.directory(1, "lost"), ledger.directory(1, "new"));
    let issuer = fs::read(ledger.keys_of(1).join("issuer.key")).unwrap();
    for file in fs::read_dir(lost.data.join("identity")).unwrap() {
        assert_ne!(fs::read(file.unwrap().path()).unwrap(), issuer);
    }
    for name in ["identity/tls.key", "identity/tls.crt"] {
        fs::copy(lost.data.join(name), new.data.join(name)).unwrap();
    }
    let refused = load_peer_security(&new.data, &identity_files::load(&new.data).unwrap()).unwrap_err();
    let why = std::error::Error::source(&refused).unwrap().to_string();
    assert_eq!(why, "the certificate is that of another data directory");
}

#[tokio::test]
async fn keys_that_an_earlier_release_made_go_on_serving_and_speak_for_no_directory_with_a_certificate_of_its_own() {
    let (ledger, authority) = (Ledger::new(), Authority::new());
    for node_id in [1, 2] {
        let keys = ledger.keys_of(node_id);
        let certified = authority.certify(ledger.node(node_id));
        for (end, text) in [("key", &certified.key), ("crt", &certified.certificate)] {
            let file = keys.join("tls").with_extension(end);
            fs::rename(keys.join("issuer").with_extension(end), &file).unwrap();
            fs::write(file, text).unwrap();
        }
        fs::write(keys.join("ca.crt"), &authority.certificate).unwrap();
    }
    let (first, second) = (ledger.directory(1, "first"), ledger.directory(2, "second"));
    let server = first.serve(echo()).await;
    let caller = second.calls(&server);
    send(&caller, second.id, 1).await.unwrap();
    send(&caller, dated_instance_id(Uuid::now_v7()), 1).await.unwrap_err();
}
