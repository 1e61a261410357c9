//! Large values: their files, the collection of garbage, and compaction on request.

use std::collections::BTreeMap;

use super::*;

const VALUE_BYTES: usize = 20_000;

fn settings() -> DiskSettings {
    DiskSettings {
        value_file_bytes: 1 << 20,
        reclaim_interval: Duration::from_millis(2),
        ..DiskSettings::default()
    }
}

fn key(number: u64) -> Vec<u8> {
    format!("key-{number:06}").into_bytes()
}

fn value(seed: u64) -> Bytes {
    noise(seed, VALUE_BYTES).into()
}

fn commit(store: &mut dyn StateStore) {
    store.commit(store.committed() + 1).unwrap();
    store.flush().unwrap();
}

/// Returns a store with the values 0 to 199.
fn filled() -> (TempDir, DiskStores, Box<dyn StateStore>) {
    let (directory, stores, mut store) = opened(settings());
    stores.use_value_files();
    (0..200).for_each(|number| store.put(&key(number), value(number)));
    commit(&mut *store);
    (directory, stores, store)
}

fn files_in(directory: &Path) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let files = paths.map(|entry| entry.path()).flat_map(|path| {
        if path.is_dir() {
            files_in(&path)
        } else {
            vec![path]
        }
    });
    files.collect()
}

fn value_files(directory: &TempDir) -> Vec<PathBuf> {
    let mut files = files_in(directory.path());
    files.retain(|path| path.parent().unwrap().ends_with("values"));
    files
}

/// Returns the size of the value files, in values.
fn stored_values(directory: &TempDir) -> usize {
    let sizes = value_files(directory)
        .into_iter()
        .flat_map(std::fs::metadata);
    sizes.map(|file| file.len() as usize).sum::<usize>() / VALUE_BYTES
}

fn compact(stores: &DiskStores) -> Option<String> {
    stores.start_compaction();
    wait_until("the compaction ends", || !stores.compaction().is_running);
    stores.compaction().problem
}

#[test]
fn no_value_file_is_written_until_they_are_allowed() {
    let (directory, stores, mut store) = opened(settings());
    store.put(&key(1), value(1));
    commit(&mut *store);
    assert_eq!(value_files(&directory).len(), 0);
    stores.use_value_files();
    store.put(&key(2), value(2));
    commit(&mut *store);
    assert_eq!(value_files(&directory).len(), 1);
    let values = store.scan(b"", None, 9).unwrap().into_iter();
    assert!(values.map(|(_, value)| value).eq([value(1), value(2)]));
}

#[test]
fn a_value_that_looks_like_a_reference_is_read_back() {
    let (_directory, stores, mut store) = filled();
    let base = group(&stores).read().unwrap().base.clone().unwrap();
    let reference = Bytes::copy_from_slice(&base.get(key(1)).unwrap().unwrap());
    assert!(reference.len() < 100);
    store.put(b"copy", reference.clone());
    commit(&mut *store);
    assert_eq!(store.get(b"copy").unwrap(), Some(reference));
}

#[test]
fn deleted_values_are_freed_once_no_view_reads_them() {
    let (directory, stores, mut store) = filled();
    let view = store.reader().view().unwrap();
    (0..200)
        .filter(|at| at % 4 > 0)
        .for_each(|at| store.delete(&key(at)));
    commit(&mut *store);
    assert!(
        compact(&stores)
            .unwrap()
            .contains("still reads the old files")
    );
    let old = view.scan(b"", None, 999).unwrap().into_iter();
    assert!(old.map(|(_, value)| value).eq((0..200).map(value)));
    drop(view);
    wait_until("a quarter remains", || stored_values(&directory) == 50);
    let new = store.scan(b"", None, 999).unwrap().into_iter();
    assert!(
        new.map(|(_, value)| value)
            .eq((0..200).step_by(4).map(value))
    );
}

#[test]
fn moving_values_never_undoes_a_write() {
    let (directory, stores, mut store) = filled();
    let mut expected = BTreeMap::from_iter((0..200).map(|number| (number, number)));
    for round in 1..=40_u64 {
        stores.start_compaction();
        for number in noise(round, 10)
            .into_iter()
            .map(|byte| u64::from(byte) % 200)
        {
            store.put(&key(number), value(round * 200 + number));
            expected.insert(number, round * 200 + number);
        }
        commit(&mut *store);
    }
    assert_eq!(compact(&stores), None);
    assert!(stored_values(&directory) <= 202);
    drop((store, stores));
    let stores = DiskStores::open(directory.path(), settings()).unwrap();
    let read = stores.open(GROUP).unwrap().scan(b"", None, 999).unwrap();
    assert!((read.into_iter().map(|(_, value)| value)).eq(expected.into_values().map(value)));
}

