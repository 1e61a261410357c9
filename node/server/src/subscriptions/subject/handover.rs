//! Passes a subject from a reader that stops to another node, without a lost, repeated or reordered message.
//!
//! Both subscribe for a moment, and agree on a message (`overlap`). The reader commits up to it, and the successor from there.
//! They cannot share a queue group instead, which would split the messages at random, and lose those in flight to the one that leaves.

use std::convert::Infallible;
use std::time::Duration;

use cluster::record::ReaderEpoch;
use cluster::system::GapCause;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use transport::{BusError, BusMessage, Headers, NodeId, SubscribeOptions, Subscription, codec};

use super::inlet::{Arrivals, Inlet, LossWatch};
use super::overlap::{Agreement, Digests, Summary};
use super::source::{Role, Source, SubjectError};

const MESSAGE_BYTES_MAX: usize = 4 << 10;
const REQUEST_DEADLINE: Duration = Duration::from_secs(1);
/// How long the reader looks for a message on which both agree, in propagation times. There may be none during the first.
const AGREEMENT_PROPAGATIONS: u32 = 3;
const COMPARE_EVERY: Duration = Duration::from_millis(20);
/// How often a reader that commits its backlog asks the successor to keep waiting.
const HOLD_EVERY: Duration = Duration::from_secs(1);
/// How long a successor waits for the next request.
const SUCCESSOR_PATIENCE: Duration = Duration::from_secs(7);

/// The request to a node that stands by. It subscribes, and responds with its id.
#[derive(Serialize, Deserialize)]
struct Offer {
    subject: String,
}

/// A request to the successor, which responds with a [`Summary`] of its messages.
#[derive(Serialize, Deserialize)]
enum Step {
    Compare,
    /// There will be no handover. The successor must stand by again, because it may be the one to take over.
    Abandon,
    /// The reader of `epoch` has committed the successor's first `count` messages or stored their loss, and will commit no others.
    Complete {
        epoch: ReaderEpoch,
        count: usize,
        doubt: GapCause,
    },
}

/// A node that has subscribed, and shares its first `count` messages with this reader.
pub(super) struct Successor {
    node: NodeId,
    count: usize,
    /// Why the handover may be inexact. The successor reports it, because a reader whose disk hangs cannot.
    doubt: GapCause,
}

/// The initial state of a successor.
pub(super) struct Succession<'a> {
    pub(super) predecessor: ReaderEpoch,
    pub(super) pings: Subscription,
    pub(super) inlet: Inlet,
    pub(super) watch: LossWatch<'a>,
    /// The messages after the last one of the predecessor.
    pub(super) arrivals: Arrivals,
}

fn encode(value: &impl Serialize) -> Result<bytes::Bytes, SubjectError> {
    codec::encode(value, MESSAGE_BYTES_MAX)
        .map_err(|_| SubjectError::Handover("the subject is too long"))
}

fn decode<T: DeserializeOwned>(message: &BusMessage) -> Result<T, SubjectError> {
    codec::decode(&message.payload, MESSAGE_BYTES_MAX)
        .map_err(|_| SubjectError::Handover("a message is invalid"))
}

async fn request<T: DeserializeOwned>(
    source: &Source,
    role: Role,
    body: &impl Serialize,
) -> Result<T, SubjectError> {
    let (bus, to) = (source.gateway.bus(), source.address(role));
    let response = bus.request(to, Headers::default(), encode(body)?, REQUEST_DEADLINE);
    decode(&response.await?)
}

async fn respond(
    source: &Source,
    to: &BusMessage,
    body: &impl Serialize,
) -> Result<(), SubjectError> {
    let bus = source.gateway.bus();
    Ok(bus.respond(to, Headers::default(), encode(body)?).await?)
}

