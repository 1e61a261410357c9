//! The state of the system group, and its storage.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use transport::{ClusterId, Incarnation, MessageId, Namespace, NodeId, ShardId};
use vm::Semantics;
use vm::time_zones::{Release, TimeZones};

use super::gaps::SubjectGap;
use super::job::Job;
use super::pause::Pause;
use super::release::{self, RolloutRecord};
use super::renames::Renames;
use super::secrets::{ComparedSecrets, Secrets};
use crate::entries::outcome::{Rejection, StateHash};
use crate::keys;
use crate::message::ProgramId;
use crate::placement::{Layout, Move, MoveReason, Placement, Zones};
use crate::store::{StateRead, StateStore, StoreError};

/// A webhook that a project declares.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeployedWebhook {
    /// The project's name.
    pub project: String,
    /// The rule, as the JSON of the manifest.
    pub rule: String,
}

/// An error that stops the system group on this node.
#[derive(Debug, thiserror::Error)]
pub enum SystemError {
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A stored program cannot be read.
    #[error(transparent)]
    Program(#[from] keys::QueryError),
    /// A record that this version cannot read.
    #[error(
        "E-system-corrupt: cannot decode the system group's record at key {key:02x?}: {reason}"
    )]
    Corrupt {
        /// Its key.
        key: Vec<u8>,
        /// The decoder's error.
        reason: String,
    },
}

/// Settings of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SystemSettings {
    /// The target number of replicas per shard, given enough nodes.
    pub replicas: u32,
    /// How long a node may be unreachable before its replicas are replaced, in milliseconds.
    pub replace_after_ms: u64,
    /// How far a shard's time may be ahead of the median clock of the other nodes, in milliseconds.
    pub clock_ahead_max_ms: u64,
}

impl Default for SystemSettings {
    fn default() -> Self {
        SystemSettings {
            replicas: 3,
            replace_after_ms: 10 * 60 * 1000,
            clock_ahead_max_ms: 500,
        }
    }
}

/// Whether a member accepts replicas and leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberState {
    /// The member accepts replicas and leadership.
    Active,
    /// The member is moving its replicas and leaderships to other nodes.
    Draining,
}

/// A node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its id.
    pub id: NodeId,
    /// Its display name.
    pub name: String,
    /// The address of its HTTP listener; empty if it has none.
    pub http: String,
    /// Whether it accepts replicas and leadership.
    pub state: MemberState,
    /// The semantics versions that its binary supports, or [`SemanticsRange::held_at`] while it holds an upgrade.
    pub semantics: SemanticsRange,
}

/// A range of semantics versions (`vm::semantics`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SemanticsRange {
    /// The oldest supported version.
    pub oldest: Semantics,
    /// The newest supported version.
    pub latest: Semantics,
}

impl Default for SemanticsRange {
    /// Returns the range that this binary supports.
    fn default() -> SemanticsRange {
        SemanticsRange {
            oldest: vm::semantics::OLDEST,
            latest: vm::semantics::LATEST,
        }
    }
}

impl SemanticsRange {
    /// Returns the range that a member records to hold an upgrade: only the active version, although its binary supports
    /// a later one. Earlier releases can read this, and do not raise the version above it.
    #[must_use]
    pub const fn held_at(version: Semantics) -> SemanticsRange {
        SemanticsRange {
            oldest: version,
            latest: version,
        }
    }

    /// Returns whether the range contains the version.
    #[must_use]
    pub fn contains(self, version: Semantics) -> bool {
        (self.oldest..=self.latest).contains(&version)
    }
}

impl std::fmt::Display for SemanticsRange {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.oldest == self.latest {
            write!(out, "{}", self.latest)
        } else {
            write!(out, "{} to {}", self.oldest, self.latest)
        }
    }
}

/// A group's entry in the shard map, which applies to all its shards.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardAssignment {
    /// The shard's incarnation.
    pub incarnation: Incarnation,
    /// The node from whose replica this incarnation was recovered; `None` for the first.
    pub recovered_from: Option<NodeId>,
    /// The nodes that hold a replica of the shard, ascending.
    pub replicas: Vec<NodeId>,
    /// The node that should lead the shard.
    pub preferred_leader: NodeId,
    /// Whether the shard's raft group was initialised.
    pub created: bool,
    /// The move in progress.
    pub step: Option<Move>,
    /// The reason for the move in `step`.
    pub reason: Option<MoveReason>,
    /// The requested placement.
    pub placement: Option<Placement>,
}

