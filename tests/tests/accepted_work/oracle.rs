//! Accounts for each acknowledged start and message of an idle cluster.

use std::collections::BTreeMap;

use cluster::message::error_fields;
use cluster::query;
use cluster::record::{InstanceStatus, ProblemKind};

use super::observation::{Acknowledged, Observation};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Violation {
    /// The work has not succeeded, and neither a failure nor a wait is shown.
    Vanished,
    /// A call will never get a reply, and is not reported as cut off.
    Unanswered,
    /// The result is that of other work, or its effects are missing.
    FalseSuccess,
    /// An effect was performed or undone more than once.
    RepeatedEffect,
    /// A run asks again for a decision that it has acknowledged.
    LostDecision,
    /// The work has not succeeded, although every obstacle has been removed.
    NeedlessFailure,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fate {
    Succeeded,
    /// Its caller has its error, or its run is listed as failed.
    Failed,
    CutOff,
    DeadLetter,
    Suspended,
    Stopped,
    Waiting,
}

pub(super) struct Oracle<'a> {
    pub(super) program: &'a vm::Program,
    pub(super) seen: &'a Observation,
    pub(super) effects: &'a BTreeMap<(String, String), i64>,
    /// Whether the scenario has ended, so that nothing may wait any longer.
    pub(super) is_final: bool,
}

impl Oracle<'_> {
    pub(super) fn judge(&self, accepted: &Acknowledged) -> Result<Fate, Violation> {
        let id = accepted.work.id();
        let mut own = self.effects.iter().filter(|((work, _), _)| *work == id);
        if own.any(|(_, count)| !(0..=1).contains(count)) {
            return Err(Violation::RepeatedEffect);
        }
        let fate = match &accepted.work.method {
            None => self.judge_start(accepted)?,
            Some(method) if accepted.is_call => self.judge_call(accepted, method)?,
            Some(method) => self.judge_message(accepted, method)?,
        };
        if self.is_final && accepted.work.must_succeed && fate != Fate::Succeeded {
            return Err(Violation::NeedlessFailure);
        }
        Ok(fate)
    }

    fn judge_start(&self, accepted: &Acknowledged) -> Result<Fate, Violation> {
        let view = self
            .seen
            .instance(&accepted.to)
            .ok_or(Violation::Vanished)?;
        let is_listed = self.seen.has_problem(&accepted.to, ProblemKind::Failed, "");
        match view.status {
            InstanceStatus::Completed => {
                let result = view.result.as_ref().map(|body| body.data().unwrap());
                self.judge_result(accepted, &result.unwrap_or_default())
            }
            InstanceStatus::Failed if is_listed => Ok(Fate::Failed),
            InstanceStatus::Killed if accepted.is_stopped => Ok(Fate::Stopped),
            _ => self.pending(accepted).ok_or(Violation::Vanished),
        }
    }

    fn judge_call(&self, accepted: &Acknowledged, method: &str) -> Result<Fate, Violation> {
        match self.seen.replies.get(&accepted.message) {
            Some(reply) if error_fields(reply).is_some() => Ok(Fate::Failed),
            Some(reply) => self.judge_result(accepted, reply),
            None => self
                .cut_off(accepted, method)
                .or_else(|| self.pending(accepted))
                .ok_or(Violation::Unanswered),
        }
    }

    fn judge_message(&self, accepted: &Acknowledged, method: &str) -> Result<Fate, Violation> {
        if self.has_effects(accepted) {
            return Ok(Fate::Succeeded);
        }
        self.cut_off(accepted, method)
            .or_else(|| self.pending(accepted))
            .ok_or(Violation::Vanished)
    }

    fn judge_result(&self, accepted: &Acknowledged, result: &vm::Data) -> Result<Fate, Violation> {
        let is_own = result.to_json() == format!("{:?}", accepted.work.id());
        if is_own && self.has_effects(accepted) {
            Ok(Fate::Succeeded)
        } else {
            Err(Violation::FalseSuccess)
        }
    }

    fn has_effects(&self, accepted: &Acknowledged) -> bool {
        let mut effects = accepted.work.effects.iter();
        effects.all(|effect| self.effects.get(&(accepted.work.id(), effect.clone())) == Some(&1))
    }

    fn cut_off(&self, accepted: &Acknowledged, method: &str) -> Option<Fate> {
        let is_reported = self
            .seen
            .has_problem(&accepted.to, ProblemKind::Unresolved, method);
        is_reported.then_some(Fate::CutOff)
    }

    /// Returns the visible state from which the work can still continue.
    fn pending(&self, accepted: &Acknowledged) -> Option<Fate> {
        if self.seen.has_letter(accepted.work) {
            return Some(Fate::DeadLetter);
        }
        if self
            .seen
            .has_problem(&accepted.to, ProblemKind::Suspended, "")
        {
            return Some(Fate::Suspended);
        }
        let shown = self.waits(accepted);
        let is_expected = accepted
            .work
            .waits
            .iter()
            .any(|wait| shown.contains(wait.as_str()));
        (is_expected && !self.is_final).then_some(Fate::Waiting)
    }

    /// Describes what the message or its instance waits for.
    pub(super) fn waits(&self, accepted: &Acknowledged) -> String {
        if self.seen.early.contains(&accepted.message) {
            return "the start".to_owned();
        }
        let view = self.seen.instance(&accepted.to);
        let Some(view) = view.filter(|view| view.status == InstanceStatus::Running) else {
            return String::new();
        };
        if view.is_paused {
            return "a resume".to_owned();
        }
        let run = query::run(self.program, view).unwrap().unwrap();
        if run.waits_for_slot(self.program) {
            return "a slot".to_owned();
        }
        let waits = run.open_waits(self.program).into_iter().map(|wait| {
            let function = wait.at.map(|call| call.function).unwrap_or_default();
            format!("{} in {function}", wait.waits_for)
        });
        let schedules = run
            .named_states(self.program)
            .into_iter()
            .filter(|(name, _)| name == "schedules")
            .map(|(_, state)| state.to_json());
        Vec::from_iter(waits.chain(schedules)).join(", ")
    }
}
