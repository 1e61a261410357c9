//! Runs a real shard in memory on a virtual clock, so that workers behave as they do in a cluster.
//!
//! The same programs, inputs and seed produce the same events and state. There is no consensus, bus or real time, and
//! nothing leaves the process: the caller acts as clients and services.
//!
//! [`Sandbox`] is the driver. [`run`] runs one instance with a list of messages, [`testing`] tests workers,
//! [`recording`] replays inputs that were recorded in a cluster, and [`rehearsal`] tries a deploy on copies of instances.
//!
//! ```
//! use sandbox::{Address, Event, InjectedMessage, Namespace, NoServices, Sandbox, Settings};
//! use compiler::compile;
//! use vm::{BuildLimits, Data, Intent, Source};
//!
//! let text = "export const Echo = act((self, { outbox }) => whileLoop(() => waitFor(m => true, m =>
//!     sequence(() => [delay(100), send(outbox, m)]))), { daemon: true });";
//! let compiled = compile(&Source::new("echo.js", text), &BuildLimits::default()).unwrap();
//! let mut sandbox = Sandbox::empty(Settings::default(), NoServices)?;
//! sandbox.deploy(&compiled.program, &["Echo"])?;
//! sandbox.inject(InjectedMessage {
//!     to: Address::bare(Namespace::default(), "Echo")?,
//!     from: None,
//!     body: Data::from("hello"),
//!     intent: Intent::Send,
//! })?;
//! assert_eq!(sandbox.next_due_ms(), Some(100));
//! sandbox.advance(100)?;
//! let [Event::Sent { at_ms, message, .. }] = &sandbox.take_events()[..] else {
//!     panic!("one message")
//! };
//! assert_eq!((*at_ms, message), (100, &Data::from("hello")));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod backup;
mod driver;
mod event;
mod http_status;
mod leader;
mod migration;
mod operator;
pub mod recording;
pub mod rehearsal;
mod report;
pub mod run;
mod services;
mod settings;
mod summary;
#[cfg(test)]
mod table_tests;
pub mod testing;
#[cfg(test)]
mod tests;

pub use backup::Backup;
pub use cluster::message::error_fields;
pub use driver::Sandbox;
pub use event::Event;
pub use services::{ExternalServices, NoServices};
pub use settings::{InjectedMessage, SandboxError, Settings};
pub use summary::{InstanceSummary, Status};
pub use transport::{Address, AddressError, Namespace};

/// The instance key of a worker that has no `key` option.
pub const DEFAULT_KEY: &str = "default";
