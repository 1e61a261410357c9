//! Tests recovery from crashes. The test binary runs itself as a child that writes until it aborts or is killed, then
//! checks the files. Other tests truncate files as a power loss can.

#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;
use std::fs::OpenOptions;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use bytes::Bytes;
use cluster::store::conformance::Random;
use cluster::store::memory::{FlushMode, MemoryStores};
use cluster::store::{GroupId, Pair, StateStore, StoreProvider};
use cluster_store::{DiskSettings, DiskStores};
use tempfile::TempDir;

/// The environment variable with the child process's directory. If it is unset, the `child_*` tests do nothing.
const DIRECTORY: &str = "STORE_CRASH_FOLDER";
/// The environment variable with the child process's random seed.
const SEED: &str = "STORE_CRASH_SEED";
const GROUPS: u32 = 3;

fn open(directory: &Path) -> DiskStores {
    let stores = DiskStores::open(directory, DiskSettings::tiny()).unwrap();
    stores.use_value_files();
    stores
}

/// Makes the commit with this index: sets one of 64 keys and a counter. Every seventh commit also deletes a key.
fn write_unit(store: &mut dyn StateStore, index: u64) {
    let value = Bytes::from(vec![(index % 251) as u8; (index % 300) as usize]);
    store.put(&key_of(index), value);
    if index.is_multiple_of(7) {
        store.delete(&key_of(index - 3));
    }
    store.put(b"count", Bytes::copy_from_slice(&index.to_be_bytes()));
    store.commit(index).unwrap();
}

fn key_of(index: u64) -> Vec<u8> {
    format!("key {:02}", index * 31 % 64).into_bytes()
}

/// Checks that a group holds exactly the result of all commits up to its stored log index, and returns that index.
fn check_group(stores: &DiskStores, group: GroupId) -> u64 {
    let store = stores.open(group).unwrap();
    let index = store.committed();
    assert_eq!(
        store.scan(b"", None, usize::MAX).unwrap(),
        content_at(index)
    );
    index
}

/// Returns the result of all commits up to `index`.
fn content_at(index: u64) -> Vec<Pair> {
    let memory = MemoryStores::new(FlushMode::EveryUnits(1));
    let mut model = memory.open(GroupId(1)).unwrap();
    for unit in 1..=index {
        write_unit(&mut *model, unit);
    }
    model.scan(b"", None, usize::MAX).unwrap()
}

/// Child process: writes to random groups, saves flushed indexes in files, and aborts after a random number of commits.
#[test]
fn child_writes_until_it_aborts() {
    let Some(directory) = std::env::var_os(DIRECTORY) else {
        return;
    };
    let directory = PathBuf::from(directory);
    let mut random = Random::new(std::env::var(SEED).unwrap().parse().unwrap());
    let stores = open(&directory.join("state"));
    let mut groups: Vec<_> = (0..GROUPS)
        .map(|group| stores.open(GroupId(group)).unwrap())
        .collect();
    for _ in 0..random.below(3000) {
        let group = random.below(u64::from(GROUPS)) as usize;
        let store = &mut groups[group];
        let index = store.committed() + 1;
        write_unit(&mut **store, index);
        if random.below(100) == 0 {
            store.flush().unwrap();
            assert_eq!(store.flushed(), index);
            std::fs::write(
                directory.join(format!("flushed-{group}")),
                index.to_string(),
            )
            .unwrap();
        }
    }
    std::process::abort();
}

fn child(test: &str, directory: &Path, seed: u64) -> Command {
    let mut child = Command::new(std::env::current_exe().unwrap());
    child
        .args(["--exact", test, "--nocapture"])
        .env(DIRECTORY, directory)
        .env(SEED, seed.to_string())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    child
}

fn run_child(directory: &Path, seed: u64) {
    let status = child("child_writes_until_it_aborts", directory, seed)
        .status()
        .unwrap();
    assert!(!status.success(), "the child aborts");
    assert_eq!(
        status.code(),
        None,
        "seed {seed}: the child failed: {status}"
    );
}

fn flushed(directory: &Path, group: u32) -> u64 {
    let note = std::fs::read_to_string(directory.join(format!("flushed-{group}")));
    note.map_or(0, |note| note.parse().unwrap())
}

fn seed() -> u64 {
    let given = std::env::var("TROUPE_TEST_SEED").ok();
    given.map_or(20_262, |seed| seed.parse().unwrap())
}

