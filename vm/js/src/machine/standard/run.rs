//! The interpreter loop of standard programs.
//!
//! Packages call functions and create objects every few ops, so one `match` dispatches all frequent ops. Those that only
//! read the heap run in place. The others call a method of the machine, after which the loop reloads the current call
//! from `self.frame`. An op whose shortcut does not apply changes nothing, and goes to its general method.

use super::lookup::Reader;
use super::{Completion, Machine, comparison};
use crate::bytecode::Instruction;
use crate::bytecode::ops::{Op, Ops, Register};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::Class;
use crate::machine::arithmetic::{apply, apply_integer, bit_and, bit_or, remainder, remainder_of};
use crate::machine::calls::NATIVE_INSTRUCTIONS;
use crate::machine::comparison::truth;
use crate::machine::fast_path::{Cursor, call_number, execute};
use crate::machine::frames::{Captured, Frame};
use crate::machine::stack::WIDE_WINDOW;
use crate::text::number::to_int32;

macro_rules! site {
    ($machine:ident, $site:ident) => {
        &$machine.frame.code.sites[usize::from($site)]
    };
}

/// Like [`execute`], with the arms of the standard ops that run in place.
#[rustfmt::skip]
macro_rules! execute_standard {
    ($machine:ident, $op:ident, $cursor:ident, $w:ident, $read:ident, { $($arms:tt)* }) => {
        execute!($op, $cursor, $w, $machine.code, {
            GetProperty { to, object, site, .. } => $w.set_some(to, $read.property($cursor.meter, $w[object], site!($machine, site))),
            GetLength { to, object, site, .. } => $w.set_some(to, $read.length($cursor.meter, $w[object], || site!($machine, site))),
            GetPath { to, object, site, count, .. } => {
                let sites = &$machine.frame.code.sites[usize::from(site)..][..usize::from(count)];
                $w.set_some(to, $read.path($cursor.meter, $w[object], sites))
            }
            GetElement { to, object, key } => match $w[object] {
                Value::Node(id) => $w.set_some(to, $read.element($cursor.meter, id, $w[key])),
                other => $w.set_some(to, Reader::character(other, $w[key])),
            },
            GetCapture { to, capture, .. } => match $machine.frame.captured {
                Captured::Node(id) => $w.set_some(to, $read.capture(id, capture.into())),
                _ => false,
            },
            GetCell { to, slot, .. } => match $w[slot] {
                Value::Variable(id) => $w.set_some(to, $read.variable(id)),
                value => $w.set_declared(to, value),
            },
            GetModule { to, index } => $w.set_some(to, $read.module(index)),
            GetGlobal { to, site, .. } => $w.set_some(to, $read.global(site!($machine, site))),
            TypeOf { to, from } => $w.set(to, comparison::type_name($w[from])),
            Not { to, from } => $w.set_known(to, usual_truth($w[from]), false),
            Compare(how, to, a, b) => $w.set_known(to, comparison::compare(how, $w[a], $w[b], $machine.state.compares_contents), true),
            EqualConstant(when, to, a, b) => $w.set_known(to, comparison::is_constant($w[a], $machine.code, b), when),
            PropertyEqual { when, to, object, site, constant, .. } =>
                $w.set_known(to, $read.property_is($cursor.meter, $w[object], site!($machine, site), ($machine.code, constant)), when),
            InstanceOf { at, site, .. } =>
                $w.set_known(at, $read.instance_of($cursor.meter, $w[at], $w[at + 1].as_node(), site!($machine, site)), true),
            JumpIf(when, a, to) => $cursor.jump_if(usual_truth($w[a]), when, to),
            JumpEqual(when, how, a, b, to) => $cursor.jump_if(comparison::equal(how, $w[a], $w[b], $machine.state.compares_contents), when, to),
            JumpEqualConstant(when, a, b, to) => $cursor.jump_if(comparison::is_constant($w[a], $machine.code, b), when, to),
            MovePair { to, from, second } => $w.set_declared(to, $w[from]) && $cursor.skip_if($w.set_declared(second.0, $w[second.1])),
            ToNumeric { at, .. } => $w.number(at).is_some() && $cursor.meter.try_add(NATIVE_INSTRUCTIONS as u32),
            Receiver { to } => {
                let (this, new_target) = $machine.state.take_receiver();
                $w.set(to, this) && $w.set(to + 1, new_target)
            }
            ClearSlot { slot } => $w.set(slot, Value::Uninitialised),
            $($arms)*
        })
    };
}

