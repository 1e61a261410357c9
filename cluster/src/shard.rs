//! A shard: the deterministic state machine of one partition of the instances. A raft group replicates a range of them.
//!
//! Only `apply` changes the state, and it depends on nothing but that state and the entry. Equal entries therefore give
//! equal state on every replica. The leader performs the resulting actions.

mod apply;
mod commands;
mod cuts;
pub mod group;
mod history;
mod reactive;
mod requests;
mod runs;
mod services;
mod state;
mod stored;
mod tables;
mod turns;

pub use state::rounds::expired_status;

use std::sync::Arc;

use bytes::Bytes;
use transport::{Address, HybridTime, Incarnation, MessageId, Namespace, ShardId};

pub use crate::record::ShardIdentity;
pub use cuts::CatchUpError;
pub(crate) use runs::new_records::StartedBy;
pub(crate) use state::incarnations::Incarnations;
pub use state::incarnations::pending_handshake;
pub(crate) use state::queue::Job;
pub(crate) use turns::deliver::generated_key;
pub use turns::deliver::{GENERATED_KEY_PREFIX, is_generated, select_instance};
pub(crate) use turns::effects::effects_hash;
pub use turns::events::Event;
pub use turns::idle::IDLE_SENDER_KEY;
pub use turns::monitor::TurnMonitor;

use crate::engine::Engine;
use crate::engine::script::ScriptEngine;
use crate::entries::action::{Action, ChannelBatch};
use crate::entries::agreement::Agreement;
use crate::entries::outcome::{Progress, Rejection, StateHash};
use crate::invariants::{Violation, require};
use crate::keys::{self, decode};
use crate::limits::{CHANNEL_BATCH_BYTES, ShardLimits};
use crate::message::{Message, Parcel};
use crate::query;
use crate::record::{ControlRecord, LaneRecord, Meta, QuotaRecord};
use crate::store::{Pair, StateRead, StateStore, StoreError, successor};
use crate::wording::{self, Wording};
use state::table::Table;
use vm::Semantics;

/// An error that prevents a shard from opening or continuing. It stops the group on this node.
#[derive(Debug, thiserror::Error)]
pub enum ShardError {
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A record that this version cannot read.
    #[error(transparent)]
    Query(#[from] query::QueryError),
    /// The store holds another shard, or the shard of another cluster.
    #[error("E-shard-identity: the store contains {found:?}; expected {expected:?}")]
    Identity {
        /// The identity in the store.
        found: Box<ShardIdentity>,
        /// The requested identity.
        expected: Box<ShardIdentity>,
    },
}

/// The state of one shard, backed by its store.
///
/// It consists of four nested parts. A method can access only its own part and those inside it.
///
/// | Part | Responsibility |
/// | --- | --- |
/// | `Shard` | applies commands and returns their outcomes |
/// | `Workers` | runs instances and delivers messages to them |
/// | `Outbox` | sends parcels to this shard and to others |
/// | `Records` | writes records and collects actions and events |
pub struct Shard {
    pub(crate) workers: Workers,
    pub(crate) gateways: requests::RequestWindows,
    pub(crate) agreement: Agreement,
    /// The number of the last backup cut; 0 before the first.
    pub(crate) last_cut: u64,
    /// The incarnation that the shard was opened for. It takes effect when `BeginIncarnation` is applied.
    pub(crate) awaited: Incarnation,
}

/// The instances with their timers, subscribers and service requests.
pub(crate) struct Workers {
    pub(crate) routing: Routing,
    pub(crate) cache: state::cache::InstanceCache,
    pub(crate) cache_bytes_max: usize,
    pub(crate) counts: state::instance_counts::Counts,
    pub(crate) timers: state::timers::Timers,
    pub(crate) services: stored::service_queues::Services,
    pub(crate) dispatchers: services::dispatch::Dispatchers,
    pub(crate) sources: reactive::sources::Sources,
}

impl Workers {
    fn open(routing: Routing) -> Result<Workers, ShardError> {
        let (store, window) = (
            &*routing.records.store,
            routing.records.limits.service_window,
        );
        Ok(Workers {
            cache: state::cache::InstanceCache::default(),
            cache_bytes_max: crate::limits::CACHE_BYTES,
            counts: state::instance_counts::Counts::load(store)?,
            timers: state::timers::Timers::load(store)?,
            services: stored::service_queues::Services::load(store, window)?,
            dispatchers: services::dispatch::Dispatchers::load(store, routing.records.semantics)?,
            sources: reactive::sources::Sources::load(store)?,
            routing,
        })
    }
}

/// Pending deliveries, and the state needed to route them.
pub(crate) struct Routing {
    pub(crate) records: Records,
    pub(crate) queue: state::queue::RunQueue,
    pub(crate) lanes: Table<state::lanes::Lane, LaneRecord>,
    /// Operator controls, by name.
    pub(crate) controls: Table<Address, ControlRecord>,
    pub(crate) channels: state::channels::Channels,
    pub(crate) neighbours: state::channels::Neighbours,
    pub(crate) incarnations: Incarnations,
    pub(crate) programs: runs::programs::Programs,
}

impl Routing {
    fn open(records: Records, engine: Arc<dyn Engine>) -> Result<Routing, ShardError> {
        let store = &*records.store;
        Ok(Routing {
            queue: state::queue::RunQueue::load(store)?,
            lanes: Table::load(store, keys::LANES)?,
            controls: Table::load(store, keys::CONTROLS)?,
            channels: state::channels::Channels::load(store)?,
            neighbours: state::channels::Neighbours::default(),
            incarnations: Incarnations::read(store)?,
            programs: runs::programs::Programs::load(engine, store)?,
            records,
        })
    }

