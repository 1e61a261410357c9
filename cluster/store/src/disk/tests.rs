//! Tests beyond the conformance suite: stalled and failing disks, corruption, and files left by crashes.

mod encryption;
mod splits;
mod values;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use bytes::Bytes;
use tempfile::TempDir;

use super::record::record_key;
use super::*;

const GROUP: GroupId = GroupId(1);

/// Returns bytes that do not compress.
pub(super) fn noise(seed: u64, bytes: usize) -> Vec<u8> {
    let word = |at: u64| xxhash_rust::xxh3::xxh3_64_with_seed(&at.to_le_bytes(), seed);
    (0..)
        .flat_map(|at| word(at).to_le_bytes())
        .take(bytes)
        .collect()
}

fn opened(settings: DiskSettings) -> (TempDir, DiskStores, Box<dyn StateStore>) {
    let directory = TempDir::new().unwrap();
    let stores = DiskStores::open(directory.path(), settings).unwrap();
    let store = stores.open(GROUP).unwrap();
    (directory, stores, store)
}

fn group(stores: &DiskStores) -> Arc<Group> {
    Arc::clone(&stores.running.engine.groups.lock()[&GROUP])
}

fn tables(stores: &DiskStores) -> usize {
    let base = group(stores).read().unwrap().base.clone().unwrap();
    base.table_count()
}

fn wait_until(description: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(20);
    while !holds() {
        assert!(
            Instant::now() < deadline,
            "timed out waiting until {description}"
        );
        std::thread::sleep(Duration::from_millis(1));
    }
}

#[test]
fn a_stalled_disk_blocks_neither_commits_nor_reads() {
    let (_directory, stores, mut store) = opened(DiskSettings::tiny());
    store.put(b"before", Bytes::from_static(b"1"));
    store.commit(1).unwrap();
    store.flush().unwrap();
    let group = group(&stores);
    let stalled = group.writing.lock();
    for index in 2..=2000_u64 {
        store.put(&index.to_be_bytes(), Bytes::from(vec![1; 100]));
        store.commit(index).unwrap();
    }
    assert_eq!((store.committed(), store.flushed()), (2000, 1));
    assert_eq!(store.unflushed_bytes(), 1999 * 108);
    assert_eq!(stores.stats().unflushed_bytes, 1999 * 108);
    assert_eq!(store.scan(b"", None, 5000).unwrap().len(), 2000);
    assert_eq!(store.reader().scan_back(b"", None, 1).unwrap().len(), 1);
    drop(stalled);
    wait_until("the writer has caught up", || store.flushed() == 2000);
    assert_eq!(store.unflushed_bytes(), 0);
    assert_eq!(store.scan(b"", None, 5000).unwrap().len(), 2000);
}

#[test]
fn units_become_durable_without_a_flush_request() {
    let (_directory, _stores, mut store) = opened(DiskSettings {
        flush_interval: Duration::from_millis(20),
        ..DiskSettings::default()
    });
    for index in [5, 7] {
        store.commit(index).unwrap();
        wait_until("an empty unit is durable", || store.flushed() == index);
    }
}

#[test]
fn many_units_are_one_table() {
    let (_directory, stores, mut store) = opened(DiskSettings {
        flush_interval: Duration::from_secs(3600),
        ..DiskSettings::default()
    });
    for index in 1..=1000 {
        store.put(b"same key", Bytes::from(vec![1; 100]));
        store.commit(index).unwrap();
    }
    store.flush().unwrap();
    let stats = stores.stats();
    assert_eq!((stats.writes, stats.changes, stats.bytes), (1, 1, 108));
    assert_eq!(tables(&stores), 1);
}

#[test]
fn the_largest_groups_are_written_first_and_only_until_little_is_left() {
    let (_directory, stores, mut small) = opened(DiskSettings {
        flush_interval: Duration::from_secs(3600),
        flush_bytes: 10_000,
        ..DiskSettings::default()
    });
    let mut large = stores.open(GroupId(2)).unwrap();
    small.put(b"key", Bytes::from(vec![1; 4000]));
    small.commit(1).unwrap();
    // Overwriting one key leaves little to write, but every commit counts towards `flush_bytes`.
    for index in 1..=7 {
        assert_eq!((small.flushed(), large.flushed()), (0, 0));
        large.put(b"key", Bytes::from(vec![1; 1000]));
        large.commit(index).unwrap();
    }
    wait_until("the large group is written", || large.flushed() == 7);
    assert_eq!((small.flushed(), stores.stats().writes), (0, 1));
    assert_eq!(stores.stats().bytes, 1003);
    small.request_flush();
    wait_until("the small group is written on request", || {
        small.flushed() == 1
    });
}

