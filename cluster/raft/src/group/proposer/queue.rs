//! Orders the proposals that wait for an entry, and rejects clients' requests under overload.
//!
//! Nothing can overtake a command in the log, so an entry holds only as many as apply in about [`ENTRY_TIME`]. The others
//! wait here. The commands of work that is already accepted go first, and the requests for different workers take turns.
//! As in CoDel, a burst may wait, but a queue whose delay stays high is cut down. Its excess would only time out later, when
//! the outcome is no longer known.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tokio::time::Instant;
use transport::{Address, Namespace};

/// The target time to apply one entry.
const ENTRY_TIME: Duration = Duration::from_millis(100);
/// The bounds of the number of proposals in an entry: enough for several threads, and the limit of the first entries of a
/// burst, whose cost is still unknown.
const ENTRY_PROPOSALS_MIN: usize = 4;
const ENTRY_PROPOSALS_FIRST: usize = 64;
/// The delay that is tolerated for any length of time.
const DELAY_TARGET: Duration = Duration::from_millis(300);
/// How long the delay may exceed that target.
const BURST_TIME: Duration = Duration::from_millis(700);
/// The number of a worker's requests that have one turn.
const TURN_REQUESTS: usize = 4;
/// The number of requests, and of full entries, up to which nothing is rejected. So few clients are slow, not too many.
const TOLERATED_REQUESTS: usize = 64;
const TOLERATED_ENTRIES: usize = 8;

/// A proposal as the queue sees it.
pub(super) trait Queued {
    /// Returns the receiver, if this is a client's request.
    fn client_target(&self) -> Option<&Address>;
    fn arrived_at(&self) -> Instant;
}

type WorkerName<'a> = (&'a Namespace, &'a str);

fn worker_of(proposal: &impl Queued) -> Option<WorkerName<'_>> {
    let target = proposal.client_target()?;
    Some((target.namespace(), target.name()))
}

/// The proposals of one group that are not in an entry yet.
pub(super) struct Queue<T> {
    pub(super) waiting: VecDeque<T>,
    /// The number of proposals that the next entry may have.
    entry_limit: usize,
    /// Since when some proposal has always been older than the target.
    delayed_since: Option<Instant>,
}

impl<T: Queued> Queue<T> {
    pub(super) fn new() -> Self {
        Self {
            waiting: VecDeque::new(),
            entry_limit: ENTRY_PROPOSALS_FIRST,
            delayed_since: None,
        }
    }

    pub(super) fn entry_limit(&self) -> usize {
        self.entry_limit
    }

    /// Adapts the size of entries to the time that one of `count` proposals took to apply.
    pub(super) fn note_applied(&mut self, count: usize, time: Duration) {
        let fitting = count as u128 * ENTRY_TIME.as_nanos() / time.as_nanos().max(1);
        // Grow gradually, because the next requests may cost more than the last ones did.
        let grown = (2 * count).max(ENTRY_PROPOSALS_FIRST);
        let most = if self.waiting.is_empty() {
            grown
        } else {
            grown.max(self.entry_limit)
        };
        self.entry_limit = (fitting.min(most as u128) as usize).max(ENTRY_PROPOSALS_MIN);
    }

    /// Orders the proposals for the next entry, if it cannot hold them all. The requests for one worker keep their order.
    pub(super) fn arrange(&mut self) {
        if self.waiting.len() <= self.entry_limit {
            return;
        }
        let mut counts = BTreeMap::<WorkerName<'_>, usize>::new();
        let turn_of = |proposal| {
            worker_of(proposal).map_or(0, |worker| {
                let count = counts.entry(worker).or_default();
                std::mem::replace(count, *count + 1) / TURN_REQUESTS
            })
        };
        let turns: Vec<usize> = self.waiting.iter().map(turn_of).collect();
        let mut ordered: Vec<(usize, T)> = turns.into_iter().zip(self.waiting.drain(..)).collect();
        ordered.sort_by_key(|(turn, proposal)| (*turn, proposal.arrived_at()));
        self.waiting
            .extend(ordered.into_iter().map(|(_, proposal)| proposal));
    }

