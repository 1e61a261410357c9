//! Durable records of replicas whose state diverged: a "fence" file that keeps each out of its group, and "evidence"
//! files that describe the divergence to the operator.
//!
//! A fence is removed only after the replica's log. A limited number of evidence files is retained.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use cluster::store::GroupId;
use parking_lot::Mutex;
use transport::ShardId;

use super::file::{self, remove, write};
use crate::limits::EVIDENCE_MAX;
use crate::ports::disk::Disk;
use crate::types::{DIVERGED, Divergence, NodeId, group_of};

/// The backoff before rebuilding a replica that has diverged for the second time.
const BACKOFF: Duration = Duration::from_secs(30);

const FENCE: &str = "fence-";
const EVIDENCE: &str = "evidence-";
const VERSION: u8 = 1;

/// An error from reading or writing the records of diverged replicas.
#[derive(Debug, thiserror::Error)]
pub enum QuarantineError {
    /// The disk failed.
    #[error("E-fence-io: cannot read or write this node's quarantine records: {0}")]
    Io(#[from] io::Error),
    /// A file is damaged or from another version.
    #[error(
        "E-fence-corrupt: the file `{name}` in the data directory is damaged: {reason}; remove it and this node's \
         state of that shard"
    )]
    Corrupt {
        /// The file.
        name: String,
        /// A description of the damage.
        reason: &'static str,
    },
}

/// The diverged replicas on this node, which are barred ("fenced") from their groups.
pub struct Quarantine {
    disk: Arc<dyn Disk>,
    local: NodeId,
    held: Mutex<BTreeMap<ShardId, Instant>>,
}

impl Quarantine {
    /// Loads the quarantine records. Removes those written under a previous node id, whose data was discarded.
    ///
    /// # Errors
    /// See [`QuarantineError`]. The node must not start then.
    pub fn open(disk: Arc<dyn Disk>, local: NodeId) -> Result<Self, QuarantineError> {
        let mut held = BTreeMap::new();
        for name in disk.list()? {
            if !name.starts_with(FENCE) {
                continue;
            }
            let (node, divergence) = read(&*disk, &name)?;
            if node == local {
                held.insert(divergence.shard, Instant::now());
            } else {
                remove(&*disk, &name)?;
            }
        }
        Ok(Self {
            disk,
            local,
            held: Mutex::new(held),
        })
    }

    /// Returns whether the local replica of `shard` is quarantined because its state diverged.
    #[must_use]
    pub fn holds(&self, shard: ShardId) -> bool {
        self.held.lock().contains_key(&shard)
    }

    /// Returns the shards whose local replica is quarantined.
    #[must_use]
    pub fn shards(&self) -> Vec<ShardId> {
        self.held.lock().keys().copied().collect()
    }

    /// Durably quarantines a diverged replica, and writes a file that describes the divergence.
    ///
    /// # Errors
    /// Any I/O error. The replica is then not quarantined.
    pub fn set(&self, divergence: &Divergence) -> Result<(), QuarantineError> {
        write(
            &*self.disk,
            &evidence_name(divergence),
            &evidence(divergence),
        )?;
        self.prune_evidence(divergence.shard)?;
        write(
            &*self.disk,
            &file_name(divergence.shard),
            &encode(self.local, divergence),
        )?;
        self.disk.sync_directory()?;
        self.held.lock().insert(divergence.shard, Instant::now());
        Ok(())
    }

    /// Returns whether the replica may be rebuilt: immediately after its first divergence, and with exponential backoff
    /// after further ones.
    #[must_use]
    pub fn is_backoff_over(&self, shard: ShardId) -> bool {
        let since = self.held.lock().get(&shard).copied();
        let times = self
            .evidence_of(shard)
            .map_or(EVIDENCE_MAX, |names| names.len());
        since.is_none_or(|since| since.elapsed() >= backoff(times))
    }

