//! Real services for tests. NATS and Jaeger run as child processes on free ports and are killed on drop.
//!
//! `./test` or `tests/services/*.sh` installs the binaries.

mod binary;
mod http_server;
mod jaeger;
mod nats;
mod process;
mod traces;

pub use binary::{jaeger_server, nats_server, packages, typescript};
pub use http_server::{HttpServer, RecordedRequest};
pub use jaeger::Jaeger;
pub use nats::NatsServer;
pub use process::{Process, free_port};
pub use traces::{Span, Trace};
