//! Buffers an incoming snapshot on disk, with one chunk in memory at a time.
//!
//! Chunks are checksummed but not flushed. The files are removed on drop, or at the next start after a crash.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use cluster::store::{Cipher, Pair, StoreError};

use crate::limits::SPOOL_FILE_BYTES;
use crate::ports::disk::{Disk, DiskFile, Fill};
use crate::rpc::encoding;

/// The size of a chunk's length and checksum.
const HEAD_BYTES: usize = 8;

/// The source of spool ids.
static SPOOLS: AtomicU64 = AtomicU64::new(1);

/// Removes the files left by a crash. Call it only at startup.
pub fn sweep(disk: &dyn Disk) -> io::Result<()> {
    for name in disk.list()? {
        disk.remove(&name)?;
    }
    Ok(())
}

struct Part {
    name: String,
    file: Arc<dyn DiskFile>,
    capacity_bytes: u64,
    used_bytes: u64,
}

/// The place of a chunk in a spool's files.
#[derive(Clone, Copy, Default)]
pub struct Position {
    part: usize,
    offset: u64,
}

/// A snapshot on disk, as chunks of pairs.
pub struct Spool {
    disk: Arc<dyn Disk>,
    cipher: Cipher,
    number: u64,
    free_bytes_min: u64,
    parts: Vec<Part>,
    /// The snapshot's chunks, in order. The files may hold others from earlier snapshots.
    chunks: Vec<Position>,
    /// The bytes received, plus one for each chunk that has been read back. It grows during the installation too, so a
    /// slow installation is not taken for a stalled one.
    pub progress: Arc<AtomicU64>,
}

impl Spool {
    /// Creates an empty spool that leaves `free_bytes_min` free on `disk`.
    #[must_use]
    pub fn new(disk: Arc<dyn Disk>, free_bytes_min: u64, cipher: Cipher) -> Self {
        Self {
            disk,
            cipher,
            number: SPOOLS.fetch_add(1, Ordering::Relaxed),
            free_bytes_min,
            parts: Vec::new(),
            chunks: Vec::new(),
            progress: Arc::default(),
        }
    }

    /// Appends a chunk. Blocks.
    ///
    /// # Errors
    /// `StorageFull` if the disk has too little free space, or another I/O error.
    pub fn append(&mut self, pairs: &[Pair]) -> io::Result<Position> {
        let chunk = encoding::encode(&pairs);
        let chunk = self.cipher.encrypt(&chunk);
        let length = u32::try_from(chunk.len()).map_err(|_| io::ErrorKind::InvalidInput)?;
        let mut frame = Vec::with_capacity(HEAD_BYTES + chunk.len());
        frame.extend_from_slice(&length.to_le_bytes());
        frame.extend_from_slice(&crc32fast::hash(&chunk).to_le_bytes());
        frame.extend_from_slice(&chunk);
        let bytes = frame.len() as u64;
        let fits = |part: &Part| part.capacity_bytes - part.used_bytes >= bytes;
        if !self.parts.last().is_some_and(fits) {
            self.grow(bytes.max(SPOOL_FILE_BYTES))?;
        }
        let part = self.parts.last_mut().ok_or(io::ErrorKind::NotFound)?;
        part.file.write_at(part.used_bytes, &frame)?;
        let offset = part.used_bytes;
        part.used_bytes += bytes;
        let part = self.parts.len() - 1;
        self.append_again(Position { part, offset });
        Ok(Position { part, offset })
    }

    /// Appends a chunk that the files already hold.
    pub fn append_again(&mut self, chunk: Position) {
        self.chunks.push(chunk);
    }

    /// Starts another snapshot, which can reuse the chunks in the files.
    pub fn restart(&mut self) {
        self.chunks.clear();
    }

    /// Returns the size of all chunks in the files.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.parts.iter().map(|part| part.used_bytes).sum()
    }

    /// Adds a preallocated file, so a full disk is detected here.
    fn grow(&mut self, capacity_bytes: u64) -> io::Result<()> {
        if self.disk.free_bytes()? < capacity_bytes.saturating_add(self.free_bytes_min) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let name = format!("received-{}-{}", self.number, self.parts.len());
        let file = self.disk.create(&name, capacity_bytes, Fill::Reserve)?;
        self.parts.push(Part {
            name,
            file,
            capacity_bytes,
            used_bytes: 0,
        });
        Ok(())
    }

    /// Iterates over all pairs, reading one chunk at a time. Stops after the first error.
    #[must_use]
    pub fn pairs(&self) -> Pairs<'_> {
        Pairs {
            spool: self,
            next: 0,
            chunk: Vec::new().into_iter(),
            failed: false,
        }
    }

    fn read(&self, Position { part, offset }: Position) -> Result<Bytes, StoreError> {
        let failed = |error: io::Error| source(&error);
        let part = self
            .parts
            .get(part)
            .ok_or_else(|| source(&"a file is missing"))?;
        let left = part.used_bytes.saturating_sub(offset);
        let mut head = [0; HEAD_BYTES];
        part.file.read_at(offset, &mut head).map_err(failed)?;
        let [a, b, c, d, e, f, g, h] = head;
        let length = u64::from(u32::from_le_bytes([a, b, c, d]));
        if length + HEAD_BYTES as u64 > left {
            return Err(source(&"a chunk is longer than its file"));
        }
        let mut chunk = vec![0; length as usize];
        let begin = offset + HEAD_BYTES as u64;
        part.file.read_at(begin, &mut chunk).map_err(failed)?;
        if crc32fast::hash(&chunk) != u32::from_le_bytes([e, f, g, h]) {
            return Err(source(&"a chunk was damaged on disk"));
        }
        self.cipher.decrypt_shared(chunk.into()).map_err(failed)
    }
}

