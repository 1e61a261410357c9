//! Limits each service call to ten progress updates ("notes") per second. An early update is delayed until the interval
//! ends, and a newer one replaces it, so the latest update always arrives.

use std::collections::BTreeMap;

use cluster::Body;
use cluster::dispatch::RequestEvent;
use transport::MessageId;

const INTERVAL_MS: u64 = 100;

/// The requests whose service sent a progress update within the last interval.
#[derive(Default)]
pub(super) struct Pace(BTreeMap<MessageId, Interval>);

struct Interval {
    ends_ms: u64,
    held: Option<Body>,
    /// The time that the service still needs, from its latest `Troupe-Working` header.
    for_ms: u64,
}

impl Interval {
    fn release(&mut self) -> Option<RequestEvent> {
        let for_ms = self.for_ms;
        let body = self.held.take()?;
        Some(RequestEvent::Progress { for_ms, body })
    }
}

impl Pace {
    /// Rate-limits a service's report. Returns any delayed progress update to commit first, and the event to commit.
    pub(super) fn admit(
        &mut self,
        request: MessageId,
        report: RequestEvent,
        now_ms: u64,
    ) -> (Option<RequestEvent>, RequestEvent) {
        let Some(interval) = self.0.get_mut(&request) else {
            if let RequestEvent::Progress { for_ms, .. } = report {
                let interval = Interval {
                    ends_ms: now_ms.saturating_add(INTERVAL_MS),
                    held: None,
                    for_ms,
                };
                self.0.insert(request, interval);
            }
            return (None, report);
        };
        match report {
            RequestEvent::Progress { for_ms, body } => {
                (interval.held, interval.for_ms) = (Some(body), for_ms);
                (None, RequestEvent::Working { for_ms })
            }
            RequestEvent::Working { for_ms } => {
                interval.for_ms = for_ms;
                (None, report)
            }
            last => (interval.release(), last),
        }
    }

    /// Returns when the next interval ends.
    pub(super) fn next_due_ms(&self) -> Option<u64> {
        self.0.values().map(|interval| interval.ends_ms).min()
    }

    /// Removes and returns the delayed progress updates that are now due.
    pub(super) fn take_due(&mut self, now_ms: u64) -> Vec<(MessageId, RequestEvent)> {
        let mut due = Vec::new();
        self.0.retain(|request, interval| {
            if interval.ends_ms > now_ms {
                return true;
            }
            let Some(note) = interval.release() else {
                return false;
            };
            due.push((*request, note));
            interval.ends_ms = now_ms.saturating_add(INTERVAL_MS);
            true
        });
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REQUEST: MessageId = MessageId([1; 16]);

    fn note(text: &str) -> RequestEvent {
        let body = Body::from_data(vm::Data::text(text));
        RequestEvent::Progress { for_ms: 500, body }
    }

    #[test]
    fn the_newest_note_of_a_burst_arrives_when_the_interval_ends() {
        let mut pace = Pace::default();
        assert_eq!(pace.admit(REQUEST, note("a"), 0), (None, note("a")));
        for (text, now_ms) in [("b", 5), ("c", 10)] {
            let working = RequestEvent::Working { for_ms: 500 };
            assert_eq!(pace.admit(REQUEST, note(text), now_ms), (None, working));
        }
        assert_eq!(pace.next_due_ms(), Some(100));
        assert_eq!(pace.take_due(99), []);
        assert_eq!(pace.take_due(100), [(REQUEST, note("c"))]);
        assert_eq!(pace.take_due(200), []);
        assert_eq!(pace.next_due_ms(), None);
    }

    #[test]
    fn a_held_note_precedes_the_answer() {
        let mut pace = Pace::default();
        pace.admit(REQUEST, note("a"), 0);
        pace.admit(REQUEST, note("b"), 5);
        let admitted = pace.admit(REQUEST, RequestEvent::Answer(None), 10);
        assert_eq!(admitted, (Some(note("b")), RequestEvent::Answer(None)));
        assert_eq!(pace.take_due(100), []);
    }
}
