//! The interpreter loop and its fast path.
//!
//! The fast path handles frequent steps with their usual operands: numbers, strings and existing properties. It never
//! fails or makes calls. If it cannot handle a step, it changes nothing and leaves the step to the slow path in
//! `dispatch`. The loop itself handles script calls and returns. It is compiled once for each object model, so that
//! neither pays for the other's steps.

use std::slice::Iter;

use super::Machine;
use super::arithmetic::{apply, apply_integer, bit_and, bit_or, remainder, remainder_of};
use super::calls::{Flow, NATIVE_INSTRUCTIONS};
use super::comparison::{is_constant, truth};
use super::frames::{Captured, Frame};
use super::iteration::next_item;
use super::memory::Memory;
use super::meter::Meter;
use super::properties::{get_element, get_path, get_property, own_property, property_is_constant};
use super::stack::{WINDOW, Window};
use super::standard::{Reader, State, fast};
use super::variables::get_cell;
use crate::bytecode::steps::{Register, Step, Steps, Target};
use crate::bytecode::{Code, Instruction};
use crate::data::value::Value;
use crate::error::Trap;
use crate::heap::Heap;
use crate::text::number::to_int32;

struct FastPath<'m, 'p> {
    code: &'p Code,
    cursor: Cursor<'m, 'p>,
    window: Window<'m, 'p>,
    captured: Captured<'p>,
    heap: &'m mut Heap<'p>,
    memory: &'p Memory,
    state: &'m mut State<'p>,
}

/// The remaining steps of a call, and the instruction meter.
struct Cursor<'m, 'p> {
    steps: &'p Steps,
    rest: Iter<'p, Step>,
    meter: &'m mut Meter,
}

