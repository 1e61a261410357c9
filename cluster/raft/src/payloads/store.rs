//! Stores payloads (commands too large for the log) in files named by their hash. All I/O blocks.
//!
//! A payload is durable when `put` returns. A file that fails its hash check is removed and treated as missing. The
//! reserved free disk space is never used.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use cluster::store::Cipher;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::claims::Claims;
use crate::limits::{PAYLOADS_REPLICATING_MAX, PayloadLimits};
use crate::ports::disk::{Disk, DiskFile, Fill};
use crate::types::{NodeId, Reference};

/// The name prefix of a complete file, followed by the hash.
const COMPLETE_PREFIX: &str = "payload-";
/// The name prefix of a file being written, followed by a counter.
const PARTIAL_PREFIX: &str = "begun-";

/// An error from storing or reading a payload.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PayloadError {
    /// The disk has too little free space.
    #[error(
        "E-disk-full: the payload disk has {free_bytes} bytes free and needs {needed_bytes}. Nothing was written, \
         and reads still work. Free some disk space"
    )]
    DiskFull {
        /// The free space.
        free_bytes: u64,
        /// The required free space.
        needed_bytes: u64,
    },
    /// Any other I/O error.
    #[error("E-payload-io: {action} a payload failed: {cause}")]
    Io {
        /// The operation that failed.
        action: &'static str,
        /// The operating system's error.
        cause: String,
    },
}

impl PayloadError {
    fn io(action: &'static str) -> impl Fn(io::Error) -> Self {
        move |cause| Self::Io {
            action,
            cause: cause.to_string(),
        }
    }
}

/// The statistics of a node's external payloads.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PayloadStatistics {
    /// The number of files.
    pub count: u64,
    /// Their total size.
    pub bytes: u64,
    /// The number of files removed by garbage collection.
    pub removed: u64,
    /// The number of missing or damaged payloads fetched from other nodes.
    pub fetched: u64,
}

struct StoredPayload {
    length: u32,
    /// The last time that the payload was known to be needed.
    unneeded_since: Instant,
}

/// The payloads of one node.
pub struct PayloadStore {
    disk: Arc<dyn Disk>,
    cipher: Cipher,
    free_bytes_min: u64,
    pub(crate) limits: PayloadLimits,
    held: Mutex<BTreeMap<[u8; 32], StoredPayload>>,
    /// The payloads that are protected from garbage collection. Changed only while `held` is locked.
    claims: Claims,
    /// Limits concurrent replications, to bound memory.
    pub(super) replicating: Semaphore,
    /// Serializes the transfers to each node, so that a later one can skip a payload that was just sent.
    lanes: Mutex<BTreeMap<NodeId, Arc<tokio::sync::Mutex<()>>>>,
    /// When each other node last confirmed that it stores each payload.
    confirmations: Mutex<BTreeMap<([u8; 32], NodeId), Instant>>,
    partial: AtomicU64,
    removed: AtomicU64,
    pub(super) fetched: AtomicU64,
}

impl PayloadStore {
    /// Opens the directory and removes incomplete files. The store leaves `free_bytes_min` free on the disk.
    pub fn open(
        disk: Arc<dyn Disk>,
        free_bytes_min: u64,
        limits: PayloadLimits,
        cipher: Cipher,
    ) -> io::Result<Arc<Self>> {
        let mut held = BTreeMap::new();
        for name in disk.list()? {
            let hash = name.strip_prefix(COMPLETE_PREFIX).and_then(read_hash);
            match hash {
                Some(hash) => {
                    let length = plain_length(&*disk.open(&name)?)?;
                    let length = u32::try_from(length).unwrap_or(u32::MAX);
                    held.insert(hash, StoredPayload::now(length));
                }
                None if name.starts_with(PARTIAL_PREFIX) => disk.remove(&name)?,
                None => {}
            }
        }
        disk.sync_directory()?;
        Ok(Arc::new(Self {
            disk,
            cipher,
            free_bytes_min,
            limits,
            held: Mutex::new(held),
            claims: Claims::default(),
            replicating: Semaphore::new(PAYLOADS_REPLICATING_MAX),
            lanes: Mutex::default(),
            confirmations: Mutex::default(),
            partial: AtomicU64::new(0),
            removed: AtomicU64::new(0),
            fetched: AtomicU64::new(0),
        }))
    }