    /// Adds an encoded parcel to the channel to the latest known incarnation of another shard.
    fn add_to_channel(&mut self, target: ShardId, parcel: Bytes) {
        let incarnation = self.incarnations.of(target);
        self.channels
            .put(&mut *self.records.store, target, incarnation, parcel);
    }

    /// Queues a parcel from another shard.
    fn receive(&mut self, parcel: Parcel) {
        let records = &mut self.records;
        let seen = parcel.stamp().time;
        records.meta.hybrid = records.meta.hybrid.merge(seen, records.now_ms);
        records.mark_withdrawal(&parcel);
        self.push(Job::Parcel(parcel));
    }
}

/// The store, and the context of the entry and command being applied.
pub(crate) struct Records {
    pub(crate) identity: ShardIdentity,
    pub(crate) store: Box<dyn StateStore>,
    pub(crate) meta: Meta,
    pub(crate) limits: ShardLimits,
    /// The active semantics version (`vm::semantics`). Old behaviour remains under old versions, because replicas must
    /// compute the same state from old logs.
    pub(crate) semantics: Semantics,
    /// A lower bound for the creation time of the oldest message record, which lets most commands skip pruning.
    pub(crate) oldest_message_ms: u64,
    pub(crate) expiry: requests::NextExpiry,
    pub(crate) key_salts: Option<state::key_salts::KeySalts>,
    pub(crate) observed: bool,
    /// Whether turns record the spans of their programs.
    pub(crate) is_tracing: bool,
    /// Until this time, the leader must ask before it sends a new request.
    pub(crate) withholds_until_ms: u64,
    pub(crate) monitor: Option<Arc<dyn TurnMonitor>>,
    /// Events not yet taken, if event collection is enabled.
    pub(crate) events: Option<Vec<Event>>,
    pub(crate) now_ms: u64,
    pub(crate) entropy: [u8; 16],
    /// Whether the entropy is the seed of a test; see [`Shard::use_test_seeds`].
    pub(crate) has_test_seeds: bool,
    /// See [`Shard::mock_workers`].
    pub(crate) is_mocked_worker: fn(&transport::Address) -> bool,
    /// False in a fork, where history answers the requests for the results of keyed steps.
    pub(crate) stores_step_results: bool,
    /// Cached, because every `Http` request needs it and its block in the store may also hold a large program.
    pub(crate) webhook_secrets: query::WebhookSecrets,
    /// Whether no turn of the current entry, in any shard of the group, has a seed that reveals the entry's entropy.
    pub(crate) is_entropy_hidden: bool,
    pub(crate) budget: turns::budget::InstructionBudget,
    pub(crate) quotas: Table<Namespace, QuotaRecord>,
    pub(crate) index: state::index::Index,
    pub(crate) tables: tables::Tables,
    pub(crate) activity: state::activity::ActivityCounters,
    pub(crate) actions: Vec<Action>,
    /// Error replies that the current command owes to calls that will never be answered.
    pub(crate) error_replies: Vec<Message>,
    pub(crate) tracked: Option<TrackedRequest>,
    #[cfg(debug_assertions)]
    pub(crate) mutant: Option<Mutant>,
}

/// The gateway request whose progress the current command reports.
pub(crate) struct TrackedRequest {
    message: MessageId,
    instance: Option<Address>,
    progress: Progress,
    /// Whether a rejection can be returned to the request's sender.
    can_reject: bool,
    /// A rejection that occurred during delivery.
    rejection: Option<Rejection>,
    /// The id and the round of the request's cause, if its rounds are counted.
    round: Option<([u8; 16], u64)>,
}

/// A seeded bug, used to prove that the simulation detects it.
#[cfg(debug_assertions)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mutant {
    /// Accepts duplicate parcels.
    SkipChannelDedup,
    /// Accepts duplicate gateway requests.
    SkipGatewayDedup,
    /// Drops the jobs that a command leaves for later, in the run queue or in a lane.
    DropQueue,
    /// Mixes a replica-specific value into the entropy.
    ForeignEntropy(u8),
    /// Deletes parcels before they are acknowledged.
    AckEarly,
    /// Restores a backup without applying the log entries between its snapshot and its consistent cut.
    DropTail,
    /// Delivers a parcel within a group without counting it at the receiving end of its channel.
    LocalSkipsNumber,
    /// Delivers a parcel within a group without advancing the receiver's hybrid time.
    LocalSkipsHybridTime,
    /// Gives deliveries within a group a budget that depends on this reading of the node's clock.
    BudgetReadsClock(u64),
    /// Never runs the backlog of a group's last shard.
    BacklogStarvesShard,
    /// Applies a command for a shard that has left the group to the group's last shard.
    ParentAcceptsCommand,
    /// Reads a shard from a group that it has left.
    ParentAnswersRead,
    /// Opens a new group without waiting for the parent's local replica to hand its shards over.
    ChildOpensEarly,
    /// Starts a new group in term 0 instead of the term of its split.
    ChildStartsAtTermZero,
    /// Starts a new group's log again whenever it opens, which overwrites its vote.
    ChildLosesVote,
    /// Creates a new group's store on a replica that was no voter at the split.
    LearnerCreatesChild,
    /// Repeats a split of the store although the upper shards are gone, which creates the new group again.
    RemovedChildReturns,
    /// Makes a backup's cut only in the first shard of a group.
    CutCoversOneShard,
    /// Continues a backup although a group split between its view and its cut.
    BackupSpansSplit,
    /// Recovers a group without repeating the splits that its log lacks.
    RecoveredParentKeepsShards,
}

