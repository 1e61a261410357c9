//! A real shard in memory on a virtual clock: workers do here what they do in a cluster.
//!
//! Before it: a program, and whoever plays clients, services and time. After it: `Shard::apply`, as in a node that
//! leads. Guarantees: the same programs, inputs and seed give the same events and the same state; nothing leaves the
//! process. Leaves to others: consensus, the bus, real time.
//!
//! [`Sandbox`] is the driver. [`run`] runs one instance with a list of messages, [`testing`] tests workers, and
//! [`recording`] plays again what workers of a cluster were given.
//!
//! ```
//! use sandbox::{Address, Event, Given, Namespace, Sandbox, Settings, Unanswered};
//! use compiler::compile;
//! use vm::{BuildLimits, Data, Intent, Source};
//!
//! let text = "export const Echo = act((self, { outbox }) => whileLoop(() => waitFor(m => true, m =>
//!     sequence(() => [delay(100), send(outbox, m)]))), { daemon: true });";
//! let compiled = compile(&Source::new("echo.js", text), &BuildLimits::default()).unwrap();
//! let mut sandbox = Sandbox::empty(Settings::default(), Unanswered)?;
//! sandbox.deploy(&compiled.program, &["Echo"])?;
//! sandbox.give(Given {
//!     to: Address::bare(Namespace::default(), "Echo")?,
//!     from: None,
//!     body: Data::from("hello"),
//!     intent: Intent::Tell,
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

mod driver;
mod end;
mod event;
mod leader;
mod operator;
mod outside;
pub mod recording;
mod report;
pub mod run;
mod settings;
pub mod testing;
#[cfg(test)]
mod tests;

pub use driver::Sandbox;
pub use end::{End, Status};
pub use event::Event;
pub use outside::{Outside, Unanswered};
pub use settings::{Given, SandboxError, Settings};
pub use transport::{Address, AddressError, Namespace};

/// The key of a worker without `key`.
pub const DEFAULT_KEY: &str = "default";
