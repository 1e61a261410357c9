//! Real services for tests. NATS, Jaeger and SeaweedFS run as child processes on free ports and are killed on drop.
//!
//! `./test` or `tests/services/*.sh` installs the binaries.

mod binary;
mod http_server;
mod jaeger;
mod nats;
mod process;
mod s3;
mod traces;

pub use binary::{jaeger_server, nats_server, packages, seaweedfs, typescript};
pub use http_server::{HttpServer, RecordedRequest};
pub use jaeger::Jaeger;
pub use nats::NatsServer;
pub use process::{Process, free_port};
pub use s3::S3Server;
pub use traces::{Span, Trace};
