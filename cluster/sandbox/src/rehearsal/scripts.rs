//! The programs of a deploy, and what their sources say.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster::ProgramId;
use compiler::Outline;
use vm::Program;

use super::Change;

/// Returns the strings that a program compares with, and that its successor has replaced. A sample must include the instances
/// that hold them.
#[must_use]
pub fn retired_choices(old: &Program, new: &Program) -> BTreeSet<String> {
    let replacements = Outline::of(old).replacements(&Outline::of(new));
    let choices = replacements.into_iter().filter(|it| it.siblings.is_none());
    choices.map(|it| it.gone).collect()
}

/// Returns the worker in `NAME/KEY`.
pub(super) fn worker_of(instance: &str) -> &str {
    instance
        .split_once('/')
        .map_or(instance, |(worker, _)| worker)
}

pub(super) struct Scripts {
    pub(super) change: Change,
    /// Whether the deploy moves the waiting runs.
    pub(super) migrates: bool,
    outlines: RefCell<BTreeMap<ProgramId, Arc<Outline>>>,
}

impl Scripts {
    pub(super) fn new(change: Change) -> Scripts {
        Scripts {
            migrates: change.verdicts.is_some(),
            change,
            outlines: RefCell::default(),
        }
    }

    pub(super) fn program(&self, id: ProgramId) -> Option<&Program> {
        self.change.programs.get(&id).map(Arc::as_ref)
    }

    pub(super) fn is_new(&self, id: ProgramId) -> bool {
        self.change.activated.values().any(|it| *it == id)
    }

    /// Returns the pairs of a deployed program and one that replaces it.
    pub(super) fn successions(&self) -> BTreeSet<(ProgramId, ProgramId)> {
        let activated = self.change.activated.iter();
        activated
            .filter_map(|(name, new)| Some((*self.change.deployed.get(name)?, *new)))
            .collect()
    }

    /// Returns whether the deploy edits scripts, and keeps their runtime. Another runtime can differ in how it repeats steps.
    pub(super) fn changes_only_scripts(&self) -> bool {
        let files = |id: ProgramId, of_runtime: bool| {
            let all = self
                .program(id)
                .into_iter()
                .flat_map(|it| it.sources().iter());
            let chosen = all.filter(|it| it.is_runtime() == of_runtime);
            BTreeMap::from_iter(chosen.map(|it| (&it.name, &it.text)))
        };
        let is_edited =
            |(old, new): &(ProgramId, ProgramId)| files(*old, false) != files(*new, false);
        let keeps_runtime = |(old, new): &(ProgramId, ProgramId)| {
            let (old, new) = (files(*old, true), files(*new, true));
            old.iter()
                .all(|(name, text)| new.get(name).is_none_or(|it| it == text))
        };
        let successions = self.successions();
        successions.iter().any(is_edited) && successions.iter().all(keeps_runtime)
    }

    pub(super) fn outline(&self, id: ProgramId) -> Arc<Outline> {
        let parse = || Arc::new(self.program(id).map(Outline::of).unwrap_or_default());
        Arc::clone(self.outlines.borrow_mut().entry(id).or_insert_with(parse))
    }

    /// Returns `FILE:LINE`.
    pub(super) fn place(&self, id: ProgramId, offset: u32) -> String {
        let located = self.program(id).and_then(|it| it.sources().locate(offset));
        located.map_or_else(
            || "an unknown line".to_owned(),
            |(file, at)| format!("{}:{}", file.name, at.line),
        )
    }

    /// Returns whether the deploy raises the `version` of a worker without a `migrate`, which declares that it accepts the
    /// old values as they are.
    pub(super) fn accepts_old_values(&self, worker: &str) -> bool {
        let new = self.change.activated.get(worker);
        let new = new.and_then(|id| self.program(*id)?.worker(worker));
        self.raises_version(worker) && new.is_some_and(|it| !it.has_migrate())
    }

    /// Returns whether a worker gets another `version`, which is a lower one in a rollback.
    pub(super) fn changes_version(&self, worker: &str) -> bool {
        let version = |names: &BTreeMap<String, ProgramId>| {
            Some(self.program(*names.get(worker)?)?.worker(worker)?.version())
        };
        let versions = version(&self.change.deployed).zip(version(&self.change.activated));
        versions.is_some_and(|(old, new)| old != new)
    }

    /// Returns whether the deploy raises the `version` of a worker. That settles what `migrate` cannot convert.
    pub(super) fn raises_version(&self, worker: &str) -> bool {
        let definition = |id: &ProgramId| self.program(*id)?.worker(worker);
        let [old, new] = [&self.change.deployed, &self.change.activated].map(|it| it.get(worker));
        // A migration after the deploy takes runs from earlier programs.
        let plans = self.change.plans.keys();
        let earlier = plans.filter(|(name, _)| name == worker && old == new);
        let mut olds = earlier.map(|(_, id)| id).chain(old).filter_map(definition);
        new.and_then(definition)
            .is_some_and(|new| olds.any(|old| new.version() > old.version()))
    }
}
