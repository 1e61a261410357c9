//! What a group replicates: the port between raft's adapter and the pure core. `host`
//! comes before it, `cluster`'s shard or system after it. Guarantees: all calls of one machine come
//! from one thread at a time, in log order. Left to others: closing the store's unit and raft's own
//! keys (`host`), what entries mean (`cluster`).

use bytes::Bytes;
use cluster::EntryStamp;
use cluster::store::StateStore;

use crate::errors::MachineError;

/// First byte of every key that raft's adapter keeps in a group's store beside the machine's own.
pub const RAFT_KEY_PREFIX: u8 = cluster::keys::ADAPTER_PREFIX;

/// A replicated state machine over a store.
pub trait Machine: Send + 'static {
    /// Applies the entry of unit `index` (1 for a log's first entry). The unit stays open. Gives
    /// the encoded answer for whoever proposed it.
    ///
    /// # Errors
    /// What stops the group.
    fn apply(&mut self, index: u64, data: &[u8]) -> Result<Vec<u8>, MachineError>;

    /// Says that the units up to `index` are committed: what they gave may leave the machine now.
    fn committed(&mut self, index: u64);

    /// Its store.
    fn store(&mut self) -> &mut dyn StateStore;

    /// Begins anew from the store, whose content was replaced.
    ///
    /// # Errors
    /// What stops the group.
    fn reload(&mut self) -> Result<(), MachineError>;

    /// This node leads the group from now on, or no longer.
    ///
    /// # Errors
    /// What stops the group.
    fn set_leading(&mut self, leading: bool) -> Result<(), MachineError>;

    /// The hash of its state.
    ///
    /// # Errors
    /// Where the store cannot be read.
    fn state_hash(&mut self) -> Result<[u8; 32], MachineError>;
}

/// The kinds of work that are applied in slices.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Background {
    /// Deferred jobs.
    Backlog,
    /// An operator's command for all instances of a worker.
    Sweep,
    /// Moving instances to a new program.
    Migration,
    /// Deleting old history.
    Pruning,
}

/// The cost of applying an entry on this node.
#[derive(Clone, Copy, Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Cost {
    /// Time, in nanoseconds.
    pub nanos: u64,
    /// Instructions of its last command.
    pub instructions: u64,
}

/// What kind of entries a group takes.
pub trait Protocol: Send + Sync + 'static {
    /// One thing to do.
    type Command: Send + Clone + 'static;
    /// The answer to it.
    type Outcome: Send + 'static;

    /// An entry's bytes.
    fn encode(stamp: EntryStamp, commands: Vec<Self::Command>) -> Result<Bytes, String>;

    /// The end of an entry's bytes, behind `cluster::entry::encode_stamp`: its commands.
    fn encode_commands(commands: &[Self::Command]) -> Result<Bytes, String>;

    /// The outcomes that the machine encoded, one for each command.
    fn outcomes(bytes: &[u8]) -> Result<Vec<Self::Outcome>, String>;

    /// About how many bytes a command has when encoded.
    fn size(command: &Self::Command) -> usize;

    /// Whether a client asks for it, who can be told to come back. What shards and drivers propose is
    /// never held back for want of room.
    fn is_of_client(command: &Self::Command) -> bool;

    /// The kind and the budget of a slice of background work; `None` for other commands.
    fn slice(_command: &mut Self::Command) -> Option<(Background, &mut u64)> {
        None
    }

    /// The cost of the entry with this answer.
    fn cost(_answer: &[u8]) -> Cost {
        Cost::default()
    }
}
