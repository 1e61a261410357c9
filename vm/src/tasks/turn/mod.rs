//! Runs the turns of async and class workers.
//!
//! A turn delivers its input, and then alternates between the job queue and the [`Scheduler`] until neither has work.
//! It works on copies of the table and of the nodes that it writes, so a trap leaves the run unchanged.

mod bugs;
mod calls;
mod cancellation;
mod causes;
mod changes;
mod continuations;
mod errors;
mod handler_ends;
mod handlers;
mod host;
mod keys;
mod leftovers;
mod messages;
mod methods;
mod module_timers;
mod operations;
mod operator;
mod options;
mod pruning;
mod randomness;
mod reach;
mod recalls;
mod replies;
mod requests;
mod sagas;
mod scheduler;
mod searches;
mod spans;
mod states;
mod storage;
mod stored;
mod streams;
mod timers;
mod tracer;
mod tree_commands;
mod tries;
mod values;
mod waits;
mod withdrawals;
mod workflows;
mod writes;

pub(super) use handlers::RUN;

use std::cell::RefCell;
use std::mem;
use std::sync::Arc;

use crate::commands::instruction::{ClassOptions, Instruction};
use crate::program::{Program, WorkerDefinition};
use crate::protocol::{
    Cause, Effect, End, Input, Note, Notes, Outcome, Phase, RunCore, Turn, TurnContext, Unresolved,
    Used, without_effects,
};
use crate::spans::Recorder;
use crate::tasks::table::{Caller, ScopeIndex};
use crate::tasks::{Kind, Table, Tasks};
use js::data::Data;
use js::data::value::{HeapId, Value};
use js::error::{ScriptError, Trap};
use js::image::{Flags, Image, Intrinsic};
use js::limits::Limits;
use js::machine::Machine;
use js::machine::host::Host;
use js::stored::messages::Corruption;

use bugs::OnBug;
use continuations::Backlog;
use host::TaskHost;
use scheduler::Scheduler;
use states::Inheritance;
use withdrawals::{Withdrawable, Withdrawal};

pub(crate) use stored::{is_hashed_header, is_key_header};
pub(crate) use tracer::Tracer;

/// The size of an image whose collection is covered by the fixed cost of a turn.
const FREE_COLLECTED_BYTES: u64 = 64 << 10;
const COLLECTED_BYTES_PER_INSTRUCTION: u64 = 4;
/// The shortest wait before which a run's garbage is worth collecting.
const IDLE_MS_MIN: u64 = 10_000;

/// The parts of a turn that do not change.
#[derive(Clone, Copy)]
struct Setting<'a> {
    program: &'a Program,
    definition: &'a WorkerDefinition,
    class: Option<&'a ClassOptions>,
    core: &'a RunCore,
    /// The heap and table before the turn. `None` in the turn that starts the function or class.
    tasks: Option<&'a Tasks>,
    context: &'a TurnContext<'a>,
    observers: Observers<'a>,
}

/// The recorders that watch a turn. They never affect it.
#[derive(Clone, Copy, Default)]
pub(crate) struct Observers<'a> {
    pub(crate) tracer: Option<&'a RefCell<Tracer>>,
    pub(crate) spans: Option<&'a RefCell<Recorder>>,
}

impl Setting<'_> {
    fn is_workflow(&self) -> bool {
        self.program.is_workflow(self.definition)
    }
}

impl Observers<'_> {
    fn note_rollback(self) {
        if let Some(spans) = self.spans {
            spans.borrow_mut().is_undone = true;
        }
    }
}

