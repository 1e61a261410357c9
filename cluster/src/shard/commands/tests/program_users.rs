//! A program is deleted unless a search for the bytes of its id finds a record. Each kind of record must show them.

use std::collections::BTreeSet;

use super::*;
use crate::keys;

/// Returns the key families of the records in which the search finds the deployed program.
fn families(bench: &Bench) -> BTreeSet<u8> {
    let id = blake3::hash(&program().encode());
    let (store, mut found) = (bench.shard.store(), Vec::new());
    let mut from = Some(Vec::new());
    while let Some(key) = from {
        let visit = |record: &[u8]| {
            if record.windows(32).any(|bytes| bytes == id.as_bytes()) {
                found.push(record.to_vec());
            }
        };
        from = query::scan_program_users(store, &key, visit).unwrap();
    }
    let all = store.scan(&[], None, usize::MAX).unwrap().into_iter();
    all.filter(|(_, value)| found.contains(&value.to_vec()))
        .map(|(key, _)| key[0])
        .collect()
}

#[test]
fn a_name_an_instance_and_its_history_keep_a_program() {
    let mut bench = Bench::new();
    bench.start("Task/a", &[Do::Complete]);
    let expected = [keys::NAME, keys::INSTANCE, keys::HISTORY];
    assert_eq!(families(&bench), expected.into());
}

#[test]
fn a_frame_keeps_a_program() {
    let mut bench = Bench::new();
    for _ in 0..2000 {
        bench.send("Counter/a", &[Do::Add(1), Do::Work(10_000)]);
        if families(&bench).contains(&keys::FRAME) {
            return;
        }
    }
    panic!("no frame names the program");
}

#[test]
fn a_routed_message_keeps_a_program_in_a_mailbox_and_as_a_dead_letter() {
    let mut bench = Bench::new();
    let mut limits = crate::limits::ShardLimits::default();
    limits.turn.mailbox_messages = 1;
    bench.one(Command::Configure(Box::new(limits)));
    bench.send(
        "Counter",
        &[Do::Key("a".into()), Do::Delay(1000, Vec::new())],
    );
    bench.send("Counter", &[Do::Key("a".into())]);
    assert!(families(&bench).contains(&keys::MAILBOX));
    bench.send("Counter", &[Do::Key("a".into())]);
    assert!(families(&bench).contains(&keys::DEAD_LETTER));
}

#[test]
fn a_child_on_its_way_to_another_shard_keeps_a_program() {
    let mut bench = Bench::of(2);
    bench.deploy(&program());
    let spawns = vec![Do::Spawn(false, Vec::new()); 8];
    bench.send(&format!("Counter/{}", channels::key_in(0)), &spawns);
    assert!(families(&bench).contains(&keys::PARCEL));
}
