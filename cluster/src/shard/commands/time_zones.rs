//! `SetTimeZones`: switches the shard to newer time zone rules, and moves its schedules.
//!
//! The earlier releases stay in the store, for replays.

use vm::time_zones::{Release, TimeZones};

use crate::entries::outcome::Outcome;
use crate::keys;
use crate::shard::{Records, ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, release: &Release) -> Result<Outcome, ShardError> {
    let records = &mut workers.routing.records;
    let old = records.time_zones();
    if old.accepts(release) {
        // A replay selects the rules by the time of a turn, so no earlier turn may have the time of the change.
        records.set_time(records.now_ms.saturating_add(1))?;
        let key = [&keys::TIME_ZONES[..], &records.now_ms.to_be_bytes()].concat();
        records.store.put(&key, keys::encode_record(release));
        records.limits.turn.time_zones = Some(release.clone());
        workers.move_schedules(&old)?;
    }
    Ok(Outcome::Done)
}

impl Records {
    /// Returns the time zone rules in effect.
    pub(crate) fn time_zones(&self) -> TimeZones {
        TimeZones::active(self.limits.turn.time_zones.as_ref(), self.semantics)
    }
}
