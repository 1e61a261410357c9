//! Implements the disk port in memory, with fault injection for tests and the simulation.
//!
//! Flushed data survives `crash`; a seed decides which unflushed data is lost, kept or torn. The disk can also fail a
//! flush or a write, run out of space, and flip a bit.

use std::io;
use std::sync::Arc;

use super::{Disk, DiskFile, Fill};

mod medium;

use medium::Medium;
use parking_lot::{Mutex, MutexGuard};

/// A disk in memory. Clones share the same files.
#[derive(Clone)]
pub struct MemoryDisk {
    medium: Arc<Mutex<Medium>>,
    /// The number of crashes before this handle was created. A later crash invalidates the handle.
    incarnation: u64,
}

/// The counters of a memory disk since its creation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DiskCounters {
    /// Flushes of a file's data.
    pub flushes: u64,
    /// Flushes of the directory.
    pub directory_flushes: u64,
    /// Writes, of any length.
    pub writes: u64,
    /// Bytes in those writes.
    pub written_bytes: u64,
}

impl Default for MemoryDisk {
    fn default() -> Self {
        Self::new(u64::MAX)
    }
}

impl MemoryDisk {
    /// Creates an empty disk with a capacity of `capacity_bytes`.
    #[must_use]
    pub fn new(capacity_bytes: u64) -> Self {
        Self {
            medium: Arc::new(Mutex::new(Medium::new(capacity_bytes))),
            incarnation: 0,
        }
    }

    /// Simulates a power failure. `seed` decides which unflushed data is lost and where the last write is torn. All
    /// existing handles fail from now on, and the returned one sees the disk after the restart.
    #[must_use]
    pub fn crash(&self, seed: u64) -> Self {
        let mut medium = self.lock();
        medium.crash(seed);
        Self {
            medium: Arc::clone(&self.medium),
            incarnation: medium.incarnation,
        }
    }

    /// Makes one flush fail, after `flushes_before` successful ones.
    pub fn fail_flush_after(&self, flushes_before: u64) {
        self.lock().fail_flush_after = Some(flushes_before);
    }

    /// Makes one write fail halfway, after `writes_before` successful ones.
    pub fn fail_write_after(&self, writes_before: u64) {
        self.lock().fail_write_after = Some(writes_before);
    }

    /// Changes the capacity without removing any files.
    pub fn set_capacity_bytes(&self, capacity_bytes: u64) {
        self.lock().capacity_bytes = capacity_bytes;
    }

    /// Inverts the lowest bit of one byte, as a failing medium does.
    ///
    /// # Errors
    /// `NotFound` or `UnexpectedEof` if there is no such byte.
    pub fn flip_bit(&self, name: &str, offset: u64) -> io::Result<()> {
        self.lock().flip_bit(name, offset)
    }

    /// Returns the disk's counters.
    #[must_use]
    pub fn counters(&self) -> DiskCounters {
        self.lock().counters
    }

    fn lock(&self) -> MutexGuard<'_, Medium> {
        // Ignore poisoning: a test thread that panics between two calls leaves the disk consistent.
        self.medium.lock()
    }

    fn fenced(&self) -> io::Result<MutexGuard<'_, Medium>> {
        let medium = self.lock();
        if medium.incarnation == self.incarnation {
            Ok(medium)
        } else {
            Err(io::Error::other(
                "the disk has crashed since this handle was opened",
            ))
        }
    }

    fn handle(&self, file: u64) -> Arc<dyn DiskFile> {
        Arc::new(MemoryFile {
            disk: self.clone(),
            file,
        })
    }
}

impl Disk for MemoryDisk {
    fn create(&self, name: &str, length_bytes: u64, fill: Fill) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.fenced()?.create(name, length_bytes, fill)?;
        Ok(self.handle(file))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.fenced()?.find(name)?;
        Ok(self.handle(file))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.fenced()?.rename(from, to)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.fenced()?.remove(name)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        Ok(self.fenced()?.names())
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.fenced()?.sync_directory()
    }

    fn free_bytes(&self) -> io::Result<u64> {
        Ok(self.fenced()?.free_bytes())
    }
}

struct MemoryFile {
    disk: MemoryDisk,
    file: u64,
}

impl DiskFile for MemoryFile {
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.disk.fenced()?.write(self.file, offset, bytes)
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.disk.fenced()?.read(self.file, offset, buffer)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.disk.fenced()?.sync_data(self.file)
    }

    fn length_bytes(&self) -> io::Result<u64> {
        self.disk.fenced()?.length_bytes(self.file)
    }
}

#[cfg(test)]
mod tests;
