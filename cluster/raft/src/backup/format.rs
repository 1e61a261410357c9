//! The backup file format. The reader detects corruption, reports its offset, and holds one frame in memory at a time.
//!
//! A file starts with a magic string and a version byte, followed by frames: length, checksum, one record. The first
//! record is the header. Each group, ascending from 0, then has a start record, key-value pairs, log entries and an end
//! record. The last record contains a hash of all preceding bytes.

use std::io::{self, Read};

use bytes::Bytes;
use cluster::store::Pair;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use transport::{ClusterId, Incarnation};

/// The first bytes of a backup file.
pub const MAGIC: &[u8; 8] = b"TROUPEBK";
/// The format version in which every shard has a section. Clusters with one group per shard still write it, so that
/// older releases can restore their backups.
pub const VERSION_OF_SHARDS: u8 = 1;
/// The format version in which a section has the shards up to the next section's, and keys and commands name their shard.
pub const VERSION: u8 = 2;
/// The format version of an incremental backup.
pub const INCREMENTAL_VERSION: u8 = 3;

/// The size of a frame's length and checksum.
const FRAME_HEAD_BYTES: usize = 8;
/// The maximum record size: the largest value of a store, plus overhead.
const RECORD_BYTES_MAX: usize = 32 << 20;

/// The header of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    /// The cluster that was backed up.
    pub cluster: ClusterId,
    /// The cluster's name.
    pub name: String,
    /// The number of shards.
    pub shard_count: u32,
    /// The backup's number. The log entry that marks the backup's point in time (the cut) carries it.
    pub cut: u64,
    /// The start time in Unix milliseconds, by the clock of the coordinating node, without an ignored step.
    pub unix_ms: u64,
    /// The Troupe version that wrote the backup.
    pub program: String,
}

/// One record of the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Record {
    /// The first record.
    Header(Header),
    /// The start of a group.
    Group {
        /// The group number; 0 is the system group.
        group: u32,
        /// The group's incarnation at the time of the backup.
        incarnation: Incarnation,
        /// The number of log entries that had been applied to the state in the following `Pairs` records.
        unit: u64,
    },
    /// A page of the group's key-value pairs, in ascending key order.
    Pairs(Vec<Pair>),
    /// The log entries to replay on that state, up to the backup's marker, each with its log index plus one.
    Entries(Vec<(u64, Bytes)>),
    /// The end of a group.
    GroupEnd {
        /// The number of pairs in the group.
        pairs: u64,
        /// The number of entries in the group.
        entries: u64,
    },
    /// The last record.
    End {
        /// BLAKE3 of all bytes before this frame.
        hash: [u8; 32],
    },
}

/// An error from reading a backup file.
#[derive(Debug, thiserror::Error)]
pub enum FormatError {
    /// An I/O error.
    #[error("cannot read the backup file: {0}")]
    Io(io::Error),
    /// The destination failed.
    #[error("cannot write the backup: {0}")]
    Write(io::Error),
    /// The file is an incremental backup, where a full one is needed.
    #[error("E-backup-base: the file is an incremental backup, but a full one is needed")]
    Incremental,
    /// The file is not the base of the incremental backup, which has this name.
    #[error(
        "E-backup-base: the incremental backup needs the full backup that was named `{0}`, but this is another one"
    )]
    OtherBase(String),
    /// An error in the base, of this name, of an incremental backup.
    #[error("{1} (in the full backup `{0}`)")]
    InBase(String, Box<FormatError>),
    /// The file is not a backup.
    #[error("E-backup-foreign: the file is not a Troupe backup")]
    Foreign,
    /// The format version is unsupported.
    #[error(
        "E-backup-version: the backup has format version {found}, but this build reads versions 1 to {}; \
         restore it with the Troupe version that wrote it",
        INCREMENTAL_VERSION
    )]
    Version {
        /// The file's version.
        found: u8,
    },
    /// The file is truncated.
    #[error("E-backup-incomplete: the backup is truncated at byte {offset}")]
    Incomplete {
        /// The offset at which the file ends.
        offset: u64,
    },
    /// The file is corrupt.
    #[error("E-backup-damaged: the backup is damaged at byte {offset}: {reason}")]
    Damaged {
        /// The offset of the corrupt frame.
        offset: u64,
        /// A description of the corruption.
        reason: String,
    },
}

