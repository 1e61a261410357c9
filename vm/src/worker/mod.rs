//! The state of a run between turns: a plain value that can be stored, migrated and resumed.
//!
//! Its size depends on the blocks that are currently open, not on how long the run has existed. The mailbox, history
//! and restarts are managed by the host (the caller of this crate).

mod calls;
pub(crate) mod inspect;
mod invariants;
mod kept_states;
mod key;
mod open_calls;
mod open_waits;
mod renewals;
mod request_tracker;
mod rows;
mod shared;
pub(crate) mod tasks;
mod undos;
mod unresolved;

use std::collections::BTreeSet;

use crate::commands::instruction::{BlockIndex, Instruction, Operand, WorkerIndex};
use crate::program::Program;
use crate::reactive::{Part, ReactiveState, SourceUpdate, error_update};
use js::codes;
use js::data::{Address, Data};
use js::error::ScriptError;
use js::limits::{Limit, Limits};
use js::source::{Position, Source};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

pub use calls::{
    CallId, Intent, LIMITER_PREFIX, OUTBOX_PREFIX, RequestOptions, StepKey, Target, is_retryable,
    outbox_of,
};
pub(crate) use calls::{is_outbox_of, limiter_of};
pub use inspect::{HeapSize, WaitingCall, WaitingStack};
pub(crate) use invariants::{are_distinct, require};
pub use kept_states::KeptState;
pub use key::key_text;
pub(crate) use key::{child_key, key_text_for};
pub use open_waits::WaitSummary;
pub(crate) use renewals::{Renewals, Scope};
pub(crate) use request_tracker::{
    OpenCall, RequestTracker, explicit_key, renewed_key, scope_of, step_hash, step_id_of,
};
pub(crate) use rows::{Row, Rows};
pub(crate) use shared::Shared;
pub(crate) use undos::Undo;
pub(crate) use unresolved::Site;
pub use unresolved::{Unresolved, UnresolvedKind};

/// The identity of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// `NAME/KEY`; the key is always present.
    pub address: Address,
    /// The id of this run, which is new for each run of the instance.
    pub run: [u8; 16],
}

/// The reason why a run cannot be created.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WorkerError {
    /// The program has no worker of that name.
    #[error("the program has no worker `{name}`")]
    UnknownWorker {
        /// The given name.
        name: String,
    },
}

/// The state of one run between turns.
#[derive(Clone, Debug, PartialEq)]
pub struct Worker {
    pub(crate) definition: WorkerIndex,
    pub(crate) identity: Identity,
    pub(crate) phase: Phase,
    pub(crate) config: Data,
    pub(crate) outbox: Option<Address>,
    /// The root branch and its concurrent descendants, in depth-first source order.
    pub(crate) branches: Vec<Shared<Branch>>,
    /// The number of children spawned, from which child keys derive.
    pub(crate) spawns: u64,
    /// The number of timers set, which is the next timer's number.
    pub(crate) timers: u64,
    /// The number of calls and subscriptions, which is the next one's number.
    pub(crate) calls: u64,
    pub(crate) step: u64,
    /// Sorted pairs of an instruction index and its id in idempotency keys, if a migration has made the two differ.
    pub(crate) step_ids: Vec<(u32, u32)>,
    /// `None` unless a saga has undone steps or left some unresolved.
    pub(crate) sagas: Option<Box<SagaRecords>>,
    /// `None` unless the worker is an async function or a class that has started.
    pub(crate) tasks: Option<Box<tasks::Tasks>>,
}

/// The saga steps that a run has undone, and the side effects that it has left unresolved.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct SagaRecords {
    pub(crate) renewals: Renewals,
    pub(crate) unresolved: Vec<Unresolved>,
    /// Whether a migration changed an already sent request, so that its idempotency key cannot be derived again.
    pub(crate) has_lost_keys: bool,
}

/// The lifecycle phase of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// Created, but not started.
    New,
    /// Waiting for input.
    Waiting,
    /// Completed, failed or killed.
    Ended,
}