    /// Stores a payload durably.
    ///
    /// # Errors
    /// `DiskFull` or `Io`. The payload may or may not be stored then.
    pub fn put(&self, reference: Reference, bytes: &[u8]) -> Result<(), PayloadError> {
        if self.has(reference) {
            return Ok(());
        }
        self.check_free_space(bytes.len() as u64)?;
        let partial = format!(
            "{PARTIAL_PREFIX}{}",
            self.partial.fetch_add(1, Ordering::Relaxed)
        );
        let written = self.write(&partial, &self.cipher.encrypt(bytes));
        if written.is_err() {
            // Best effort: the first error is the one to report.
            let _ = self.disk.remove(&partial);
        }
        written?;
        let renamed = self.disk.rename(&partial, &file_name(reference.hash));
        renamed
            .and_then(|()| self.disk.sync_directory())
            .map_err(PayloadError::io("naming"))?;
        self.lock()
            .insert(reference.hash, StoredPayload::now(reference.length));
        Ok(())
    }

    fn write(&self, name: &str, bytes: &[u8]) -> Result<(), PayloadError> {
        let length = bytes.len() as u64;
        let file = match self.disk.create(name, length, Fill::Reserve) {
            Err(error) if error.kind() == io::ErrorKind::StorageFull => {
                return Err(self.full(length));
            }
            created => created.map_err(PayloadError::io("beginning"))?,
        };
        file.write_at(0, bytes)
            .and_then(|()| file.sync_data())
            .map_err(PayloadError::io("writing"))
    }

    /// Returns whether a payload is stored, and if so postpones its garbage collection by the grace period.
    pub fn has(&self, reference: Reference) -> bool {
        match self.lock().get_mut(&reference.hash) {
            Some(held) if held.length == reference.length => {
                held.unneeded_since = Instant::now();
                true
            }
            _ => false,
        }
    }

    /// Protects the given payloads from garbage collection. Returns `None` if one of them is not stored.
    pub(crate) fn claim(
        self: &Arc<Self>,
        references: impl IntoIterator<Item = Reference>,
    ) -> Option<Vec<Claim>> {
        let claim = |reference: Reference| {
            let held = self.lock();
            let is_here = held.get(&reference.hash);
            is_here.filter(|one| one.length == reference.length)?;
            self.claims.add(reference.hash);
            Some(Claim {
                store: Arc::clone(self),
                reference,
            })
        };
        references.into_iter().map(claim).collect()
    }

    /// Ends one `Claim` on a payload, which may then be collected after the grace period.
    fn release(&self, reference: Reference) {
        let mut held = self.lock();
        if let Some(one) = held.get_mut(&reference.hash) {
            one.unneeded_since = Instant::now();
        }
        self.claims.remove(reference.hash);
    }

    /// Reads a payload. A damaged file is removed and reported as missing.
    pub fn get(&self, reference: Reference) -> Result<Option<Bytes>, PayloadError> {
        if !self.has(reference) {
            return Ok(None);
        }
        let name = file_name(reference.hash);
        match self.read(&name) {
            Ok(bytes) if reference.matches(&bytes) => return Ok(Some(bytes)),
            Ok(_) => {}
            Err(error) if is_missing(&error) || error.kind() == io::ErrorKind::InvalidData => {}
            Err(error) => return Err(PayloadError::io("reading")(error)),
        }
        tracing::error!(payload = %reference, "a payload is damaged on this node's disk; fetching it from another node");
        self.lock().remove(&reference.hash);
        match self.disk.remove(&name) {
            Err(error) if !is_missing(&error) => Err(PayloadError::io("removing")(error)),
            _ => Ok(None),
        }
    }

    fn read(&self, name: &str) -> io::Result<Bytes> {
        let file = self.disk.open(name)?;
        let mut stored = vec![0; file.length_bytes()? as usize];
        file.read_at(0, &mut stored)?;
        self.cipher.decrypt_shared(stored.into())
    }

    /// Removes the payloads that have no `Claim`, are not in `referenced`, and were unused for the grace period.
    ///
    /// # Errors
    /// Stops at the first I/O error.
    pub fn sweep(&self, referenced: &BTreeSet<[u8; 32]>) -> io::Result<u64> {
        let grace = Duration::from_millis(self.limits.grace_ms);
        let mut removed = 0;
        for hash in self.unneeded(referenced, grace) {
            // Hold the lock during removal, so that no caller is told that the payload exists.
            let mut held = self.lock();
            let stays = |one: &StoredPayload| one.unneeded_since.elapsed() < grace;
            if held.get(&hash).is_none_or(stays) || self.claims.has(&hash) {
                continue;
            }
            self.disk.remove(&file_name(hash))?;
            held.remove(&hash);
            drop(held);
            removed += 1;
        }
        self.removed.fetch_add(removed, Ordering::Relaxed);
        Ok(removed)
    }

