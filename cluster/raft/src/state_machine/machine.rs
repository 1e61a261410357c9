//! The interface between the openraft integration (`host`) and the deterministic state machines of `cluster`.
//!
//! A machine is called by one thread at a time, in log order.

use bytes::Bytes;
use cluster::store::{KeyPrefix, Pair, StateStore, StoreError};
use cluster::{EntryStamp, ProgramId};
use transport::{Address, ShardId};

use super::applied::Applied;
use crate::errors::MachineError;

/// A replicated state machine over a store.
pub trait Machine: Send + 'static {
    /// Applies the entry at `position` without committing the store. Returns the encoded response for the proposer.
    ///
    /// # Errors
    /// Any error stops the group.
    fn apply(&mut self, position: &Applied, data: &[u8]) -> Result<Vec<u8>, MachineError>;

    /// Signals that the store has committed the applied entries, so their actions and events may be published.
    ///
    /// # Errors
    /// Any error stops the group.
    fn committed(&mut self) -> Result<(), MachineError>;

    /// Returns the prefix for the keys of raft's metadata.
    fn prefix(&self) -> KeyPrefix {
        KeyPrefix::NONE
    }

    /// Returns the machine's store.
    fn store(&mut self) -> &mut dyn StateStore;

    /// Replaces the state with a snapshot as of `unit` entries.
    ///
    /// # Errors
    /// Any error stops the group.
    fn install(
        &mut self,
        unit: u64,
        pairs: &mut dyn Iterator<Item = Result<Pair, StoreError>>,
    ) -> Result<(), MachineError>;

    /// Signals that this node has gained or lost leadership.
    ///
    /// # Errors
    /// Any error stops the group.
    fn set_leading(&mut self, leading: bool) -> Result<(), MachineError>;

    /// Frees cached data that has expired since the last entry.
    fn trim_caches(&mut self) {}

    /// Returns the program and a copy of the run of a shard's running instance, from the cache if possible.
    fn running(&mut self, _shard: ShardId, _address: &Address) -> Option<(ProgramId, vm::Worker)> {
        None
    }

    /// Returns the hash of the state.
    fn state_hash(&mut self) -> Result<[u8; 32], MachineError>;
}

/// The kinds of background work, which is split into entries with an instruction budget ("slices").
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Background {
    /// Queued work that earlier entries deferred.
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
    /// The time taken, in nanoseconds.
    pub nanos: u64,
    /// The VM instructions that the entry's last command executed.
    pub instructions: u64,
    /// Whether the entry ran only instances that compute without end.
    pub is_endless: bool,
    /// The average time of the group's recent turns, in nanoseconds.
    pub turn_nanos: u64,
}

/// The commands and outcomes of a kind of group, and their encoding.
pub trait Protocol: Send + Sync + 'static {
    /// A command.
    type Command: Send + Clone + 'static;
    /// The outcome of a command.
    type Outcome: Send + 'static;

    /// Encodes an entry.
    fn encode(stamp: EntryStamp, commands: Vec<Self::Command>) -> Result<Bytes, String>;

    /// Encodes only the commands: the part of an entry after `cluster::entry::encode_stamp`.
    fn encode_commands(commands: &[Self::Command]) -> Result<Bytes, String>;

    /// Decodes the machine's response into one outcome per command.
    fn outcomes(bytes: &[u8]) -> Result<Vec<Self::Outcome>, String>;

    /// Returns the approximate encoded size of a command.
    fn size(command: &Self::Command) -> usize;

    /// Returns whether the command comes from a client. Only those, which can be retried, are rejected if flushing
    /// lags.
    fn is_from_client(command: &Self::Command) -> bool;

    /// Returns the receiver of a client's request. Only such commands are rejected under overload.
    fn client_target(_command: &Self::Command) -> Option<&Address> {
        None
    }

    /// Returns whether the command may use the reserved disk space, because operators need it to deal with a full disk.
    fn is_maintenance(command: &Self::Command) -> bool;

    /// Returns the kind and the instruction budget of a background command, or `None` for other commands.
    fn slice(_command: &mut Self::Command) -> Option<(Background, &mut u64)> {
        None
    }

    /// Returns the command that lets an entry of `commands` use several threads, unless it could use only one.
    fn parallel(_commands: &[Self::Command], _threads: u32) -> Option<Self::Command> {
        None
    }

    /// Decodes the cost of an entry from the machine's response.
    fn cost(_response: &[u8]) -> Cost {
        Cost::default()
    }
}