/// A thread of control, with its position, its open blocks and their values.
#[derive(Debug, PartialEq, Default, Serialize, Deserialize)]
pub(crate) struct Branch {
    pub(crate) instruction: u32,
    /// The blocks that it has entered and not left, outermost first.
    pub(crate) frames: SmallVec<[BlockIndex; 4]>,
    /// One value for each open block that holds one, such as a state or a received message.
    pub(crate) stack: Vec<Slot>,
    pub(crate) wait: Wait,
    /// The undos of its open sagas in recording order, so those of an inner saga follow those of an outer one.
    pub(crate) undos: Vec<Undo>,
    /// The index of its parent branch, which precedes it.
    pub(crate) parent: Option<u32>,
    /// The state from which idempotency keys derive. Snapshots encode it separately, after all branches.
    #[serde(skip)]
    pub(crate) requests: RequestTracker,
    /// The cancelled children that must end before this branch continues, each with the number of the call that awaited
    /// its result. Snapshots store them in `Extension`.
    #[serde(skip)]
    pub(crate) cancelled: Vec<(u64, Address)>,
}

impl Clone for Branch {
    /// Reserves one extra stack slot, because a turn clones a branch to run it and usually pushes a message.
    fn clone(&self) -> Branch {
        Branch {
            instruction: self.instruction,
            frames: self.frames.clone(),
            stack: with_spare_slot(&self.stack),
            wait: self.wait.clone(),
            undos: self.undos.clone(),
            parent: self.parent,
            requests: self.requests.clone(),
            cancelled: self.cancelled.clone(),
        }
    }
}

fn with_spare_slot<T: Clone>(items: &[T]) -> Vec<T> {
    let mut copy = Vec::with_capacity(items.len() + 1);
    copy.extend_from_slice(items);
    copy
}

impl Branch {
    /// Returns the size of the branch, as counted towards the state size limit.
    pub(crate) fn state_bytes(&self) -> u64 {
        let undos = self.undos.last().map_or(0, |undo| undo.total_bytes);
        let slots = self.stack.iter();
        slots.fold(undos, |sum, slot| sum + slot.state_bytes())
    }
}

/// The event that a branch waits for.
#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub(crate) enum Wait {
    /// None: the branch can run, or the run has not started or has ended.
    #[default]
    Ready,
    /// The end of its child branches.
    Branches,
    /// A matching message, or its timeout.
    Message { timer: Option<u64> },
    /// A timer. Messages stay in the mailbox.
    Time { timer: u64 },
    /// The reply to a call, or its timeout. Messages stay in the mailbox.
    Reply {
        call: PendingCall,
        timer: Option<u64>,
    },
    /// A matching value from a subscription, or its timeout. Messages stay in the mailbox.
    Value { watch: u64, timer: Option<u64> },
    /// An update from any source of a reactive function.
    Sources(Box<ReactiveState>),
    /// The end of the undos of its abandoned child branches. The branch then performs this postponed exit.
    AbandonedBranches(Box<PendingExit>),
    /// The branch was abandoned, and waits until it is next in line to run its undos.
    Abandoned,
    /// The end of its cancelled children. The run then ends with this result or failure.
    Ending(Box<PendingExit>),
    /// Any input for an async function or a class, whose own waits are in [`Worker::tasks`].
    Tasks,
}

/// An exit that a branch postpones until its abandoned descendants have run their undos.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum PendingExit {
    /// Continue after the `race`, which has ended.
    Join,
    Exit(BlockIndex),
    /// Start the next iteration of a loop.
    Iteration(BlockIndex),
    /// End a loop item with this value.
    Item(BlockIndex, Data),
    /// Propagate a failure beyond a block. Without a block, the run fails.
    Failure(Option<BlockIndex>, ScriptError),
    /// Complete the run with this result.
    Complete(Data),
}

/// A call that waits for its reply.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct PendingCall {
    /// Its number within the run.
    pub(crate) number: u64,
    /// The number of times it was sent.
    pub(crate) attempts: u32,
    /// Whether it is in the backoff before a retry.
    pub(crate) is_backing_off: bool,
    /// The request to resend, if the call has `retry`.
    pub(crate) request: Option<Box<CallRequest>>,
}

/// The target and message of a call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct CallRequest {
    pub(crate) to: Target,
    pub(crate) message: Data,
}

impl Wait {
    /// Returns whether the branch waits for a turn input, such as a message or timer, rather than for other branches.
    pub(crate) fn is_for_input(&self) -> bool {
        !matches!(
            self,
            Wait::Ready
                | Wait::Branches
                | Wait::AbandonedBranches(_)
                | Wait::Abandoned
                | Wait::Ending(_)
        )
    }

