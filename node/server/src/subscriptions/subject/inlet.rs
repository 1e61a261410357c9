//! Takes the messages of a subject from the bus, and reports those that were lost on their way into its queue.

use std::time::Duration;

use cluster::system::GapCause;
use futures::FutureExt;
use parking_lot::Mutex;
use transport::{BusError, BusMessage, BusState, DropCounter, Subscription};

use super::source::Source;

const CHECK_EVERY: Duration = Duration::from_millis(100);
/// A longer time between two checks means that the node has been paused. For the same time afterwards, the messages that it
/// receives may be older than the pause.
const PAUSE_MS: u64 = 1_000;

/// Consecutive messages of the subject.
#[derive(Default)]
pub(super) struct Arrivals {
    pub(super) messages: Vec<BusMessage>,
    /// Neither these nor any later messages arrived before this time, in Unix milliseconds.
    pub(super) since_ms: u64,
}

pub(super) struct Inlet {
    subscription: Subscription,
    /// No message in the queue arrived before this time.
    since_ms: u64,
}

/// Compares the counters of losses with their last values. It is separate, because it also runs while the inlet is not read.
pub(super) struct LossWatch<'a> {
    source: &'a Source,
    drops: DropCounter,
    seen: Mutex<Seen>,
}

struct Seen {
    drops: u64,
    interruptions: u64,
    is_refused: bool,
    /// The `since_ms` of the latest messages. A dead connection is noticed late, so only a message proves that it worked.
    received_ms: u64,
    /// Its value when a refusal began. The bus lists one for a while after messages arrive again.
    refused_ms: u64,
    checked_ms: u64,
    /// Until this time, a message does not prove that the connection has survived a pause.
    doubted_until_ms: u64,
}

impl Inlet {
    pub(super) async fn open(source: &Source) -> Result<(Inlet, LossWatch<'_>), BusError> {
        let since_ms = source.now_ms();
        let subscription = source.subscribe().await?;
        let watch = LossWatch {
            source,
            drops: subscription.drop_counter(),
            seen: Mutex::new(Seen {
                drops: 0,
                is_refused: false,
                interruptions: source.gateway.bus().interruptions(),
                received_ms: since_ms,
                refused_ms: since_ms,
                checked_ms: since_ms,
                doubted_until_ms: 0,
            }),
        };
        let inlet = Inlet {
            subscription,
            since_ms,
        };
        Ok((inlet, watch))
    }

    pub(super) fn since_ms(&self) -> u64 {
        self.since_ms
    }

    /// Waits for up to `limit` messages. Cancelling it loses none.
    pub(super) async fn receive(
        &mut self,
        limit: usize,
        watch: &LossWatch<'_>,
    ) -> Result<Arrivals, BusError> {
        let mut messages = Vec::new();
        self.take_ready(&mut messages, limit);
        let has_waited = messages.is_empty();
        if has_waited {
            messages.push(self.subscription.receive().await.ok_or(BusError::Closed)?);
        }
        let now_ms = watch.source.now_ms();
        let since_ms = if has_waited { now_ms } else { self.since_ms };
        // A gap before these messages starts at the previous ones.
        watch.report_open();
        watch.note_arrival(since_ms);
        if has_waited || messages.len() < limit {
            self.since_ms = now_ms;
        }
        Ok(Arrivals { messages, since_ms })
    }

    /// Moves queued messages to `messages`, until that has `limit`.
    pub(super) fn take_ready(&mut self, messages: &mut Vec<BusMessage>, limit: usize) {
        let space = limit.saturating_sub(messages.len());
        // The runtime's budget would otherwise make a long queue look empty.
        let taking = self.subscription.receive_many(messages, space);
        tokio::task::coop::unconstrained(taking).now_or_never();
    }
}

impl LossWatch<'_> {
    fn note_arrival(&self, since_ms: u64) {
        let mut seen = self.seen.lock();
        if since_ms > seen.doubted_until_ms {
            seen.received_ms = since_ms;
        }
    }

    pub(super) fn check(&self) {
        let (source, mut seen) = (self.source, self.seen.lock());
        let now_ms = source.now_ms();
        let (drops, interruptions) = (self.drops.get(), source.gateway.bus().interruptions());
        if now_ms > seen.checked_ms + PAUSE_MS {
            seen.doubted_until_ms = now_ms + PAUSE_MS;
        }
        if drops > seen.drops {
            source.report(GapCause::Overflow, seen.checked_ms, drops - seen.drops);
        }
        if interruptions > seen.interruptions {
            source.report(GapCause::Interrupted, seen.received_ms, 0);
        }
        // Reporting the start of a refusal too lets it outlast a crash.
        let is_refused = source
            .gateway
            .bus()
            .rejected_patterns()
            .contains(&source.subject);
        if std::mem::replace(&mut seen.is_refused, is_refused) != is_refused {
            source.report(GapCause::Refused, seen.refused_ms, 0);
        }
        if !is_refused {
            seen.refused_ms = seen.received_ms;
        }
        (seen.drops, seen.interruptions) = (drops, interruptions);
        seen.checked_ms = now_ms;
    }

    /// Also reports the losses that have not ended. It precedes everything after which a later reader would not report them.
    pub(super) fn report_open(&self) {
        self.check();
        let (source, seen) = (self.source, self.seen.lock());
        if seen.is_refused {
            source.report(GapCause::Refused, seen.refused_ms, 0);
        }
        // The bus counts an interruption only when it reconnects.
        if source.gateway.bus().state() == BusState::Disconnected {
            source.report(GapCause::Interrupted, seen.received_ms, 0);
        }
    }

    pub(super) async fn run(&self) -> std::convert::Infallible {
        loop {
            tokio::time::sleep(CHECK_EVERY).await;
            self.check();
        }
    }
}
