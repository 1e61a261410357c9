//! Restores a backup into an empty data directory as a new single-node cluster.
//!
//! Each shard gets its state as of the backup, plus any deploys that had not reached it yet. The shards are regrouped in
//! a new incarnation, so messages in flight between shards are delivered once and messages from the old cluster are
//! ignored. The caller must prevent a node from starting on a partially restored directory.

use std::io::Read;
use std::ops::Range;
use std::sync::Arc;

use cluster::command::Split;
use cluster::engine::Engine;
use cluster::placement::Layout;
use cluster::record::ErasureRecord;
use cluster::store::{
    Cipher, GroupId, KeyPrefix, SharedStore, StateStore, StoreError, StoreProvider,
};
use cluster::system::{Member, MemberState, SystemError};
use cluster::{Command, Entry, EntryStamp, Outcome, ShardError, ShardGroup, ShardIdentity, System};
use openraft::storage::RaftLogStorage;
use openraft_rt_tokio::TokioRuntime;
use transport::{ClusterId, Incarnation, NodeId as MemberId, ShardId};

use super::format::{FormatError, Header, Reader, Record, Summary};
use super::source::{Section, Source};
use crate::errors::MachineError;
use crate::limits::LogLimits;
use crate::log::{self, GroupLog, Log, LogConfig, LogError};
use crate::ports::disk::Disk;
use crate::ports::{Clock, Entropy};
use crate::records::identity::{Identity, IdentityError, IdentityFile};
use crate::records::incarnations::{Incarnations, IncarnationsError};
use crate::state_machine::applied::Applied;
use crate::types::{NodeInfo, SYSTEM, group_of};

