//! Settings, errors and injected messages of a sandbox.
//!
//! The defaults match those of a cluster, except that message cycles are stopped sooner.

use cluster::{Rejection, ShardError};
use transport::{Address, EncodeError};
use vm::Semantics;
use vm::{Data, Intent, Limits};

/// Settings of a sandbox.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The virtual clock's start, in milliseconds since 1970.
    pub now_ms: u64,
    /// The random seed.
    pub seed: u64,
    /// Resource limits for turns.
    pub limits: Limits,
    /// Maximum length of a causal chain of messages. Stops workers that message each other in a cycle.
    pub chain_hops: u32,
    /// Maximum number of turns per input or point in virtual time.
    pub turns_max: u64,
    /// The [`vm::semantics`] version of the shard.
    pub semantics: Semantics,
    /// The rows of the instances that are copied from a cluster.
    pub foreign_rows: Option<cluster::tables::ForeignRows>,
}

impl Default for Settings {
    /// Starts the clock at 2000-01-01T00:00Z.
    fn default() -> Settings {
        Settings {
            now_ms: 946_684_800_000,
            seed: 0,
            limits: Limits::default(),
            chain_hops: 100_000,
            turns_max: 1_000_000,
            semantics: vm::semantics::LATEST,
            foreign_rows: None,
        }
    }
}

/// An error that stops a sandbox.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// The shard's state cannot be read or written.
    #[error(transparent)]
    Shard(#[from] ShardError),
    /// The shard rejected a command.
    #[error("{}: {}", .0.code, .0.message)]
    Refused(Rejection),
    /// An input exceeds the size limit for messages between shards.
    #[error("the input is too large: {0}")]
    TooLarge(#[from] EncodeError),
    /// The workers exceeded [`Settings::turns_max`].
    #[error(
        "more than {turns_max} turns ran without time advancing; check the workers for an endless loop"
    )]
    Endless {
        /// The limit.
        turns_max: u64,
    },
}

/// A message that the user of the sandbox sends as a client, worker or service.
#[derive(Clone, Debug)]
pub struct InjectedMessage {
    /// An instance, or a bare name.
    pub to: Address,
    /// The sender, or `None` for a client.
    pub from: Option<Address>,
    /// The message body.
    pub body: Data,
    /// The kind of message: one-way, call, reply or source update.
    pub intent: Intent,
}
