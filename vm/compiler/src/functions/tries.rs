//! Compiles `try`, `catch` and `finally`.
//!
//! `finally` runs once on every path (normal completion, throw, `return`, `break`, `continue`), and a jump inside it
//! overrides the pending one. Exceeding a limit cannot be caught.

use oxc_ast::AstKind;
use oxc_ast::ast::{BlockStatement, CatchClause, Expression, Statement, TryStatement};
use oxc_ast_visit::Visit;
use vm::bytecode::Instruction;
use vm::source::Span;

use super::Compiler;
use super::jumps::{Context, Exit, Finally};

/// Finds out whether statements wait or return a value, and so do more than clean up.
#[derive(Default)]
struct WorkSearch {
    is_found: bool,
}

impl<'a> Visit<'a> for WorkSearch {
    fn enter_node(&mut self, kind: AstKind<'a>) {
        self.is_found |= match kind {
            AstKind::AwaitExpression(_) | AstKind::YieldExpression(_) => true,
            AstKind::ForOfStatement(statement) => statement.r#await,
            AstKind::ReturnStatement(statement) => statement.argument.is_some(),
            _ => false,
        };
    }
}

/// Returns whether a clause only passes its error to a promise, as the worker of a queue does.
fn only_rejects(clause: &CatchClause<'_>) -> bool {
    let [Statement::ExpressionStatement(only)] = clause.body.body.as_slice() else {
        return false;
    };
    matches!(&only.expression, Expression::CallExpression(call) if call.callee_name() == Some("reject"))
}

impl<'a> Compiler<'a> {
    /// Notes the last `catch` clause of an async function's body, if only cleanup follows it. In a script, the code after
    /// a clause that swallows its error may instead be the path of a success.
    pub(super) fn find_last_catch(&mut self, body: &[Statement<'a>]) {
        if !self.imports_api()
            || self.file.source.is_runtime()
            || !self.current().details.kind.is_async()
        {
            return;
        }
        let is_package = self.is_foreign();
        let mut search = WorkSearch::default();
        for (followers, statement) in body.iter().rev().enumerate() {
            if let Statement::TryStatement(statement) = statement {
                let has_cleanup = followers > 0 && !search.is_found;
                self.current().last_catch = statement
                    .handler
                    .as_ref()
                    .filter(|it| has_cleanup && (is_package || only_rejects(it)))
                    .map(|it| it.span.start);
                return;
            }
            search.visit_statement(statement);
        }
    }

    pub(super) fn try_statement(&mut self, try_statement: &TryStatement<'a>) {
        match (&try_statement.handler, &try_statement.finalizer) {
            (Some(handler), None) => self.try_catch(&try_statement.block, handler),
            (handler, Some(finalizer)) => {
                let span = try_statement.span.into();
                let body = |compiler: &mut Self| match handler {
                    Some(handler) => compiler.try_catch(&try_statement.block, handler),
                    None => compiler.block(&try_statement.block),
                };
                self.try_finally(span, body, |compiler, thrown| {
                    compiler.cleanup(thrown, span, |compiler| compiler.block(finalizer));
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
        let kind = self.current().details.kind;
        if kind.is_generator() {
            self.operation("#catch", 1);
        }
        if kind.is_async() {
            self.with_slots(|compiler| {
                let thrown = compiler.pop_temporary();
                compiler.cleanup(thrown, handler.span.into(), |compiler| {
                    compiler.emit(Instruction::GetSlot(thrown));
                    compiler.catch_clause(handler);
                });
            });
        } else {
            self.catch_clause(handler);
        }
        self.patch_jump(end);
    }

    /// Compiles a `catch` or `finally` block. In an async function, however the block ends, a cancellation in the slot
    /// `thrown` is thrown again, so that no loop can swallow it. The runtime decides about the block that
    /// `find_last_catch` has found.
    pub(super) fn cleanup(&mut self, thrown: u16, span: Span, block: impl FnOnce(&mut Self)) {
        if !self.current().details.kind.is_async() {
            return block(self);
        }
        let precedes_cleanup = self.current().last_catch == Some(span.start);
        self.try_finally(span, block, |compiler, _| {
            if precedes_cleanup {
                compiler.read_runtime("beforeCleanup");
            }
            compiler.emit(Instruction::GetSlot(thrown));
            compiler.operation("#cancellation", 1);
            if precedes_cleanup {
                compiler.emit(Instruction::Call(1));
            }
            compiler.operation("#rethrow", 1);
            compiler.emit(Instruction::Pop);
        });
    }

    /// Compiles a `catch` clause, with the thrown value on the stack.
    fn catch_clause(&mut self, handler: &CatchClause<'a>) {
        self.scoped(handler.scope_id.get(), |compiler| {
            // The parameter may belong to the scope of the clause or to that of its body.
            compiler.enter_scope(handler.body.scope_id.get());
            match &handler.param {
                Some(parameter) => compiler.bind(&parameter.pattern),
                None => {
                    compiler.emit(Instruction::Pop);
                }
            }
            compiler.statements(&handler.body.body);
        });
    }

    /// Compiles `body`, and `finalizer` to run on every path out of it. The finalizer gets the slot of the thrown value.
    pub(super) fn try_finally(
        &mut self,
        span: Span,
        body: impl FnOnce(&mut Self),
        finalizer: impl FnOnce(&mut Self, u16),
    ) {
        self.with_slots(|compiler| compiler.protect(span, body, finalizer));
    }

    fn protect(
        &mut self,
        span: Span,
        body: impl FnOnce(&mut Self),
        finalizer: impl FnOnce(&mut Self, u16),
    ) {
        let (kind, value) = (self.new_slot(), self.new_slot());
        if self.current().coroutine.is_some() {
            // A suspended call must not keep what an earlier scope has left in these slots.
            for slot in [kind, value] {
                self.emit(Instruction::Undefined);
                self.emit(Instruction::SetSlot(slot));
            }
        }
        let to_throw = self.jump(Instruction::PushHandler);
        let finally = Finally {
            kind,
            value,
            exits: Vec::new(),
            jumps: Vec::new(),
        };
        self.current().contexts.push(Context::Finally(finally));
        body(self);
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
        finalizer(self, value);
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
