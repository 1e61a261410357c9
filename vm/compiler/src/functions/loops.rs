//! Compiles `while`, `do`, `for`, `for…in` and `for…of` loops.
//!
//! Each iteration of a `for` loop gets fresh `let` variables if closures capture them. Iterators live in slots, so
//! exiting a loop leaves nothing on the stack.

use oxc_ast::ast::{
    DoWhileStatement, Expression, ForInStatement, ForOfStatement, ForStatement, ForStatementInit,
    ForStatementLeft, Statement, VariableDeclaration, WhileStatement,
};
use oxc_semantic::ScopeId;
use oxc_span::GetSpan;
use vm::bytecode::Instruction;

use super::Compiler;
use super::jumps::Context;
use super::unsupported::Construct;

impl<'a> Compiler<'a> {
    fn open_loop(&mut self, labels: Vec<String>) {
        self.current().contexts.push(Context::Loop {
            labels,
            breaks: Vec::new(),
            continues: Vec::new(),
        });
    }

    fn close_loop(&mut self) {
        let (breaks, _) = self.close_context();
        self.patch_jumps(&breaks);
    }

    fn jump_back(&mut self, to: u32) {
        self.emit(Instruction::Jump(to));
    }

    pub(super) fn while_loop(&mut self, while_loop: &WhileStatement<'a>, labels: Vec<String>) {
        self.open_loop(labels);
        let start = self.jump_target();
        self.expression(&while_loop.test);
        self.set_span(while_loop.test.span());
        let end = self.jump(Instruction::JumpIfFalse);
        self.statement(&while_loop.body);
        self.patch_continues();
        self.jump_back(start);
        self.patch_jump(end);
        self.close_loop();
    }

    pub(super) fn do_while_loop(&mut self, do_while: &DoWhileStatement<'a>, labels: Vec<String>) {
        self.open_loop(labels);
        let start = self.jump_target();
        self.statement(&do_while.body);
        self.patch_continues();
        self.expression(&do_while.test);
        self.set_span(do_while.test.span());
        self.emit(Instruction::JumpIfTrue(start));
        self.close_loop();
    }

    pub(super) fn for_loop(&mut self, for_loop: &ForStatement<'a>, labels: Vec<String>) {
        let declaration = match &for_loop.init {
            Some(ForStatementInit::VariableDeclaration(declaration)) => Some(&**declaration),
            _ => None,
        };
        self.scoped(for_loop.scope_id.get(), |compiler| {
            compiler.disposing_declared(declaration, |compiler| {
                compiler.counting_loop(for_loop, labels);
            });
        });
    }

    fn counting_loop(&mut self, for_loop: &ForStatement<'a>, labels: Vec<String>) {
        let mut renewed = Vec::new();
        match &for_loop.init {
            Some(ForStatementInit::VariableDeclaration(declaration)) => {
                self.variable_declaration(declaration);
                renewed = self.cells_of(declaration);
            }
            Some(init) => {
                if let Some(expression) = init.as_expression() {
                    self.discarded(expression);
                }
            }
            None => {}
        }
        // Closures created in the initializer keep the bindings from before the first iteration.
        for slot in &renewed {
            self.emit(Instruction::RenewCell(*slot));
        }
        self.open_loop(labels);
        let start = self.jump_target();
        let end = for_loop.test.as_ref().map(|test| {
            self.expression(test);
            self.set_span(test.span());
            self.jump(Instruction::JumpIfFalse)
        });
        self.statement(&for_loop.body);
        self.patch_continues();
        for slot in renewed {
            self.emit(Instruction::RenewCell(slot));
        }
        if let Some(update) = &for_loop.update {
            self.discarded(update);
        }
        self.jump_back(start);
        if let Some(end) = end {
            self.patch_jump(end);
        }
        self.close_loop();
    }

    /// Returns the slots of the declared `let` variables that closures share through a heap cell.
    fn cells_of(&mut self, declaration: &VariableDeclaration<'a>) -> Vec<u16> {
        if declaration.kind.is_var() {
            return Vec::new();
        }
        let mut cells = Vec::new();
        for declarator in &declaration.declarations {
            for identifier in declarator.id.get_binding_identifiers() {
                let symbol = identifier.symbol_id.get();
                if let Some((slot, true)) =
                    symbol.and_then(|symbol| self.current().slots.get(&symbol).copied())
                {
                    cells.push(slot);
                }
            }
        }
        cells
    }

