//! Builds each worker's command tree by calling the factories (script callbacks that return commands) in source order.
//!
//! Expansion runs after module evaluation and before lowering. A command value can be expanded more than once; each
//! expansion calls its factories again with new handles.

mod concurrent;
mod failures;
mod for_each;
mod operands;
mod sequences;
mod states;
mod waits;

use std::collections::BTreeSet;

use vm::codes;
use vm::commands::instruction::Handle;
use vm::data::value::Value;
use vm::limits::{BuildLimit, BuildLimits};
use vm::machine::Machine;
use vm::source::Span;
use vm::source::diagnostic::{Diagnostic, Repair};

use super::commands::HELPERS;
use super::errors::diagnostic;
use super::misuse::noun;
use super::tables::{Action, Jump, Kind, RefSpec, WorkerSpec, host};
use crate::stage::Stage;
use crate::trees::{Command, CommandKind, Continuation, Label, UnmatchedPolicy};

/// The hint for a function used where a command is expected.
const CALL_IT: &str = "add `()` to call it";

pub(super) type Expanded<T> = Result<T, Box<Diagnostic>>;

/// Expands the trees of a module.
pub(super) struct Expander<'e, 's, 'p> {
    pub(super) stage: &'e Stage<'s, 'p>,
    pub(super) machine: &'e mut Machine<'p>,
    pub(super) limits: &'e BuildLimits,
    /// Commands expanded so far, in all workers.
    commands: u64,
    depth: u64,
    /// Nesting depth of the current operand.
    operand_depth: u32,
    /// The received messages in scope, outermost first, each with the span of the command that received it. A shorthand
    /// such as `orderHandle` refers to the last one.
    messages: Vec<(Handle, Span)>,
    /// The messages that the script refers to through a shorthand such as `orderHandle`.
    used_messages: BTreeSet<Handle>,
    used_labels: BTreeSet<Label>,
    /// The current worker's default for the `others` option.
    others: UnmatchedPolicy,
}

impl<'e, 's, 'p> Expander<'e, 's, 'p> {
    pub(super) fn new(
        stage: &'e Stage<'s, 'p>,
        machine: &'e mut Machine<'p>,
        limits: &'e BuildLimits,
    ) -> Self {
        Expander {
            stage,
            machine,
            limits,
            commands: 0,
            depth: 0,
            operand_depth: 0,
            messages: Vec::new(),
            used_messages: BTreeSet::new(),
            used_labels: BTreeSet::new(),
            others: UnmatchedPolicy::Unspecified,
        }
    }

    /// Expands a worker's factory into its tree.
    pub(super) fn worker(
        &mut self,
        spec: &WorkerSpec<'p>,
        arguments: &[Value<'p>],
    ) -> Expanded<Command> {
        self.messages.clear();
        self.others = spec.others;
        self.command_of_factory(&spec.factory, arguments, spec.span)
    }

    /// Records an expansion error and substitutes `noop()`, so that sibling commands are checked too.
    fn or_noop(&mut self, result: Expanded<Command>, span: Span) -> Expanded<Command> {
        result.or_else(|error| {
            self.stage.errors.borrow_mut().record(error)?;
            let kind = CommandKind::Noop;
            Ok(Command { kind, span })
        })
    }

    /// Calls a script callback and builds the tree of the command that it returns. Also accepts a command directly.
    fn command_of_factory(
        &mut self,
        factory: &Value<'p>,
        arguments: &[Value<'p>],
        span: Span,
    ) -> Expanded<Command> {
        let is_end = !arguments.is_empty() && self.is_value_continuation(factory);
        if !(factory.is_function() || is_end) {
            return self.command_of(factory, span);
        }
        let before = is_end.then(|| self.machine.focus.replace(span));
        let result = self.call(factory, arguments);
        if let Some(before) = before {
            self.machine.focus = before;
        }
        match result {
            Ok(value) if value.is_undefined() => Ok(Command {
                kind: CommandKind::Noop,
                span,
            }),
            Ok(value) if is_command(&value) => self.command_of(&value, span),
            Ok(value) => {
                let Some(body) = self
                    .machine
                    .function_index(factory)
                    .filter(|_| !matches!(factory, Value::Frozen(_)))
                else {
                    return self.command_of(&value, span);
                };
                let body = self.machine.code.function(body).span;
                let error = self.not_called(&value, span, Repair::Body(body));
                self.or_noop(Err(Box::new(error)), span)
            }
            Err(error) => self.or_noop(Err(error), span),
        }
    }

    /// Expands a callback that receives a run-time value, such as a message. Allocates the handle for that value.
    fn with_value(
        &mut self,
        factory: &Value<'p>,
        refer: fn(Handle) -> RefSpec,
        span: Span,
    ) -> Expanded<Continuation> {
        let handle = self.stage.tables.borrow_mut().new_handle();
        let value = handle_value(self.stage, refer(handle));
        let command =
            self.scoped(|expander| expander.command_of_factory(factory, &[value], span))?;
        Ok(Continuation {
            handle,
            command: Box::new(command),
        })
    }

    /// Returns whether `factory` is `complete`, `fail` or a `forEach`'s `done`, which may be passed as a callback.
    fn is_value_continuation(&self, factory: &Value<'p>) -> bool {
        let Value::Host(found) = factory else {
            return false;
        };
        match Kind::of(*found) {
            Some(Kind::Helper) => HELPERS.get(found.index() as usize) != Some(&"self"),
            Some(Kind::Jump) => {
                let tables = self.stage.tables.borrow();
                let jump = tables.jumps.get(found.index() as usize);
                matches!(jump, Some(Jump::ItemDone(_)))
            }
            _ => false,
        }
    }

    fn call(&mut self, factory: &Value<'p>, arguments: &[Value<'p>]) -> Expanded<Value<'p>> {
        if super::commands::tasks::kind_of(self.machine, factory)
            .is_some_and(|kind| kind.is_async())
        {
            return Err(super::runtime_functions::async_in_tree(
                self.machine,
                factory,
            ));
        }
        let result = self
            .machine
            .call(factory, arguments)
            .and_then(|value| self.machine.to_literal(value));
        result.map_err(|trap| Box::new(diagnostic(self.machine, trap)))
    }

