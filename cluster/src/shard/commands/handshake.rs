//! `Handshake` and `HandshakeAck`: a shard announces its new incarnation to another shard, and they exchange the
//! last sequence number that each received from the other.
//!
//! Numbering then restarts at 1 in both directions. Both commands are idempotent.

use crate::entries::command::{Handshake, HandshakeAck};
use crate::entries::outcome::Outcome;
use crate::shard::{ShardError, Workers};

pub(crate) fn handshake(
    workers: &mut Workers,
    handshake: &Handshake,
) -> Result<Outcome, ShardError> {
    let known = workers.routing.incarnations.of(handshake.source);
    let outcome = workers.routing.handshake(handshake)?;
    workers
        .routing
        .records
        .untrack_scheduled(Some(handshake.source))?;
    // Free `limit` slots only on the first handshake; a repeat must not free those of runs that started since.
    if workers.routing.incarnations.of(handshake.source) > known {
        workers.free_lost_slots(Some(handshake.source))?;
        workers.repeat_slot_requests(Some(handshake.source))?;
        workers.reconcile_permits()?;
    }
    workers.run_queue()?;
    Ok(outcome)
}

pub(crate) fn handshake_ack(
    workers: &mut Workers,
    handshake_ack: &HandshakeAck,
) -> Result<Outcome, ShardError> {
    workers.routing.handshake_ack(handshake_ack)?;
    workers.run_queue()?;
    Ok(Outcome::Done)
}
