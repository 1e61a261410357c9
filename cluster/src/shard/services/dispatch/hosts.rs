//! Queues the requests of `Http` by host, so that a slow server delays only the requests to itself.
//!
//! From semantics version 6 on, `tickets` does this.
//!
//! The queues are an index in memory over the stored requests. Like the dispatcher's window, they decide only when the
//! leader sends a request; no stored state depends on them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use transport::MessageId;
use vm::Data;

/// Scheme, host and port.
type Origin = Arc<str>;

/// A host's position among those with queued requests: fewest open requests first, then the oldest queued request.
type Rank = (u64, u64, Origin);

#[derive(Default)]
struct Host {
    open: u64,
    queued: BTreeMap<u64, MessageId>,
}

impl Host {
    fn rank(&self, origin: &Origin) -> Option<Rank> {
        let (oldest, _) = self.queued.first_key_value()?;
        Some((self.open, *oldest, Arc::clone(origin)))
    }
}

/// The ready requests of one `Http` dispatcher, by their numbers.
#[derive(Default)]
pub(super) struct HostQueues {
    /// The highest number that was added.
    last: u64,
    /// The requests in flight to all hosts.
    open: u64,
    origins: BTreeMap<u64, Origin>,
    hosts: BTreeMap<Origin, Host>,
    ranks: BTreeSet<Rank>,
}

impl HostQueues {
    /// Returns the first number that has not been added yet.
    pub(super) fn next_number(&self) -> u64 {
        self.last + 1
    }

    pub(super) fn add(&mut self, number: u64, id: MessageId, request: &Data) {
        let origin = origin_of(request);
        self.last = number;
        self.update(&origin, |host| host.queued.insert(number, id));
        self.origins.insert(number, origin);
    }

    /// Removes a request, whether it is open or queued.
    pub(super) fn remove(&mut self, number: u64) {
        if let Some(origin) = self.origins.remove(&number) {
            let closed = self.update(&origin, |host| {
                let closed = u64::from(host.queued.remove(&number).is_none());
                host.open -= closed;
                closed
            });
            self.open -= closed;
        }
    }

    /// Marks the next request that the limits allow as in flight. Half of `total` is only for hosts that have none in
    /// flight, because a few slow hosts would otherwise use it up.
    pub(super) fn open_next(&mut self, total: u64, per_host: u64) -> Option<(u64, MessageId)> {
        let (open_here, _, origin) = self.ranks.first()?.clone();
        let limit = if open_here == 0 { total } else { total / 2 };
        if open_here >= per_host || self.open >= limit {
            return None;
        }
        self.open += 1;
        self.update(&origin, |host| {
            host.open += 1;
            host.queued.pop_first()
        })
    }

    /// Applies `change` to a host's queue, and updates the host's position in `ranks`.
    fn update<T>(&mut self, origin: &Origin, change: impl FnOnce(&mut Host) -> T) -> T {
        let host = self.hosts.entry(Arc::clone(origin)).or_default();
        if let Some(rank) = host.rank(origin) {
            self.ranks.remove(&rank);
        }
        let result = change(host);
        self.ranks.extend(host.rank(origin));
        if host.open == 0 && host.queued.is_empty() {
            self.hosts.remove(origin);
        }
        result
    }
}

/// Returns the origin of a request's `url`. Invalid requests share one queue; the leader rejects them immediately.
pub(super) fn origin_of(request: &Data) -> Origin {
    let url = request.property("url").and_then(Data::as_text);
    let url = url.map(vm::text::Text::to_string_lossy).unwrap_or_default();
    let (scheme, rest) = url.trim().split_once("://").unwrap_or_default();
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    format!("{scheme}://{authority}")
        .to_ascii_lowercase()
        .into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::SERVICE_CONCURRENCY_MAX;

    fn add(queues: &mut HostQueues, url: &str) -> u64 {
        let request = Data::object_from([("url", Data::text(url))]).unwrap();
        let number = queues.next_number();
        queues.add(number, MessageId([0; 16]), &request);
        number
    }

    fn open_all(queues: &mut HostQueues, open: &mut Vec<u64>) {
        while let Some((number, _)) = queues.open_next(SERVICE_CONCURRENCY_MAX, 16) {
            open.push(number);
        }
    }

    #[test]
    fn many_slow_hosts_leave_capacity_for_an_idle_one() {
        let (mut queues, mut open) = (HostQueues::default(), Vec::new());
        for host in 0..40 {
            for page in 0..20 {
                add(&mut queues, &format!("http://slow-{host}/{page}"));
                open_all(&mut queues, &mut open);
            }
        }
        let quick = add(&mut queues, "http://quick");
        open_all(&mut queues, &mut open);
        assert_eq!(open.last(), Some(&quick));
        assert!(open.len() as u64 <= SERVICE_CONCURRENCY_MAX);

        (1..=quick).for_each(|number| queues.remove(number));
        assert!(queues.hosts.is_empty() && queues.ranks.is_empty());
    }

    #[test]
    fn path_query_and_case_do_not_make_another_host() {
        let (mut queues, mut open) = (HostQueues::default(), Vec::new());
        for page in 0..10 {
            add(&mut queues, &format!("http://a:81/{page}"));
            add(&mut queues, &format!("HTTP://A:81?page={page}"));
        }
        open_all(&mut queues, &mut open);
        assert_eq!(open, (1..=16).collect::<Vec<_>>());
    }
}