impl<'p> Machine<'p> {
    /// Runs a prepared call until the number of frames is back at `floor`, and returns its result. The caller is at
    /// instruction offset `counted`.
    #[inline(always)]
    pub(super) fn run(
        &mut self,
        call: &Frame<'p>,
        counted: u32,
        floor: usize,
        handler_floor: usize,
    ) -> Result<Value<'p>, Trap> {
        let mut result = self.run_calls(call, Some(counted), floor);
        while let Err(trap) = result {
            self.unwind(trap, floor, handler_floor)?;
            let call = self.suspended(0);
            result = self.run_calls(&call, None, floor);
        }
        result
    }

    /// Runs the current frame, which `resume_frame` has restored, starting with an optional throw.
    pub(super) fn run_current(
        &mut self,
        mut trap: Option<Trap>,
        floor: usize,
        handler_floor: usize,
    ) -> Result<Value<'p>, Trap> {
        loop {
            if let Some(trap) = trap {
                self.unwind(trap, floor, handler_floor)?;
            }
            match self.run_calls(&self.suspended(0), None, floor) {
                Ok(result) => return Ok(result),
                Err(next) => trap = Some(next),
            }
        }
    }

    #[inline(always)]
    fn run_calls(
        &mut self,
        call: &Frame<'p>,
        waiting: Option<u32>,
        floor: usize,
    ) -> Result<Value<'p>, Trap> {
        match self.is_standard() {
            true => self.interpret::<true>(call, waiting, floor),
            false => self.interpret::<false>(call, waiting, floor),
        }
    }

    /// Runs from `call` until the number of frames is back at `floor`.
    ///
    /// This is a separate function so that its state stays in CPU registers. `self.frame` is updated only for the slow
    /// path. If `waiting` is set, pushing the caller's frame was deferred, because most short calls never need it.
    #[inline(never)]
    fn interpret<const STANDARD: bool>(
        &mut self,
        call: &Frame<'p>,
        mut waiting: Option<u32>,
        floor: usize,
    ) -> Result<Value<'p>, Trap> {
        let mut call = Frame { ..*call };
        loop {
            let base = call.base as usize;
            let step = self.run_fast::<STANDARD>(&mut call);
            let counted = match *step {
                Step::Return { counted, .. }
                | Step::ReturnAdd { counted, .. }
                | Step::ReturnSubtract { counted, .. }
                | Step::ReturnMultiply { counted, .. }
                | Step::ReturnProperty { counted, .. } => counted,
                Step::Call {
                    at,
                    arguments,
                    counted,
                } => {
                    self.push_caller(&mut waiting);
                    let at = base + usize::from(at);
                    call = self.call_from(call, (at, usize::from(arguments)), counted)?;
                    continue;
                }
                Step::CallWithReceiver { at, arguments } if STANDARD => {
                    self.push_caller(&mut waiting);
                    call = self.call_method_from(
                        call,
                        base + usize::from(at),
                        usize::from(arguments),
                    )?;
                    continue;
                }
                _ => {
                    self.push_caller(&mut waiting);
                    self.set_current(&call);
                    if self.step(step, base)? != Flow::Next {
                        call = self.suspended(0);
                    }
                    continue;
                }
            };
            let result = match self.result_of::<STANDARD>(step, base) {
                Some(result) => result,
                None => {
                    self.push_caller(&mut waiting);
                    self.set_current(&call);
                    self.other_result_of(step, base)?
                }
            };
            if !self.meter.is_within_with(counted) {
                self.push_caller(&mut waiting);
                self.set_current(&call);
                return Err(self.limit_at_branch());
            }
            if let Some(before) = waiting {
                self.meter.switch(counted, before);
                return Ok(result);
            }
            call = self.close(counted);
            if self.frames.len() == floor {
                self.set_current(&call);
                return Ok(result);
            }
            self.stack[base - 1] = result;
        }
    }

    /// Pushes the caller's frame if that was deferred.
    #[inline(always)]
    fn push_caller(&mut self, waiting: &mut Option<u32>) {
        if let Some(counted) = waiting.take() {
            self.suspend(counted);
        }
    }

    /// Runs the fast path, and returns the first step that it cannot handle.
    #[inline(always)]
    fn run_fast<const STANDARD: bool>(&mut self, call: &mut Frame<'p>) -> &'p Step {
        let steps = call.code;
        let rest = steps.steps[call.next as usize..].iter();
        let meter = &mut self.meter;
        let mut fast = FastPath {
            code: self.code,
            cursor: Cursor { steps, rest, meter },
            window: self.stack.window(call.base as usize),
            captured: call.captured,
            heap: &mut self.heap,
            memory: self.memory,
            state: &mut self.state,
        };
        let step = match steps.registers as usize <= WINDOW {
            true => fast.run::<STANDARD>(),
            false => fast.cursor.step(),
        };
        call.next = (steps.steps.len() - fast.cursor.rest.len()) as u32;
        step
    }

    /// Calls the function at stack position `at` from instruction offset `counted`. Returns the frame to run next.
    #[inline(always)]
    fn call_from(
        &mut self,
        call: Frame<'p>,
        (at, arguments): (usize, usize),
        counted: u32,
    ) -> Result<Frame<'p>, Trap> {
        let function = self.stack[at].by_words();
        if let Some(called) = self.script_function(function) {
            let waiting = Frame { counted, ..call };
            let opened = self.open(called, at, arguments, waiting);
            if opened.is_err() {
                self.set_current(&call);
            }
            return opened;
        }
        self.set_current(&call);
        if let Value::Node(id) = function {
            if self.try_call_native((id, Value::Undefined), at, (at + 1, arguments))? {
                return Ok(call);
            }
            // A bound function may continue in a new frame.
            self.start_call(at, arguments, Value::Undefined)?;
            return Ok(self.suspended(0));
        }
        self.call_non_script(function, (at, arguments), Value::Undefined)?;
        Ok(call)
    }

    /// Like `call_from`, for `receiver function arguments…` in a standard program.
    #[inline(always)]
    fn call_method_from(
        &mut self,
        call: Frame<'p>,
        at: usize,
        arguments: usize,
    ) -> Result<Frame<'p>, Trap> {
        let (receiver, function) = (self.stack[at].by_words(), self.stack[at + 1].as_node());
        if let Some(called) = function.and_then(|id| self.closure_of(id)) {
            self.stack.shift_down(at, 1 + arguments);
            self.pass_receiver(called.0, receiver, Value::Undefined);
            let counted = call.code.origins[call.next as usize - 1].end;
            let opened = self.open(called, at, arguments, Frame { counted, ..call });
            if opened.is_err() {
                self.set_current(&call);
            }
            return opened;
        }
        self.set_current(&call);
        // The position of a callback's frame affects the memory that the stack is charged.
        self.stack.set_known_top(at + 1 + arguments);
        if let Some(id) = function
            && self.try_call_native((id, receiver), at, (at + 2, arguments))?
        {
            return Ok(call);
        }
        self.call_with_receiver_at(at, arguments)?;
        Ok(self.suspended(0))
    }

    /// Fast path for the result of a return step.
    #[inline(always)]
    fn result_of<const STANDARD: bool>(&mut self, step: &Step, base: usize) -> Option<Value<'p>> {
        let value = |register: Register| self.stack[base + usize::from(register)].by_words();
        let number = |register: Register| value(register).as_number();
        let result = match *step {
            Step::Return { from, .. } => return Some(value(from)),
            Step::ReturnAdd { left, right, .. } => number(left)? + number(right)?,
            Step::ReturnSubtract { left, right, .. } => number(left)? - number(right)?,
            Step::ReturnMultiply { left, right, .. } => number(left)? * number(right)?,
            Step::ReturnProperty { object, key, .. } if STANDARD => {
                let (object, key) = (value(object), &self.code.links.property_keys[key as usize]);
                let reader = Reader {
                    nodes: &self.heap.nodes,
                    memory: self.memory,
                };
                return reader.property(&mut self.meter, object, key);
            }
            Step::ReturnProperty { object, key, .. } => {
                return own_property(value(object), &self.heap, self.code, key);
            }
            _ => return None,
        };
        Some(Value::number(result))
    }

    /// Slow path for the result of a return step.
    #[inline(never)]
    fn other_result_of(&mut self, step: &Step, base: usize) -> Result<Value<'p>, Trap> {
        let r = |register: Register| base + usize::from(register);
        let (operator, left, right) = match *step {
            Step::ReturnProperty { object, key, .. } => {
                let object = self.stack[r(object)];
                return self.property_by_key(&object, key);
            }
            Step::ReturnAdd { left, right, .. } => (Instruction::Add, left, right),
            Step::ReturnSubtract { left, right, .. } => (Instruction::Subtract, left, right),
            Step::ReturnMultiply { left, right, .. } => (Instruction::Multiply, left, right),
            _ => return Ok(Value::Undefined),
        };
        // The function is returning, so the register can be overwritten.
        self.binary(operator, r(left), r(left), r(right))?;
        Ok(self.stack[r(left)])
    }
}

