//! Stores the large input of a completed run only once: in the history step that started it.
//!
//! The record then has a marker in place of its `config`, and gets the input back if that step is removed first.

use bytes::Bytes;

use crate::keys;
use crate::message::Body;
use crate::record::{HistoryRecord, InstanceRecord, TurnInput};
use crate::shard::{Records, ShardError};
use crate::store::StateStore;

/// The size from which an input is not repeated. It is part of semantics version 6.
const LARGE_BYTES: usize = 2 << 10;

/// Stands for the input of the oldest history step. No value has this encoding.
const IN_HISTORY: &[u8] = &[0xff, 0xff];

/// Returns the input of the record's run if this step started it.
fn input_of(step: &HistoryRecord, record: &InstanceRecord) -> Option<Body> {
    match &step.input {
        TurnInput::Start { config, .. } if step.run == record.run => {
            Some(config.clone().with_span(None).with_cause(None))
        }
        _ => None,
    }
}

fn oldest_input(
    store: &dyn StateStore,
    record: &InstanceRecord,
) -> Result<Option<Body>, ShardError> {
    let key = keys::history(record.slot, record.history_first);
    let step = store.get(&key)?.map(|bytes| keys::step(&key, &bytes));
    Ok(step
        .transpose()?
        .and_then(|(step, _)| input_of(&step, record)))
}

/// Returns a run's input to its record. Call it before the oldest step is removed.
pub(in crate::shard) fn restore_input(record: &mut InstanceRecord, oldest: &HistoryRecord) {
    if record.config.bytes() == IN_HISTORY {
        record.config = input_of(oldest, record).unwrap_or_default();
    }
}

impl Records {
    /// Removes the input from the record of a completed run if history has it. Returns whether it did.
    pub(in crate::shard) fn release_input(
        &self,
        record: &mut InstanceRecord,
    ) -> Result<bool, ShardError> {
        let is_released = self.semantics.stores_inputs_once()
            && record.config.bytes().len() >= LARGE_BYTES
            && oldest_input(&*self.store, record)?
                .is_some_and(|input| input.bytes() == record.config.bytes());
        if is_released {
            record.config = Body::from_bytes(Bytes::from_static(IN_HISTORY));
        }
        Ok(is_released)
    }

    /// Returns the input of an instance's last run.
    pub(in crate::shard) fn last_input(&self, record: &InstanceRecord) -> Result<Body, ShardError> {
        if record.config.bytes() == IN_HISTORY {
            Ok(oldest_input(&*self.store, record)?.unwrap_or_default())
        } else {
            Ok(record.config.clone())
        }
    }
}
