//! The public interface of the sandbox: deploy programs, start instances, inject messages and advance time.
//!
//! All work that is due at one virtual time completes before the clock advances.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use cluster::command::{Activate, Command, Install};
use cluster::dispatch::{Dispatch, RequestEvent, ServiceReport};
use cluster::engine::Engine;
use cluster::engine::script::ScriptEngine;
use cluster::limits::ShardLimits;
use cluster::message::{ChildCall, Spawn};
use cluster::store::memory::{FlushMode, MemoryStores};
use cluster::store::{GroupId, StateRead, StoreProvider};
use cluster::{Body, Message, Outcome, Parcel, ProgramId, Shard, ShardError, ShardIdentity};
use transport::{Address, ClusterId, Incarnation, MessageId, Namespace, ShardId};
use vm::{CallId, Data, Program};

use crate::event::Log;
use crate::{Event, ExternalServices, InjectedMessage, SandboxError, Settings};

/// The links between a child and its parent.
pub(crate) struct Links {
    /// The recipient of what the child sends to `outbox`.
    pub(crate) outbox: Option<Address>,
    /// The instance that is notified of its end.
    pub(crate) parent: Option<Address>,
    /// The call with which that instance awaits the result.
    pub(crate) call: Option<CallId>,
}

/// The only shard of the sandbox.
pub(crate) const SHARD: ShardIdentity = ShardIdentity {
    cluster: ClusterId([0; 16]),
    shard: ShardId(0),
    incarnation: Incarnation(1),
    shard_count: 1,
};

/// An in-memory shard on a virtual clock.
pub struct Sandbox<O> {
    pub(crate) shard: Shard,
    /// [`SHARD`], in a later incarnation after a restore.
    pub(crate) identity: ShardIdentity,
    pub(crate) services: O,
    pub(crate) settings: Settings,
    pub(crate) entropy: [u8; 16],
    /// Index of the last log entry applied to the shard.
    pub(crate) index: u64,
    /// Number of messages and spawn requests injected so far. Also the sequence number of the latest one.
    pub(crate) injected: u64,
    /// Virtual milliseconds since the start.
    pub(crate) clock_ms: u64,
    /// Shard time at which the next timer is due, in milliseconds.
    pub(crate) timer_ms: Option<u64>,
    pub(crate) installed: BTreeSet<ProgramId>,
    /// Requests not yet passed to the external services.
    pub(crate) pending_requests: VecDeque<Dispatch>,
    /// Service requests without a response, each with its attempt number and its timeout in shard time (ms).
    pub(crate) open_requests: BTreeMap<MessageId, (u32, u64)>,
    /// Whether the shard has queued work that can run immediately.
    pub(crate) has_queued_work: bool,
    /// Turns since the last input or clock change.
    pub(crate) turns: u64,
    pub(crate) log: Log,
    /// The instructions of all turns.
    pub(crate) instructions: u64,
    /// The spans that have ended, if tracing is on.
    pub(crate) spans: Vec<cluster::action::SpanBatch>,
    /// Whether the invariants are checked after every entry.
    pub(crate) validate_state: bool,
}

impl<O: ExternalServices> Sandbox<O> {
    /// Creates a sandbox without programs.
    pub fn empty(settings: Settings, services: O) -> Result<Sandbox<O>, SandboxError> {
        Sandbox::with_engine(settings, services, Arc::new(ScriptEngine))
    }

    pub(crate) fn with_engine(
        settings: Settings,
        services: O,
        engine: Arc<dyn Engine>,
    ) -> Result<Sandbox<O>, SandboxError> {
        let store = MemoryStores::new(FlushMode::EveryUnits(1)).open(GroupId(1));
        let mut shard = Shard::open_with(SHARD, store.map_err(ShardError::from)?, engine)?;
        shard.observe(true);
        shard.collect_events();
        shard.mock_workers(|to| to.key().is_some());
        shard.use_test_seeds();
        shard.read_foreign_rows(settings.foreign_rows.clone());
        let limits = ShardLimits {
            turn: settings.limits.clone(),
            chain_hops: settings.chain_hops,
            ..ShardLimits::default()
        };
        let seed = blake3::derive_key("troupe sandbox 1", &settings.seed.to_le_bytes());
        let mut entropy = [0; 16];
        entropy.copy_from_slice(&seed[..16]);
        let mut sandbox = Sandbox {
            shard,
            identity: SHARD,
            services,
            settings,
            entropy,
            index: 0,
            injected: 0,
            clock_ms: 0,
            timer_ms: None,
            installed: BTreeSet::new(),
            pending_requests: VecDeque::new(),
            open_requests: BTreeMap::new(),
            has_queued_work: false,
            turns: 0,
            log: Log::default(),
            instructions: 0,
            spans: Vec::new(),
            validate_state: false,
        };
        sandbox.apply_entry(vec![
            Command::SetSemantics(sandbox.settings.semantics),
            Command::Configure(Box::new(limits)),
        ])?;
        Ok(sandbox)
    }

