//! The format of a value file.
//!
//! The file's content is cut into blocks of a fixed size. After them come a directory of the keys, and the directory's
//! offset. Each block and the directory is a frame: a length, a checksum, and data compressed with LZ4. The data
//! of all frames of a file is then encrypted, or that of none.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufWriter, ErrorKind, Write};
use std::ops::{ControlFlow, Range};
use std::os::unix::fs::FileExt;
use std::path::Path;

use bytes::{Buf, Bytes};
use cluster::store::Cipher;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::content::Content;
use super::reference::{Extent, Reference};

/// The uncompressed size of a block. References depend on it.
const BLOCK_BYTES: usize = 8 << 10;
const FRAME_HEAD_BYTES: usize = 12;
const TRAILER_BYTES: usize = 8;

/// Tells the collector which keys may refer to a file.
#[derive(Serialize, Deserialize)]
pub(in crate::disk) struct Directory {
    /// The size of the uncompressed content, in which shared parts of values occur once.
    pub(in crate::disk) content_bytes: usize,
    /// Each stored key, with the size of its value.
    pub(in crate::disk) keys: Vec<(Bytes, usize)>,
}

/// Returns the seed of a frame's checksum, so that no frame is valid at another place.
fn block_seed(id: u64, offset: usize) -> u64 {
    id.rotate_left(32) ^ offset as u64
}

fn directory_seed(id: u64, offset: usize) -> u64 {
    !block_seed(id, offset)
}

/// Writes and flushes a file. Returns its size, and a reference to each value.
pub(super) fn write(
    path: &Path,
    id: u64,
    pairs: &[(Bytes, Bytes)],
    cipher: &Cipher,
) -> io::Result<(u64, Vec<Reference>)> {
    // The cipher may become active meanwhile.
    let cipher = if cipher.is_active() {
        cipher
    } else {
        &Cipher::default()
    };
    let mut content = Content::default();
    let values = Vec::from_iter(pairs.iter().map(|(_, value)| content.add(value)));
    let mut to = BufWriter::with_capacity(256 << 10, File::create(path)?);
    let (mut offsets, mut end) = (vec![0], 0);
    for block in content.bytes.chunks(BLOCK_BYTES) {
        end += write_frame(&mut to, block, block_seed(id, end), cipher)?;
        offsets.push(end);
    }
    let keys = pairs.iter().map(|(key, value)| (key.clone(), value.len()));
    let directory = Directory {
        content_bytes: content.bytes.len(),
        keys: keys.collect(),
    };
    let directory = postcard::to_stdvec(&directory).map_err(io::Error::other)?;
    let directory_bytes = write_frame(&mut to, &directory, directory_seed(id, end), cipher)?;
    to.write_all(&(end as u64).to_le_bytes())?;
    to.into_inner()?.sync_all()?;

    let extent = |content: Range<usize>| Extent {
        blocks: offsets[content.start / BLOCK_BYTES]..offsets[content.end.div_ceil(BLOCK_BYTES)],
        content,
    };
    let references = values.into_iter().zip(pairs).map(|(ranges, (_, value))| {
        let location = Reference {
            file: id,
            extents: ranges.into_iter().map(extent).collect(),
            checksum: None,
        };
        location.with_checksum_of(value)
    });
    let bytes = end + directory_bytes + TRAILER_BYTES;
    Ok((bytes as u64, references.collect()))
}

fn write_frame(to: &mut impl Write, data: &[u8], seed: u64, cipher: &Cipher) -> io::Result<usize> {
    let compressed = lz4_flex::compress_prepend_size(data);
    let compressed = cipher.encrypt(&compressed);
    to.write_all(&(compressed.len() as u32).to_le_bytes())?;
    to.write_all(&xxh3_64_with_seed(&compressed, seed).to_le_bytes())?;
    to.write_all(&compressed)?;
    Ok(FRAME_HEAD_BYTES + compressed.len())
}

/// Verifies the frame at the start of `from`, and moves past it. Returns its compressed data.
fn take_frame<'a>(from: &mut &'a [u8], seed: u64) -> io::Result<&'a [u8]> {
    let length = from.try_get_u32_le().map_err(damaged)?;
    let checksum = from.try_get_u64_le().map_err(damaged)?;
    let data = from.split_off(..length as usize);
    data.filter(|data| xxh3_64_with_seed(data, seed) == checksum)
        .ok_or_else(|| damaged("a checksum of a value file does not match"))
}

fn decompress(data: &[u8], cipher: &Cipher) -> io::Result<Vec<u8>> {
    lz4_flex::decompress_size_prepended(&cipher.decrypt(data)?)
        .map_err(|error| damaged(error.to_string()))
}

fn damaged(reason: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, reason)
}

