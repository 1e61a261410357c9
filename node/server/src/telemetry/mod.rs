//! Logs and trace export. Telemetry never blocks or fails a turn.

mod endpoint;
mod exporter;
mod logs;

pub use exporter::{OtlpSink, SinkCounts};
pub use logs::{LogFormat, start_logs};
