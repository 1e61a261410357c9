//! A worker between two turns: a plain value that can be stored, moved and resumed.
//!
//! `turn` is the only thing that changes it; `snapshot` writes and reads it. Its size depends on what
//! is open at its wait, never on its age. Mailbox, history and restarts are left to its host.

mod asked;
mod calls;
mod key;
mod questions;
mod renewals;
mod undos;
mod unresolved;

use std::collections::BTreeSet;

use crate::codes;
use crate::commands::instruction::{BlockIndex, BlockKind, Instruction, Operand, WorkerIndex};
use crate::data::{Address, Data};
use crate::error::ScriptError;
use crate::limits::{Limit, Limits};
use crate::program::Program;
use crate::reactive::{Knowledge, Part, Told, told_error};
use crate::source::{Position, Source};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

pub(crate) use asked::{Asked, OpenCall, number_of, own_key, renewed_key, scope_of};
pub use calls::{
    CallId, GATE_PREFIX, Intent, OUTBOX_PREFIX, StepKey, Target, Terms, may_pass, outbox_of,
};
pub(crate) use calls::{gate_of, is_outbox_of};
pub(crate) use key::child_key;
pub use key::key_text;
pub(crate) use renewals::{Renewals, Scope};
pub(crate) use undos::Undo;
pub(crate) use unresolved::Site;
pub use unresolved::{Unresolved, UnresolvedKind};

/// Who an instance is: its address, and the id of this run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// `NAME/KEY`; the key is always present.
    pub address: Address,
    /// The id of this run; new for each life of the instance.
    pub run: [u8; 16],
}

/// The value of a `withState` block that outlives its run.
#[derive(Clone, Debug, PartialEq)]
pub struct KeptState {
    /// The block's name by `as`, where it has one.
    pub name: Option<String>,
    /// Its value.
    pub value: Data,
}

/// Why a worker could not be made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WorkerError {
    /// The program has no worker of that name.
    #[error("the program has no worker `{name}`")]
    UnknownWorker {
        /// The name that was asked for.
        name: String,
    },
}

/// One run of an instance between two turns.
#[derive(Clone, Debug, PartialEq)]
pub struct Worker {
    pub(crate) definition: WorkerIndex,
    pub(crate) identity: Identity,
    pub(crate) phase: Phase,
    pub(crate) config: Data,
    pub(crate) outbox: Option<Address>,
    /// One, until commands that run side by side open more: each behind the one that opened it and
    /// before those that were opened later, so that their order is that of the text.
    pub(crate) branches: Vec<Branch>,
    /// Children started so far; part of a child's key.
    pub(crate) spawns: u64,
    /// Timers set so far; a timer's number within the run.
    pub(crate) timers: u64,
    /// Calls made so far; a call's number within the run.
    pub(crate) calls: u64,
    pub(crate) step: u64,
    /// Places in the script, ascending, that services know under other numbers: from before it took this program.
    pub(crate) places: Vec<(u32, u32)>,
    /// None unless a saga has undone steps or left some in doubt.
    pub(crate) sagas: Option<Box<SagaRecords>>,
}

/// What a run keeps about its side effects besides the undos of its sagas.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct SagaRecords {
    pub(crate) renewals: Renewals,
    pub(crate) unresolved: Vec<Unresolved>,
    /// Whether a migration has changed a request that the run had sent, so that its key cannot be derived again.
    pub(crate) has_lost_keys: bool,
}

/// Where a run is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// Made, not started.
    New,
    /// Waits for a message or a timer.
    Waiting,
    /// Completed, failed or killed: no input does anything.
    Ended,
}

/// A thread of control: where it is, which blocks it has opened, and what they keep.
#[derive(Debug, PartialEq, Default, Serialize, Deserialize)]
pub(crate) struct Branch {
    pub(crate) instruction: u32,
    /// The blocks that it has opened and not left, outermost first. A few take no memory of their own.
    pub(crate) frames: SmallVec<[BlockIndex; 4]>,
    /// One value for each of them that keeps one.
    pub(crate) stack: Vec<Slot>,
    /// What it waits for.
    pub(crate) wait: Wait,
    /// What its open sagas undo when they fail, in the order in which it was done: those of an inner saga
    /// behind those of an outer one.
    pub(crate) undos: Vec<Undo>,
    /// The branch inside whose blocks it runs, which comes before it in the list.
    pub(crate) parent: Option<u32>,
    /// What it has asked of services. Snapshots keep it behind everything else.
    #[serde(skip)]
    pub(crate) asked: Asked,
    /// The cancelled children that must end before it continues, with the numbers of their calls. Snapshots store them in
    /// their extension.
    #[serde(skip)]
    pub(crate) cancelled: Vec<(u64, Address)>,
}

