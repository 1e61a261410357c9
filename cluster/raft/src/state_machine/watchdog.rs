//! Records what each apply thread is running, so that other threads can name an instance that holds up its group.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};

use cluster::ShardIdentity;
use cluster::shard::TurnMonitor;
use parking_lot::Mutex;
use transport::{Address, ShardId};

use super::turn_quarantine::QuarantinedTurns;
use crate::ports::Clock;
use crate::types::{QuarantineVotes, TurnQuarantine};

const MILLISECOND: u64 = 1_000_000;
/// An entry that has taken this long has stalled its group. No turn within the default limits takes so long.
const STALL_NANOS: u64 = 5_000 * MILLISECOND;
/// A turn of this length is noticed by the other workers of its group.
const LONG_TURN_NANOS: u64 = 10 * MILLISECOND;
/// How long such a turn is remembered, in seconds.
pub(crate) const WINDOW_SECONDS: u64 = 10;
/// A worker is reported if it has had this many long turns in the window, and they took this long together.
const HOG_TURNS: u64 = 3;
const HOG_NANOS: u64 = 1_000 * MILLISECOND;
/// An instance computes without end once a series of long turns that it has caused itself has taken this long.
const ENDLESS_NANOS: u64 = 3_000 * MILLISECOND;
/// The gap that ends such a series, before and after that point. The second exceeds the pause that the pacer adds.
const GAP_NANOS: [u64; 2] = [250 * MILLISECOND, 5_000 * MILLISECOND];
/// The latest turn has one part in this many of the average, so a thread that is preempted once hardly changes it.
const AVERAGED_TURNS: u64 = 64;

/// The watches of a node's replicas, including those that are still applying their logs at startup.
pub struct Watchdog {
    clock: Arc<dyn Clock>,
    requests: Vec<TurnQuarantine>,
    votes: Arc<QuarantineVotes>,
    groups: Mutex<BTreeMap<ShardId, Weak<GroupWatch>>>,
}

impl Watchdog {
    pub(crate) fn new(
        clock: Arc<dyn Clock>,
        requests: Vec<TurnQuarantine>,
        votes: Arc<QuarantineVotes>,
    ) -> Arc<Self> {
        Arc::new(Self {
            clock,
            requests,
            votes,
            groups: Mutex::default(),
        })
    }

    /// Creates the watch of a replica that is being opened.
    pub(crate) fn watch(&self, identity: ShardIdentity) -> Arc<GroupWatch> {
        let watch = Arc::new(GroupWatch {
            group: identity.shard,
            quarantine: QuarantinedTurns::new(identity, &self.requests, Arc::clone(&self.votes)),
            clock: Arc::clone(&self.clock),
            state: Mutex::default(),
        });
        self.groups
            .lock()
            .insert(identity.shard, Arc::downgrade(&watch));
        watch
    }

    pub(crate) fn groups(&self) -> Vec<Arc<GroupWatch>> {
        self.groups
            .lock()
            .values()
            .filter_map(Weak::upgrade)
            .collect()
    }
}

/// An entry that is taking too long.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Stall {
    pub(crate) unit: u64,
    pub(crate) seconds: u64,
    /// The instance that has taken most of that time and is still running.
    pub(crate) culprit: Option<Address>,
}

/// The recent long turns of a worker.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct LongTurns {
    /// The instance that had the last one.
    pub(crate) instance: Address,
    pub(crate) count: u64,
    pub(crate) total_ms: u64,
}

/// The durations of a group's turns.
#[derive(Clone, Copy, Default)]
pub(super) struct TurnTimes {
    /// The moving average.
    pub(super) average_nanos: u64,
    /// The sum for the last entry. If it was parallel, this can exceed the time that it took.
    pub(super) entry_nanos: u64,
}

impl TurnTimes {
    const fn add(&mut self, nanos: u64) {
        self.average_nanos -= self.average_nanos / AVERAGED_TURNS;
        self.average_nanos += nanos / AVERAGED_TURNS;
        self.entry_nanos += nanos;
    }
}

struct Timed<T> {
    subject: T,
    start_nanos: u64,
}

#[derive(Default)]
struct State {
    /// The position of the entry being applied.
    entry: Option<Timed<u64>>,
    omitted: Vec<TurnQuarantine>,
    /// The running turns, oldest first. Only a parallel entry has more than one.
    turns: Vec<(ShardId, Timed<Address>)>,
    times: TurnTimes,
    /// Whether all turns of the entry belonged to instances that compute without end. `None` before its first turn.
    is_endless: Option<bool>,
    series: BTreeMap<Address, Series>,
    /// Recent long turns with their durations, oldest first.
    long_turns: VecDeque<(Timed<Address>, u64)>,
}