/// A start of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStart {
    /// The incarnation that its requests carry.
    pub incarnation: Incarnation,
    /// The random number of its process.
    pub process: u64,
}

/// The metadata of a program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProgramInfo {
    /// Bytes of its encoding.
    pub bytes: u64,
    /// Names of its exported workers.
    pub workers: Vec<String>,
    /// The bus subscriptions of its exported workers.
    pub subscriptions: Vec<(String, vm::options::Subscription)>,
    /// When it was installed, in milliseconds of the group's time.
    pub installed_ms: u64,
}

/// The program that serves a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActiveName {
    /// The program.
    pub program: ProgramId,
    /// The version of the state at which the name was assigned.
    pub version: u64,
}

/// The source from which a worker was last deployed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerOrigin {
    /// The name of its project.
    pub project: Option<String>,
    /// The selected environment of the project.
    pub environment: Option<String>,
    /// The entry file, relative to the project, or else to the root of the deploy.
    pub file: String,
}

/// The state of the system group, except for the encoded programs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SystemState {
    /// None before [`super::SystemCommand::Initialise`].
    pub cluster: Option<ClusterId>,
    /// The cluster's name.
    pub name: String,
    /// The number of shards; 0 before the cluster is created.
    pub shard_count: u32,
    /// Settings.
    pub settings: SystemSettings,
    /// The active semantics version; 0 before the cluster is created.
    pub semantics: Semantics,
    /// The semantics version with which the cluster was created, which is recorded since version 6.
    pub founding_semantics: Option<Semantics>,
    /// The number of applied changes.
    pub version: u64,
    /// Time of the last entry, in milliseconds.
    pub time_ms: u64,
    /// Members by id.
    pub members: BTreeMap<NodeId, Member>,
    /// The number of founding groups; see [`Layout::groups`].
    pub founding_groups: Option<u32>,
    /// The shard map: the groups by their first shard. Each group ends where the next begins.
    pub groups: BTreeMap<ShardId, ShardAssignment>,
    /// Programs by hash.
    pub programs: BTreeMap<ProgramId, ProgramInfo>,
    /// The program of each deployed worker, by namespace and name.
    pub names: BTreeMap<(Namespace, String), ActiveName>,
    /// The replica number of each node, by shard; see [`SystemState::replica_number`].
    pub replicas: BTreeMap<ShardId, BTreeMap<NodeId, u16>>,
    /// The running and recently finished jobs, by id.
    pub jobs: BTreeMap<MessageId, Job>,
    /// The client that last deployed each program, by namespace, worker name and program.
    pub deployers: BTreeMap<(Namespace, String, ProgramId), String>,
    /// The zones of the members.
    pub zones: Zones,
    /// The origin of each worker, by namespace and name. It outlasts the name, so an interrupted removal can be repeated.
    pub origins: BTreeMap<(Namespace, String), WorkerOrigin>,
    /// The pause in which the cluster was restored, if any.
    pub pause: Option<Pause>,
    /// The time zone rules that were loaded last.
    pub time_zones: Option<Release>,
    /// The names of renamed workers.
    pub renames: Renames,
    /// What deploys have recorded about secrets.
    pub secrets: Option<Secrets>,
    /// The secrets whose values callers send.
    pub compared_secrets: ComparedSecrets,
    /// Whether the data has ever had a readable secret, an OAuth token or the value of a compared secret.
    pub holds_credentials: bool,
    /// The incoming webhooks of projects, by namespace and name.
    pub webhooks: BTreeMap<(Namespace, String), DeployedWebhook>,
    /// The retained releases, by namespace, project and number. Copies of the state share them.
    pub releases: BTreeMap<(Namespace, String, u64), Arc<release::Release>>,
    /// The unfinished and the recent rollouts, by the version of the state that recorded them.
    pub rollouts: BTreeMap<u64, Arc<RolloutRecord>>,
    /// The last start of each member.
    pub starts: BTreeMap<NodeId, NodeStart>,
    /// How often an operator has confirmed the nodes' clocks.
    pub clock_confirmations: u64,
    /// The latest gaps in the subjects of workers, in the order in which they were last recorded.
    pub gaps: Vec<SubjectGap>,
}

