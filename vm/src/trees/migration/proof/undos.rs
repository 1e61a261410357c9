//! Checks that the run has recorded the undo of every step that it has performed in an open saga.

use super::moves::Matching;
use super::view::Comparison;
use crate::protocol::migration::Blocker;

pub(super) fn check(comparison: &Comparison<'_>, matching: &Matching<'_>) -> Result<(), Blocker> {
    let Comparison {
        old, new, pairs, ..
    } = comparison;
    for (undo, saga, step) in new.compensations() {
        if !new.is_open(saga) || !new.may_have_run(undo, saga) {
            continue;
        }
        let original = pairs.iter().position(|pair| *pair == Some(undo));
        if original.is_some_and(|original| original.cmp(&old.position) == undo.cmp(&new.position)) {
            continue;
        }
        // A new step with a new undo has not been performed, so there is nothing to undo.
        let mut performed = (0..old.commands.len()).flat_map(|index| matching.successors(index));
        if step.is_empty() || performed.any(|successor| step.contains(&successor)) {
            return Err(Blocker::UndoNotRecorded(new.line(undo)));
        }
    }
    Ok(())
}
