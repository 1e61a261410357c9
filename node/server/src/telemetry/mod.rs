//! Logs and trace export. Telemetry never blocks or fails a turn.
//!
//! There are two kinds of spans. Message spans have ids that derive from message ids, so that one request is one trace
//! across nodes and failovers; they are built by hand. Operation spans cover the node's own work, and come from
//! `tracing`. Both go through one export queue.

mod endpoint;
mod exporter;
mod http_client;
mod logs;
mod operations;
mod queue;
mod spans;

pub use exporter::OtlpSink;
pub use logs::{LogFormat, start_logs};
pub(crate) use operations::{child_of, operation, traced};
pub use queue::SinkCounts;