/// An open value file.
pub(in crate::disk) struct ValueFile {
    id: u64,
    file: File,
    cipher: Cipher,
    /// The offset and the content of the block that was read last, in which the next key's value often starts.
    block: Option<(usize, Vec<u8>)>,
    /// The size of each key's value, once a reference without a checksum has been read.
    sizes: Option<BTreeMap<Bytes, usize>>,
}

impl ValueFile {
    pub(super) fn open(path: &Path, id: u64, cipher: Cipher) -> io::Result<Self> {
        let named = |error: io::Error| {
            io::Error::new(error.kind(), format!("`{}`: {error}", path.display()))
        };
        Ok(Self {
            id,
            file: File::open(path).map_err(named)?,
            cipher,
            block: None,
            sizes: None,
        })
    }

    pub(super) fn id(&self) -> u64 {
        self.id
    }

    fn read_range(&self, range: &Range<usize>) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; range.len()];
        self.file.read_exact_at(&mut bytes, range.start as u64)?;
        Ok(bytes)
    }

    /// Returns the value of a stored key. Fails unless this is the file to which the value was written.
    pub(super) fn read(&mut self, key: &[u8], reference: &Reference) -> io::Result<Bytes> {
        let value = self.read_extents(reference)?;
        let is_listed = reference.checksum.is_some() || self.size_of(key)? == Some(value.len());
        if is_listed && reference.matches(&value) {
            return Ok(value);
        }
        Err(damaged(format!(
            "the value file {} does not have the value that its key refers to",
            self.id
        )))
    }

    fn size_of(&mut self, key: &[u8]) -> io::Result<Option<usize>> {
        let sizes = match self.sizes.take() {
            Some(sizes) => sizes,
            None => self.directory()?.keys.into_iter().collect(),
        };
        Ok(self.sizes.insert(sizes).get(key).copied())
    }

    fn read_extents(&mut self, reference: &Reference) -> io::Result<Bytes> {
        let lengths = reference.extents.iter().map(|extent| extent.content.len());
        let mut value = Vec::with_capacity(lengths.sum());
        for Extent { content, blocks } in &reference.extents {
            let stored = self.read_range(blocks)?;
            let (mut frames, mut at) = (&stored[..], content.start);
            while at < content.end {
                let offset = blocks.end - frames.len();
                let frame = take_frame(&mut frames, block_seed(self.id, offset))?;
                let block = match self.block.take() {
                    Some((last, block)) if last == offset => block,
                    _ => decompress(frame, &self.cipher)?,
                };
                let start = at % BLOCK_BYTES;
                let end = BLOCK_BYTES.min(start + content.end - at);
                let part = block.get(start..end);
                value.extend_from_slice(part.ok_or_else(|| damaged("a block is too short"))?);
                at += end - start;
                self.block = Some((offset, block));
            }
        }
        Ok(value.into())
    }

    /// Returns the position of the directory, which is where the blocks end.
    fn directory_range(&self) -> io::Result<Range<usize>> {
        let end = (self.file.metadata()?.len() as usize).saturating_sub(TRAILER_BYTES);
        let mut trailer = [0; TRAILER_BYTES];
        self.file.read_exact_at(&mut trailer, end as u64)?;
        Ok((u64::from_le_bytes(trailer) as usize).min(end)..end)
    }

    pub(in crate::disk) fn directory(&self) -> io::Result<Directory> {
        let range = self.directory_range()?;
        let stored = self.read_range(&range)?;
        let frame = take_frame(&mut &stored[..], directory_seed(self.id, range.start))?;
        postcard::from_bytes(&decompress(frame, &self.cipher)?).map_err(damaged)
    }

    /// Returns whether the file was written before the cipher became active.
    pub(in crate::disk) fn lacks_encryption(&self) -> io::Result<bool> {
        if !self.cipher.is_active() {
            return Ok(false);
        }
        let range = self.directory_range()?;
        let stored = self.read_range(&range)?;
        let frame = take_frame(&mut &stored[..], directory_seed(self.id, range.start))?;
        Ok(!Cipher::is_encrypted(frame))
    }

    /// Verifies all checksums. `pace` runs after every `pace_bytes` bytes, to throttle or abort.
    pub(in crate::disk) fn verify(
        &self,
        pace_bytes: usize,
        mut pace: impl FnMut() -> ControlFlow<()>,
    ) -> io::Result<ControlFlow<()>> {
        self.directory()?;
        let blocks = self.read_range(&(0..self.directory_range()?.start))?;
        let mut frames = &blocks[..];
        while !frames.is_empty() {
            let offset = blocks.len() - frames.len();
            take_frame(&mut frames, block_seed(self.id, offset))?;
            let end = blocks.len() - frames.len();
            if end / pace_bytes > offset / pace_bytes && pace().is_break() {
                return Ok(ControlFlow::Break(()));
            }
        }
        Ok(ControlFlow::Continue(()))
    }
}
