//! Builds the command trees for `waitFor`, `call` and `waitForValue`, with their timeouts.
//!
//! The timeout error is stored only if `otherwise` is a function with a parameter. Other handlers store no value, as in
//! previously deployed programs, so a worker waiting inside one can still migrate to the recompiled script.

use vm::codes;
use vm::data::Data;
use vm::data::value::Value;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::super::tables::{CallSpec, Debounce, RefSpec, TimeoutSpec, ValueSpec, WaitSpec};
use super::{Expanded, Expander, handle_value};
use crate::lints::walk::{all, waits};
use crate::trees::{
    Call, Command, CommandKind, Continuation, Operand, Timeout, UnmatchedPolicy, WaitFor,
    WaitForValue,
};

impl<'p> Expander<'_, '_, 'p> {
    pub(super) fn wait_for(&mut self, wait: &WaitSpec<'p>, span: Span) -> Expanded<CommandKind> {
        let mut waits = WaitFor {
            predicate: self.operand(&wait.predicate, span)?,
            debounce: None,
            then: self.received(wait.then.as_ref(), span)?,
            timeout: self.timeout(wait.timeout.as_ref(), span)?,
            others: match wait.others {
                UnmatchedPolicy::Unspecified => self.others,
                explicit => explicit,
            },
        };
        let debounce = wait.debounce;
        waits.debounce = debounce.map(|debounce| Box::new(self.settle(&waits, debounce, span)));
        Ok(CommandKind::WaitFor(waits))
    }

    /// Builds the debounce loop: each further matching message replaces the previous one until a quiet period passes.
    fn settle(&mut self, wait: &WaitFor, debounce: Debounce, span: Span) -> Command {
        let (label, by) = {
            let mut tables = self.stage.tables.borrow_mut();
            (tables.new_label(), tables.new_handle())
        };
        let command = |kind| Command { kind, span };
        let time = |time_ms: u64| Operand::Value(Data::from(time_ms as f64));
        let handle = wait.then.handle;
        let next = CommandKind::WaitFor(WaitFor {
            predicate: wait.predicate.clone(),
            debounce: None,
            then: Continuation {
                handle: by,
                command: Box::new(command(CommandKind::Replace { handle, by })),
            },
            timeout: Some(Timeout {
                milliseconds: time(debounce.quiet_ms),
                otherwise: Some(Box::new(command(CommandKind::Break { label }))),
                error: None,
            }),
            others: wait.others,
        });
        let body = Box::new(command(next));
        let quiet = command(CommandKind::While { label, body });
        let Some(most_ms) = debounce.max_ms else {
            return quiet;
        };
        let milliseconds = time(most_ms);
        let most = command(CommandKind::Delay { milliseconds });
        command(CommandKind::Parallel {
            race: true,
            branches: vec![quiet, most],
        })
    }

    pub(super) fn wait_for_value(
        &mut self,
        wait: &ValueSpec<'p>,
        span: Span,
    ) -> Expanded<CommandKind> {
        Ok(CommandKind::WaitForValue(WaitForValue {
            source: self.operand(&wait.source, span)?,
            predicate: self.operand(&wait.predicate, span)?,
            then: self.received(wait.then.as_ref(), span)?,
            timeout: self.timeout(wait.timeout.as_ref(), span)?,
        }))
    }

    pub(super) fn call_command(
        &mut self,
        call: &CallSpec<'p>,
        span: Span,
    ) -> Expanded<CommandKind> {
        Ok(CommandKind::Call(Call {
            target: self.operand(&call.target, span)?,
            message: self.operand(&call.message, span)?,
            then: self.received(call.then.as_ref(), span)?,
            timeout: self.timeout(call.timeout.as_ref(), span)?,
            retry: call.retry,
            progress: call
                .progress
                .as_ref()
                .map(|progress| self.progress(progress, span))
                .transpose()?,
        }))
    }

    /// Expands the handler for a service's progress reports, which must not wait.
    fn progress(&mut self, factory: &Value<'p>, span: Span) -> Expanded<Continuation> {
        let then = self.received(Some(factory), span)?;
        let may_wait = |command: &&Command| match &command.kind {
            CommandKind::Attempt(attempt) => attempt.retry.is_some(),
            _ => waits(command),
        };
        if let Some(waiting) = all(&then.command).into_iter().find(may_wait) {
            let message = "a `progress` handler cannot contain a command that waits";
            let error = Diagnostic::error(codes::BAD_OPTION, waiting.span, message);
            return Err(Box::new(error.with_hint(
                "send the work to another worker, or record it with `modifyState`",
            )));
        }
        Ok(then)
    }

    /// Expands the `timeout` and `otherwise` options of a wait.
    pub(super) fn timeout(
        &mut self,
        timeout: Option<&TimeoutSpec<'p>>,
        span: Span,
    ) -> Expanded<Option<Timeout>> {
        let Some(timeout) = timeout else {
            return Ok(None);
        };
        let milliseconds = self.duration(&timeout.milliseconds, span)?;
        let Some(otherwise) = &timeout.otherwise else {
            return Ok(Some(Timeout {
                milliseconds,
                otherwise: None,
                error: None,
            }));
        };
        let takes_error = self.takes_arguments(otherwise);
        let error = takes_error.then(|| self.stage.tables.borrow_mut().new_handle());
        let value = error.map(|error| handle_value(self.stage, RefSpec::Failure(error)));
        let command =
            self.scoped(|expander| expander.command_of_factory(otherwise, value.as_slice(), span))?;
        Ok(Some(Timeout {
            milliseconds,
            otherwise: Some(Box::new(command)),
            error,
        }))
    }

    /// Returns whether a factory declares parameters.
    fn takes_arguments(&self, factory: &Value<'p>) -> bool {
        let Some(function) = self.machine.function_index(factory) else {
            return self.is_value_continuation(factory);
        };
        let function = self.machine.code.function(function);
        function.parameters > 0 || function.has_rest
    }
}
