//! The rules under which a standard program was compiled. Earlier releases let a script choose among three editions; every
//! new program has the third. A run changes its rules only by migration.
//!
//! The table below is the complete list of differences. Check one of its predicates instead of comparing rules.

use serde::{Deserialize, Serialize};

/// The rules of a program. They are stored, so variants are only ever appended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Rules {
    /// Those of async `act` without steps, and of all restricted programs, which they do not affect.
    #[default]
    Edition1,
    /// Those that added `step` to async `act`.
    Edition2,
    /// Those of workflows and actors.
    Current,
}

impl Rules {
    /// Returns the number of the edition.
    #[must_use]
    pub const fn number(self) -> u32 {
        self as u32 + 1
    }

    /// Returns the rules that a command tree follows in a program with these. Beside workflows, it behaves as in a
    /// restricted program.
    #[must_use]
    pub const fn of_trees(self) -> Rules {
        match self {
            Rules::Current => Rules::Edition1,
            earlier => earlier,
        }
    }
}

macro_rules! predicates {
    ($($since:ident => { $($(#[$doc:meta])* $name:ident,)* })*) => {
        impl Rules {
            $($(
                $(#[$doc])*
                #[must_use]
                pub const fn $name(self) -> bool {
                    self.number() >= Rules::$since.number()
                }
            )*)*
        }
    };
}

predicates! {
    Edition2 => {
        /// Scripts can use `step`.
        has_steps,
        /// A retry of `attempt` or `step` waits for the `retryAfter` of its error, even beyond its longest backoff.
        waits_beyond_backoff,
        /// Keys are renewed only by an undo that is known to cover them. If a key is ambiguous, the run is suspended.
        never_guesses_keys,
        /// The random `Idempotency-Key` of a library is replaced with the request's key, which survives a restore.
        replaces_library_keys,
        /// An undo waits for the calls that its saga has in flight.
        awaits_calls_before_undos,
        /// An uncaught engine error or an exceeded limit suspends the run instead of failing it.
        suspends_on_bugs,
        /// The answer to a one-way call is discarded instead of being delivered as a message.
        discards_one_way_answers,
        /// A timeout aborts its attempt, so that the retry runs the service's handler again.
        aborts_timed_out_attempts,
        /// Cancelling a caller cancels the handler that it waits for.
        cancels_called_handlers,
        /// Cancelling a class instance cancels its handlers and keeps its fields.
        keeps_fields_on_cancel,
        /// A value crosses a call between workers intact, or is refused.
        preserves_values,
        /// Every difference between a run's past and the new code prevents a migration until it is accepted.
        confirms_migrations,
    }
    Current => {
        /// The API is the module `troupe`, in `runtime/api`. It has no global names, and no name is an address.
        imports_api,
        /// A worker is an actor or a workflow. Only a start begins a workflow, and actors follow each deploy.
        has_workflows,
        /// Steps record their requests in the heap, and choose their keys. The scheduler infers nothing.
        records_steps,
    }
}
