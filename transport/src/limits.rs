//! Size limits of addresses, subjects, headers and messages, with their reasons.

/// Longest namespace, in bytes of UTF-8. Longer ones make paths and subjects unreadable.
pub const NAMESPACE_BYTES_MAX: usize = 64;

/// Longest name of a worker or service, in bytes of UTF-8.
pub const NAME_BYTES_MAX: usize = 128;

/// Longest instance key, in bytes of UTF-8. Even if escaping triples it, the subject fits in the 4,096 bytes of a NATS
/// control line.
pub const KEY_BYTES_MAX: usize = 512;

/// Longest name of a cluster, in bytes of UTF-8.
pub const CLUSTER_NAME_BYTES_MAX: usize = 64;

/// Longest subject or pattern, in bytes. Leaves space for a reply subject and the sizes on the same NATS control line
/// (4,096 bytes).
pub const SUBJECT_BYTES_MAX: usize = 3_072;

/// Longest value of `tracestate`, in bytes. W3C recommends propagating at least 512.
pub const TRACE_STATE_BYTES_MAX: usize = 512;

/// Maximum number of headers per bus message. The message's ids, time and trace context use up to six.
pub const HEADERS_MAX: usize = 32;

/// Longest value of one header, in bytes.
pub const HEADER_VALUE_BYTES_MAX: usize = 1_024;

/// Longest name of one header, in bytes.
pub const HEADER_NAME_BYTES_MAX: usize = 64;

/// Largest payload of a bus message, in bytes: the NATS server's default. The in-memory bus uses the same limit, so
/// that a single node behaves like a cluster.
pub const PAYLOAD_BYTES_MAX: usize = 1_048_576;

/// Largest encoded envelope, in bytes. Leaves space in a payload for the framing of a batch.
pub const ENVELOPE_BYTES_MAX: usize = PAYLOAD_BYTES_MAX - 64 * 1_024;

/// Default number of messages that a subscription queues before it drops new ones.
pub const SUBSCRIPTION_CAPACITY: usize = 65_536;