/// The changes of a turn outside the heap.
struct Changes {
    table: Table,
    /// The indexes of the stored scopes, and of those that this turn has created.
    scopes: RefCell<[ScopeIndex; 2]>,
    root: HeapId,
    spawns: u64,
    timers: u64,
    calls: u64,
    sends: u64,
    /// The part of `sends` from before the current job.
    earlier_sends: u64,
    effects: Vec<Effect>,
    /// The labels of requests and children, by the position of their effect.
    labels: smallvec::SmallVec<[(usize, requests::Label); 1]>,
    notes: Notes,
    /// The cause of the turn of an async function, unless it is that of the run.
    cause: Option<Cause>,
    /// `new_handler`, until it has a key space.
    handler_without_space: Option<HeapId>,
    /// Whether a step has begun a backoff, or has ended after one.
    has_new_retries: bool,
    /// Whether the runtime has been told that the undos of a cancellation cannot continue.
    has_reported_stuck: bool,
    renewals: Option<Arc<Vec<crate::protocol::Renewal>>>,
    draws: Option<Box<randomness::Draws>>,
    /// Whether records of the ledger may have become unnecessary.
    must_prune: bool,
    on_bug: OnBug,
    /// The error for which the runtime has asked to undo the turn and suspend the run.
    bug: Option<Box<ScriptError>>,
    /// The error with which a method has ended. It is no longer on its way to a handler.
    answered_error: Option<HeapId>,
    /// The run's unresolved side effects, if the turn has changed them.
    unresolved: Option<Vec<Unresolved>>,
    /// The states of the previous run that this one has not taken yet.
    inheritance: Option<Box<Inheritance>>,
    /// The promises of waits whose listeners have changed since `update_waits`.
    changed_waits: Vec<HeapId>,
    /// The promises that this turn has rejected before they had a listener.
    rejected: Vec<HeapId>,
    /// Those among them that only report the error of a method without a caller. The run does not keep them.
    method_failures: Vec<HeapId>,
    /// The number of suspended calls at the start of the table's list that are from earlier turns.
    earlier_calls: usize,
    /// Whether that list has an async generator, if known.
    has_generator: Option<bool>,
    /// The number of sagas that are running their undos. Entering any scope asks for it, so it must not need a search.
    undoing_sagas: usize,
    /// The scope of the handler that this turn's message has started.
    new_handler: Option<HeapId>,
    has_finished_handler: bool,
    /// Whether the runtime has been asked to wake the run for the timers of its modules.
    has_planned_wake: bool,
    methods: methods::MethodChanges,
    /// The work of the collector. It counts towards the worker's share, but not towards the limit of the turn.
    collector_instructions: u64,
    /// Whether a restart cannot repeat this turn with another result.
    is_input_final: bool,
    is_killed: bool,
    /// Set if the turn can be divided.
    backlog: Option<Backlog>,
    withdrawable: Withdrawable,
    /// The promise of the call whose reply has begun this turn.
    replied_call: Option<HeapId>,
}

impl Changes {
    #[inline]
    fn of(core: &RunCore, tasks: Option<&Tasks>) -> Changes {
        let table = tasks.and_then(|tasks| tasks.table.as_deref());
        Changes {
            table: table.cloned().unwrap_or_default(),
            scopes: RefCell::new([
                table
                    .map(|table| table.scopes.0.clone())
                    .unwrap_or_default(),
                ScopeIndex::default(),
            ]),
            root: tasks.map_or(Intrinsic::ObjectPrototype.id(), |tasks| tasks.root),
            spawns: core.spawns,
            timers: core.timers,
            calls: core.calls,
            sends: 0,
            earlier_sends: 0,
            effects: Vec::new(),
            labels: Default::default(),
            notes: Notes::new(),
            cause: None,
            handler_without_space: None,
            has_new_retries: false,
            has_reported_stuck: false,
            renewals: core.renewals.clone(),
            draws: None,
            must_prune: false,
            on_bug: OnBug::Throw,
            bug: None,
            answered_error: None,
            unresolved: None,
            inheritance: None,
            changed_waits: Vec::new(),
            rejected: Vec::new(),
            method_failures: Vec::new(),
            earlier_calls: table.map_or(0, |table| table.suspended.len()),
            has_generator: None,
            undoing_sagas: table.map_or(0, Table::undoing_sagas),
            new_handler: None,
            has_finished_handler: false,
            has_planned_wake: false,
            methods: Default::default(),
            collector_instructions: 0,
            is_input_final: false,
            is_killed: false,
            backlog: None,
            withdrawable: Withdrawable::No,
            replied_call: None,
        }
    }

