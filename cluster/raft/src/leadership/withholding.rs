//! Has the shards withhold new requests as soon as a planned change of leader begins.

use std::sync::Arc;

use cluster::Command;
use futures::future::join_all;
use tokio::sync::mpsc;
use transport::ShardId;
use vm::Semantics;

use super::DriverParts;
use crate::group::handover::Ticket;

/// Runs while this node leads the group. The shards may have released requests that the driver has not seen yet, so the
/// ticket goes to `prepared`, where the driver drops it after those.
pub(super) async fn run(parts: Arc<DriverParts>, prepared: mpsc::UnboundedSender<Ticket>) {
    loop {
        let ticket = parts.group.handover().next_ticket().await;
        ticket.requested().await;
        if parts.supports(Semantics::hands_over_requests) {
            let withhold = |shard| {
                let commands = vec![Command::WithholdRequests];
                parts.proposer.propose(ShardId(shard), commands)
            };
            // A group that cannot commit releases no requests either.
            join_all(parts.extent.shards().map(withhold)).await;
        }
        // Sending fails only if the driver has stopped.
        let _ = prepared.send(ticket);
    }
}
