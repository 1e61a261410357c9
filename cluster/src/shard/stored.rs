//! Frozen behaviour that only old logs and stores need. Each file names the last semantics version that needs it.
//!
//! A test in `tests/tests/tidy` lists the code that may use a `stored` module.

mod adoption;
pub(super) mod effect_done;
pub(super) mod service_queues;
