//! The semantics versions that the programs of earlier releases need. The texts are stored, so they never change.

use crate::codes;
use crate::entries::outcome::Rejection;
use vm::Semantics;
use vm::stored::Rules;

/// Rejects a program under a semantics version that cannot run it. A node of an earlier release could not read
/// the program, so storing it would prevent a rollback of the upgrade.
pub(crate) fn check_semantics(
    is_standard: bool,
    edition: Rules,
    semantics: Semantics,
) -> Result<(), Rejection> {
    if edition.has_workflows() && !semantics.runs_workflows() {
        let message = format!(
            "the script has edition 3, which needs semantics version 6, but version {semantics} is active; finish the \
             upgrade of all nodes and deploy again"
        );
        return Err(Rejection::new(codes::SEMANTICS, message));
    }
    if edition != Rules::Edition1 && !semantics.has_program_rules() {
        let message = format!(
            "the script has edition {}, which needs semantics version 5, but version {semantics} is active; finish \
             the upgrade of all nodes and deploy again",
            edition.number()
        );
        return Err(Rejection::new(codes::SEMANTICS, message));
    }
    if !is_standard || semantics.runs_standard_programs() {
        return Ok(());
    }
    Err(Rejection::new(
        codes::SEMANTICS,
        format!(
            "the script uses standard JavaScript, such as async functions or classes, which needs semantics version \
             4, but version {semantics} is active; finish the upgrade of all nodes and deploy again"
        ),
    ))
}

/// Returns the oldest semantics version that can run a program. A program that replaces a recorded one may need a newer
/// version than the recorded turns had.
#[must_use]
pub fn oldest_semantics(is_standard: bool, edition: Rules) -> Semantics {
    use vm::semantics::{LATEST, OLDEST};
    let runs = |version: &Semantics| {
        (!is_standard || version.runs_standard_programs())
            && (edition == Rules::Edition1 || version.has_program_rules())
    };
    let mut versions = (OLDEST.number()..LATEST.number()).map(Semantics::new);
    versions.find(runs).unwrap_or(LATEST)
}