    /// Installs a program and routes the given worker names to it. Any of these workers that is a daemon starts.
    /// Follow-up work runs with the next input or when time advances.
    pub fn deploy(&mut self, program: &Program, names: &[&str]) -> Result<(), SandboxError> {
        let id = ProgramId(program.hash().0);
        if self.installed.insert(id) {
            self.install(program.cached_encoding())?;
        }
        let names = names.iter().map(|name| ((*name).to_owned(), id));
        let activate = Activate {
            namespace: Namespace::default(),
            version: self.index + 1,
            names: names.collect(),
            removed: Vec::new(),
        };
        self.apply_entry(vec![Command::Activate(activate)])
            .map(drop)
    }

    /// Installs an encoded program.
    pub(crate) fn install(&mut self, program: Bytes) -> Result<ProgramId, SandboxError> {
        let id = ProgramId(*blake3::hash(&program).as_bytes());
        self.apply_entry(vec![Command::Install(Install { program })])?;
        Ok(id)
    }

    /// Starts an instance of a deployed program, even if its name is not routed to that program.
    ///
    /// # Errors
    /// Fails if the config is too large.
    pub fn start(
        &mut self,
        program: &Program,
        instance: &Address,
        config: Data,
    ) -> Result<(), SandboxError> {
        self.start_in(ProgramId(program.hash().0), instance, config)
    }

    /// Starts an instance as the child of another.
    pub(crate) fn start_linked(
        &mut self,
        program: &Program,
        instance: &Address,
        config: Data,
        links: Links,
    ) -> Result<(), SandboxError> {
        let spawn = Spawn {
            outbox: links.outbox,
            watcher: links.parent,
            ..self.spawn(ProgramId(program.hash().0), instance, config)
        };
        self.deliver(&match links.call {
            Some(call) => Parcel::Call(ChildCall { spawn, call }),
            None => Parcel::Spawn(spawn),
        })
    }

    /// See [`Shard::backdate`].
    pub(crate) fn backdate(
        &mut self,
        instance: &Address,
        input_ms: u64,
        timers_ms: u64,
    ) -> Result<(), SandboxError> {
        self.shard.backdate(instance, input_ms, timers_ms)?;
        self.apply_entry(Vec::new()).map(drop)
    }

    pub(crate) fn start_in(
        &mut self,
        program: ProgramId,
        instance: &Address,
        config: Data,
    ) -> Result<(), SandboxError> {
        let spawn = self.spawn(program, instance, config);
        self.deliver(&Parcel::Spawn(spawn))
    }

    fn spawn(&mut self, program: ProgramId, instance: &Address, config: Data) -> Spawn {
        Spawn {
            stamp: self.next_stamp(),
            child: instance.clone(),
            program,
            worker: instance.name().to_owned(),
            config: match config {
                Data::Undefined => Body::default(),
                config => Body::from_data(config),
            },
            outbox: None,
            watcher: None,
            hops: 0,
        }
    }

    /// Sends a message to an instance or a worker name, then runs all work that is due.
    ///
    /// # Errors
    /// Fails if the workers exceed the turn limit.
    pub fn inject(&mut self, input: InjectedMessage) -> Result<(), SandboxError> {
        let message = Message {
            stamp: self.next_stamp(),
            from: input.from,
            to: input.to,
            program: None,
            hops: 0,
            body: Body::from_data(input.body),
            intent: input.intent,
        };
        self.turns = 0;
        self.deliver(&Parcel::Message(message))?;
        self.settle()
    }

    /// Delivers a service's report on a request that [`ExternalServices::request`] left open. Returns `false` if the
    /// request is no longer awaited.
    ///
    /// # Errors
    /// Fails if the workers exceed the turn limit.
    pub fn report(
        &mut self,
        request: MessageId,
        report: RequestEvent,
    ) -> Result<bool, SandboxError> {
        self.turns = 0;
        self.open_requests.remove(&request);
        let outcomes = self.apply_entry(vec![Command::ServiceReport(ServiceReport {
            request,
            event: report,
        })])?;
        self.settle()?;
        Ok(outcomes.contains(&Outcome::Wanted(true)))
    }

    /// Advances the clock to `to_ms` virtual milliseconds after the start, firing timers in order.
    ///
    /// # Errors
    /// Fails if the workers exceed the turn limit.
    pub fn advance(&mut self, to_ms: u64) -> Result<(), SandboxError> {
        self.settle()?;
        while let Some(due_ms) = self.next_due_ms().filter(|due_ms| *due_ms <= to_ms) {
            self.set_clock(due_ms);
            self.fire_timers()?;
            self.settle()?;
        }
        self.set_clock(to_ms);
        Ok(())
    }

    /// Returns when the next timer or request timeout is due, in virtual milliseconds from the start.
    pub fn next_due_ms(&self) -> Option<u64> {
        let deadlines = self.open_requests.values().map(|(_, due_ms)| *due_ms);
        let due_ms = deadlines.chain(self.timer_ms).min()?;
        let due_ms = due_ms.saturating_sub(self.settings.now_ms);
        Some(due_ms.max(self.clock_ms))
    }

    /// Returns the events since the last call.
    pub fn take_events(&mut self) -> Vec<Event> {
        self.log.take()
    }

    /// Returns the state of the shard, for use with `cluster::query`.
    pub fn state(&self) -> &dyn StateRead {
        self.shard.store()
    }

    /// Returns the external services.
    pub fn services(&self) -> &O {
        &self.services
    }

    /// Returns the external services mutably.
    pub fn services_mut(&mut self) -> &mut O {
        &mut self.services
    }
}
