//! The state map held against the definition of its root, and its proofs against every change of a bit.

use std::collections::BTreeMap;

use bulla_sealing::{
    Before, Hash, MapProof, MapProofError, StateMap, leaf_hash, state_changes, state_keys, state_value,
};
use expect_test::expect;
use proptest::prelude::*;
use sha2::{Digest, Sha256};

/// The root as format and definition have it, from all keys, one bit at a time.
fn naive_root(leaves: &[(Hash, Hash)], depth: usize) -> Hash {
    let hash = |prefix: u8, left: &Hash, right: &Hash| {
        let bytes = [&[prefix][..], &left.0, &right.0].concat();
        Hash(Sha256::digest(bytes).into())
    };
    match leaves {
        [] => Hash::ZERO,
        [(key, value)] => hash(2, key, value),
        _ => {
            let is_right = |key: &Hash| key.0[depth / 8] >> (7 - depth % 8) & 1 == 1;
            let (right, left): (Vec<_>, Vec<_>) = leaves.iter().copied().partition(|(key, _)| is_right(key));
            hash(3, &naive_root(&left, depth + 1), &naive_root(&right, depth + 1))
        }
    }
}

/// Keys that are hashes, and keys that share long prefixes.
fn key(number: u16) -> Hash {
    match number % 4 {
        0 => {
            let mut key = [0; 32];
            key[(number >> 3) as usize % 32] = 0x80 >> (number >> 8 & 7);
            Hash(key)
        }
        _ => leaf_hash(&number.to_be_bytes()),
    }
}

/// What the map says of a key as it was before `since`, when it had this root.
fn check_proof(map: &StateMap, since: &[&Before], root: &Hash, key: &Hash, expected: Option<Hash>) {
    let proof = map.prove_before(since, key);
    assert_eq!(proof.verify(root, key), Ok(expected));
    assert_eq!(MapProof::decode(&proof.encode()), Ok(proof));
}

proptest! {
    #[test]
    fn the_map_is_a_function_of_its_content_and_can_be_read_as_it_was(
        updates in proptest::collection::vec(proptest::collection::btree_map(0..600u16, any::<u8>(), 0..40), 0..8),
        absent in proptest::collection::vec(600..900u16, 0..8),
    ) {
        let (mut map, mut content) = (StateMap::new(), BTreeMap::new());
        let mut without_past = StateMap::new();
        let (mut earlier, mut replaced) = (vec![(Hash::ZERO, BTreeMap::new())], Vec::new());
        for update in updates {
            let changes: BTreeMap<Hash, Hash> =
                update.into_iter().map(|(number, value)| (key(number), state_value(&[value]))).collect();
            content.extend(changes.clone());
            let changes: Vec<(Hash, Hash)> = changes.into_iter().collect();
            without_past.replace(&changes.iter().rev().copied().collect::<Vec<_>>());
            replaced.push(map.update(&changes));
            prop_assert_eq!(map.root(), without_past.root());
            let leaves: Vec<_> = content.clone().into_iter().collect();
            prop_assert_eq!(map.root(), naive_root(&leaves, 0));
            earlier.push((map.root(), content.clone()));
        }
        let absent = absent.iter().map(|number| key(*number)).filter(|key| !content.contains_key(key));
        let keys: Vec<Hash> = content.keys().copied().chain(absent).collect();
        prop_assert!(keys.iter().all(|key| map.get(key) == content.get(key).copied()));
        for (updates, (root, content)) in earlier.iter().enumerate() {
            let since: Vec<&Before> = replaced[updates..].iter().collect();
            let as_one = replaced[updates..].iter().cloned().reduce(Before::and_then);
            for key in &keys {
                check_proof(&map, &since, root, key, content.get(key).copied());
                check_proof(&map, &as_one.iter().collect::<Vec<_>>(), root, key, content.get(key).copied());
            }
        }
    }

    #[test]
    fn what_decodes_is_the_only_spelling_of_a_proof(bytes in proptest::collection::vec(0..4u8, 0..140)) {
        if let Ok(proof) = MapProof::decode(&bytes) {
            prop_assert_eq!(proof.encode(), bytes);
        }
    }
}

