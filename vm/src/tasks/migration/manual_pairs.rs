//! Finds the lines and names of async code that a `--place` pair refers to.

use crate::program::Program;
use crate::protocol::migration::{ManualPair, is_at};
use crate::tasks::table::Location;
use js::bytecode::standard::FileOrigin;

impl ManualPair {
    /// Returns whether the old side is a name or a line of code in the script's own files.
    pub(crate) fn is_in_functions(&self, program: &Program) -> bool {
        let code = program.code();
        let Some(standard) = &code.standard else {
            return false;
        };
        let functions = code.functions.iter().zip(&standard.functions);
        let own = functions.filter(|(_, details)| details.origin == FileOrigin::Script);
        let mut spans = own.flat_map(|(function, _)| {
            function
                .spans
                .iter()
                .map(|(_, span)| span)
                .chain([&function.span])
        });
        if self.pairs_lines() {
            spans.any(|span| is_at(&Location::Offset(span.start).line(program), &self.old))
        } else {
            code.keys.iter().any(|key| *key == *self.old)
        }
    }
}
