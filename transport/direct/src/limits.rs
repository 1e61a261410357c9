//! Limits and timeouts of direct connections, with their reasons.

use std::time::Duration;

/// Capacity of a connection's send queue, in frames. If it is full, senders wait until their deadline.
pub(crate) const OUTGOING_FRAMES: usize = 4096;

/// Maximum number of frames per write.
pub(crate) const BATCH_FRAMES: usize = 256;

/// Size of a connection's buffers. A buffer that grew much larger is released after use.
pub(crate) const BUFFER_BYTES: usize = 256 * 1024;

/// Maximum size of a frame's subject and headers.
pub(crate) const FRAME_OVERHEAD_BYTES: usize = 64 * 1024;

/// Maximum payload of an incoming frame: the largest that any bus allows.
pub(crate) const PAYLOAD_BYTES: usize = 64 * 1024 * 1024;

/// Timeout for connecting, including TLS and the handshake. These take a millisecond on a local network, and the
/// underlying bus is used meanwhile.
pub(crate) const CONNECT_DEADLINE: Duration = Duration::from_secs(2);

/// Timeout for the TCP connect. Kept short because the kernel waits a second or more to retransmit a lost SYN, so a new
/// attempt succeeds sooner after an outage. Nodes with a higher latency could not sustain raft heartbeats anyway.
pub(crate) const TCP_CONNECT_DEADLINE: Duration = Duration::from_millis(250);

/// Initial backoff after a failed connection.
pub(crate) const RETRY_MIN: Duration = Duration::from_millis(50);
/// Maximum backoff. Short, so that a node that returns is reconnected quickly.
pub(crate) const RETRY_MAX: Duration = Duration::from_millis(200);

/// A connection that receives nothing for this long while a reply is due is closed. The underlying bus may still reach
/// the node, and reconnecting is faster than TCP retransmission.
pub(crate) const UNRESPONSIVE_TIMEOUT: Duration = Duration::from_millis(500);

/// `TCP_USER_TIMEOUT`: closes a connection whose sent data stays unacknowledged. It lets the accepting side free a
/// connection that the requesting side has already given up after the shorter [`UNRESPONSIVE_TIMEOUT`].
pub(crate) const USER_TIMEOUT: Duration = Duration::from_secs(2);

/// Idle time before TCP keepalive probes start.
pub(crate) const KEEPALIVE_IDLE: Duration = Duration::from_secs(10);

/// Interval at which a node repeats the announcement of its address, in case one was lost.
pub(crate) const ANNOUNCE_EVERY: Duration = Duration::from_secs(10);

/// Maximum number of concurrent handshakes. Bounds the memory that unauthenticated peers can use.
pub(crate) const HANDSHAKES_MAX: usize = 64;