    /// Returns the timer that ends the wait, if any.
    pub(crate) fn timer(&self) -> Option<u64> {
        match self {
            Wait::Ready
            | Wait::Branches
            | Wait::Sources(_)
            | Wait::AbandonedBranches(_)
            | Wait::Abandoned
            | Wait::Tasks
            | Wait::Ending(_) => None,
            Wait::Message { timer } | Wait::Reply { timer, .. } | Wait::Value { timer, .. } => {
                *timer
            }
            Wait::Time { timer } => Some(*timer),
        }
    }

    /// Iterates over its timers, including those of clock sources.
    pub(crate) fn timers(&self) -> impl Iterator<Item = u64> {
        let clocks = match self {
            Wait::Sources(state) => state.sources.as_slice(),
            _ => &[],
        };
        let clocks = clocks.iter().filter_map(|dependency| dependency.timer);
        self.timer().into_iter().chain(clocks)
    }
}

/// The value of an open block. Addresses are stored as `Data`, so functions can use them without a copy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Slot {
    State(Data),
    /// `sender` is an address, or `undefined` for an external message. `call` is the sender's pending call.
    Message {
        body: Data,
        sender: Data,
        call: Option<CallId>,
    },
    /// The address of a child.
    Child(Data),
    /// The failure count of an attempt.
    Attempt {
        failures: u32,
    },
    /// The error passed to an `otherwise` block.
    Failure(Data),
    /// The array of a loop, and the index of the current item.
    Items {
        items: Data,
        at: u32,
    },
    /// The failure of a saga, while its undos run.
    Saga {
        failure: Option<Box<ScriptError>>,
    },
    /// The array of a concurrent loop. Items from `next` have not started, and each finished item is replaced by its
    /// result.
    Results {
        items: Rows<Data>,
        next: u32,
    },
    /// One item of a concurrent loop, and its index.
    Item {
        value: Data,
        at: u32,
    },
    /// The address of a child whose result is awaited, and that result once it has arrived.
    Called {
        child: Data,
        call: u64,
        end: Option<Data>,
    },
    /// Used only in recorded undos, to avoid a copy: refers to the value at the same position in an earlier undo.
    Shared {
        undo: u32,
        /// For a loop: the index of the current item.
        item: u32,
        /// Whether the referenced state value is outdated. This is allowed only if the undo does not read it.
        is_stale: bool,
    },
}

impl Slot {
    fn size_bytes(&self) -> u64 {
        match self {
            Slot::State(value)
            | Slot::Items { items: value, .. }
            | Slot::Message { body: value, .. }
            | Slot::Child(value)
            | Slot::Called { child: value, .. }
            | Slot::Item { value, .. }
            | Slot::Failure(value) => u64::from(value.shape().byte_count),
            Slot::Attempt { .. }
            | Slot::Saga { .. }
            | Slot::Results { .. }
            | Slot::Shared { .. } => 0,
        }
    }

    /// Returns the copy that an undo stores, without pending items or awaited results.
    pub(crate) fn for_undo(&self) -> Slot {
        match self {
            Slot::Results { .. } => Slot::Results {
                items: Rows::default(),
                next: 0,
            },
            Slot::Called { child, .. } => Slot::Child(child.clone()),
            other => other.clone(),
        }
    }

    /// Returns the size of the value, as counted towards the state size limit.
    pub(crate) fn state_bytes(&self) -> u64 {
        match self {
            Slot::State(value) | Slot::Items { items: value, .. } | Slot::Item { value, .. } => {
                u64::from(value.shape().byte_count)
            }
            Slot::Results { items, .. } => items.stored_bytes(),
            _ => 0,
        }
    }

    /// Returns the call number and address of a child whose result has not arrived.
    pub(crate) fn awaited(&self) -> Option<(u64, &Address)> {
        match self {
            Slot::Called {
                child: Data::Address(child),
                call,
                end: None,
            } => Some((*call, child)),
            _ => None,
        }
    }
}

/// Returns the values of the open `withState` blocks of some branches, outermost first.
pub(crate) fn open_states(branches: &[Shared<Branch>]) -> Vec<Data> {
    let slots = branches.iter().flat_map(|branch| &branch.stack);
    let states = slots.filter_map(|slot| match slot {
        Slot::State(value) => Some(value.clone()),
        _ => None,
    });
    states.collect()
}

