//! Implements the disk port on a directory of real files. Data is flushed with `File::sync_data`, and names by syncing
//! the directory.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use prometheus_client::metrics::histogram::Histogram;

use super::{Disk, DiskFile, Fill};
use crate::latencies::seconds;
use crate::ports::{Clock, SystemClock};

/// The write size for zero-filling. The page cache keeps each write as one folio, and a later small write costs time in
/// proportion to the folio's size: with 1 MiB, flushing 2.4 KiB took up to 70% more CPU.
const ZERO_BYTES: usize = 4 << 10;

/// The flush interval while zero-filling, so that another file's flush never waits for the whole file.
const ZEROS_FLUSHED_BYTES: u64 = 1 << 20;

/// A directory of real files.
#[derive(Debug)]
pub struct FileDisk {
    path: PathBuf,
    /// The open directory, for `fsync`.
    directory: File,
    flushes: Option<Histogram>,
}

impl FileDisk {
    /// Opens a directory, creating it and its parents if necessary.
    pub fn open(directory_path: &Path) -> io::Result<Self> {
        std::fs::create_dir_all(directory_path)?;
        let directory = File::open(directory_path)?;
        if let Some(parent) = directory_path.parent().filter(|parent| parent.is_dir()) {
            File::open(parent)?.sync_all()?;
        }
        Ok(Self {
            path: directory_path.to_path_buf(),
            directory,
            flushes: None,
        })
    }

    /// Records the duration of every flush of a file in `histogram`.
    #[must_use]
    pub fn with_flush_histogram(mut self, histogram: Histogram) -> Self {
        self.flushes = Some(histogram);
        self
    }

    fn fill(file: &File, length_bytes: u64, fill: Fill) -> io::Result<()> {
        if !reserve(file, length_bytes)? {
            // If the file system cannot reserve blocks, only writing zeros shows whether the file fits.
            file.set_len(length_bytes)?;
            return Self::write_zeros(file, length_bytes);
        }
        match fill {
            Fill::Reserve => Ok(()),
            Fill::Zero => Self::write_zeros(file, length_bytes),
        }
    }

    fn write_zeros(file: &File, length_bytes: u64) -> io::Result<()> {
        let zeros = [0_u8; ZERO_BYTES];
        let mut offset = 0;
        while offset < length_bytes {
            let count = (length_bytes - offset).min(ZERO_BYTES as u64) as usize;
            file.write_all_at(&zeros[..count], offset)?;
            offset += count as u64;
            if offset % ZEROS_FLUSHED_BYTES == 0 {
                file.sync_data()?;
            }
        }
        file.sync_all()
    }
}

/// Reserves the blocks of a file. Returns false if the file system does not support that.
#[cfg(any(target_os = "linux", target_os = "macos"))]
fn reserve(file: &File, length_bytes: u64) -> io::Result<bool> {
    match rustix::fs::fallocate(file, rustix::fs::FallocateFlags::empty(), 0, length_bytes) {
        Ok(()) => Ok(true),
        Err(rustix::io::Errno::OPNOTSUPP) => Ok(false),
        #[cfg(target_os = "macos")]
        Err(rustix::io::Errno::NOTSUP | rustix::io::Errno::INVAL) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

#[cfg(not(any(target_os = "linux", target_os = "macos")))]
#[expect(
    clippy::unnecessary_wraps,
    reason = "the signature of the Linux version"
)]
fn reserve(_file: &File, _length_bytes: u64) -> io::Result<bool> {
    Ok(false)
}

impl Disk for FileDisk {
    fn create(&self, name: &str, length_bytes: u64, fill: Fill) -> io::Result<Arc<dyn DiskFile>> {
        let file_path = self.path.join(name);
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create_new(true)
            .open(&file_path)?;
        if let Err(error) = Self::fill(&file, length_bytes, fill) {
            // Best effort: the first error is the one to report.
            let _ = std::fs::remove_file(&file_path);
            return Err(error);
        }
        let flushes = self.flushes.clone();
        Ok(Arc::new(RealFile { file, flushes }))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .open(self.path.join(name))?;
        let flushes = self.flushes.clone();
        Ok(Arc::new(RealFile { file, flushes }))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        std::fs::rename(self.path.join(from), self.path.join(to))
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        std::fs::remove_file(self.path.join(name))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in std::fs::read_dir(&self.path)? {
            // A name that is not UTF-8 cannot be one of ours.
            if let Ok(name) = entry?.file_name().into_string() {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.directory.sync_all()
    }

    fn free_bytes(&self) -> io::Result<u64> {
        let status = rustix::fs::fstatvfs(&self.directory)?;
        Ok(status.f_bavail.saturating_mul(status.f_frsize))
    }
}

struct RealFile {
    file: File,
    flushes: Option<Histogram>,
}

impl DiskFile for RealFile {
    fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all_at(bytes, offset)
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> io::Result<()> {
        self.file.read_exact_at(buffer, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        let start = SystemClock.monotonic_nanos();
        self.file.sync_data()?;
        if let Some(flushes) = &self.flushes {
            flushes.observe(seconds(SystemClock.monotonic_nanos().saturating_sub(start)));
        }
        Ok(())
    }

    fn length_bytes(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }
}