    /// Ends a replica's quarantine, but keeps the files that describe its divergence.
    ///
    /// # Errors
    /// Any I/O error. The replica then stays quarantined.
    pub fn lift(&self, shard: ShardId) -> Result<(), QuarantineError> {
        remove(&*self.disk, &file_name(shard))?;
        self.disk.sync_directory()?;
        self.held.lock().remove(&shard);
        Ok(())
    }

    /// Returns a shard's evidence files, oldest first. Their names sort by log index.
    fn evidence_of(&self, shard: ShardId) -> io::Result<Vec<String>> {
        let prefix = format!("{EVIDENCE}{shard}-");
        let mut names = self.disk.list()?;
        names.retain(|name| name.starts_with(&prefix));
        Ok(names)
    }

    fn prune_evidence(&self, shard: ShardId) -> io::Result<()> {
        let names = self.evidence_of(shard)?;
        let surplus = names.len().saturating_sub(EVIDENCE_MAX);
        names
            .iter()
            .take(surplus)
            .try_for_each(|name| remove(&*self.disk, name))
    }
}

/// Returns the backoff for a replica that has diverged `times` times.
fn backoff(times: usize) -> Duration {
    match times {
        0 | 1 => Duration::ZERO,
        more => BACKOFF * 2_u32.saturating_pow(more.min(EVIDENCE_MAX) as u32 - 2),
    }
}

fn file_name(shard: ShardId) -> String {
    format!("{FENCE}{shard}")
}

fn evidence_name(divergence: &Divergence) -> String {
    format!("{EVIDENCE}{}-{:020}", divergence.shard, divergence.index())
}

/// Formats the evidence file, with one fact per line.
fn evidence(divergence: &Divergence) -> Vec<u8> {
    let group: GroupId = group_of(divergence.shard);
    let mut text = format!(
        "{DIVERGED}\nshard {}\nlog index {}\nhash of this replica {}\nhash of the majority {}\n",
        divergence.shard,
        divergence.index(),
        divergence.own,
        divergence.majority,
    );
    for (node, hash) in &divergence.reported {
        let _ = writeln!(text, "node {node:016x} reported {hash}");
    }
    let _ = writeln!(
        text,
        "the state of this replica is kept in the state store as group {}; its original group was {group}",
        group.aside()
    );
    text.into_bytes()
}

/// Encodes a fence: version, checksum, record.
fn encode(local: NodeId, divergence: &Divergence) -> Vec<u8> {
    let record = postcard::to_stdvec(&(local, divergence)).expect("postcard encodes a divergence");
    let mut bytes = vec![VERSION];
    bytes.extend_from_slice(&crc32fast::hash(&record).to_le_bytes());
    bytes.extend_from_slice(&record);
    bytes
}

fn read(disk: &dyn Disk, name: &str) -> Result<(NodeId, Divergence), QuarantineError> {
    decode(&file::read(disk, name)?).map_err(|reason| QuarantineError::Corrupt {
        name: name.to_owned(),
        reason,
    })
}

fn decode(bytes: &[u8]) -> Result<(NodeId, Divergence), &'static str> {
    let (&version, rest) = bytes.split_first().ok_or("it is empty")?;
    if version != VERSION {
        return Err("it has an unsupported format version");
    }
    let (checksum, record) = rest.split_first_chunk::<4>().ok_or("it is truncated")?;
    if u32::from_le_bytes(*checksum) != crc32fast::hash(record) {
        return Err("its checksum does not match");
    }
    postcard::from_bytes(record).map_err(|_| "it is not a divergence record")
}

#[cfg(test)]
mod tests {
    use cluster::StateHash;

    use super::*;
    use crate::ports::disk::MemoryDisk;

    fn divergence(shard: u32, unit: u64) -> Divergence {
        Divergence {
            shard: ShardId(shard),
            unit,
            own: StateHash([1; 32]),
            majority: StateHash([2; 32]),
            reported: vec![(17, StateHash([2; 32])), (18, StateHash([1; 32]))],
        }
    }