/// Iterates over the children whose results have not arrived, with the numbers of their calls.
pub(crate) fn awaited(branches: &[Shared<Branch>]) -> impl Iterator<Item = (u64, &Address)> {
    let slots = branches.iter().flat_map(|branch| &branch.stack);
    slots.filter_map(Slot::awaited)
}

pub(crate) fn item_of(items: &Data, at: u32) -> Option<&Data> {
    match items {
        Data::Array(array) => array.items().get(at as usize),
        _ => None,
    }
}

/// The counters of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// The number of children spawned.
    pub spawns: u64,
    /// The number of timers set.
    pub timers: u64,
    /// The number of calls and subscriptions made.
    pub calls: u64,
    /// The number of turns executed.
    pub turns: u64,
}

impl Counts {
    /// Subtracts `other`. Returns `None` if any counter would become negative.
    #[must_use]
    pub fn without(self, other: Counts) -> Option<Counts> {
        Some(Counts {
            spawns: self.spawns.checked_sub(other.spawns)?,
            timers: self.timers.checked_sub(other.timers)?,
            calls: self.calls.checked_sub(other.calls)?,
            turns: self.turns.checked_sub(other.turns)?,
        })
    }
}

impl Worker {
    /// Creates a run. Its first input must be `Start` or `Restart`.
    pub fn new(program: &Program, worker: &str, identity: Identity) -> Result<Worker, WorkerError> {
        let definition = program
            .index_of(worker)
            .ok_or_else(|| WorkerError::UnknownWorker {
                name: worker.to_owned(),
            })?;
        Ok(Worker {
            definition,
            identity,
            phase: Phase::New,
            config: Data::Undefined,
            outbox: None,
            branches: vec![Shared::default()],
            spawns: 0,
            timers: 0,
            calls: 0,
            step: 0,
            step_ids: Vec::new(),
            sagas: None,
            tasks: None,
        })
    }

    /// Returns the run's address and id.
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Returns the name of the run's worker.
    pub fn name(&self) -> &str {
        &self.identity.address.name
    }

    /// Returns the run's lifecycle phase.
    pub fn phase(&self) -> Phase {
        self.phase
    }

    /// Returns the `config` with which the run was started.
    pub fn config(&self) -> &Data {
        &self.config
    }

    /// Returns the recipient of the run's output, or `None` if the run has no parent and the host publishes its output.
    pub fn outbox(&self) -> Option<&Address> {
        self.outbox.as_ref()
    }

    /// Returns the number of turns so far.
    pub fn step(&self) -> u64 {
        self.step
    }

    /// Returns whether a branch is waiting for a message. Otherwise, messages must stay in the mailbox.
    pub fn accepts_messages(&self) -> bool {
        if let Some(tasks) = &self.tasks {
            return self.phase == Phase::Waiting && tasks.accepts_messages();
        }
        let waits = |branch: &Shared<Branch>| matches!(branch.wait, Wait::Message { .. });
        self.phase == Phase::Waiting && self.branches.iter().any(waits)
    }

    /// Returns the number of saga steps that have not been undone, including undos in progress, and the number of
    /// children that it has spawned, some of which may have ended.
    pub fn pending_work(&self) -> (usize, u64) {
        if let Some(tasks) = &self.tasks {
            return (tasks.undo_count(), self.spawns);
        }
        let undos = self.branches.iter().map(|branch| branch.undos.len());
        let slots = self.branches.iter().flat_map(|branch| &branch.stack);
        let begun = slots.filter(|slot| matches!(slot, Slot::Saga { failure: Some(_) }));
        (undos.sum::<usize>() + begun.count(), self.spawns)
    }

    /// Returns the children whose results the run awaits. They are cancelled when the run ends.
    pub fn awaited_children(&self) -> Vec<Address> {
        if let Some(tasks) = &self.tasks {
            return tasks.awaited_children().cloned().collect();
        }
        let children = awaited(&self.branches);
        children.map(|(_, child)| child.clone()).collect()
    }

    /// Returns whether the run is waiting for a slot under its worker's `limit` option.
    pub fn waits_for_slot(&self, program: &Program) -> bool {
        let code = program
            .definition(self.definition)
            .map(|worker| &worker.code);
        let (Some(code), Some(branch)) = (code, self.branches.first()) else {
            return false;
        };
        let Some(Instruction::ActorCall { target, .. }) =
            code.instructions.get(branch.instruction as usize)
        else {
            return false;
        };
        let target = code.operands.get(target.0 as usize);
        matches!(target, Some(Operand::Limiter)) && matches!(branch.wait, Wait::Reply { .. })
    }

