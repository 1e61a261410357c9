//! Expands `attempt`, `saga` and `compensate`.
//!
//! Messages received inside a body or handler go out of scope at its end.

use vm::data::value::Value;
use vm::source::Span;

use super::super::tables::{AttemptSpec, RefSpec};
use super::{Expanded, Expander};
use crate::trees::{Attempt, CommandKind};

impl<'p> Expander<'_, '_, 'p> {
    pub(super) fn attempt(
        &mut self,
        attempt: &AttemptSpec<'p>,
        span: Span,
    ) -> Expanded<CommandKind> {
        let handle = self.stage.tables.borrow_mut().new_handle();
        let body = self.scoped(|expander| expander.command_of_factory(&attempt.body, &[], span))?;
        let otherwise = attempt.otherwise.as_ref();
        let otherwise =
            otherwise.map(|otherwise| self.with_value(otherwise, RefSpec::Failure, span));
        Ok(CommandKind::Attempt(Attempt {
            handle,
            body: Box::new(body),
            retry: attempt.retry,
            otherwise: otherwise.transpose()?,
        }))
    }

    pub(super) fn saga(&mut self, body: &Value<'p>, span: Span) -> Expanded<CommandKind> {
        let handle = self.stage.tables.borrow_mut().new_handle();
        let body = self.scoped(|expander| expander.command_of_factory(body, &[], span))?;
        Ok(CommandKind::Saga {
            handle,
            body: Box::new(body),
        })
    }

    pub(super) fn compensate(
        &mut self,
        body: &Value<'p>,
        undo: &Value<'p>,
        span: Span,
    ) -> Expanded<CommandKind> {
        let body = self.scoped(|expander| expander.command_of_factory(body, &[], span))?;
        let undo = self.scoped(|expander| expander.command_of_factory(undo, &[], span))?;
        Ok(CommandKind::Compensate {
            body: Box::new(body),
            undo: Box::new(undo),
        })
    }
}
