//! The command interpreter, which runs a worker's control instructions from one wait to the next.
//!
//! It works on a copy of the run's state, so an uncaught script error leaves the run unchanged. Every instruction
//! counts towards the turn's limit. JavaScript functions run in a separate interpreter, `machine`.

mod abandon;
mod attempt;
mod blocks;
mod branches;
mod call;
mod cancelled;
mod child;
mod commit;
mod delay;
mod each;
mod ends;
mod items;
mod migrated;
mod operand;
mod parallel;
mod pieces;
mod progress;
mod react;
mod renewal;
mod repeats;
mod reports;
mod requests;
mod retry;
mod saga;
mod secrets;
mod send;
mod spawn;
mod state;
mod unmatched;
mod value;
mod wait;

use std::borrow::Cow;
use std::mem;

use super::{Branch, Shared, Tree};
use crate::commands::instruction::{BlockIndex, Instruction};
use crate::functions::{Functions, RunHost};
use crate::program::{Program, WorkerDefinition};
use crate::protocol::{
    Effect, End, Identity, Input, KeptState, Note, Notes, Phase, RunCore, SagaRecords, StepKey,
    TurnContext, Unresolved, Used,
};
use js::data::{Address, Data};
use js::error::ScriptError;
use js::limits::Limit;
use js::machine::memory::Memory;
use js::semantics::Semantics;
use js::stored::messages::Corruption;

pub(crate) use commit::run_commands;
pub(crate) use migrated::PendingBlock;

pub(crate) enum Flow {
    /// Continue at the branch's instruction pointer, which has already been updated.
    Next,
    Wait,
    /// The run is over.
    Stop(End),
}

/// A turn in progress.
pub(crate) struct Run<'a> {
    pub(crate) program: &'a Program,
    pub(crate) definition: &'a WorkerDefinition,
    pub(crate) identity: &'a Identity,
    pub(crate) phase: Phase,
    pub(crate) now_ms: u64,
    /// The id of this turn's input, from which idempotency keys derive. `None` under semantics version 1.
    pub(crate) input: Option<[u8; 16]>,
    pub(crate) semantics: Semantics,
    /// Maps instruction indices to the ids used in idempotency keys, if a migration has made the two differ.
    pub(crate) step_ids: &'a [(u32, u32)],
    pub(crate) functions: Functions<'a>,
    pub(crate) next: NextWorker<'a>,
    /// The index of the current branch.
    pub(crate) current: usize,
    pub(crate) effects: Vec<Effect>,
    pub(crate) notes: Notes,
    pub(crate) sends: u64,
    /// State values inherited from the previous run, for the blocks that this turn enters.
    pub(crate) inherited_states: Vec<KeptState>,
    /// The last value of the outermost state, if the worker has labels and this turn left the state's block.
    pub(crate) last_state: Option<Data>,
    /// The side effects that this turn has left unresolved.
    reports: Vec<Unresolved>,
    /// Whether the input of this turn is a cancellation.
    is_cancelled: bool,
    /// The instruction and key of the last request that was sent or replied to in this turn.
    last_request: Option<(u32, StepKey)>,
    /// Whether the turn stores saga records that exist only from semantics version 4.
    pub(crate) needs_saga_tracking: bool,
}

/// The mutable parts of a run, copied on first write.
pub(crate) struct NextWorker<'a> {
    pub(crate) branches: Cow<'a, [Shared<Branch>]>,
    pub(crate) config: Cow<'a, Data>,
    pub(crate) outbox: Cow<'a, Option<Address>>,
    pub(crate) sagas: Cow<'a, Option<Box<SagaRecords>>>,
    pub(crate) spawns: u64,
    pub(crate) timers: u64,
    pub(crate) calls: u64,
}

/// The changes that a turn has made, which are stored only if it succeeds.
pub(crate) struct Changes {
    branches: Option<Vec<Shared<Branch>>>,
    config: Option<Data>,
    outbox: Option<Option<Address>>,
    sagas: Option<Option<Box<SagaRecords>>>,
    spawns: u64,
    timers: u64,
    calls: u64,
}

