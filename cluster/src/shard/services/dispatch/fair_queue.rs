//! A queue in which callers take turns: by priority, then between workers, then between the key groups of a worker.
//!
//! Requests are numbered in the order of their arrival. A key group's position is the number of its oldest request, and
//! a worker's is that of its first group. One that is served and has more requests draws a new number, which moves it
//! behind all others. Those numbers are stored, so the order follows from the store, and a replica that rebuilds the
//! queue continues like one that did not. Every operation takes O(log n).

use std::collections::BTreeSet;

use crate::hash;
use crate::message::Caller;
use crate::shard::state::table::Table;

/// A queue's id, a rank, a worker and, for the turn of one of its key groups, that group.
type TurnKey = (u128, i8, u64, Option<u64>);

/// The numbers that callers with queued requests drew when they were last served.
pub(super) type Turns = Table<TurnKey, u64>;

/// A rank and a number. The lowest is served first.
pub(super) type Position = (i8, u64);

pub(super) struct TurnQueue {
    /// Distinguishes its rows in [`Turns`].
    id: u128,
    requests: BTreeSet<(Caller, u64)>,
    /// Rank, worker, number and group.
    groups: BTreeSet<(i8, u64, u64, u64)>,
    /// Position and worker.
    workers: BTreeSet<(Position, u64)>,
}

impl TurnQueue {
    /// Creates an empty queue. Its name must be unique in the shard, and must not change when the shard is reopened.
    pub(super) fn new(name: &[u8]) -> TurnQueue {
        TurnQueue {
            id: hash::record(name),
            requests: BTreeSet::new(),
            groups: BTreeSet::new(),
            workers: BTreeSet::new(),
        }
    }

    /// Returns the position of the request that is next.
    pub(super) fn position(&self) -> Option<Position> {
        self.workers.first().map(|(position, _)| *position)
    }

    pub(super) fn add(&mut self, turns: &mut Turns, caller: Caller, number: u64) {
        self.unlink(turns, caller);
        self.requests.insert((caller, number));
        self.link(turns, caller, None);
    }

    pub(super) fn remove(&mut self, turns: &mut Turns, caller: Caller, number: u64) {
        self.unlink(turns, caller);
        self.requests.remove(&(caller, number));
        self.link(turns, caller, None);
    }

    /// Removes the next request and returns its number. `next` is the counter that numbers the requests.
    pub(super) fn pop(&mut self, turns: &mut Turns, next: &mut u64) -> Option<u64> {
        let ((rank, _), worker) = *self.workers.first()?;
        let (_, group) = self.first_group(rank, worker)?;
        let caller = Caller {
            rank,
            worker,
            group,
        };
        let number = self.oldest(caller)?;
        self.unlink(turns, caller);
        self.requests.remove(&(caller, number));
        self.link(turns, caller, Some(*next));
        *next += 1;
        Some(number)
    }

    fn oldest(&self, caller: Caller) -> Option<u64> {
        let mut requests = self.requests.range((caller, 0)..=(caller, u64::MAX));
        requests.next().map(|(_, number)| *number)
    }

    /// Returns the number and the hash of a worker's next group.
    fn first_group(&self, rank: i8, worker: u64) -> Option<(u64, u64)> {
        let all = (rank, worker, 0, 0)..=(rank, worker, u64::MAX, u64::MAX);
        let (_, _, number, group) = self.groups.range(all).next()?;
        Some((*number, *group))
    }

    /// Takes a caller's group and worker out of the order, before a change that moves them.
    fn unlink(&mut self, turns: &Turns, caller: Caller) {
        let rank = caller.rank;
        let worker = caller.worker;
        let group = caller.group;
        let turn = |group| {
            turns
                .get(&(self.id, rank, worker, group))
                .map_or(0, |it| *it)
        };
        let of_worker = turn(None);
        let of_group = turn(Some(group));
        if let Some((first, _)) = self.first_group(rank, worker) {
            self.workers.remove(&((rank, first.max(of_worker)), worker));
        }
        if let Some(oldest) = self.oldest(caller) {
            self.groups
                .remove(&(rank, worker, oldest.max(of_group), group));
        }
    }

    /// Puts a caller's group and worker back if they have requests. They have `drawn` a number if they were served.
    fn link(&mut self, turns: &mut Turns, caller: Caller, drawn: Option<u64>) {
        let rank = caller.rank;
        let worker = caller.worker;
        let group = caller.group;
        let key = (self.id, rank, worker, Some(group));
        if let Some(number) = place(turns, key, self.oldest(caller), drawn) {
            self.groups.insert((rank, worker, number, group));
        }
        let first = self.first_group(rank, worker).map(|(number, _)| number);
        if let Some(number) = place(turns, (self.id, rank, worker, None), first, drawn) {
            self.workers.insert(((rank, number), worker));
        }
    }
}

/// Updates the turn of a group or worker whose `first` member has this number, and returns its own number.
fn place(turns: &mut Turns, key: TurnKey, first: Option<u64>, drawn: Option<u64>) -> Option<u64> {
    let Some(first) = first else {
        turns.remove(&key);
        return None;
    };
    if let Some(drawn) = drawn {
        *turns.get_or_insert_with(&key, || drawn) = drawn;
    }
    Some(turns.get(&key).map_or(first, |turn| first.max(*turn)))
}
