//! Nothing comes out of the tiles of a server but what is under the signed root.

use std::collections::BTreeMap;

use bulla_client::{AuditError, BrokenLeaf, Client, ClientOptions, SealedTiles, Tile};
use bulla_sealing::{Checkpoint, Hash, subtree_root};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use crate::log::{Log, hashes};

fn bundle(leaves: &[Vec<u8>]) -> Vec<u8> {
    leaves.iter().flat_map(|leaf| [&(leaf.len() as u16).to_be_bytes()[..], leaf].concat()).collect()
}

/// Reads all of a log of 900 leaves from a server that has changed one of its files; the paths that were asked for.
async fn read_with(path: &str, change: fn(&mut Vec<u8>)) -> Result<Vec<String>, AuditError> {
    let leaves: Vec<Vec<u8>> = (0..900_u16).map(|number| number.to_be_bytes().into()).collect();
    let hashes = hashes(&leaves);
    let mut files = BTreeMap::<String, Vec<u8>>::new();
    files.insert("tile/1/000.p/3".into(), hashes.chunks_exact(256).flat_map(|tile| subtree_root(tile).0).collect());
    for (index, (leaves, hashes)) in (0..).zip(leaves.chunks(256).zip(hashes.chunks(256))) {
        files.insert(Tile::of(None, index, 900).to_string(), bundle(leaves));
        files.insert(Tile::of(Some(0), index, 900).to_string(), hashes.iter().flat_map(|hash| hash.0).collect());
    }
    change(files.get_mut(path).unwrap());

    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = Client::new(ClientOptions::new([format!("http://{}", listener.local_addr().unwrap())])).unwrap();
    let mut asked = Vec::new();
    let server = async {
        loop {
            let (mut stream, mut request) = (BufReader::new(listener.accept().await.unwrap().0), String::new());
            while stream.read_line(&mut request).await.unwrap() > 2 {}
            let path = &request.split(' ').nth(1).unwrap()[1..];
            asked.push(path.to_owned());
            let head = format!("HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: {}\r\n\r\n", files[path].len());
            stream.write_all(&[head.as_bytes(), &files[path]].concat()).await.unwrap();
        }
    };
    let reader = async {
        let signed = Checkpoint { origin: "ledger.example".into(), size: 900, root: subtree_root(&hashes) };
        let mut tiles = SealedTiles::open(&client, &signed).await?;
        let mut entries = Vec::new();
        for index in 0..tiles.size().div_ceil(256) {
            entries.extend(tiles.entries(index).await?);
        }
        assert_eq!(entries.into_iter().unzip(), (leaves, hashes.clone()));
        assert_eq!(tiles.root_of(700).await?, subtree_root(&hashes[..700]));
        assert_eq!(tiles.leaf_hash(899).await?, hashes[899]);
        Ok::<(), AuditError>(())
    };
    tokio::select! {
        read = reader => read?,
        () = server => unreachable!("it answers for ever"),
    }
    Ok(asked)
}

#[tokio::test]
async fn an_honest_log_is_read_and_only_its_edge_is_kept() {
    let asked = read_with("tile/0/001", |_| {}).await.unwrap();
    let times = |path| asked.iter().filter(|asked| *asked == path).count();
    assert_eq!(["tile/0/002", "tile/0/003.p/132", "tile/1/000.p/3"].map(times), [2, 1, 1]);
}

#[tokio::test]
async fn a_changed_tile_proves_tampering_and_one_of_another_length_proves_nothing() {
    for path in ["tile/0/001", "tile/0/003.p/132", "tile/1/000.p/3", "tile/entries/002"] {
        let error = read_with(path, |bytes| bytes[7] ^= 1).await.unwrap_err();
        assert!(error.proves_tampering() && error.to_string().contains(path), "{error}");
        for change in [|bytes: &mut Vec<u8>| bytes.truncate(7), |bytes: &mut Vec<u8>| bytes.push(0)] {
            let error = read_with(path, change).await.unwrap_err();
            assert!(!error.proves_tampering() && error.to_string().contains(path), "{error}");
        }
    }
}

#[test]
fn a_leaf_in_the_wrong_place_is_named_with_its_byte_and_where_it_belongs() {
    let leaves = Log::new().block(&[]).leaves;
    let sealed = [hashes(&leaves)[0], Hash::ZERO];
    let told = |index| Tile::of(None, index, 900).entries(&bundle(&leaves), &sealed).unwrap_err().to_string();
    assert!(told(2).contains(&format!("leaf 513, at byte {},", 2 + leaves[0].len())), "{}", told(2));
    assert!(told(2).ends_with("the header of block 0 that belongs at leaf 1"), "{}", told(2));
    assert!(!told(0).contains("belongs"), "{}", told(0));
}

#[test]
fn a_leaf_of_a_newer_format_proves_nothing() {
    let broken = |unknown| AuditError::Broken(BrokenLeaf { leaf_index: 1, height: 0, what: String::new(), unknown });
    assert_eq!([true, false].map(|unknown| broken(unknown).proves_tampering()), [false, true]);
}
