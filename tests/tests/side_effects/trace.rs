//! The record of one case, which the checks read.

use std::collections::{BTreeMap, BTreeSet};

use sandbox::Address;
use vm::{Data, StepKey};

use crate::script::{Id, Location, Text};

/// An instance, and how often an operator had restarted it.
pub(crate) type Run = (Address, u32);

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Action {
    Do(Id, StepKey),
    Undo(Id, StepKey),
    /// A saga has ended without a failure.
    Commit(Id),
    Spawn(Id, Address),
    /// The run migrated to this entry's version, and waits at this line.
    Move(usize),
    /// An operator killed or restarted the run.
    Kill,
}

#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub run: Run,
    /// The version of the script that the run had.
    pub version: usize,
    /// The items of the enclosing loops.
    pub items: Vec<Data>,
    pub action: Action,
}

#[derive(Debug, Default)]
pub(crate) struct Trace {
    pub versions: Vec<Text>,
    pub entries: Vec<Entry>,
    /// The keys of the requests that the service performed.
    pub performed: BTreeSet<StepKey>,
    /// The notes in the history of each instance.
    pub notes: BTreeMap<Address, Vec<String>>,
    /// The runs that reached the end of their script, with the versions that they had.
    pub completed: BTreeMap<Run, BTreeSet<usize>>,
    /// The instances that still ran at the end.
    pub unfinished: BTreeSet<Address>,
}

impl Trace {
    pub(crate) fn location(&self, version: usize, step: Id) -> Option<&Location> {
        self.versions[version].steps.get(&step)
    }

    /// The entries of the same run after the one at `at`.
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
    /// One logical step was performed under two keys.
    TwoKeys,
    /// A step that had been undone was repeated under its old key, so the service ignored it.
    KeyReusedAfterUndo,
    /// A step was undone more often than it was performed.
    UndoneTwice,
    /// A request was sent for the first time after its call had ended.
    SentAfterEnd,
    /// A performed step was neither undone nor reported.
    NotUndone,
    /// A parent continued while its child was undoing.
    ParentOvertook,
    /// A run completed without a step that all of its versions require.
    Skipped,
    /// `idle` completed a run that waited for a slot or a call.
    CompletedWhileBusy,
    /// A run did not end although every request was answered and every message sent.
    Stuck,
}

pub(crate) type Violations = Vec<(Violation, String)>;
