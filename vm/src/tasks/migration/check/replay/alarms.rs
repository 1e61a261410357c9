//! Pairs the timers of a replay with those of the run, when they fire and at the end.

use super::Replay;
use crate::protocol::Input;
use crate::protocol::migration::{Difference, DifferenceKind};
use crate::tasks::Table;
use crate::tasks::migration::check::findings::Finding;
use crate::tasks::migration::check::past::{Alarm, open_alarms};
use js::image::layout::wait;

/// Formats a duration in the largest unit that divides it.
pub(super) fn duration(ms: u64) -> String {
    let units = [
        ("d", 86_400_000),
        ("h", 3_600_000),
        ("m", 60_000),
        ("s", 1000),
    ];
    let (unit, size) = units
        .into_iter()
        .find(|(_, size)| ms >= *size && ms.is_multiple_of(*size))
        .unwrap_or(("ms", 1));
    format!("{}{unit}", ms / size)
}

/// An alarm with its timer number.
pub(super) type Numbered = (u64, Alarm);

/// The ways in which two alarms of one kind can correspond, best first.
const LIKENESSES: [fn(&Alarm, &Alarm) -> bool; 2] = [
    |old, new| old.at_ms == new.at_ms,
    |old, new| old.delay_ms == new.delay_ms,
];

pub(super) fn is_alike(old: &Alarm, new: &Alarm) -> bool {
    LIKENESSES.iter().any(|is_like| is_like(old, new))
}

impl Replay<'_> {
    /// Returns the open alarms that the replay has set, oldest first.
    fn own_alarms(&self) -> Vec<Numbered> {
        let open = open_alarms(self.table())
            .filter_map(|(number, _)| Some((number, *self.alarms.get(&number)?)));
        let mut open: Vec<Numbered> = open.collect();
        open.sort_unstable_by_key(|(number, _)| *number);
        open
    }

    /// Returns whether the run has an alarm like this one of the replay that has not fired yet.
    fn is_expected(&self, new: &Alarm) -> bool {
        let mut pending = self.past.alarms.iter().filter(|(_, old)| {
            old.kind == new.kind
                && if self.strategy.pairs_by_turn {
                    old.at_ms == new.at_ms
                } else {
                    is_alike(old, new)
                }
        });
        pending.any(|(number, _)| !self.fired.contains(number))
    }

    /// Returns the timer of the replay that fires in place of one of the run.
    pub(super) fn fire_alarm(&mut self, timer: u64) -> Option<u64> {
        if timer < self.first_timer {
            return Some(timer);
        }
        self.fired.insert(timer);
        let (old, mut own) = (self.past.alarms.get(&timer)?, self.own_alarms());
        own.retain(|(_, new)| new.kind == old.kind);
        let same = own.iter().find(|own| **own == (timer, *old));
        let alike = || {
            LIKENESSES
                .iter()
                .find_map(|is_like| own.iter().find(|(_, new)| is_like(old, new)))
        };
        let found = same
            .or_else(alike)
            .or_else(|| own.iter().rfind(|(_, new)| !self.is_expected(new)));
        found.map(|(number, _)| *number)
    }

    /// Ends a `sleep` that only the new code has. While a call is open, a `sleep` is more likely to be its timeout.
    pub(super) fn skip_sleep(&mut self) {
        let own = self
            .own_alarms()
            .into_iter()
            .filter(|_| self.table().calls.is_empty());
        let new = own.filter(|(_, new)| new.kind == wait::SLEEP && !self.is_expected(new));
        if let Some((timer, alarm)) = new.min_by_key(|(_, new)| new.at_ms) {
            let would = format!("would have slept for {}", duration(alarm.delay_ms));
            let difference = Difference::new(
                DifferenceKind::Skipped,
                "a `sleep`",
                "is already past it",
                would,
            );
            self.findings.push(Finding {
                turn: self.now,
                is_minor: true,
                ..difference.into()
            });
            self.made_up.push_back(Input::Timer { timer });
        }
    }

    /// Skips a new `sleep` directly before the run's wait.
    pub(super) fn skip_last_sleep(&mut self, actual: &Table) {
        let distance = |replay: &Replay<'_>| {
            let pairs = replay.pair_alarms(actual).into_iter();
            let others = pairs.filter(|(old, new)| {
                old.is_some()
                    && old
                        .zip(*new)
                        .is_none_or(|(old, new)| !is_alike(&old.1, &new.1))
            });
            (
                replay.divergence.is_some() || replay.other_wait(actual).is_some(),
                others.count(),
            )
        };
        let before = distance(self);
        if before > (false, 0) {
            let mut later = self.clone();
            later.skip_sleep();
            later.catch_up();
            if distance(&later) < before {
                *self = later;
            }
        }
    }

    /// Pairs the open alarms of the run with those of the replay. Either may have no counterpart.
    pub(super) fn pair_alarms(&self, actual: &Table) -> Vec<(Option<Numbered>, Option<Numbered>)> {
        let olds = open_alarms(actual).filter(|(number, _)| *number >= self.first_timer);
        let olds = olds.filter_map(|(number, _)| Some((number, *self.past.alarms.get(&number)?)));
        let mut pairs: Vec<(Numbered, Option<Numbered>)> = olds.map(|old| (old, None)).collect();
        pairs.sort_unstable_by_key(|((number, _), _)| *number);
        let mut news = self.own_alarms();
        let is_any: fn(&Alarm, &Alarm) -> bool = |_, _| true;
        for is_like in LIKENESSES.into_iter().chain([is_any]) {
            for ((_, old), new) in pairs.iter_mut().filter(|(_, new)| new.is_none()) {
                let found = news
                    .iter()
                    .position(|(_, new)| new.kind == old.kind && is_like(old, new));
                *new = found.map(|at| news.remove(at));
            }
        }
        let pairs = pairs.into_iter().map(|(old, new)| (Some(old), new));
        pairs
            .chain(news.into_iter().map(|new| (None, Some(new))))
            .collect()
    }
}
