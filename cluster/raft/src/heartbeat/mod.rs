//! Heartbeats that every node broadcasts on the cluster's `hello` subject, either to find a cluster or to report its
//! status.
//!
//! Delivery is best effort: the next heartbeat replaces a lost one.

mod board;
mod log_ends;
mod report;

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
pub async fn listen(
    endpoint: &Endpoint,
    silent_after: Duration,
    time: Arc<NodeTime>,
    own: Process,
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
    ));
    Ok(HeartbeatListener { board, votes, task })
}

async fn receive(
    board: Arc<HeartbeatBoard>,
    votes: Arc<QuarantineVotes>,
    mut subscription: Subscription,
) {
    while let Some(message) = subscription.receive().await {
        match decode(&message.payload) {
            Ok((heartbeat, health)) => {
                // Votes first: a replica that is seen past an entry without a vote counts as having run its turns.
                if let Heartbeat::Report(report) = &heartbeat {
                    let (own_votes, progress) = decode_trailer(&message.payload);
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

/// Decodes the votes and the progress that follow a report's health. Both are absent while all is well.
fn decode_trailer(payload: &[u8]) -> (Vec<QuarantineVote>, Progress) {
    if let Ok((_, _, votes, progress)) = encoding::decode::<(Heartbeat, Health, _, _)>(payload) {
        return (votes, progress);
    }
    let older = encoding::decode::<(Heartbeat, Health, Vec<QuarantineVote>)>(payload);
    let votes = older.map(|(_, _, votes)| votes).unwrap_or_default();
    (votes, Progress::default())
}

/// Sends this node's report, health, quarantine votes and progress to all nodes.
pub(crate) async fn report(
    endpoint: &Endpoint,
    report: Report,
    health: Health,
    votes: Vec<QuarantineVote>,
    progress: Progress,
) {
    let report = Heartbeat::Report(report);
    let payload = if votes.is_empty() && progress == Progress::default() {
        encoding::encode(&(report, health))
    } else {
        encoding::encode(&(report, health, votes, progress))
    };
    publish(endpoint, payload).await;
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