/// Fifty keys, `leaf_hash` of a byte each.
fn fifty() -> StateMap {
    let changes: Vec<(Hash, Hash)> = (0..50u8).map(|byte| (leaf_hash(&[byte]), state_value(&[byte]))).collect();

    let mut map = StateMap::new();
    map.update(&changes);
    map
}

#[test]
fn a_proof_with_a_bit_changed_is_refused() {
    let map = fifty();
    for byte in [3, 47, 50, 51, 52, 53] {
        let key = leaf_hash(&[byte]);
        let bytes = map.prove(&key).encode();
        for place in 0..bytes.len() * 8 {
            let mut changed = bytes.clone();
            changed[place / 8] ^= 1 << (place % 8);
            let verdict = MapProof::decode(&changed).map(|proof| proof.verify(&map.root(), &key));
            assert!(!matches!(verdict, Ok(Ok(_))), "bit {place} of the proof of {byte}");
        }
    }
}

#[test]
fn a_proof_is_of_its_own_key_and_root_only() {
    let map = fifty();
    let (three, four) = (leaf_hash(&[3]), leaf_hash(&[4]));
    let proof = map.prove(&three);
    assert_eq!(proof.verify(&map.root(), &four), Err(MapProofError::OtherPlace));
    assert_eq!(proof.verify(&StateMap::new().root(), &three), Err(MapProofError::RootMismatch));
    // The first bit is shared, the last is not: absent where the leaf would have to be another's.
    let mut near = three;
    near.0[31] ^= 1;
    assert_eq!(map.prove(&near).verify(&map.root(), &near), Ok(None));
}

#[test]
fn an_empty_map_has_the_zero_root_and_nothing_in_it() {
    let map = StateMap::new();
    assert_eq!(map.root(), Hash::ZERO);
    check_proof(&map, &[], &Hash::ZERO, &leaf_hash(b"desk"), None);
}

#[test]
fn what_an_update_takes_to_merge_counts_keys_that_are_new() {
    let added = |keys: Vec<u8>| {
        let changes: Vec<(Hash, Hash)> = keys.iter().map(|&key| (leaf_hash(&[key]), state_value(&[key]))).collect();

        fifty().update(&changes).subtrees()
    };
    assert!(added(vec![50]) > 0);
    assert!(added((50..250).collect()) > added(vec![50]));
}

#[test]
fn the_last_value_of_a_key_counts_and_the_one_before_all_is_remembered() {
    let (mut map, three, new) = (fifty(), leaf_hash(&[3]), leaf_hash(b"desk"));
    let [first, last] = [b"1", b"2"].map(|state| state_value(state));
    let before = map.update(&[(three, first), (new, first), (three, last), (new, last)]);
    assert_eq!(map.size(), 51);
    for (key, was) in [(three, Some(state_value(&[3]))), (new, None)] {
        check_proof(&map, &[], &map.root(), &key, Some(last));
        check_proof(&map, &[&before], &fifty().root(), &key, was);
    }
}

#[test]
fn thousands_of_changes_at_once_do_what_a_few_do() {
    // Of two keys, each stands so high that it is moved by the keys of several regions.
    for keys_before in [0, 2, 3_000] {
        let (mut map, mut content) = (StateMap::new(), BTreeMap::new());
        for numbers in [0..keys_before, 1_000..6_000, 0..9_000] {
            let (root, earlier) = (map.root(), content.clone());
            let changes =
                numbers.map(|number: u16| (key(number % 8_000), state_value(&[root.0[0], (number / 100) as u8])));
            let changes = Vec::from_iter(changes);
            let before = map.update(&changes);
            content.extend(changes);
            assert_eq!(map.root(), naive_root(&Vec::from_iter(content.clone()), 0));
            for key in content.keys().step_by(17) {
                check_proof(&map, &[&before], &root, key, earlier.get(key).copied());
            }
        }
    }
}

