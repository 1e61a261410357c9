//! Expands the branches of `parallel` and `race` in source order.
//!
//! A message received in one branch is not in scope in another.

use vm::codes;
use vm::data::value::Value;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::{Expanded, Expander};
use crate::trees::CommandKind;

impl<'p> Expander<'_, '_, 'p> {
    pub(super) fn parallel(
        &mut self,
        race: bool,
        branches: &Value<'p>,
        span: Span,
    ) -> Expanded<CommandKind> {
        let name = if race { "race" } else { "parallel" };
        let elements = self.elements(branches, &[], name, span)?;
        if race && elements.is_empty() {
            let message = "a `race` without branches would never finish";
            let diagnostic = Diagnostic::error(codes::BAD_ARGUMENT, span, message);
            return Err(Box::new(diagnostic.with_hint("pass at least one command")));
        }
        let branches = elements
            .iter()
            .enumerate()
            .map(|(at, element)| self.scoped(|expander| expander.element(element, at, span)));
        Ok(CommandKind::Parallel {
            race,
            branches: branches.collect::<Expanded<Vec<_>>>()?,
        })
    }
}