/// An error from restoring a backup.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The file is invalid.
    #[error(transparent)]
    Format(#[from] FormatError),
    /// The state store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A shard's state is invalid.
    #[error(transparent)]
    Shard(#[from] ShardError),
    /// The system group's state is invalid.
    #[error(transparent)]
    System(#[from] SystemError),
    /// The raft metadata cannot be written to a store.
    #[error(transparent)]
    Machine(#[from] MachineError),
    /// The deployed programs and worker names that a shard has not received yet cannot be read.
    #[error(transparent)]
    Lack(#[from] cluster::shard::CatchUpError),
    /// The log failed.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The initial membership cannot be written to the log.
    #[error("cannot write the log: {0}")]
    Claim(std::io::Error),
    /// The node's identity cannot be saved.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The incarnation file cannot be read or written.
    #[error(transparent)]
    Incarnations(#[from] IncarnationsError),
    /// The shards cannot be divided into the requested number of groups.
    #[error(
        "E-setting: cannot restore {shards} shards into {groups} groups; expected 1 to {shards}"
    )]
    Groups {
        /// The requested number of groups.
        groups: u32,
        /// The number of shards in the backup.
        shards: u32,
    },
    /// The file passes its checksums, but its content is inconsistent.
    #[error("E-backup-damaged: the backup is inconsistent: {0}")]
    Content(String),
}

/// The storage and services of the node being restored.
#[derive(Clone)]
pub struct RestorePorts {
    /// The identity directory.
    pub identity_disk: Arc<dyn Disk>,
    /// The log directory.
    pub log_disk: Arc<dyn Disk>,
    /// The cipher of the stores, which is activated if the backup has credentials.
    pub cipher: Cipher,
    /// The state stores.
    pub stores: Arc<dyn StoreProvider>,
    /// The engine that runs worker code when log entries are replayed.
    pub engine: Arc<dyn Engine>,
    /// The source of new ids.
    pub entropy: Arc<dyn Entropy>,
    /// The clock that stamps the log.
    pub clock: Arc<dyn Clock>,
}

/// The parameters of the restored cluster.
#[derive(Debug, Clone)]
pub struct NewCluster {
    /// The cluster name. Defaults to the name in the backup.
    pub name: Option<String>,
    /// The number of groups. Defaults to 1, whatever the backup has.
    pub groups: Option<u32>,
    /// Whether the cluster starts with its outgoing requests and timers paused.
    pub is_paused: bool,
    /// The first node.
    pub info: NodeInfo,
    /// The erasures that the old cluster has listed, each with its shard. The restore repeats those after the backup.
    pub erasures: Vec<(ShardId, ErasureRecord)>,
    /// The log limits.
    pub log_limits: LogLimits,
}

/// The result of a restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Restored {
    /// The id of the new cluster.
    pub cluster: ClusterId,
    /// The name of the new cluster.
    pub name: String,
    /// Whether the cluster starts paused, on request or because it was paused when the backup was taken.
    pub is_paused: bool,
    /// The number of erasures that the restore has repeated.
    pub erasures: usize,
    /// The header and totals of the backup.
    pub from: Summary,
}

/// Restores a cluster into empty directories. `progress` receives the number of bytes read so far.
///
/// # Errors
/// See [`RestoreError`]. After an error the directories contain partial data, and no node may start from them.
pub async fn restore<R: Read>(
    from: R,
    new: NewCluster,
    ports: RestorePorts,
    progress: impl FnMut(u64),
) -> Result<Restored, RestoreError> {
    let mut identity = Identity::fresh(&*ports.entropy);
    let mut cluster = [0; 16];
    ports.entropy.fill(&mut cluster);
    let cluster = ClusterId(cluster);
    identity.cluster = Some(cluster);
    identity.log_used = true;
    let config = LogConfig {
        node: identity.node,
        stamp: ports.clock.unix_ms(),
        limits: new.log_limits.clone(),
        cipher: ports.cipher.clone(),
    };
    let (log, threads) = Log::start(Arc::clone(&ports.log_disk), config)?;
    let mut source = Source {
        reader: Reader::new(from)?,
        progress,
        cipher: ports.cipher.clone(),
    };
    let Some(Record::Header(head)) = source.next()? else {
        return Err(inconsistent("the header is missing"));
    };
    let name = new.name.clone().unwrap_or_else(|| head.name.clone());
    let restorer = Restorer {
        incarnations: Incarnations::open(Arc::clone(&ports.identity_disk))?,
        ports: &ports,
        log,
        head: &head,
        cluster,
        node: identity.node,
        info: new.info,
        is_paused: new.is_paused,
        erasures: new.erasures,
    };
    let groups = new.groups.unwrap_or(1);
    if !(1..=head.shard_count).contains(&groups) {
        let shards = head.shard_count;
        return Err(RestoreError::Groups { groups, shards });
    }
    let (system, has_prefixes) = restorer.system(&mut source, &name, groups).await?;
    if system.state().semantics.separates_large_values() {
        ports.stores.use_value_files();
    }
    let erasures = restorer
        .shards(&mut source, (&system, has_prefixes))
        .await?;
    let is_paused = system.state().is_paused();
    drop((restorer, system));
    threads.close();
    IdentityFile::new(Arc::clone(&ports.identity_disk)).save(&identity)?;
    Ok(Restored {
        cluster,
        name,
        is_paused,
        erasures,
        from: source.reader.finish(|_| {})?,
    })
}

fn inconsistent(reason: &str) -> RestoreError {
    RestoreError::Content(reason.to_owned())
}

struct Restorer<'a> {
    ports: &'a RestorePorts,
    incarnations: Incarnations,
    log: Log,
    head: &'a Header,
    cluster: ClusterId,
    node: u64,
    info: NodeInfo,
    is_paused: bool,
    erasures: Vec<(ShardId, ErasureRecord)>,
}

impl Restorer<'_> {
    /// Restores the system group. Also returns whether the backup's keys name their shards.
    async fn system<R: Read, P: FnMut(u64)>(
        &self,
        source: &mut Source<R, P>,
        name: &str,
        groups: u32,
    ) -> Result<(System, bool), RestoreError> {
        let mut store = self.ports.stores.open(SYSTEM)?;
        let unit = match source.load_system(&mut *store)??.as_slice() {
            [section] if !section.tail.is_empty() => {
                return Err(inconsistent("the system group has log entries"));
            }
            [section] if section.unit > 0 => section.unit + 1,
            _ => return Err(inconsistent("a group is missing")),
        };
        let mut system = System::open(store)?;
        if system.state().shard_count != self.head.shard_count {
            return Err(inconsistent(
                "the shard count in the header differs from the shard map",
            ));
        }
        let has_prefixes = system.state().founding_groups.is_some();
        system.restore(&cluster::system::Restored {
            cut: self.head.cut,
            cluster: self.cluster,
            name: name.to_owned(),
            member: Member {
                id: MemberId(self.node),
                name: self.info.name.clone(),
                http: self.info.http.clone(),
                state: MemberState::Active,
                semantics: cluster::system::SemanticsRange::default(),
            },
            groups,
            is_paused: self.is_paused,
        })?;
        if !self.erasures.is_empty() {
            system.remove_jobs();
        }
        let position = self.position(unit)?;
        let store = system.store_mut();
        position.write(store, KeyPrefix::NONE);
        store.commit(unit)?;
        store.flush()?;
        self.start_log(SYSTEM, &position).await?;
        Ok((system, has_prefixes))
    }

    /// Loads all shards into one store, brings them to the cut, and then splits the store into the new groups.
    /// Returns the number of repeated erasures.
    async fn shards<R: Read, P: FnMut(u64)>(
        &self,
        source: &mut Source<R, P>,
        (system, has_prefixes): (&System, bool),
    ) -> Result<usize, RestoreError> {
        let (state, count) = (system.state(), self.head.shard_count);
        let mut store = SharedStore::new(self.ports.stores.open(group_of(ShardId(0)))?);
        let sections = source.load_shards(&mut store, has_prefixes)??;
        let ends = sections.iter().skip(1).map(|next| next.group - 1);
        // The new logs continue after all old ones, because shards remember the position of their last checkpoint.
        let mut unit = 0;
        for (section, end) in sections.iter().zip(ends.chain([count])) {
            let shards = (section.group - 1..end, section.incarnation);
            let mut group = self.open(shards, state.layout(), &store)?;
            unit = unit.max(self.apply_tail(&mut group, section)?);
        }
        let mut all = self.open((0..count, Incarnation(1)), state.layout(), &store)?;
        all.each_mut().for_each(|shard| shard.adopt(self.cluster));
        all.merge_programs()?;
        let erasures = match self.erasures.as_slice() {
            [] => 0,
            erasures => all.repeat_erasures(erasures, self.entropy())?,
        };
        self.complete(&mut all, system)?;
        let position = self.position(unit.max(store.committed()) + 1)?;
        for first in state.groups.keys() {
            position.write(&mut store, KeyPrefix::of(*first));
        }
        store.commit(position.units())?;
        store.flush()?;
        for (first, assignment) in state.groups.iter().rev() {
            let group = group_of(*first);
            if first.0 > 0 {
                let at = KeyPrefix::of(*first).key(&[]);
                store.split(&at, Some((group, position.units())))?;
            }
            self.start_log(group, &position).await?;
            self.incarnations.record(group, assignment.incarnation)?;
        }
        Ok(erasures)
    }

    fn open(
        &self,
        (shards, incarnation): (Range<u32>, Incarnation),
        layout: Layout,
        store: &SharedStore,
    ) -> Result<ShardGroup, ShardError> {
        let identity = ShardIdentity {
            cluster: self.head.cluster,
            shard: ShardId(shards.start),
            incarnation,
            shard_count: self.head.shard_count,
        };
        let engine = &self.ports.engine;
        ShardGroup::open_until(shards.end, identity, layout, store.clone(), engine)
    }

    /// Applies a section's entries up to the cut. Returns the position of the last one in the old log.
    fn apply_tail(&self, group: &mut ShardGroup, section: &Section) -> Result<u64, RestoreError> {
        let (mut unit, mut is_cut) = (section.unit, false);
        for (number, bytes) in &section.tail {
            if is_cut || *number <= unit {
                return Err(inconsistent("a shard has an unexpected log entry"));
            }
            let entry = Entry::decode(bytes).map_err(|error| inconsistent(&error.to_string()))?;
            unit = *number;
            is_cut = group.apply_until_cut(&entry, self.head.cut)?;
            let store = group.store_mut();
            store.commit(store.committed() + 1)?;
        }
        if is_cut {
            Ok(unit)
        } else {
            Err(inconsistent("a shard's entries do not reach the cut"))
        }
    }

    /// Applies the deploys that had not yet reached a shard when the backup was taken, and the splits into new groups.
    fn complete(&self, all: &mut ShardGroup, system: &System) -> Result<(), RestoreError> {
        let mut commands = Vec::new();
        for shard in all.each() {
            commands.push(Command::Select(shard.identity().shard));
            commands.extend(shard.missing_deploys(system)?);
        }
        commands.push(Command::Select(ShardId(0)));
        let groups = system.state().groups.keys().rev();
        commands.extend(groups.map(|first| Command::Split(Split::at(*first))));
        let stamp = EntryStamp {
            time_ms: all.time_ms(),
            entropy: self.entropy(),
        };
        for outcome in all.apply(&Entry { stamp, commands })?.outcomes {
            if let Outcome::Rejected(refusal) = outcome {
                return Err(inconsistent(&refusal.message));
            }
        }
        Ok(())
    }

    fn entropy(&self) -> [u8; 16] {
        let mut entropy = [0; 16];
        self.ports.entropy.fill(&mut entropy);
        entropy
    }

    /// Returns the raft position of a group that has applied `unit` entries, with this node as its only member.
    fn position(&self, unit: u64) -> Result<Applied, MachineError> {
        Applied::of_single_member(unit, (self.node.into(), self.info.clone()))
    }

    /// Starts a group's log after `position`.
    async fn start_log(&self, group: GroupId, position: &Applied) -> Result<(), RestoreError> {
        let number = log::GroupId(u64::from(group.0));
        let mut log = GroupLog::<TokioRuntime>::new(self.log.clone(), number);
        if let Some(last) = position.last {
            log.purge(last).await.map_err(RestoreError::Claim)?;
        }
        let claimed = log.claim(self.node.into(), self.info.clone()).await;
        claimed.map_err(RestoreError::Claim)
    }
}