impl Clone for Branch {
    /// A copy is made to be run: it has room for what a turn most often opens, a message.
    fn clone(&self) -> Branch {
        Branch {
            instruction: self.instruction,
            frames: self.frames.clone(),
            stack: with_room(&self.stack),
            wait: self.wait.clone(),
            undos: self.undos.clone(),
            parent: self.parent,
            asked: self.asked.clone(),
            cancelled: self.cancelled.clone(),
        }
    }
}

/// A copy that can take one more without another allocation.
fn with_room<T: Clone>(items: &[T]) -> Vec<T> {
    let mut copy = Vec::with_capacity(items.len() + 1);
    copy.extend_from_slice(items);
    copy
}

impl Branch {
    /// What it counts for in the limit of a worker's state.
    pub(crate) fn kept_bytes(&self) -> u64 {
        let undos = self.undos.last().map_or(0, |undo| undo.total_bytes);
        let slots = self.stack.iter();
        slots.fold(undos, |sum, slot| sum + slot.kept_bytes())
    }
}

/// What a branch waits for between two turns.
#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub(crate) enum Wait {
    /// Nothing: it is to be run, or the run has not begun or is over.
    #[default]
    Ready,
    /// The branches that it has opened.
    Branches,
    /// A message that is offered to it, or the timer that ends its patience.
    Message { timer: Option<u64> },
    /// A timer; messages are kept for it.
    Time { timer: u64 },
    /// The reply to a call, or the timer of its time; messages are kept for it.
    Reply {
        call: PendingCall,
        timer: Option<u64>,
    },
    /// A value that matches, of the source of this subscription; messages are kept for it.
    Value { watch: u64, timer: Option<u64> },
    /// What its sources tell: it is a reactive function.
    Sources(Box<Knowledge>),
    /// The branches inside it that it has given up: their sagas undo what they did. How it goes on then.
    Undone(Box<Leaving>),
    /// Nothing: it was given up. Its sagas undo what they did when its turn has come.
    GivenUp,
    /// Its cancelled children. The run then ends with this result or failure.
    Ending(Box<Leaving>),
}

/// How a branch goes on when those that it has given up have undone what they did.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Leaving {
    /// Where it stands: a race is over.
    Join,
    /// Behind a block.
    Exit(BlockIndex),
    /// With the next round of a loop.
    Round(BlockIndex),
    /// Without an item, which has ended with this value.
    Item(BlockIndex, Data),
    /// With a failure, which is for what stands around the block. Without one the whole run fails.
    Failure(Option<BlockIndex>, ScriptError),
    /// With the end of the run and its result.
    Complete(Data),
}

/// A call that waits.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct PendingCall {
    /// Its number within the run.
    pub(crate) number: u64,
    /// How often it was sent.
    pub(crate) attempts: u32,
    /// Whether it rests before it is sent again.
    pub(crate) rests: bool,
    /// What is sent again, where the command says so.
    pub(crate) question: Option<Box<Question>>,
}

/// What a call says, and to whom.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Question {
    pub(crate) to: Target,
    pub(crate) message: Data,
}

impl Wait {
    /// Whether anything from outside can end it.
    pub(crate) fn is_for_input(&self) -> bool {
        !matches!(
            self,
            Wait::Ready | Wait::Branches | Wait::Undone(_) | Wait::GivenUp | Wait::Ending(_)
        )
    }

    /// The timer that ends the wait, where there is one.
    pub(crate) fn timer(&self) -> Option<u64> {
        match self {
            Wait::Ready
            | Wait::Branches
            | Wait::Sources(_)
            | Wait::Undone(_)
            | Wait::GivenUp
            | Wait::Ending(_) => None,
            Wait::Message { timer } | Wait::Reply { timer, .. } | Wait::Value { timer, .. } => {
                *timer
            }
            Wait::Time { timer } => Some(*timer),
        }
    }

    /// The timers that it has set.
    pub(crate) fn timers(&self) -> impl Iterator<Item = u64> {
        let clocks = match self {
            Wait::Sources(knowledge) => knowledge.sources.as_slice(),
            _ => &[],
        };
        let clocks = clocks.iter().filter_map(|known| known.timer);
        self.timer().into_iter().chain(clocks)
    }
}

