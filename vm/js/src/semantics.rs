//! Semantics versions. A version fixes what a shard computes from its log: script behaviour, limits, hashes and stored
//! error messages. Replicas that disagreed on any of these would diverge.
//!
//! The costs of instructions and built-ins belong to a version too, because they decide where a long turn is divided.
//!
//! A released version never changes. New behaviour gets a predicate under [`LATEST`], and the old behaviour remains for
//! log entries written under earlier versions, whose predicates are in `stored`. The system group agrees on the active version, and each shard switches
//! to it at a `SetSemantics` entry in its own log.

use serde::{Deserialize, Serialize};

/// A semantics version. It is encoded as its number. The default, 0, is that of a cluster that is not yet founded.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Semantics(u32);

/// The newest version that this binary supports.
pub const LATEST: Semantics = Semantics(8);

/// The oldest version that this binary supports.
pub const OLDEST: Semantics = Semantics(1);

impl Semantics {
    /// Returns the version with this number, which this binary may not support.
    #[must_use]
    pub const fn new(number: u32) -> Semantics {
        Semantics(number)
    }

    /// Returns the number that users see.
    #[must_use]
    pub const fn number(self) -> u32 {
        self.0
    }

    /// Returns the form of a number whose bits may be stored or hashed. The sign of a computed NaN depends on the
    /// processor, and decoding discards it.
    #[must_use]
    pub const fn canonical(self, number: f64) -> f64 {
        if number.is_nan() && self.stores_canonical_nan() {
            f64::NAN
        } else {
            number
        }
    }
}

impl std::fmt::Display for Semantics {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(out)
    }
}

macro_rules! predicates {
    ($($since:literal => { $($(#[$doc:meta])* $name:ident,)* })*) => {
        impl Semantics {
            $($(
                $(#[$doc])*
                #[must_use]
                pub const fn $name(self) -> bool {
                    self.number() >= $since
                }
            )*)*
        }
    };
}

pub(crate) use predicates;

predicates! {
    8 => {
        /// A program with the runtime of workflows and actors can have command trees.
        runs_mixed_programs,
        /// All work between two inputs has one budget, and a job may use the instructions of several turns.
        has_one_budget,
        /// A command tree follows the rules that its program records: it loses no message, uses only its own secrets,
        /// and compares frozen values by content in both object models.
        follows_tree_rules,
        /// The losers of all races are flagged, and the runtime can report the work that the end of a run cuts off.
        reports_unfinished_work,
        /// A step can stop at its request: errors record who has made them, and a decision can apply to a held reply.
        stops_at_requests,
        /// The system group records the starts of nodes, and that an operator has confirmed their clocks.
        records_starts,
        /// The system group lists the secrets that scripts compare, and a stand-in replaces their values in messages.
        replaces_compared_secrets,
        /// Replicas store the spans that no leader has exported.
        stores_spans,
        /// An instance stays in any number of groups of unresolved side effects.
        keeps_unresolved_groups,
        /// The system group records that the cluster's data has a credential, and nodes then encrypt their files.
        encrypts_credentials,
        /// A client's message is rejected if it could overflow a mailbox, also behind deferred jobs or through a bare name.
        protects_mailboxes,
        /// The messages of a stream go straight to the shards of their instances, which store the position.
        stores_stream_positions,
        /// A workflow that is a class has one span, in the trace of its start, and its methods link to that span.
        traces_whole_workflows,
        /// A strict worker stops at a value that JSON would replace with `null`, and at a timestamp given as a duration.
        runs_strict_workers,
        /// Dead letters and unresolved side effects stay until an operator decides.
        keeps_open_decisions,
        /// A schedule remembers the times that it has started, and catches up in order, but not across a lost state.
        remembers_scheduled_times,
        /// An erasure is listed, reaches the reactive functions that have read the instance, and makes all nodes wipe
        /// their files.
        erases_everywhere,
        /// The `retention` of an actor also limits its history while it lives.
        expires_history,
        /// A label that is a string is sorted as text, even if it reads like a number.
        keeps_label_types,
        /// Of an idle actor's consecutive migrations, only the last keeps its snapshot in history.
        supersedes_migrations,
        /// A schedule stays paused while its worker is undeployed, so that a rollback does not start it.
        keeps_paused_schedules,
        /// An actor can have tables.
        has_tables,
        /// An instance near a size limit is a problem, and a limit that a method exceeds is a bug for the worker that calls it.
        announces_limits,
    }
}