impl<'p> FastPath<'_, 'p> {
    /// Executes steps, and returns the first one that needs the slow path.
    #[inline(always)]
    fn run<const STANDARD: bool>(&mut self) -> &'p Step {
        loop {
            let step = self.cursor.step();
            let is_done = if STANDARD {
                self.execute_standard(step)
            } else {
                self.execute(step)
            };
            if !is_done {
                return step;
            }
        }
    }

    /// Like `execute`, with the steps that depend on the object model. The compiler merges the two matches.
    #[inline(always)]
    #[rustfmt::skip]
    fn execute_standard(&mut self, step: &'p Step) -> bool {
        use Step::*;
        let (cursor, w, code) = (&mut self.cursor, &mut self.window, self.code);
        let read = Reader { nodes: &self.heap.nodes, memory: self.memory };
        match *step {
            GetProperty { to, object, key } =>
                w.set_some(to, read.property(cursor.meter, w[object], &code.links.property_keys[key as usize])),
            GetPath { to, object, path } =>
                w.set_some(to, read.path(cursor.meter, w[object], code, &cursor.steps.paths[path as usize])),
            GetElement { to, object, key } =>
                w.set_some(to, w[object].as_node().and_then(|id| read.element(cursor.meter, id, w[key]))),
            GetCapture { to, capture, .. } => match self.captured {
                Captured::Node(id) => w.set_some(to, read.capture(id, capture.into())),
                _ => false,
            },
            GetCell { to, slot, .. } => match w[slot] {
                Value::Variable(id) => w.set_some(to, read.variable(id)),
                value => w.set_declared(to, value),
            },
            GetModule { to, index } => w.set_some(to, read.module(index)),
            TypeOf { to, from } => w.set(to, fast::type_name(w[from])),
            Compare(how, to, a, b) => w.set_known(to, fast::compare(how, w[a], w[b]), true),
            EqualConstant(when, to, a, b) => w.set_known(to, fast::is_constant(w[a], code, b), when),
            PropertyEqual(when, to, object, key, b) =>
                w.set_known(to, read.property_is(cursor.meter, w[object], code, (key, b)), when),
            JumpEqual(when, how, a, b, to) => cursor.jump_if(fast::equal(how, w[a], w[b]), when, to),
            JumpEqualConstant(when, a, b, to) => cursor.jump_if(fast::is_constant(w[a], code, b), when, to),
            Stack { ref instruction, height } =>
                read.stack_step((w, cursor.meter, self.state), code, instruction, cursor.steps.slots + height),
            _ => self.execute(step),
        }
    }

    /// Executes a step, or returns false if it needs the slow path. A single `match` compiles to a single indirect
    /// jump.
    #[inline(always)]
    #[rustfmt::skip]
    fn execute(&mut self, step: &'p Step) -> bool {
        use Step::*;
        let (cursor, w, heap, code) = (&mut self.cursor, &mut self.window, &mut self.heap, self.code);
        match *step {
            Jump(to) => cursor.jump(to, true),
            JumpIf(when, a, to) => cursor.jump_if(truth(w[a]), when, to),
            JumpIfNullish(when, a, to) => cursor.jump(to, w[a].is_nullish() == when),
            JumpIfDefined(a, to) => cursor.jump(to, !w[a].is_undefined()),
            JumpEqualConstant(when, a, b, to) => cursor.jump_if(is_constant(w[a], code, b), when, to),
            JumpLess(when, _, a, b, to) => cursor.jump_if(w.less(a, b), when, to),
            JumpLessOrEqual(when, _, a, b, to) => cursor.jump_if(w.up_to(a, b), when, to),
            JumpEqual(when, _, a, b, to) => cursor.jump_if(w.equal(a, b), when, to),
            JumpLessInteger(when, a, b, to) => cursor.jump_if(w.less_than(a, b), when, to),
            JumpLessOrEqualInteger(when, a, b, to) => cursor.jump_if(w.at_most(a, b), when, to),
            JumpGreaterInteger(when, a, b, to) => cursor.jump_if(w.more_than(a, b), when, to),
            JumpGreaterOrEqualInteger(when, a, b, to) => cursor.jump_if(w.at_least(a, b), when, to),
            JumpEqualInteger(when, a, b, to) => cursor.jump_if(w.is(a, b), when, to),
            IterateNext { when, to, slot, target } => cursor.jump_if(next_item(w, heap, to, slot), when, target),
            Null { to } => w.set(to, Value::Null),
            Boolean { to, value } => w.set_boolean(to, value),
            Integer { to, number } => w.set_number(to, f64::from(number)),
            Add { to, left, right } => w.calculate(to, left, right, |a, b| a + b),
            Subtract { to, left, right } => w.calculate(to, left, right, |a, b| a - b),
            Multiply { to, left, right } => w.calculate(to, left, right, |a, b| a * b),
            Divide { to, left, right } => w.calculate(to, left, right, |a, b| a / b),
            Remainder { to, left, right } => w.calculate(to, left, right, remainder),
            BitAnd { to, left, right } => w.calculate(to, left, right, bit_and),
            BitOr { to, left, right } => w.calculate(to, left, right, bit_or),
            Arithmetic(operator, to, a, b) => w.calculate(to, a, b, |a, b| apply(operator, a, b)),
            AddInteger { to, left, number } => w.change(to, left, |a| a + f64::from(number)),
            SubtractInteger { to, left, number } => w.change(to, left, |a| a - f64::from(number)),
            MultiplyInteger { to, left, number } => w.change(to, left, |a| a * f64::from(number)),
            DivideInteger { to, left, number } => w.change(to, left, |a| a / f64::from(number)),
            RemainderInteger { to, left, number } => w.change(to, left, |a| remainder_of(a, number)),
            BitAndInteger { to, left, number } => w.change(to, left, |a| f64::from(to_int32(a) & number)),
            BitOrInteger { to, left, number } => w.change(to, left, |a| f64::from(to_int32(a) | number)),
            ArithmeticInteger(operator, to, a, b) => w.change(to, a, |a| apply_integer(operator, a, b)),
            Increment { to, from } => w.change(to, from, |a| a + 1.0),
            Decrement { to, from } => w.change(to, from, |a| a - 1.0),
            Compare(comparison, to, a, b) => w.compare(comparison, to, a, b),
            CompareInteger(comparison, to, a, b) => w.compare_number(comparison, to, a, b),
            Not { to, from } => w.set_known(to, truth(w[from]), false),
            EqualConstant(when, to, a, b) => w.set_known(to, is_constant(w[a], code, b), when),
            PropertyEqual(when, to, object, key, b) =>
                w.set_known(to, property_is_constant(w[object], code, key, b), when),
            Move { to, from } => w.copy(to, from),
            Undefined { to } => w.set(to, Value::Undefined),
            Constant { to, constant } => w.set(to, code.constant(constant)),
            GetProperty { to, object, key } => get_property(w, heap, code, to, object, key),
            GetPath { to, object, path } => get_path(w, heap, code, &cursor.steps.paths[path as usize], (to, object)),
            GetElement { to, object, key } => get_element(w, heap, to, object, key),
            GetCapture { to, capture, .. } => self.captured.get(w, heap, code, to, capture),
            GetCell { to, slot, .. } => get_cell(w, heap, to, slot),
            GetChecked { to, slot, .. } => w.set_declared(to, w[slot]),
            CallNumber { at, native } => call_number(cursor, w, code, at, native),
            // These steps make calls, return, or need the whole interpreter.
            Call { .. } | CallMethod { .. } | CallWithReceiver { .. } | CallNative { .. } => false,
            Return { .. } => false,
            ReturnAdd { .. } | ReturnSubtract { .. } | ReturnMultiply { .. } | ReturnProperty { .. } => false,
            GetModule { .. } | TypeOf { .. } | SetProperty { .. } | SetElement { .. } => false,
            Text { .. } | PushHandler { .. } | Stack { .. } | Statement => false,
        }
    }
}

