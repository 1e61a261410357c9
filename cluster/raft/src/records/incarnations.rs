//! The file `identity/lives`, which records the incarnation and replica number that each group's local data belongs to.
//!
//! The incarnation (default 1) increases when a group is recovered or restored, and the replica number (default 0) when
//! a shard is assigned to this node again. Each is recorded only after the local data has been prepared for it.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use cluster::store::GroupId;
use parking_lot::Mutex;
use transport::Incarnation;

use super::file;
use crate::ports::disk::Disk;

const FILE: &str = "lives";
/// The format without replica numbers. It is written as long as there are none, so that older releases can read it.
const UNNUMBERED: u8 = 1;
/// The format with incarnations and replica numbers.
const NUMBERED: u8 = 2;
/// Marks the keys of `numbers` that hold the number of a deleted replica. No group id has this bit, so earlier releases
/// ignore them.
const DELETED: u32 = 1 << 31;

/// An error from reading or writing the incarnation file.
#[derive(Debug, thiserror::Error)]
pub enum IncarnationsError {
    /// The disk failed.
    #[error("E-lives-io: cannot read or write the incarnation file `identity/lives`: {0}")]
    Io(#[from] io::Error),
    /// The file is damaged or from another version.
    #[error(
        "E-lives-corrupt: the incarnation file `identity/lives` is damaged: {0}; restore it, or start with an \
         empty data directory to join as a new node"
    )]
    Corrupt(String),
}

#[derive(Clone, Default)]
struct IncarnationRecord {
    incarnations: BTreeMap<u32, u32>,
    numbers: BTreeMap<u32, u16>,
}

/// The incarnations of all groups of a node, and the numbers of its replicas.
pub struct Incarnations {
    disk: Arc<dyn Disk>,
    known: Mutex<IncarnationRecord>,
}

impl Incarnations {
    /// Reads the incarnation file.
    ///
    /// # Errors
    /// See [`IncarnationsError`]. The node must not start then.
    pub fn open(disk: Arc<dyn Disk>) -> Result<Self, IncarnationsError> {
        let known = match file::read(&*disk, FILE) {
            Ok(bytes) => decode(&bytes)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => IncarnationRecord::default(),
            Err(error) => return Err(error.into()),
        };
        Ok(Self {
            disk,
            known: Mutex::new(known),
        })
    }

    /// Removes the file, for a node that restarts without data.
    pub(crate) fn clear(disk: &dyn Disk) -> io::Result<()> {
        file::remove(disk, FILE)
    }

    /// Returns the incarnation of a group.
    #[must_use]
    pub fn of(&self, group: GroupId) -> Incarnation {
        Incarnation(
            self.known
                .lock()
                .incarnations
                .get(&group.0)
                .copied()
                .unwrap_or(1),
        )
    }

    /// Returns the number of this node's replica of a group.
    #[must_use]
    pub fn number(&self, group: GroupId) -> u16 {
        self.known
            .lock()
            .numbers
            .get(&group.0)
            .copied()
            .unwrap_or(0)
    }

    /// Durably records the incarnation of a group.
    ///
    /// # Errors
    /// Any I/O error. The old value then remains in effect.
    pub fn record(
        &self,
        group: GroupId,
        incarnation: Incarnation,
    ) -> Result<(), IncarnationsError> {
        self.change(|known| known.incarnations.insert(group.0, incarnation.0))
    }

    /// Durably records the number of this node's replica of a group.
    ///
    /// # Errors
    /// Any I/O error. The old value then remains in effect.
    pub fn record_number(&self, group: GroupId, number: u16) -> Result<(), IncarnationsError> {
        self.change(|known| known.numbers.insert(group.0, number))
    }

    /// Returns whether this node has deleted the replica of a group with this number, or a later one.
    pub(crate) fn is_deleted(&self, group: GroupId, number: u16) -> bool {
        let deleted = self.known.lock().numbers.get(&(group.0 | DELETED)).copied();
        deleted.is_some_and(|deleted| deleted >= number)
    }

    /// Durably records that this node deletes its current replica of a group, and with it that replica's vote.
    pub(crate) fn record_deletion(&self, group: GroupId) -> Result<(), IncarnationsError> {
        let number = self.number(group);
        self.change(|known| known.numbers.insert(group.0 | DELETED, number))
    }

