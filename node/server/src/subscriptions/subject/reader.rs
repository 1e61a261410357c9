//! One epoch of a subject's subscription, in which one node reads it.

use std::convert::Infallible;

use bytes::Bytes;
use cluster::record::{ReaderEpoch, StreamRecord};
use cluster::system::GapCause;
use tokio::time::Instant;
use transport::{Headers, SubscribeOptions, Subscription};

use super::delivery::{self, BATCH_MESSAGES_MAX, Delivery, last_mark};
use super::handover::{self, Succession, Successor};
use super::inlet::{Arrivals, Inlet, LossWatch};
use super::source::{Ending, Role, Source, SubjectError};
use crate::subscriptions::status::Registration;

pub(super) struct Reader<'a> {
    source: &'a Source,
    _registration: Registration,
    pings: Subscription,
    watch: LossWatch<'a>,
    flow: Flow<'a>,
}

/// The path of the messages.
struct Flow<'a> {
    inlet: Inlet,
    delivery: Delivery<'a>,
}

/// Fences off the reader of `earlier`, and returns the shard's record.
async fn fence(source: &Source, earlier: ReaderEpoch) -> Result<StreamRecord, SubjectError> {
    let epoch = ReaderEpoch {
        number: earlier.number + 1,
        node: Some(source.local()),
    };
    let record = delivery::open(source, epoch).await?;
    if record.epoch == epoch {
        Ok(record)
    } else {
        Err(SubjectError::Replaced)
    }
}

/// Records that the subscription has been removed, and that every loss of the reader of `last` is stored.
async fn close(source: &Source, last: ReaderEpoch) -> Result<(), SubjectError> {
    let closed = ReaderEpoch {
        number: last.number + 1,
        node: None,
    };
    delivery::open(source, closed).await.map(drop)
}

/// Reports the gap of a reader that has disappeared around the removal of its subscription, and so has no successor to do that.
pub(super) async fn close_for_absent_reader(source: &Source) -> Result<(), SubjectError> {
    let record = delivery::open(source, ReaderEpoch::default()).await?;
    if record.epoch.node.is_none() {
        return Ok(());
    }
    let last_ms = record.floor.map(|_| delivery::time_ms(last_mark(&record)));
    let from_ms = last_ms.unwrap_or_else(|| source.now_ms());
    source.report(GapCause::NoReader, from_ms, 0);
    if source.store_gaps().await {
        close(source, record.epoch).await?;
    }
    Ok(())
}

impl<'a> Reader<'a> {
    /// Begins without a handover. `unread_since_ms` returns the start of the gap, if there is one without an earlier reader.
    pub(super) async fn take_over(
        source: &'a Source,
        unread_since_ms: impl FnOnce() -> Option<u64>,
    ) -> Result<Self, SubjectError> {
        // A new subscription must not miss what is published right after its deploy.
        let (mut inlet, mut watch) = Inlet::open(source).await?;
        let mut gap_from_ms = unread_since_ms();
        let before = delivery::open(source, ReaderEpoch::default()).await?;
        let record = fence(source, before.epoch).await?;
        if before.epoch.node.is_some() || record.floor != before.floor {
            // The earlier reader may have committed the same messages until it was fenced off.
            (inlet, watch) = Inlet::open(source).await?;
            let last_ms = record.floor.map(|_| delivery::time_ms(last_mark(&record)));
            gap_from_ms = last_ms.or(gap_from_ms).or(Some(inlet.since_ms()));
        }
        if let Some(from_ms) = gap_from_ms {
            source.report(GapCause::NoReader, from_ms, 0);
        }
        let pings = source.listen(Role::Reader, SubscribeOptions::default());
        let mut reader = Reader::new(source, &record, pings.await?, inlet, watch);
        let Flow { inlet, delivery } = &mut reader.flow;
        delivery.begin(inlet.since_ms()).await?;
        Ok(reader)
    }

    /// Begins where the previous reader has ended.
    pub(super) async fn succeed(
        source: &'a Source,
        succession: Succession<'a>,
    ) -> Result<Self, SubjectError> {
        let record = fence(source, succession.predecessor).await?;
        if record
            .floor
            .is_some_and(|(epoch, _)| epoch > succession.predecessor)
        {
            return Err(SubjectError::Replaced);
        }
        let Succession {
            pings,
            inlet,
            watch,
            ..
        } = succession;
        let mut reader = Reader::new(source, &record, pings, inlet, watch);
        reader.watch.report_open();
        reader.flow.delivery.add(&succession.arrivals);
        Ok(reader)
    }