impl NextWorker<'_> {
    fn changes(&mut self) -> Changes {
        Changes {
            branches: changed(&mut self.branches),
            config: changed(&mut self.config),
            outbox: changed(&mut self.outbox),
            sagas: changed(&mut self.sagas),
            spawns: self.spawns,
            timers: self.timers,
            calls: self.calls,
        }
    }
}

/// Takes the value out of a `Cow` if the turn has modified it.
fn changed<T: ToOwned<Owned: Default> + ?Sized>(part: &mut Cow<'_, T>) -> Option<T::Owned> {
    match part {
        Cow::Owned(part) => Some(mem::take(part)),
        Cow::Borrowed(_) => None,
    }
}

impl Changes {
    /// Returns the branches as they are after the turn.
    pub(crate) fn branches<'a>(&'a self, tree: &'a Tree) -> &'a [Shared<Branch>] {
        self.branches.as_deref().unwrap_or(&tree.branches)
    }

    pub(crate) fn store(self, core: &mut RunCore, tree: &mut Tree) {
        if let Some(branches) = self.branches {
            tree.branches = branches;
        }
        if let Some(config) = self.config {
            core.config = config;
        }
        if let Some(outbox) = self.outbox {
            core.outbox = outbox;
        }
        if let Some(sagas) = self.sagas {
            core.sagas = sagas.filter(|sagas| **sagas != SagaRecords::default());
        }
        core.spawns = self.spawns;
        core.timers = self.timers;
        core.calls = self.calls;
    }
}

