//! A message, a timer or a job reaches an instance, and what its turn did is carried out.
//!
//! Before it: commands. After it: `history`, `runs`. Leaves to others: beginnings and ends of runs.

pub(super) mod admission;
pub(super) mod deliver;
pub(super) mod due;
pub(super) mod effects;
pub(super) mod events;
pub(super) mod fairness;
pub(super) mod idle;
pub(super) mod jobs;
pub(super) mod kills;
pub(super) mod labels;
pub(super) mod mailbox;
pub(super) mod pauses;
pub(super) mod scheduled;
pub(super) mod schedules;
pub(super) mod turn;
