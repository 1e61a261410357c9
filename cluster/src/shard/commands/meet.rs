//! `Handshake` and `HandshakeAck`: a shard announces its new incarnation to another shard, and they exchange their
//! positions in the old channels.
//!
//! Both channels then restart at number 1. Both commands are idempotent.

use crate::entries::command::{Meet, Met};
use crate::entries::outcome::Outcome;
use crate::shard::{ShardError, Workers};

pub(crate) fn meet(workers: &mut Workers, meet: &Meet) -> Result<Outcome, ShardError> {
    let known = workers.outbox.lives.of(meet.source);
    let outcome = workers.outbox.meet(meet)?;
    workers.outbox.records.forget_scheduled(Some(meet.source))?;
    // On a repeated handshake, runs that started since the first one keep their slots.
    if workers.outbox.lives.of(meet.source) > known {
        workers.forget_places(Some(meet.source))?;
        workers.ask_gates_again(Some(meet.source))?;
    }
    workers.run_queue()?;
    Ok(outcome)
}

pub(crate) fn met(workers: &mut Workers, met: &Met) -> Result<Outcome, ShardError> {
    workers.outbox.met(met)?;
    workers.run_queue()?;
    Ok(Outcome::Done)
}
