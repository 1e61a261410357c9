//! Converts script arguments to the operands of the command tree.
//!
//! Also resolves shorthands such as `orderHandle` to the last received message, and warns about them.

use vm::codes;
use vm::commands::instruction::Handle;
use vm::data::value::HostRef;
use vm::data::{Address, Data};
use vm::source::Span;
use vm::source::diagnostic::{Diagnostic, Repair};
use vm::text::Text;

use super::super::errors::diagnostic;
use super::super::tables::{AddressSpec, Kind, OperandSpec, RefSpec};
use super::{Expanded, Expander};
use crate::trees::Operand;

/// The maximum nesting depth of an operand. It is below the VM verifier's limit, so this error is reported first.
const OPERAND_DEPTH: u32 = 120;

/// The number of bytes that each operand counts against the build's memory limit.
const OPERAND_BYTES: usize = 96;

impl<'p> Expander<'_, '_, 'p> {
    /// Expands an operand of the command at `span`.
    pub(super) fn operand(&mut self, recipe: &OperandSpec, span: Span) -> Expanded<Operand> {
        self.enter_operand(span)?;
        let operand = self.operand_inside(recipe, span);
        self.operand_depth -= 1;
        operand
    }

    /// Expands a duration. Constant strings are already converted, but a ref may yield a string at run time.
    pub(super) fn duration(&mut self, recipe: &OperandSpec, span: Span) -> Expanded<Operand> {
        Ok(match self.operand(recipe, span)? {
            constant @ Operand::Value(_) => constant,
            operand => Operand::Duration(Box::new(operand)),
        })
    }

    /// Bounds the depth and total size of operands, which a build-stage loop could grow exponentially.
    fn enter_operand(&mut self, span: Span) -> Expanded<()> {
        self.operand_depth += 1;
        if self.operand_depth > OPERAND_DEPTH {
            let message = format!("more than {OPERAND_DEPTH} levels of nested refs and literals");
            let diagnostic = Diagnostic::error(codes::LIMIT_COMMANDS, span, message);
            return Err(Box::new(diagnostic.with_hint(
                "compute the value in one function, directly from the handles",
            )));
        }
        let charged = self
            .machine
            .spend(1)
            .and_then(|()| self.machine.charge(OPERAND_BYTES));
        charged.map_err(|trap| {
            let mut error = diagnostic(self.machine, trap);
            error.span = span;
            Box::new(error)
        })
    }

    fn operand_inside(&mut self, recipe: &OperandSpec, span: Span) -> Expanded<Operand> {
        Ok(match recipe {
            OperandSpec::Constant(data) => Operand::Value(data.clone()),
            OperandSpec::Function(function) => Operand::Function(*function),
            OperandSpec::Host(host) => return self.host_operand(*host, span),
            OperandSpec::Step(step) => Operand::Step {
                message: Box::new(self.operand(&step.0, span)?),
                key: Box::new(self.operand(&step.1, span)?),
            },
            OperandSpec::Named(message, name) => Operand::Named {
                message: Box::new(self.operand(message, span)?),
                name: name.clone(),
            },
            OperandSpec::Array(items) => Operand::Array(self.operands(items, span)?),
            OperandSpec::Object(pairs) => {
                let pairs = pairs
                    .iter()
                    .map(|(key, value)| Ok((key.clone(), self.operand(value, span)?)));
                Operand::Object(pairs.collect::<Expanded<Vec<_>>>()?)
            }
        })
    }

    fn operands(&mut self, recipes: &[OperandSpec], span: Span) -> Expanded<Vec<Operand>> {
        recipes
            .iter()
            .map(|recipe| self.operand(recipe, span))
            .collect()
    }

    fn host_operand(&mut self, host: HostRef, span: Span) -> Expanded<Operand> {
        let index = host.index() as usize;
        match Kind::of(host) {
            Some(Kind::Ref) => {
                let spec = self.stage.tables.borrow().refs.get(index).cloned();
                self.reference(spec, span)
            }
            Some(Kind::Address) => {
                let spec = self.stage.tables.borrow().addresses.get(index).cloned();
                self.address(spec, span)
            }
            Some(Kind::Worker) => self.worker_name(index, span),
            _ => Err(self.misplaced(span)),
        }
    }

