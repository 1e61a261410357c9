//! Delivers messages, timers and jobs to instances, and performs the effects of their turns.

pub(super) mod admission;
pub(super) mod budget;
mod causes;
mod delayed;
pub(super) mod deliver;
pub(super) mod due_timers;
pub(super) mod effects;
pub(super) mod events;
pub(super) mod facts;
pub(super) mod fairness;
pub(super) mod handler_errors;
pub(super) mod idle;
pub(super) mod jobs;
mod kept_input;
pub(super) mod kills;
pub(super) mod labels;
pub(super) mod mailbox;
pub(super) mod monitor;
pub(super) mod pauses;
mod revival;
pub(super) mod scheduled_runs;
pub(super) mod schedules;
mod spans;
mod step_results;
pub(super) mod suspension;
pub(super) mod trigger;
pub(super) mod turn;
