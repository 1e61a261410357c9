//! The interpreter loop of standard programs.
//!
//! Packages call functions and create objects every few ops, so leaving the fast path must be cheap. The current call
//! therefore stays in `self.frame`, where every other method expects it.

use super::{Completion, Machine};
use crate::bytecode::ops::{Op, Ops, Register};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::Class;
use crate::machine::frames::Frame;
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
        use Op::*;
        if let Some(counted) = waiting {
            self.suspend(counted);
        }
        self.set_current(call);
        loop {
            let mut call = self.suspended(0);
            let op = self.run_fast::<true>(&mut call);
            self.frame.next = call.next;
            let base = self.frame.base as usize;
            let r = |register: Register| base + usize::from(register);
            let (result, counted) = match *op {
                Return { from, counted } => (self.stack[r(from)].by_words(), counted),
                ReturnAdd { counted, .. }
                | ReturnSubtract { counted, .. }
                | ReturnMultiply { counted, .. }
                | ReturnProperty { counted, .. } => (self.computed_result(op, base)?, counted),
                _ => {
                    self.continue_with(op, base)?;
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
    fn computed_result(&mut self, op: &Op, base: usize) -> Completion<'p> {
        self.set_frame_top();
        match self.result_of::<true>(op, base) {
            Some(result) => Ok(result),
            None => self.other_result_of(op, base),
        }
    }

    /// Executes an op that the fast path has left, other than a return.
    #[inline(always)]
    #[rustfmt::skip]
    fn continue_with(&mut self, op: &Op, base: usize) -> Result<(), Trap> {
        use Op::*;
        let r = |register: Register| base + usize::from(register);
        match *op {
            Call { at, arguments, .. } if !self.takes_shortcuts() => {
                self.set_frame_top();
                self.start_call(r(at), arguments.into(), Value::Undefined).map(drop)
            }
            Call { at, arguments, counted } => self.call_op(r(at), arguments.into(), counted),
            CallWithReceiver { at, arguments } if self.takes_shortcuts() => self.receiver_call_op(r(at), arguments.into()),
            CallMethod { at, arguments, key } if self.has_shortcuts() => self.method_call_op(r(at), arguments.into(), key),
            SetProperty { to, object, value, key } => self.set_property_op(r(to), r(object), key, r(value)),
            SetElement { to, object, key, value } => self.set_element_op(r(to), [r(object), r(key), r(value)]),
            IterateNext { when, to, slot, target } if self.has_shortcuts() => self.iterate_op(r(to), slot, when, target),
            Stack { ref instruction, height } if self.has_shortcuts() =>
                self.stack_shortcut(instruction, r(self.frame.code.slots) + usize::from(height)),
            _ => {
                self.set_frame_top();
                self.op(op, base).map(drop)
            }
        }
    }

    /// A function without a fast path does not take these shortcuts either.
    #[inline(always)]
    fn has_shortcuts(&self) -> bool {
        self.takes_shortcuts() && self.frame.code.registers as usize <= WINDOW
    }

    /// Returns the code of a script function.
    #[inline(always)]
    pub(in crate::machine) fn ops_of(&self, id: HeapId) -> Option<&'p Ops> {
        let (node, code) = (self.heap.nodes.get_inline(id), self.code);
        (node.class == Class::Closure).then(|| code.links.ops.get(node.word as usize))?
    }
}
