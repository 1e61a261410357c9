//! Applies the rest of a closed replica's log to its state, before that becomes the source of a recovery.
//!
//! A store lacks the entries since its last flush, and a follower learns late that an entry is committed. Either kind may
//! have been acknowledged.

use bytes::Bytes;
use cluster::store::GroupId;
use cluster::{Command, Entry};

use crate::errors::MachineError;
use crate::log::{self, Log, decode_entry};
use crate::payloads::PayloadStore;
use crate::types::{Payload, Reference};

const READ_BYTES: u64 = 4 << 20;

/// Passes the entries from index `next` on to `apply`, each with the number of entries up to it. Stops before a split,
/// which may not have been committed, and before an entry whose payload is on other nodes. Blocks.
pub(super) fn replay(
    (log, payloads): (&Log, &PayloadStore),
    (group, mut next): (GroupId, u64),
    mut apply: impl FnMut(u64, &[u8]) -> Result<(), MachineError>,
) -> Result<(), MachineError> {
    let group = log::GroupId(u64::from(group.0));
    let end = log.group_state(group).last.map_or(0, |last| last + 1);
    while next < end {
        let read = log
            .read(group, next, end, READ_BYTES)
            .map_err(MachineError::broken)?;
        if read.first().map(|(index, _)| *index) != Some(next) {
            return Ok(());
        }
        for (index, bytes) in read {
            next = index + 1;
            let entry = decode_entry(index, &bytes).map_err(MachineError::broken)?;
            let Payload::Normal(data) = entry.payload else {
                continue;
            };
            let data = match Reference::read(&data.0) {
                None => data.0,
                Some((reference, stamp)) => match payloads.get(reference) {
                    Ok(Some(payload)) => Bytes::from([stamp, &payload].concat()),
                    _ => return Ok(()),
                },
            };
            let commands = Entry::decode(&data).map_err(MachineError::broken)?.commands;
            if commands.iter().any(|it| matches!(it, Command::Split(_))) {
                return Ok(());
            }
            apply(next, &data)?;
        }
    }
    Ok(())
}
