//! Types for erasing an instance, and for the list of erasures that a restore repeats.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The amounts of data that an erasure removed, and the instances that have copies.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Erasure {
    /// The instance, as `NAME/KEY`.
    pub instance: String,
    /// Whether the instance existed. Dead letters may outlive it.
    pub found: bool,
    /// Whether it was running and was killed.
    pub killed: bool,
    /// The number of history steps.
    pub steps: u64,
    /// The number of output values.
    pub outputs: u64,
    /// The number of dead letters, and of queued and delayed messages.
    pub dead_letters: u64,
    /// Its children, each as `NAME/KEY`. With `copies`, also their descendants.
    #[serde(default)]
    pub children: Vec<String>,
    /// The other instances that it has called, sent to or answered. With `copies`, also those of its descendants.
    #[serde(default)]
    pub recipients: Vec<String>,
    /// Whether the two lists may lack instances, because history was removed earlier or the client may not see them.
    #[serde(default)]
    pub partial: bool,
}

/// All erasures of a cluster, for `troupe restore --erasures`.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ErasureList {
    /// The cluster's name.
    pub cluster: String,
    /// The erasures.
    pub erasures: Vec<ListedErasure>,
}

/// One erasure.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ListedErasure {
    /// The instance's shard.
    pub shard: u32,
    /// The hash of its address, as 32 hexadecimal digits.
    pub hash: String,
    /// The time of the request, in Unix milliseconds.
    pub at_ms: u64,
    /// Whether only its history was erased.
    pub history_only: bool,
}
