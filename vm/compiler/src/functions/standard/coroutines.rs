//! Compiles async functions, generators, `await`, `yield`, and the closing of iterators.
//!
//! A generator's `return` method throws a special value into it, which `catch` blocks pass on. `finally` blocks and
//! iterators therefore need no separate path for it.

use oxc_ast::ast::{AwaitExpression, YieldExpression};
use vm::bytecode::Instruction;
use vm::bytecode::standard::FunctionKind;

use super::super::Compiler;
use super::super::unsupported::Construct;

impl<'a> Compiler<'a> {
    /// Creates the coroutine of the current function, and opens the handler that ends it with a thrown value.
    pub(in super::super) fn begin_coroutine(&mut self) {
        self.operation("#coroutine", 0);
        let coroutine = self.pop_hidden("(coroutine)");
        let (slot, handler) = (
            self.current().slots[&coroutine].0,
            self.jump(Instruction::PushHandler),
        );
        let open = self.current();
        (open.coroutine, open.coroutine_handler) = (Some(slot), Some(handler));
        if open.details.kind.is_generator() {
            self.emit(Instruction::GetSlot(slot));
            self.suspend();
            self.emit(Instruction::Pop);
        }
    }

    /// Emits the handler that `begin_coroutine` has opened, if any.
    pub(in super::super) fn end_coroutine(&mut self) {
        if let Some(handler) = self.current().coroutine_handler {
            self.patch_jump(handler);
            self.coroutine_operation("#throw");
            self.emit(Instruction::Return);
        }
    }

    fn coroutine_operation(&mut self, name: &str) {
        let coroutine = self.current().coroutine.unwrap_or_default();
        self.emit(Instruction::GetSlot(coroutine));
        self.operation(name, 2);
    }

    /// Returns the value on the stack to the caller, and continues with the value that resumes the function.
    fn suspend(&mut self) {
        let open = self.current();
        let (coroutine, slots) = (open.coroutine.unwrap_or_default(), open.next_slot as u16);
        self.emit(Instruction::GetSlot(coroutine));
        let resumed = self.emit(Instruction::Suspend {
            slots,
            target: u32::MAX,
        });
        self.emit(Instruction::Return);
        self.patch_jump(resumed);
    }

    /// Replaces the value on the stack with the result of awaiting it.
    pub(in super::super) fn await_top(&mut self) {
        if self.current().coroutine.is_none() {
            return self.operation("#awaitAtTopLevel", 1);
        }
        self.coroutine_operation("#await");
        self.suspend();
    }

    pub(in super::super) fn can_await(&mut self) -> bool {
        self.current().coroutine.is_some() || self.open.len() == 1 && self.is_standard()
    }

    pub(in super::super) fn await_expression(&mut self, expression: &AwaitExpression<'a>) {
        if !self.can_await() {
            return self.reject_value(Construct::Await, expression.span);
        }
        self.expression(&expression.argument);
        self.set_span(expression.span);
        self.await_top();
    }

    pub(in super::super) fn yield_expression(&mut self, expression: &YieldExpression<'a>) {
        match &expression.argument {
            Some(argument) => self.expression(argument),
            None => drop(self.emit(Instruction::Undefined)),
        }
        self.set_span(expression.span);
        let is_async = self.current().details.kind == FunctionKind::AsyncGenerator;
        if expression.delegate {
            return self.with_slots(|compiler| compiler.delegate(is_async));
        }
        if is_async {
            self.await_top();
        }
        self.coroutine_operation("#yield");
        self.suspend();
    }

    /// Compiles `yield*` on the iterable on the stack.
    fn delegate(&mut self, is_async: bool) {
        use Instruction::*;
        self.operation(
            if is_async {
                "#asyncIterator"
            } else {
                "#iterator"
            },
            1,
        );
        let cursor = self.pop_temporary();
        let (received, result) = (self.new_slot(), self.new_slot());
        self.emit(Undefined);
        self.emit(False);
        // Here the stack holds the received value, and whether it was thrown.
        let start = self.jump_target();
        for instruction in [
            SetSlot(result),
            SetSlot(received),
            GetSlot(cursor),
            GetSlot(received),
            GetSlot(result),
        ] {
            self.emit(instruction);
        }
        self.operation("#delegate", 3);
        if is_async {
            self.await_top();
        }
        self.emit(GetSlot(cursor));
        self.operation("#forwarded", 2);
        self.emit(TeeSlot(result));
        self.operation("#isDone", 1);
        let done = self.jump(JumpIfTrue);
        if is_async {
            self.emit(GetSlot(result));
            self.emit(GetSlot(cursor));
            self.operation("#value", 2);
            self.emit(SetSlot(result));
        }
        let thrown = self.jump(PushHandler);
        self.emit(GetSlot(result));
        self.coroutine_operation(if is_async { "#yield" } else { "#yieldResult" });
        self.suspend();
        for instruction in [PopHandler, False, Jump(start)] {
            self.emit(instruction);
        }
        self.patch_jump(thrown);
        self.emit(True);
        self.emit(Jump(start));
        self.patch_jump(done);
        self.emit(GetSlot(result));
        self.emit(GetSlot(received));
        self.operation("#delegated", 2);
    }

    /// Emits code that pushes the next value of `for await`. Returns the jump that is taken at the end.
    pub(in super::super) fn next_async(&mut self, cursor: u16) -> usize {
        self.emit(Instruction::GetSlot(cursor));
        self.operation("#next", 1);
        self.await_top();
        self.emit(Instruction::Duplicate);
        self.operation("#isDone", 1);
        let has_value = self.jump(Instruction::JumpIfFalse);
        self.emit(Instruction::Pop);
        let end = self.jump(Instruction::Jump);
        self.patch_jump(has_value);
        self.emit(Instruction::GetSlot(cursor));
        self.operation("#value", 2);
        end
    }

    /// Opens the handler that closes an iterator if a value is thrown. Restricted programs have nothing to close.
    pub(in super::super) fn guard_iterator(&mut self) -> Option<usize> {
        self.is_standard()
            .then(|| self.jump(Instruction::PushHandler))
    }

    /// Ends the code that `guard_iterator` protects, and closes the iterator on both paths.
    pub(in super::super) fn release_iterator(
        &mut self,
        guard: Option<usize>,
        cursor: u16,
        is_async: bool,
    ) {
        let Some(guard) = guard else { return };
        self.emit(Instruction::PopHandler);
        self.close_iterator(cursor, is_async);
        let end = self.jump(Instruction::Jump);
        self.patch_jump(guard);
        if is_async {
            let failed = self.jump(Instruction::PushHandler);
            self.close_iterator(cursor, true);
            self.emit(Instruction::PopHandler);
            self.emit(Instruction::Throw);
            self.patch_jump(failed);
            self.emit(Instruction::Pop);
        } else {
            self.emit(Instruction::GetSlot(cursor));
            self.operation("#abort", 2);
        }
        self.emit(Instruction::Throw);
        self.patch_jump(end);
    }

    pub(in super::super) fn close_iterator(&mut self, cursor: u16, is_async: bool) {
        self.emit(Instruction::GetSlot(cursor));
        self.operation(if is_async { "#callReturn" } else { "#close" }, 1);
        if is_async {
            for instruction in [
                Instruction::Duplicate,
                Instruction::GetSlot(cursor),
                Instruction::StrictEqual,
            ] {
                self.emit(instruction);
            }
            let nothing = self.jump(Instruction::JumpIfTrue);
            self.await_top();
            self.operation("#checkResult", 1);
            self.patch_jump(nothing);
        }
        self.emit(Instruction::Pop);
    }
}
