//! Reads the size of a shard's history, for metrics and pruning.

use crate::keys::{self, QueryError, decode};
use crate::record::Meta;
use crate::store::StateRead;

/// The size of the history of all instances in a shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HistorySize {
    /// The approximate bytes of steps and their index entries, before compression.
    pub bytes: u64,
    /// The number of steps pruned early to free space.
    pub pruned_steps: u64,
    /// The number of records of messages that are not history steps.
    pub message_records: u64,
}

/// Returns the size of a shard's history.
pub fn history_size(reader: &dyn StateRead) -> Result<HistorySize, QueryError> {
    let Some(bytes) = reader.get(&[keys::META])? else {
        return Ok(HistorySize::default());
    };
    let meta: Meta = decode(&[keys::META], &bytes)?;
    Ok(HistorySize {
        bytes: meta.history_bytes,
        pruned_steps: meta.pruned_steps,
        message_records: meta.messages.len(),
    })
}