    /// Returns the payloads whose grace period has ended, and restarts it for the referenced ones.
    fn unneeded(&self, referenced: &BTreeSet<[u8; 32]>, grace: Duration) -> Vec<[u8; 32]> {
        let mut held = self.lock();
        let mut unneeded = Vec::new();
        for (hash, one) in &mut *held {
            if referenced.contains(hash) {
                one.unneeded_since = Instant::now();
            } else if one.unneeded_since.elapsed() >= grace {
                unneeded.push(*hash);
            }
        }
        unneeded
    }

    /// Records that `node` confirmed a payload.
    pub(super) fn record_confirmation(&self, node: NodeId, reference: Reference) {
        let now = Instant::now();
        let mut confirmations = self.lock_confirmations();
        confirmations.retain(|_, at| self.is_recent(*at));
        confirmations.insert((reference.hash, node), now);
    }

    /// Returns whether `node` confirmed storing the payload so recently that it cannot have collected it yet.
    pub(super) fn is_confirmed(&self, node: NodeId, reference: Reference) -> bool {
        let confirmations = self.lock_confirmations();
        let confirmed_at = confirmations.get(&(reference.hash, node));
        confirmed_at.is_some_and(|at| self.is_recent(*at))
    }

    /// Discards all confirmations of `node`.
    pub(super) fn clear_confirmations(&self, node: NodeId) {
        self.lock_confirmations().retain(|(_, at), _| *at != node);
    }

    /// Returns whether a peer's confirmation made `at` is still trusted: for a quarter of the grace period.
    fn is_recent(&self, at: Instant) -> bool {
        at.elapsed() < Duration::from_millis(self.limits.grace_ms / 4)
    }

    /// Returns the lock that serializes transfers to `node`.
    pub(super) fn lane(&self, node: NodeId) -> Arc<tokio::sync::Mutex<()>> {
        let mut lanes = self.lanes.lock();
        Arc::clone(lanes.entry(node).or_default())
    }

    fn lock_confirmations(&self) -> MutexGuard<'_, BTreeMap<([u8; 32], NodeId), Instant>> {
        self.confirmations.lock()
    }

    /// Returns the store's statistics.
    #[must_use]
    pub fn statistics(&self) -> PayloadStatistics {
        let held = self.lock();
        PayloadStatistics {
            count: held.len() as u64,
            bytes: held.values().map(|one| u64::from(one.length)).sum(),
            removed: self.removed.load(Ordering::Relaxed),
            fetched: self.fetched.load(Ordering::Relaxed),
        }
    }

    fn check_free_space(&self, bytes: u64) -> Result<(), PayloadError> {
        let free = self
            .disk
            .free_bytes()
            .map_err(PayloadError::io("measuring the free space for"))?;
        // Like an append, a payload is accepted as long as the reserve is intact.
        if free >= bytes.max(self.free_bytes_min) {
            Ok(())
        } else {
            Err(self.full(bytes))
        }
    }

    fn full(&self, bytes: u64) -> PayloadError {
        PayloadError::DiskFull {
            free_bytes: self.disk.free_bytes().unwrap_or(0),
            needed_bytes: bytes.max(self.free_bytes_min),
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<[u8; 32], StoredPayload>> {
        self.held.lock()
    }
}

/// Keeps a stored payload from being collected until it is dropped and the grace period has passed.
pub(crate) struct Claim {
    store: Arc<PayloadStore>,
    reference: Reference,
}

impl Claim {
    pub(crate) fn reference(&self) -> Reference {
        self.reference
    }
}

impl fmt::Debug for Claim {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Claim({:?})", self.reference)
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.store.release(self.reference);
    }
}

impl StoredPayload {
    fn now(length: u32) -> Self {
        Self {
            length,
            unneeded_since: Instant::now(),
        }
    }
}

/// Returns the size of the payload in a file.
fn plain_length(file: &dyn DiskFile) -> io::Result<u64> {
    let length = file.length_bytes()?;
    let mut start = [0; Cipher::MARKER_BYTES];
    // An unreadable file must not stop the node. It is replaced when it is needed.
    let is_encrypted = file.read_at(0, &mut start).is_ok() && Cipher::is_encrypted(&start);
    let overhead = if is_encrypted {
        Cipher::OVERHEAD_BYTES
    } else {
        0
    };
    Ok(length.saturating_sub(overhead as u64))
}

fn is_missing(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof
    )
}

fn file_name(hash: [u8; 32]) -> String {
    format!("{COMPLETE_PREFIX}{}", Reference { hash, length: 0 })
}

fn read_hash(text: &str) -> Option<[u8; 32]> {
    if text.len() != 64 || !text.is_ascii() {
        return None;
    }
    let mut hash = [0; 32];
    for (at, byte) in hash.iter_mut().enumerate() {
        *byte = u8::from_str_radix(text.get(2 * at..2 * at + 2)?, 16).ok()?;
    }
    Some(hash)
}

#[cfg(test)]
mod tests;
