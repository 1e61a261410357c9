//! Logs and trace export. Telemetry never blocks or fails a turn.
//!
//! There are three kinds of spans. Those of programs come from the VM, and those of the runtime follow each message.
//! Both have derived ids, so that a trace continues across nodes and failovers. Operation spans cover the node's own
//! work, and come from `tracing`. All go through one export queue, and the console output of workers goes through another.

mod console;
mod endpoint;
mod exporter;
mod logs;
pub(crate) mod names;
mod open_requests;
mod operations;
mod otlp;
mod program_spans;
mod programs;
mod queue;
mod redaction;
mod resources;
mod selection;
mod spans;
mod stderr;

pub(crate) use console::ConsoleExport;
pub use console::ConsoleLogs;
pub use exporter::OtlpSink;
pub use logs::{LogFormat, start_logs};
pub(crate) use operations::{child_of, operation, traced};
pub(crate) use programs::ClientRequest;
pub use queue::SinkCounts;
pub(crate) use resources::resource;
pub use selection::SpanSelection;
pub(crate) use stderr::dropped_log_records;
pub use stderr::flush_logs;