impl<'p> Machine<'p> {
    /// Runs from `call` until the number of frames is back at `floor`. If `waiting` is set, the caller's frame has not
    /// been pushed yet, and is at that instruction offset.
    #[inline(never)]
    #[rustfmt::skip]
    pub(in crate::machine) fn interpret_standard(&mut self, call: &Frame<'p>, waiting: Option<u32>, floor: usize) -> Completion<'p> {
        use Op::*;
        if let Some(counted) = waiting {
            self.frames.push(self.suspended(counted));
        }
        self.set_current(call);
        'call: loop {
            let has_shortcuts = self.has_shortcuts();
            let cursor = &mut Cursor::new(&self.frame.code.ops, self.frame.next, &mut self.meter);
            let mut op = cursor.op();

            // Calls a method that may change the current call or grow the stack.
            macro_rules! leave {
                ($call:expr) => {{
                    self.frame.next = cursor.position();
                    $call?;
                    continue 'call;
                }};
            }

            if has_shortcuts {
                let w = &mut self.stack.window::<WIDE_WINDOW>(self.frame.base as usize);
                let read = Reader { nodes: &self.heap.nodes, memory: self.memory };
                while execute_standard!(self, op, cursor, w, read, {
                    Call { at, arguments, counted } => leave!(self.call_op(self.position(at), arguments.into(), counted)),
                    CallMethod { at, arguments, key, site } =>
                        leave!(self.method_call_op(self.position(at), arguments.into(), key, site!(self, site))),
                    CallWithReceiver { at, arguments } => leave!(self.receiver_call_op(self.position(at), arguments.into())),
                    CallNative { at, arguments, native } => leave!(self.native_call_op(self.position(at), arguments.into(), native)),
                    SetProperty { to, object, value, site, .. } => {
                        let (object, value) = (w[object], w[value]);
                        leave!(self.assign_op(to, object, site!(self, site), value))
                    }
                    SetElement { to, object, key, value } => leave!(self.set_element_op(self.position(to), [object, key, value].map(|it| self.position(it)))),
                    IterateNext { when, to, slot, target } => leave!(self.iterate_op(self.position(to), slot, when, target)),
                    Stack { ref instruction, height } => leave!(self.stack_shortcut(instruction, self.position(self.frame.code.slots + height))),
                    Return { from, counted } => {
                        let result = w[from].by_words();
                        self.frame.next = cursor.position();
                        if self.return_op(result, counted, floor)? {
                            return Ok(result);
                        }
                        continue 'call;
                    }
                }) {
                    op = cursor.op();
                }
            }
            self.frame.next = cursor.position();
            if let Some((result, counted)) = self.general_op(op)?
                && self.return_op(result, counted, floor)?
            {
                return Ok(result);
            }
        }
    }

    /// Returns the stack position of a register of the current call.
    #[inline(always)]
    pub(super) fn position(&self, register: Register) -> usize {
        self.frame.base as usize + usize::from(register)
    }

    /// Ends the current call at instruction offset `counted`. Returns whether the number of frames is back at `floor`.
    #[inline(always)]
    fn return_op(&mut self, result: Value<'p>, counted: u32, floor: usize) -> Result<bool, Trap> {
        if !self.meter.is_within_with(counted) {
            return Err(self.limit_at_branch());
        }
        let to = self.position(0) - 1;
        let caller = self.close(counted);
        self.switch_to(&caller);
        if self.frames.len() == floor {
            self.set_frame_top();
            return Ok(true);
        }
        self.stack[to] = result;
        Ok(false)
    }

    /// Executes an op that the loop has left. For a return, it only computes the result and the instruction offset.
    #[inline(never)]
    fn general_op(&mut self, op: &Op) -> Result<Option<(Value<'p>, u32)>, Trap> {
        use Op::*;
        let base = self.position(0);
        self.set_frame_top();
        match *op {
            Return { counted, .. }
            | ReturnAdd { counted, .. }
            | ReturnSubtract { counted, .. }
            | ReturnMultiply { counted, .. }
            | ReturnProperty { counted, .. } => {
                let result = match self.result_of::<true>(op, base) {
                    Some(result) => result,
                    None => self.other_result_of(op, base)?,
                };
                return Ok(Some((result, counted)));
            }
            Call {
                at,
                arguments,
                counted,
            } if self.takes_shortcuts() => {
                self.call_op(self.position(at), arguments.into(), counted)?;
            }
            CallWithReceiver { at, arguments } if self.takes_shortcuts() => {
                self.receiver_call_op(self.position(at), arguments.into())?;
            }
            Call { at, arguments, .. } => {
                self.start_call(self.position(at), arguments.into(), Value::Undefined)?;
            }
            GetProperty {
                to, object, site, ..
            } if self.has_shortcuts() && self.try_getter_op(to, object, site)? => {}
            Add { to, left, right } => {
                let [to, left, right] = [to, left, right].map(|it| self.position(it));
                self.binary(Instruction::Add, to, left, right)?;
            }
            _ => drop(self.op(op, base)?),
        }
        Ok(None)
    }

    /// Returns whether the current function takes the shortcuts of the loop.
    #[inline(always)]
    pub(in crate::machine) fn has_shortcuts(&self) -> bool {
        self.takes_shortcuts() && self.frame.code.window <= self.window
    }

    /// Returns the code of a script function.
    #[inline(always)]
    pub(in crate::machine) fn ops_of(&self, id: HeapId) -> Option<&'p Ops> {
        let (node, code) = (self.heap.nodes.get_shared(id), self.code);
        let is_function =
            node.class == Class::Closure && (node.word as usize) < code.links.ops.len();
        is_function.then(|| code.ops(node.word))
    }
}

/// Like `truth`, with comparisons for the usual values in place of a poorly predicted jump table.
#[inline(always)]
fn usual_truth(value: Value<'_>) -> Option<bool> {
    #[inline(never)]
    fn other(value: Value<'_>) -> Option<bool> {
        truth(value)
    }
    match value {
        Value::Boolean(boolean) => Some(boolean.get()),
        Value::Undefined => Some(false),
        Value::Node(_) => Some(true),
        _ => other(value),
    }
}