#[cfg(debug_assertions)]
impl Mutant {
    /// Returns the bug that [`Shard::mutate_all`] last seeded, for code outside a shard.
    #[must_use]
    pub fn seeded() -> Option<Mutant> {
        *every_shard()
    }

    /// Returns whether this is that bug.
    #[must_use]
    pub fn is_seeded(self) -> bool {
        Self::seeded() == Some(self)
    }
}

#[cfg(debug_assertions)]
fn every_shard() -> parking_lot::MutexGuard<'static, Option<Mutant>> {
    static EVERY_SHARD: parking_lot::Mutex<Option<Mutant>> = parking_lot::Mutex::new(None);
    EVERY_SHARD.lock()
}

impl Records {
    fn open(meta: Meta, store: Box<dyn StateStore>) -> Result<Records, ShardError> {
        let mut limits = query::limits(&*store)?;
        limits.turn.time_zones = query::time_zones(&*store)?;
        Ok(Records {
            identity: meta.identity,
            limits,
            semantics: query::semantics(&*store)?,
            oldest_message_ms: 0,
            tables: tables::Tables::load(&*store)?,
            expiry: requests::NextExpiry::default(),
            key_salts: state::key_salts::KeySalts::load(&*store)?,
            observed: false,
            is_tracing: query::is_tracing(&*store)?,
            withholds_until_ms: query::withholds_until_ms(&*store)?,
            monitor: None,
            events: None,
            now_ms: meta.time_ms,
            entropy: [0; 16],
            has_test_seeds: false,
            is_mocked_worker: |_| false,
            stores_step_results: true,
            webhook_secrets: query::webhook_secrets(&*store)?,
            is_entropy_hidden: false,
            budget: turns::budget::InstructionBudget::new(
                query::share(&*store)?,
                match store.get(&keys::POOL)? {
                    Some(bytes) => decode(&keys::POOL, &bytes)?,
                    None => (0, 0),
                },
            ),
            quotas: Table::load(&*store, keys::QUOTAS)?,
            index: state::index::Index::load(&*store)?,
            activity: state::activity::ActivityCounters::load(&*store)?,
            actions: Vec::new(),
            error_replies: Vec::new(),
            tracked: None,
            #[cfg(debug_assertions)]
            mutant: *every_shard(),
            meta,
            store,
        })
    }