#[test]
fn a_unit_waits_no_longer_than_the_interval_whatever_other_groups_do() {
    let (_directory, stores, mut quiet) = opened(DiskSettings {
        flush_interval: Duration::from_millis(50),
        ..DiskSettings::default()
    });
    let mut busy = stores.open(GroupId(2)).unwrap();
    quiet.commit(1).unwrap();
    let mut index = 0;
    wait_until("the quiet group is durable", || {
        index += 1;
        busy.commit(index).unwrap();
        busy.request_flush();
        quiet.flushed() == 1
    });
    drop(stores);
}

#[test]
fn keys_of_zeros_are_keys_like_others() {
    let longest = vec![0; cluster::store::KEY_BYTES_MAX];
    let keys = [&b"\0"[..], b"\0\0", b"\0\0\0", &longest, b"\0\x01", b"\x01"];
    let (directory, stores, mut store) = opened(DiskSettings::default());
    for key in keys {
        store.put(key, Bytes::copy_from_slice(&key[..1]));
    }
    store.commit(1).unwrap();
    store.flush().unwrap();
    drop((store, stores));
    let stores = DiskStores::open(directory.path(), DiskSettings::default()).unwrap();
    let mut store = stores.open(GROUP).unwrap();
    let found = |pairs: Vec<(Bytes, Bytes)>| -> Vec<Bytes> {
        pairs.into_iter().map(|(key, _)| key).collect()
    };
    assert_eq!(found(store.scan(b"", None, 9).unwrap()), keys);
    assert_eq!(
        found(store.scan(b"\0\0", Some(b"\0\x01"), 9).unwrap()),
        keys[1..4]
    );
    assert_eq!(
        found(store.reader().view().unwrap().page(None, 1 << 20).unwrap()),
        keys
    );
    assert!(store.get(&longest).unwrap().is_some());
    assert_eq!(store.get(b"").unwrap(), None);
    assert_eq!(store.reader().view().unwrap().get(b"").unwrap(), None);
    store.delete(b"\0");
    store.commit(2).unwrap();
    store.flush().unwrap();
    assert_eq!(store.get(b"\0").unwrap(), None);
    assert_eq!(
        found(store.scan_back(b"", None, 9).unwrap())
            .last()
            .unwrap(),
        keys[1]
    );
    assert_eq!(store.reader().view().unwrap().index(), 2);
}

#[test]
fn after_a_failed_write_commits_fail_and_reads_continue() {
    let (directory, stores, mut store) = opened(DiskSettings {
        flush_interval: Duration::from_secs(3600),
        ..DiskSettings::default()
    });
    store.put(b"flushed", Bytes::from_static(b"1"));
    store.commit(1).unwrap();
    store.flush().unwrap();
    store.put(b"lost", Bytes::from_static(b"1"));
    store.commit(2).unwrap();
    let engine = &stores.running.engine;
    engine.poison("write a table", &fjall::Error::Poisoned);
    let refused = store.commit(3).unwrap_err();
    assert_eq!(refused.code(), "E-store-stopped");
    assert!(refused.to_string().contains("write a table"), "{refused}");
    assert_eq!(store.flush(), Err(refused.clone()));
    assert_eq!(
        store.replace(9, &mut std::iter::empty()),
        Err(refused.clone())
    );
    assert_eq!(stores.remove(GROUP), Err(refused));
    assert!(store.get(b"lost").unwrap().is_some());
    drop((store, stores));
    let stores = DiskStores::open(directory.path(), DiskSettings::default()).unwrap();
    let store = stores.open(GROUP).unwrap();
    assert_eq!((store.committed(), store.get(b"lost").unwrap()), (1, None));
}

#[test]
fn a_group_with_unmerged_tables_is_postponed_then_written() {
    let settings = DiskSettings {
        unmerged_tables_max: 1,
        flush_interval: Duration::ZERO,
        ..DiskSettings::tiny()
    };
    let (_directory, stores, mut store) = opened(settings);
    let mut index = 0_u64;
    wait_until("a round skips the group", || {
        for _ in 0..50 {
            index += 1;
            store.put(&(index % 512).to_be_bytes(), Bytes::from(vec![1; 200]));
            store.commit(index).unwrap();
        }
        store.request_flush();
        stores.stats().postponed > 0
    });
    store.flush().unwrap();
    assert_eq!(store.flushed(), index);
    let expected = (index as usize).min(512);
    assert_eq!(store.scan(b"", None, 5000).unwrap().len(), expected);
}