/// Returns the magic string and the version byte.
#[must_use]
pub fn preamble(version: u8) -> Bytes {
    let mut bytes = MAGIC.to_vec();
    bytes.push(version);
    Bytes::from(bytes)
}

/// Encodes a record as a frame.
#[must_use]
pub fn frame<T: Serialize>(record: &T) -> Bytes {
    let record = postcard::to_stdvec(record).expect("postcard encodes every record");
    let length = u32::try_from(record.len()).expect("a record is far smaller than 4 GiB");
    let mut bytes = Vec::with_capacity(FRAME_HEAD_BYTES + record.len());
    bytes.extend_from_slice(&length.to_le_bytes());
    bytes.extend_from_slice(&crc32fast::hash(&record).to_le_bytes());
    bytes.extend_from_slice(&record);
    Bytes::from(bytes)
}

/// The totals of a backup file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary {
    /// The file's header.
    pub head: Header,
    /// The number of pairs in all groups.
    pub pairs: u64,
    /// The number of entries in all groups.
    pub entries: u64,
    /// The file size.
    pub bytes: u64,
}

/// The kind of record that must come next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Expected {
    Header,
    Group,
    Content,
    Nothing,
}

/// Reads and validates a backup file, record by record.
pub struct Reader<R> {
    from: R,
    hasher: blake3::Hasher,
    version: u8,
    offset: u64,
    expected: Expected,
    head: Option<Header>,
    next_group: u32,
    counted: (u64, u64),
    total: (u64, u64),
}

impl<R: Read> Reader<R> {
    /// Creates a reader positioned at the start of a file.
    ///
    /// # Errors
    /// Fails if the file is not a backup, has an unsupported version, or cannot be read.
    pub fn new(mut from: R) -> Result<Self, FormatError> {
        let mut magic = [0; MAGIC.len() + 1];
        let filled = fill(&mut from, &mut magic).map_err(FormatError::Io)?;
        if filled < magic.len() || magic[..MAGIC.len()] != MAGIC[..] {
            return Err(
                if MAGIC.starts_with(&magic[..filled.min(MAGIC.len())]) && filled > 0 {
                    FormatError::Incomplete {
                        offset: filled as u64,
                    }
                } else {
                    FormatError::Foreign
                },
            );
        }
        let version = magic[MAGIC.len()];
        if version == INCREMENTAL_VERSION {
            return Err(FormatError::Incremental);
        }
        if !matches!(version, VERSION_OF_SHARDS | VERSION) {
            return Err(FormatError::Version { found: version });
        }
        let mut hasher = blake3::Hasher::new();
        hasher.update(&magic);
        Ok(Self {
            from,
            hasher,
            version,
            offset: magic.len() as u64,
            expected: Expected::Header,
            head: None,
            next_group: 0,
            counted: (0, 0),
            total: (0, 0),
        })
    }

    /// Returns the number of bytes read so far.
    #[must_use]
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// Returns the file's format version.
    #[must_use]
    pub fn version(&self) -> u8 {
        self.version
    }

    /// Reads the first record.
    ///
    /// # Errors
    /// See [`Reader::read`].
    pub fn header(&mut self) -> Result<Header, FormatError> {
        match self.read()? {
            Some(Record::Header(head)) => Ok(head),
            _ => Err(damaged(self.offset, "the header is missing")),
        }
    }

    /// Returns the next record, or `None` after the last one.
    ///
    /// # Errors
    /// See [`FormatError`]. The reader is unusable after an error.
    pub fn read(&mut self) -> Result<Option<Record>, FormatError> {
        let begin = self.offset;
        if self.expected == Expected::Nothing {
            let mut more = [0; 1];
            return match fill(&mut self.from, &mut more).map_err(FormatError::Io)? {
                0 => Ok(None),
                _ => Err(damaged(begin, "unexpected data after the last record")),
            };
        }
        let before = self.hasher.clone();
        let mut from = Hashed(&mut self.from, &mut self.hasher);
        let record = read_value(&mut from, &mut self.offset)?;
        self.check(begin, &record, &before)?;
        Ok(Some(record))
    }