fn source(reason: &dyn std::fmt::Display) -> StoreError {
    StoreError::Source {
        reason: reason.to_string().into(),
    }
}

impl Drop for Spool {
    fn drop(&mut self) {
        for part in &self.parts {
            if let Err(error) = self.disk.remove(&part.name) {
                tracing::warn!(file = part.name, %error, "failed to remove a snapshot file; it will be removed at the next start");
            }
        }
    }
}

/// The pairs of a spool.
pub struct Pairs<'a> {
    spool: &'a Spool,
    next: usize,
    chunk: std::vec::IntoIter<Pair>,
    failed: bool,
}

impl Pairs<'_> {
    /// Reads the next chunk. Returns false at the end.
    fn next_chunk(&mut self) -> Result<bool, StoreError> {
        let Some(position) = self.spool.chunks.get(self.next) else {
            return Ok(false);
        };
        let chunk = self.spool.read(*position)?;
        let pairs: Vec<Pair> = encoding::decode(&chunk).map_err(|error| source(&error))?;
        self.next += 1;
        self.spool.progress.fetch_add(1, Ordering::Relaxed);
        self.chunk = pairs.into_iter();
        Ok(true)
    }
}

impl Iterator for Pairs<'_> {
    type Item = Result<Pair, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if self.failed {
                return None;
            }
            if let Some(pair) = self.chunk.next() {
                return Some(Ok(pair));
            }
            match self.next_chunk() {
                Ok(true) => {}
                Ok(false) => return None,
                Err(error) => {
                    self.failed = true;
                    return Some(Err(error));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ports::disk::MemoryDisk;

    const FREE: u64 = 1 << 20;

    fn chunk(number: u64, pairs: u64, value_bytes: usize) -> Vec<Pair> {
        let pair = |at: u64| {
            let key = Bytes::from(format!("{number:06}-{at:06}"));
            (key, Bytes::from(vec![number as u8; value_bytes]))
        };
        (0..pairs).map(pair).collect()
    }

    fn spool(disk: &MemoryDisk) -> Spool {
        Spool::new(Arc::new(disk.clone()), FREE, Cipher::default())
    }

    #[test]
    fn pairs_round_trip_across_several_files() {
        let disk = MemoryDisk::default();
        let mut spool = spool(&disk);
        assert_eq!(spool.pairs().count(), 0);
        let mut all = Vec::new();
        // The third chunk is larger than a whole spool file.
        for (number, value_bytes) in [(1, 100), (2, 3 << 20), (3, 9 << 20), (4, 0)] {
            let pairs = chunk(number, 3, value_bytes);
            spool.append(&pairs).unwrap();
            all.extend(pairs);
        }
        spool.append(&[]).unwrap();
        assert!(disk.list().unwrap().len() > 1);
        for _ in 0..2 {
            let read: Result<Vec<Pair>, StoreError> = spool.pairs().collect();
            assert!(read.unwrap() == all);
        }
        drop(spool);
        assert_eq!(disk.list().unwrap(), Vec::<String>::new());
    }

    #[test]
    fn sweep_removes_files_left_by_a_crash() {
        let disk = MemoryDisk::default();
        let mut left = spool(&disk);
        left.append(&chunk(1, 3, 100)).unwrap();
        disk.sync_directory().unwrap();
        let disk = disk.crash(1);
        drop(left);
        assert_eq!(disk.list().unwrap().len(), 1);
        sweep(&disk).unwrap();
        assert_eq!(disk.list().unwrap().len(), 0);
    }

    #[test]
    fn a_damaged_chunk_ends_it_with_an_error() {
        let disk = MemoryDisk::default();
        let mut spool = spool(&disk);
        for number in 0..3 {
            spool.append(&chunk(number, 2, 1_000)).unwrap();
        }
        let name = disk.list().unwrap().remove(0);
        disk.flip_bit(&name, 3_000).unwrap();
        let read: Vec<Result<Pair, StoreError>> = spool.pairs().collect();
        assert_eq!(read.len(), 3, "the first chunk, and the error");
        assert!(matches!(read[2], Err(StoreError::Source { .. })));
        disk.flip_bit(&name, 2).unwrap();
        let read: Vec<Result<Pair, StoreError>> = spool.pairs().collect();
        assert!(matches!(read[..], [Err(StoreError::Source { .. })]));
    }

    #[test]
    fn a_nearly_full_disk_rejects_chunks() {
        let disk = MemoryDisk::new(FREE + SPOOL_FILE_BYTES);
        let mut spool = spool(&disk);
        spool.append(&chunk(1, 1, 100)).unwrap();
        let full = spool.append(&chunk(2, 1, SPOOL_FILE_BYTES as usize));
        assert!(full.is_err_and(|error| error.kind() == io::ErrorKind::StorageFull));
        assert_eq!(spool.pairs().count(), 1);
    }
}