    /// Expands a command value. `span` is the location that expects a command.
    fn command_of(&mut self, value: &Value<'p>, span: Span) -> Expanded<Command> {
        let result = self.command_inside(value, span);
        self.or_noop(result, span)
    }

    fn command_inside(&mut self, value: &Value<'p>, span: Span) -> Expanded<Command> {
        let index = match value {
            Value::Host(found) if Kind::of(*found) == Some(Kind::Command) => found.index() as usize,
            other => return Err(Box::new(self.not_a_command(other, span))),
        };
        self.count(span)?;
        let (action, span) = {
            let mut tables = self.stage.tables.borrow_mut();
            let Some(command) = tables.commands.get_mut(index) else {
                return Err(Box::new(Diagnostic::error(
                    codes::NOT_A_COMMAND,
                    span,
                    "invalid command reference",
                )));
            };
            command.used = true;
            (command.action.clone(), command.span)
        };
        self.depth += 1;
        let kind = self.action(action, span);
        self.depth -= 1;
        Ok(Command { kind: kind?, span })
    }

    fn count(&mut self, span: Span) -> Expanded<()> {
        self.commands += 1;
        let exceeded = if self.depth >= u64::from(self.limits.command_depth) {
            BuildLimit::CommandDepth
        } else if self.commands > u64::from(self.limits.commands) {
            BuildLimit::Commands
        } else {
            return Ok(());
        };
        let message = exceeded.message(self.limits);
        let diagnostic = Diagnostic::error(codes::LIMIT_COMMANDS, span, message);
        Err(Box::new(diagnostic.with_hint(
            "use `whileLoop` for repetition, and store tables as data instead of commands",
        )))
    }