    /// Returns whether the run is undoing the steps of a saga, or is waiting for a cancelled child to do so.
    pub fn undoes(&self) -> bool {
        if let Some(tasks) = &self.tasks {
            return tasks.undoes();
        }
        let mut slots = self.branches.iter().flat_map(|branch| &branch.stack);
        slots.any(|slot| matches!(slot, Slot::Saga { failure: Some(_) }))
            || self.cancelled_children().next().is_some()
    }

    /// Iterates over the cancelled children that the run waits for, with the numbers of their calls.
    pub(crate) fn cancelled_children(&self) -> impl Iterator<Item = (u64, &Address)> {
        let cancelled = self.branches.iter().flat_map(|branch| &branch.cancelled);
        cancelled.map(|(call, child)| (*call, child))
    }

    /// Returns candidate addresses for the run's last `max` children, latest first, excluding awaited children. The run
    /// does not store each child's worker, so each child has one candidate per worker that the script can spawn.
    pub fn children(&self, program: &Program, max: u64) -> Vec<Address> {
        let Some(definition) = program.definition(self.definition) else {
            return Vec::new();
        };
        let instructions = definition.code.instructions.iter();
        let spawned = instructions.filter_map(|instruction| match instruction {
            Instruction::ActorSpawn { worker, .. } | Instruction::ActorRun { worker, .. } => {
                program.definition(*worker).map(|worker| &worker.name)
            }
            _ => None,
        });
        let names: BTreeSet<&String> = match self.tasks {
            Some(_) => program.workers().map(|worker| &worker.name).collect(),
            None => spawned.collect(),
        };
        let awaited = self.awaited_children();
        let numbers = (0..self.spawns).rev().take(max as usize);
        let children = numbers.flat_map(|number| {
            let key = child_key(&self.identity.run, number);
            let address = move |name: &&String| Address::keyed(String::clone(name), key.clone());
            names.iter().map(address).collect::<Vec<_>>()
        });
        children.filter(|child| !awaited.contains(child)).collect()
    }

    /// Iterates over the numbers of the run's pending timers.
    pub fn timers(&self) -> impl Iterator<Item = u64> {
        let tasks = self
            .tasks
            .iter()
            .flat_map(|tasks| tasks.table().timer_numbers());
        self.branches
            .iter()
            .flat_map(|branch| branch.wait.timers())
            .chain(tasks)
    }

    /// Iterates over the run's subscriptions.
    pub fn watches(&self) -> impl Iterator<Item = CallId> {
        let run = self.identity.run;
        let numbers = self.branches.iter().flat_map(|branch| match &branch.wait {
            Wait::Value { watch, .. } => vec![*watch],
            Wait::Sources(state) => state.subscriptions(),
            _ => Vec::new(),
        });
        let waits = self.tasks.iter().flat_map(|tasks| &tasks.table().waits);
        let numbers = numbers.chain(waits.filter_map(|open| open.watch));
        numbers.map(move |number| CallId { run, number })
    }

    /// Returns the values of the open `withState` blocks, outermost first.
    pub fn open_states(&self) -> Vec<Data> {
        if let Some(tasks) = &self.tasks {
            return tasks
                .states()
                .map(|(_, object)| tasks.view(&object.into()))
                .collect();
        }
        open_states(&self.branches)
    }

    /// Returns the open `withState` blocks that are named with `as`, outermost first.
    pub fn named_states(&self, program: &Program) -> Vec<(String, Data)> {
        let states = self.kept_states(program).into_iter();
        states
            .filter_map(|state| state.name.map(|name| (name, state.value)))
            .collect()
    }

