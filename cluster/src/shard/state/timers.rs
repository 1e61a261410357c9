//! Timers in shard time, stored in one index ordered by due time.
//!
//! A timer fires once, in due order. The index is authoritative; the in-memory bound only tells the leader when to
//! check it.

use transport::Address;

use crate::keys::{self, decode};
use crate::query;
use crate::shard::ShardError;
use crate::store::{StateRead, StateStore};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum TimerKind {
    /// A worker's delay or timeout.
    Worker = 1,
    /// The end of an instance's backoff.
    Backoff = 2,
    /// A retry or expiry of service requests.
    Service = 3,
    /// The end of an ended run's retention.
    Retire = keys::RETIRE_TIMER,
    /// An instance's idle timeout.
    Idle = 5,
    /// The next time of a schedule.
    Tick = 6,
    /// The time at which a reactive function without subscribers ends.
    Unread = 7,
    /// The time limit for a cancelled run's undos.
    Overdue = 8,
    /// The end of a rate limit's window.
    Limiter = 9,
    /// The end of a client message's delay.
    Message = 10,
    /// The end of the time for which a message waits for the start of a workflow.
    Early = 11,
    /// The expiry of a step's stored result. The slot and the number together identify it.
    StepResult = keys::STEP_RESULT_TIMER,
    /// The time at which the rate of a service or host allows the next request.
    Gate = 13,
    /// A wake-up for queued jobs that are blocked until some time, such as by a quota of turns per second.
    Lanes = 16,
    /// The end of a window of an actor's history.
    History = 17,
    /// The end of the time for which a retired table stays.
    Tables = 18,
}

pub(crate) struct DueTimer {
    pub kind: TimerKind,
    /// The worker's timer number, the run's end time for `Retire`, the run number for `Overdue`, the key group for
    /// `Limiter`, or the number of a delayed `Message`.
    pub timer: u64,
    pub slot: u64,
    pub due_ms: u64,
    /// The instance, service or scheduled name.
    pub owner: Address,
}

/// A lower bound for the earliest due time of the stored timers, and whether the leader must be notified of it.
#[derive(Default)]
pub(crate) struct Timers {
    earliest_ms: Option<u64>,
    announce: bool,
}

impl Timers {
    pub(crate) fn load(store: &dyn StateRead) -> Result<Timers, ShardError> {
        let mut timers = Timers::default();
        timers.refresh(store)?;
        Ok(timers)
    }

    pub(crate) fn set(
        &mut self,
        store: &mut dyn StateStore,
        kind: TimerKind,
        slot: u64,
        timer: u64,
        due_ms: u64,
        owner: &Address,
    ) {
        store.put(
            &keys::timer(due_ms, kind as u8, slot, timer),
            keys::encode_record(owner),
        );
        if self.earliest_ms.is_none_or(|earliest| due_ms < earliest) {
            self.earliest_ms = Some(due_ms);
            self.announce = true;
        }
    }

    pub(crate) fn cancel(
        &self,
        store: &mut dyn StateStore,
        kind: TimerKind,
        slot: u64,
        timer: u64,
        due_ms: u64,
    ) {
        store.delete(&keys::timer(due_ms, kind as u8, slot, timer));
    }

    /// Removes and returns up to `limit` timers that are due at `now_ms`, earliest first.
    pub(crate) fn take_due(
        &mut self,
        store: &mut dyn StateStore,
        now_ms: u64,
        limit: u64,
    ) -> Result<Vec<DueTimer>, ShardError> {
        let until = keys::timer(now_ms.saturating_add(1), 0, 0, 0);
        let page = store.scan(&[keys::TIMER], Some(&until), limit as usize)?;
        let mut due = Vec::with_capacity(page.len());
        for (key, bytes) in &page {
            store.delete(key);
            due.extend(read(key, decode(key, bytes)?));
        }
        self.refresh(store)?;
        Ok(due)
    }

    /// Removes and returns the timer with this key, if it exists, is due and ends a retention.
    pub(crate) fn take_expired(
        &self,
        store: &mut dyn StateStore,
        now_ms: u64,
        key: &[u8],
    ) -> Result<Option<DueTimer>, ShardError> {
        let stored = keys::is_retention_timer(key).then(|| store.get(key));
        let Some(bytes) = stored.transpose()?.flatten() else {
            return Ok(None);
        };
        let timer = read(key, decode(key, &bytes)?).filter(|timer| timer.due_ms <= now_ms);
        if timer.is_some() {
            store.delete(key);
        }
        Ok(timer)
    }

    /// Reads the earliest due time from the store, and flags it to be reported to the leader.
    fn refresh(&mut self, store: &dyn StateRead) -> Result<(), ShardError> {
        self.earliest_ms = query::earliest_timer_ms(store)?;
        self.announce = self.earliest_ms.is_some();
        Ok(())
    }

    /// Returns a lower bound for the earliest due time, which ignores cancellations.
    pub(crate) fn earliest_ms(&self) -> Option<u64> {
        self.earliest_ms
    }

    /// Returns the time at which the leader must propose `TimerFired`, if that changed.
    pub(crate) fn announced(&mut self) -> Option<u64> {
        std::mem::take(&mut self.announce)
            .then_some(self.earliest_ms)
            .flatten()
    }
}

/// Decodes a key that [`keys::timer`] built.
pub(in crate::shard) fn read(key: &[u8], owner: Address) -> Option<DueTimer> {
    let kind = match key.get(9)? {
        1 => TimerKind::Worker,
        2 => TimerKind::Backoff,
        3 => TimerKind::Service,
        4 => TimerKind::Retire,
        5 => TimerKind::Idle,
        6 => TimerKind::Tick,
        7 => TimerKind::Unread,
        8 => TimerKind::Overdue,
        9 => TimerKind::Limiter,
        10 => TimerKind::Message,
        11 => TimerKind::Early,
        12 => TimerKind::StepResult,
        13 => TimerKind::Gate,
        16 => TimerKind::Lanes,
        17 => TimerKind::History,
        18 => TimerKind::Tables,
        _ => return None,
    };
    Some(DueTimer {
        kind,
        timer: number_at(key, 18)?,
        slot: number_at(key, 10)?,
        due_ms: number_at(key, 1)?,
        owner,
    })
}

fn number_at(key: &[u8], at: usize) -> Option<u64> {
    let bytes = key.get(at..at + 8)?.try_into().ok()?;
    Some(u64::from_be_bytes(bytes))
}