    /// Notes how the turn treats its input. Returns its limits, if they are not those of its context.
    #[inline]
    fn prepare(&mut self, setting: &Setting<'_>, input: &Input, on_bug: OnBug) -> Option<Limits> {
        self.on_bug = on_bug;
        self.backlog = Backlog::of(setting, input);
        self.backlog.as_ref()?.limits(setting)
    }

    /// Returns the sends that count towards their limit.
    fn job_sends(&self) -> u64 {
        self.sends - self.earlier_sends
    }

    /// Returns whether the run now waits, for at least a while, with no work in progress.
    fn is_idle(&self, now_ms: u64) -> bool {
        let is_soon = |effect: &Effect| matches!(effect, Effect::SetTimer { at_ms, .. } if *at_ms < now_ms + IDLE_MS_MIN);
        self.table.calls.is_empty()
            && self.table.handlers.is_empty()
            && !self.effects.iter().any(is_soon)
    }

    /// Removes the matching effects in one pass.
    fn remove_effects(&mut self, matches: impl Fn(&Effect) -> bool) {
        let effects = self.effects.iter().enumerate();
        let removed: Vec<usize> = effects
            .filter(|(_, effect)| matches(effect))
            .map(|(at, _)| at)
            .collect();
        for (effect, _) in &mut self.labels {
            *effect -= removed.partition_point(|at| at < effect);
        }
        self.effects.retain(|effect| !matches(effect));
    }

    fn remove_effect(&mut self, at: usize) {
        self.effects.remove(at);
        let later = self
            .labels
            .iter_mut()
            .rev()
            .take_while(|(effect, _)| *effect > at);
        later.for_each(|(effect, _)| *effect -= 1);
    }
}

/// The reason why a turn is undone.
enum Abort {
    Trap(Trap),
    /// An error that the script cannot catch, or a bug that it has not caught.
    Error(Box<ScriptError>),
    /// An error that never suspends the run, such as one that the script has thrown.
    Failure(Box<ScriptError>),
    /// A handler failed in its first turn, and its caller gets this error.
    Refusal(Box<(Caller, Data, Option<Note>)>),
    /// No wait accepts the message yet.
    Deferred,
}

impl From<Trap> for Abort {
    fn from(trap: Trap) -> Abort {
        Abort::Trap(trap)
    }
}

impl From<ScriptError> for Abort {
    fn from(error: ScriptError) -> Abort {
        Abort::Error(Box::new(error))
    }
}

/// The scheduler's instruction to the turn. Script code that may call the API runs here, outside the scheduler.
enum Step<'p> {
    /// Run the queued jobs.
    Continue,
    /// Call the callback of a timer or of `progress`. An error fails the run.
    Callback {
        function: Value<'p>,
        arguments: Vec<Value<'p>>,
        scope: Option<HeapId>,
    },
    Handle(handlers::Invocation<'p>),
    /// Throw an error into a suspended call.
    Interrupt {
        call: HeapId,
        error: HeapId,
    },
    End(End),
}

/// The result of a turn that is not undone.
struct Committed {
    end: End,
    image: Image,
    root: HeapId,
}

/// Runs one turn. Without `tasks`, it starts the worker's function or class. If it traps, nothing is changed.
pub(crate) fn run_tasks(
    script: (&Program, &WorkerDefinition),
    core: &mut RunCore,
    tasks: &mut Option<Box<Tasks>>,
    input: Input,
    context: &TurnContext<'_>,
    observers: Observers<'_>,
) -> Turn {
    if !withdrawals::is_withdrawable(&input) || !script.0.rules().records_steps() {
        return run_once(script, core, tasks, input, context, observers, &mut None);
    }
    withdrawals::run_withdrawable(observers, |withdrawal| {
        run_once(
            script,
            core,
            tasks,
            input.clone(),
            context,
            observers,
            withdrawal,
        )
    })
}

