//! Lets a failed workflow continue at the request whose reply has made it fail.
//!
//! The shard keeps the run as it was before its last turn, provided that nobody else has seen an effect of that turn.
//! A revival puts that run back as a suspended one, and history records it like a migration to the same program.

use transport::Address;

use super::facts::FactLog;
use super::trigger::TurnTrigger;
use crate::codes;
use crate::engine::{Effect, End, Run, TurnResult};
use crate::entries::outcome::Rejection;
use crate::keys;
use crate::limits::FRAME_BYTES_MAX;
use crate::record::{
    BeforeFailure, InstanceRecord, InstanceStatus, KeptInput, TurnInput, TurnOutcome,
};
use crate::shard::state::cache::Instance;
use crate::shard::{Records, ShardError, Workers};

fn is_private(effect: &Effect) -> bool {
    match effect {
        Effect::SetTimer { .. } | Effect::CancelTimer { .. } => true,
        Effect::Send { to: Some(to), .. } => to.name == vm::reserved::STORED_RESULTS,
        _ => false,
    }
}

impl BeforeFailure {
    /// Returns `None` unless the turn has failed a workflow that can be revived. Its effects must not be performed yet.
    pub(super) fn of(
        instance: &Instance,
        trigger: &TurnTrigger,
        ran: &TurnResult,
        before: Option<&dyn Run>,
    ) -> Option<BeforeFailure> {
        let (End::Failed(thrown), TurnInput::Reply { call, .. }) = (&ran.end, &trigger.input)
        else {
            return None;
        };
        let before = before?;
        let record = &instance.record;
        let view = before.view();
        // The end of the run withdraws its other calls, fails its callers, and notifies its parent.
        let is_unseen = view.can_repeat_request()
            && thrown.failure.code != vm::CANCELLED
            && ran.effects.iter().all(is_private)
            && view.requests().iter().all(|(other, _)| other == call)
            && !view.undoes()
            && view.unanswered().is_empty()
            && record.watcher.is_none();
        let snapshot = is_unseen.then(|| before.snapshot());
        Some(BeforeFailure {
            step: record.step,
            snapshot: snapshot.filter(|it| it.len() <= FRAME_BYTES_MAX)?,
            timers: record.timers.to_vec(),
            reply: trigger.as_message(&record.address)?,
        })
    }
}

impl Records {
    pub(super) fn allow_revival(&mut self, record: &InstanceRecord, before: BeforeFailure) {
        if record.status == InstanceStatus::Failed && self.semantics.revives_failed_runs() {
            self.put_kept_input(record, &KeptInput::BeforeFailure(Box::new(before)));
        }
    }

    /// Drops what a failed run needs to be revived.
    pub(in crate::shard) fn prevent_revival(&mut self, record: &InstanceRecord) {
        if record.status == InstanceStatus::Failed {
            self.store.delete(&keys::kept_input(record.slot));
        }
    }
}

impl Workers {
    /// Turns a failed workflow into a suspended one. Returns `None` if the address has no such workflow.
    pub(crate) fn revive(
        &mut self,
        address: &Address,
    ) -> Result<Option<Result<(), Rejection>>, ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(None);
        };
        let mut result = None;
        if instance.record.status == InstanceStatus::Failed {
            let program = self.routing.program_of(&instance)?;
            let is_workflow = program
                .worker(&instance.record.worker)
                .is_some_and(|it| it.workflow);
            result = match self.routing.records.kept_input(&instance.record)? {
                Some(KeptInput::BeforeFailure(before)) if before.is_latest(&instance.record) => {
                    // Earlier versions revive the run, and then refuse to resume it.
                    let checks_pause = self.routing.records.semantics.reports_resumability();
                    match self.routing.worker_paused(address) {
                        Some(rejection) if checks_pause => Some(Err(rejection)),
                        _ => Some(Ok(self.put_back_run(&mut instance, *before)?)),
                    }
                }
                _ if is_workflow => Some(Err(Rejection::new(
                    codes::NOT_RESUMED,
                    format!(
                        "{address} has failed, and cannot continue: it did not fail on the reply to its only open request, it has sent something since, or another worker has received its error; `troupe restart` starts a new run"
                    ),
                ))),
                _ => None,
            };
        }
        self.cache.put(handle, instance);
        Ok(result)
    }

    fn put_back_run(
        &mut self,
        instance: &mut Instance,
        before: BeforeFailure,
    ) -> Result<(), ShardError> {
        self.routing.load_run(instance)?;
        let reported = instance.view().unresolved();
        *instance.run = None;
        instance.record.snapshot = Some(before.snapshot.clone());
        self.routing.load_run(instance)?;
        self.routing.records.note_unresolved(instance, &reported)?;
        let record = &mut *instance.record;
        record.status = InstanceStatus::Running;
        record.ended_ms = None;
        record.failures = 0;
        record.step += 1;
        record.retry_replies = vec![before.reply];
        let input = TurnInput::Migrated {
            program: record.program,
            snapshot: Some(before.snapshot),
        };
        let stamp = self.routing.records.own_stamp(Some(&record.cause));
        let trigger = TurnTrigger::input(stamp, input);
        let timers = before.timers.iter().map(|set| Effect::SetTimer {
            timer: set.timer,
            at_ms: set.due_ms,
        });
        let mut done = self.perform(instance, &trigger, timers.collect(), FactLog::default())?;
        let records = &mut self.routing.records;
        let note = vec!["the failed run continues before its last turn".to_owned()];
        let outcome = TurnOutcome::Waiting;
        records.note_turn(instance, &trigger, [0; 16], &mut done, &outcome, note)?;
        if let Some(run) = &mut *instance.run {
            records.label(&instance.record, &mut **run)?;
        }
        records.put_kept_input(&instance.record, &KeptInput::Refusal);
        instance.record.backoff_until_ms = Some(crate::record::UNTIL_RESUMED);
        Ok(())
    }
}
