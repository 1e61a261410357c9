//! Maintains the index of instances by label.
//!
//! The index reflects each instance's state after its last turn. A turn that changes no label writes nothing, and a
//! worker without labels costs nothing.

use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::codes;
use crate::engine::Run;
use crate::keys;
use crate::query;
use crate::record::{InstanceRecord, LabelsRecord};
use crate::shard::{Records, ShardError};

impl Records {
    /// Stores the run's current labels.
    pub(in crate::shard) fn label(
        &mut self,
        instance: &InstanceRecord,
        run: &mut dyn Run,
    ) -> Result<(), ShardError> {
        match self.labels_of(run) {
            Some(now) => self.set_labels(instance, &now),
            None => Ok(()),
        }
    }

    /// Like [`Records::label`], but always replaces the labels of the previous run or program.
    pub(in crate::shard) fn replace_labels(
        &mut self,
        instance: &InstanceRecord,
        run: &mut dyn Run,
    ) -> Result<(), ShardError> {
        let now = self.labels_of(run);
        self.set_labels(instance, &now.unwrap_or_default())
    }

    /// Computes a run's labels. A panic becomes a label error, because it would otherwise stop the shard on every node.
    fn labels_of(&mut self, run: &mut dyn Run) -> Option<LabelsRecord> {
        let mut spent = 0;
        let result = catch_unwind(AssertUnwindSafe(|| {
            run.labels(&self.limits.turn, self.semantics, &mut spent)
        }));
        self.charge(spent);
        result.unwrap_or_else(|_| {
            let reason = "a bug in the engine; please report it with the script of this instance";
            Some(LabelsRecord {
                error: Some(format!("{}: {reason}", codes::INTERNAL)),
                ..LabelsRecord::default()
            })
        })
    }

    pub(in crate::shard) fn set_labels(
        &mut self,
        instance: &InstanceRecord,
        now: &LabelsRecord,
    ) -> Result<(), ShardError> {
        let before = query::labels_of_slot(&*self.store, instance.slot)?;
        if before == *now {
            return Ok(());
        }
        if before.error != now.error {
            self.set_label_error(instance, now.error.as_deref())?;
        }
        let address = &instance.address;
        let has_changed = |name: &String| {
            now.labels.get(name) != before.labels.get(name)
                || now.numeric_strings.contains(name) != before.numeric_strings.contains(name)
        };
        for label in &before.labels {
            if has_changed(label.0) {
                self.store.delete(&keys::labelled(label, address));
                self.index_label(instance, label, false);
                self.order_label(address, (&before, label.0), false);
            }
        }
        for label in &now.labels {
            if has_changed(label.0) {
                let index_key = keys::labelled(label, address);
                self.store.put(&index_key, keys::encode_record(address));
                self.index_label(instance, label, true);
                self.order_label(address, (now, label.0), true);
            }
        }
        let key = keys::labels(instance.slot);
        let bytes = keys::encode_labels(now);
        self.meta.link(keys::LABELS, &bytes);
        if now.is_empty() {
            self.store.delete(&key);
        } else {
            self.store.put(&key, bytes);
        }
        Ok(())
    }
}
