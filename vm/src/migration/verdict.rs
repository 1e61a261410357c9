//! [`Verdict`]: the result of a check, which replicas apply without repeating it.

use serde::{Deserialize, Serialize};

use super::{Blocker, Migrated, Plan, heaps, migrate};
use crate::program::Program;
use crate::protocol::{Effect, TurnContext, Used};
use crate::tasks::migration::{foreign_plan, waits_of};
use crate::worker::Worker;

/// How one run migrates. Verdicts are stored in the log, so variants are only ever appended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Verdict {
    /// The plan needs no check for this run.
    Planned,
    /// The run follows the plan, provided that it still waits in the same places.
    Relinked {
        /// The functions and instructions of its suspended calls.
        waits: Vec<(u32, u32)>,
    },
    /// The run is replaced, provided that it has had no further turn.
    Replaced {
        /// Its number of turns at the time of the check.
        turns: u64,
        /// The run in the new program.
        snapshot: bytes::Bytes,
        /// The changes to its timers.
        effects: Vec<Effect>,
        /// See [`Migrated::is_converted`].
        is_converted: bool,
    },
}

impl Verdict {
    /// Encodes the verdict.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_allocvec(self).expect("a verdict is always encodable")
    }

    /// Decodes a verdict.
    pub fn decode(bytes: &[u8]) -> Result<Verdict, Blocker> {
        postcard::from_bytes(bytes).map_err(|error| Blocker::Incompatible(error.to_string()))
    }

    /// Migrates the run that was checked. The arguments are those of [`migrate`].
    ///
    /// # Errors
    ///
    /// [`Blocker::Unchecked`] if the run has advanced, and must be checked again.
    pub fn apply(
        self,
        (old, new): (&Program, &Program),
        plan: &Plan,
        worker: &Worker,
        unconverted: Option<&Worker>,
        context: &TurnContext<'_>,
    ) -> Result<Migrated, Blocker> {
        match (self, worker.tasks.as_deref().zip(plan.tasks.as_deref())) {
            _ if (plan.from, plan.to) != (old.hash(), new.hash()) => Err(foreign_plan()),
            (Verdict::Planned, _) => migrate((old, new), plan, worker, unconverted, context),
            (Verdict::Relinked { waits }, Some((tasks, of_tasks)))
                if waits == waits_of(old, tasks) =>
            {
                let moved = heaps::relink((old, new), (of_tasks, &plan.worker), worker, context)?;
                Ok(Migrated {
                    is_converted: true,
                    ..moved
                })
            }
            (
                Verdict::Replaced {
                    turns,
                    snapshot,
                    effects,
                    is_converted,
                },
                _,
            ) if turns == worker.step() => {
                let moved = Worker::decode(&snapshot, new, context.limits);
                Ok(Migrated {
                    worker: moved.map_err(|error| Blocker::Incompatible(error.to_string()))?,
                    effects,
                    used: Used {
                        instructions: snapshot.len() as u64 / 8,
                        allocated_bytes: 0,
                    },
                    is_converted,
                    reset: Vec::new(),
                    fields: Vec::new(),
                })
            }
            _ => Err(Blocker::Unchecked),
        }
    }
}
