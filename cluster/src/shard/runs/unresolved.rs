//! Handles runs that end with open sagas. A run that fails on an uncaught error undoes its steps first; if a run ends
//! without undoing them, history lists the unresolved side effects.

use std::sync::Arc;

use crate::engine::{End, Program, Thrown, TurnResult};
use crate::record::{InstanceStatus, TurnInput, TurnOutcome};
use crate::shard::state::cache::Instance;
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{Records, Routing, ShardError};

/// The key of the sender that history shows when an uncaught error cancels a run.
const SENDER_KEY: &str = "~error";

impl Records {
    /// Returns whether a run whose turn was rolled back must undo its sagas before it fails. If the turn ends the run
    /// without undoing them, adds the unresolved steps to its remarks.
    pub(in crate::shard) fn prepare_end(
        &mut self,
        instance: &Instance,
        trigger: &TurnTrigger,
        ran: &mut TurnResult,
        survives_error: bool,
    ) -> Result<bool, ShardError> {
        let fails = matches!(ran.end, End::Trapped(_)) && !survives_error;
        let must_undo = fails
            && self.semantics.tracks_sagas()
            && !matches!(trigger.input, TurnInput::Cancel { .. })
            && instance.view().has_work_to_undo();
        if fails && !must_undo || matches!(ran.end, End::KilledSelf) {
            ran.remarks
                .unresolved
                .extend(self.report_abandoned(instance)?);
        }
        Ok(must_undo)
    }

    /// Stores the error of a run that must undo its sagas first, and returns the input that starts the undos.
    pub(in crate::shard) fn cancel_after(
        &mut self,
        instance: &mut Instance,
        thrown: Thrown,
    ) -> TurnTrigger {
        let record = &mut *instance.record;
        record.failures = 1;
        record.error = Some(thrown.failure);
        let from = record.address.with_key(SENDER_KEY).ok();
        TurnTrigger::input(
            self.own_stamp(Some(&record.cause)),
            TurnInput::Cancel { from },
        )
    }

    /// Returns the uncaught error with which a run will fail once it has undone its sagas. Such a run is recognized by
    /// a nonzero failure count in a worker that never restarts.
    pub(in crate::shard) fn postponed_error(
        &self,
        program: &Arc<dyn Program>,
        instance: &Instance,
    ) -> Option<Thrown> {
        let record = &instance.record;
        let is_undoing = record.failures > 0
            && self.semantics.tracks_sagas()
            && program
                .worker(&record.worker)
                .is_some_and(|facts| !facts.restarts);
        record
            .error
            .clone()
            .filter(|_| is_undoing)
            .map(Thrown::from)
    }

    /// Adds the side effects that an ending run abandons to the problem groups, and returns their lines for history.
    fn report_abandoned(&mut self, instance: &Instance) -> Result<Vec<String>, ShardError> {
        let abandoned = self.abandoned(instance);
        self.update_unresolved(&instance.record, &[], &abandoned)?;
        Ok(abandoned.iter().map(ToString::to_string).collect())
    }

    /// Returns the side effects that a loaded run leaves unresolved if it ends now.
    fn abandoned(&self, instance: &Instance) -> Vec<vm::Unresolved> {
        let is_running = instance.record.status == InstanceStatus::Running;
        if !is_running || !self.semantics.tracks_sagas() {
            return Vec::new();
        }
        let mut entries = instance.view().abandoned();
        entries.retain(|it| {
            it.kind != vm::UnresolvedKind::CutOff || self.semantics.accounts_for_methods()
        });
        entries
    }
}

impl Routing {
    /// Adds the kill of a run to its history.
    pub(in crate::shard) fn note_kill(
        &mut self,
        instance: &mut Instance,
        trigger: &TurnTrigger,
    ) -> Result<(), ShardError> {
        if instance.record.status == InstanceStatus::Running {
            self.load_run(instance)?;
        }
        let notes = self.records.report_abandoned(instance)?;
        self.records
            .note_step(instance, trigger, &TurnOutcome::Killed, notes)
    }

    /// Before a restart, records the old run as killed if it leaves unresolved side effects. The run must be decoded.
    pub(in crate::shard) fn note_replaced(
        &mut self,
        instance: &mut Instance,
    ) -> Result<(), ShardError> {
        if self.records.abandoned(instance).is_empty() {
            return Ok(());
        }
        instance.record.step += 1;
        let stamp = self.records.own_stamp(Some(&instance.record.cause));
        self.note_kill(
            instance,
            &TurnTrigger::input(stamp, TurnInput::Kill { from: None }),
        )
    }
}
