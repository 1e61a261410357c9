//! Proposes commands to the leader of a shard or of the system group.
//!
//! `cluster_raft` retries through elections and lost connections until the deadline. It reuses the gateway sequence
//! number, so a command is never applied twice.

use std::time::Duration;

use api::ShardRange;
use cluster::SystemState;
use cluster::command::Command;
use cluster::outcome::{Outcome, Rejection};
use cluster::system::{SystemCommand, SystemOutcome};
use cluster_raft::errors::ProposeError;
use tokio::time::Instant;
use transport::ShardId;

use super::{Gateway, GatewayError, HANDOVER_DEADLINE};

const BACKOFF_MIN: Duration = Duration::from_millis(2);
/// The maximum delay between attempts, well below the duration of an election.
const BACKOFF_MAX: Duration = Duration::from_millis(40);
/// How long a committed system command waits to be applied on this node.
const APPLY_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct Backoff {
    next: Duration,
    max: Duration,
}

impl Default for Backoff {
    fn default() -> Backoff {
        Backoff::new(BACKOFF_MIN, BACKOFF_MAX)
    }
}

impl Backoff {
    /// Creates a backoff that doubles from `min` up to `max`.
    pub(crate) fn new(min: Duration, max: Duration) -> Backoff {
        Backoff { next: min, max }
    }

    /// Returns when the next delay ends; `None` if that is past the deadline.
    pub(crate) fn next(&mut self, deadline: Instant) -> Option<Instant> {
        let end = Instant::now() + self.next;
        self.next = (self.next * 2).min(self.max);
        (end < deadline).then_some(end)
    }

    /// Sleeps for the next delay. Returns false without sleeping if it would pass the deadline.
    pub(crate) async fn sleep_before(&mut self, deadline: Instant) -> bool {
        let Some(end) = self.next(deadline) else {
            return false;
        };
        tokio::time::sleep_until(end).await;
        true
    }
}

impl Gateway {
    /// Proposes one command to a shard, wherever its leader is.
    pub(crate) async fn propose(
        &self,
        shard: ShardId,
        command: Command,
    ) -> Result<Outcome, GatewayError> {
        self.propose_after_cut(shard, 0, command).await
    }

    /// Like [`Gateway::propose`], for a command that depends on changes in other shards after this backup cut.
    pub(crate) async fn propose_after_cut(
        &self,
        shard: ShardId,
        cut: u64,
        command: Command,
    ) -> Result<Outcome, GatewayError> {
        let commands = cluster::cut::marked(cut, command);
        let submitted = self.groups.submit(shard, commands, HANDOVER_DEADLINE).await;
        let context = || format!("shard {shard} did not accept the request");
        let outcomes = submitted.map_err(|error| refusal(error, &context()));
        Ok(outcomes?.pop().expect("each command has an outcome"))
    }

    /// Makes `at` the first shard of a group, and waits until that group has a leader.
    pub(crate) async fn split(&self, at: ShardId) -> Result<(), GatewayError> {
        let context = || format!("the split at shard {at} did not finish");
        let split = self.groups.split(at).await;
        split.map_err(|error| refusal(error, &context()))
    }

    /// Proposes one command to the system group, wherever its leader is, and waits until [`Gateway::system`] shows its
    /// effect. Responses are built from that copy of the state, which can lag behind the leader's.
    pub(crate) async fn propose_system(
        &self,
        command: SystemCommand,
    ) -> Result<SystemOutcome, GatewayError> {
        let submitted = self
            .groups
            .propose_system(vec![command], HANDOVER_DEADLINE)
            .await;
        let context = || "the system group did not accept the request".to_owned();
        let outcome = only(submitted.map_err(|error| refusal(error, &context()))?);
        if let SystemOutcome::Done { version } = outcome {
            let mut states = self.groups.system();
            let applied = states.wait_for(|state| state.version >= version);
            // The command is committed, so a timeout is not an error.
            let _ = tokio::time::timeout(APPLY_TIMEOUT, applied).await;
        }
        Ok(outcome)
    }
}

/// Returns the shards in the group of `shard`, or `E-shard-unknown`.
pub(crate) fn group_range(map: &SystemState, shard: ShardId) -> Result<ShardRange, GatewayError> {
    let last = map
        .shard_count
        .checked_sub(1)
        .ok_or(GatewayError::NotReady)?;
    if shard.0 > last {
        return Err(GatewayError::Refused(Rejection::new(
            cluster::codes::SHARD_UNKNOWN,
            format!("there is no shard {shard}; this cluster has the shards 0 to {last}"),
        )));
    }
    let shards = map.shards_of(map.group_of(shard));
    Ok(ShardRange {
        first: shards.start,
        last: shards.end - 1,
    })
}

fn only<T>(mut outcomes: Vec<T>) -> T {
    let only = outcomes.pop().filter(|_| outcomes.is_empty());
    only.expect("one command has one outcome")
}

pub(super) fn refusal(error: ProposeError, context: &str) -> GatewayError {
    match error {
        ProposeError::Overloaded { retry_after_ms, .. } => GatewayError::Refused(Rejection {
            code: cluster::codes::BUSY.to_owned(),
            message: error.to_string(),
            retry_after_ms: Some(retry_after_ms),
        }),
        ProposeError::Behind { retry_after_ms, .. } => GatewayError::Refused(Rejection {
            code: cluster::codes::DISK_BEHIND.to_owned(),
            message: error.to_string(),
            retry_after_ms: Some(retry_after_ms),
        }),
        ProposeError::Full { reason } => GatewayError::DiskFull { reason },
        ProposeError::TooLarge { bytes_max, .. } => GatewayError::TooLarge { max: bytes_max },
        ProposeError::Halted { reason } => {
            GatewayError::Refused(Rejection::new(cluster::codes::DISAGREEMENT, reason))
        }
        other => GatewayError::Unavailable {
            unknown: matches!(other, ProposeError::Unknown { .. }),
            detail: format!("{context}: {other}"),
        },
    }
}
