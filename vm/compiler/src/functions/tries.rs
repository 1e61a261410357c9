//! Compiles `try`, `catch` and `finally`.
//!
//! `finally` runs once on every path (normal completion, throw, `return`, `break`, `continue`), and a jump inside it
//! overrides the pending one. Exceeding a limit cannot be caught.

use oxc_ast::ast::{BindingPattern, BlockStatement, CatchClause, TryStatement};
use vm::bytecode::Instruction;
use vm::codes;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::Compiler;
use super::jumps::{Context, Exit, Finally};

impl<'a> Compiler<'a> {
    pub(super) fn try_statement(&mut self, try_statement: &TryStatement<'a>) {
        match (&try_statement.handler, &try_statement.finalizer) {
            (Some(handler), None) => self.try_catch(&try_statement.block, handler),
            (handler, Some(finalizer)) => {
                let span = try_statement.span.into();
                self.with_slots(|compiler| {
                    compiler.try_finally(&try_statement.block, handler.as_deref(), finalizer, span);
                });
            }
            (None, None) => self.block(&try_statement.block),
        }
    }

    fn try_catch(&mut self, block: &BlockStatement<'a>, handler: &CatchClause<'a>) {
        let to_catch = self.jump(Instruction::PushHandler);
        self.current().contexts.push(Context::Handler);
        self.block(block);
        self.current().contexts.pop();
        self.emit(Instruction::PopHandler);
        let end = self.jump(Instruction::Jump);
        self.patch_jump(to_catch);
        self.scoped(handler.scope_id.get(), |compiler| {
            // The parameter may belong to the scope of the clause or to that of its body.
            compiler.enter_scope(handler.body.scope_id.get());
            match &handler.param {
                Some(parameter) => {
                    compiler.reject_redeclared_parameter(&parameter.pattern);
                    compiler.bind(&parameter.pattern);
                }
                None => {
                    compiler.emit(Instruction::Pop);
                }
            }
            compiler.statements(&handler.body.body);
        });
        self.patch_jump(end);
    }

    /// Rejects a `var` that redeclares the `catch` parameter: ECMAScript defines two variables, but scope analysis sees
    /// one.
    fn reject_redeclared_parameter(&mut self, parameter: &BindingPattern<'a>) {
        for identifier in parameter.get_binding_identifiers() {
            let Some(symbol) = identifier.symbol_id.get() else {
                continue;
            };
            if self.variables.is_redeclared(symbol) {
                let name = &identifier.name;
                let message = format!(
                    "redeclaring the `catch` parameter `{name}` with `var` is not supported"
                );
                let diagnostic = Diagnostic::error(codes::REFUSED, identifier.span.into(), message);
                self.report(diagnostic.with_hint("rename the variable or the parameter"));
            }
        }
    }

    fn try_finally(
        &mut self,
        block: &BlockStatement<'a>,
        handler: Option<&CatchClause<'a>>,
        finalizer: &BlockStatement<'a>,
        span: Span,
    ) {
        let (kind, value) = (self.new_slot(), self.new_slot());
        let to_throw = self.jump(Instruction::PushHandler);
        let finally = Finally {
            kind,
            value,
            exits: Vec::new(),
            jumps: Vec::new(),
        };
        self.current().contexts.push(Context::Finally(finally));
        match handler {
            Some(handler) => self.try_catch(block, handler),
            None => self.block(block),
        }
        let finally = match self.current().contexts.pop() {
            Some(Context::Finally(finally)) => finally,
            _ => return,
        };
        self.emit(Instruction::PopHandler);
        self.emit(Instruction::Integer(0));
        self.emit(Instruction::SetSlot(kind));
        let ended = self.jump(Instruction::Jump);
        self.patch_jump(to_throw);
        self.emit(Instruction::SetSlot(value));
        self.emit(Instruction::Integer(1));
        self.emit(Instruction::SetSlot(kind));
        self.patch_jump(ended);
        self.patch_jumps(&finally.jumps);
        self.block(finalizer);
        self.on_completion(1, kind, |compiler| {
            compiler.emit(Instruction::GetSlot(value));
            compiler.emit(Instruction::Throw);
        });
        for (at, exit) in finally.exits.into_iter().enumerate() {
            self.on_completion(at as i32 + 2, kind, |compiler| {
                if exit == Exit::Return {
                    compiler.emit(Instruction::GetSlot(value));
                }
                compiler.exit(&exit, span);
            });
        }
    }

    /// Calls `then` to emit code that runs after a `finally` block only if the slot `kind` holds `number`.
    fn on_completion(&mut self, number: i32, kind: u16, then: impl FnOnce(&mut Self)) {
        self.emit(Instruction::GetSlot(kind));
        self.emit(Instruction::Integer(number));
        self.emit(Instruction::StrictEqual);
        let other = self.jump(Instruction::JumpIfFalse);
        then(self);
        self.patch_jump(other);
    }
}
