//! Counts the turns, starts and failures of each worker per minute, and retains the counts for a day.
//!
//! An entry writes one record for each worker that had a turn. The first entry of a later minute moves these records to
//! their final keys, adds the total of each namespace, and removes expired minutes.

use std::collections::BTreeMap;

use transport::{Address, Namespace};

use crate::keys::index::{self as index_keys, ACTIVITY_EXPIRY, ALL_WORKERS, OPEN_ACTIVITY};
use crate::keys::{self, decode};
use crate::record::{Activity, OpenActivity, TurnInput, TurnOutcome};
use crate::shard::{Records, ShardError};
use crate::store::{StateRead, StateStore};

/// The maximum number of expired minutes that one entry removes. More than one, so that a shard catches up after an idle
/// period.
const EXPIRED_PER_MINUTE: usize = 16;

struct Counter {
    key: Vec<u8>,
    record: OpenActivity,
    is_changed: bool,
}

/// The activity of the current minute.
#[derive(Default)]
pub(crate) struct ActivityCounters {
    counters: Vec<Counter>,
    /// The position of each worker's counter. The maps are nested, so that a lookup does not allocate.
    positions: BTreeMap<Namespace, BTreeMap<String, usize>>,
    changed: Vec<usize>,
}

impl ActivityCounters {
    pub(crate) fn load(store: &dyn StateRead) -> Result<ActivityCounters, ShardError> {
        let mut loaded = ActivityCounters::default();
        let until = [OPEN_ACTIVITY[0], OPEN_ACTIVITY[1] + 1];
        for (key, bytes) in crate::shard::scan_range(store, OPEN_ACTIVITY.to_vec(), &until)? {
            loaded.insert(decode(&key, &bytes)?);
        }
        Ok(loaded)
    }

    fn insert(&mut self, record: OpenActivity) -> usize {
        let (namespace, name) = (record.worker.namespace(), record.worker.name());
        let position = self.counters.len();
        let names = self.positions.entry(namespace.clone()).or_default();
        names.insert(name.to_owned(), position);
        self.counters.push(Counter {
            key: index_keys::with_worker(&index_keys::open_activity(namespace), name),
            record,
            is_changed: false,
        });
        position
    }

    /// Returns the counts of an instance's worker, and marks them as changed.
    fn of(&mut self, instance: &Address, now_ms: u64) -> &mut Activity {
        let names = self.positions.get(instance.namespace());
        let position = match names.and_then(|names| names.get(instance.name())) {
            Some(position) => *position,
            None => self.insert(OpenActivity {
                worker: instance.without_key(),
                minute: now_ms / Activity::MINUTE_MS,
                activity: Activity::default(),
            }),
        };
        let counter = &mut self.counters[position];
        if !std::mem::replace(&mut counter.is_changed, true) {
            self.changed.push(position);
        }
        &mut counter.record.activity
    }

    /// Writes the counts that the entry changed.
    pub(in crate::shard) fn write(&mut self, store: &mut dyn StateStore) {
        for position in self.changed.drain(..) {
            let counter = &mut self.counters[position];
            counter.is_changed = false;
            store.put(&counter.key, keys::encode_record(&counter.record));
        }
    }

    /// Moves the counts to the keys of `minute`, and records those keys for their removal.
    fn close(self, store: &mut dyn StateStore, minute: u64) {
        let mut written = Vec::new();
        for (namespace, names) in &self.positions {
            let mut total = Activity::default();
            let mut all = Vec::new();
            for (name, position) in names {
                let counter = &self.counters[*position];
                store.delete(&counter.key);
                total.add(&counter.record.activity);
                all.push((name.as_str(), counter.record.activity));
            }
            all.push((ALL_WORKERS, total));
            for (name, activity) in all {
                let key =
                    index_keys::with_time(&index_keys::past_activity(namespace, name), minute);
                store.put(&key, keys::encode_record(&activity));
                written.push(key);
            }
        }
        if !written.is_empty() {
            let key = index_keys::with_time(&ACTIVITY_EXPIRY, minute);
            store.put(&key, keys::encode_record(&written));
        }
    }
}

impl Records {
    /// Counts a turn of an instance.
    pub(in crate::shard) fn count_turn(
        &mut self,
        instance: &Address,
        input: &TurnInput,
        outcome: &TurnOutcome,
        has_failed_handler: bool,
    ) {
        if !self.index.is_enabled() {
            return;
        }
        let activity = self.activity.of(instance, self.now_ms);
        activity.turns += 1;
        activity.starts += u64::from(matches!(
            input,
            TurnInput::Start { .. } | TurnInput::Restart { .. }
        ));
        activity.failures += u64::from(match outcome {
            TurnOutcome::Failed(failure) => failure.code != vm::CANCELLED,
            TurnOutcome::Trapped(_) | TurnOutcome::Suspended(_) => true,
            _ => has_failed_handler,
        });
    }

    /// Closes the minute of the previous entry if this entry is in a later one. Call it before `meta.time_ms` advances.
    pub(in crate::shard) fn close_minute(&mut self) -> Result<(), ShardError> {
        let [before, now] = [self.meta.time_ms, self.now_ms].map(|ms| ms / Activity::MINUTE_MS);
        if before == now || !self.index.is_enabled() {
            return Ok(());
        }
        std::mem::take(&mut self.activity).close(&mut *self.store, before);
        let oldest = (now + 1).saturating_sub(Activity::MINUTES_MAX);
        let until = index_keys::with_time(&ACTIVITY_EXPIRY, oldest);
        for (key, bytes) in self
            .store
            .scan(&ACTIVITY_EXPIRY, Some(&until), EXPIRED_PER_MINUTE)?
        {
            for expired in decode::<Vec<Vec<u8>>>(&key, &bytes)? {
                self.store.delete(&expired);
            }
            self.store.delete(&key);
        }
        Ok(())
    }
}
