//! Heartbeats that every node broadcasts on the cluster's `hello` subject, either to find a cluster or to report its
//! status.
//!
//! Delivery is best effort: the next heartbeat replaces a lost one.

mod board;
mod log_ends;
mod report;
mod standing;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use transport::{BusError, Headers, SubscribeOptions, Subscription};

use crate::clock::NodeTime;
use crate::rpc::{Endpoint, encoding, subscribe_with_retry};
use crate::types::{QuarantineVote, QuarantineVotes};
pub use board::{HeartbeatBoard, Leader, Process};
pub use log_ends::{LogEnd, LogEnds};
pub(crate) use report::agreed;
pub use report::{
    Health, Heartbeat, Progress, Removal, Report, Seeking, ShardReport, SystemReport, Weight,
};

pub(crate) use standing::{FlushMark, Flushes, Remembered, Standing};

/// Triggers an early status report from this node. Clones share the trigger.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReportTrigger(Arc<Notify>);

impl ReportTrigger {
    pub(crate) fn trigger(&self) {
        self.0.notify_one();
    }

    /// Waits until a report is requested.
    pub(crate) async fn triggered(&self) {
        self.0.notified().await;
    }
}

/// The heartbeat board and the task that updates it. Dropping it stops the task.
pub struct HeartbeatListener {
    /// The received heartbeats.
    pub board: Arc<HeartbeatBoard>,
    /// The quarantine votes in those heartbeats.
    pub votes: Arc<QuarantineVotes>,
    task: JoinHandle<()>,
}

impl Drop for HeartbeatListener {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Subscribes to the heartbeats of all nodes. Reports older than `silent_after` are ignored when looking up leaders.
///
/// `compare` gets each report before the board shows it.
pub(crate) async fn listen(
    endpoint: &Endpoint,
    silent_after: Duration,
    time: Arc<NodeTime>,
    own: Process,
    compare: impl Fn(&Report, Option<&Flushes>) + Send + 'static,
) -> Result<HeartbeatListener, BusError> {
    let pattern = endpoint.subjects.hello().pattern();
    let bus = &endpoint.buses.control;
    let subscription = subscribe_with_retry(&**bus, pattern, SubscribeOptions::default()).await?;
    let board = Arc::new(HeartbeatBoard::new(endpoint.local, silent_after, time, own));
    let votes = Arc::<QuarantineVotes>::default();
    let task = tokio::spawn(receive(
        Arc::clone(&board),
        Arc::clone(&votes),
        subscription,
        compare,
    ));
    Ok(HeartbeatListener { board, votes, task })
}

async fn receive(
    board: Arc<HeartbeatBoard>,
    votes: Arc<QuarantineVotes>,
    mut subscription: Subscription,
    compare: impl Fn(&Report, Option<&Flushes>),
) {
    while let Some(message) = subscription.receive().await {
        match decode(&message.payload) {
            Ok((heartbeat, health)) => {
                // Votes first: a replica that is seen past an entry without a vote counts as having run its turns.
                if let Heartbeat::Report(report) = &heartbeat {
                    let (own_votes, progress, standing) = decode_trailer(&message.payload);
                    compare(report, standing.as_ref().map(|it| &it.flushes));
                    if board.is_peer(report) {
                        let clock = standing.map(|it| it.clock).unwrap_or_default();
                        board
                            .time()
                            .record_standing(report.node, report.clock, clock);
                    }
                    votes.record(report.node, own_votes);
                    board.record_progress(report.node, progress);
                }
                board.record(heartbeat, health);
            }
            Err(encoding::WireError::Version { found }) => board.record_unsupported_version(found),
            Err(error) => tracing::debug!(%error, "failed to decode a heartbeat"),
        }
    }
}

fn decode(payload: &[u8]) -> Result<(Heartbeat, Option<Health>), encoding::WireError> {
    match encoding::decode(payload) {
        Ok((heartbeat, health)) => Ok((heartbeat, Some(health))),
        Err(_) => Ok((encoding::decode(payload)?, None)),
    }
}

/// Decodes the fields after a report's health. Earlier releases send fewer, and none while they are healthy.
fn decode_trailer(payload: &[u8]) -> (Vec<QuarantineVote>, Progress, Option<Standing>) {
    if let Ok((_, _, votes, progress, standing)) =
        encoding::decode::<(Heartbeat, Health, _, _, _)>(payload)
    {
        return (votes, progress, Some(standing));
    }
    let older = encoding::decode::<(Heartbeat, Health, Vec<QuarantineVote>, Progress)>(payload);
    let (votes, progress) = older
        .map(|(_, _, votes, progress)| (votes, progress))
        .unwrap_or_default();
    (votes, progress, None)
}

/// Sends this node's report and its accompanying data to all nodes.
pub(crate) async fn report(
    endpoint: &Endpoint,
    report: Report,
    health: Health,
    votes: Vec<QuarantineVote>,
    progress: Progress,
    standing: Standing,
) {
    let message = (Heartbeat::Report(report), health, votes, progress, standing);
    publish(endpoint, encoding::encode(&message)).await;
}

/// Broadcasts a heartbeat, best effort.
pub async fn broadcast(endpoint: &Endpoint, heartbeat: &Heartbeat) {
    publish(endpoint, encoding::encode(heartbeat)).await;
}

async fn publish(endpoint: &Endpoint, payload: Bytes) {
    let subject = endpoint.subjects.hello();
    let bus = &endpoint.buses.control;
    if let Err(error) = bus.publish(subject, Headers::default(), payload).await {
        tracing::debug!(%error, "failed to send a heartbeat");
    }
}

#[cfg(test)]
mod tests {
    use transport::{ClusterId, Incarnation};

    use super::*;

    #[test]
    fn health_is_optional_for_senders_and_receivers() {
        let heartbeat = Heartbeat::Removal(Removal {
            node: 1,
            cluster: ClusterId([1; 16]),
            incarnation: Incarnation(1),
            version: 2,
        });
        let health = Health {
            weight: Weight {
                has_data: true,
                members: 3,
            },
            damaged: vec![2],
            problems: Vec::new(),
        };
        let with_health = encoding::encode(&(&heartbeat, &health));
        assert_eq!(encoding::decode(&with_health).as_ref(), Ok(&heartbeat));
        assert_eq!(decode(&with_health), Ok((heartbeat.clone(), Some(health))));
        assert_eq!(decode(&encoding::encode(&heartbeat)), Ok((heartbeat, None)));
    }
}
