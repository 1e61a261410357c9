//! Tests traces, metrics and logs.

mod logs;
mod node;
mod program_spans;
mod runtime_spans;