    pub(crate) fn shard_of(&self, address: &Address) -> ShardId {
        crate::address::shard_of(address, self.identity.shard_count)
    }

    /// Returns whether this shard owns the address.
    pub(crate) fn is_home_of(&self, address: &Address) -> bool {
        self.shard_of(address) == self.identity.shard
    }

    /// Returns the texts of stored messages for the active semantics version.
    pub(crate) fn wording(&self) -> &'static dyn Wording {
        wording::of(self.semantics)
    }

    /// Advances and returns the hybrid time.
    pub(crate) fn tick(&mut self) -> HybridTime {
        self.meta.hybrid = self.meta.hybrid.tick(self.now_ms);
        self.meta.hybrid
    }

    fn set_progress(&mut self, message: MessageId, progress: impl FnOnce() -> Progress) {
        if let Some(tracked) = &mut self.tracked
            && tracked.message == message
        {
            tracked.progress = progress();
        }
    }

    fn set_progress_at(&mut self, message: MessageId, instance: &Address, progress: Progress) {
        if let Some(tracked) = &mut self.tracked
            && tracked.message == message
        {
            tracked.instance = Some(instance.clone());
            tracked.progress = progress;
        }
    }

    #[cfg(debug_assertions)]
    pub(crate) fn is_mutant(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }
}

impl Shard {
    /// Opens a shard with the script engine. An empty store gives an empty shard.
    ///
    /// A store from an earlier incarnation than `identity` is opened unchanged, and [`Shard::awaits_incarnation`] returns
    /// true.
    ///
    /// # Errors
    ///
    /// Fails if the store fails, a record is corrupt, or the store belongs to another shard.
    pub fn open(identity: ShardIdentity, store: Box<dyn StateStore>) -> Result<Shard, ShardError> {
        Shard::open_with(identity, store, Arc::new(ScriptEngine))
    }

    /// Like [`Shard::open`], with a custom engine.
    ///
    /// # Errors
    ///
    /// See [`Shard::open`].
    pub fn open_with(
        identity: ShardIdentity,
        store: Box<dyn StateStore>,
        engine: Arc<dyn Engine>,
    ) -> Result<Shard, ShardError> {
        let meta = match store.get(&[keys::META])? {
            Some(bytes) => decode(&[keys::META], &bytes)?,
            // Every log starts in the first incarnation, regardless of the current one.
            None => Meta::new(ShardIdentity {
                incarnation: state::incarnations::FIRST,
                ..identity
            }),
        };
        let in_incarnation = |incarnation: Incarnation| ShardIdentity {
            incarnation,
            ..meta.identity
        };
        if in_incarnation(identity.incarnation) != identity {
            return Err(ShardError::Identity {
                found: Box::new(meta.identity),
                expected: Box::new(identity),
            });
        }
        let awaited = identity.incarnation;
        let (gateways, last_cut) = (
            requests::RequestWindows::load(&*store)?,
            query::last_cut(&*store)?,
        );
        let agreement = Agreement::read(&*store)?;
        let records = Records::open(meta, store)?;
        Ok(Shard {
            workers: Workers::open(Routing::open(records, engine)?)?,
            gateways,
            agreement,
            last_cut,
            awaited,
        })
    }

    /// Enables or disables the actions that report turns and ends of runs. They are costly and only a leader needs
    /// them. Other actions are always produced.
    pub fn observe(&mut self, observed: bool) {
        self.workers.routing.records.observed = observed;
    }

    /// Sets the observer of all script code that the shard runs.
    pub fn set_monitor(&mut self, monitor: Arc<dyn TurnMonitor>) {
        self.workers.routing.records.monitor = Some(monitor);
    }

    /// Derives turn seeds alike under all semantics versions, so that a seeded test always draws the same numbers. Such
    /// seeds reveal the entropy, so a replica must never call this.
    pub fn use_test_seeds(&mut self) {
        self.workers.routing.records.has_test_seeds = true;
    }