    fn open(disk: &MemoryDisk) -> Quarantine {
        Quarantine::open(Arc::new(disk.clone()), 17).unwrap()
    }

    #[test]
    fn a_fence_survives_a_crash_until_it_is_lifted() {
        let disk = MemoryDisk::new(1 << 20);
        let fences = open(&disk);
        fences.set(&divergence(3, 100)).unwrap();
        fences.set(&divergence(4, 7)).unwrap();
        let disk = disk.crash(1);
        let fences = open(&disk);
        assert_eq!(fences.shards(), [ShardId(3), ShardId(4)]);
        assert!(fences.holds(ShardId(3)) && !fences.holds(ShardId(5)));
        fences.lift(ShardId(3)).unwrap();
        fences.lift(ShardId(3)).unwrap();
        let disk = disk.crash(2);
        assert_eq!(open(&disk).shards(), [ShardId(4)]);
    }

    #[test]
    fn evidence_describes_the_divergence_and_is_bounded() {
        let disk = MemoryDisk::new(1 << 20);
        let fences = open(&disk);
        for unit in 1..=2 * EVIDENCE_MAX as u64 {
            fences.set(&divergence(3, unit * 1_000)).unwrap();
        }
        fences.lift(ShardId(3)).unwrap();
        let mut names = disk.list().unwrap();
        names.retain(|name| name.starts_with(EVIDENCE));
        assert_eq!(names.len(), EVIDENCE_MAX);
        let last = evidence_name(&divergence(3, 2_000 * EVIDENCE_MAX as u64));
        assert_eq!(names.last(), Some(&last));
        let file = disk.open(&last).unwrap();
        let mut bytes = vec![0; file.length_bytes().unwrap() as usize];
        file.read_at(0, &mut bytes).unwrap();
        let text = String::from_utf8(bytes).unwrap();
        let (own, majority) = (StateHash([1; 32]), StateHash([2; 32]));
        for part in [
            "shard 3".to_owned(),
            format!("log index {}", 2_000 * EVIDENCE_MAX - 1),
            format!("hash of this replica {own}"),
            format!("hash of the majority {majority}"),
            format!("node {:016x} reported {own}", 18),
        ] {
            assert!(text.contains(&part), "{part} in {text}");
        }
    }

    #[test]
    fn repeated_divergence_increases_the_backoff() {
        let disk = MemoryDisk::new(1 << 20);
        let fences = open(&disk);
        fences.set(&divergence(3, 100)).unwrap();
        assert!(fences.is_backoff_over(ShardId(3)), "the first time");
        fences.set(&divergence(3, 200)).unwrap();
        assert!(!fences.is_backoff_over(ShardId(3)));
        fences.set(&divergence(4, 200)).unwrap();
        assert!(fences.is_backoff_over(ShardId(4)), "another shard");
        let minutes = [backoff(2), backoff(3), backoff(EVIDENCE_MAX), backoff(99)];
        assert_eq!(minutes.map(|delay| delay.as_secs()), [30, 60, 1_920, 1_920]);
    }

    #[test]
    fn fences_of_an_earlier_id_are_removed() {
        let disk = MemoryDisk::new(1 << 20);
        open(&disk).set(&divergence(3, 100)).unwrap();
        let other = Quarantine::open(Arc::new(disk.clone()), 18).unwrap();
        assert_eq!(other.shards(), []);
        assert_eq!(open(&disk).shards(), []);
    }

    #[test]
    fn a_damaged_fence_is_refused() {
        let disk = MemoryDisk::new(1 << 20);
        open(&disk).set(&divergence(3, 100)).unwrap();
        disk.flip_bit("fence-3", 9).unwrap();
        let refused = Quarantine::open(Arc::new(disk), 17);
        assert!(matches!(refused, Err(QuarantineError::Corrupt { .. })));
        for cut in 0..encode(17, &divergence(3, 100)).len() {
            assert!(decode(&encode(17, &divergence(3, 100))[..cut]).is_err());
        }
    }
}
