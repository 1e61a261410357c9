//! The sandbox for its users: deploys, starts, inputs, time, events, state.
//!
//! Before it: `run`, tests, whoever plays the world around workers. After it: `leader`, which brings it into the shard.
//! Guarantees: what follows at one moment has happened before the next one.
//! Leaves to others: what a step does (the shard), what services say (`outside`).

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use cluster::command::{Activate, Command, Install};
use cluster::dispatch::{Dispatch, Heard, Word};
use cluster::engine::Engine;
use cluster::engine::script::ScriptEngine;
use cluster::limits::ShardLimits;
use cluster::message::Spawn;
use cluster::store::memory::{FlushMode, MemoryStores};
use cluster::store::{GroupId, StateRead, StoreProvider};
use cluster::{Body, Message, Outcome, Parcel, ProgramId, Shard, ShardError, ShardIdentity};
use transport::{Address, ClusterId, Incarnation, MessageId, Namespace, ShardId};
use vm::{Data, Program};

use crate::event::Log;
use crate::{Event, Given, Outside, SandboxError, Settings};

/// The only shard of the sandbox.
pub(crate) const SHARD: ShardIdentity = ShardIdentity {
    cluster: ClusterId([0; 16]),
    shard: ShardId(0),
    incarnation: Incarnation(1),
    shard_count: 1,
};

/// A shard in memory with its driver.
pub struct Sandbox<O> {
    pub(crate) shard: Shard,
    pub(crate) outside: O,
    pub(crate) settings: Settings,
    pub(crate) entropy: [u8; 16],
    /// Entries so far.
    pub(crate) index: u64,
    /// Parcels from elsewhere so far.
    pub(crate) given: u64,
    /// Virtual milliseconds since the start.
    pub(crate) clock_ms: u64,
    /// When the shard wants to be woken, in milliseconds of shard time.
    pub(crate) timer_ms: Option<u64>,
    installed: BTreeSet<ProgramId>,
    /// Requests that the outside has not seen.
    pub(crate) asks: VecDeque<Dispatch>,
    /// Requests without a word: the attempt, and when it is over, in milliseconds of shard time.
    pub(crate) silent: BTreeMap<MessageId, (u32, u64)>,
    /// Whether the shard has more to do at once.
    pub(crate) goes_on: bool,
    /// Turns since the last input, or at this moment.
    pub(crate) turns: u64,
    pub(crate) log: Log,
}

impl<O: Outside> Sandbox<O> {
    /// A sandbox without programs.
    ///
    /// # Errors
    /// The store's.
    pub fn empty(settings: Settings, outside: O) -> Result<Sandbox<O>, SandboxError> {
        Sandbox::with_engine(settings, outside, Arc::new(ScriptEngine))
    }

