//! Compiles `using` and `await using`.
//!
//! A block with such declarations collects their values in a `Resources` object of `using.ts`, and disposes of them in
//! a `finally` block. That also covers a generator's `return` and a cancellation.

use oxc_ast::ast::{Statement, VariableDeclaration, VariableDeclarationKind};
use oxc_semantic::SymbolId;
use vm::bytecode::Instruction;

use super::super::Compiler;
use super::super::jumps::Context;
use super::super::unsupported::Construct;
use crate::runtime::USING;

fn is_async(declaration: &VariableDeclaration<'_>) -> bool {
    declaration.kind == VariableDeclarationKind::AwaitUsing
}

impl<'a> Compiler<'a> {
    /// Compiles `body`, and then disposes of the resources that `statements` declare.
    pub(in super::super) fn disposing<'s>(
        &mut self,
        statements: impl IntoIterator<Item = &'s Statement<'a>>,
        body: impl FnOnce(&mut Self),
    ) where
        'a: 's,
    {
        let declarations = statements.into_iter().filter_map(|it| match it {
            Statement::VariableDeclaration(declaration) => Some(&**declaration),
            _ => None,
        });
        self.disposing_declared(declarations, body);
    }

    pub(in super::super) fn disposing_declared<'s>(
        &mut self,
        declarations: impl IntoIterator<Item = &'s VariableDeclaration<'a>>,
        body: impl FnOnce(&mut Self),
    ) where
        'a: 's,
    {
        let usings = declarations.into_iter().filter(|it| it.kind.is_using());
        let Some(using) = usings.max_by_key(|it| is_async(it)) else {
            return body(self);
        };
        self.set_span(using.span);
        if !self.read_helper(USING, "openResources") {
            self.reject(Construct::Using, using.span);
            return body(self);
        }
        self.with_slots(|compiler| {
            compiler.emit(Instruction::Call(0));
            let resources = compiler.pop_hidden("(resources)");
            let outer = compiler.current().resources.replace(resources);
            let span = using.span.into();
            compiler.try_finally(
                span,
                |compiler| compiler.noting_failure(resources, body),
                |compiler, thrown| {
                    compiler.set_span(using.span);
                    compiler.cleanup(thrown, span, |it| it.dispose(resources, is_async(using)));
                },
            );
            compiler.current().resources = outer;
        });
    }

    /// Registers the value on the stack, and leaves it there, if the declaration is one of `using`.
    pub(in super::super) fn add_resource(&mut self, declaration: &VariableDeclaration<'a>) {
        let resources = self.current().resources;
        if let Some(resources) = resources.filter(|_| declaration.kind.is_using()) {
            self.pass_to(
                resources,
                if is_async(declaration) {
                    "addAsync"
                } else {
                    "add"
                },
            );
        }
    }

    /// Calls a method of `resources` with the value on the stack, and replaces that with the result.
    fn pass_to(&mut self, resources: SymbolId, method: &str) {
        let key = self.key(method);
        self.read_hidden(Some(resources));
        self.emit(Instruction::Swap);
        self.emit(Instruction::CallMethod { arguments: 1, key });
    }

    /// Compiles `body`, so that `resources` learns of an error that a failed disposal would suppress.
    fn noting_failure(&mut self, resources: SymbolId, body: impl FnOnce(&mut Self)) {
        let handler = self.jump(Instruction::PushHandler);
        self.current().contexts.push(Context::Handler);
        body(self);
        self.current().contexts.pop();
        self.emit(Instruction::PopHandler);
        let end = self.jump(Instruction::Jump);
        self.patch_jump(handler);
        if self.current().details.kind.is_generator() {
            self.operation("#catch", 1);
        }
        self.pass_to(resources, "blockFailed");
        self.emit(Instruction::Throw);
        self.patch_jump(end);
    }

    /// Emits the loop that disposes of the resources. It awaits their results in the declaring function, so that the
    /// order of jobs is the standard's and a waiting run shows the line of the declaration.
    fn dispose(&mut self, resources: SymbolId, is_async: bool) {
        let (key, start) = (self.key("disposeNext"), self.jump_target());
        self.read_hidden(Some(resources));
        self.emit(Instruction::CallMethod { arguments: 0, key });
        if !is_async {
            self.emit(Instruction::Pop);
            return;
        }
        let end = self.jump(Instruction::JumpIfFalse);
        let (handler, key) = (self.jump(Instruction::PushHandler), self.key("result"));
        self.read_hidden(Some(resources));
        self.emit(Instruction::GetProperty(key));
        self.await_top();
        self.emit(Instruction::Pop);
        self.emit(Instruction::PopHandler);
        self.emit(Instruction::Jump(start));
        self.patch_jump(handler);
        self.emit(Instruction::Duplicate);
        self.operation("#cancellation", 1);
        self.pass_to(resources, "noteCancellation");
        self.emit(Instruction::Pop);
        self.pass_to(resources, "disposalFailed");
        self.emit(Instruction::Pop);
        self.emit(Instruction::Jump(start));
        self.patch_jump(end);
    }
}
