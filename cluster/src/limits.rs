//! The limits of this crate, with their units, defaults and reasons.
//!
//! [`ShardLimits`] affect the results of turns and commands, so they are part of a shard's state and change only
//! through a logged `Configure`. The constants bound encodings and caches, and are the same on every replica.

use serde::{Deserialize, Serialize};

/// Limits that are part of a shard's state. Only `Command::Configure` changes them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ShardLimits {
    /// The limits of a turn and a worker: instructions, bytes, depth and mailbox size. The defaults are the VM's.
    pub turn: vm::limits::Limits,
    /// Instructions that one command may spend on turns before the rest waits for the next command.
    /// 5 million keep one command under about a tenth of a second.
    pub command_instructions: u64,
    /// Instructions charged for each delivery in addition to those it executes, so that a flood of empty turns is also
    /// bounded.
    pub delivery_instructions: u64,
    /// The run queue length above which the gateway responds with `429`. 100,000 is about a second of work.
    pub queue_soft: u64,
    /// The mailbox length at which the gateway responds with `429`.
    pub mailbox_soft: u64,
    /// The maximum length of a chain of messages without external input. A longer chain is treated as an endless loop.
    pub chain_hops: u32,
    /// The number of requests per gateway that a shard remembers for deduplication. It exceeds the number that a node
    /// has in flight.
    pub gateway_window: u64,
    /// How long an idempotency key is remembered, in milliseconds of shard time: a day.
    pub idempotency_ms: u64,
    /// The number of output values that an instance retains.
    pub output_count: u64,
    /// How long an output value is retained, in milliseconds: a week.
    pub output_age_ms: u64,
    /// The number of history steps that an instance retains.
    pub history_steps: u64,
    /// The number of records retained for messages that are not history steps: routed, queued, emitted, sent to a
    /// service, late or abandoned. The oldest is removed first.
    pub message_records: u64,
    /// How long the record of a message that is not a history step is retained, in milliseconds.
    pub message_ms: u64,
    /// How long an ended run without the `retention` option is retained, in milliseconds: a week.
    pub ended_ms: u64,
    /// The idle timeout for non-daemon instances without the `idle` option, in milliseconds. The default is `None`,
    /// because runs may legitimately wait for months.
    pub idle_ms: Option<u64>,
    /// How late a scheduled run may start before its time counts as missed, in milliseconds: a minute, which covers an
    /// election or a restart.
    pub schedule_grace_ms: u64,
    /// The number of dead letters of one worker in a shard at which it accepts nothing from clients.
    pub dead_letters: u64,
    /// How long a message to an external service is retried, in milliseconds: a day.
    pub service_time_to_live_ms: u64,
    /// The initial number of concurrent requests to one service.
    pub service_window: u64,
    /// The number of messages queued for one service. Further messages fail.
    pub service_queue: u64,
    /// The first backoff before a service request is retried, in milliseconds.
    pub service_backoff_min_ms: u64,
    /// The maximum backoff, in milliseconds. The backoff doubles until it reaches this value.
    pub service_backoff_max_ms: u64,
    /// The maximum number of subscriptions to one instance's states or result. All are notified within one turn.
    pub source_readers: u64,
    /// How long a reactive function runs without a reader, in milliseconds of shard time: a minute.
    pub unread_ms: u64,
    /// The number of timers that one command fires. The remaining ones fire in the next command.
    pub timers_per_command: u64,
}

/// Instructions that a command spends on jobs under fair scheduling before it defers the rest: about 2 ms of script.
/// The leader logs this value (`Command::Share`), so changing it needs no new semantics version.
pub const SHARE_INSTRUCTIONS: u64 = 100_000;

/// The minimum number of steps between two frames (snapshots in history). A replay of this many steps takes a few
/// milliseconds.
pub const FRAME_EVERY: u64 = 256;

/// The maximum size of a frame. Past states of larger runs are replayed from their start.
pub const FRAME_BYTES_MAX: usize = 256 << 10;

impl Default for ShardLimits {
    fn default() -> Self {
        const DAY_MS: u64 = 24 * 60 * 60 * 1000;
        ShardLimits {
            turn: vm::limits::Limits::default(),
            command_instructions: 5_000_000,
            delivery_instructions: 200,
            queue_soft: 100_000,
            mailbox_soft: 10_000,
            chain_hops: 10_000_000,
            gateway_window: 16_384,
            idempotency_ms: DAY_MS,
            output_count: 10_000,
            output_age_ms: 7 * DAY_MS,
            history_steps: 100_000,
            message_records: 1_000_000,
            message_ms: 7 * DAY_MS,
            ended_ms: 7 * DAY_MS,
            idle_ms: None,
            schedule_grace_ms: 60_000,
            dead_letters: 100_000,
            service_time_to_live_ms: DAY_MS,
            service_window: 16,
            service_queue: 100_000,
            service_backoff_min_ms: 200,
            service_backoff_max_ms: 30_000,
            source_readers: 10_000,
            unread_ms: 60_000,
            timers_per_command: 1_000,
        }
    }
}

impl ShardLimits {
    /// Returns the mailbox length at which clients and streams wait. It leaves space for requests in flight and for the
    /// messages of workers, even if the hard limit is set low.
    pub(crate) fn busy_mailbox_messages(&self) -> u64 {
        let half = self.turn.mailbox_messages.div_ceil(2);
        self.mailbox_soft.min(half).max(1)
    }

    /// Returns whether a client must wait. Each of the worker's `queued` jobs may still add to the `waiting` messages.
    pub(crate) fn is_mailbox_busy(&self, waiting: u64, queued: u64) -> bool {
        waiting >= self.busy_mailbox_messages()
            || queued > 0 && waiting.saturating_add(queued) >= self.turn.mailbox_messages
    }
}

