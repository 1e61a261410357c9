//! Types for cluster status and administration (`/v1/cluster`).

pub(crate) mod clock;
pub(crate) mod compaction;
pub(crate) mod erasures;
pub(crate) mod groups;
pub(crate) mod pause;
pub(crate) mod time_zones;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use groups::{GroupView, ShardRange};

/// The state of the cluster as seen by the responding node.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ClusterView {
    /// The cluster's name.
    pub name: String,
    /// The cluster's id.
    pub id: String,
    /// The id of the responding node.
    pub answered_by: u64,
    /// The reason why the responding node is not serving yet; null if it is serving. If set, the other fields come from
    /// the node's disk and may be stale.
    #[serde(default)]
    pub waits: Option<String>,
    /// Whether the responding node was removed from the cluster and no longer serves requests.
    #[serde(default)]
    pub removed: bool,
    /// Whether the responding node is disconnected from the bus. If so, nodes reported as `silent` may be healthy.
    #[serde(default)]
    pub off_bus: bool,
    /// Whether the cluster was restored with `--paused`, and sends no requests and fires no timers until it is resumed.
    #[serde(default)]
    pub paused: bool,
    /// The active semantics version. It pins how scripts behave, so that nodes of different releases agree.
    #[serde(default)]
    pub semantics: u32,
    /// Whether a later semantics version waits for an operator to finalize the upgrade. Default: false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub upgrade_held: bool,
    /// Whether the data has credentials, so that nodes encrypt their files and a backup needs a key or consent. Default: false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub holds_credentials: bool,
    /// The target number of replicas per shard. Shards have fewer if there are not enough nodes.
    #[serde(default)]
    pub replicas: u32,
    /// All members.
    pub nodes: Vec<NodeView>,
    /// All raft groups of shards, in ascending order. Absent in earlier releases, in which each shard is a group.
    #[serde(default)]
    pub groups: Vec<GroupView>,
    /// All shards.
    pub shards: Vec<ShardView>,
    /// The scheduled backups, if the responding node is configured for them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<BackupStatus>,
    /// In the preview of a recovery of the system group: the URL of a node that has a newer copy than the responding one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recover_at: Option<String>,
}

impl ClusterView {
    /// Returns the shards in the group of `shard`.
    #[must_use]
    pub fn group_of(&self, shard: u32) -> ShardRange {
        let mut ranges = self.groups.iter().map(GroupView::range);
        let alone = ShardRange {
            first: shard,
            last: shard,
        };
        ranges.find(|range| range.contains(shard)).unwrap_or(alone)
    }

    /// Returns the first shard of each group, in ascending order.
    pub fn first_shards(&self) -> impl Iterator<Item = &ShardView> {
        let shards = self.shards.iter();
        shards.filter(|shard| shard.group.is_none_or(|group| group == shard.id))
    }
}

/// The status of scheduled backups, as known to one node.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct BackupStatus {
    /// The destination, as `s3://BUCKET/PREFIX`.
    pub to: String,
    /// The interval or cron expression.
    pub schedule: String,
    /// The newest scheduled backup of this cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest: Option<StoredBackup>,
    /// The number of scheduled times since then, at most 100. It is 1 while a backup is in progress.
    pub missed: u64,
    /// Why this node's last attempt to list, take or expire backups failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// A complete backup in object storage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StoredBackup {
    /// The object's name, without the prefix.
    pub name: String,
    /// When the backup started, in Unix milliseconds.
    pub at_ms: u64,
    /// The object's size.
    pub bytes: u64,
}

/// A member of the cluster.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct NodeView {
    /// The node's permanent id.
    pub id: u64,
    /// The node's name.
    pub name: String,
    /// The address of the node's HTTP API.
    pub http: String,
    /// Its zone, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// The node's state: `live`, `silent` (no recent heartbeat) or `draining` (handing its replicas to other nodes).
    pub state: String,
    /// The oldest and the newest semantics version that the node supports.
    #[serde(default)]
    pub semantics: [u32; 2],
    /// The offset of the node's clock from the median of all nodes, in milliseconds; null if unknown.
    #[serde(default)]
    pub clock_ahead_ms: Option<i64>,
    /// Whether the clock offset is too large for the node to lead shards.
    #[serde(default)]
    pub wrong_clock: bool,
    /// The number of shards that the node leads.
    pub leads: u32,
    /// The number of shard replicas on the node.
    pub replicas: u32,
    /// The recent rate of messages and other commands per second, summed over the shards that the node leads.
    #[serde(default)]
    pub load: u64,
    /// The problems that the node reports. Empty for a silent node.
    #[serde(default)]
    pub problems: Vec<NodeProblem>,
}

/// A problem reported by a node.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct NodeProblem {
    /// The affected part: `replica`, `disk`, `subscription`, `secrets`, `certificate` or `recovery`. Later releases may
    /// add kinds.
    pub kind: String,
    /// A description of the problem.
    pub message: String,
    /// Whether this is only a warning: the affected component still works or has recovered.
    pub warning: bool,
}

