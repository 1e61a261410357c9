//! The interpreter loop of standard programs.
//!
//! Packages call functions and create objects every few steps, so leaving the fast path must be cheap. The current call
//! therefore stays in `self.frame`, where every other method expects it.

use super::{Completion, Machine};
use crate::bytecode::steps::{Register, Step, Steps};
use crate::data::value::{NodeId, Value};
use crate::error::Trap;
use crate::image::Class;
use crate::machine::frames::{Captured, Frame};
use crate::machine::stack::WINDOW;

impl<'p> Machine<'p> {
    /// Runs from `call` until the number of frames is back at `floor`. If `waiting` is set, the caller's frame has not
    /// been pushed yet, and is at that instruction offset.
    #[inline(never)]
    pub(in crate::machine) fn interpret_standard(
        &mut self,
        call: &Frame<'p>,
        waiting: Option<u32>,
        floor: usize,
    ) -> Completion<'p> {
        use Step::*;
        if let Some(counted) = waiting {
            self.suspend(counted);
        }
        self.set_current(call);
        loop {
            let mut call = self.suspended(0);
            let step = self.run_fast::<true>(&mut call);
            self.frame.next = call.next;
            let base = self.frame.base as usize;
            let r = |register: Register| base + usize::from(register);
            let (result, counted) = match *step {
                Return { from, counted } => (self.stack[r(from)].by_words(), counted),
                ReturnAdd { counted, .. }
                | ReturnSubtract { counted, .. }
                | ReturnMultiply { counted, .. }
                | ReturnProperty { counted, .. } => (self.computed_result(step, base)?, counted),
                _ => {
                    self.continue_with(step, base)?;
                    continue;
                }
            };
            if !self.meter.is_within_with(counted) {
                return Err(self.limit_at_branch());
            }
            let caller = self.close(counted);
            self.switch_to(&caller);
            if self.frames.len() == floor {
                self.set_frame_top();
                return Ok(result);
            }
            self.stack[base - 1] = result;
        }
    }

    #[inline(never)]
    fn computed_result(&mut self, step: &Step, base: usize) -> Completion<'p> {
        self.set_frame_top();
        match self.result_of::<true>(step, base) {
            Some(result) => Ok(result),
            None => self.other_result_of(step, base),
        }
    }

    /// Executes a step that the fast path has left, other than a return.
    #[inline(always)]
    #[rustfmt::skip]
    fn continue_with(&mut self, step: &Step, base: usize) -> Result<(), Trap> {
        use Step::*;
        let r = |register: Register| base + usize::from(register);
        match *step {
            Call { at, arguments, counted } => self.call_step(r(at), arguments.into(), counted),
            CallWithReceiver { at, arguments } => self.receiver_call_step(r(at), arguments.into()),
            CallMethod { at, arguments, key } if self.has_shortcuts() => self.method_call_step(r(at), arguments.into(), key),
            SetProperty { to, object, value, key } => self.set_property_step(r(to), r(object), key, r(value)),
            SetElement { to, object, key, value } => self.set_element_step(r(to), [r(object), r(key), r(value)]),
            IterateNext { when, to, slot, target } if self.has_shortcuts() => self.iterate_step(r(to), slot, when, target),
            Stack { ref instruction, height } if self.has_shortcuts() =>
                self.stack_shortcut(instruction, r(self.frame.code.slots) + usize::from(height)),
            _ => {
                self.set_frame_top();
                self.step(step, base).map(drop)
            }
        }
    }

    /// A function without a fast path takes no shortcuts either, which lets tests compare them with the general steps.
    #[inline(always)]
    fn has_shortcuts(&self) -> bool {
        self.frame.code.registers as usize <= WINDOW
    }

    /// Returns the code of a script function.
    #[inline(always)]
    pub(super) fn steps_of(&self, id: NodeId) -> Option<&'p Steps> {
        let (node, code) = (self.heap.nodes.get_inline(id), self.code);
        (node.class == Class::Closure).then(|| code.links.steps.get(node.word as usize))?
    }

    /// Makes the closure at stack position `at` the current call. Its caller is at instruction offset `counted`.
    #[inline(always)]
    fn enter(
        &mut self,
        (steps, id): (&'p Steps, NodeId),
        at: usize,
        arguments: usize,
        counted: u32,
    ) -> Result<(), Trap> {
        let call = self.prepare((steps, Captured::Node(id)), at, arguments, counted)?;
        self.frames.push(self.suspended(counted));
        self.switch_to(&call);
        Ok(())
    }

    /// Calls `function arguments…` at stack position `at`.
    #[inline(always)]
    fn call_step(&mut self, at: usize, arguments: usize, counted: u32) -> Result<(), Trap> {
        if let Value::Node(id) = self.stack[at]
            && let Some(steps) = self.steps_of(id)
        {
            return self.enter((steps, id), at, arguments, counted);
        }
        self.set_frame_top();
        self.other_call_step(at, arguments, Value::Undefined)
    }

    /// Like `call_step`, for any function but a closure.
    #[inline(always)]
    fn other_call_step(
        &mut self,
        at: usize,
        arguments: usize,
        receiver: Value<'p>,
    ) -> Result<(), Trap> {
        match self.stack[at].as_node() {
            Some(id) if self.try_call_native((id, receiver), at, (at + 1, arguments))? => Ok(()),
            _ => self.start_call(at, arguments, receiver).map(drop),
        }
    }

    /// Calls `receiver function arguments…` at stack position `at`.
    #[inline(never)]
    fn receiver_call_step(&mut self, at: usize, arguments: usize) -> Result<(), Trap> {
        let receiver = self.stack[at].by_words();
        // The position of a callback's frame affects the memory that the stack is charged.
        self.stack.set_known_top(at + 1 + arguments);
        if let Value::Node(id) = self.stack[at + 1] {
            if let Some(steps) = self.steps_of(id) {
                self.stack.shift_down(at, 1 + arguments);
                self.pass_receiver(steps, receiver, Value::Undefined);
                return self.enter((steps, id), at, arguments, self.frame.counted());
            }
            if self.try_call_native((id, receiver), at, (at + 2, arguments))? {
                return Ok(());
            }
        }
        self.call_with_receiver_at(at, arguments).map(drop)
    }

    /// Calls a method of `receiver arguments…` at stack position `at`.
    #[inline(never)]
    fn method_call_step(&mut self, at: usize, arguments: usize, key: u32) -> Result<(), Trap> {
        let (receiver, meter) = (self.stack[at].by_words(), self.meter);
        self.set_frame_top();
        let id = match self.try_property(receiver, key) {
            Some(Value::Node(id)) if id.is_marked() => id,
            _ => {
                self.meter = meter;
                return self.call_method(key, at, arguments).map(drop);
            }
        };
        self.stack[at] = Value::Node(id);
        let Some(steps) = self.steps_of(id) else {
            return self.other_call_step(at, arguments, receiver);
        };
        self.pass_receiver(steps, receiver, Value::Undefined);
        self.enter((steps, id), at, arguments, self.frame.counted())
    }
}