/// The upper bound for the adaptive limit on concurrent requests to one service.
pub const SERVICE_CONCURRENCY_MAX: u64 = 256;

/// How far a service's rate makes up for a late timer, in milliseconds. Without it, the time between two log entries
/// would cap the rate.
pub const RATE_CATCH_UP_MS: u64 = 100;

/// The maximum number of a shard's long `Http` requests in flight to one host. A node's setting can lower it.
pub const LONG_REQUESTS_PER_HOST_MAX: u64 = 4_096;

/// The maximum size of an encoded entry (20 MiB), which fits a start with the largest configuration and message.
/// Proposers use much smaller batches, and store large payloads beside the log.
pub const ENTRY_BYTES_MAX: usize = 20 * 1024 * 1024;

/// The maximum size of a store key. Storage engines use 16-bit lengths, and the largest length is reserved for a
/// store's internal keys.
pub const KEY_BYTES_MAX: usize = u16::MAX as usize - 1;

/// The maximum size of a store value (16 MiB), far below the 32-bit lengths of storage engines.
pub const VALUE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// How long the id of a webhook delivery is remembered, in milliseconds of shard time. Providers retry for about three
/// days.
pub const WEBHOOK_ID_MS: u64 = 7 * 24 * 60 * 60 * 1000;

/// The maximum size of an idempotency key.
pub const IDEMPOTENCY_KEY_BYTES_MAX: usize = 256;

/// The maximum size of a channel batch, unless its first parcel is larger: half of a bus message, to leave space for
/// headers.
pub const CHANNEL_BATCH_BYTES: usize = 512 * 1024;

/// The maximum size of a parcel: a body with its stamp and addresses. The target could never log a larger one, so it
/// becomes a dead letter at its sender.
pub const PARCEL_BYTES_MAX: usize = BODY_BYTES_MAX + 64 * 1024;

/// The maximum encoded size of a message body or a run's configuration. `message_bytes` counts eight bytes for a
/// number, but its encoding takes nine. The VM rejects larger messages first, so scripts never reach this limit.
pub const BODY_BYTES_MAX: usize = (MESSAGE_BYTES / 8) * 9 + 64 * 1024;

/// How long the subscription of a node keeps a reactive function running, unless the node renews it.
pub const WATCH_LEASE_MS: u64 = 60 * 60_000;

/// The maximum size of a stored failure message (1 MiB). A script can fail with any value, whose string form may exceed
/// a store value.
pub const FAILURE_TEXT_BYTES_MAX: usize = 1024 * 1024;

/// The maximum size of an input in history: a store value, minus space for a failure message and as much again for the
/// rest of the step.
pub const INPUT_BYTES_MAX: usize = VALUE_BYTES_MAX - 2 * FAILURE_TEXT_BYTES_MAX;

/// The default message size limit, from which the other bounds in this file derive.
pub(crate) const MESSAGE_BYTES: usize = 8 * 1024 * 1024;

// A channel batch always fits into an entry, and a record with a message into one store value.
const _: () = assert!(PARCEL_BYTES_MAX + 64 * 1024 < ENTRY_BYTES_MAX);
const _: () = assert!(2 * BODY_BYTES_MAX + 64 * 1024 < ENTRY_BYTES_MAX);
const _: () = assert!(PARCEL_BYTES_MAX + 1024 * 1024 < VALUE_BYTES_MAX);
const _: () = assert!(BODY_BYTES_MAX < INPUT_BYTES_MAX);

/// The maximum number of parcels in a channel batch.
pub const CHANNEL_BATCH_PARCELS: usize = 1024;

/// The number of a worker's deferred jobs in a shard at which its stream waits: enough to keep background work busy.
pub const STREAM_QUEUE_JOBS_MAX: u64 = 1_000;

/// The number of gaps in subjects that the system group retains. They share one record, which every new gap rewrites.
pub(crate) const SUBJECT_GAPS_MAX: usize = 256;

/// The number of command budgets that a batch of a stream may spend, about 8 ms of script. With less, the fixed cost of log
/// entries would dominate in groups of few shards.
pub const STREAM_BATCH_SHARES: u64 = 4;

/// The maximum number of replica hashes in a checkpoint comparison, far more than a shard has replicas.
pub const VERDICT_REPLICAS_MAX: usize = 64;

/// The default memory budget for a shard's cache of decoded instances: 16 MiB, or about ten thousand small workers. It
/// affects only speed.
pub const CACHE_BYTES: usize = 16 << 20;

/// The maximum number of rows in one page of a query.
pub const PAGE_ROWS_MAX: usize = 1000;

/// The size at which a query page ends, unless its first row is larger (16 MiB). It bounds the responses that a node
/// buffers and sends.
pub const PAGE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The maximum number of nodes in a cluster.
pub const NODES_MAX: usize = 1024;

/// The maximum number of shards in a cluster.
pub const SHARDS_MAX: u32 = 4096;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_script_message_fits_a_body_when_encoded() {
        let limits = ShardLimits::default().turn;
        let numbers = usize::try_from(limits.message_bytes).unwrap() / 8 - 8;
        let value = vm::Data::array(vec![vm::Data::Number(0.1); numbers]).unwrap();
        assert!(u64::from(value.shape().byte_count) <= limits.message_bytes);
        let body = crate::message::Body::from_data(value).bytes().len();
        assert!(body as u64 > limits.message_bytes, "{body}");
        assert!(body <= BODY_BYTES_MAX, "{body}");
    }
}
