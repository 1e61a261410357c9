//! What a sandbox begins with, what it is given, and why it cannot go on.
//!
//! Before it: whoever uses a sandbox. After it: the driver. Guarantees: the defaults are those of a cluster, but for
//! circles of workers, which end earlier. Leaves to others: what follows.

use cluster::{Refusal, ShardError};
use transport::{Address, EncodeError};
use vm::{Data, Intent, Limits};

/// What a sandbox begins with.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The virtual clock's start, in milliseconds since 1970.
    pub now_ms: u64,
    /// What chance comes from.
    pub seed: u64,
    /// What turns may use.
    pub limits: Limits,
    /// How many messages may cause one another without anything from outside: a circle of workers ends here.
    pub chain_hops: u32,
    /// How many turns may follow from one input or at one moment.
    pub turns_max: u64,
    /// The version of [`vm::semantics`] that the shard follows.
    pub semantics: u32,
}

impl Default for Settings {
    /// From 2000-01-01T00:00Z.
    fn default() -> Settings {
        Settings {
            now_ms: 946_684_800_000,
            seed: 0,
            limits: Limits::default(),
            chain_hops: 100_000,
            turns_max: 1_000_000,
            semantics: vm::semantics::LATEST,
        }
    }
}

/// Why a sandbox cannot go on.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// The shard's state cannot be read or written.
    #[error(transparent)]
    Shard(#[from] ShardError),
    /// The shard refuses what it was asked.
    #[error("{}: {}", .0.code, .0.message)]
    Refused(Refusal),
    /// What was given is larger than what travels between shards.
    #[error("what was given is too large: {0}")]
    TooLarge(#[from] EncodeError),
    /// Turns follow one another at one moment, without end.
    #[error("more than {turns_max} turns followed at one moment: workers go on without end")]
    Endless {
        /// How many turns were allowed.
        turns_max: u64,
    },
}

/// Something that the user of the sandbox says, as a client, a worker or a service.
#[derive(Clone, Debug)]
pub struct Given {
    /// An instance, or a bare name.
    pub to: Address,
    /// Who says it; none: a client.
    pub from: Option<Address>,
    /// What was said.
    pub body: Data,
    /// A message, a question, an answer, or what a source tells.
    pub intent: Intent,
}