    fn change<T>(
        &self,
        change: impl FnOnce(&mut IncarnationRecord) -> T,
    ) -> Result<(), IncarnationsError> {
        let mut known = self.known.lock();
        let mut next = known.clone();
        change(&mut next);
        file::write(&*self.disk, FILE, &encode(&next))?;
        self.disk.sync_directory()?;
        *known = next;
        Ok(())
    }
}

/// Encodes the file: version, checksum, record.
fn encode(known: &IncarnationRecord) -> Vec<u8> {
    let (version, record) = if known.numbers.is_empty() {
        (UNNUMBERED, postcard::to_stdvec(&known.incarnations))
    } else {
        (
            NUMBERED,
            postcard::to_stdvec(&(&known.incarnations, &known.numbers)),
        )
    };
    let record = record.expect("postcard encodes maps of numbers");
    let mut bytes = vec![version];
    bytes.extend_from_slice(&crc32fast::hash(&record).to_le_bytes());
    bytes.extend_from_slice(&record);
    bytes
}

fn decode(bytes: &[u8]) -> Result<IncarnationRecord, IncarnationsError> {
    let corrupt = |reason: &str| IncarnationsError::Corrupt(reason.to_owned());
    let (&version, rest) = bytes.split_first().ok_or_else(|| corrupt("it is empty"))?;
    if !matches!(version, UNNUMBERED | NUMBERED) {
        return Err(corrupt(&format!(
            "it has format version {version}, but this build reads versions {UNNUMBERED} and {NUMBERED}"
        )));
    }
    let (checksum, record) = rest
        .split_first_chunk::<4>()
        .ok_or_else(|| corrupt("it is truncated"))?;
    if u32::from_le_bytes(*checksum) != crc32fast::hash(record) {
        return Err(corrupt("its checksum does not match"));
    }
    let read = match version {
        UNNUMBERED => {
            postcard::from_bytes(record).map(|incarnations| (incarnations, BTreeMap::new()))
        }
        _ => postcard::from_bytes(record),
    };
    let (incarnations, numbers) = read.map_err(|error| corrupt(&error.to_string()))?;
    Ok(IncarnationRecord {
        incarnations,
        numbers,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ports::disk::memory::MemoryDisk;

    #[test]
    fn a_deletion_retires_only_that_replica() {
        let disk = MemoryDisk::new(1 << 20);
        let open = || Incarnations::open(Arc::new(disk.clone())).unwrap();
        open().record_number(GroupId(7), 3).unwrap();
        assert!(!open().is_deleted(GroupId(7), 0));
        open().record_deletion(GroupId(7)).unwrap();
        assert!(open().is_deleted(GroupId(7), 3));
        assert!(!open().is_deleted(GroupId(7), 4) && !open().is_deleted(GroupId(8), 0));
        assert_eq!(open().number(GroupId(7)), 3);
    }

    #[test]
    fn records_round_trip_and_damage_is_rejected() {
        let disk = MemoryDisk::new(1 << 20);
        let open = || Incarnations::open(Arc::new(disk.clone()));
        let incarnations = open().unwrap();
        assert_eq!(incarnations.of(GroupId(0)), Incarnation(1));
        incarnations.record(GroupId(0), Incarnation(2)).unwrap();
        incarnations.record(GroupId(7), Incarnation(5)).unwrap();
        let again = open().unwrap();
        assert_eq!(again.of(GroupId(0)), Incarnation(2));
        assert_eq!(again.of(GroupId(7)), Incarnation(5));
        assert_eq!(again.of(GroupId(8)), Incarnation(1));
        assert_eq!(again.number(GroupId(7)), 0);
        incarnations.record_number(GroupId(7), 3).unwrap();
        let again = open().unwrap();
        assert_eq!(
            (again.of(GroupId(7)), again.number(GroupId(7))),
            (Incarnation(5), 3)
        );
        assert_eq!(again.number(GroupId(0)), 0);
        disk.flip_bit(FILE, 6).unwrap();
        assert!(matches!(open(), Err(IncarnationsError::Corrupt(_))));
        for numbers in [BTreeMap::new(), BTreeMap::from([(1, 7)])] {
            let incarnations = BTreeMap::from([(1, 2)]);
            let bytes = encode(&IncarnationRecord {
                incarnations,
                numbers,
            });
            for cut in 0..bytes.len() {
                assert!(decode(&bytes[..cut]).is_err());
            }
        }
    }
}