    /// Returns the encoded update for subscribers to a result or named state. A state that is not open is `undefined`.
    pub fn update_for(
        &self,
        program: &Program,
        part: &Part,
        limits: &Limits,
        semantics: u32,
    ) -> Data {
        let wait = self.branches.first().map(|branch| &branch.wait);
        match (part, wait) {
            (Part::Result, Some(Wait::Sources(state))) => {
                state.update(&self.identity.address).to_data_for(semantics)
            }
            (Part::Result, _) if self.is_reactive(program) => {
                let message = format!("the reactive function {} has ended", self.identity.address);
                error_update(codes::ENDED.code, &message)
            }
            (Part::Result, _) => {
                let name = self.name();
                let message = format!(
                    "`{name}` is a worker, not a reactive function: read one of its states, `stateOf(worker(\"{name}\", key), \"state\")`"
                );
                error_update(codes::UNREADABLE.code, &message)
            }
            (Part::State(name), _) => {
                let named = self.named_states(program);
                let found = named.into_iter().find(|(dependency, _)| dependency == name);
                let value = found.map(|(_, value)| value).unwrap_or_default();
                if u64::from(value.shape().byte_count) > limits.message_bytes {
                    let message = Limit::MessageBytes.message_for(limits, semantics);
                    return error_update(codes::LIMIT_MESSAGE.code, &message);
                }
                SourceUpdate::value(value).to_data_for(semantics)
            }
        }
    }

    /// For a reactive function, returns its result for clients: `{ value }` or `{ error }`, plus `sources` with their
    /// versions. It has neither until the first result is computed.
    pub fn reactive_result(&self) -> Option<Data> {
        match self.branches.first().map(|branch| &branch.wait) {
            Some(Wait::Sources(state)) => Some(state.shown()),
            _ => None,
        }
    }

    fn is_reactive(&self, program: &Program) -> bool {
        let definition = program.definition(self.definition);
        definition.is_some_and(|definition| definition.options.reactive)
    }

    /// Returns the file and position of the command at which the run waits.
    pub fn waits_at<'p>(&self, program: &'p Program) -> Option<(&'p Source, Position)> {
        if let Some(tasks) = &self.tasks {
            return program.sources().locate(
                tasks
                    .wait_offset(program)
                    .unwrap_or(program.definition(self.definition)?.span.start),
            );
        }
        let definition = program.definition(self.definition)?;
        let waits = |branch: &&Shared<Branch>| branch.wait.is_for_input();
        let branch = self.branches.iter().find(waits);
        let branch = branch.or_else(|| self.branches.first())?;
        let span = definition.code.spans.get(branch.instruction as usize)?;
        program.sources().locate(span.start)
    }

    /// Returns the run as it resumes after a failure: at the wait and with the state that it had `before` the failed
    /// turn. The counters come from `self`, the run after that turn, so that no child or timer number is reused.
    ///
    /// After a trap, the result equals `self`.
    pub fn resumed_at(&self, before: &Worker) -> Worker {
        // An async worker fails, instead of trapping, only if it does not resume.
        if self.tasks.is_some() && self.phase == Phase::Ended {
            return self.clone();
        }

        Worker {
            spawns: self.spawns,
            timers: self.timers,
            calls: self.calls,
            step: self.step,
            ..before.clone()
        }
    }

    /// Returns the run's counters, from which child keys, timer and call numbers, and randomness derive.
    pub fn counts(&self) -> Counts {
        Counts {
            spawns: self.spawns,
            timers: self.timers,
            calls: self.calls,
            turns: self.step,
        }
    }

    /// Returns whether two runs are equal, ignoring the state from which they derive idempotency keys.
    #[must_use]
    pub fn waits_like(&self, other: &Worker) -> bool {
        let plain = |worker: &Worker| {
            let mut worker = worker.clone();
            for branch in &mut worker.branches {
                branch.requests = RequestTracker::default();
            }
            worker
        };
        plain(self) == plain(other)
    }

    /// Sets the counters of a new run, so that it can continue in place of another.
    #[must_use]
    pub fn counting_from(self, counts: Counts) -> Worker {
        Worker {
            spawns: counts.spawns,
            timers: counts.timers,
            calls: counts.calls,
            step: counts.turns,
            ..self
        }
    }

    /// Ends the run and clears its waits. The values of open states remain available through `open_states`.
    pub(crate) fn end(&mut self) {
        self.phase = Phase::Ended;
        for at in 0..self.branches.len() {
            let next = self.branches.get(at + 1);
            let is_open = next.is_some_and(|next| next.parent == Some(at as u32));
            self.branches[at].wait = match self.branches[at].wait {
                Wait::Branches => Wait::Branches,
                Wait::AbandonedBranches(_) | Wait::Abandoned if is_open => Wait::Branches,
                _ => Wait::Ready,
            };
        }
    }
}