    fn new(
        source: &'a Source,
        record: &StreamRecord,
        pings: Subscription,
        inlet: Inlet,
        watch: LossWatch<'a>,
    ) -> Self {
        let subscription = vm::options::Subscription::Subject(source.subject.clone());
        let registration = source.statuses.register(&source.name, &subscription);
        let delivery = Delivery::new(source, registration.status(), record);
        Reader {
            source,
            _registration: registration,
            pings,
            watch,
            flow: Flow { inlet, delivery },
        }
    }

    /// Reads until `ending` completes, and then ends without a loss if it can.
    pub(super) async fn run(
        mut self,
        ending: impl Future<Output = Ending>,
    ) -> Result<(), SubjectError> {
        let (source, watch, flow) = (self.source, &self.watch, &mut self.flow);
        let work = async {
            let ending = tokio::select! {
                biased;
                ending = ending => ending,
                Err(error) = flow.pump(watch) => return Err(error),
            };
            flow.end(source, watch, ending).await
        };
        let result = tokio::select! {
            result = work => result,
            never = watch.run() => match never {},
            never = answer(source, &mut self.pings) => match never {},
        };
        watch.report_open();
        result
    }
}

async fn answer(source: &Source, pings: &mut Subscription) -> Infallible {
    while let Some(ping) = pings.receive().await {
        let bus = source.gateway.bus();
        // The leader asks again, or takes over.
        let _ = bus.respond(&ping, Headers::default(), Bytes::new()).await;
    }
    std::future::pending().await
}

impl Flow<'_> {
    async fn pump(&mut self, watch: &LossWatch<'_>) -> Result<Infallible, SubjectError> {
        loop {
            self.delivery.flush().await?;
            let arrivals = self.inlet.receive(BATCH_MESSAGES_MAX, watch).await?;
            self.delivery.add(&arrivals);
        }
    }

    /// Commits the remaining messages. Unless a successor or a removal raises the epoch, the next reader records a gap.
    async fn end(
        &mut self,
        source: &Source,
        watch: &LossWatch<'_>,
        ending: Ending,
    ) -> Result<(), SubjectError> {
        let deadline = Instant::now() + source.timing.flush_deadline();
        let successor = self.take_rest(source, ending).await;
        watch.report_open();
        let cause = match ending {
            Ending::Removal => GapCause::Removed,
            Ending::Stop | Ending::Change => GapCause::Ended,
        };
        let Flow { inlet, delivery } = self;
        let finish = async {
            delivery.finish(deadline, cause).await?;
            Ok::<_, SubjectError>(source.store_gaps().await)
        };
        // A raised epoch tells the next reader that nothing is missing, so every loss must be stored before.
        let is_stored = match &successor {
            Some(successor) => tokio::select! {
                is_stored = finish => is_stored?,
                never = successor.hold(source, inlet) => match never {},
            },
            None => finish.await?,
        };
        let epoch = delivery.epoch();
        match successor {
            Some(successor) if is_stored => successor.complete(source, epoch).await,
            Some(successor) => successor.abandon(source).await,
            None if is_stored && ending == Ending::Removal => close(source, epoch).await,
            None => Ok(()),
        }
    }

    /// Passes the last messages of this reader to the delivery, and returns the node that has the later ones, if there is one.
    async fn take_rest(&mut self, source: &Source, ending: Ending) -> Option<Successor> {
        let mut rest = Arrivals {
            messages: Vec::new(),
            since_ms: self.inlet.since_ms(),
        };
        let mut successor = None;
        if ending == Ending::Stop {
            match handover::prepare(source, &mut self.inlet, &mut rest.messages).await {
                Ok(prepared) => successor = Some(prepared),
                Err(error) => {
                    tracing::info!(worker = %source.name, %error, "no node takes over the subject");
                }
            }
        }
        if successor.is_none() {
            self.inlet.take_ready(&mut rest.messages, usize::MAX);
        }
        self.delivery.add(&rest);
        successor
    }
}