    /// Removes and returns the requests to reject: the overdue ones of the workers that have more than their share.
    pub(super) fn shed(&mut self) -> Vec<T> {
        let now = Instant::now();
        let is_overdue = |proposal: &T| now - proposal.arrived_at() > DELAY_TARGET;
        if !self.waiting.iter().any(is_overdue) {
            // Shedding itself removes the overdue requests, so only a short queue shows that the overload is over.
            if self.waiting.len() <= self.entry_limit {
                self.delayed_since = None;
            }
            return Vec::new();
        }
        if now - *self.delayed_since.get_or_insert(now) < BURST_TIME {
            return Vec::new();
        }
        let mut counts = BTreeMap::<WorkerName<'_>, usize>::new();
        for worker in self.waiting.iter().filter_map(worker_of) {
            *counts.entry(worker).or_default() += 1;
        }
        let tolerated = TOLERATED_REQUESTS.min(TOLERATED_ENTRIES * self.entry_limit);
        let share = (tolerated / counts.len().max(1)).max(TURN_REQUESTS);
        let is_excess = |proposal| {
            let count = worker_of(proposal).and_then(|worker| counts.get_mut(&worker));
            let excess = count.filter(|count| **count > share && is_overdue(proposal));
            excess.map(|count| *count -= 1).is_some()
        };
        let verdicts: Vec<bool> = self.waiting.iter().map(is_excess).collect();
        let mut rejected = Vec::new();
        for (proposal, is_excess) in std::mem::take(&mut self.waiting).into_iter().zip(verdicts) {
            if is_excess {
                rejected.push(proposal);
            } else {
                self.waiting.push_back(proposal);
            }
        }
        rejected
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Request(Option<Address>, Instant);

    impl Queued for Request {
        fn client_target(&self) -> Option<&Address> {
            self.0.as_ref()
        }

        fn arrived_at(&self) -> Instant {
            self.1
        }
    }

    #[derive(Default)]
    struct Tally {
        applied: usize,
        rejected: usize,
        longest_wait: Duration,
    }

    /// Runs a group whose commands take 2 ms for `seconds`. `arrivals` gives the workers of each millisecond's new proposals,
    /// in which an empty name stands for accepted work.
    async fn simulate(
        seconds: u64,
        arrivals: impl Fn(u64) -> Vec<&'static str>,
    ) -> BTreeMap<String, Tally> {
        let mut queue = Queue::new();
        let mut tallies = BTreeMap::<String, Tally>::new();
        let name = |it: &Request| it.0.as_ref().map_or("", Address::name).to_owned();
        let mut entry: Vec<Request> = Vec::new();
        let mut done_ms = 0;
        for ms in 0..seconds * 1000 {
            let requests = arrivals(ms).into_iter().map(|worker| {
                let target = Address::bare(Namespace::default(), worker).ok();
                Request(target, Instant::now())
            });
            queue.waiting.extend(requests);
            if ms >= done_ms {
                let time = Duration::from_millis(2 * entry.len() as u64);
                if !entry.is_empty() {
                    queue.note_applied(entry.len(), time);
                }
                for request in entry.drain(..) {
                    let tally = tallies.entry(name(&request)).or_default();
                    tally.applied += 1;
                    tally.longest_wait = tally.longest_wait.max(request.1.elapsed());
                }
                for request in queue.shed() {
                    tallies.entry(name(&request)).or_default().rejected += 1;
                }
                queue.arrange();
                let count = queue.entry_limit().min(queue.waiting.len());
                entry.extend(queue.waiting.drain(..count));
                done_ms = ms + 2 * count as u64;
            }
            tokio::time::advance(Duration::from_millis(1)).await;
        }
        tallies
    }

    #[tokio::test(start_paused = true)]
    async fn overload_of_one_worker_costs_neither_throughput_nor_the_latency_of_others() {
        let tallies = simulate(10, |ms| {
            let mut workers = vec!["Busy"; 3];
            workers.extend(
                (ms % 100 == 0)
                    .then_some(["Quiet", ""])
                    .into_iter()
                    .flatten(),
            );
            workers
        })
        .await;
        let busy = &tallies["Busy"];
        assert!(busy.applied > 4500 && busy.rejected > 20_000);
        assert!(busy.longest_wait < Duration::from_millis(1500));
        for other in [&tallies["Quiet"], &tallies[""]] {
            assert_eq!(other.rejected, 0);
            assert!(other.longest_wait < Duration::from_millis(300));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn bursts_that_clear_within_a_second_are_not_rejected() {
        let tallies = simulate(6, |ms| vec!["Busy"; if ms % 2000 == 0 { 450 } else { 0 }]).await;
        let busy = &tallies["Busy"];
        assert_eq!((busy.applied, busy.rejected), (1350, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn accepted_work_is_never_rejected() {
        let tallies = simulate(10, |ms| vec![""; if ms == 0 { 4000 } else { 0 }]).await;
        assert_eq!((tallies[""].applied, tallies[""].rejected), (4000, 0));
    }
}