#[test]
fn opening_removes_an_unfinished_replacement() {
    let (directory, stores, mut store) = opened(DiskSettings::default());
    store.put(b"key", Bytes::from_static(b"1"));
    store.commit(1).unwrap();
    store.flush().unwrap();
    let half = stores.running.engine.keyspace("group-1-2").unwrap();
    half.insert("key", "of an unfinished snapshot").unwrap();
    stores.running.engine.keyspace("group-7-1").unwrap();
    drop((half, store, stores));

    let stores = DiskStores::open(directory.path(), DiskSettings::default()).unwrap();
    let names = stores.running.engine.database.list_keyspace_names();
    let mut names: Vec<String> = names.iter().map(|name| name.to_string()).collect();
    names.sort();
    assert_eq!(names, ["group-1-1", "groups"]);
    let mut store = stores.open(GROUP).unwrap();
    store.replace(2, &mut std::iter::empty()).unwrap();
    assert_eq!(store.scan(b"", None, 9).unwrap(), vec![]);
}

#[test]
fn old_table_lists_are_pruned_while_running() {
    let (_directory, stores, mut store) = opened(DiskSettings {
        merged_tables: 100,
        unmerged_tables_max: 200,
        ..DiskSettings::default()
    });
    for index in 1..=20 {
        store.commit(index).unwrap();
        store.flush().unwrap();
    }
    assert_eq!(tables(&stores), 20);
    let base = group(&stores).read().unwrap().base.clone().unwrap();
    let files = std::fs::read_dir(base.path()).unwrap();
    let names = files.map(|file| file.unwrap().file_name().into_string().unwrap());
    let lists = names.filter(|name| name.starts_with('v')).count();
    assert!((1..=3).contains(&lists), "{lists} lists");
}

#[test]
fn keyspace_names_survive_creations_and_deletions_before_a_crash() {
    let directory = TempDir::new().unwrap();
    let open = || DiskStores::open(directory.path(), DiskSettings::default()).unwrap();
    let stores = open();
    for generation in 1..=20 {
        let name = format!("group-9-{generation}");
        stores.running.engine.keyspace(&name).unwrap();
    }
    drop(stores);
    // This startup deletes the unused keyspaces, and the next startup reuses their internal ids.
    drop(open());
    for index in 1..=3 {
        let stores = open();
        for group in 1..=3 {
            let mut store = stores.open(GroupId(group)).unwrap();
            assert_eq!(store.committed(), index - 1);
            store.commit(index).unwrap();
            store.flush().unwrap();
        }
    }
    let names = open().running.engine.database.list_keyspace_names();
    let names: BTreeSet<String> = names.iter().map(|name| name.to_string()).collect();
    let wanted = (1..=3).map(|group| format!("group-{group}-1"));
    assert_eq!(names, wanted.chain([RECORDS.to_owned()]).collect());
}

#[test]
fn a_group_without_its_files_is_corrupt_and_others_are_not() {
    let (directory, stores, mut store) = opened(DiskSettings::default());
    let mut other = stores.open(GroupId(2)).unwrap();
    for store in [&mut store, &mut other] {
        store.put(b"key", Bytes::from_static(b"1"));
        store.commit(1).unwrap();
        store.flush().unwrap();
    }
    let engine = &stores.running.engine;
    let files = engine.keyspace("group-1-1").unwrap();
    engine.database.delete_keyspace(files.keyspace).unwrap();
    engine.records.insert(record_key(GroupId(3)), "?").unwrap();
    drop((store, other));
    let missing = stores.open(GROUP).err().unwrap();
    assert_eq!(missing.code(), "E-store-corrupt");
    let unreadable = stores.open(GroupId(3)).err().unwrap();
    assert_eq!(unreadable.code(), "E-store-corrupt");
    assert!(stores.open(GroupId(2)).is_ok());
    drop(stores);
    let refused = DiskStores::open(directory.path(), DiskSettings::default());
    assert_eq!(refused.err().unwrap(), unreadable);
}