static NO_IMAGE: Image = Image::new();

/// Takes the `withdrawal` of an earlier execution of the turn, and leaves one there if this execution does not count.
fn run_once(
    (program, definition): (&Program, &WorkerDefinition),
    core: &mut RunCore,
    tasks: &mut Option<Box<Tasks>>,
    input: Input,
    context: &TurnContext<'_>,
    observers: Observers<'_>,
    withdrawal: &mut Option<Withdrawal>,
) -> Turn {
    let setting = Setting {
        program,
        definition,
        class: definition.class(),
        core,
        tasks: tasks.as_deref(),
        context,
        observers,
    };
    // The changes are large, so they stay in place.
    let mut changes = RefCell::new(Changes::of(core, setting.tasks));
    changes.get_mut().withdrawable = Withdrawable::of(&setting, &input, withdrawal.take());
    let host = TaskHost::new(setting, &changes);
    let on_bug = OnBug::of(&setting, &input);
    let raised = host.changes.borrow_mut().prepare(&setting, &input, on_bug);
    let memory = program.pool.take();
    let (result, used) = {
        let code = program.code();
        let limits = raised.as_ref().unwrap_or(context.limits);
        let semantics = context.semantics;
        let mut machine = Machine::with(code.built_ins(), code, &host, limits, &memory, semantics);
        load_run(&mut machine, &setting, &host.changes.borrow());
        let end = match drive(&mut machine, &host, input) {
            // A run that kills itself unwinds with a trap, but its turn counts.
            Err(_) if host.changes.borrow().is_killed => Ok(End::KilledSelf),
            end => end,
        };
        if let Some(mut tracer) = observers.tracer.map(RefCell::borrow_mut) {
            tracer.end_statement(&machine, &setting, &host.changes.borrow());
            if end.is_err() {
                tracer.undo();
            }
        }
        let result = end.and_then(|end| commit(&mut machine, &host, end));
        let result = check_limits(&mut machine, result);
        let used = machine.used();
        let used = Used {
            instructions: machine.cost() + host.changes.borrow().collector_instructions,
            allocated_bytes: used.allocated_bytes,
        };
        (result, used)
    };
    program.pool.give_back(memory);
    let lines = host.finish();
    let changes = changes.get_mut();
    let mut turn = match result {
        Ok(committed) => store((program, definition), core, tasks, committed, changes),
        Err(Abort::Deferred) => return without_effects(Outcome::Deferred, used),
        Err(abort) => {
            *withdrawal = mem::take(&mut changes.withdrawable).into_withdrawal();
            observers.note_rollback();
            undone(core, abort, changes, context)
        }
    };
    turn.used = used;
    if !lines.is_empty() {
        turn.notes.extend(lines.into_iter().map(Note::Console));
    }
    turn
}

#[inline]
fn load_run<'p>(machine: &mut Machine<'p>, setting: &Setting<'p>, changes: &Changes) {
    if changes.backlog.as_ref().is_some_and(Backlog::has_long_jobs) {
        machine.allow_instructions(continuations::job_instructions(setting));
    }
    machine.load_image(setting.tasks.map_or(&NO_IMAGE, |tasks| &tasks.image));
    machine.state.is_strict = setting.definition.is_strict(machine.semantics);
    self::changes::resume_undo_log(machine);
}

/// Searches stop early at their limit, so nothing that a turn has decided since then counts. A trap becomes an error.
#[inline]
fn check_limits(
    machine: &mut Machine<'_>,
    result: Result<Committed, Abort>,
) -> Result<Committed, Abort> {
    let result = machine.spend_on_scan(0).map_err(Abort::Trap).and(result);
    result.map_err(|abort| match abort {
        Abort::Trap(trap) => Abort::from(machine.script_error(trap)),
        other => other,
    })
}