    /// Returns the address of a worker, which must be exported.
    fn worker_name(&self, index: usize, span: Span) -> Expanded<Operand> {
        let tables = self.stage.tables.borrow();
        match tables.workers.get(index) {
            Some(worker) if worker.exported => Ok(Operand::Value(Data::from(Address::bare(
                worker.name.clone(),
            )))),
            _ => {
                let message = "cannot address a worker that is not exported";
                let diagnostic = Diagnostic::error(codes::BAD_ARGUMENT, span, message);
                Err(Box::new(diagnostic.with_hint(
                    "export the worker, or use the child address that `spawn` passes to its continuation",
                )))
            }
        }
    }

    fn reference(&mut self, spec: Option<RefSpec>, span: Span) -> Expanded<Operand> {
        Ok(match spec {
            Some(
                RefSpec::State(handle)
                | RefSpec::Message(handle)
                | RefSpec::Failure(handle)
                | RefSpec::Item(handle),
            ) => Operand::Handle(handle),
            Some(RefSpec::Config) => Operand::Config,
            Some(RefSpec::Closest { name, span }) => Operand::Handle(self.closest(&name, span)?),
            Some(RefSpec::Read { source, selector }) => Operand::Read {
                source: Box::new(self.operand(&source, span)?),
                selector,
            },
            Some(RefSpec::Compute { sources, combiner }) => Operand::Compute {
                sources: self.operands(&sources, span)?,
                combiner,
            },
            None => return Err(self.misplaced(span)),
        })
    }

    fn address(&mut self, spec: Option<AddressSpec>, span: Span) -> Expanded<Operand> {
        Ok(match spec {
            Some(AddressSpec::Myself) => Operand::Myself,
            Some(AddressSpec::Outbox) => Operand::Outbox,
            Some(AddressSpec::Child(handle)) => Operand::Child(handle),
            Some(AddressSpec::Sender(message)) => Operand::Sender(self.message_of(message, span)?),
            Some(AddressSpec::Keyed { name, key }) => Operand::Keyed {
                name,
                key: Box::new(self.operand(&key, span)?),
            },
            None => return Err(self.misplaced(span)),
        })
    }

    /// Resolves a message ref to its handle.
    pub(super) fn message_of(&mut self, message: HostRef, span: Span) -> Expanded<Handle> {
        match self.host_operand(message, span)? {
            Operand::Handle(handle) => Ok(handle),
            _ => Err(self.misplaced(span)),
        }
    }

    /// Resolves a `…Handle` shorthand to the most recently received message in scope.
    fn closest(&mut self, name: &Text, span: Span) -> Expanded<Handle> {
        let Some((handle, wait)) = self.messages.last().copied() else {
            let message = format!("unknown name `{name}`");
            let diagnostic = Diagnostic::error(codes::UNKNOWN_NAME, span, message)
                .with_note("an undeclared name that ends in `Handle` refers to the most recently received message, \
                         but no message is in scope here")
                .with_hint("use the handle passed to a continuation: `waitFor(predicate, message => …)`");
            return Err(Box::new(diagnostic));
        };
        self.used_messages.insert(handle);
        let text = name.to_string();
        let parameter = text.strip_suffix("Handle").unwrap_or(&text);
        let lint = Diagnostic::lint(
            codes::HANDLE_SHORTHAND,
            span,
            format!("`{name}` implicitly refers to the most recently received message"),
        )
        .with_hint(format!("name the message: `waitFor(…, {parameter} => …)`"))
        .with_repair(Repair::Message(wait));
        self.stage.add_lint(lint);
        Ok(handle)
    }

    fn misplaced(&self, span: Span) -> Box<Diagnostic> {
        Box::new(Diagnostic::error(
            codes::BAD_ARGUMENT,
            span,
            "this value cannot be passed to a command",
        ))
    }
}