    pub(crate) fn with_engine(
        settings: Settings,
        outside: O,
        engine: Arc<dyn Engine>,
    ) -> Result<Sandbox<O>, SandboxError> {
        let store = MemoryStores::new(FlushMode::EveryUnits(1)).open(GroupId(1));
        let mut shard = Shard::open_with(SHARD, store.map_err(ShardError::from)?, engine)?;
        shard.observe(true);
        shard.keep_events();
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
            outside,
            settings,
            entropy,
            index: 0,
            given: 0,
            clock_ms: 0,
            timer_ms: None,
            installed: BTreeSet::new(),
            asks: VecDeque::new(),
            silent: BTreeMap::new(),
            goes_on: false,
            turns: 0,
            log: Log::default(),
        };
        sandbox.enter(vec![
            Command::Follow(sandbox.settings.semantics),
            Command::Configure(Box::new(limits)),
        ])?;
        Ok(sandbox)
    }

    /// Holds a program, and gives it the names of some of its workers: daemons among them begin. What they do besides
    /// follows with the next input or as time passes.
    ///
    /// # Errors
    /// A name that the program does not export.
    pub fn deploy(&mut self, program: &Program, names: &[&str]) -> Result<(), SandboxError> {
        let id = ProgramId(program.hash().0);
        if self.installed.insert(id) {
            self.install(program.encode().into())?;
        }
        let names = names.iter().map(|name| ((*name).to_owned(), id));
        let activate = Activate {
            namespace: Namespace::default(),
            version: self.index + 1,
            names: names.collect(),
            removed: Vec::new(),
        };
        self.enter(vec![Command::Activate(activate)]).map(drop)
    }

    /// Holds a program of the engine.
    pub(crate) fn install(&mut self, program: Bytes) -> Result<ProgramId, SandboxError> {
        let id = ProgramId(*blake3::hash(&program).as_bytes());
        self.enter(vec![Command::Install(Install { program })])?;
        Ok(id)
    }

    /// Starts an instance of a program that was deployed, whether or not its name is served.
    ///
    /// # Errors
    /// A config that is too large.
    pub fn start(
        &mut self,
        program: &Program,
        instance: &Address,
        config: Data,
    ) -> Result<(), SandboxError> {
        self.start_in(ProgramId(program.hash().0), instance, config)
    }

    /// The same with somebody else who gets what it puts out.
    pub(crate) fn start_for(
        &mut self,
        program: &Program,
        instance: &Address,
        outbox: Option<Address>,
    ) -> Result<(), SandboxError> {
        let id = ProgramId(program.hash().0);
        let spawn = self.spawn(id, instance, Data::Undefined);
        self.deliver(&Parcel::Spawn(Spawn { outbox, ..spawn }))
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

    /// Gives something to an instance or a name; then all that follows at this moment happens.
    ///
    /// # Errors
    /// Workers that go on without end.
    pub fn give(&mut self, given: Given) -> Result<(), SandboxError> {
        let message = Message {
            stamp: self.next_stamp(),
            from: given.from,
            to: given.to,
            program: None,
            hops: 0,
            body: Body::from_data(given.body),
            intent: given.intent,
        };
        self.turns = 0;
        self.deliver(&Parcel::Message(message))?;
        self.settle()
    }

    /// Lets a service say something to a request that [`Outside::ask`] left open. False where nobody waits for it.
    ///
    /// # Errors
    /// Workers that go on without end.
    pub fn hear(&mut self, request: MessageId, word: Word) -> Result<bool, SandboxError> {
        self.turns = 0;
        self.silent.remove(&request);
        let outcomes = self.enter(vec![Command::Heard(Heard { request, word })])?;
        self.settle()?;
        Ok(outcomes.contains(&Outcome::Wanted(true)))
    }

    /// Lets time pass to a moment, in virtual milliseconds from the start; timers fire in order.
    ///
    /// # Errors
    /// Workers that go on without end.
    pub fn advance(&mut self, to_ms: u64) -> Result<(), SandboxError> {
        self.settle()?;
        while let Some(due_ms) = self.next_due_ms().filter(|due_ms| *due_ms <= to_ms) {
            self.pass_to(due_ms);
            self.ring()?;
            self.settle()?;
        }
        self.pass_to(to_ms);
        Ok(())
    }

    /// When something may happen next by itself, in virtual milliseconds from the start.
    pub fn next_due_ms(&self) -> Option<u64> {
        let silences = self.silent.values().map(|(_, due_ms)| *due_ms);
        let due_ms = silences.chain(self.timer_ms).min()?;
        let due_ms = due_ms.saturating_sub(self.settings.now_ms);
        Some(due_ms.max(self.clock_ms))
    }

    /// What happened since the last call.
    pub fn take_events(&mut self) -> Vec<Event> {
        self.log.take()
    }

    /// The state of the shard: every query of `cluster::query` works on it.
    pub fn state(&self) -> &dyn StateRead {
        self.shard.store()
    }

    /// Who plays the services.
    pub fn outside(&self) -> &O {
        &self.outside
    }

    /// The same, to be changed.
    pub fn outside_mut(&mut self) -> &mut O {
        &mut self.outside
    }
}