fn undone(core: &mut RunCore, abort: Abort, changes: &Changes, context: &TurnContext<'_>) -> Turn {
    let suspends = changes.on_bug == OnBug::Suspend && matches!(abort, Abort::Error(_));
    let mut error = match abort {
        // The handler's changes are undone, but its caller must still get the error.
        Abort::Refusal(refusal) => {
            core.step += 1;
            return Turn {
                effects: vec![messages::reply_effect(refusal.0, refusal.1)],
                notes: Notes::from_iter(refusal.2),
                ..without_effects(Outcome::Waiting, Used::default())
            };
        }
        Abort::Error(error) | Abort::Failure(error) => *error,
        Abort::Trap(_) | Abort::Deferred => {
            ScriptError::corrupt(Corruption::UnknownInstruction, context.semantics)
        }
    };
    if let Some(backlog) = &changes.backlog {
        backlog.explain(&mut error);
    }
    Turn {
        notes: Notes::from_iter(suspends.then_some(Note::Suspended)),
        ..without_effects(Outcome::Trapped { error }, Used::default())
    }
}

/// Delivers the input, and runs until the run waits or ends.
fn drive<'p>(machine: &mut Machine<'p>, host: &TaskHost<'_>, input: Input) -> Result<End, Abort> {
    let has_backlog = host.changes.borrow().backlog.is_some();
    module_timers::fire_before(machine, host, &input)?;
    withdrawals::announce(machine, host, &input)?;
    let mut step = match host.setting.tasks {
        None => start(machine, host, input)?,
        Some(_) if has_backlog => host.schedule(machine, |it| it.deliver_in_order(input))?,
        Some(_) => host.schedule(machine, |scheduler| scheduler.deliver(input))?,
    };
    loop {
        // The steps of a corrupt worker may repeat without running script code, which would check the limits.
        machine.spend(1)?;
        machine.charge(0)?;
        let ran = match step {
            Step::End(end) => {
                let errors = host.schedule(machine, |it| it.carry_engine_errors(&end))?;
                host.schedule(machine, |scheduler| scheduler.check_pending_bug())?;
                if has_backlog {
                    host.schedule(machine, |it| it.store_continuation(&end, errors))?;
                }
                return Ok(end);
            }
            Step::Continue => Ok(()),
            Step::Callback {
                function,
                arguments,
                scope,
            } => machine.in_scope(scope, |machine| {
                machine.call(&function, &arguments).map(drop)
            }),
            Step::Interrupt { call, error } => machine.wake(call, Err(Value::Node(error))),
            Step::Handle(invocation) => {
                let outcome = invocation.call(machine)?;
                host.schedule(machine, |scheduler| {
                    scheduler.begin_handler(invocation, outcome)
                })?;
                Ok(())
            }
        };
        let ran = match ran {
            Ok(()) => run_jobs(machine, host, has_backlog)?,
            Err(trap) => machine.caught(Err(trap))?,
        };
        step = host.schedule(machine, |scheduler| match ran {
            // Jobs are left only if the budget has run low. Another turn continues them.
            Ok(()) if scheduler.machine.has_jobs() => Ok(Step::End(End::Waiting)),
            Ok(()) => scheduler.next_step(),
            Err(thrown) => scheduler.fail_callback(&thrown),
        })?;
    }
}

/// Runs jobs until none is left, one throws a value that no promise receives, or the rest needs another turn.
fn run_jobs<'p>(
    machine: &mut Machine<'p>,
    host: &TaskHost<'_>,
    has_backlog: bool,
) -> Result<Result<(), Value<'p>>, Abort> {
    loop {
        if !machine.state.events.is_empty() {
            host.schedule(machine, |scheduler| scheduler.after_job())?;
        }
        if has_backlog && !host.schedule(machine, |scheduler| scheduler.begin_job()) {
            return Ok(Ok(()));
        }
        let ran = machine.run_job();
        match machine.caught(ran)? {
            Ok(true) => {}
            done => return Ok(done.map(drop)),
        }
    }
}