#[test]
fn an_aborted_process_leaves_a_prefix_of_its_units() {
    let seed = seed();
    println!("seed {seed}");
    let directory = TempDir::new().unwrap();
    let mut written = 0;
    for round in 0..8 {
        run_child(directory.path(), seed + round);
        let stores = open(&directory.path().join("state"));
        for group in 0..GROUPS {
            let index = check_group(&stores, GroupId(group));
            let flushed = flushed(directory.path(), group);
            assert!(
                index >= flushed,
                "group {group}: {index} is before {flushed}"
            );
            written = written.max(index);
        }
    }
    assert!(written > 0, "the children wrote");
}

/// Returns settings with which the writer is nearly always writing a table and nothing is merged.
fn always_writing() -> DiskSettings {
    DiskSettings {
        flush_bytes: 64 * 1024,
        merged_tables: 250,
        unmerged_tables_max: 1000,
        ..DiskSettings::default()
    }
}

/// Child process: writes until it is killed, recording flushed indexes in files.
#[test]
fn child_writes_until_it_is_killed() {
    let (Some(directory), Ok(seed)) = (std::env::var_os(DIRECTORY), std::env::var(SEED)) else {
        return;
    };
    let directory = PathBuf::from(directory);
    let mut random = Random::new(seed.parse().unwrap());
    let stores = DiskStores::open(&directory.join("state"), always_writing()).unwrap();
    let mut groups: Vec<_> = (0..GROUPS)
        .map(|group| stores.open(GroupId(group)).unwrap())
        .collect();
    let mut noted = [0; GROUPS as usize];
    loop {
        let group = random.below(u64::from(GROUPS)) as usize;
        let store = &mut groups[group];
        let index = store.committed() + 1;
        write_unit(&mut **store, index);
        let flushed = store.flushed();
        if flushed > noted[group] {
            noted[group] = flushed;
            let note = directory.join(format!("flushed-{group}"));
            // Rename, so that a kill cannot leave a partial file.
            let new = directory.join("new-note");
            std::fs::write(&new, flushed.to_string()).unwrap();
            std::fs::rename(new, note).unwrap();
        }
        while store.unflushed_bytes() > 1024 * 1024 {
            std::thread::yield_now();
        }
    }
}

/// Opens the database, which deletes the table files that it has not registered, and returns their number. Since this
/// test never compacts, these are the tables that a kill left unfinished.
fn remove_unfinished_tables(state: &Path) -> usize {
    let tables = || -> BTreeSet<PathBuf> {
        let keyspaces = std::fs::read_dir(state.join("keyspaces")).unwrap();
        let directories = keyspaces.map(|entry| entry.unwrap().path().join("tables"));
        let files = directories.filter_map(|directory| std::fs::read_dir(directory).ok());
        files.flatten().map(|entry| entry.unwrap().path()).collect()
    };
    let before = tables();
    let database = fjall::Database::builder(state).worker_threads_unchecked(0);
    drop(database.open().unwrap());
    before.difference(&tables()).count()
}

#[test]
fn a_process_that_is_killed_in_the_middle_of_a_table_leaves_a_prefix_of_its_units() {
    let seed = seed();
    println!("seed {seed}");
    let mut random = Random::new(seed);
    let directory = TempDir::new().unwrap();
    let state = directory.path().join("state");
    let (mut written, mut unfinished) = (0, 0);
    for round in 0..12 {
        let mut child = child(
            "child_writes_until_it_is_killed",
            directory.path(),
            seed + round,
        )
        .spawn()
        .unwrap();
        let before: Vec<u64> = (0..GROUPS)
            .map(|group| flushed(directory.path(), group))
            .collect();
        let mut polls = 0;
        while (0..GROUPS).all(|group| flushed(directory.path(), group) == before[group as usize]) {
            polls += 1;
            assert!(polls < 20_000, "the child does not write");
            assert_eq!(child.try_wait().unwrap(), None, "the child has ended");
            std::thread::sleep(Duration::from_millis(1));
        }
        std::thread::sleep(Duration::from_micros(random.below(30_000)));
        child.kill().unwrap();
        child.wait().unwrap();
        unfinished += remove_unfinished_tables(&state);
        let stores = DiskStores::open(&state, always_writing()).unwrap();
        for group in 0..GROUPS {
            let index = check_group(&stores, GroupId(group));
            let flushed = flushed(directory.path(), group);
            assert!(
                index >= flushed,
                "group {group}: {index} is before {flushed}"
            );
            written = written.max(index);
        }
    }
    println!("{written} units at most in a group, {unfinished} tables unfinished");
    assert!(unfinished > 0, "at least one kill interrupted a table");
}