impl<'a> Run<'a> {
    /// Starts a turn. This is inlined because the struct is too large to move cheaply.
    #[inline(always)]
    pub(crate) fn new(
        (program, definition): (&'a Program, &'a WorkerDefinition),
        core: &'a RunCore,
        tree: &'a Tree,
        host: &'a RunHost<'a>,
        context: &TurnContext<'a>,
        memory: &'a Memory,
    ) -> Run<'a> {
        let next = NextWorker {
            branches: Cow::Borrowed(&tree.branches),
            config: Cow::Borrowed(&core.config),
            outbox: Cow::Borrowed(&core.outbox),
            sagas: Cow::Borrowed(&core.sagas),
            spawns: core.spawns,
            timers: core.timers,
            calls: core.calls,
        };
        Run {
            program,
            definition,
            identity: &core.identity,
            phase: core.phase,
            now_ms: context.now_ms,
            input: context.input,
            semantics: context.semantics,
            step_ids: &tree.step_ids,
            functions: Functions::new(program, definition, host, context, memory),
            next,
            current: 0,
            effects: Vec::new(),
            notes: Notes::new(),
            sends: 0,
            inherited_states: Vec::new(),
            last_state: None,
            reports: Vec::new(),
            is_cancelled: false,
            last_request: None,
            needs_saga_tracking: false,
        }
    }

    /// Delivers the input to the branch that waits for it. Returns an `End` if the turn stops before any instruction
    /// runs.
    pub(crate) fn deliver(&mut self, input: Input) -> Result<Option<End>, ScriptError> {
        if self.next.branches.is_empty() {
            return Err(ScriptError::ended(self.semantics));
        }
        self.publish_addresses()?;
        if matches!(input, Input::Reply { .. } | Input::SourceUpdate { .. }) {
            self.functions.host().note_varying_input();
        }
        match (self.phase, input) {
            (Phase::New, Input::Start { config, outbox }) => Ok(self.begin(config, outbox)),
            (
                Phase::New,
                Input::Restart {
                    config,
                    outbox,
                    states,
                },
            ) => {
                self.inherited_states = states;
                Ok(self.begin(config, outbox))
            }
            (Phase::Waiting, Input::Message { body, sender, call }) => {
                self.receive_message(body, sender, call)
            }
            (Phase::Waiting, Input::Reply { call, body, sender }) => {
                self.receive_reply(call, body, sender)
            }
            (Phase::Waiting, Input::Progress { call, body, sender }) => {
                self.receive_progress(call, body, sender)
            }
            (Phase::Waiting, Input::Timer { timer }) => self.receive_timer(timer),
            (Phase::Waiting, Input::Cancel) => self.cancel(),
            (
                Phase::Waiting,
                Input::SourceUpdate {
                    watch,
                    body,
                    version,
                    source,
                },
            ) => self.receive_update(watch, &body, version, source),
            (Phase::Waiting, Input::Start { .. } | Input::Restart { .. }) => {
                self.notes.push(Note::Ignored);
                Ok(None)
            }
            (Phase::New, _) => Err(ScriptError::not_started(self.semantics)),
            (Phase::Ended, _) => Err(ScriptError::ended(self.semantics)),
        }
    }

    fn begin(&mut self, config: Data, outbox: Option<Address>) -> Option<End> {
        self.functions.host().set_outbox(outbox.clone());
        let config = match config {
            Data::Undefined => self.definition.default_config(),
            given => given,
        };
        self.next.config = Cow::Owned(config);
        self.next.outbox = Cow::Owned(outbox);
        self.consume_input();
        None
    }

    /// Runs until every branch waits, or the run ends.
    pub(crate) fn run(&mut self) -> Result<End, ScriptError> {
        while self.select_ready()? {
            if let Some(end) = self.run_one()? {
                return Ok(end);
            }
        }
        Ok(End::Waiting)
    }

    /// Like `run`, but calls `see` after each instruction with the source offset of its command.
    pub(crate) fn run_observed(
        &mut self,
        mut see: impl FnMut(&Run<'a>, u32),
    ) -> Result<End, ScriptError> {
        while self.select_ready()? {
            let at = self.source_offset();
            let end = self.run_one()?;
            see(self, at);
            if let Some(end) = end {
                return Ok(end);
            }
        }
        Ok(End::Waiting)
    }

    pub(crate) fn source_offset(&self) -> u32 {
        let at = self.branch().instruction as usize;
        let span = self.definition.code.spans.get(at);
        span.map_or(0, |span| span.start)
    }

    /// Runs one instruction of the current branch.
    fn run_one(&mut self) -> Result<Option<End>, ScriptError> {
        self.record_varying_input();
        self.functions
            .charge_instruction()
            .map_err(|error| self.at_command(error))?;
        match self.step() {
            Ok(Flow::Next | Flow::Wait) => Ok(None),
            Ok(Flow::Stop(end)) => Ok(Some(end)),
            Err(error) => self.raise(error, false),
        }
    }

    /// Ends the turn, and returns its effects, notes, resource usage and changes.
    pub(crate) fn finish(&mut self) -> (Vec<Effect>, Notes, Used, Changes) {
        if !self.reports.is_empty() {
            self.store_reports();
        }
        self.prune_renewals();
        let (used, lines) = self.functions.finish();
        let (mut notes, effects) = (mem::take(&mut self.notes), mem::take(&mut self.effects));
        if !lines.is_empty() {
            notes.extend(lines.into_iter().map(Note::Console));
        }
        (effects, notes, used, self.next.changes())
    }

    fn step(&mut self) -> Result<Flow, ScriptError> {
        let definition = self.definition;
        let at = self.branch().instruction as usize;
        let Some(instruction) = definition.code.instructions.get(at) else {
            return Err(self.corrupt(Corruption::InstructionOutOfRange));
        };
        match instruction {
            Instruction::Noop
            | Instruction::AwaitKeeps
            | Instruction::StateVersion { .. }
            | Instruction::RetryUnless { .. }
            | Instruction::RestartUnless { .. }
            | Instruction::Query { .. }
            | Instruction::Labels { .. }
            | Instruction::Timeouts(_)
            | Instruction::Budget(_)
            | Instruction::Version(_)
            | Instruction::Names(_)
            | Instruction::Fields(_)
            | Instruction::UsualConfig { .. } => self.advance(),
            Instruction::BlockEnter { block } | Instruction::LoopEnter { block } => {
                self.enter(*block, None)
            }
            Instruction::BlockEnterState { block, initial } => self.enter_state(*block, *initial),
            Instruction::BlockBreak { block } | Instruction::LoopExit { block } => {
                self.leave(*block)
            }
            Instruction::BlockBreakIf {
                block,
                condition,
                truth,
            } => self.leave_if(*block, *condition, *truth),
            Instruction::LoopContinue { block } => {
                self.begin_iteration();
                self.repeat(*block)
            }
            Instruction::BlockEnterAwait { timeout, .. } => self.listen(*timeout),
            Instruction::StateUpdate {
                handle,
                updater,
                message,
            } => self.update(*handle, *updater, *message),
            Instruction::MessageReplace { handle, by } => self.replace(*handle, *by),
            Instruction::SagaEnter { block } => self.enter_saga(*block),
            Instruction::UndoRecord { undo } => self.record_undo(*undo),
            Instruction::UndoEnd { undo } => self.end_undo(*undo),
            Instruction::EachEnter { block, items } => self.enter_each(*block, *items),
            Instruction::EachNext { block } => self.next_item(*block),
            Instruction::ParallelEnter { block, branches } => self.enter_parallel(*block, branches),
            Instruction::ParallelJoin { block } => self.leave(*block),
            Instruction::BranchEnd { .. } => self.end_branch(),
            Instruction::AttemptEnter { block } => self.enter_attempt(*block),
            Instruction::AttemptBegin { block } => self.begin_attempt(*block),
            Instruction::Delay { milliseconds } => self.delay(*milliseconds),
            Instruction::TaskComplete { result } => self.complete(*result),
            Instruction::TaskFail { error } => self.fail(*error),
            Instruction::BlockEnterValue {
                source, timeout, ..
            } => self.watch(*source, *timeout),
            Instruction::React { function } => self.react(*function),
            Instruction::CallProgress { .. } => self.pass_progress(),
            Instruction::ItemsEnter { block, items } => self.enter_items(*block, *items),
            Instruction::ItemsJoin { block, item } => self.join_items(*block, *item),
            Instruction::ItemEnd { block, result } => self.end_item(*block, *result),
            Instruction::RunTasks { .. } => Ok(self.wait(super::Wait::Tasks)),
            others => self.step_messaging(others),
        }
    }

    /// Executes an instruction that involves other workers.
    fn step_messaging(&mut self, instruction: &Instruction) -> Result<Flow, ScriptError> {
        match instruction {
            Instruction::ActorSend { target, message } => self.send(*target, *message),
            Instruction::ActorCall {
                target,
                message,
                timeout,
                retry,
                ..
            } => self.start_call(*target, *message, *timeout, *retry),
            Instruction::ActorReply { handle, message } => self.reply(*handle, *message),
            Instruction::ActorSpawn {
                block,
                worker,
                config,
                watch,
            } => self.spawn(*block, *worker, *config, *watch),
            Instruction::ActorRun {
                block,
                worker,
                config,
            } => self.run_child(*block, *worker, *config),
            Instruction::BlockEnterResult {
                block,
                child,
                timeout,
                otherwise,
            } => self.await_child(*block, *child, (*timeout, *otherwise)),
            Instruction::ActorKill { target } => self.kill(*target),
            Instruction::ActorCancel { target, within } => self.cancel_other(*target, *within),
            _ => Err(self.corrupt(Corruption::UnknownInstruction)),
        }
    }

    fn advance(&mut self) -> Result<Flow, ScriptError> {
        self.branch_mut().instruction += 1;
        Ok(Flow::Next)
    }

    fn block(
        &self,
        block: BlockIndex,
    ) -> Result<&'a crate::commands::instruction::Block, ScriptError> {
        let definition: &'a WorkerDefinition = self.definition;
        definition
            .code
            .blocks
            .get(block.0 as usize)
            .ok_or_else(|| self.corrupt(Corruption::BlockOutOfRange))
    }

    fn corrupt(&self, corruption: Corruption) -> ScriptError {
        ScriptError::corrupt(corruption, self.semantics)
    }

    fn limit_exceeded(&self, limit: Limit) -> ScriptError {
        self.at_command(ScriptError::limit(
            limit,
            self.functions.limits(),
            self.semantics,
        ))
    }

    /// Adds the position of the current command to an error's stack.
    pub(crate) fn at_command(&self, error: ScriptError) -> ScriptError {
        let Some(span) = self
            .definition
            .code
            .spans
            .get(self.branch().instruction as usize)
        else {
            return error;
        };
        error.at(&self.definition.name, self.program.sources(), *span)
    }
}
