//! Checkpoints: history steps that record a run without its unreachable objects.
//!
//! A heap keeps deleted objects until its next collection, and so do its frames. After a checkpoint, neither the run nor
//! a replay needs anything that the script had deleted. It is stored like a migration to the same program.

use crate::keys::{self, step};
use crate::record::{Fact, HistoryRecord, InstanceRecord, TurnInput, TurnOutcome};
use crate::shard::state::cache::Instance;
use crate::shard::turns::effects::EffectsSummary;
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::turns::turn::corrupt;
use crate::shard::{Records, Routing, ShardError};

impl Routing {
    /// Collects the heap of a running instance, and adds the result to its history.
    pub(super) fn add_checkpoint(&mut self, instance: &mut Instance) -> Result<(), ShardError> {
        self.load_run(instance)?;
        let snapshot = instance.view().collected_snapshot();
        if let Some(snapshot) = &snapshot {
            let run = self.program_of(instance)?.resume(snapshot);
            *instance.run = Some(run.map_err(|reason| corrupt(&instance.record, &reason))?);
            self.records.charge(snapshot.len() as u64);
        }
        let records = &mut self.records;
        let program = instance.record.program;
        let stamp = records.own_stamp(Some(&instance.record.cause));
        let trigger = TurnTrigger::input(stamp, TurnInput::Migrated { program, snapshot });
        let mut effects = EffectsSummary {
            at: records.time_of_turn(),
            count: 0,
            hash: [0; 16],
            facts: vec![Fact::Checkpoint],
        };
        instance.record.step += 1;
        let notes = vec!["a checkpoint, which replaces the earlier history".to_owned()];
        let outcome = TurnOutcome::Waiting;
        records.note_turn(instance, &trigger, [0; 16], &mut effects, &outcome, notes)
    }
}

impl Records {
    pub(super) fn stored_step(
        &self,
        record: &InstanceRecord,
        number: u64,
    ) -> Result<Option<HistoryRecord>, ShardError> {
        let key = keys::history(record.slot, number);
        let stored = self.store.get(&key)?.map(|bytes| step(&key, &bytes));
        Ok(stored.transpose()?.map(|(step, _)| step))
    }

    /// Removes the frame that precedes the oldest step. It would otherwise stay for as long as that step.
    pub(super) fn remove_leading_frame(&mut self, record: &InstanceRecord) {
        let key = keys::frame(record.slot, record.history_first - 1);
        self.store.delete(&key);
    }
}
