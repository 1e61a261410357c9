//! The order in which a host gets the requests that wait at its node.
//!
//! The shard lets callers take turns, but sends up to 256 requests ahead. They take turns here in the same way, or a
//! single call would wait for all of those. That bound keeps the linear searches short.

use cluster::message::Caller;
use transport::MessageId;

struct Entry<T> {
    id: MessageId,
    caller: Caller,
    /// When the worker made the request, as a packed hybrid time.
    made: u64,
    /// The times that the request's worker and key group drew when they were last served.
    worker_turn: u64,
    group_turn: u64,
    item: T,
}

impl<T> Entry<T> {
    fn has_worker_of(&self, caller: Caller) -> bool {
        (self.caller.rank, self.caller.worker) == (caller.rank, caller.worker)
    }
}

pub(super) struct FairQueue<T> {
    entries: Vec<Entry<T>>,
    /// No request was made, and no turn drawn, after this time.
    latest: u64,
}

impl<T> FairQueue<T> {
    pub(super) fn new() -> FairQueue<T> {
        FairQueue {
            entries: Vec::new(),
            latest: 0,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Adds a request, in place of an earlier copy.
    pub(super) fn push(&mut self, id: MessageId, caller: Caller, made: u64, item: T) {
        let of_worker = self.entries.iter().find(|it| it.has_worker_of(caller));
        let of_group = self.entries.iter().find(|it| it.caller == caller);
        let entry = Entry {
            id,
            caller,
            made,
            worker_turn: of_worker.map_or(0, |it| it.worker_turn),
            group_turn: of_group.map_or(0, |it| it.group_turn),
            item,
        };
        self.remove(id);
        self.entries.push(entry);
        self.latest = self.latest.max(made);
    }

    /// Removes the next request, and moves the others of its worker and key group behind the rest.
    pub(super) fn pop(&mut self) -> Option<(MessageId, T)> {
        let (at, _) = self.entries.iter().enumerate().min_by_key(|(_, it)| {
            let of_group = it.made.max(it.group_turn);
            (
                it.caller.rank,
                of_group.max(it.worker_turn),
                of_group,
                it.made,
                it.id,
            )
        })?;
        let next = self.entries.swap_remove(at);
        self.latest = self.latest.saturating_add(1);
        for entry in self
            .entries
            .iter_mut()
            .filter(|it| it.has_worker_of(next.caller))
        {
            entry.worker_turn = self.latest;
            if entry.caller == next.caller {
                entry.group_turn = self.latest;
            }
        }
        Some((next.id, next.item))
    }

    pub(super) fn remove(&mut self, id: MessageId) {
        self.entries.retain(|entry| entry.id != id);
    }

    /// Removes and returns the requests that match, oldest first.
    pub(super) fn extract(&mut self, matches: impl Fn(&T) -> bool) -> Vec<T> {
        let mut found: Vec<_> = self
            .entries
            .extract_if(.., |it| matches(&it.item))
            .collect();
        found.sort_by_key(|entry| (entry.made, entry.id));
        found.into_iter().map(|entry| entry.item).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn push(queue: &mut FairQueue<u8>, made: u8, (rank, worker, group): (i8, u64, u64)) {
        let caller = Caller {
            rank,
            worker,
            group,
        };
        queue.push(MessageId([made; 16]), caller, made.into(), made);
    }

    #[test]
    fn priorities_go_first_and_then_workers_and_groups_take_turns() {
        let mut queue = FairQueue::new();
        let callers = [
            (0, 1, 1),
            (0, 1, 1),
            (0, 1, 1),
            (0, 1, 2),
            (0, 2, 1),
            (0, 2, 1),
            (-1, 1, 1),
        ];
        (1..)
            .zip(callers)
            .for_each(|(made, caller)| push(&mut queue, made, caller));
        let order: Vec<u8> = std::iter::from_fn(|| Some(queue.pop()?.1)).collect();
        assert_eq!(order, [7, 1, 5, 4, 6, 2, 3]);
    }

    #[test]
    fn older_requests_that_arrive_later_do_not_overtake_another_caller() {
        let mut queue = FairQueue::new();
        push(&mut queue, 1, (0, 1, 1));
        push(&mut queue, 2, (0, 1, 1));
        push(&mut queue, 99, (0, 2, 1));
        queue.pop();
        push(&mut queue, 3, (0, 1, 1));
        let order: Vec<u8> = std::iter::from_fn(|| Some(queue.pop()?.1)).collect();
        assert_eq!(order, [99, 2, 3]);
    }
}