/// Calls the worker's function, or constructs its class.
fn start<'p>(
    machine: &mut Machine<'p>,
    host: &TaskHost<'_>,
    input: Input,
) -> Result<Step<'p>, Abort> {
    let Setting {
        definition, core, ..
    } = host.setting;
    let body = definition
        .code
        .instructions
        .iter()
        .find_map(|instruction| match instruction {
            Instruction::RunTasks { body, .. } => definition.constant(*body),
            _ => None,
        });
    let body = machine.thaw(body.unwrap_or(&Data::Undefined))?;
    let [itself, outbox] = [js::data::Symbolic::Itself, js::data::Symbolic::Outbox]
        .map(|name| machine.value(host.resolve(name).unwrap_or_default()));
    let config = machine.thaw(&core.config)?;
    let context = machine.object_of([("config", config), ("outbox", outbox)])?;
    let arguments = [itself, Value::Node(context)];
    let has_workflows = host.setting.program.rules().has_workflows();
    host.schedule(machine, |scheduler| scheduler.begin(input, context));
    module_timers::start(machine)?;
    let started = match host.setting.class {
        Some(_) if has_workflows => machine.construct(&body, &[]),
        Some(_) => machine.construct(&body, &arguments),
        None if has_workflows => handlers::call_runtime(machine, "run", &[body, config])
            .and_then(|promise| machine.require_node(&promise, "a promise")),
        None => machine
            .call(&body, &arguments)
            .and_then(|promise| machine.require_node(&promise, "a promise")),
    };
    let started = machine.caught(started)?;
    host.schedule(machine, |scheduler| match started {
        Ok(instance) if scheduler.setting.class.is_some() => {
            scheduler.changes.root = instance;
            let declared = storage::declared_tables(scheduler.machine, instance);
            scheduler.restore_instance()?;
            storage::check_inherited_tables(scheduler.machine, instance, &declared)?;
            scheduler.after_construction(config)
        }
        Ok(promise) => {
            scheduler.changes.root = promise;
            scheduler
                .machine
                .node_mut(promise)
                .set_flag(Flags::HANDLED, true);
            Ok(Step::Continue)
        }
        // A class without an instance has no state to show or to inherit.
        Err(thrown) => {
            scheduler.check_bug(&thrown)?;
            Err(Abort::Failure(scheduler.machine.uncaught(&thrown).into()))
        }
    })
}

/// Builds the next image, and checks the state size limit.
fn commit(
    machine: &mut Machine<'_>,
    host: &TaskHost<'_>,
    mut end: End,
) -> Result<Committed, Abort> {
    host.schedule(machine, |scheduler| {
        let reverted = scheduler.revert_fields();
        scheduler.finish(&mut end);
        reverted
    })?;
    host.commit_tables(machine, &end)?;
    let context = host.setting.context;
    let changes = &mut *host.changes.borrow_mut();
    let bytes_max = (context.limits.state_bytes).saturating_sub(changes.table.stored_bytes());
    let mut root = changes.root;
    let nodes = mem::take(&mut machine.heap.nodes);
    let first = nodes.first_created();
    // The commit drops and renumbers the new nodes, so each id that outlives it must be among its roots.
    let (mut image, is_due) = if changes.table.is_empty() {
        nodes.commit_uncollected(&mut [&mut root], bytes_max)
    } else {
        changes.table.scopes.0 = mem::take(&mut changes.scopes.get_mut()[0]);
        let mut roots = changes.table.roots_from(first);
        roots.push(&mut root);
        let committed = nodes.commit_uncollected(&mut roots, bytes_max);
        changes.table.reindex();
        committed
    };
    let collects_when_idle = context.semantics.collects_when_idle();
    // A run that ends or sleeps may be stored for long, so it must not keep its garbage.
    let has_garbage = image.was_busy() || may_keep_step_records(&host.setting, &image);
    let is_due = is_due || storage::is_measurement_due(&host.setting, &image);
    if is_due || end != End::Waiting || has_garbage && changes.is_idle(context.now_ms) {
        if context.semantics.meters_copies() {
            let bytes = image.stored_bytes().saturating_sub(FREE_COLLECTED_BYTES);
            changes.collector_instructions = bytes / COLLECTED_BYTES_PER_INSTRUCTION;
        } else {
            machine.scan(image.stored_bytes().min(context.limits.turn_instructions) as usize);
        }
        let mut roots = changes.table.roots();
        roots.push(&mut root);
        image.collect(host.setting.program.code().shared_base(), &mut roots);
        if collects_when_idle && end == End::Waiting && !changes.is_idle(context.now_ms) {
            image.mark_busy();
        }
        changes
            .notes
            .extend(storage::size_note(&host.setting, &image));
    }
    // Garbage must not fail a run, so the limit applies only after the collection.
    if image.stored_bytes() > bytes_max {
        return Err(storage::too_large(&host.setting, &image, root, &mut changes.table).into());
    }
    Ok(Committed { end, image, root })
}