/// The scalar fields of [`SystemState`], which are stored together in one record.
#[derive(Default, Serialize, Deserialize)]
struct Meta {
    cluster: Option<ClusterId>,
    name: String,
    shard_count: u32,
    settings: SystemSettings,
    version: u64,
    time_ms: u64,
    semantics: Semantics,
}

impl SystemState {
    /// Returns the groups with which the cluster was founded.
    #[must_use]
    pub const fn layout(&self) -> Layout {
        Layout {
            shard_count: self.shard_count,
            groups: self.founding_groups,
        }
    }

    /// Returns whether a member holds the active semantics version until an operator finalizes the upgrade.
    #[must_use]
    pub fn is_holding(&self, member: &Member) -> bool {
        // The first release has this range because it supports nothing else.
        self.semantics > vm::semantics::OLDEST
            && member.semantics == SemanticsRange::held_at(self.semantics)
    }

    /// Returns the versions that a member's binary supports. Upgrades skip no release, so a member that holds one runs
    /// this release.
    #[must_use]
    pub fn supported_by(&self, member: &Member) -> SemanticsRange {
        if self.is_holding(member) {
            SemanticsRange::default()
        } else {
            member.semantics
        }
    }

    /// Returns the names after the first that a worker has in its deployed program.
    #[must_use]
    pub fn later_names(&self, namespace: &Namespace, stored: &str) -> &[String] {
        match self.names.get(&(namespace.clone(), stored.to_owned())) {
            Some(active) => self.renames.later_names(active.program, stored),
            None => &[],
        }
    }

    /// Returns the name that a worker has in its deployed source.
    #[must_use]
    pub fn present_name<'a>(&'a self, namespace: &Namespace, stored: &'a str) -> &'a str {
        self.later_names(namespace, stored)
            .last()
            .map_or(stored, String::as_str)
    }

    /// Returns the time zone rules in effect.
    #[must_use]
    pub fn active_time_zones(&self) -> TimeZones {
        TimeZones::active(self.time_zones.as_ref(), self.semantics)
    }

    /// Returns whether any member holds the upgrade.
    #[must_use]
    pub fn is_upgrade_held(&self) -> bool {
        self.members.values().any(|member| self.is_holding(member))
    }

