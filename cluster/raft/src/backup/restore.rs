//! Restores a backup into an empty data directory as a new single-node cluster.
//!
//! Each shard gets its state as of the backup, plus any deploys that had not reached it yet. Every group gets a new
//! incarnation number, so messages in flight between shards are delivered once and messages from the old cluster are
//! ignored. The caller must prevent a node from starting on a partially restored directory.

use std::io::Read;
use std::sync::Arc;

use bytes::Bytes;
use cluster::engine::Engine;
use cluster::store::{GroupId, Pair, StateStore, StoreError, StoreProvider};
use cluster::system::{Member, MemberState, SystemError};
use cluster::{Entry, EntryStamp, Outcome, Shard, ShardError, ShardIdentity, System};
use openraft_rt_tokio::TokioRuntime;
use tokio::sync::oneshot;
use transport::{ClusterId, Incarnation, NodeId as MemberId, ShardId};

use super::format::{FormatError, Header, Reader, Record, Summary};
use crate::errors::MachineError;
use crate::limits::LogLimits;
use crate::log::{self, GroupLog, Log, LogConfig, LogError, encode_log_id};
use crate::ports::disk::Disk;
use crate::ports::{Clock, Entropy};
use crate::records::identity::{Identity, IdentityError, IdentityFile};
use crate::records::incarnations::{Incarnations, IncarnationsError};
use crate::state_machine::host;
use crate::types::{LogId, NodeInfo, SYSTEM};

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
    /// The first node.
    pub info: NodeInfo,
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
    };
    let (log, threads) = Log::start(Arc::clone(&ports.log_disk), config)?;
    let mut source = Source {
        reader: Reader::new(from)?,
        put_back: None,
        progress,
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
    };
    let system = restorer.system(&mut source, &name).await?;
    for shard in (0..head.shard_count).map(ShardId) {
        restorer.shard(&mut source, shard, &system).await?;
    }
    while source.next()?.is_some() {}
    drop((restorer, system));
    threads.close();
    IdentityFile::new(Arc::clone(&ports.identity_disk)).save(&identity)?;
    Ok(Restored {
        cluster,
        name,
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
}

impl Restorer<'_> {
    async fn system<R: Read, P: FnMut(u64)>(
        &self,
        source: &mut Source<R, P>,
        name: &str,
    ) -> Result<System, RestoreError> {
        let (store, _, unit) = self.load_pairs(source, SYSTEM)?;
        let mut system = System::open(store)?;
        if source.entries()?.is_some() {
            return Err(inconsistent("the system group has log entries"));
        }
        if system.state().shards.len() != self.head.shard_count as usize {
            return Err(inconsistent(
                "the shard count in the header differs from the shard map",
            ));
        }
        system.restore(&cluster::system::Restored {
            cluster: self.cluster,
            name: name.to_owned(),
            member: Member {
                id: MemberId(self.node),
                name: self.info.name.clone(),
                http: self.info.http.clone(),
                state: MemberState::Active,
                semantics: cluster::system::Semantics::default(),
            },
        })?;
        self.close(SYSTEM, system.store_mut(), unit + 1).await?;
        Ok(system)
    }

    async fn shard<R: Read, P: FnMut(u64)>(
        &self,
        source: &mut Source<R, P>,
        shard: ShardId,
        system: &System,
    ) -> Result<(), RestoreError> {
        let group = crate::types::group_of(shard);
        let (store, incarnation, mut unit) = self.load_pairs(source, group)?;
        let identity = ShardIdentity {
            cluster: self.head.cluster,
            shard,
            incarnation,
            shard_count: self.head.shard_count,
        };
        let engine = Arc::clone(&self.ports.engine);
        let mut core = Shard::open_with(identity, store, engine)?;
        let mut is_cut = false;
        while let Some(entries) = source.entries()? {
            for (number, bytes) in entries {
                if is_cut || number <= unit {
                    return Err(inconsistent("a shard has an unexpected log entry"));
                }
                let entry = Entry::decode(&bytes);
                let entry = entry.map_err(|error| inconsistent(&error.to_string()))?;
                unit = number;
                is_cut = core.apply_until_cut(unit, &entry, self.head.cut)?;
                core.store_mut().commit(unit)?;
            }
        }
        if !is_cut {
            return Err(inconsistent("a shard's entries do not reach the cut"));
        }
        core.adopt(self.cluster);
        self.complete(&mut core, unit + 1, system)?;
        let assignment = system.state().shards.get(&shard);
        let assignment =
            assignment.ok_or_else(|| inconsistent("a shard is missing from the shard map"))?;
        self.close(group, core.store_mut(), unit + 1).await?;
        Ok(self.incarnations.record(group, assignment.incarnation)?)
    }

    /// Applies the deploys that had not yet reached the shard when the backup was taken.
    fn complete(&self, core: &mut Shard, unit: u64, system: &System) -> Result<(), RestoreError> {
        let commands = core.missing_deploys(system)?;
        if commands.is_empty() {
            return Ok(());
        }
        let mut entropy = [0; 16];
        self.ports.entropy.fill(&mut entropy);
        let stamp = EntryStamp {
            time_ms: core.time_ms(),
            entropy,
        };
        let applied = core.apply(unit, &Entry { stamp, commands })?;
        for outcome in applied.outcomes {
            if let Outcome::Rejected(refusal) = outcome {
                return Err(inconsistent(&refusal.message));
            }
        }
        Ok(())
    }

    /// Loads a group's key-value pairs from the backup into its store.
    fn load_pairs<R: Read, P: FnMut(u64)>(
        &self,
        source: &mut Source<R, P>,
        wanted: GroupId,
    ) -> Result<(Box<dyn StateStore>, Incarnation, u64), RestoreError> {
        let Some(Record::Group {
            group,
            incarnation,
            unit,
        }) = source.next()?
        else {
            return Err(inconsistent("a group is missing"));
        };
        // Earlier releases could back up a new replica, which has no state and all of its entries.
        if group != wanted.0 || (unit == 0 && wanted == SYSTEM) {
            return Err(inconsistent("a group is missing"));
        }
        let mut store = self.ports.stores.open(wanted)?;
        let mut pairs = Pairs {
            source,
            page: Vec::new().into_iter(),
            failed: None,
        };
        let replaced = store.replace(unit, &mut pairs);
        if let Some(error) = pairs.failed {
            return Err(error.into());
        }
        replaced?;
        Ok((store, incarnation, unit))
    }

    /// Commits the restored state as of `unit` entries and starts a log there, with this node as the only member.
    async fn close(
        &self,
        group: GroupId,
        store: &mut dyn StateStore,
        unit: u64,
    ) -> Result<(), RestoreError> {
        let last = host::init_single_member(store, unit, (self.node.into(), self.info.clone()))?;
        store.commit(unit)?;
        store.flush()?;
        let number = log::GroupId(u64::from(group.0));
        self.purge(number, last).await?;
        let mut log = GroupLog::<TokioRuntime>::new(self.log.clone(), number);
        let claimed = log.claim(self.node.into(), self.info.clone()).await;
        claimed.map_err(RestoreError::Claim)
    }

    async fn purge(&self, group: log::GroupId, last: LogId) -> Result<(), RestoreError> {
        let (sender, flushed) = oneshot::channel();
        let done = Box::new(move |outcome| {
            // The receiver is awaited below.
            let _ = sender.send(outcome);
        });
        let marker = encode_log_id(&last);
        self.log.purge(group, last.index, marker, done)?;
        Ok(flushed.await.unwrap_or(Err(LogError::Closed))?)
    }
}

