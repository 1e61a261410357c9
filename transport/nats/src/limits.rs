//! Timeouts and sizes of the NATS bus, with their reasons. Configurable settings are in `NatsOptions`.

use std::time::Duration;

/// Maximum backoff between connection attempts. Short, so that it does not delay a failover.
pub const RECONNECT_DELAY_MAX: Duration = Duration::from_millis(50);

/// Initial backoff between connection attempts. It doubles with each attempt.
pub const RECONNECT_DELAY_MIN: Duration = Duration::from_millis(10);

/// Backoff after the server rejected this node's credentials.
pub const AUTH_FAILURE_DELAY: Duration = Duration::from_secs(2);

/// Interval between pings on an idle connection. A dead connection is closed after three missed pings, which is faster
/// than TCP retransmission recovers from a brief network outage.
pub const PING_INTERVAL: Duration = Duration::from_millis(250);

/// Interval between probes of an unreachable server. Earlier probes keep running.
pub const PROBE_INTERVAL: Duration = Duration::from_millis(200);

/// Timeout of one connection attempt.
pub const CONNECT_DEADLINE: Duration = Duration::from_secs(2);

/// Timeout for queueing a publish, or for the server to register a subscription.
pub const CALL_DEADLINE: Duration = Duration::from_secs(5);

/// Timeout for the server's trace of where it would deliver a message.
pub const TRACE_DEADLINE: Duration = Duration::from_secs(1);

/// Capacity of the client library's queue for one subscription. The queue is normally drained at once, but must absorb
/// bursts on a busy runtime: the connection task can read about 30,000 small messages before it yields.
pub const CLIENT_QUEUE_MESSAGES: usize = 262_144;

/// Capacity of the client library's send queue. Queued messages survive a disconnect; publishes fail once the
/// disconnect is detected.
pub const SEND_QUEUE_MESSAGES: usize = 4_096;

/// Delay before retrying a subscription that the server rejected.
pub const RESUBSCRIBE_DELAY: Duration = Duration::from_secs(1);

/// How long a subscription counts as rejected after its last rejection. Long enough for the result of the next retry to
/// arrive.
pub const REJECTION_LIFETIME: Duration = Duration::from_millis(2_500);