/// Finds a successor. It moves messages from `inlet` to `rest`, and on success exactly those that this reader must still commit.
pub(super) async fn prepare(
    source: &Source,
    inlet: &mut Inlet,
    rest: &mut Vec<BusMessage>,
) -> Result<Successor, SubjectError> {
    let subject = source.subject.clone();
    let node: NodeId = request(source, Role::Standby, &Offer { subject }).await?;
    let (started, mut digests) = (Instant::now(), Digests::default());
    let propagation = source.timing.propagation();
    let mut agreement = Agreement::new(propagation);
    while started.elapsed() < AGREEMENT_PROPAGATIONS * propagation {
        inlet.take_ready(rest, usize::MAX);
        let before = rest.len();
        let summary: Summary = request(source, Role::Successor(node), &Step::Compare).await?;
        inlet.take_ready(rest, usize::MAX);
        digests.follow(rest);
        let start = digests.locate(summary, before..=rest.len());
        if let Some(start) = agreement.confirm(start, started.elapsed()) {
            let count = summary.count;
            rest.truncate(start + count);
            let doubt = if digests.has_equal_messages() {
                GapCause::EqualMessages
            } else {
                GapCause::Handover
            };
            return Ok(Successor { node, count, doubt });
        }
        tokio::time::sleep(COMPARE_EVERY).await;
    }
    request::<Summary>(source, Role::Successor(node), &Step::Abandon).await?;
    Err(SubjectError::Handover(
        "the nodes cannot tell which messages both have received",
    ))
}

impl Successor {
    /// Keeps the successor waiting, and discards the messages that are now its own, which would otherwise overflow `inlet`.
    pub(super) async fn hold(&self, source: &Source, inlet: &mut Inlet) -> Infallible {
        loop {
            tokio::time::sleep(HOLD_EVERY).await;
            inlet.take_ready(&mut Vec::new(), usize::MAX);
            // If the successor is gone, completing fails too.
            let _ = request::<Summary>(source, Role::Successor(self.node), &Step::Compare).await;
        }
    }

    /// Lets the successor stand by again.
    pub(super) async fn abandon(self, source: &Source) -> Result<(), SubjectError> {
        request::<Summary>(source, Role::Successor(self.node), &Step::Abandon)
            .await
            .map(drop)
    }

    /// Lets the successor begin.
    pub(super) async fn complete(
        self,
        source: &Source,
        epoch: ReaderEpoch,
    ) -> Result<(), SubjectError> {
        let Successor { count, doubt, .. } = self;
        let step = Step::Complete {
            epoch,
            count,
            doubt,
        };
        request::<Summary>(source, Role::Successor(self.node), &step)
            .await
            .map(drop)
    }
}

/// Accepts an offer, and follows the subject until its reader has completed the handover.
pub(super) async fn follow<'a>(
    source: &'a Source,
    offer: &BusMessage,
) -> Result<Succession<'a>, SubjectError> {
    if decode::<Offer>(offer)?.subject != source.subject {
        return Err(SubjectError::Handover("a deploy has changed the subject"));
    }
    let role = Role::Successor(source.local());
    let mut steps = source.listen(role, SubscribeOptions::default()).await?;
    let (mut inlet, watch) = Inlet::open(source).await?;
    let subscribed_ms = source.now_ms();
    respond(source, offer, &source.local()).await?;
    let (mut messages, mut digests) = (Vec::new(), Digests::default());
    loop {
        let next = tokio::time::timeout(SUCCESSOR_PATIENCE, steps.receive()).await;
        let next = next.map_err(|_| SubjectError::Handover("the reader has not completed it"))?;
        let step = next.ok_or(BusError::Closed)?;
        inlet.take_ready(&mut messages, usize::MAX);
        digests.follow(&messages);
        let (epoch, count, doubt) = match decode(&step)? {
            Step::Complete {
                epoch,
                count,
                doubt,
            } => (epoch, count, doubt),
            Step::Compare => {
                respond(source, &step, &digests.summary()).await?;
                continue;
            }
            Step::Abandon => {
                respond(source, &step, &digests.summary()).await?;
                return Err(SubjectError::Handover("the reader has abandoned it"));
            }
        };
        // The leader must find a reader at every moment.
        let pings = source
            .listen(Role::Reader, SubscribeOptions::default())
            .await?;
        respond(source, &step, &digests.summary()).await?;
        messages.drain(..count.min(messages.len()));
        let since_ms = inlet.since_ms();
        source.report(doubt, subscribed_ms, 0);
        return Ok(Succession {
            predecessor: epoch,
            pings,
            inlet,
            watch,
            arrivals: Arrivals { messages, since_ms },
        });
    }
}