/// A record stream with one record of lookahead.
struct Source<R, P> {
    reader: Reader<R>,
    put_back: Option<Record>,
    progress: P,
}

impl<R: Read, P: FnMut(u64)> Source<R, P> {
    fn next(&mut self) -> Result<Option<Record>, FormatError> {
        if let Some(record) = self.put_back.take() {
            return Ok(Some(record));
        }
        let record = self.reader.read()?;
        (self.progress)(self.reader.offset());
        Ok(record)
    }

    /// Returns the group's next entries, or `None` after consuming its end record.
    fn entries(&mut self) -> Result<Option<Vec<(u64, Bytes)>>, RestoreError> {
        match self.next()? {
            Some(Record::Entries(entries)) => Ok(Some(entries)),
            Some(Record::GroupEnd { .. }) => Ok(None),
            _ => Err(inconsistent("a group has no end record")),
        }
    }
}

/// An iterator over the pairs of one group.
struct Pairs<'a, R, P> {
    source: &'a mut Source<R, P>,
    page: std::vec::IntoIter<Pair>,
    failed: Option<FormatError>,
}

impl<R: Read, P: FnMut(u64)> Iterator for Pairs<'_, R, P> {
    type Item = Result<Pair, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(pair) = self.page.next() {
                return Some(Ok(pair));
            }
            match self.source.next() {
                Ok(Some(Record::Pairs(pairs))) => self.page = pairs.into_iter(),
                Ok(other) => {
                    self.source.put_back = other;
                    return None;
                }
                Err(error) => {
                    let reason = error.to_string().into();
                    self.failed = Some(error);
                    return Some(Err(StoreError::Source { reason }));
                }
            }
        }
    }
}