    /// Returns whether the cluster was restored in a pause, and has not been resumed.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.pause == Some(Pause::Active)
    }

    /// Returns the first shard of the group that has `shard`.
    #[must_use]
    pub fn group_of(&self, shard: ShardId) -> ShardId {
        let group = self.groups.range(..=shard).next_back();
        let group = group.filter(|_| shard.0 < self.shard_count);
        group.map_or(shard, |(first, _)| *first)
    }

    /// Returns the shards of the group that starts at `first`.
    #[must_use]
    pub fn shards_of(&self, first: ShardId) -> Range<u32> {
        let next = self.groups.range((Excluded(first), Unbounded)).next();
        first.0..next.map_or(self.shard_count, |(next, _)| next.0)
    }

    /// Returns the map entry of the group that has `shard`.
    #[must_use]
    pub fn assignment_of(&self, shard: ShardId) -> Option<&ShardAssignment> {
        self.groups.get(&self.group_of(shard))
    }

    /// Returns the middle of the widest group, or `None` if every group has one shard.
    #[must_use]
    pub fn next_split(&self) -> Option<ShardId> {
        let ranges = self.groups.keys().rev().map(|first| self.shards_of(*first));
        let widest = ranges.max_by_key(ExactSizeIterator::len)?;
        (widest.len() > 1).then(|| ShardId(widest.start.midpoint(widest.end)))
    }

    /// Returns the number that distinguishes a node's latest replica of a shard from its earlier ones, each of which
    /// had its own log. The first replica has number 0.
    #[must_use]
    pub fn replica_number(&self, shard: ShardId, node: NodeId) -> u16 {
        let numbers = self.replicas.get(&shard);
        let number = numbers.and_then(|numbers| numbers.get(&node));
        number.copied().unwrap_or(0)
    }

    fn meta(&self) -> Meta {
        Meta {
            cluster: self.cluster,
            name: self.name.clone(),
            shard_count: self.shard_count,
            settings: self.settings.clone(),
            version: self.version,
            time_ms: self.time_ms,
            semantics: self.semantics,
        }
    }

    /// Hashes all records with BLAKE3. The state is small enough to hash in full.
    #[must_use]
    pub(super) fn hash(&self) -> StateHash {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&keys::encode_record(&self.meta()));
        hasher.update(&keys::encode_record(&self.members));
        hasher.update(&keys::encode_record(&self.groups));
        hasher.update(&keys::encode_record(&self.programs));
        hasher.update(&keys::encode_record(&self.names));
        if !self.replicas.is_empty() {
            hasher.update(&keys::encode_record(&self.replicas));
        }
        if !self.jobs.is_empty() || !self.deployers.is_empty() {
            hasher.update(&keys::encode_record(&(&self.jobs, &self.deployers)));
        }
        if !self.zones.0.is_empty() {
            hasher.update(&keys::encode_record(&self.zones.0));
        }
        if let Some(groups) = self.founding_groups {
            hasher.update(&keys::encode_record(&groups));
        }
        if let Some(semantics) = self.founding_semantics {
            hasher.update(&keys::encode_record(&(keys::SYSTEM_FOUNDING, semantics)));
        }
        if !self.origins.is_empty() {
            hasher.update(&keys::encode_record(&self.origins));
        }
        if let Some(pause) = &self.pause {
            hasher.update(&keys::encode_record(pause));
        }
        if let Some(release) = &self.time_zones {
            hasher.update(release.version().as_bytes());
        }
        if let Some(secrets) = &self.secrets {
            hasher.update(&keys::encode_record(secrets));
        }
        if !self.compared_secrets.is_empty() {
            hasher.update(&keys::encode_record(&self.compared_secrets));
        }
        if self.holds_credentials {
            hasher.update(&[keys::SYSTEM_CREDENTIALS]);
        }
        if self.renames != Renames::default() {
            hasher.update(&keys::encode_record(&self.renames));
        }
        if !self.webhooks.is_empty() {
            hasher.update(&keys::encode_record(&self.webhooks));
        }
        if !self.rollouts.is_empty() {
            hasher.update(&keys::encode_record(&(&self.releases, &self.rollouts)));
        }
        if !self.starts.is_empty() || self.clock_confirmations > 0 {
            hasher.update(&keys::encode_record(&(
                &self.starts,
                self.clock_confirmations,
            )));
        }
        if !self.gaps.is_empty() {
            hasher.update(&keys::encode_record(&self.gaps));
        }
        StateHash(*hasher.finalize().as_bytes())
    }
}

pub(super) fn require_cluster(state: &SystemState) -> Result<(), Rejection> {
    match state.cluster {
        Some(_) => Ok(()),
        None => Err(Rejection::new(
            "E-cluster-missing",
            "the cluster is not initialised yet",
        )),
    }
}

pub(super) fn set_founding_groups(state: &mut SystemState, store: &mut dyn StateStore, count: u32) {
    state.founding_groups = Some(count);
    store.put(&[keys::SYSTEM_LAYOUT], keys::encode_record(&count));
}

pub(super) fn set_time_zones(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    release: &Release,
) -> Result<(), Rejection> {
    let active = state.active_time_zones();
    if active.accepts(release) {
        store.put(&[keys::SYSTEM_TIME_ZONES], keys::encode_record(release));
        state.time_zones = Some(release.clone());
    } else if state.time_zones.as_ref() != Some(release) {
        let (active, given) = (active.version(), release.version());
        let message = if active == given {
            format!(
                "the cluster has other time zone rules under the name {given}; give these a later one in tzdata.zi"
            )
        } else {
            format!("the cluster uses the time zone rules {active}, which are newer than {given}")
        };
        return Err(Rejection::new("E-bad-request", message));
    }
    Ok(())
}