#[test]
fn a_map_that_is_made_at_once_has_the_last_value_of_each_key() {
    for keys in [0, 1, 5_000] {
        let with = |value| (0..keys).map(move |number| (key(number), state_value(&[value])));
        let map = StateMap::of(&Vec::from_iter(with(1).chain(with(2))));
        let last = Vec::from_iter(BTreeMap::from_iter(with(2)));
        assert_eq!((map.size() as usize, map.root()), (last.len(), naive_root(&last, 0)));
    }
}

#[test]
fn keys_that_differ_in_their_last_bit_alone_are_two() {
    let leaves =
        [0, 1].map(|last| (Hash(std::array::from_fn(|at| if at == 31 { last } else { 7 })), state_value(&[last])));
    let mut map = StateMap::new();
    for _ in 0..2 {
        map.replace(&leaves);
        assert_eq!(map.root(), naive_root(&leaves, 0));
    }
    check_proof(&map, &[], &map.root(), &leaves[1].0, Some(leaves[1].1));
}

#[test]
fn many_keys_are_numbered_as_they_came_and_take_at_most_200_bytes_each() {
    let names = || (0..16_000_u32).map(u32::to_be_bytes);
    let mut leaves = state_changes(&state_keys(names()), names());
    let name = 7_u32.to_be_bytes();
    assert_eq!(leaves[7], (Hash(Sha256::digest(name).into()), state_value(&name)));
    let mut map = StateMap::new();
    map.replace(&leaves[..10_000]);
    let numbered = (0..10_000).step_by(3).map(|number| (number, state_value(b"moved")));
    map.replace_numbered(numbered.clone(), &leaves[10_000..]);
    numbered.for_each(|(number, value)| leaves[number as usize].1 = value);
    assert_eq!((map.size(), map.root()), (16_000, naive_root(&leaves, 0)));
    assert!((180..=200).contains(&(map.memory_bytes() / 16_000)), "{} bytes", map.memory_bytes());
}

/// These roots and bytes never change.
#[test]
fn fifty_keys_have_this_root_and_this_proof() {
    let map = fifty();
    let hex: String = map.prove(&leaf_hash(&[3])).encode().iter().map(|byte| format!("{byte:02x}")).collect();
    let lines: Vec<String> = hex.as_bytes().chunks(64).map(|line| String::from_utf8(line.to_vec()).unwrap()).collect();
    expect![[r#"
        6edd9ab6150d6af568dc89b136f5acf2e5894b2826e1d19a440741c5d72d78ad
        000af9404d0a9a0570d4ee75ebfe2db7e701451c43c81362ce7b59ce28eb6c77
        3710e50ad425e30cb8ba1c031af3691dbad7dfc3c384a6132630c7032a0db432
        bd264d852e8239a824a129bcefd6664441c33e7940226d4d36d619839c857b5c
        9ed272bf85f4dd73aa23a614470b9eadf5cef0fa65b5fb272c3f43e53bf0ffbb
        9f55f2a51b071c7882573f67dd9ee6ba92e1eb0f83ef10057133822dcb7d2d12
        a309b9c8b3e9d0d99f9644b05daa7405a54642aef0ab44fca60210b71e139af4
        ca0e996a72351c34a5fb4f4f2d75fad620be01976271cbc173df33964176fc34
        cda1e6cb01583c7dfb7b3055d99465544032a571e10a134b1b6f769422bbb71f
        d7fa167a5d62c5e5f8411632eb7f39af424dd25eaf942f18fd47264f72462ba9
        b498ffd337
    "#]]
    .assert_eq(&format!("{}\n{}\n", map.root(), lines.join("\n")));
}
