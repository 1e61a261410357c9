//! The types and rules that all workers share, whether they are async functions, classes or command trees.
//!
//! They describe what a run exchanges with its host: inputs, effects, calls and idempotency keys. Both `tasks` and
//! `trees` build on this module, and it imports neither.

mod calls;
mod cause;
mod error_origin;
mod executed;
mod held_reply;
mod invariants;
mod key;
pub(crate) mod migration;
mod renewals;
mod reports;
mod requests;
pub mod reserved;
mod retries;
mod rows;
mod run;
pub(crate) mod spans;
pub(crate) mod timestamps;
mod turn;
mod unresolved;

pub use calls::{
    CallId, Intent, LIMITER_PREFIX, OUTBOX_PREFIX, RequestOptions, StepKey, Target, is_retryable,
    outbox_of,
};
pub(crate) use calls::{is_outbox_of, limiter_of};
pub use cause::{Cause, KeySalt, Renewal};
pub use error_origin::ErrorOrigin;
pub(crate) use executed::COMMANDS_MAX;
pub use executed::Command;
pub use held_reply::HeldReply;
pub(crate) use invariants::{are_distinct, require};
pub use key::key_text;
pub(crate) use key::{child_key, key_text_for};
pub(crate) use renewals::{Renewals, Scope};
pub use reports::{BackingOffCall, CallContext, FailedMessage, HandlerFailure, KeyOrigin};
pub(crate) use requests::{
    HTTP_FIELDS, explicit_key, is_read, recorded_key, request_of, step_hash, target_of,
};
pub(crate) use retries::{NEVER, is_definite, is_no_reply, is_refused_by_node, retry_after_ms};
pub(crate) use rows::{Row, Rows};
pub use run::{Identity, KeptState, Phase};
pub(crate) use run::{PendingExit, RunCore, SagaRecords};
pub use turn::{Effect, Input, Note, Notes, Outcome, Turn, TurnContext, Used};
pub(crate) use turn::{End, without_effects};
pub(crate) use unresolved::{INCOMPLETE, child_not_undone};
pub use unresolved::{Unresolved, UnresolvedKind};