/// Fast path for a built-in such as `Math.floor` that maps one number to another.
#[inline(always)]
fn call_number(
    cursor: &mut Cursor<'_, '_>,
    window: &mut Window<'_, '_>,
    code: &Code,
    at: Register,
    native: u32,
) -> bool {
    match (code.links.numeric[native as usize], window.number(at)) {
        (Some(function), Some(number)) if cursor.meter.add(NATIVE_INSTRUCTIONS) => {
            window.set_number(at, function(number))
        }
        _ => false,
    }
}

impl<'p> Cursor<'_, 'p> {
    #[inline(always)]
    fn step(&mut self) -> &'p Step {
        self.rest.next().expect("every function ends with a return")
    }

    /// Jumps if the condition holds. Returns false if the jump would exceed the instruction limit.
    #[inline(always)]
    fn jump(&mut self, target: Target, condition: bool) -> bool {
        if condition {
            if !self.meter.jump(target) {
                self.meter.undo(target);
                return false;
            }
            self.rest = self.steps.steps[target.step as usize..].iter();
        }
        true
    }

    /// Jumps if `condition` equals `wanted`. Returns false if it is `None` or the instruction limit would be exceeded.
    #[inline(always)]
    fn jump_if(&mut self, condition: Option<bool>, wanted: bool, target: Target) -> bool {
        match condition {
            Some(condition) => self.jump(target, condition == wanted),
            None => false,
        }
    }
}
