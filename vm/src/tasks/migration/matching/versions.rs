//! Matches a `migrate` function with the stored versions for which it was written.

use crate::protocol::migration::Blocker;
use crate::tasks::migration::bodies::token;
use crate::tasks::migration::digests::{Digests, Item};
use crate::tasks::migration::script::Unit;

/// Returns whether a `migrate` function has the parameter `from`.
pub(in crate::tasks::migration) fn takes_version(unit: Unit<'_>, migrate: u32) -> bool {
    unit.function(migrate)
        .is_some_and(|(it, _)| it.parameters > 1 || it.has_rest)
}

/// Returns whether a function of the old program equals one of the new, including all that they use.
pub(in crate::tasks::migration) fn is_same_code(units: [Unit<'_>; 2], functions: [u32; 2]) -> bool {
    let digest = |side: usize| Digests::new(units[side], false).of(Item::Function(functions[side]));
    digest(0) == digest(1)
}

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
    let takes_version = takes_version(unit, migrate);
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

/// Describes a value of the version `was`, which the `migrate` that has produced that version would convert again.
pub(in crate::tasks::migration) fn repeated_conversion(subject: &str, was: u32) -> Blocker {
    Blocker::Failed(format!(
        "`migrate` is unchanged since version {was}, and would convert {subject} again; write \
         `migrate: (old, from) => …`, and handle `from === {was}`"
    ))
}