/// What an open block keeps. Addresses are data, so that functions can be given them without a copy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Slot {
    State(Data),
    /// The sender is an address, or `undefined` for a message from outside; `call` is its call that
    /// waits for a reply.
    Message {
        body: Data,
        sender: Data,
        call: Option<CallId>,
    },
    /// An address.
    Child(Data),
    /// Of an attempt.
    Attempt {
        failures: u32,
    },
    /// What an attempt failed with.
    Failure(Data),
    /// An array, and the place of the item that a loop over it has come to.
    Items {
        items: Data,
        at: u32,
    },
    /// Of a saga: what it fails with, while its undos run.
    Saga {
        failure: Option<Box<ScriptError>>,
    },
    /// Of items that run at a time: those from `next` on wait. In the place of each before it is what it gave.
    Results {
        items: Vec<Data>,
        next: u32,
    },
    /// One of those items, and its place among them.
    Item {
        value: Data,
        at: u32,
    },
    /// The address of a child whose end is the reply to a call, and that end where it has come already.
    Called {
        child: Data,
        call: u64,
        end: Option<Data>,
    },
    /// Only in an undo: the value at the same position of an earlier undo of the branch.
    Shared {
        undo: u32,
        /// Of a loop: the item that it had come to.
        item: u32,
        /// Whether it is a state that has changed since, which the undo does not read.
        is_stale: bool,
    },
}

impl Slot {
    /// The size of its value.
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

    /// What an undo keeps of it: it begins no items, and waits for no end.
    pub(crate) fn for_undo(&self) -> Slot {
        match self {
            Slot::Results { .. } => Slot::Results {
                items: Vec::new(),
                next: 0,
            },
            Slot::Called { child, .. } => Slot::Child(child.clone()),
            other => other.clone(),
        }
    }

    /// What it counts for in the limit of a worker's state.
    pub(crate) fn kept_bytes(&self) -> u64 {
        match self {
            Slot::State(value) | Slot::Items { items: value, .. } | Slot::Item { value, .. } => {
                u64::from(value.shape().byte_count)
            }
            Slot::Results { items, .. } => {
                let sizes = items.iter().map(|item| u64::from(item.shape().byte_count));
                sizes.sum()
            }
            _ => 0,
        }
    }

    /// The call whose reply is the end of a child, as long as that has not come.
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

/// The values of the open `withState` blocks of some branches, outermost first.
pub(crate) fn open_states(branches: &[Branch]) -> Vec<Data> {
    let slots = branches.iter().flat_map(|branch| &branch.stack);
    let states = slots.filter_map(|slot| match slot {
        Slot::State(value) => Some(value.clone()),
        _ => None,
    });
    states.collect()
}

/// The children whose ends some branches wait for, or are to wait for later, with the numbers of the calls.
pub(crate) fn awaited(branches: &[Branch]) -> impl Iterator<Item = (u64, &Address)> {
    let slots = branches.iter().flat_map(|branch| &branch.stack);
    slots.filter_map(Slot::awaited)
}

/// The item at a place of an array.
pub(crate) fn item_of(items: &Data, at: u32) -> Option<&Data> {
    match items {
        Data::Array(array) => array.items().get(at as usize),
        _ => None,
    }
}

/// What a run has had so far, in number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// Children.
    pub spawns: u64,
    /// Timers.
    pub timers: u64,
    /// Calls.
    pub calls: u64,
    /// Turns.
    pub turns: u64,
}

