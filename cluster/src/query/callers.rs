//! Lists the messages and instances that may hold calls, for the check of a deploy.
//!
//! Every search has a limit, so that its time does not grow with the number of idle actors.

use std::collections::BTreeSet;

use bytes::Bytes;
use transport::Address;

use crate::keys::index::{WAITS, with_address};
use crate::keys::{self, QueryError, decode};
use crate::message::{Message, Parcel};
use crate::record::DisplayStatus;
use crate::store::{StateRead, prefix_end, successor};

/// The number of records, and their size, after which a search ends.
const ROWS_MAX: usize = 10_000;
const BYTES_MAX: usize = 64 << 20;
/// The number of an actor's instances that are listed although no index has them, as with a method in `until`.
const SAMPLE_MAX: usize = 128;
/// The position of the kind in the key of a timer, and the kind of those that scripts set.
const TIMER_KIND_AT: usize = 9;
const SCRIPT_TIMER: u8 = 1;
/// Ends the key of an instance within a key of the store.
const TEXT_END: [u8; 2] = [0, 1];
/// The variant of a queued job that delivers a parcel.
const PARCEL_JOB: u8 = 0;

/// Returns whether it has visited all records with the prefix.
fn scan(
    reader: &dyn StateRead,
    prefix: &[u8],
    mut rows: usize,
    mut visit: impl FnMut(&[u8], &Bytes) -> Result<(), QueryError>,
) -> Result<bool, QueryError> {
    let until = prefix_end(prefix);
    let mut from = prefix.to_vec();
    let mut bytes = 0;
    while rows > 0 && bytes < BYTES_MAX {
        let page = super::page(reader, &from, until.as_deref(), rows)?;
        let Some((last, _)) = page.last() else {
            return Ok(true);
        };
        from = successor(last);
        rows -= page.len();
        for (key, value) in &page {
            bytes += value.len();
            visit(key, value)?;
        }
    }
    Ok(false)
}

/// Visits the queued messages of a shard, and the delayed ones to some workers. Returns whether those were all.
pub fn waiting_messages<'a>(
    reader: &dyn StateRead,
    workers: impl Iterator<Item = &'a Address>,
    mut visit: impl FnMut(&Message, bool) -> Result<(), QueryError>,
) -> Result<bool, QueryError> {
    let mut is_complete = scan(reader, &[keys::MAILBOX], ROWS_MAX, |key, value| {
        visit(&decode::<Message>(key, value)?, false)
    })?;
    for worker in workers {
        let prefix = with_address(&[keys::DELAYED], worker);
        is_complete &= scan(reader, &prefix, ROWS_MAX, |key, value| {
            visit(&decode::<Message>(key, value)?, true)
        })?;
    }
    for prefix in [&[keys::QUEUE][..], &keys::LANE_JOBS[..]] {
        is_complete &= scan(
            reader,
            prefix,
            ROWS_MAX,
            |_, value| match keys::decode_record::<(u8, Parcel)>(value) {
                Ok((PARCEL_JOB, Parcel::Message(message))) => visit(&message, false),
                _ => Ok(()),
            },
        )?;
    }
    Ok(is_complete)
}

/// Instances of one worker, those with work in progress first.
#[derive(Default)]
pub struct Candidates {
    /// The instances, of which some may have ended.
    pub instances: Vec<Address>,
    /// Whether they are all instances of the worker.
    pub is_complete: bool,
    /// Whether they include all that have a timer.
    pub has_all_timers: bool,
}

/// Lists the instances of a worker. Of an actor's, it lists those that are busy or have a timer, and a few others.
pub fn candidates(
    reader: &dyn StateRead,
    worker: &Address,
    is_actor: bool,
) -> Result<Candidates, QueryError> {
    let mut instances = Vec::new();
    let list = |instances: &mut Vec<Address>, prefix: Vec<u8>, rows: usize| {
        scan(reader, &prefix, rows, |key, _| {
            let own = key[prefix.len()..]
                .strip_suffix(&TEXT_END)
                .map(String::from_utf8_lossy);
            instances.extend(own.and_then(|own| worker.with_key(own).ok()));
            Ok(())
        })
    };
    list(&mut instances, with_address(&WAITS, worker), ROWS_MAX)?;
    list(
        &mut instances,
        keys::by_status(DisplayStatus::Suspended, worker),
        ROWS_MAX,
    )?;
    let is_complete = list(
        &mut instances,
        keys::instance(worker),
        if is_actor { SAMPLE_MAX } else { ROWS_MAX },
    )?;
    let has_all_timers = is_complete
        || scan(reader, &[keys::TIMER], ROWS_MAX, |key, value| {
            if key.get(TIMER_KIND_AT) == Some(&SCRIPT_TIMER) {
                let owner: Address = decode(key, value)?;
                instances.extend((owner.without_key() == *worker).then_some(owner));
            }
            Ok(())
        })?;
    let mut seen = BTreeSet::new();
    instances.retain(|it| seen.insert(it.clone()));
    Ok(Candidates {
        instances,
        is_complete,
        has_all_timers,
    })
}
