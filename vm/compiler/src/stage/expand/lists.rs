//! Expands `forEach`, either as a plain loop or with concurrency and results.
//!
//! The callback receives a ref to the item, and `{ done }` unless the loop is a plain one.

use vm::codes;
use vm::data::value::Value;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::super::tables::{AtOnceSpec, Kind, Recipe, RefSpec, host};
use super::{Expanded, Expander, handle_value};
use crate::tree::{AtOnce, CommandKind, Continuation, Label};

impl<'p> Expander<'_, '_, 'p> {
    pub(super) fn for_each(
        &mut self,
        items: &Recipe,
        body: &Value<'p>,
        at_once: Option<&AtOnceSpec<'p>>,
        span: Span,
    ) -> Expanded<CommandKind> {
        let items = self.operand(items, span)?;
        let handle = self.stage.tables.borrow_mut().new_handle();
        let value = handle_value(self.stage, RefSpec::Item(handle));
        let Some(at_once) = at_once else {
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
        let given = [value, host(Kind::Item, label.0 as usize)];
        let body = self.scoped(|expander| expander.command_of_factory(body, &given, span))?;
        let results = at_once.results.as_ref();
        if results.is_some() && !self.used_labels.contains(&label) {
            let what = "`results` receives the values passed to `done`, but `done` is never called";
            let error = Diagnostic::error(codes::BAD_OPTION, span, what);
            return Err(Box::new(error.with_hint(
                "for example `forEach(items, (item, { done }) => call(Prices, item, done), { results: prices => … })`",
            )));
        }
        let results = results.map(|results| self.with_value(results, RefSpec::Item, span));
        Ok(CommandKind::AtOnce(AtOnce {
            items,
            all,
            at_most: at_once.at_most,
            label,
            item: Continuation {
                handle,
                command: Box::new(body),
            },
            results: results.transpose()?,
        }))
    }

    /// Expands `done(value)`, which finishes an item.
    pub(super) fn give(
        &mut self,
        label: Label,
        result: &Recipe,
        span: Span,
    ) -> Expanded<CommandKind> {
        self.used_labels.insert(label);
        let result = self.operand(result, span)?;
        Ok(CommandKind::Give { label, result })
    }
}