#[test]
fn the_small_files_of_many_flushes_are_merged() {
    let (directory, stores, mut store) = opened(settings());
    stores.use_value_files();
    for number in 0..40 {
        store.put(&key(number), value(number));
        commit(&mut *store);
    }
    wait_until("few files remain", || value_files(&directory).len() < 20);
    let read = store.scan(b"", None, 99).unwrap().into_iter();
    assert!(read.map(|(_, value)| value).eq((0..40).map(value)));
}

#[test]
fn a_compaction_removes_deleted_bytes_from_all_files() {
    let (directory, stores, mut store) = filled();
    let small = noise(999, 64);
    store.put(b"small", small.clone().into());
    commit(&mut *store);
    let occurs = |bytes: &[u8]| {
        let files = files_in(&directory.path().join("keyspaces"));
        let mut contents = files.into_iter().flat_map(std::fs::read);
        contents.any(|content| content.windows(bytes.len()).any(|part| part == bytes))
    };
    assert!(occurs(&small[8..40]) && occurs(&value(7)[100..132]));
    store.delete(b"small");
    store.delete(&key(7));
    store.commit(9).unwrap();
    assert_eq!(compact(&stores), None);
    assert!(!occurs(&small[8..40]) && !occurs(&value(7)[100..132]));
    assert_eq!(store.get(&key(8)).unwrap(), Some(value(8)));
}

#[test]
fn the_values_of_a_discarded_half_are_freed() {
    let (directory, _stores, mut store) = filled();
    store.split(b"key-000009z", None).unwrap();
    wait_until("ten values remain", || stored_values(&directory) == 10);
    assert_eq!(store.get(&key(9)).unwrap(), Some(value(9)));
}

#[test]
fn a_damaged_or_missing_file_is_reported_and_never_collected() {
    let damages: [fn(&Path); 3] = [
        |path| std::fs::remove_file(path).unwrap(),
        |path| std::fs::write(path, [0; 50_000]).unwrap(),
        |path| {
            let mut bytes = std::fs::read(path).unwrap();
            bytes[30_000] ^= 1;
            std::fs::write(path, bytes).unwrap();
        },
    ];
    for damage in damages {
        let (directory, stores, store) = filled();
        damage(&value_files(&directory)[0]);
        let files = value_files(&directory).len();
        compact(&stores);
        assert_eq!(value_files(&directory).len(), files);
        let base = group(&stores).read().unwrap().base.clone().unwrap();
        let proceed = || std::ops::ControlFlow::Continue(());
        assert!(checksums::find_damage(&base, proceed).is_some());
        let read = store.scan(b"", None, 999);
        assert!(matches!(read, Err(StoreError::Corrupt { .. })));
        assert!(stores.damage(GROUP).is_some());
    }
}

#[test]
fn a_compaction_removes_a_damaged_copy_once_it_is_set_aside() {
    let overwrite: fn(&mut Vec<u8>) = |bytes| *bytes = vec![0; 100];
    for damage in [overwrite, |bytes| bytes.truncate(bytes.len() / 2)] {
        let (directory, stores, store) = filled();
        let path = &value_files(&directory)[0];
        let mut bytes = std::fs::read(path).unwrap();
        damage(&mut bytes);
        std::fs::write(path, bytes).unwrap();
        assert!(compact(&stores).is_some());
        drop(store);
        assert!(stores.set_aside(GROUP).unwrap());
        assert_eq!(compact(&stores), None);
        assert_eq!(stores.groups().unwrap(), []);
    }
}

/// Stops the stores, lets `change` alter their only value file, and opens them again.
fn reopened(
    (directory, stores, store): (TempDir, DiskStores, Box<dyn StateStore>),
    scrub_delay: Duration,
    change: impl FnOnce(&Path),
) -> (TempDir, DiskStores, Box<dyn StateStore>) {
    drop((store, stores));
    change(&value_files(&directory)[0]);
    let settings = DiskSettings {
        scrub_delay,
        ..settings()
    };
    let stores = DiskStores::open(directory.path(), settings).unwrap();
    stores.use_value_files();
    let store = stores.open(GROUP).unwrap();
    (directory, stores, store)
}

const NEVER: Duration = Duration::from_secs(3600);
const SOON: Duration = Duration::from_millis(2);