    /// Selects the addresses at which a sandbox's service stands in for a worker, and so accepts values beyond JSON.
    /// A replica must never call this.
    pub fn mock_workers(&mut self, is_mocked: fn(&transport::Address) -> bool) {
        self.workers.routing.records.is_mocked_worker = is_mocked;
    }

    /// Makes a sandbox's service receive the requests for the results of keyed steps. A replica must never call this.
    pub fn mock_step_results(&mut self) {
        self.workers.routing.records.stores_step_results = false;
    }

    /// Dates a run's last input and the setting of its timers back, so that a run that a sandbox has restored becomes
    /// idle when the original would. The next entry stores the change. A replica must never call this.
    ///
    /// # Errors
    /// Fails if the instance cannot be read.
    pub fn backdate(
        &mut self,
        instance: &transport::Address,
        input_ms: u64,
        timers_ms: u64,
    ) -> Result<(), ShardError> {
        self.workers.backdate(instance, input_ms, timers_ms)
    }

    /// Sets the memory budget for decoded instances, from the next entry on. It affects only speed.
    pub fn set_cache_budget(&mut self, bytes_max: usize) {
        self.workers.cache_bytes_max = bytes_max;
    }

    /// Evicts the instances that exceed the budget at `now_ms`. Call it between entries if the shard may receive none.
    pub fn trim_cache(&mut self, now_ms: u64) {
        let workers = &mut self.workers;
        workers.cache.evict(workers.cache_bytes_max, now_ms);
    }

    /// Returns a running instance's program and a copy of its run, which it caches. It changes no state. Call it between
    /// entries.
    ///
    /// # Errors
    ///
    /// If the instance cannot be read.
    pub fn running(
        &mut self,
        address: &Address,
    ) -> Result<Option<(crate::ProgramId, vm::Worker)>, ShardError> {
        let workers = &mut self.workers;
        let Some((handle, mut instance)) = workers.take(address)? else {
            return Ok(None);
        };
        let loaded = match instance.record.status {
            crate::record::InstanceStatus::Running => workers.routing.load_run(&mut instance),
            _ => Ok(()),
        };
        let copy = (instance.view().worker()).map(|worker| (instance.record.program, worker));
        workers.cache.put(handle, instance);
        loaded.map(|()| copy)
    }

    /// Returns the approximate memory used by decoded instances, in bytes.
    #[must_use]
    pub fn cache_bytes(&self) -> usize {
        self.workers.cache.bytes()
    }

    /// Seeds a bug in every shard that this process opens from now on, for tests that do not open shards themselves.
    #[cfg(debug_assertions)]
    pub fn mutate_all(mutant: Option<Mutant>) {
        *every_shard() = mutant;
    }

    /// Seeds a bug.
    #[cfg(debug_assertions)]
    pub fn mutate(&mut self, mutant: Option<Mutant>) {
        self.workers.routing.records.mutant = mutant;
    }

    /// Derives the actions that a new leader must perform from the state, so that none of an earlier leader's are
    /// needed.
    pub fn rebuild_actions(&self) -> Result<Vec<Action>, ShardError> {
        let mut actions = Vec::new();
        if self.agreement.is_stopped() || self.awaits_incarnation() {
            return Ok(actions);
        }
        let (routing, store) = (&self.workers.routing, self.store());
        actions.extend(
            routing
                .incarnations
                .pending
                .keys()
                .map(|shard| Action::Handshake(*shard)),
        );
        for ((target, incarnation), first) in routing.channels.outstanding(&routing.incarnations) {
            let batch: Option<ChannelBatch> =
                query::channel(store, target, incarnation, first, CHANNEL_BATCH_BYTES)?;
            actions.extend(batch.map(Action::Send));
        }
        actions.extend(self.workers.services.outstanding());
        actions.extend(self.workers.dispatchers.outstanding(&routing.records)?);
        // Use the cached lower bound, not the stored timers: only timers due before that bound notify the leader.
        if let Some(at_ms) = self.workers.timers.earliest_ms() {
            actions.push(Action::Timer { at_ms });
        }
        if routing.has_runnable_jobs() {
            actions.push(Action::Continue);
        }
        Ok(actions)
    }

