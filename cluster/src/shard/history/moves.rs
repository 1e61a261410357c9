//! Keeps one snapshot for the consecutive migrations of an idle actor, so that its history does not grow by a copy per deploy.
//!
//! No turn has run between them, so a replay needs only the last. The state before a conversion is in a frame.

use crate::engine::WorkerFacts;
use crate::keys::{self, step};
use crate::record::TurnInput;
use crate::shard::state::cache::Instance;
use crate::shard::{Records, ShardError};

/// A smaller snapshot costs little more than its step, and lets users view the state after that step.
const SUPERSEDED_BYTES_MIN: usize = 1 << 10;

impl Records {
    /// Removes the snapshot from an idle actor's latest step if that is a migration. Another migration must follow at once.
    pub(in crate::shard) fn supersede_migration(
        &mut self,
        instance: &Instance,
        facts: &WorkerFacts,
    ) -> Result<(), ShardError> {
        if !facts.class || facts.workflow || instance.view().has_running_handler() {
            return Ok(());
        }
        let record = &instance.record;
        let key = keys::history(record.slot, record.step);
        let Some(before) = self.store.get(&key)? else {
            return Ok(());
        };
        let (mut last, executed) = step(&key, &before)?;
        // A step is encoded by the rules of its version, and a checkpoint stands for the history that it has replaced.
        if !last.details.semantics.end().supersedes_migrations() || last.is_checkpoint() {
            return Ok(());
        }
        if let TurnInput::Migrated { snapshot, .. } = &mut last.input
            && snapshot
                .take_if(|it| it.len() >= SUPERSEDED_BYTES_MIN)
                .is_some()
        {
            let after = keys::encode_step(&last, executed);
            let saved = (before.len() - after.len()) as u64;
            self.meta.history_bytes = self.meta.history_bytes.saturating_sub(saved);
            self.store.put(&key, after);
        }
        Ok(())
    }
}