    fn check(
        &mut self,
        begin: u64,
        record: &Record,
        before: &blake3::Hasher,
    ) -> Result<(), FormatError> {
        let groups = self.head.as_ref().map_or(0, |head| head.shard_count + 1);
        // The sections of the system group and of the first shard are always there.
        let may_skip = self.version == VERSION && self.next_group > 1;
        let is_next = |group: u32| group == self.next_group || may_skip && group > self.next_group;
        self.expected = match (record, self.expected) {
            (Record::Header(head), Expected::Header) => {
                self.head = Some(head.clone());
                Expected::Group
            }
            (Record::Group { group, .. }, Expected::Group)
                if is_next(*group) && *group < groups =>
            {
                self.next_group = group + 1;
                self.counted = (0, 0);
                Expected::Content
            }
            (Record::Pairs(pairs), Expected::Content) => {
                self.counted.0 += pairs.len() as u64;
                Expected::Content
            }
            (Record::Entries(entries), Expected::Content) => {
                self.counted.1 += entries.len() as u64;
                Expected::Content
            }
            (Record::GroupEnd { pairs, entries }, Expected::Content)
                if self.counted == (*pairs, *entries) =>
            {
                self.total.0 += pairs;
                self.total.1 += entries;
                Expected::Group
            }
            (Record::End { hash }, Expected::Group)
                if is_next(groups) && before.finalize().as_bytes() == hash =>
            {
                Expected::Nothing
            }
            _ => return Err(damaged(begin, "unexpected record")),
        };
        Ok(())
    }

    /// Reads the remaining records and returns the totals. `progress` receives the number of bytes read so far.
    ///
    /// # Errors
    /// See [`Reader::read`].
    pub fn finish(mut self, mut progress: impl FnMut(u64)) -> Result<Summary, FormatError> {
        while self.read()?.is_some() {
            progress(self.offset);
        }
        let head = self.head.expect("a file ends only after its head");
        Ok(Summary {
            head,
            pairs: self.total.0,
            entries: self.total.1,
            bytes: self.offset,
        })
    }
}

/// Hashes what is read through it.
struct Hashed<'a, R>(&'a mut R, &'a mut blake3::Hasher);

impl<R: Read> Read for Hashed<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        self.1.update(&buffer[..count]);
        Ok(count)
    }
}

/// Reads and decodes the frame at `offset`, and advances that.
pub(super) fn read_value<T: DeserializeOwned>(
    from: &mut impl Read,
    offset: &mut u64,
) -> Result<T, FormatError> {
    let begin = *offset;
    let mut read_exact = |bytes: &mut [u8]| {
        // The source may itself read backups.
        let filled =
            fill(from, bytes).map_err(|error| error.downcast().unwrap_or_else(FormatError::Io))?;
        *offset += filled as u64;
        if filled == bytes.len() {
            Ok(())
        } else {
            Err(FormatError::Incomplete { offset: *offset })
        }
    };
    let mut head = [0; FRAME_HEAD_BYTES];
    read_exact(&mut head)?;
    let [a, b, c, d, e, f, g, h] = head;
    let length = u32::from_le_bytes([a, b, c, d]) as usize;
    if length > RECORD_BYTES_MAX {
        return Err(damaged(begin, "invalid record length"));
    }
    let mut bytes = vec![0; length];
    read_exact(&mut bytes)?;
    if crc32fast::hash(&bytes) != u32::from_le_bytes([e, f, g, h]) {
        return Err(damaged(begin, "checksum mismatch"));
    }
    match postcard::take_from_bytes(&bytes) {
        Ok((value, [])) => Ok(value),
        Ok(_) => Err(damaged(begin, "a record has trailing bytes")),
        Err(error) => Err(damaged(begin, &error.to_string())),
    }
}

pub(super) fn damaged(offset: u64, reason: &str) -> FormatError {
    FormatError::Damaged {
        offset,
        reason: reason.to_owned(),
    }
}

/// Fills `bytes` until it is full or the source ends, and returns the number of bytes read.
fn fill(from: &mut impl Read, bytes: &mut [u8]) -> io::Result<usize> {
    let mut filled = 0;
    while filled < bytes.len() {
        match from.read(&mut bytes[filled..]) {
            Ok(0) => break,
            Ok(count) => filled += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}

#[cfg(test)]
mod tests;