    /// Returns the state hash, which is equal on all replicas that applied the same entries.
    #[must_use]
    pub fn state_hash(&self) -> StateHash {
        let (routing, records) = (&self.workers.routing, &self.workers.routing.records);
        let mut hasher = blake3::Hasher::new();
        hasher.update(&keys::encode_record(&records.meta));
        hasher.update(&keys::encode_record(&records.limits));
        hasher.update(&keys::encode_record(&self.agreement));
        hasher.update(&keys::encode_record(&routing.incarnations));
        if self.last_cut > 0 {
            hasher.update(&keys::encode_record(&self.last_cut));
        }
        if records.semantics > vm::semantics::OLDEST {
            hasher.update(&keys::encode_record(&records.semantics));
        }
        if let Some(share) = records.budget.share {
            hasher.update(&keys::encode_record(&(share, records.budget.pool())));
        }
        if records.is_tracing {
            hasher.update(&keys::TRACING);
        }
        if records.withholds_until_ms > 0 {
            hasher.update(&records.withholds_until_ms.to_le_bytes());
        }
        if let Some(release) = &records.limits.turn.time_zones {
            hasher.update(release.version().as_bytes());
        }
        routing.lanes.hash(&mut hasher);
        routing.controls.hash(&mut hasher);
        records.quotas.hash(&mut hasher);
        routing.channels.hash(&mut hasher);
        routing.programs.hash(&mut hasher);
        self.workers.services.hash(&mut hasher);
        self.workers.dispatchers.hash(&mut hasher);
        for job in routing.queue.jobs() {
            hasher.update(&keys::encode_record(job));
        }
        StateHash(*hasher.finalize().as_bytes())
    }

    /// Checks the invariants of the channels, the dispatchers and the cached runs. Call it between entries.
    ///
    /// # Errors
    ///
    /// Returns the first invariant that does not hold.
    pub fn validate(&self) -> Result<(), Violation> {
        let workers = &self.workers;
        require!(
            workers.routing.neighbours.parcels.is_empty(),
            "parcels within a group must be delivered by the command that sends them"
        );
        workers.routing.channels.validate(self.store())?;
        workers.dispatchers.validate(self.store())?;
        commands::stream::validate(self.store())?;
        workers.cache.validate()
    }

    /// Returns the instructions charged to the last command.
    #[must_use]
    pub fn spent(&self) -> u64 {
        self.workers.routing.records.budget.spent()
    }

    /// Returns the shard's identity.
    #[must_use]
    pub fn identity(&self) -> &ShardIdentity {
        &self.workers.routing.records.identity
    }

    /// Returns the active limits.
    #[must_use]
    pub fn limits(&self) -> &ShardLimits {
        &self.workers.routing.records.limits
    }

    /// Returns the active semantics version.
    #[must_use]
    pub fn semantics(&self) -> Semantics {
        self.workers.routing.records.semantics
    }

    /// Returns the result of the last comparison of the replicas' state hashes.
    #[must_use]
    pub fn agreement(&self) -> &Agreement {
        &self.agreement
    }

    /// Returns the shard time of the last entry, in milliseconds.
    #[must_use]
    pub fn time_ms(&self) -> u64 {
        self.workers.routing.records.meta.time_ms
    }

    /// Returns the store, so that the raft adapter can write its own keys and commit changes.
    pub fn store_mut(&mut self) -> &mut dyn StateStore {
        &mut *self.workers.routing.records.store
    }

    /// Returns the store for reading.
    #[must_use]
    pub fn store(&self) -> &dyn StateStore {
        &*self.workers.routing.records.store
    }

    /// Releases the store, so that a snapshot can be installed before the shard is reopened.
    #[must_use]
    pub fn into_store(self) -> Box<dyn StateStore> {
        self.workers.routing.records.store
    }
}

fn scan_all(store: &dyn StateRead, family: u8) -> Result<Vec<Pair>, StoreError> {
    scan_range(store, vec![family], &[family + 1])
}

/// Reads all pairs of a range, in pages.
fn scan_range(
    store: &dyn StateRead,
    mut from: Vec<u8>,
    until: &[u8],
) -> Result<Vec<Pair>, StoreError> {
    const PAGE: usize = 1000;
    let mut pairs: Vec<Pair> = Vec::new();
    loop {
        let page = store.scan(&from, Some(until), PAGE)?;
        let last = page.len() < PAGE;
        pairs.extend(page);
        match pairs.last() {
            Some((key, _)) if !last => from = successor(key),
            _ => return Ok(pairs),
        }
    }
}
