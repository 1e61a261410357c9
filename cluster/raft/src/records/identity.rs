//! The node's durable identity: its id, its incarnation, and the cluster that it belongs to or has agreed to form.
//!
//! The file is replaced atomically and is durable when `save` returns. An id is only ever used with one log.

use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use transport::{ClusterId, Incarnation};

use super::file;
use crate::ports::Entropy;
use crate::ports::disk::Disk;
use crate::types::{NodeId, Proposal};

const FILE: &str = "identity";
const VERSION: u8 = 1;

/// Ids stay below 2^48, so that every JSON reader keeps them exact.
const NODE_ID_MASK: u64 = (1 << 48) - 1;

/// The time from which incarnations count seconds: the start of 2026.
const INCARNATION_EPOCH_MS: u64 = 1_767_225_600_000;
/// The highest incarnation that a clock can cause, so that a wrong one leaves room for further starts.
const CLOCK_INCARNATION_MAX: u32 = u32::MAX / 2;

/// An error from reading or writing the identity.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The disk failed.
    #[error("E-identity-io: cannot read or write the node's identity: {0}")]
    Io(#[from] io::Error),
    /// The file is damaged or from another version.
    #[error(
        "E-identity-corrupt: the file `identity` in the data directory is damaged: {0}; restore it, or start with \
         an empty data directory to join as a new node"
    )]
    Corrupt(String),
}

/// The durable identity of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The node's id, generated once and tied to one log.
    pub node: NodeId,
    /// A number that increases with every start.
    pub incarnation: u32,
    /// The cluster that it is a member of.
    pub cluster: Option<ClusterId>,
    /// The proposal for a new cluster that this node has accepted.
    pub promise: Option<Proposal>,
    /// The number of times this node has proposed a new cluster.
    pub rounds: u64,
    /// Whether the log has been created, so that an empty log directory means data loss.
    pub log_used: bool,
    /// Whether the node may only join a cluster and never form one, because it lost its log or its cluster dissolved.
    pub only_joins: bool,
}

impl Identity {
    /// Creates the identity of a new node.
    #[must_use]
    pub fn fresh(entropy: &dyn Entropy) -> Self {
        Self {
            node: (entropy.number() & NODE_ID_MASK).max(1),
            incarnation: 0,
            cluster: None,
            promise: None,
            rounds: 0,
            log_used: false,
            only_joins: false,
        }
    }

    /// Substitutes for the system group during an upgrade, in case the data directory is restored from an earlier copy.
    pub(crate) fn raise_incarnation_to_clock(&mut self, now_ms: u64) {
        let seconds = now_ms.saturating_sub(INCARNATION_EPOCH_MS) / 1000;
        let from_clock = seconds.min(CLOCK_INCARNATION_MAX.into()) as u32;
        self.incarnation = from_clock.max(self.incarnation);
    }

    /// Leaves an empty cluster. The next start discards the node's data, and joins an existing cluster.
    pub(crate) fn dissolve(&mut self) {
        (self.cluster, self.promise, self.only_joins) = (None, None, true);
    }

    /// Returns whether the node belongs to no cluster and may not form one, so that its data can be discarded.
    pub(crate) fn is_unattached(&self) -> bool {
        self.only_joins && self.cluster.is_none() && self.promise.is_none()
    }

    /// Returns the number that identifies this start of the node.
    #[must_use]
    pub fn incarnation(&self) -> Incarnation {
        Incarnation(self.incarnation)
    }
}

/// The file that holds the identity.
#[derive(Clone)]
pub struct IdentityFile {
    disk: Arc<dyn Disk>,
}

impl IdentityFile {
    /// Creates a handle to the identity file on `disk`.
    #[must_use]
    pub fn new(disk: Arc<dyn Disk>) -> Self {
        Self { disk }
    }

    /// Reads the identity, or returns `None` if there is no file.
    pub fn load(&self) -> Result<Option<Identity>, IdentityError> {
        match file::read(&*self.disk, FILE) {
            Ok(bytes) => decode(&bytes).map(Some),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// Replaces the identity atomically.
    pub fn save(&self, identity: &Identity) -> Result<(), IdentityError> {
        file::write(&*self.disk, FILE, &encode(identity))?;
        self.disk.sync_directory()?;
        Ok(())
    }
}

/// The node's identity. Changes are serialized and durable.
pub struct IdentityStore {
    file: IdentityFile,
    identity: Mutex<Identity>,
}

impl IdentityStore {
    /// Creates a store for `identity`, backed by `file`.
    #[must_use]
    pub fn new(file: IdentityFile, identity: Identity) -> Arc<Self> {
        Arc::new(Self {
            file,
            identity: Mutex::new(identity),
        })
    }

    /// Returns a copy of the identity.
    #[must_use]
    pub fn get(&self) -> Identity {
        self.identity.lock().clone()
    }

    /// Returns the node's cluster, if it has one.
    #[must_use]
    pub fn cluster(&self) -> Option<ClusterId> {
        self.identity.lock().cluster
    }

    /// Returns the number that identifies this start of the node.
    #[must_use]
    pub fn incarnation(&self) -> Incarnation {
        self.identity.lock().incarnation()
    }

    /// Changes the identity durably. If saving fails, the identity in memory is unchanged.
    pub fn change<T>(&self, change: impl FnOnce(&mut Identity) -> T) -> Result<T, IdentityError> {
        let mut identity = self.identity.lock();
        let mut next = identity.clone();
        let result = change(&mut next);
        if next != *identity {
            self.file.save(&next)?;
            *identity = next;
        }
        Ok(result)
    }
}

/// Encodes the file: version, checksum, record.
fn encode(identity: &Identity) -> Vec<u8> {
    let record = postcard::to_stdvec(identity).expect("postcard encodes an identity");
    let mut bytes = vec![VERSION];
    bytes.extend_from_slice(&crc32fast::hash(&record).to_le_bytes());
    bytes.extend_from_slice(&record);
    bytes
}

fn decode(bytes: &[u8]) -> Result<Identity, IdentityError> {
    let corrupt = |reason: &str| IdentityError::Corrupt(reason.to_owned());
    let (&version, rest) = bytes.split_first().ok_or_else(|| corrupt("it is empty"))?;
    if version != VERSION {
        return Err(IdentityError::Corrupt(format!(
            "it has format version {version}, but this build reads version {VERSION}"
        )));
    }
    let (checksum, record) = rest
        .split_first_chunk::<4>()
        .ok_or_else(|| corrupt("it is truncated"))?;
    if u32::from_le_bytes(*checksum) != crc32fast::hash(record) {
        return Err(corrupt("its checksum does not match"));
    }
    postcard::from_bytes(record).map_err(|error| IdentityError::Corrupt(error.to_string()))
}
