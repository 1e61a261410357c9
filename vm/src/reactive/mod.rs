//! Data types for reactive functions: sources, stored dependencies, and updates for subscribers.
//!
//! `trees::turn::react` evaluates the functions. The host manages subscriptions, timers and delivery.

mod constructors;
mod copies;
mod source;
mod state;
mod update;

pub use constructors::{clock_source, effect_source, result_source, state_source};
pub(crate) use copies::{copy_source, copy_value, keeps_values_intact};
pub use source::{KIND, Part, Source, instance_key, is_period, result_request};
pub(crate) use source::{source_failure, subscription};
pub(crate) use state::{Computed, Dependency, ReactiveState};
pub use update::{SourceUpdate, SourceValue, error_update, undefined_update};
pub(crate) use update::{error_data, error_of};