pub(super) fn save_meta(
    state: &SystemState,
    store: &mut dyn StateStore,
) -> Result<(), SystemError> {
    store.put(&[keys::META], keys::encode_record(&state.meta()));
    Ok(())
}

pub(super) fn load(store: &dyn StateRead) -> Result<SystemState, SystemError> {
    let meta: Meta = match store.get(&[keys::META])? {
        Some(bytes) => decode(&[keys::META], &bytes)?,
        None => return Ok(SystemState::default()),
    };
    Ok(SystemState {
        cluster: meta.cluster,
        name: meta.name,
        shard_count: meta.shard_count,
        settings: meta.settings,
        version: meta.version,
        time_ms: meta.time_ms,
        semantics: meta.semantics,
        members: load_family(store, keys::SYSTEM_MEMBER)?,
        founding_groups: load_one(store, keys::SYSTEM_LAYOUT)?,
        founding_semantics: load_one(store, keys::SYSTEM_FOUNDING)?,
        groups: load_family(store, keys::SYSTEM_SHARD)?,
        programs: load_family(store, keys::SYSTEM_PROGRAM)?,
        names: load_family(store, keys::SYSTEM_NAME)?,
        replicas: load_family(store, keys::SYSTEM_REPLICAS)?,
        jobs: load_family(store, keys::SYSTEM_JOB)?,
        deployers: load_family(store, keys::SYSTEM_DEPLOYER)?,
        origins: load_family(store, keys::SYSTEM_ORIGIN)?,
        pause: load_one(store, keys::SYSTEM_PAUSE)?,
        time_zones: load_one(store, keys::SYSTEM_TIME_ZONES)?,
        renames: load_one(store, keys::SYSTEM_RENAMES)?.unwrap_or_default(),
        secrets: load_one(store, keys::SYSTEM_SECRETS)?,
        compared_secrets: load_one(store, keys::SYSTEM_COMPARED_SECRETS)?.unwrap_or_default(),
        holds_credentials: load_one(store, keys::SYSTEM_CREDENTIALS)?.unwrap_or(false),
        webhooks: load_family(store, keys::SYSTEM_WEBHOOK)?,
        releases: load_family(store, keys::SYSTEM_RELEASE)?,
        rollouts: load_family(store, keys::SYSTEM_ROLLOUT)?,
        starts: load_family(store, keys::SYSTEM_START)?,
        clock_confirmations: load_one(store, keys::SYSTEM_CLOCKS)?.unwrap_or(0),
        gaps: load_one(store, keys::SYSTEM_GAPS)?.unwrap_or_default(),
        zones: Zones(load_family(store, keys::SYSTEM_ZONE)?),
    })
}

fn load_one<T: DeserializeOwned>(store: &dyn StateRead, key: u8) -> Result<Option<T>, SystemError> {
    store
        .get(&[key])?
        .map(|bytes| decode(&[key], &bytes))
        .transpose()
}

/// Reads all records whose keys start with the byte `family`. Each value is an `(id, record)` pair.
fn load_family<K: DeserializeOwned + Ord, V: DeserializeOwned>(
    store: &dyn StateRead,
    family: u8,
) -> Result<BTreeMap<K, V>, SystemError> {
    const PAGE: usize = 1000;
    let mut all = BTreeMap::new();
    let mut from = vec![family];
    loop {
        let page = store.scan(&from, Some(&[family + 1]), PAGE)?;
        for (key, bytes) in &page {
            let (id, record) = decode(key, bytes)?;
            all.insert(id, record);
        }
        match page.last() {
            Some((key, _)) if page.len() == PAGE => from = crate::store::successor(key),
            _ => return Ok(all),
        }
    }
}

fn decode<T: DeserializeOwned>(key: &[u8], bytes: &Bytes) -> Result<T, SystemError> {
    keys::decode_record(bytes).map_err(|error| SystemError::Corrupt {
        key: key.to_vec(),
        reason: error.to_string(),
    })
}
