//! The test runner behind `troupe test`. Test files run in QuickJS, and the workers under test run in
//! [`sandbox::testing`].
//!
//! `discovery` finds the files, `bundle` loads and compiles them, `engine` runs them and `report` prints the results.
//! The test API is implemented in `js`. Tests cannot access files, timers or the network. An infinite loop, a stack
//! overflow or a promise that never settles fails the test.

mod bundle;
mod discovery;
mod engine;
mod event_loop;
mod language;
mod limits;
mod locations;
mod mock_services;
mod modules;
mod outcome;
mod packages;
mod platform;
mod project;
mod recordings;
pub mod report;
mod risks;
mod runner;
mod settings;
mod survival;
mod values;
mod watch;
mod workers;

pub use discovery::find;
pub use outcome::{FileOutcome, Status, TestOutcome};
pub use runner::run;
pub use settings::Settings;
pub use watch::watch;
