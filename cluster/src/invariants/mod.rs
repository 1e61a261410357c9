//! Reports broken invariants of the replicated state.
//!
//! Each part of the state has a `validate` method next to the code that maintains it. The invariants hold between
//! entries. Checking them reads the whole part, so simulations do it after every entry and production nodes never do.

use crate::keys::QueryError;
use crate::store::StoreError;

/// A broken invariant, or a failure to read the state. Either is a bug if the store is intact.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invariant violated: {0}")]
pub struct Violation(pub String);

impl From<StoreError> for Violation {
    fn from(error: StoreError) -> Violation {
        Violation(format!("the store must be readable: {error}"))
    }
}

impl From<QueryError> for Violation {
    fn from(error: QueryError) -> Violation {
        Violation(format!("every record must decode: {error}"))
    }
}

/// Returns a [`Violation`] from the enclosing function unless the condition holds. The message states the invariant.
macro_rules! require {
    ($condition:expr, $($message:tt)+) => {{
        let holds: bool = $condition;
        if !holds {
            return Err($crate::invariants::Violation(format!($($message)+)));
        }
    }};
}

pub(crate) use require;
