//! Stores whose cipher becomes active after they have data.

use std::sync::atomic::AtomicBool;

use cluster::store::{Cipher, DataKey};

use super::*;

/// Inverts the bits, which is enough to tell encrypted bytes from plain ones.
#[derive(Default)]
struct InvertingKey(AtomicBool);

impl DataKey for InvertingKey {
    fn exists(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }

    fn create(&self) -> std::io::Result<()> {
        self.0.store(true, Ordering::SeqCst);
        Ok(())
    }

    fn encrypt(&self, plain: &[u8], to: &mut Vec<u8>) {
        to.extend([0; Cipher::KEY_OVERHEAD_BYTES]);
        to.extend(plain.iter().map(|byte| !byte));
    }

    fn decrypt(&self, encrypted: &[u8]) -> Option<Vec<u8>> {
        let inverted = encrypted.get(Cipher::KEY_OVERHEAD_BYTES..)?;
        Some(inverted.iter().map(|byte| !byte).collect())
    }
}

fn has_bytes(path: &Path, bytes: &[u8]) -> bool {
    match std::fs::read_dir(path) {
        Ok(mut entries) => entries.any(|entry| has_bytes(&entry.unwrap().path(), bytes)),
        // The journal is large, and has no values.
        Err(_) if path.extension().is_some() => false,
        Err(_) => (std::fs::read(path).unwrap().windows(bytes.len())).any(|part| part == bytes),
    }
}

#[test]
fn a_compaction_encrypts_earlier_values_and_keeps_them_all() {
    let other = Cipher::new(Arc::new(InvertingKey(true.into())));
    let resembles_encrypted = other.encrypt(b"a value").into_owned();
    let values = [
        noise(1, 100),
        noise(2, 20_000),
        noise(3, 8),
        Vec::new(),
        resembles_encrypted,
    ];
    let settings = DiskSettings {
        cipher: Cipher::new(Arc::<InvertingKey>::default()),
        reclaim_interval: Duration::from_millis(2),
        ..DiskSettings::default()
    };
    let (directory, stores, mut store) = opened(settings.clone());
    stores.use_value_files();
    let mut write = |index: u8| {
        for (number, value) in (0..).zip(&values) {
            store.put(&[index, number], value.clone().into());
        }
        store.commit(index.into()).unwrap();
        store.flush().unwrap();
    };
    let stored = || [0, 1].map(|at| has_bytes(directory.path(), &values[at][..50]));
    write(1);
    assert_eq!(stored(), [true, true]);
    settings.cipher.activate().unwrap();
    write(2);
    for _ in 0..2 {
        stores.start_compaction();
        wait_until("the compaction ends", || !stores.compaction().is_running);
        assert_eq!(stores.compaction().problem, None);
    }
    drop((store, stores));
    assert_eq!(stored(), [false, false]);

    let stores = DiskStores::open(directory.path(), settings).unwrap();
    let store = stores.open(GROUP).unwrap();
    assert_eq!(store.committed(), 2);
    let read = store.scan(b"", None, 99).unwrap().into_iter();
    assert!(
        read.map(|(_, value)| value.to_vec())
            .eq([values.clone(), values].concat())
    );
    drop((store, stores));

    let stores = DiskStores::open(directory.path(), DiskSettings::default()).unwrap();
    let without_key = stores.open(GROUP).unwrap().get(&[1, 0]);
    assert!(
        matches!(without_key, Err(StoreError::Io { .. })),
        "{without_key:?}"
    );
    assert_eq!(stores.damage(GROUP), None);
}