impl Counts {
    /// What is left of it without `other`; none where that has more of something.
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
    /// A run that has not started. Its first input is `Start`.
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
            branches: vec![Branch::default()],
            spawns: 0,
            timers: 0,
            calls: 0,
            step: 0,
            places: Vec::new(),
            sagas: None,
        })
    }

    /// Who it is.
    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// The name of its definition in the program: that of its address.
    pub fn name(&self) -> &str {
        &self.identity.address.name
    }

    /// Where it is in its life.
    pub fn phase(&self) -> Phase {
        self.phase
    }

    /// What it was started with.
    pub fn config(&self) -> &Data {
        &self.config
    }

    /// Where its output goes, unless it is the root whose output the host publishes.
    pub fn outbox(&self) -> Option<&Address> {
        self.outbox.as_ref()
    }

    /// Turns so far.
    pub fn step(&self) -> u64 {
        self.step
    }

    /// Whether a message can be given to it now. False before its start, in a delay or call (the mailbox
    /// keeps the message) and after its end.
    pub fn accepts_messages(&self) -> bool {
        let waits = |branch: &Branch| matches!(branch.wait, Wait::Message { .. });
        self.phase == Phase::Waiting && self.branches.iter().any(waits)
    }

    /// What its end leaves undone: steps of open sagas that only a failure would undo, also those that it undoes now, and
    /// the children that it has started, of which some may have ended.
    pub fn leaves(&self) -> (usize, u64) {
        let undos = self.branches.iter().map(|branch| branch.undos.len());
        let slots = self.branches.iter().flat_map(|branch| &branch.stack);
        let begun = slots.filter(|slot| matches!(slot, Slot::Saga { failure: Some(_) }));
        (undos.sum::<usize>() + begun.count(), self.spawns)
    }

    /// The children whose ends it waits for: they are cancelled when it ends.
    pub fn awaited_children(&self) -> Vec<Address> {
        let children = awaited(&self.branches);
        children.map(|(_, child)| child.clone()).collect()
    }

    /// Whether it has not begun, because as many runs work as its `limit` allows.
    pub fn waits_for_place(&self, program: &Program) -> bool {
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
        matches!(target, Some(Operand::Gate)) && matches!(branch.wait, Wait::Reply { .. })
    }

    /// Whether it is undoing the steps of a saga, or waits for a cancelled child that is.
    pub fn undoes(&self) -> bool {
        let mut slots = self.branches.iter().flat_map(|branch| &branch.stack);
        slots.any(|slot| matches!(slot, Slot::Saga { failure: Some(_) }))
            || self.cancelled_children().next().is_some()
    }

    /// The cancelled children whose ends it waits for, with the numbers of their calls.
    pub(crate) fn cancelled_children(&self) -> impl Iterator<Item = (u64, &Address)> {
        let cancelled = self.branches.iter().flat_map(|branch| &branch.cancelled);
        cancelled.map(|(call, child)| (*call, child))
    }

    /// The addresses that its last `most` children may have, the latest first: each is that of one of the workers which
    /// its script spawns. Those whose ends it waits for are left out.
    pub fn children(&self, program: &Program, most: u64) -> Vec<Address> {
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
        let names: BTreeSet<&String> = spawned.collect();
        let awaited: Vec<&Address> = awaited(&self.branches).map(|(_, child)| child).collect();
        let numbers = (0..self.spawns).rev().take(most as usize);
        let children = numbers.flat_map(|number| {
            let key = child_key(&self.identity.run, number);
            let address = move |name: &&String| Address::keyed(String::clone(name), key.clone());
            names.iter().map(address).collect::<Vec<_>>()
        });
        children.filter(|child| !awaited.contains(&child)).collect()
    }

    /// The timers that it waits for: of delays, and of waits that give up after a time.
    pub fn timers(&self) -> impl Iterator<Item = u64> {
        self.branches.iter().flat_map(|branch| branch.wait.timers())
    }

    /// The subscriptions that it has: of waits for a value, and of a reactive function.
    pub fn watches(&self) -> impl Iterator<Item = CallId> {
        let run = self.identity.run;
        let numbers = self.branches.iter().flat_map(|branch| match &branch.wait {
            Wait::Value { watch, .. } => vec![*watch],
            Wait::Sources(knowledge) => knowledge.subscriptions(),
            _ => Vec::new(),
        });
        numbers.map(move |number| CallId { run, number })
    }

    /// The values of the open `withState` blocks, outermost first.
    pub fn open_states(&self) -> Vec<Data> {
        open_states(&self.branches)
    }

    /// The open `withState` blocks that have a name by `as`, outermost first.
    pub fn named_states(&self, program: &Program) -> Vec<(String, Data)> {
        let states = self.kept_states(program).into_iter();
        states
            .filter_map(|state| state.name.map(|name| (name, state.value)))
            .collect()
    }

    /// The open `withState` blocks, outermost first: what the next run of a daemon begins with when this one
    /// has failed.
    pub fn kept_states(&self, program: &Program) -> Vec<KeptState> {
        let Some(definition) = program.definition(self.definition) else {
            return Vec::new();
        };
        let mut kept = Vec::new();
        for branch in &self.branches {
            let mut values = branch.stack.iter();
            for frame in &branch.frames {
                let block = definition.code.blocks.get(frame.0 as usize);
                let Some(kind) = block.map(|block| &block.kind) else {
                    continue;
                };
                let value = kind.handle().and_then(|_| values.next());
                if let (BlockKind::State { name, .. }, Some(Slot::State(value))) = (kind, value) {
                    let (name, value) = (name.clone(), value.clone());
                    kept.push(KeptState { name, value });
                }
            }
        }
        kept
    }

    /// What those who read a part of it are told. A state that is not open is `undefined`.
    pub fn told(&self, program: &Program, part: &Part, limits: &Limits) -> Data {
        let wait = self.branches.first().map(|branch| &branch.wait);
        match (part, wait) {
            (Part::Result, Some(Wait::Sources(knowledge))) => {
                knowledge.told(&self.identity.address).to_data()
            }
            (Part::Result, _) if self.is_reactive(program) => {
                let what = format!("the reactive function {} has ended", self.identity.address);
                told_error(codes::ENDED.code, &what)
            }
            (Part::Result, _) => {
                let name = self.name();
                let what = format!(
                    "`{name}` is a worker, not a reactive function: read one of its states, `stateOf(worker(\"{name}\", key), \"state\")`"
                );
                told_error(codes::UNREADABLE.code, &what)
            }
            (Part::State(name), _) => {
                let named = self.named_states(program);
                let found = named.into_iter().find(|(known, _)| known == name);
                let value = found.map(|(_, value)| value).unwrap_or_default();
                if u64::from(value.shape().byte_count) > limits.message_bytes {
                    let what = Limit::MessageBytes.message(limits);
                    return told_error(codes::LIMIT_MESSAGE.code, &what);
                }
                Told::value(value).to_data()
            }
        }
    }

    /// Of a reactive function: its result as people see it, `{ value }` or `{ error }`, or neither as long as
    /// it waits for its sources, which are `sources` with their versions.
    pub fn shown_result(&self) -> Option<Data> {
        match self.branches.first().map(|branch| &branch.wait) {
            Some(Wait::Sources(knowledge)) => Some(knowledge.shown()),
            _ => None,
        }
    }

    fn is_reactive(&self, program: &Program) -> bool {
        let definition = program.definition(self.definition);
        definition.is_some_and(|definition| definition.options.reactive)
    }

    /// The file and the place in it of the command at which it waits.
    pub fn waits_at<'p>(&self, program: &'p Program) -> Option<(&'p Source, Position)> {
        let definition = program.definition(self.definition)?;
        let waits = |branch: &&Branch| branch.wait.is_for_input();
        let branch = self.branches.iter().find(waits);
        let branch = branch.or_else(|| self.branches.first())?;
        let span = definition.code.spans.get(branch.instruction as usize)?;
        program.sources().locate(span.start)
    }

    /// The worker as it goes on after a failure: at the wait at which the failing turn began, with the
    /// state it had there. `self` is the worker after the turn, `before` the one before it; the counters
    /// go on, so that a child or timer of the failing turn never has its number given again.
    ///
    /// After a trap this is the worker itself.
    pub fn resumed_at(&self, before: &Worker) -> Worker {
        Worker {
            spawns: self.spawns,
            timers: self.timers,
            calls: self.calls,
            step: self.step,
            ..before.clone()
        }
    }

    /// How many children, timers, calls and turns it has had: what their numbers and its chance come from.
    pub fn counts(&self) -> Counts {
        Counts {
            spawns: self.spawns,
            timers: self.timers,
            calls: self.calls,
            turns: self.step,
        }
    }

    /// Whether it waits just as another does, whatever they have asked of services before.
    #[must_use]
    pub fn waits_like(&self, other: &Worker) -> bool {
        let plain = |worker: &Worker| {
            let mut worker = worker.clone();
            for branch in &mut worker.branches {
                branch.asked = Asked::default();
            }
            worker
        };
        plain(self) == plain(other)
    }

    /// A run that has not started and counts from there on, as one that goes on for another does.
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

    /// Ends the run: what its blocks kept is dropped, except the values of open states, which `open_states` still shows.
    pub(crate) fn end(&mut self) {
        self.phase = Phase::Ended;
        for at in 0..self.branches.len() {
            let next = self.branches.get(at + 1);
            let is_open = next.is_some_and(|next| next.parent == Some(at as u32));
            self.branches[at].wait = match self.branches[at].wait {
                Wait::Branches => Wait::Branches,
                Wait::Undone(_) | Wait::GivenUp if is_open => Wait::Branches,
                _ => Wait::Ready,
            };
        }
    }
}