/// Returns whether the image of a workflow is small enough to consist mostly of the records of the calls that it has
/// waited for. An actor would pay for their collection in every method, and a large image is marked as busy.
fn may_keep_step_records(setting: &Setting<'_>, image: &Image) -> bool {
    let has_called = |tasks: &Tasks| !tasks.table().calls.is_empty();
    setting.context.semantics.resends_requests()
        && setting.tasks.is_some_and(has_called)
        && setting.is_workflow()
        && image.stored_bytes() <= FREE_COLLECTED_BYTES
}

fn store(
    (program, definition): (&Program, &WorkerDefinition),
    core: &mut RunCore,
    tasks: &mut Option<Box<Tasks>>,
    Committed { end, image, root }: Committed,
    changes: &mut Changes,
) -> Turn {
    if end != End::Waiting {
        changes.remove_effects(|effect| {
            matches!(effect, Effect::SetTimer { .. } | Effect::Subscribe { .. })
        });
    }
    let mut causes = smallvec::SmallVec::new();
    let mut senders = Vec::new();
    for (at, label) in changes.labels.drain(..) {
        let effect = at as u32;
        causes.extend(label.cause.map(|cause| (effect, cause)));
        senders.extend(label.span.map(|span| (effect, *span)));
        changes
            .notes
            .extend(label.context.map(|context| Note::Call { effect, context }));
    }
    // Nothing can fail from here on, so the run changes completely or not at all.
    let table = (!changes.table.is_empty()).then(|| Arc::new(mem::take(&mut changes.table)));
    let tasks = match tasks {
        Some(tasks) => {
            tasks.image = image;
            tasks.root = root;
            tasks.table = table;
            tasks
        }
        none => none.insert(Box::new(Tasks {
            base: Arc::clone(program.code().shared_base()),
            kind: definition.task_kind(),
            image,
            root,
            table,
        })),
    };
    // Any turn may change what the predicate of a `receive` accepts.
    let retries_deferred = match tasks.kind {
        Kind::Function => tasks.accepts_messages(),
        Kind::Class { .. } => {
            changes.has_finished_handler || changes.backlog.as_ref().is_some_and(|it| it.is_resumed)
        }
    };
    core.spawns = changes.spawns;
    core.timers = changes.timers;
    core.calls = changes.calls;
    if let Some(unresolved) = changes.unresolved.take() {
        core.sagas.get_or_insert_default().unresolved = unresolved;
        core.sagas.take_if(|sagas| sagas.unresolved.is_empty());
    }
    core.renewals = changes.renewals.take();
    core.step += 1;
    core.phase = Phase::Waiting;
    if end != End::Waiting {
        core.phase = Phase::Ended;
    }
    Turn {
        effects: mem::take(&mut changes.effects),
        causes,
        senders,
        notes: mem::take(&mut changes.notes),
        retries_deferred,
        ..without_effects(end.into(), Used::default())
    }
}