/// The status of a shard. Except for `id` and `load`, the values are those of its group.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ShardView {
    /// The shard's number.
    pub id: u32,
    /// The shard's group, named by its first shard. Absent in earlier releases, in which each shard is a group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<u32>,
    /// The shard's incarnation, which increases with each recovery from a lost quorum.
    #[serde(default)]
    pub incarnation: u32,
    /// The id of the leader node; null if there is no leader.
    pub leader: Option<u64>,
    /// The ids of the nodes that hold a replica.
    pub replicas: Vec<u64>,
    /// The last applied log index, on the responding node or as reported by the leader.
    pub applied: u64,
    /// The hash of the group's state: current if the responding node has a replica, else as of the last checkpoint.
    pub state_hash: String,
    /// Whether the shard has stopped because its replicas diverged and no majority agreed.
    #[serde(default)]
    pub stopped: bool,
    /// The log index of the last checkpoint at which the replicas compared their state.
    #[serde(default)]
    pub agreed: Option<u64>,
    /// The majority's state hash at the checkpoint `agreed`. Empty before the first checkpoint or without a majority.
    #[serde(default)]
    pub agreed_hash: String,
    /// The nodes whose replica diverged from the majority and has not been reset yet.
    #[serde(default)]
    pub fenced: Vec<u64>,
    /// The nodes whose replica is damaged, has stopped or is being rebuilt.
    #[serde(default)]
    pub damaged: Vec<u64>,
    /// A description of the replica move or leadership transfer in progress.
    #[serde(default)]
    pub moving: Option<String>,
    /// The reason for the replica move or leadership transfer in `moving`.
    #[serde(default)]
    pub reason: Option<String>,
    /// The percentage of the log that a newly added replica has received.
    #[serde(default)]
    pub caught_up_percent: Option<u64>,
    /// The recent rate of messages and other commands per second.
    #[serde(default)]
    pub load: u64,
    /// The replicas that lag behind the leader.
    #[serde(default)]
    pub behind: Vec<LaggingReplicaView>,
    /// The placement requested by an operator, until it is reached or superseded.
    #[serde(default)]
    pub asked: Option<PlacementView>,
}

/// A replica that lags behind its leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LaggingReplicaView {
    /// The id of the replica's node.
    pub node: u64,
    /// The number of log entries that the replica has not applied yet.
    pub entries: u64,
    /// The bytes received so far, if the replica is receiving a snapshot.
    pub snapshot_bytes: Option<u64>,
}

/// A requested placement of a shard and the rest of its group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PlacementView {
    /// The shard's number.
    pub shard: u32,
    /// The operation that requested the placement: `transfer` or `rebalance`.
    pub by: String,
    /// The id of the new leader; null if the leader does not change.
    pub leader: Option<u64>,
    /// The ids of the nodes that will hold replicas; empty if the replicas stay on their current nodes.
    pub replicas: Vec<u64>,
}

/// The body of `POST /v1/cluster/semantics`.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SemanticsRequest {
    /// The semantics version to activate. Every member must support it. This also finalizes a held upgrade.
    pub to: u32,
}

/// The body of `POST /v1/cluster/shards/{shard}/transfer`.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TransferRequest {
    /// The name or id of the new leader.
    pub to: String,
}

/// The body of `POST /v1/cluster/shards/{shard}/recover` and `POST /v1/cluster/system/recover`.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RecoverRequest {
    /// The name or id of the node whose replica becomes the basis of the recovered group. Default: the node with the
    /// newest reachable copy or, for the system group, the responding node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// Whether to perform the recovery. Default: false, which only returns the plan.
    #[serde(default)]
    pub confirmed: bool,
}

/// The plan or result of recovering a shard's group from a single replica.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct RecoveryView {
    /// The shard's number.
    pub shard: u32,
    /// The shards of its group, which are recovered together. Absent in earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<ShardRange>,
    /// The shard's incarnation before the recovery. Each recovery increases this number.
    pub incarnation: u32,
    /// Whether the shard had stopped because its replicas diverged.
    pub stopped: bool,
    /// The surviving replica.
    pub from: ReplicaView,
    /// The last known status of the other replicas.
    pub others: Vec<ReplicaView>,
    /// Whether the recovery was performed.
    pub done: bool,
}

/// The last known status of a replica.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ReplicaView {
    /// The id of the replica's node.
    pub node: u64,
    /// The time since the node's last heartbeat, in milliseconds.
    pub silent_ms: u64,
    /// The number of applied entries, all of which are committed; null if the replica never reported.
    pub applied: Option<u64>,
    /// The number of entries in the replica's log, including uncommitted ones.
    pub held: Option<u64>,
    /// The number of entries applied by this replica that the recovery discards; null if unknown.
    pub lost: Option<u64>,
}

/// The body of `POST /v1/cluster/rebalance`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RebalanceRequest {
    /// Whether to return the planned moves without performing them. Default: false.
    #[serde(default)]
    pub dry_run: bool,
}

/// The moves planned by a rebalance.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct RebalanceView {
    /// The new placement of each group that moves, under its first shard.
    pub changes: Vec<PlacementView>,
    /// The current state of the cluster.
    pub cluster: ClusterView,
}

/// The confirmation that a node has released the state that it retained for downloading a backup.
#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
pub struct ReleasedBackup {
    /// The number that identifies the backup, as passed in the `cut` parameter.
    pub released: u64,
}