fn with_one_value() -> (TempDir, DiskStores, Box<dyn StateStore>) {
    let (directory, stores, mut store) = opened(settings());
    stores.use_value_files();
    store.put(&key(1), value(1));
    commit(&mut *store);
    (directory, stores, store)
}

fn reference_of(stores: &DiskStores, key: &[u8]) -> crate::disk::values::Reference {
    let base = group(stores).read().unwrap().base.clone().unwrap();
    let row = base.get(key).unwrap().unwrap();
    crate::disk::values::Reference::decode(&row)
        .unwrap()
        .unwrap()
}

/// Rewrites a reference as the releases before the checksum wrote it.
fn remove_checksum(stores: &DiskStores, key: &[u8]) {
    let base = group(stores).read().unwrap().base.clone().unwrap();
    let old = reference_of(stores, key);
    let mut new = old.clone();
    new.checksum = None;
    let key = Bytes::copy_from_slice(key);
    let change = references::Relocation { key, old, new };
    references::relocate(&stores.running.engine, &base, vec![change]).unwrap();
}

/// Replaces a value file by an intact one with the same id, and a value of the same size.
fn substitute(path: &Path, key: Vec<u8>) {
    let id = path.file_name().unwrap().to_str().unwrap().parse().unwrap();
    let other = TempDir::new().unwrap();
    let files =
        crate::disk::values::ValueFiles::open(other.path(), id, Default::default()).unwrap();
    files.create(&[(key.into(), value(2))]).unwrap();
    std::fs::copy(files.path(id), path).unwrap();
}

#[test]
fn the_id_of_a_lost_file_is_not_used_again() {
    let mut lost = PathBuf::new();
    let (directory, _stores, mut store) = reopened(with_one_value(), NEVER, |path| {
        std::fs::remove_file(path).unwrap();
        lost = path.to_owned();
    });
    store.put(&key(2), value(2));
    commit(&mut *store);
    assert!(value_files(&directory).len() == 1 && !lost.exists());
    let read = store.get(&key(1));
    assert!(matches!(read, Err(StoreError::Corrupt { .. })));
}

#[test]
fn a_file_with_other_content_is_never_read() {
    for (has_checksum, other_key) in [(true, key(1)), (false, key(2))] {
        let filled = with_one_value();
        if !has_checksum {
            remove_checksum(&filled.1, &key(1));
        }
        let (_directory, _stores, store) =
            reopened(filled, NEVER, |path| substitute(path, other_key));
        let view = store.reader().view().unwrap();
        assert!(store.get(&key(1)).is_err() && store.scan(b"", None, 9).is_err());
        // Backups and snapshots read through a view.
        assert!(view.get(&key(1)).is_err() && view.page(None, 1 << 20).is_err());
    }
}

#[test]
fn the_scrubber_finds_a_lost_truncated_or_stale_file_that_nothing_reads() {
    let changes: [fn(&Path); 4] = [
        |path| std::fs::remove_file(path).unwrap(),
        |path| std::fs::remove_dir_all(path.parent().unwrap()).unwrap(),
        |path| std::fs::write(path, &std::fs::read(path).unwrap()[..9000]).unwrap(),
        |path| substitute(path, key(1)),
    ];
    for change in changes {
        let (_directory, stores, _store) = reopened(with_one_value(), SOON, change);
        wait_until("the scrubber finds it", || stores.damage(GROUP).is_some());
    }
}

#[test]
fn the_scrubber_adds_checksums_to_old_references() {
    let filled = with_one_value();
    remove_checksum(&filled.1, &key(1));
    assert_eq!(filled.2.get(&key(1)).unwrap(), Some(value(1)));
    let (_directory, stores, store) = reopened(filled, SOON, |_| ());
    wait_until("the reference has a checksum", || {
        reference_of(&stores, &key(1)).checksum.is_some()
    });
    assert_eq!(store.get(&key(1)).unwrap(), Some(value(1)));
    assert_eq!(stores.damage(GROUP), None);
}

#[test]
fn the_scrubber_ignores_the_deleted_files_of_a_discarded_half() {
    let (directory, stores, mut store) = filled();
    store.split(b"key-000009z", None).unwrap();
    wait_until("ten values remain", || stored_values(&directory) == 10);
    let base = group(&stores).read().unwrap().base.clone().unwrap();
    let check = references::ReferenceCheck::new(&stores.running.engine, &base);
    check.run(|| std::ops::ControlFlow::Continue(())).unwrap();
}