/// Consecutive long turns that an instance has caused itself.
#[derive(Default)]
struct Series {
    total_nanos: u64,
    end_nanos: u64,
}

impl Series {
    fn is_endless(&self) -> bool {
        self.total_nanos > ENDLESS_NANOS
    }
}

impl State {
    fn take_turn(&mut self, shard: ShardId) -> Option<Timed<Address>> {
        let at = self.turns.iter().position(|(it, _)| *it == shard)?;
        Some(self.turns.remove(at).1)
    }

    /// Adds a turn to its instance's series, and returns whether the instance computes without end.
    fn extend_series(&mut self, turn: &Timed<Address>, now_nanos: u64) -> bool {
        self.series.retain(|_, series| {
            turn.start_nanos < series.end_nanos + GAP_NANOS[usize::from(series.is_endless())]
        });
        let series = self.series.entry(turn.subject.clone()).or_default();
        series.total_nanos += now_nanos.saturating_sub(turn.start_nanos);
        series.end_nanos = now_nanos;
        series.is_endless()
    }

    fn forget_old_turns(&mut self, now_nanos: u64) {
        let oldest = now_nanos.saturating_sub(WINDOW_SECONDS * 1_000 * MILLISECOND);
        self.long_turns
            .retain(|(turn, nanos)| turn.start_nanos + nanos >= oldest);
    }
}

/// The activity of one replica's state machine.
pub struct GroupWatch {
    pub(crate) group: ShardId,
    pub(crate) quarantine: QuarantinedTurns,
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
}

impl GroupWatch {
    fn timed<T>(&self, subject: T) -> Timed<T> {
        Timed {
            subject,
            start_nanos: self.clock.monotonic_nanos(),
        }
    }

    /// Returns the monitor for one of the group's shards.
    pub(super) fn monitor(self: &Arc<Self>, shard: ShardId) -> Arc<dyn TurnMonitor> {
        let group = Arc::clone(self);
        Arc::new(ShardWatch { group, shard })
    }

    pub(super) fn turn_times(&self) -> TurnTimes {
        self.state.lock().times
    }

    pub(super) fn begin_entry(&self, unit: u64, omitted: Vec<TurnQuarantine>) {
        let mut state = self.state.lock();
        (state.entry, state.omitted) = (Some(self.timed(unit)), omitted);
        state.times.entry_nanos = 0;
    }

    /// Returns whether the entry ran only instances that compute without end.
    pub(super) fn end_entry(&self) -> bool {
        let mut state = self.state.lock();
        state.entry = None;
        state.is_endless.take() == Some(true)
    }

    pub(crate) fn stall(&self) -> Option<Stall> {
        let state = self.state.lock();
        let (entry, now_nanos) = (state.entry.as_ref()?, self.clock.monotonic_nanos());
        let nanos = now_nanos.saturating_sub(entry.start_nanos);
        let is_culprit =
            |turn: &&Timed<Address>| now_nanos.saturating_sub(turn.start_nanos) >= STALL_NANOS / 2;
        (nanos >= STALL_NANOS).then(|| Stall {
            unit: entry.subject,
            seconds: nanos / (1_000 * MILLISECOND),
            culprit: state
                .turns
                .first()
                .map(|(_, turn)| turn)
                .filter(is_culprit)
                .map(|turn| turn.subject.clone()),
        })
    }

    /// Returns the worker whose long turns have taken the most time recently, if that time is significant.
    pub(crate) fn long_turns(&self) -> Option<LongTurns> {
        let mut state = self.state.lock();
        state.forget_old_turns(self.clock.monotonic_nanos());
        let mut workers = BTreeMap::<Address, (u64, u64, &Address)>::new();
        for (Timed { subject, .. }, nanos) in &state.long_turns {
            let (total, count, last) = workers
                .entry(subject.without_key())
                .or_insert((0, 0, subject));
            (*total, *count, *last) = (*total + nanos, *count + 1, subject);
        }
        let (total, count, instance) = workers.into_values().max()?;
        let is_significant = (count >= HOG_TURNS && total >= HOG_NANOS)
            || state.series.get(instance).is_some_and(Series::is_endless);
        is_significant.then(|| LongTurns {
            instance: instance.clone(),
            count,
            total_ms: total / MILLISECOND,
        })
    }
}

struct ShardWatch {
    group: Arc<GroupWatch>,
    shard: ShardId,
}

impl TurnMonitor for ShardWatch {
    fn enter(&self, target: &Address) -> bool {
        let mut state = self.group.state.lock();
        state.take_turn(self.shard);
        let turn = self.group.timed(target.clone());
        state.turns.push((self.shard, turn));
        !state.omitted.iter().any(|turn| turn.covers(target))
    }

