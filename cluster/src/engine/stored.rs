//! Replays the steps of semantics versions 1 to 4, which did not record their version.

use std::ops::RangeInclusive;

use vm::Semantics;

use super::{Remarks, Run, TurnResult};

/// Returns the effects hash to store in history. It is altered if the versions before 4 would have produced another
/// state from the same effects, so that [`search_version`] can tell them apart.
pub(crate) const fn marked_hash(mut effects_hash: [u8; 16], remarks: &Remarks) -> [u8; 16] {
    effects_hash[0] ^= remarks.needs_version_4 as u8;
    effects_hash
}

/// Runs a turn under the newest version that reproduces its record, or else under the newest of all. `replay` also
/// returns whether its result matches the record.
pub(crate) fn search_version(
    run: &mut Box<dyn Run>,
    versions: RangeInclusive<Semantics>,
    replay: impl Fn(&mut dyn Run, Semantics) -> (TurnResult, bool),
) -> (TurnResult, bool) {
    let (before, (oldest, newest)) = (run.copy(), versions.into_inner());
    let result = replay(&mut **run, newest);
    let earlier = (oldest.number()..newest.number()).rev();
    for version in earlier.take_while(|_| !result.1) {
        let mut copy = before.copy();
        if let (ran, true) = replay(&mut *copy, Semantics::new(version)) {
            *run = copy;
            return (ran, true);
        }
    }
    result
}
