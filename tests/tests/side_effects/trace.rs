//! The events recorded during one test case, and the violations that the checks can find in them.

use std::collections::{BTreeMap, BTreeSet};

use sandbox::Address;
use vm::{Data, StepKey};

use crate::side_effects::script::{Id, Location, Text};

/// Identifies a run by its instance and the number of times that an operator had restarted the instance.
pub(crate) type Run = (Address, u32);

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Action {
    Do(Id, StepKey),
    Undo(Id, StepKey),
    /// An async worker has seen a step succeed.
    Success(Id),
    /// A saga has ended without a failure.
    Commit(Id),
    Spawn(Id, Address),
    /// The run migrated to the script version of this trace entry, and is waiting at this source line.
    Move(usize),
    /// An operator killed or restarted the run.
    Kill,
}

#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub run: Run,
    /// The script version that the run was using.
    pub version: usize,
    /// The current item of each enclosing loop.
    pub items: Vec<Data>,
    pub action: Action,
}

#[derive(Debug, Default)]
pub(crate) struct Trace {
    pub versions: Vec<Text>,
    pub entries: Vec<Entry>,
    /// The idempotency keys of the requests that the service performed.
    pub performed: BTreeSet<StepKey>,
    /// The console lines in each instance's history, which include reports of steps that were not undone.
    pub notes: BTreeMap<Address, Vec<String>>,
    /// The runs that reached the end of their script, with the script versions that each one used.
    pub completed: BTreeMap<Run, BTreeSet<usize>>,
    /// The instances that were still running when the test case ended.
    pub unfinished: BTreeSet<Address>,
}

impl Trace {
    pub(crate) fn location(&self, version: usize, step: Id) -> Option<&Location> {
        self.versions[version].steps.get(&step)
    }

    /// Returns the entries after index `at` that belong to the same run.
    pub(crate) fn after(&self, at: usize) -> impl Iterator<Item = &Entry> + Clone {
        let run = &self.entries[at].run;
        self.entries[at + 1..]
            .iter()
            .filter(move |later| later.run == *run)
    }
}

/// A broken guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Violation {
    /// One logical step was performed twice, under different idempotency keys.
    TwoKeys,
    /// An undone step was repeated under its old idempotency key, so the service ignored it.
    KeyReusedAfterUndo,
    /// A step was undone more often than it was performed.
    UndoneTwice,
    /// A request was first sent after the script had stopped waiting for that call.
    SentAfterEnd,
    /// A performed step of a failed saga was neither undone nor reported as not undone.
    NotUndone,
    /// A parent continued while its child was still running compensations.
    ParentOvertook,
    /// A run completed without executing a step that every script version it used requires.
    Skipped,
    /// The `idle` timeout ended a run that was waiting for a concurrency slot or for the reply to a call.
    CompletedWhileBusy,
    /// A run failed with an error that its script cannot cause.
    Crashed,
    /// A run did not end although every request was answered and every message sent.
    Stuck,
}

pub(crate) type Violations = Vec<(Violation, String)>;
