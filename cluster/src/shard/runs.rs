//! The lifecycle of runs: starts, replies, failures, restarts, migrations and ends.

mod deletion;
mod early_messages;
pub(super) mod ends;
pub(super) mod failures;
pub(super) mod first_messages;
pub(super) mod new_records;
pub(super) mod next_run;
pub(super) mod programs;
pub(super) mod replies;
pub(super) mod starts;
pub(super) mod stored_input;
mod unresolved;
pub(super) mod workflows;
