//! Builds the command trees for `sequence` and `when`, and tracks which received messages are in scope.
//!
//! If a shorthand such as `orderHandle` refers to the message of a `waitFor` that has no callback, the rest of the
//! sequence becomes that callback.

use vm::codes;
use vm::commands::instruction::Handle;
use vm::data::value::Value;
use vm::data::{Data, PropertyTable};
use vm::source::Span;
use vm::source::diagnostic::{Diagnostic, Repair};
use vm::text::Text;

use super::super::tables::{Action, Jump, Kind, OperandSpec, RefSpec, TimeoutSpec, WaitSpec};
use super::{Expanded, Expander, handle_value};
use crate::trees::{Command, CommandKind, Continuation, UnmatchedPolicy, When};

impl<'p> Expander<'_, '_, 'p> {
    pub(super) fn sequence(&mut self, body: &Value<'p>, span: Span) -> Expanded<CommandKind> {
        let label = self.stage.tables.borrow_mut().new_label();
        let done = self.stage.tables.borrow_mut().jump(Jump::Break(label));
        let helpers: PropertyTable<Value<'p>> = [(Text::from("done"), done)].into_iter().collect();
        let helpers = self.machine.new_object(helpers);
        let helpers = helpers.map_err(|trap| Box::new(super::diagnostic(self.machine, trap)))?;
        let elements = self.elements(body, &[helpers], "sequence", span)?;
        let body = self.scoped(|expander| expander.rest(&elements, span))?;
        let exit = self.used_labels.contains(&label).then_some(label);
        Ok(CommandKind::Sequence { exit, body })
    }

    /// Returns the elements of a `sequence`, `parallel` or `race`, calling the factory if there is one.
    pub(super) fn elements(
        &mut self,
        body: &Value<'p>,
        helpers: &[Value<'p>],
        name: &str,
        span: Span,
    ) -> Expanded<Vec<Value<'p>>> {
        let body = if body.is_function() {
            self.call(body, helpers)?
        } else {
            *body
        };
        match &body {
            Value::Array(id) => Ok(self.machine.heap.array(*id).to_vec()),
            Value::Frozen(Data::Array(items)) => Ok(items.items().iter().map(Value::of).collect()),
            value if value.is_undefined() => Ok(Vec::new()),
            Value::Host(found) if super::Kind::of(*found) == Some(Kind::Command) => Ok(vec![body]),
            other => {
                let got = super::value_text(other);
                let message = format!("`{name}` expects an array of commands, got {got}");
                let diagnostic = Diagnostic::error(codes::NOT_A_COMMAND, span, message);
                Err(Box::new(diagnostic.with_hint(format!(
                    "use `{name}(() => [first(), second()])`"
                ))))
            }
        }
    }

    /// Expands a sequence's elements. If a wait's message is used later, nests the remaining elements under that wait.
    fn rest(&mut self, elements: &[Value<'p>], span: Span) -> Expanded<Vec<Command>> {
        let mut commands: Vec<Command> = Vec::with_capacity(elements.len());
        let mut waits: Vec<(usize, Handle)> = Vec::new();
        for (at, element) in elements.iter().enumerate() {
            let command = self.element(element, at, span)?;
            match (&command.kind, self.is_bare_wait(element)) {
                (CommandKind::WaitFor(wait), true) => {
                    self.messages.push((wait.then.handle, command.span));
                    waits.push((commands.len(), wait.then.handle));
                }
                (_, true) => {
                    // The wait failed to expand. Declare a handle anyway to avoid follow-up errors.
                    let handle = self.stage.tables.borrow_mut().new_handle();
                    self.messages.push((handle, command.span));
                }
                _ => {}
            }
            commands.push(command);
        }
        for (at, handle) in waits.into_iter().rev() {
            if self.used_messages.contains(&handle) {
                let rest = commands.split_off(at + 1);
                if let Some(Command {
                    kind: CommandKind::WaitFor(wait),
                    span,
                }) = commands.last_mut()
                {
                    *wait.then.command = Command {
                        kind: CommandKind::Sequence {
                            exit: None,
                            body: rest,
                        },
                        span: *span,
                    };
                }
            }
        }
        Ok(commands)
    }

    /// Expands one element of a command list. `at` is its index, which the automatic fix for a missing `()` needs.
    pub(super) fn element(
        &mut self,
        element: &Value<'p>,
        at: usize,
        span: Span,
    ) -> Expanded<Command> {
        if super::is_command(element) {
            return self.command_of(element, span);
        }
        let error = self.not_called(element, span, Repair::Element(at));
        self.or_noop(Err(Box::new(error)), span)
    }

    fn is_bare_wait(&self, element: &Value<'p>) -> bool {
        let Value::Host(found) = element else {
            return false;
        };
        let tables = self.stage.tables.borrow();
        let command = tables.commands.get(found.index() as usize);
        matches!(
            command.map(|command| &command.action),
            // A wait with an `otherwise` handler can finish without a message, so later commands cannot use one.
            Some(Action::WaitFor(WaitSpec {
                then: None,
                timeout: None
                    | Some(TimeoutSpec {
                        otherwise: None,
                        ..
                    }),
                ..
            }))
        )
    }

    /// Allocates a handle for a received message and expands its continuation.
    pub(super) fn received(
        &mut self,
        then: Option<&Value<'p>>,
        span: Span,
    ) -> Expanded<Continuation> {
        let handle = self.stage.tables.borrow_mut().new_handle();
        let command = match then {
            Some(then) => self.continuation(then, handle, span)?,
            None => Command {
                kind: CommandKind::Noop,
                span,
            },
        };
        Ok(Continuation {
            handle,
            command: Box::new(command),
        })
    }

    pub(super) fn when(
        &mut self,
        predicate: &OperandSpec,
        matched: &Value<'p>,
        otherwise: Option<&Value<'p>>,
        span: Span,
    ) -> Expanded<CommandKind> {
        let predicate = self.operand(predicate, span)?;
        Ok(CommandKind::When(When {
            predicate,
            matched: self.received(Some(matched), span)?,
            otherwise: self.received(otherwise, span)?,
            discards_others: otherwise.is_some() || self.others == UnmatchedPolicy::Drop,
        }))
    }

    fn continuation(&mut self, then: &Value<'p>, handle: Handle, span: Span) -> Expanded<Command> {
        let value = handle_value(self.stage, RefSpec::Message(handle));
        self.scoped(|expander| {
            expander.messages.push((handle, span));
            expander.command_of_factory(then, &[value], span)
        })
    }
}
