//! Builds the command tree for `forEach`, either as a sequential loop or with concurrency and collected results.
//!
//! The callback receives a ref to the current item. In the second form it also receives `{ done }`.

use vm::codes;
use vm::data::value::Value;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::super::tables::{ConcurrentEachSpec, Kind, OperandSpec, RefSpec, host};
use super::{Expanded, Expander, handle_value};
use crate::trees::{CommandKind, ConcurrentEach, Continuation, Label};

impl<'p> Expander<'_, '_, 'p> {
    pub(super) fn for_each(
        &mut self,
        items: &OperandSpec,
        body: &Value<'p>,
        concurrent_each: Option<&ConcurrentEachSpec<'p>>,
        span: Span,
    ) -> Expanded<CommandKind> {
        let items = self.operand(items, span)?;
        let handle = self.stage.tables.borrow_mut().new_handle();
        let value = handle_value(self.stage, RefSpec::Item(handle));
        let Some(concurrent_each) = concurrent_each else {
            let body = self.scoped(|expander| expander.command_of_factory(body, &[value], span))?;
            return Ok(CommandKind::ForEach {
                items,
                handle,
                body: Box::new(body),
            });
        };
        let (label, all) = {
            let mut tables = self.stage.tables.borrow_mut();
            (tables.new_label(), tables.new_handle())
        };
        let arguments = [value, host(Kind::Item, label.0 as usize)];
        let body = self.scoped(|expander| expander.command_of_factory(body, &arguments, span))?;
        let results = concurrent_each.results.as_ref();
        if results.is_some() && !self.used_labels.contains(&label) {
            let message =
                "`results` receives the values passed to `done`, but `done` is never called";
            let error = Diagnostic::error(codes::BAD_OPTION, span, message);
            return Err(Box::new(error.with_hint(
                "for example `forEach(items, (item, { done }) => call(Prices, item, done), { results: prices => … })`",
            )));
        }
        let results = results.map(|results| self.with_value(results, RefSpec::Item, span));
        Ok(CommandKind::ConcurrentEach(ConcurrentEach {
            items,
            all,
            at_most: concurrent_each.at_most,
            label,
            item: Continuation {
                handle,
                command: Box::new(body),
            },
            results: results.transpose()?,
        }))
    }

    /// Expands `done(value)`, which finishes an item.
    pub(super) fn item_done(
        &mut self,
        label: Label,
        result: &OperandSpec,
        span: Span,
    ) -> Expanded<CommandKind> {
        self.used_labels.insert(label);
        let result = self.operand(result, span)?;
        Ok(CommandKind::ItemDone { label, result })
    }
}
