//! Keeps large values in files beside a keyspace's tables, so that compactions do not rewrite them.
//!
//! A table holds a [`Reference`] instead of the value. A file is durable before any table refers to it, never changes,
//! and is deleted once no table and no reader needs it. The files are inside the keyspace's directory, and so are
//! removed with it.

mod content;
mod file;
mod reference;

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use cluster::store::Cipher;
use parking_lot::{Mutex, RwLock};

pub(super) use file::{Directory, ValueFile};
pub(super) use reference::Reference;

const DIRECTORY: &str = "values";
/// The extension of a file that is still being written.
const PARTIAL: &str = "part";

/// The value files of one keyspace.
pub(super) struct ValueFiles {
    directory: PathBuf,
    cipher: Cipher,
    next_id: AtomicU64,
    /// The size of each file whose references have been written.
    sizes: Mutex<BTreeMap<u64, u64>>,
    /// Every reader holds a clone of the value that was current when it started.
    epoch: RwLock<Arc<()>>,
    /// Oldest first.
    retired: Mutex<VecDeque<Retired>>,
    /// Held while a table is added to the keyspace, so that moving a value cannot undo a later write of its key.
    pub(super) writing: Mutex<()>,
}

/// A file that only the readers of `epoch` and of earlier epochs can need.
struct Retired {
    id: u64,
    bytes: u64,
    epoch: Arc<()>,
}

/// A durable file to which no table refers yet.
pub(super) struct NewFile {
    id: u64,
    bytes: u64,
}

impl ValueFiles {
    /// Lists the files in a keyspace's directory, and removes those that a crash left incomplete.
    ///
    /// `unused_id` must exceed the id of every file that has ever existed. The directory cannot show that, because it
    /// may have lost the newest file, to which tables still refer.
    pub(super) fn open(keyspace: &Path, unused_id: u64, cipher: Cipher) -> io::Result<Self> {
        let directory = keyspace.join(DIRECTORY);
        let entries = match std::fs::read_dir(&directory) {
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            entries => Some(entries?),
        };
        let mut sizes = BTreeMap::new();
        for entry in entries.into_iter().flatten() {
            let entry = entry?;
            if let Some(id) = entry.file_name().to_str().and_then(|id| id.parse().ok()) {
                sizes.insert(id, entry.metadata()?.len());
            } else if entry.path().extension() == Some(PARTIAL.as_ref()) {
                std::fs::remove_file(entry.path())?;
            }
        }
        let after_newest = sizes.keys().next_back().map_or(0, |id| id + 1);
        Ok(Self {
            directory,
            cipher,
            next_id: AtomicU64::new(unused_id.max(after_newest)),
            sizes: Mutex::new(sizes),
            epoch: RwLock::default(),
            retired: Mutex::default(),
            writing: Mutex::default(),
        })
    }

    pub(super) fn path(&self, id: u64) -> PathBuf {
        self.directory.join(id.to_string())
    }

    pub(super) fn file(&self, id: u64) -> io::Result<ValueFile> {
        ValueFile::open(&self.path(id), id, self.cipher.clone())
    }

    /// Returns the files that tables may refer to.
    pub(super) fn ids(&self) -> Vec<u64> {
        self.sizes.lock().keys().copied().collect()
    }

    /// Returns the size of all files.
    pub(super) fn bytes(&self) -> u64 {
        let used: u64 = self.sizes.lock().values().sum();
        used + self.retired_bytes()
    }

    /// Returns the size of the files that only readers keep from being deleted.
    pub(super) fn retired_bytes(&self) -> u64 {
        self.retired.lock().iter().map(|file| file.bytes).sum()
    }

    /// Durably writes a file with these keys and values, and returns it with a reference to each value.
    pub(super) fn create(&self, pairs: &[(Bytes, Bytes)]) -> io::Result<(NewFile, Vec<Reference>)> {
        if !self.directory.exists() {
            std::fs::create_dir(&self.directory)?;
            File::open(self.directory.join(".."))?.sync_all()?;
        }
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let partial = self.path(id).with_extension(PARTIAL);
        let (bytes, references) = file::write(&partial, id, pairs, &self.cipher)
            .inspect_err(|_| drop(std::fs::remove_file(&partial)))?;
        std::fs::rename(&partial, self.path(id))?;
        File::open(&self.directory)?.sync_all()?;
        Ok((NewFile { id, bytes }, references))
    }

    /// Makes files known to the collector. Before their references are written, it would take them for garbage.
    pub(super) fn register(&self, files: Vec<NewFile>) {
        let files = files.into_iter().map(|file| (file.id, file.bytes));
        self.sizes.lock().extend(files);
    }

    /// Deletes a file to which the tables no longer refer, as soon as all current readers have finished.
    pub(super) fn retire(&self, id: u64) {
        let bytes = self.sizes.lock().remove(&id).unwrap_or_default();
        let epoch = std::mem::take(&mut *self.epoch.write());
        self.retired.lock().push_back(Retired { id, bytes, epoch });
        self.delete_retired();
    }

    /// Deletes the retired files that no reader needs. After a failure, the next startup finds the file again.
    pub(super) fn delete_retired(&self) {
        let is_unused = |file: &mut Retired| Arc::strong_count(&file.epoch) == 1;
        let next = || self.retired.lock().pop_front_if(is_unused);
        for file in std::iter::from_fn(next) {
            let path = self.path(file.id);
            if let Err(error) = std::fs::remove_file(&path) {
                tracing::warn!(path = %path.display(), %error, "cannot remove an unused value file");
            }
        }
    }

    /// Returns a reader for all references that are read from the keyspace after this call.
    pub(super) fn reader(self: &Arc<Self>) -> ValueReader {
        ValueReader {
            files: Arc::clone(self),
            epoch: Arc::clone(&self.epoch.read()),
            open: None,
        }
    }
}

/// Resolves references. No file that is in use at its creation is deleted while it or a clone exists.
pub(super) struct ValueReader {
    files: Arc<ValueFiles>,
    epoch: Arc<()>,
    /// The file that was read last. Neighbouring keys are often in one file.
    open: Option<ValueFile>,
}

impl Clone for ValueReader {
    fn clone(&self) -> Self {
        Self {
            files: Arc::clone(&self.files),
            epoch: Arc::clone(&self.epoch),
            open: None,
        }
    }
}

impl ValueReader {
    /// Returns the value that a table's row holds or refers to.
    pub(super) fn value(&mut self, key: &[u8], stored: &[u8]) -> io::Result<Bytes> {
        match Reference::decode(stored)? {
            Some(reference) => self.read(key, &reference),
            None if Cipher::is_encrypted(stored) => {
                Ok(self.files.cipher.decrypt(stored)?.into_owned().into())
            }
            // Copy, because a slice would keep its whole block in memory.
            None => Ok(Bytes::copy_from_slice(stored)),
        }
    }

    pub(super) fn read(&mut self, key: &[u8], reference: &Reference) -> io::Result<Bytes> {
        let file = match self.open.take() {
            Some(file) if file.id() == reference.file => file,
            _ => self.files.file(reference.file)?,
        };
        self.open.insert(file).read(key, reference)
    }
}
