//! The state of a run between turns: a plain value that can be stored, migrated and resumed.
//!
//! Its size depends on the blocks that are currently open, not on how long the run has existed. The mailbox, history
//! and restarts are managed by the host (the caller of this crate).

mod deletion;
mod inspect;
mod invariants;
mod kept_states;
mod labels;
mod open_calls;
mod open_waits;
mod records;
mod spans;
mod tables;
mod unresolved;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::commands::instruction::{Instruction, Operand};
use crate::program::Program;
use crate::protocol::{RunCore, child_key};
use crate::tasks::Tasks;
use crate::trees::{Branch, RequestTracker, Shared, Slot, Tree, Wait, awaited, open_states};
use js::data::{Address, Data};
use js::source::{Position, Source};

pub use crate::protocol::{
    CallId, Identity, Intent, KeptState, LIMITER_PREFIX, OUTBOX_PREFIX, Phase, RequestOptions,
    StepKey, Target, Unresolved, UnresolvedKind, is_retryable, key_text, outbox_of,
};
pub use crate::tasks::inspect::{HeapSize, WaitingCall, WaitingStack};
pub use open_waits::WaitSummary;
pub use records::{Changes, Records};
pub use tables::Redeclared;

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
    pub(crate) core: RunCore,
    /// Every worker has commands. Those of an async function or a class wait for its `limit` slot, and then for
    /// `tasks`.
    pub(crate) tree: Tree,
    /// `None` unless the worker is an async function or a class that has started.
    pub(crate) tasks: Option<Box<Tasks>>,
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
            core: RunCore::new(definition, identity),
            tree: Tree::new(),
            tasks: None,
        })
    }

    /// Returns this run as it was before its first input.
    pub(crate) fn unstarted(&self) -> Worker {
        Worker {
            core: RunCore::new(self.core.definition, self.core.identity.clone()),
            tree: Tree::new(),
            tasks: None,
        }
    }

    /// Returns the run's address and id.
    pub fn identity(&self) -> &Identity {
        &self.core.identity
    }

    /// Returns the name of the run's worker.
    pub fn name(&self) -> &str {
        &self.core.identity.address.name
    }

    /// Returns the run's lifecycle phase.
    pub fn phase(&self) -> Phase {
        self.core.phase
    }

    /// Returns the `config` with which the run was started.
    pub fn config(&self) -> &Data {
        &self.core.config
    }

    /// Returns a copy without the `config`, which an ended run no longer reads.
    #[must_use]
    pub fn without_config(&self) -> Worker {
        let mut worker = self.clone();
        worker.core.config = Data::Undefined;
        worker
    }

    /// Returns a copy without the objects that the run can no longer reach.
    #[must_use]
    pub fn collected(&self) -> Worker {
        let mut worker = self.clone();
        if let Some(tasks) = &mut worker.tasks {
            tasks.forget_rejections();
            **tasks = tasks.collected();
        }
        worker
    }

    /// Estimates the memory of an async function's or a class's heap. Also returns its size by the state limit's
    /// measure, which is close to its encoded size.
    pub fn heap_memory_bytes(&self) -> Option<(usize, usize)> {
        let image = &self.tasks.as_ref()?.image;
        Some((image.memory_bytes(), image.stored_bytes() as usize))
    }

    /// Returns the recipient of the run's output, or `None` if the run has no parent and the host publishes its output.
    pub fn outbox(&self) -> Option<&Address> {
        self.core.outbox.as_ref()
    }

    /// Returns the number of turns so far.
    pub fn step(&self) -> u64 {
        self.core.step
    }

    /// Returns whether a branch is waiting for a message. Otherwise, messages must stay in the mailbox.
    pub fn accepts_messages(&self) -> bool {
        if let Some(tasks) = &self.tasks {
            return self.core.phase == Phase::Waiting && tasks.accepts_messages();
        }
        let waits = |branch: &Shared<Branch>| matches!(branch.wait, Wait::Message { .. });
        self.core.phase == Phase::Waiting && self.tree.branches.iter().any(waits)
    }

    /// Returns the number of saga steps that have not been undone, including undos in progress, and the number of
    /// children that it has spawned, some of which may have ended.
    pub fn pending_work(&self) -> (usize, u64) {
        if let Some(tasks) = &self.tasks {
            return (tasks.undo_count(), self.core.spawns);
        }
        let undos = self.tree.branches.iter().map(|branch| branch.undos.len());
        let slots = self.tree.branches.iter().flat_map(|branch| &branch.stack);
        let begun = slots.filter(|slot| matches!(slot, Slot::Saga { failure: Some(_) }));
        (undos.sum::<usize>() + begun.count(), self.core.spawns)
    }

    /// Returns the children whose results the run awaits. They are cancelled when the run ends.
    pub fn awaited_children(&self) -> Vec<Address> {
        if let Some(tasks) = &self.tasks {
            return tasks.awaited_children().cloned().collect();
        }
        let children = awaited(&self.tree.branches);
        children.map(|(_, child)| child.clone()).collect()
    }

    /// Returns whether the run is waiting for a slot under its worker's `limit` option.
    pub fn waits_for_slot(&self, program: &Program) -> bool {
        let code = program
            .definition(self.core.definition)
            .map(|worker| &worker.code);
        let (Some(code), Some(branch)) = (code, self.tree.branches.first()) else {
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
        let mut slots = self.tree.branches.iter().flat_map(|branch| &branch.stack);
        slots.any(|slot| matches!(slot, Slot::Saga { failure: Some(_) }))
            || self.cancelled_children().next().is_some()
    }

    /// Iterates over the cancelled children that the run waits for, with the numbers of their calls.
    pub(crate) fn cancelled_children(&self) -> impl Iterator<Item = (u64, &Address)> {
        let cancelled = self
            .tree
            .branches
            .iter()
            .flat_map(|branch| &branch.cancelled);
        cancelled.map(|(call, child)| (*call, child))
    }

    /// Returns candidate addresses for the run's last `max` children, latest first, excluding awaited children. The run
    /// does not store each child's worker, so each child has one candidate per worker that the script can spawn.
    pub fn children(&self, program: &Program, max: u64) -> Vec<Address> {
        let Some(definition) = program.definition(self.core.definition) else {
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
        let numbers = (0..self.core.spawns).rev().take(max as usize);
        let children = numbers.flat_map(|number| {
            let key = child_key(&self.core.identity.run, number);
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
        self.tree
            .branches
            .iter()
            .flat_map(|branch| branch.wait.timers())
            .chain(tasks)
    }

    /// Iterates over the run's subscriptions.
    pub fn watches(&self) -> impl Iterator<Item = CallId> {
        let run = self.core.identity.run;
        let numbers = self
            .tree
            .branches
            .iter()
            .flat_map(|branch| match &branch.wait {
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
        open_states(&self.tree.branches)
    }

    /// Returns the open `withState` blocks that are named with `as`, outermost first.
    pub fn named_states(&self, program: &Program) -> Vec<(String, Data)> {
        let states = self.kept_states(program).into_iter();
        states
            .filter_map(|state| state.name.map(|name| (name, state.value)))
            .collect()
    }

    /// For a reactive function, returns its result for clients: `{ value }` or `{ error }`, plus `sources` with their
    /// versions. Until the first result is computed, it has `pending` instead.
    pub fn reactive_result(&self) -> Option<Data> {
        match self.tree.branches.first().map(|branch| &branch.wait) {
            Some(Wait::Sources(state)) => Some(state.shown(true)),
            _ => None,
        }
    }

    /// Returns the file and position of the command at which the run waits.
    pub fn waits_at<'p>(&self, program: &'p Program) -> Option<(&'p Source, Position)> {
        if let Some(tasks) = &self.tasks {
            return program.sources().locate(
                tasks
                    .wait_offset(program)
                    .unwrap_or(program.definition(self.core.definition)?.span.start),
            );
        }
        let definition = program.definition(self.core.definition)?;
        let waits = |branch: &&Shared<Branch>| branch.wait.is_for_input();
        let branch = self.tree.branches.iter().find(waits);
        let branch = branch.or_else(|| self.tree.branches.first())?;
        let span = definition.code.spans.get(branch.instruction as usize)?;
        program.sources().locate(span.start)
    }

    /// Returns the run as it resumes after a failure: at the wait and with the state that it had `before` the failed
    /// turn. The counters come from `self`, the run after that turn, so that no child or timer number is reused.
    ///
    /// After a trap, the result equals `self`.
    pub fn resumed_at(&self, before: &Worker) -> Worker {
        // An async worker fails, instead of trapping, only if it does not resume.
        if self.tasks.is_some() && self.core.phase == Phase::Ended {
            return self.clone();
        }

        let mut resumed = before.clone().counting_from(self.counts());
        // The failed turn has ended its spans, and none may end twice.
        resumed.core.spans.clone_from(&self.core.spans);
        resumed
    }

    /// Returns the run's counters, from which child keys, timer and call numbers, and randomness derive.
    pub fn counts(&self) -> Counts {
        Counts {
            spawns: self.core.spawns,
            timers: self.core.timers,
            calls: self.core.calls,
            turns: self.core.step,
        }
    }

    /// Returns whether two runs are equal, ignoring the state from which they derive idempotency keys.
    #[must_use]
    pub fn waits_like(&self, other: &Worker) -> bool {
        let plain = |worker: &Worker| {
            let mut worker = worker.clone();
            worker.core.spans = None;
            worker.core.key_salt = None;
            for branch in &mut worker.tree.branches {
                branch.requests = RequestTracker::default();
            }
            worker
        };
        plain(self) == plain(other)
    }

    /// Returns the explicit keys that this run or an earlier one of its instance has undone.
    pub fn renewals(&self) -> &[crate::protocol::Renewal] {
        self.core.renewals.as_deref().map_or(&[], Vec::as_slice)
    }

    /// Gives a new run the renewals of the previous one.
    pub fn inherit_renewals(&mut self, renewals: &[crate::protocol::Renewal]) {
        self.core.renewals = (!renewals.is_empty()).then(|| renewals.to_vec().into());
    }

    /// Gives a new run the salt of its namespace.
    pub fn set_key_salt(&mut self, salt: Option<crate::protocol::KeySalt>) {
        self.core.key_salt = salt;
    }

    /// Sets the counters of a new run, so that it can continue in place of another.
    #[must_use]
    pub fn counting_from(mut self, counts: Counts) -> Worker {
        self.core.spawns = counts.spawns;
        self.core.timers = counts.timers;
        self.core.calls = counts.calls;
        self.core.step = counts.turns;
        self
    }
}
