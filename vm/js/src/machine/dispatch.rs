//! The slow path of the interpreter, which executes an op with operands of any type.
//!
//! `run` falls back to it. The verifier guarantees that operands exist, so a missing one is a bug.

use super::Machine;
use super::calls::Flow;
use crate::bytecode::Instruction;
use crate::bytecode::ops::{Comparison, Op, Register, Target};
use crate::data::value::Value;
use crate::error::Trap;

impl<'p> Machine<'p> {
    pub(super) fn push(&mut self, value: Value<'p>) {
        self.stack.push(value);
    }

    pub(super) fn pop(&mut self) -> Value<'p> {
        self.stack.pop()
    }

    pub(super) fn top(&self) -> Value<'p> {
        self.stack.last()
    }

    /// Executes any op except a plain call or a return, which `run` handles.
    #[inline(never)]
    pub(super) fn op(&mut self, op: &Op, base: usize) -> Result<Flow, Trap> {
        use Op::*;
        let r = |register: Register| base + usize::from(register);
        match *op {
            CallMethod {
                at, arguments, key, ..
            } => self.call_method(key, r(at), usize::from(arguments)),
            CallWithReceiver { at, arguments } => {
                self.call_with_receiver_at(r(at), usize::from(arguments))
            }
            Stack {
                instruction,
                height,
            } => {
                let slots = usize::from(self.frame.code.slots);
                self.stack.set_top(base + slots + usize::from(height));
                self.stack_op(instruction)
            }
            CallNative {
                at,
                arguments,
                native,
            } => {
                let native = self.code.links.natives[native as usize];
                self.call_native_at(native, r(at), usize::from(arguments))?;
                Ok(Flow::Next)
            }
            CallNumber { at, native } | ToNumeric { at, native } => {
                let native = self.code.links.natives[native as usize];
                self.call_native_at(native, r(at), 1)?;
                Ok(Flow::Next)
            }
            SetProperty {
                to,
                object,
                value,
                key,
                ..
            } => self
                .set_property_op(r(to), r(object), key, r(value))
                .map(|()| Flow::Next),
            SetElement {
                to,
                object,
                key,
                value,
            } => self
                .set_element_op(r(to), [object, key, value].map(r))
                .map(|()| Flow::Next),
            Text { to, from } => {
                self.text_op(r(to), r(from))?;
                Ok(Flow::Next)
            }
            Statement | ObserveProperty { .. } | ObserveElement { .. } | ObserveLookup { .. } => {
                self.observe_op(op, base);
                Ok(Flow::Next)
            }
            _ => self.read_op(op, base),
        }
    }

    /// Executes an op that only informs the host.
    fn observe_op(&mut self, op: &Op, base: usize) {
        use Op::*;
        let r = |register: Register| base + usize::from(register);
        match *op {
            Statement => {
                self.observe_statement();
                self.host.statement(self);
            }
            ObserveProperty { object, key } => {
                let key = Value::Text(&self.code.keys[key as usize]);
                self.observe_read(self.stack[r(object)], key);
            }
            ObserveElement { object, key } => {
                self.observe_read(self.stack[r(object)], self.stack[r(key)]);
            }
            ObserveLookup { object, key } => {
                self.observe_lookup(self.stack[r(object)], self.stack[r(key)]);
            }
            _ => {}
        }
    }

    /// Executes an op that reads a property or an element, and passes any other on.
    #[inline(always)]
    fn read_op(&mut self, op: &Op, base: usize) -> Result<Flow, Trap> {
        use Op::*;
        let r = |register: Register| base + usize::from(register);
        match *op {
            GetProperty {
                to, object, key, ..
            }
            | GetLength {
                to, object, key, ..
            } => self.property_op(r(to), r(object), key).map(|()| Flow::Next),
            GetElement { to, object, key } => self
                .element_op(r(to), r(object), r(key))
                .map(|()| Flow::Next),
            GetPath {
                to, object, path, ..
            } => {
                self.path_op(r(to), r(object), path)?;
                Ok(Flow::Next)
            }
            _ => self.work_op(op, base),
        }
    }

    fn work_op(&mut self, op: &Op, base: usize) -> Result<Flow, Trap> {
        match self.jump_op(op, base)? {
            Some((target, true)) => self.jump(target),
            Some((_, false)) => Ok(Flow::Next),
            None => self.operation(op, base).map(|()| Flow::Next),
        }
    }

    /// If the op is a jump, returns its target and whether it is taken.
    fn jump_op(&mut self, op: &Op, base: usize) -> Result<Option<(Target, bool)>, Trap> {
        use Op::*;
        let r = |register: Register| base + usize::from(register);
        Ok(Some(match *op {
            Jump(target) => (target, true),
            JumpIf(wanted, from, target) => (target, self.truth(r(from))? == wanted),
            JumpIfNullish(wanted, from, target) => {
                (target, self.stack[r(from)].is_nullish() == wanted)
            }
            JumpIfDefined(from, target) => (target, !self.stack[r(from)].is_undefined()),
            JumpLess(wanted, comparison, left, right, target)
            | JumpLessOrEqual(wanted, comparison, left, right, target)
            | JumpEqual(wanted, comparison, left, right, target) => {
                let (left, right) = if comparison.is_reversed() {
                    (right, left)
                } else {
                    (left, right)
                };
                let wanted = wanted != comparison.is_negated();
                (
                    target,
                    self.compare(comparison, r(left), r(right))? == wanted,
                )
            }
            JumpLessInteger(wanted, left, number, target) => {
                let less = self.compare_integer(Comparison::Less, r(left), number)?;
                (target, less == wanted)
            }
            JumpLessOrEqualInteger(wanted, left, number, target) => {
                let less = self.compare_integer(Comparison::LessOrEqual, r(left), number)?;
                (target, less == wanted)
            }
            JumpGreaterInteger(wanted, left, number, target) => {
                let greater = self.compare_integer(Comparison::Greater, r(left), number)?;
                (target, greater == wanted)
            }
            JumpGreaterOrEqualInteger(wanted, left, number, target) => {
                let greater = self.compare_integer(Comparison::GreaterOrEqual, r(left), number)?;
                (target, greater == wanted)
            }
            JumpEqualInteger(wanted, left, number, target) => {
                (target, self.equals_integer(r(left), number)? == wanted)
            }
            JumpEqualConstant(wanted, left, constant, target) => {
                (target, self.equals_constant(r(left), constant)? == wanted)
            }
            IterateNext {
                when,
                to,
                slot,
                target,
            } => (target, self.iterate_into(r(to), slot)? == when),
            _ => return Ok(None),
        }))
    }

    /// Executes an op that does not affect control flow.
    fn operation(&mut self, op: &Op, base: usize) -> Result<(), Trap> {
        use Op::*;
        let r = |register: Register| base + usize::from(register);
        let (to, result) = match *op {
            Not { to, from } => (to, !self.truth(r(from))?),
            Compare(comparison, to, left, right) => {
                (to, self.compare(comparison, r(left), r(right))?)
            }
            CompareInteger(comparison, to, left, number) => {
                (to, self.compare_integer(comparison, r(left), number)?)
            }
            EqualConstant(wanted, to, left, constant) => {
                (to, self.equals_constant(r(left), constant)? == wanted)
            }
            PropertyEqual {
                when,
                to,
                object,
                key,
                constant,
                ..
            } => (to, self.property_equals(r(object), key, constant)? == when),
            _ => return self.other_op(op, base),
        };
        self.stack[r(to)] = Value::boolean(result);
        Ok(())
    }

    fn other_op(&mut self, op: &Op, base: usize) -> Result<(), Trap> {
        use Op::*;
        let r = |register: Register| base + usize::from(register);
        let (operator, to, left, right) = match *op {
            Add { to, left, right } => (Instruction::Add, to, left, right),
            Subtract { to, left, right } => (Instruction::Subtract, to, left, right),
            Multiply { to, left, right } => (Instruction::Multiply, to, left, right),
            Divide { to, left, right } => (Instruction::Divide, to, left, right),
            Remainder { to, left, right } => (Instruction::Remainder, to, left, right),
            BitAnd { to, left, right } => (Instruction::BitAnd, to, left, right),
            BitOr { to, left, right } => (Instruction::BitOr, to, left, right),
            Arithmetic(operator, to, left, right) => (operator, to, left, right),
            Increment { to, from } => return self.unary(Instruction::Increment, r(to), r(from)),
            Decrement { to, from } => return self.unary(Instruction::Decrement, r(to), r(from)),
            _ => return self.integer_op(op, base),
        };
        self.binary(operator, r(to), r(left), r(right))
    }

    /// Executes an operator whose right operand is an integer constant.
    fn integer_op(&mut self, op: &Op, base: usize) -> Result<(), Trap> {
        use Op::*;
        let r = |register: Register| base + usize::from(register);
        let (operator, to, left, number) = match *op {
            AddInteger { to, left, number } => (Instruction::Add, to, left, number),
            SubtractInteger { to, left, number } => (Instruction::Subtract, to, left, number),
            MultiplyInteger { to, left, number } => (Instruction::Multiply, to, left, number),
            DivideInteger { to, left, number } => (Instruction::Divide, to, left, number),
            RemainderInteger { to, left, number } => (Instruction::Remainder, to, left, number),
            BitAndInteger { to, left, number } => (Instruction::BitAnd, to, left, number),
            BitOrInteger { to, left, number } => (Instruction::BitOr, to, left, number),
            ArithmeticInteger(operator, to, left, number) => {
                (operator.instruction(), to, left, number)
            }
            _ => return self.value_op(op, base),
        };
        self.binary_integer(operator, r(to), r(left), number)
    }

    /// Executes loads and the remaining ops.
    fn value_op(&mut self, op: &Op, base: usize) -> Result<(), Trap> {
        use Op::*;
        let r = |register: Register| base + usize::from(register);
        match *op {
            Undefined { to } => self.stack[r(to)] = Value::Undefined,
            Null { to } => self.stack[r(to)] = Value::Null,
            Boolean { to, value } => self.stack[r(to)] = Value::boolean(value),
            Integer { to, number } => self.stack[r(to)] = Value::number(f64::from(number)),
            Constant { to, constant } => self.stack[r(to)] = self.code.constant(constant),
            Move { to, from } | MovePair { to, from, .. } => {
                self.stack[r(to)] = self.stack[r(from)];
            }
            GetModule { to, index } => self.stack[r(to)] = self.read_module(index)?,
            TypeOf { to, from } => {
                self.stack[r(to)] = super::standard::comparison::type_name(self.stack[r(from)]);
            }
            GetCapture { to, capture, name } => self.get_capture(r(to), capture, name)?,
            GetCell { to, slot, name } => self.get_cell(r(to), slot, name)?,
            GetChecked { to, slot, name } => self.get_slot_checked(r(to), slot, name)?,
            Receiver { to } => {
                (self.stack[r(to)], self.stack[r(to + 1)]) = self.state.take_receiver();
            }
            ClearSlot { slot } => self.set_slot(slot, Value::Uninitialised),
            GetGlobal { to, key, .. } => {
                self.stack.set_top(r(to));
                self.stack_op(Instruction::GetGlobal(key))?;
            }
            InstanceOf { at, native, .. } => {
                self.call_native_at(self.code.links.natives[native as usize], r(at), 2)?;
            }
            PushHandler { register, target } => self.push_handler(register, target.op),
            // The callers handle all other ops.
            _ => {}
        }
        Ok(())
    }

    #[inline]
    pub(super) fn jump(&mut self, target: Target) -> Result<Flow, Trap> {
        if !self.meter.jump(target) {
            self.meter.undo(target);
            return Err(self.limit_at_branch());
        }
        self.frame.next = target.op;
        Ok(Flow::Jump)
    }

    /// Executes a stack instruction that has no register form.
    #[inline(never)]
    pub(super) fn stack_op(&mut self, instruction: Instruction) -> Result<Flow, Trap> {
        use Instruction::*;
        let standard = if self.is_standard() {
            self.standard_op(instruction)?
        } else {
            None
        };
        let flow = match instruction {
            _ if let Some(flow) = standard => flow,
            CallSpread => {
                let arguments = self.spread_arguments()?;
                self.call_from_stack(arguments)?
            }
            CallWithReceiverSpread => {
                let arguments = self.spread_arguments()?;
                self.call_with_receiver_from_stack(arguments)?
            }
            Throw => {
                let value = self.pop();
                return Err(self.throw(value));
            }
            other => {
                self.op_plain(other)?;
                Flow::Next
            }
        };
        if flow == Flow::Next {
            self.set_frame_top();
        }
        Ok(flow)
    }

    /// Executes a stack instruction that does not affect control flow.
    fn op_plain(&mut self, instruction: Instruction) -> Result<(), Trap> {
        use Instruction::*;
        match instruction {
            Negate | ToNumber | BitNot | Template(_) => self.on_top(instruction),
            TypeOf | In | InstanceOf(_) => self.comparison(instruction),
            Undefined | Native(_) | Ambient(_) | Shorthand(_) | DuplicatePair | Swap | Callee => {
                self.constants(instruction)
            }
            Closure(index) => {
                let closure = self.make_closure(index)?;
                self.push(closure);
                Ok(())
            }
            SetSlotChecked { .. }
            | ClearSlot(_)
            | MakeCell(_)
            | ClearCell(_)
            | RenewCell(_)
            | SetCell { .. }
            | InitCell(_)
            | SetCapture { .. } => self.set_variable(instruction),
            GetElementMethod | SetProperty(_) | SetElement | DeleteProperty(_) | DeleteElement
            | RequireObject | ToPropertyKey => self.properties(instruction),
            NewObject | ObjectLiteral(_) | DefineProperty(_) | DefineElement | SpreadObject
            | ObjectRest(_) | NewArray(_) | ArrayPush | ArraySpread => self.objects(instruction),
            Iterate | IterateKeys | IterateNextOrUndefined(_) | IterateRest(_) => {
                self.iteration(instruction)
            }
            PopHandler => {
                self.pop_handler();
                Ok(())
            }
            // All other instructions are translated to register ops.
            _ => Ok(()),
        }
    }

    fn constants(&mut self, instruction: Instruction) -> Result<(), Trap> {
        let value = match instruction {
            Instruction::Native(at) => Value::Native(self.code.links.natives[at as usize]),
            Instruction::Ambient(at) => {
                let code = self.code;
                self.host.ambient(self, &code.ambients[at as usize])?
            }
            Instruction::Shorthand(key) => {
                let code = self.code;
                self.host.shorthand(self, &code.keys[key as usize])?
            }
            Instruction::DuplicatePair => {
                let from = self.stack.len() - 2;
                let first = self.stack[from];
                self.push(first);
                self.stack[from + 1]
            }
            Instruction::Swap => {
                let last = self.stack.len() - 1;
                self.stack.swap(last, last - 1);
                return Ok(());
            }
            Instruction::Callee => self.stack[self.frame.base as usize - 1],
            _ => Value::Undefined,
        };
        self.push(value);
        Ok(())
    }

    fn set_variable(&mut self, instruction: Instruction) -> Result<(), Trap> {
        match instruction {
            Instruction::SetSlotChecked { slot, name } => {
                let value = self.pop();
                self.set_slot_checked(slot, name, value)?;
            }
            Instruction::ClearSlot(slot) => self.set_slot(slot, Value::Uninitialised),
            Instruction::ClearCell(slot) => self.make_cell(slot, Value::Uninitialised)?,
            Instruction::MakeCell(slot) => {
                let value = self.slot(slot);
                self.make_cell(slot, value)?;
            }
            Instruction::RenewCell(slot) => self.renew_cell(slot)?,
            Instruction::SetCell { slot, name } => {
                let value = self.pop();
                self.set_cell(slot, name, value)?;
            }
            Instruction::InitCell(slot) => {
                let value = self.pop();
                self.init_cell(slot, value)?;
            }
            Instruction::SetCapture { capture, name } => {
                let value = self.pop();
                self.set_capture(capture, name, value)?;
            }
            _ => {}
        }
        Ok(())
    }
}