#[test]
fn keys_deleted_before_a_flush_are_never_written() {
    let (directory, stores, mut store) = opened(DiskSettings {
        flush_interval: Duration::from_secs(3600),
        ..DiskSettings::default()
    });
    let value = || Bytes::from(vec![1; 100]);
    for index in 1..=100_u64 {
        store.put_new(&index.to_be_bytes(), value());
        store.commit(2 * index - 1).unwrap();
        if index < 100 {
            store.delete(&index.to_be_bytes());
        }
        store.commit(2 * index).unwrap();
    }
    assert_eq!(store.unflushed_bytes(), 108);
    store.flush().unwrap();
    assert_eq!(
        (stores.stats().changes, stores.stats().bytes),
        (1, 108),
        "only the last key was written"
    );
    // A key that is on disk still needs its tombstone.
    store.delete(&100_u64.to_be_bytes());
    store.put_new(&100_u64.to_be_bytes(), value());
    store.delete(&100_u64.to_be_bytes());
    store.commit(201).unwrap();
    store.flush().unwrap();
    drop((store, stores));
    let stores = DiskStores::open(directory.path(), DiskSettings::default()).unwrap();
    let store = stores.open(GROUP).unwrap();
    assert_eq!(store.scan(b"", None, 10).unwrap(), []);
}

/// Returns a closed store directory with one table, and that table's file.
fn directory_with_a_table() -> (TempDir, std::path::PathBuf) {
    let parent = TempDir::new().unwrap();
    let stores = DiskStores::open(&parent.path().join("state"), DiskSettings::default()).unwrap();
    let mut store = stores.open(GROUP).unwrap();
    for number in 0..4_000_u64 {
        let value = (0..16).flat_map(|part| {
            (number * 16 + part)
                .wrapping_mul(0x9e37_79b9_7f4a_7c15)
                .to_be_bytes()
        });
        store.put(&number.to_be_bytes(), value.collect());
    }
    store.commit(1).unwrap();
    store.flush().unwrap();
    let base = group(&stores).read().unwrap().base.clone().unwrap();
    let intact = checksums::find_damage(&base, || std::ops::ControlFlow::Continue(()));
    assert_eq!(intact, None);
    let mut files = std::fs::read_dir(base.path().join("tables")).unwrap();
    let table = files.next().unwrap().unwrap().path();
    (parent, table)
}

fn flip_bit(file: &Path, at: impl Fn(usize) -> usize) {
    let mut bytes = std::fs::read(file).unwrap();
    let at = at(bytes.len());
    bytes[at] ^= 16;
    std::fs::write(file, bytes).unwrap();
}

#[test]
fn a_flipped_bit_is_found_by_a_read_and_by_the_scrubber() {
    let (parent, table) = directory_with_a_table();
    flip_bit(&table, |length| length / 2);
    let directory = parent.path().join("state");
    {
        let stores = DiskStores::open(&directory, DiskSettings::default()).unwrap();
        let read = stores.open(GROUP).unwrap().scan(b"", None, usize::MAX);
        assert!(matches!(read, Err(StoreError::Corrupt { .. })));
        assert!(stores.damage(GROUP).is_some());
    }
    let stores = DiskStores::open(&directory, DiskSettings::tiny()).unwrap();
    let _unread = stores.open(GROUP).unwrap();
    wait_until("the scrubber finds the damage", || {
        stores.damage(GROUP).is_some()
    });
    assert!(stores.set_aside(GROUP).unwrap());
    assert_eq!(stores.damage(GROUP), None);
}

#[test]
fn an_unreadable_directory_is_replaced_only_on_request() {
    let (parent, table) = directory_with_a_table();
    flip_bit(&table, |length| length - 50);
    let directory = parent.path().join("state");
    let refused = DiskStores::open(&directory, DiskSettings::default());
    assert!(matches!(refused, Err(StoreError::Unreadable { .. })));
    let stores = DiskStores::open_or_replace(&directory, DiskSettings::default()).unwrap();
    assert_eq!(stores.groups().unwrap(), []);
    assert!(parent.path().join("state.damaged").is_dir());
}

#[test]
fn the_directory_is_replaced_after_a_merge_fails_on_damage() {
    let (parent, table) = directory_with_a_table();
    flip_bit(&table, |length| length / 2);
    let directory = parent.path().join("state");
    {
        let settings = DiskSettings {
            merged_tables: 2,
            ..DiskSettings::default()
        };
        let stores = DiskStores::open(&directory, settings).unwrap();
        let mut store = stores.open(GROUP).unwrap();
        let mut index = 1_u64;
        wait_until("a merge stops the store", || {
            index += 1;
            store.put(&(index % 4_000).to_be_bytes(), Bytes::from_static(b"new"));
            store.commit(index).and_then(|()| store.flush()).is_err()
        });
    }
    let stores = DiskStores::open_or_replace(&directory, DiskSettings::default()).unwrap();
    assert_eq!(stores.groups().unwrap(), []);
}
