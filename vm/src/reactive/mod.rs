//! Data types for reactive functions: sources, stored dependencies, and updates for subscribers.
//!
//! `turn::control::react` evaluates the functions. The host manages subscriptions, timers and delivery.

mod known;
mod making;
mod source;
mod told;

pub(crate) use known::{Knowledge, Known, Settled};
pub use making::{clock_source, effect_source, result_source, state_source};
pub(crate) use source::state_request;
pub use source::{KIND, Part, Source, instance_key, is_period, result_request};
pub(crate) use told::error_data;
pub use told::{Said, Told, told_error, told_nothing};