    fn leave(&self, is_self_driven: bool) {
        let mut state = self.group.state.lock();
        let Some(turn) = state.take_turn(self.shard) else {
            return;
        };
        let now_nanos = self.group.clock.monotonic_nanos();
        let nanos = now_nanos.saturating_sub(turn.start_nanos);
        state.times.add(nanos);
        let is_long = nanos >= LONG_TURN_NANOS;
        if !is_self_driven {
            state.series.remove(&turn.subject);
        }
        let is_endless = is_long && is_self_driven && state.extend_series(&turn, now_nanos);
        state.is_endless = Some(is_endless && state.is_endless != Some(false));
        if is_long {
            state.forget_old_turns(now_nanos);
            state.long_turns.push_back((turn, nanos));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use transport::{ClusterId, Incarnation, Namespace};

    use super::*;

    #[derive(Default)]
    struct ManualClock(AtomicU64);

    impl Clock for ManualClock {
        fn unix_nanos(&self) -> u64 {
            0
        }

        fn monotonic_nanos(&self) -> u64 {
            self.0.load(Ordering::Relaxed) * MILLISECOND
        }
    }

    fn watched() -> (Arc<GroupWatch>, impl Fn(u64)) {
        let clock = Arc::new(ManualClock::default());
        let watch = Watchdog::new(clock.clone(), Vec::new(), Arc::default()).watch(ShardIdentity {
            cluster: ClusterId([1; 16]),
            shard: ShardId(0),
            incarnation: Incarnation(1),
            shard_count: 1,
        });
        (watch, move |ms| {
            clock.0.fetch_add(ms, Ordering::Relaxed);
        })
    }

    fn address(text: &str) -> Address {
        Address::parse(Namespace::default(), text).unwrap()
    }

    #[test]
    fn a_stall_blames_only_a_turn_that_has_run_for_long() {
        let (watch, pass) = watched();
        let shard = watch.monitor(ShardId(0));
        watch.begin_entry(9, vec!["0:9:default/Job/2".parse().unwrap()]);
        assert!(!shard.enter(&address("Job/2")));
        shard.leave(false);
        pass(4_000);
        assert!(shard.enter(&address("Job/1")));
        assert_eq!(watch.stall(), None);
        pass(1_000);
        assert_eq!(watch.stall().unwrap().culprit, None);
        // Turns of another shard, in a parallel entry, do not hide it.
        let neighbour = watch.monitor(ShardId(1));
        neighbour.enter(&address("Job/3"));
        neighbour.leave(false);
        pass(2_000);
        neighbour.enter(&address("Job/4"));
        let (unit, seconds, culprit) = (9, 7, Some(address("Job/1")));
        assert_eq!(
            watch.stall(),
            Some(Stall {
                unit,
                seconds,
                culprit
            })
        );
        watch.end_entry();
        assert_eq!(watch.stall(), None);
    }

    #[test]
    fn only_an_instance_that_keeps_itself_busy_computes_without_end() {
        let (watch, pass) = watched();
        let shard = watch.monitor(ShardId(0));
        let apply = |targets: &[&str], is_self_driven, gap_ms| {
            pass(gap_ms);
            watch.begin_entry(1, Vec::new());
            for target in targets {
                shard.enter(&address(target));
                pass(20);
                shard.leave(is_self_driven);
            }
            watch.end_entry()
        };
        assert!((0..500).all(|_| !apply(&["Popular/1"], false, 0)));
        assert!((0..500).all(|_| !apply(&["Poller/1"], true, 500)));
        assert!((0..150).all(|_| !apply(&["Job/1"], true, 0)));
        assert!(apply(&["Job/1"], true, 0));
        assert!((0..20).all(|_| apply(&["Job/1"], true, 1_000)));
        assert_eq!(watch.long_turns().unwrap().instance, address("Job/1"));
        assert!(!apply(&["Other/1", "Job/1"], true, 0));
        assert!(!apply(&[], true, 0));
        assert!(apply(&["Job/1"], true, 0));
        assert!(!apply(&["Job/1"], true, 6_000));
    }

    #[test]
    fn long_turns_add_up_by_worker_and_are_forgotten() {
        let (watch, pass) = watched();
        let shard = watch.monitor(ShardId(0));
        for (target, ms) in [
            ("Job/1", 400),
            ("Job/2", 400),
            ("Other/1", 900),
            ("Job/1", 5),
            ("Job/3", 400),
        ] {
            assert_eq!(watch.long_turns(), None);
            shard.enter(&address(target));
            pass(ms);
            shard.leave(false);
        }
        let (instance, count, total_ms) = (address("Job/3"), 3, 1_200);
        assert_eq!(
            watch.long_turns(),
            Some(LongTurns {
                instance,
                count,
                total_ms
            })
        );
        pass(10_000);
        assert_eq!(watch.long_turns(), None);
    }
}
