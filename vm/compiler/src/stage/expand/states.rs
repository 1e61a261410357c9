//! Expands `withState`, `modifyState`, `whenState`, `spawn` and `cancel`.
//!
//! Messages received inside a block or branch go out of scope at its end.

use vm::codes;
use vm::commands::instruction::WorkerIndex;
use vm::data::value::{HostRef, Value};
use vm::source::Span;
use vm::source::diagnostic::{Diagnostic, Repair};

use super::super::tables::{AddressSpec, EndSpec, OperandSpec, RefSpec, SpawnSpec};
use super::{Expanded, Expander, handle_value};
use crate::trees::{ChildEnd, Command, CommandKind, Continuation, Spawn, Version};

impl<'p> Expander<'_, '_, 'p> {
    pub(super) fn with_state(
        &mut self,
        initial: &OperandSpec,
        body: &Value<'p>,
        (name, version): (Option<String>, Option<(u32, Option<OperandSpec>)>),
        span: Span,
    ) -> Expanded<CommandKind> {
        let initial = self.operand(initial, span)?;
        let version = match version {
            Some((number, migrate)) => {
                let migrate = migrate.map(|migrate| self.operand(&migrate, span));
                let migrate = migrate.transpose()?;
                Some(Version { number, migrate })
            }
            None => None,
        };
        let handle = self.stage.tables.borrow_mut().new_handle();
        let value = handle_value(self.stage, RefSpec::State(handle));
        let body = self.scoped(|expander| expander.command_of_factory(body, &[value], span))?;
        Ok(CommandKind::WithState {
            initial,
            handle,
            name,
            version,
            body: Box::new(body),
        })
    }

    pub(super) fn modify_state(
        &mut self,
        handle: HostRef,
        updater: &OperandSpec,
        two_steps: bool,
        span: Span,
    ) -> Expanded<CommandKind> {
        let state = match self.stage.tables.borrow().refs.get(handle.index() as usize) {
            Some(RefSpec::State(state)) => *state,
            _ => {
                return Err(Box::new(Diagnostic::error(
                    codes::BAD_ARGUMENT,
                    span,
                    "expected a state handle",
                )));
            }
        };
        let updater = self.operand(updater, span)?;
        let message = if two_steps {
            let Some((closest, wait)) = self.messages.last().copied() else {
                let message = "a curried updater needs a message, but no message is in scope here";
                let diagnostic = Diagnostic::error(codes::BAD_ARGUMENT, span, message);
                return Err(Box::new(
                    diagnostic.with_hint("use `state => next`, or wait for a message first"),
                ));
            };
            self.used_messages.insert(closest);
            self.lint_two_steps(span, wait);
            Some(closest)
        } else {
            None
        };
        Ok(CommandKind::ModifyState {
            handle: state,
            updater,
            message,
        })
    }

    fn lint_two_steps(&self, span: Span, wait: Span) {
        let message =
            "this curried updater implicitly receives the most recent message, and then the state";
        let lint = Diagnostic::lint(codes::UPDATER_SHORTHAND, span, message)
            .with_hint("name the message: `modifyState(handle, computeState([message], message => state => …))`")
            .with_repair(Repair::Message(wait));
        self.stage.add_lint(lint);
    }

    pub(super) fn when_state(
        &mut self,
        condition: &OperandSpec,
        then: &Value<'p>,
        otherwise: Option<&Value<'p>>,
        span: Span,
    ) -> Expanded<CommandKind> {
        let condition = self.operand(condition, span)?;
        let then = self.branch(then, span)?;
        let otherwise = match otherwise {
            Some(otherwise) => self.branch(otherwise, span)?,
            None => Command {
                kind: CommandKind::Noop,
                span,
            },
        };
        Ok(CommandKind::WhenState {
            condition,
            then: Box::new(then),
            otherwise: Box::new(otherwise),
        })
    }

    fn branch(&mut self, command: &Value<'p>, span: Span) -> Expanded<Command> {
        self.scoped(|expander| expander.command_of(command, span))
    }

    pub(super) fn spawn(&mut self, spawn: &SpawnSpec<'p>, span: Span) -> Expanded<CommandKind> {
        let config = self.operand(&spawn.config, span)?;
        let handle = self.stage.tables.borrow_mut().new_handle();
        let command = match &spawn.then {
            Some(then) => {
                let child = self
                    .stage
                    .tables
                    .borrow_mut()
                    .address(AddressSpec::Child(handle));
                self.scoped(|expander| expander.command_of_factory(then, &[child], span))?
            }
            None => Command {
                kind: CommandKind::Noop,
                span,
            },
        };
        Ok(CommandKind::Spawn(Spawn {
            worker: WorkerIndex(spawn.worker),
            config,
            watch: spawn.watch,
            then: Continuation {
                handle,
                command: Box::new(command),
            },
            end: spawn
                .end
                .as_ref()
                .map(|end| self.child_end(end, span))
                .transpose()?,
        }))
    }

    pub(super) fn cancel(
        &mut self,
        target: &OperandSpec,
        within: Option<OperandSpec>,
        span: Span,
    ) -> Expanded<CommandKind> {
        let within = within.map(|within| self.duration(&within, span));
        Ok(CommandKind::Cancel {
            target: self.operand(target, span)?,
            within: within.transpose()?,
        })
    }

    /// Expands the `result`, `timeout` and `otherwise` options of `spawn`.
    fn child_end(&mut self, end: &EndSpec<'p>, span: Span) -> Expanded<ChildEnd> {
        let timeout = end.timeout.as_ref();
        let otherwise = end.otherwise.as_ref();
        Ok(ChildEnd {
            result: self.received(Some(&end.result), span)?,
            timeout: timeout
                .map(|timeout| self.duration(timeout, span))
                .transpose()?,
            otherwise: otherwise
                .map(|otherwise| self.with_value(otherwise, RefSpec::Failure, span))
                .transpose()?,
        })
    }
}
