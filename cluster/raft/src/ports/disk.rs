//! The port to a disk: a flat directory of preallocated files. All calls block.
//!
//! Only changes covered by a successful `sync_data` or `sync_directory` are guaranteed to survive a crash.

use std::io;
use std::sync::Arc;

pub mod file;
pub mod memory;

pub use file::FileDisk;
pub use memory::MemoryDisk;

/// The way in which a new file's blocks are allocated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fill {
    /// Reserve the blocks. This is fast, but the first flush of each block costs a little more.
    Reserve,
    /// Write and flush zeros. This is slow, but later flushes are fast.
    Zero,
}

/// A flat directory of files on one device.
pub trait Disk: Send + Sync + 'static {
    /// Creates a file of `length_bytes` that reads as zeros. `Fill::Zero` also flushes its content. Its name is durable
    /// only after `sync_directory`.
    ///
    /// # Errors
    /// `StorageFull` (no file is left behind), `AlreadyExists`, or another I/O error.
    fn create(&self, name: &str, length_bytes: u64, fill: Fill) -> io::Result<Arc<dyn DiskFile>>;

    /// Opens a file for reading and writing.
    ///
    /// # Errors
    /// `NotFound`, or another I/O error.
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>>;

    /// Renames a file, replacing any file named `to`. Open handles stay valid.
    ///
    /// # Errors
    /// `NotFound`, or another I/O error.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Removes a file.
    ///
    /// # Errors
    /// `NotFound`, or another I/O error.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Returns all file names, sorted.
    fn list(&self) -> io::Result<Vec<String>>;

    /// Makes all creations, renames and removals so far durable.
    fn sync_directory(&self) -> io::Result<()>;

    /// Returns the free space available to this process.
    fn free_bytes(&self) -> io::Result<u64>;
}

/// An open file.
pub trait DiskFile: Send + Sync + 'static {
    /// Writes all of `bytes` at `offset`. The write is durable only after `sync_data`.
    ///
    /// # Errors
    /// Any I/O error. Any part of the bytes may have been written.
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()>;

    /// Fills all of `buffer` from `offset`.
    ///
    /// # Errors
    /// `UnexpectedEof` past the end, or another I/O error.
    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()>;

    /// Makes all writes so far durable.
    ///
    /// # Errors
    /// Any I/O error. It is then unknown which writes are durable.
    fn sync_data(&self) -> io::Result<()>;

    /// Returns the file's length.
    fn length_bytes(&self) -> io::Result<u64>;
}