/// The key at which groups split, and the index at which they do.
const SPLIT_KEY: &[u8] = b"key 31!";
const SPLIT_INDEX: u64 = 100;

fn parent_and_child(round: u32) -> [GroupId; 2] {
    [GroupId(2 * round), GroupId(2 * round + 1)]
}

/// Writes the rest of a round's parent, splits it, and makes one more commit in its child.
fn write_and_split(stores: &DiskStores, round: u32) {
    let [parent, child] = parent_and_child(round);
    let mut store = stores.open(parent).unwrap();
    for index in store.committed() + 1..=SPLIT_INDEX {
        write_unit(&mut *store, index);
    }
    store.split(SPLIT_KEY, Some((child, SPLIT_INDEX))).unwrap();
    let mut store = stores.open(child).unwrap();
    store.commit(store.committed() + 1).unwrap();
    store.flush().unwrap();
}

/// Checks that a round's split happened entirely or not at all, and returns which.
fn check_split(stores: &DiskStores, round: u32) -> bool {
    let [parent, child] = parent_and_child(round);
    if !stores.groups().unwrap().contains(&child) {
        check_group(stores, parent);
        return false;
    }
    let whole = content_at(SPLIT_INDEX);
    let (lower, upper) = whole.split_at(whole.partition_point(|(key, _)| key < SPLIT_KEY));
    for (group, wanted) in [(parent, lower), (child, upper)] {
        let store = stores.open(group).unwrap();
        assert!(store.committed() >= SPLIT_INDEX);
        assert_eq!(store.scan(b"", None, usize::MAX).unwrap(), wanted);
    }
    true
}

/// Child process: splits one group after another until it is killed. After each round, it notes the round and then
/// removes one half of the previous round, so that the reclaimer runs too.
#[test]
fn child_splits_until_it_is_killed() {
    let Some(directory) = std::env::var_os(DIRECTORY).map(PathBuf::from) else {
        return;
    };
    let stores = open(&directory.join("state"));
    for round in flushed(&directory, 0) as u32 + 1..=u32::MAX {
        write_and_split(&stores, round);
        std::fs::write(directory.join("new-note"), round.to_string()).unwrap();
        std::fs::rename(directory.join("new-note"), directory.join("flushed-0")).unwrap();
        let removed = parent_and_child(round - 1)[round as usize % 2];
        stores.remove(removed).unwrap();
    }
}

#[test]
fn a_process_that_is_killed_while_it_splits_leaves_whole_groups_or_both_halves() {
    let seed = seed();
    println!("seed {seed}");
    let mut random = Random::new(seed);
    let directory = TempDir::new().unwrap();
    let done = || flushed(directory.path(), 0) as u32;
    let whole = content_at(SPLIT_INDEX);
    let (lower, upper) = whole.split_at(whole.partition_point(|(key, _)| key < SPLIT_KEY));
    for _ in 0..6 {
        let before = done();
        let mut child = child("child_splits_until_it_is_killed", directory.path(), seed);
        let mut child = child.spawn().unwrap();
        while done() == before {
            assert_eq!(child.try_wait().unwrap(), None, "the child has ended");
            std::thread::sleep(Duration::from_millis(1));
        }
        std::thread::sleep(Duration::from_micros(random.below(40_000)));
        child.kill().unwrap();
        child.wait().unwrap();
        let stores = open(&directory.path().join("state"));
        assert!(check_split(&stores, done()));
        check_split(&stores, done() + 1);
        for round in 1..done() {
            let kept = round as usize % 2;
            let store = stores.open(parent_and_child(round)[kept]).unwrap();
            let content = store.scan(b"", None, usize::MAX).unwrap();
            assert_eq!(content, [lower, upper][kept], "round {round}");
        }
    }
}

/// Truncates the journal within the entry of a split, and then repeats the split.
#[test]
fn a_torn_split_has_not_happened_and_can_be_repeated() {
    let mut random = Random::new(seed());
    for round in 0..5 {
        let directory = TempDir::new().unwrap();
        let open = || DiskStores::open(directory.path(), DiskSettings::default()).unwrap();
        let length = || journal_length(&journal(directory.path()));
        let stores = open();
        let [parent, child] = parent_and_child(1);
        let mut store = stores.open(parent).unwrap();
        (1..=SPLIT_INDEX).for_each(|index| write_unit(&mut *store, index));
        store.flush().unwrap();
        let before = length();
        store.split(SPLIT_KEY, Some((child, SPLIT_INDEX))).unwrap();
        let after = length();
        drop((store, stores));
        let torn = (1 + random.below(after - before)) * round.min(1);
        let file = OpenOptions::new()
            .write(true)
            .open(journal(directory.path()));
        file.unwrap().set_len(after - torn).unwrap();
        let stores = open();
        assert_eq!(check_split(&stores, 1), torn == 0);
        write_and_split(&stores, 1);
        assert!(check_split(&stores, 1));
    }
}

