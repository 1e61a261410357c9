//! Matches a `migrate` function with the stored versions for which it was written.

use crate::protocol::migration::Blocker;
use crate::tasks::migration::bodies::token;
use crate::tasks::migration::script::Unit;

/// Returns whether a `migrate` function for the version `is` can have been written for values of the version `was`.
pub(in crate::tasks::migration) fn converts_from(
    unit: Unit<'_>,
    migrate: u32,
    was: u32,
    is: u32,
) -> bool {
    let Some((function, _)) = unit.function(migrate) else {
        return true;
    };
    let takes_version = function.parameters > 1 || function.has_rest;
    if was < is {
        return takes_version || was + 1 == is;
    }
    // Code that was written before a version cannot name it.
    let number = was.to_string();
    let mut tokens = function.instructions.iter().map(|it| token(unit.code, *it));
    is == 1 || takes_version && tokens.any(|it| it.trim_start_matches(['=', '!', ' ']) == number)
}

/// Describes values of the version `was`, for which the `migrate` of the version `is` was not written.
pub(in crate::tasks::migration) fn unknown_version(subject: &str, was: u32, is: u32) -> Blocker {
    Blocker::Failed(format!(
        "{subject} has version {was}, which the `migrate` of version {is} does not distinguish; write \
         `migrate: (old, from) => …`, and handle `from === {was}`"
    ))
}