    pub(super) fn for_of_loop(&mut self, for_of: &ForOfStatement<'a>, labels: Vec<String>) {
        let is_async = for_of.r#await && self.can_await();
        if for_of.r#await && !is_async {
            self.reject(Construct::Await, for_of.span);
        }
        let parts = IterationParts {
            left: &for_of.left,
            right: &for_of.right,
            body: &for_of.body,
            scope: for_of.scope_id.get(),
            is_async,
        };
        self.iteration_loop(&parts, Instruction::Iterate, labels);
    }

    pub(super) fn for_in_loop(&mut self, for_in: &ForInStatement<'a>, labels: Vec<String>) {
        let parts = IterationParts {
            left: &for_in.left,
            right: &for_in.right,
            body: &for_in.body,
            scope: for_in.scope_id.get(),
            is_async: false,
        };
        self.iteration_loop(&parts, Instruction::IterateKeys, labels);
    }

    fn iteration_loop(
        &mut self,
        parts: &IterationParts<'_, 'a>,
        iterate: Instruction,
        labels: Vec<String>,
    ) {
        self.with_slots(|compiler| {
            // The loop variables are in their temporal dead zone while the iterable is evaluated.
            compiler.with_slots(|compiler| {
                compiler.enter_scope(parts.scope);
                compiler.expression(parts.right);
                compiler.clear_scope(parts.scope);
            });
            compiler.set_span(parts.right.span());
            if parts.is_async {
                compiler.operation("#asyncIterator", 1);
            } else {
                compiler.emit(iterate);
            }
            let iterator = compiler.new_slot();
            compiler.emit(Instruction::SetSlot(iterator));
            let guard = (iterate == Instruction::Iterate)
                .then(|| compiler.guard_iterator())
                .flatten();
            if guard.is_some() {
                compiler.current().contexts.push(Context::Iterator {
                    cursor: iterator,
                    is_async: parts.is_async,
                });
            }
            compiler.open_loop(labels);
            let start = compiler.jump_target();
            compiler.set_span(parts.left.span());
            let end = if parts.is_async {
                compiler.next_async(iterator)
            } else {
                compiler.emit(Instruction::IterateNext {
                    slot: iterator,
                    target: u32::MAX,
                })
            };
            compiler.scoped(parts.scope, |compiler| compiler.iteration(parts));
            compiler.patch_continues();
            compiler.jump_back(start);
            compiler.patch_jump(end);
            compiler.close_loop();
            if guard.is_some() {
                compiler.current().contexts.pop();
            }
            compiler.release_iterator(guard, iterator, parts.is_async);
        });
    }

    /// Emits code that pops the next item and runs the body with it.
    fn iteration(&mut self, parts: &IterationParts<'_, 'a>) {
        match parts.left {
            ForStatementLeft::VariableDeclaration(declaration) if declaration.kind.is_using() => {
                let item = self.pop_temporary();
                self.disposing_declared(Some(&**declaration), |compiler| {
                    compiler.emit(Instruction::GetSlot(item));
                    compiler.add_resource(declaration);
                    compiler.bind_left(parts.left);
                    compiler.statement(parts.body);
                });
            }
            left => {
                self.bind_left(left);
                self.statement(parts.body);
            }
        }
    }

    /// Removes a scope's variables so that it can be entered again.
    fn clear_scope(&mut self, scope: Option<ScopeId>) {
        let Some(scope) = scope else { return };
        let scoping = self.variables.semantic.scoping();
        for symbol in scoping.get_bindings(scope).values() {
            self.open.last_mut().map(|open| open.slots.remove(symbol));
        }
    }

    /// Emits code that pops a value into the variable or target on the left of `for…in` or `for…of`.
    fn bind_left(&mut self, left: &ForStatementLeft<'a>) {
        match left {
            ForStatementLeft::VariableDeclaration(declaration) => {
                if let Some(declarator) = declaration.declarations.first() {
                    self.bind(&declarator.id);
                }
            }
            other => match other.as_assignment_target() {
                Some(target) => self.assign_target(target),
                None => {
                    self.emit(Instruction::Pop);
                }
            },
        }
    }
}

struct IterationParts<'e, 'a> {
    left: &'e ForStatementLeft<'a>,
    right: &'e Expression<'a>,
    body: &'e Statement<'a>,
    is_async: bool,
    scope: Option<ScopeId>,
}
