//! After a recovery or restore, sends a shard's new incarnation number to another shard (`Handshake`) and logs the
//! response (`HandshakeAck`). Retries until it succeeds.

use std::sync::Arc;
use std::time::Duration;

use cluster::cut::marked;
use cluster::{Command, Outcome, query};
use transport::{Incarnation, ShardId};

use super::{DriverParts, log_unreadable};

pub(super) async fn meet(parts: Arc<DriverParts>, other: ShardId) {
    let pause = Duration::from_millis(parts.limits.channel_retry_ms);
    let deadline = Duration::from_millis(parts.limits.channel_deadline_ms);
    let own = (parts.shard, parts.incarnation);
    loop {
        let target = (other, incarnation_of(&parts, other));
        let meet = match cluster::shard::pending_handshake(&*parts.reader, own, target) {
            Ok(Some(meet)) => meet,
            Ok(None) => return,
            Err(error) => return log_unreadable(parts.shard, "incarnations", &error),
        };
        // Read the last backup number after building the handshake, so that it is at least as recent. Send it even if
        // it is 0, because the response carries the other shard's backup number.
        let cut = match query::last_cut(&*parts.reader) {
            Ok(cut) => cut,
            Err(error) => return log_unreadable(parts.shard, "incarnations", &error),
        };
        let commands = vec![Command::Cut(cut), Command::Handshake(meet)];
        let response = parts.router.submit(other, commands, deadline).await;
        match response.as_deref() {
            Ok([Outcome::Cut(cut), Outcome::HandshakeAck(met)]) => {
                if met.lost > 0 {
                    tracing::warn!(
                        shard = %parts.shard,
                        source = %other,
                        messages = met.lost,
                        "messages accepted by the previous incarnation of this shard were lost"
                    );
                }
                let met = marked(*cut, Command::HandshakeAck(met.clone()));
                parts.propose_all(&met).await;
                return;
            }
            other => {
                tracing::debug!(shard = %parts.shard, ?other, "failed to announce the new incarnation to a shard; retrying");
                tokio::time::sleep(pause).await;
            }
        }
    }
}

/// Returns a shard's current or upcoming incarnation according to the shard map.
fn incarnation_of(parts: &DriverParts, shard: ShardId) -> Incarnation {
    let state = parts.router.states.borrow();
    let assignment = state.assignment_of(shard);
    assignment.map_or(Incarnation(1), |assignment| assignment.incarnation)
}