/// Truncates the journal within the entry that records the second group.
#[test]
fn a_torn_journal_keeps_the_earlier_groups() {
    let mut random = Random::new(seed());
    let mut seen = BTreeSet::new();
    for round in 0..12 {
        let directory = TempDir::new().unwrap();
        let stores = DiskStores::open(directory.path(), DiskSettings::default()).unwrap();
        let mut lengths = [0; 2];
        for (group, length) in (1..).zip(&mut lengths) {
            let mut store = stores.open(GroupId(group)).unwrap();
            write_unit(&mut *store, 1);
            store.flush().unwrap();
            *length = journal_length(&journal(directory.path()));
        }
        drop(stores);
        let torn = match round {
            0 => 0,
            _ => 1 + random.below(lengths[1] - lengths[0]),
        };
        let journal = OpenOptions::new()
            .write(true)
            .open(journal(directory.path()));
        journal.unwrap().set_len(lengths[1] - torn).unwrap();
        let stores = DiskStores::open(directory.path(), DiskSettings::default()).unwrap();
        assert_eq!(check_group(&stores, GroupId(1)), 1);
        seen.insert((torn == 0, check_group(&stores, GroupId(2))));
        for group in [GroupId(1), GroupId(2)] {
            let mut store = stores.open(group).unwrap();
            let next = store.committed() + 1;
            write_unit(&mut *store, next);
            store.flush().unwrap();
        }
    }
    assert_eq!(Vec::from_iter(seen), [(false, 0), (true, 1)]);
}

/// Simulates a power loss that truncates a new table file and the new version of fjall's list of tables.
#[test]
fn an_unlisted_torn_table_is_ignored() {
    let directory = TempDir::new().unwrap();
    let group = GroupId(1);
    for round in 1..=6 {
        let stores = DiskStores::open(directory.path(), DiskSettings::default()).unwrap();
        assert_eq!(check_group(&stores, group), (round - 1) * 10);
        let mut store = stores.open(group).unwrap();
        for index in (round - 1) * 10 + 1..=round * 10 {
            write_unit(&mut *store, index);
        }
        store.flush().unwrap();
        drop((store, stores));
        let keyspace = directory.path().join("keyspaces/2");
        let table = newest(&keyspace.join("tables"), "");
        let list = newest(&keyspace, "v");
        for (directory, prefix, number) in
            [(keyspace.join("tables"), "", table), (keyspace, "v", list)]
        {
            let whole = std::fs::read(directory.join(format!("{prefix}{number}"))).unwrap();
            let torn = &whole[..whole.len() * (round as usize - 1) / 5];
            std::fs::write(directory.join(format!("{prefix}{}", number + 1)), torn).unwrap();
        }
    }
}

/// Returns the highest number among the files named `prefix` plus a number.
fn newest(directory: &Path, prefix: &str) -> u64 {
    let names = std::fs::read_dir(directory).unwrap();
    let names = names.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let numbers = names.filter_map(|name| name.strip_prefix(prefix)?.parse().ok());
    numbers.max().unwrap()
}

fn journal(directory: &Path) -> PathBuf {
    let mut journals: Vec<PathBuf> = std::fs::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|kind| kind == "jnl"))
        .collect();
    assert_eq!(journals.len(), 1, "little data fits in one journal");
    journals.remove(0)
}

/// Returns the journal's length without its preallocated zeros.
fn journal_length(journal: &Path) -> u64 {
    let bytes = std::fs::read(journal).unwrap();
    bytes.iter().rposition(|byte| *byte != 0).unwrap() as u64 + 1
}

#[test]
fn opening_the_directory_twice_fails() {
    let directory = TempDir::new().unwrap();
    let first = open(directory.path());
    let refused = DiskStores::open(directory.path(), DiskSettings::tiny())
        .err()
        .unwrap();
    assert_eq!(refused.code(), "E-store-io");
    assert!(refused.to_string().contains("another process"), "{refused}");
    drop(first);
    open(directory.path());
}
