//! `Deliver`: accepts parcels from another shard.
//!
//! Each parcel number is accepted once and in order, even if batches are duplicated or reordered. Parcels are never
//! rejected because of load, since backpressure between shards could deadlock.

use transport::DecodeError;

use crate::codes;
use crate::entries::command::Deliver;
use crate::entries::outcome::{Outcome, Rejection};
use crate::message::Parcel;
use crate::shard::{Routing, Shard, ShardError};

pub(crate) fn apply(shard: &mut Shard, deliver: &Deliver) -> Result<Outcome, ShardError> {
    let routing = &mut shard.workers.routing;
    if let Some(rejection) = check_incarnations(routing, deliver) {
        return Ok(Outcome::Rejected(rejection));
    }
    if let Err(error) = enqueue(routing, deliver) {
        let message = format!(
            "cannot decode a parcel from shard {}: {error}",
            deliver.source
        );
        return Ok(Outcome::Rejected(Rejection::new(codes::MALFORMED, message)));
    }
    shard.workers.run_queue_pooled()?;
    let source = (deliver.source, deliver.source_incarnation);
    let next = shard.workers.routing.channels.expects(source);
    Ok(match shard.last_cut {
        0 => Outcome::ChannelExpects(next),
        cut => Outcome::ChannelExpectsInCut { next, cut },
    })
}

/// Rejects a batch from an outdated incarnation of its sender, or for another incarnation of this shard.
fn check_incarnations(routing: &Routing, deliver: &Deliver) -> Option<Rejection> {
    let here = &routing.records.identity;
    if deliver.target_incarnation != here.incarnation {
        let message = format!(
            "the channel is for incarnation {} of shard {}, but the shard is in incarnation {}",
            deliver.target_incarnation, here.shard, here.incarnation
        );
        return Some(Rejection::new(codes::WRONG_INCARNATION, message));
    }
    let known = routing.incarnations.of(deliver.source);
    (deliver.source_incarnation < known).then(|| {
        let message = format!(
            "the channel is from incarnation {} of shard {}, which is now in incarnation {known}",
            deliver.source_incarnation, deliver.source
        );
        Rejection::new(codes::WRONG_INCARNATION, message)
    })
}

/// Queues the parcels that were not accepted before. Queues none if earlier parcels are still missing.
fn enqueue(routing: &mut Routing, deliver: &Deliver) -> Result<(), DecodeError> {
    let source = (deliver.source, deliver.source_incarnation);
    let skipped = routing.channels.expects(source).checked_sub(deliver.first);
    #[cfg(debug_assertions)]
    let skipped = if routing
        .records
        .is_mutant(crate::shard::Mutant::SkipChannelDedup)
    {
        skipped.map(|_| 0)
    } else {
        skipped
    };
    let Some(skipped) = skipped else {
        return Ok(());
    };
    let fresh = deliver.parcels.iter().skip(skipped as usize);
    let parcels: Vec<Parcel> = fresh
        .map(|bytes| Parcel::decode(bytes))
        .collect::<Result<_, _>>()?;
    if !parcels.is_empty() {
        let last = deliver.first + deliver.parcels.len() as u64 - 1;
        routing.channels.mark_received(source, last);
    }
    for parcel in parcels {
        routing.receive(parcel);
    }
    Ok(())
}