    fn action(&mut self, action: Action<'p>, span: Span) -> Expanded<CommandKind> {
        Ok(match action {
            Action::Noop => CommandKind::Noop,
            Action::Jump(jump) => self.jump(jump),
            Action::Sequence { body } => return self.sequence(&body, span),
            Action::Send { target, message } => CommandKind::Send {
                target: self.operand(&target, span)?,
                message: self.operand(&message, span)?,
            },
            Action::Kill { target } => CommandKind::Kill {
                target: self.operand(&target, span)?,
            },
            Action::Cancel { target, within } => return self.cancel(&target, within, span),
            Action::Delay { milliseconds } => CommandKind::Delay {
                milliseconds: self.duration(&milliseconds, span)?,
            },
            Action::Complete { result } => CommandKind::Complete {
                result: self.operand(&result, span)?,
            },
            Action::Fail { error } => CommandKind::Fail {
                error: self.operand(&error, span)?,
            },
            Action::WaitFor(wait) => return self.wait_for(&wait, span),
            Action::Call(call) => return self.call_command(&call, span),
            Action::WaitForValue(wait) => return self.wait_for_value(&wait, span),
            Action::Reply { handle, message } => CommandKind::Reply {
                handle: self.message_of(handle, span)?,
                message: self.operand(&message, span)?,
            },
            Action::When {
                predicate,
                matched,
                otherwise,
            } => {
                return self.when(&predicate, &matched, otherwise.as_ref(), span);
            }
            Action::WhenState {
                condition,
                then,
                otherwise,
            } => {
                return self.when_state(&condition, &then, otherwise.as_ref(), span);
            }
            Action::WithState {
                initial,
                body,
                name,
                version,
            } => return self.with_state(&initial, &body, (name, version), span),
            Action::ModifyState {
                handle,
                updater,
                two_steps,
            } => {
                return self.modify_state(handle, &updater, two_steps, span);
            }
            Action::While { body } => return self.while_loop(&body, span),
            Action::Attempt(attempt) => return self.attempt(&attempt, span),
            Action::Parallel { race, branches } => return self.parallel(race, &branches, span),
            Action::ItemDone { label, result } => return self.item_done(label, &result, span),
            Action::ForEach {
                items,
                body,
                concurrent_each,
            } => return self.for_each(&items, &body, concurrent_each.as_ref(), span),
            Action::Saga { body } => return self.saga(&body, span),
            Action::Compensate { body, undo } => return self.compensate(&body, &undo, span),
            Action::Spawn(spawn) => return self.spawn(&spawn, span),
        })
    }

    fn jump(&mut self, jump: Jump) -> CommandKind {
        let (label, kind) = match jump {
            Jump::Continue(label) => (label, CommandKind::Continue { label }),
            Jump::Break(label) | Jump::ItemDone(label) => (label, CommandKind::Break { label }),
        };
        self.used_labels.insert(label);
        kind
    }

    fn while_loop(&mut self, body: &Value<'p>, span: Span) -> Expanded<CommandKind> {
        let label = self.stage.tables.borrow_mut().new_label();
        let handle = host(Kind::Loop, label.0 as usize);
        let body = self.scoped(|expander| expander.command_of_factory(body, &[handle], span))?;
        Ok(CommandKind::While {
            label,
            body: Box::new(body),
        })
    }

    /// Calls `run`, then removes the messages that it brought into scope.
    fn scoped<T>(&mut self, run: impl FnOnce(&mut Self) -> Expanded<T>) -> Expanded<T> {
        let count = self.messages.len();
        let result = run(self);
        self.messages.truncate(count);
        result
    }

    /// Returns the error for a non-command value, with `repair` attached if it is an uncalled function.
    fn not_called(&self, value: &Value<'p>, span: Span, repair: Repair) -> Diagnostic {
        let error = self.not_a_command(value, span);
        if error.hint.as_deref() == Some(CALL_IT) {
            error.with_repair(repair)
        } else {
            error
        }
    }

    fn not_a_command(&self, value: &Value<'p>, span: Span) -> Diagnostic {
        let (got, hint) = match value {
            Value::Host(found) if Kind::of(*found) == Some(Kind::Ref) => (
                noun(self.stage, *found),
                "a ref is a value; pass it to a command, for example `send(outbox, …)`",
            ),
            Value::Host(found)
                if matches!(
                    Kind::of(*found),
                    Some(Kind::Jump | Kind::Helper | Kind::Function)
                ) =>
            {
                (noun(self.stage, *found), CALL_IT)
            }
            Value::Host(found) => (noun(self.stage, *found), "return a command"),
            Value::Array(_) => (
                "an array".to_owned(),
                "spread it (`...items.map(…)`), or wrap it in `sequence([…])`",
            ),
            value if value.is_function() => ("a function".to_owned(), CALL_IT),
            value if value.is_nullish() || matches!(value, Value::Boolean(_)) => {
                (value_text(value), "use `noop()` to do nothing")
            }
            value => (
                value_text(value),
                "return a command, or define the worker with `workflow` or `actor`",
            ),
        };
        Diagnostic::error(
            codes::NOT_A_COMMAND,
            span,
            format!("expected a command, got {got}"),
        )
        .with_hint(hint)
    }
}

fn is_command<'p>(value: &Value<'p>) -> bool {
    matches!(value, Value::Host(found) if Kind::of(*found) == Some(Kind::Command))
}

fn value_text<'p>(value: &Value<'p>) -> String {
    match value {
        Value::Object(_) => "an object".to_owned(),
        value => match value.as_data() {
            Some(data) => vm::data::describe(&data),
            None => "another value".to_owned(),
        },
    }
}

fn handle_value<'p>(stage: &Stage<'_, 'p>, spec: RefSpec) -> Value<'p> {
    stage.tables.borrow_mut().reference(spec)
}
