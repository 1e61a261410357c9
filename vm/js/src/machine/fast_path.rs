//! The interpreter's fast path, which handles frequent ops with their usual operands: numbers, strings and existing
//! properties.
//!
//! Restricted programs run it here, and the loop of standard programs includes its arms for numbers and registers.
//!
//! It never fails or makes calls. If it cannot handle an op, it changes nothing and returns the op to the loop. Its
//! state stays in CPU registers only while no function that is not inlined receives a reference to a part of it.

use super::Machine;
use super::arithmetic::{apply, apply_integer, bit_and, bit_or, remainder, remainder_of};
use super::calls::NATIVE_INSTRUCTIONS;
use super::comparison::{is_constant, truth};
use super::frames::{Captured, Frame};
use super::meter::Meter;
use super::restricted::iteration::next_item;
use super::restricted::properties::{get_element, get_path, get_property, property_is_constant};
use super::stack::{WINDOW, Window};
use super::variables::get_cell;
use crate::bytecode::Code;
use crate::bytecode::ops::{Op, Ops, Register, Target};
use crate::data::value::Value;
use crate::heap::Heap;
use crate::text::number::to_int32;

/// The data that ops read besides their registers.
struct FastPath<'m, 'p> {
    code: &'p Code,
    function: &'p Ops,
    captured: Captured<'p>,
    heap: &'m mut Heap<'p>,
}

/// The position in a call, and the instruction meter.
pub(super) struct Cursor<'m, 'p> {
    ops: &'p [Op],
    next: usize,
    pub(super) meter: &'m mut Meter,
}

impl<'p> Machine<'p> {
    /// Returns false if a test has disabled the shortcuts. In a release build, it is the constant `true`.
    #[inline(always)]
    pub(super) fn takes_shortcuts(&self) -> bool {
        !(cfg!(debug_assertions) && self.code.links.has_no_shortcuts)
    }

    /// Runs the fast path of a restricted program, and returns the first op that it cannot handle.
    #[inline(always)]
    pub(super) fn run_fast(&mut self, call: &mut Frame<'p>) -> &'p Op {
        let takes_shortcuts = self.takes_shortcuts();
        let mut fast = FastPath {
            code: self.code,
            function: call.code,
            captured: call.captured,
            heap: &mut self.heap,
        };
        let mut cursor = Cursor::new(&call.code.ops, call.next, &mut self.meter);
        let mut op = cursor.op();
        if takes_shortcuts && call.code.registers as usize <= WINDOW {
            let mut window = self.stack.window(call.base as usize);
            while fast.execute(op, &mut cursor, &mut window) {
                op = cursor.op();
            }
        }
        call.next = cursor.position();
        op
    }
}

/// Executes an op with the given arms, or with those that both object models share. Evaluates to false if it needs the
/// slow path. Unlike a function for the shared ops, this yields one `match`, and so one indirect jump for each op.
#[rustfmt::skip]
macro_rules! execute {
    ($op:ident, $cursor:ident, $w:ident, $code:expr, { $($arms:tt)* }) => {
        match *$op {
            $($arms)*
            Jump(to) => $cursor.jump(to, true),
            JumpIfNullish(when, a, to) => $cursor.jump(to, $w[a].is_nullish() == when),
            JumpIfDefined(a, to) => $cursor.jump(to, !$w[a].is_undefined()),
            JumpLess(when, _, a, b, to) => $cursor.jump_if($w.less(a, b), when, to),
            JumpLessOrEqual(when, _, a, b, to) => $cursor.jump_if($w.up_to(a, b), when, to),
            JumpLessInteger(when, a, b, to) => $cursor.jump_if($w.less_than(a, b), when, to),
            JumpLessOrEqualInteger(when, a, b, to) => $cursor.jump_if($w.at_most(a, b), when, to),
            JumpGreaterInteger(when, a, b, to) => $cursor.jump_if($w.more_than(a, b), when, to),
            JumpGreaterOrEqualInteger(when, a, b, to) => $cursor.jump_if($w.at_least(a, b), when, to),
            JumpEqualInteger(when, a, b, to) => $cursor.jump_if($w.is(a, b), when, to),
            Null { to } => $w.set(to, Value::Null),
            Boolean { to, value } => $w.set_boolean(to, value),
            Integer { to, number } => $w.set_number(to, f64::from(number)),
            Add { to, left, right } => $w.calculate(to, left, right, |a, b| a + b),
            Subtract { to, left, right } => $w.calculate(to, left, right, |a, b| a - b),
            Multiply { to, left, right } => $w.calculate(to, left, right, |a, b| a * b),
            Divide { to, left, right } => $w.calculate(to, left, right, |a, b| a / b),
            Remainder { to, left, right } => $w.calculate(to, left, right, remainder),
            BitAnd { to, left, right } => $w.calculate(to, left, right, bit_and),
            BitOr { to, left, right } => $w.calculate(to, left, right, bit_or),
            Arithmetic(operator, to, a, b) => $w.calculate(to, a, b, |a, b| apply(operator, a, b)),
            AddInteger { to, left, number } => $w.change(to, left, |a| a + f64::from(number)),
            SubtractInteger { to, left, number } => $w.change(to, left, |a| a - f64::from(number)),
            MultiplyInteger { to, left, number } => $w.change(to, left, |a| a * f64::from(number)),
            DivideInteger { to, left, number } => $w.change(to, left, |a| a / f64::from(number)),
            RemainderInteger { to, left, number } => $w.change(to, left, |a| remainder_of(a, number)),
            BitAndInteger { to, left, number } => $w.change(to, left, |a| f64::from(to_int32(a) & number)),
            BitOrInteger { to, left, number } => $w.change(to, left, |a| f64::from(to_int32(a) | number)),
            ArithmeticInteger(operator, to, a, b) => $w.change(to, a, |a| apply_integer(operator, a, b)),
            Increment { to, from } => $w.change(to, from, |a| a + 1.0),
            Decrement { to, from } => $w.change(to, from, |a| a - 1.0),
            CompareInteger(comparison, to, a, b) => $w.compare_number(comparison, to, a, b),
            // The test keeps the compiler from merging the two words of a value; see `Value::by_words`.
            Move { to, from } => $w.set_declared(to, $w[from]),
            Undefined { to } => $w.set(to, Value::Undefined),
            Constant { to, constant } => $w.set(to, $code.constant(constant)),
            GetChecked { to, slot, .. } => $w.set_declared(to, $w[slot]),
            CallNumber { at, native } => call_number($cursor, $w, $code, at, native),
            _ => false,
        }
    };
}

pub(super) use execute;

impl<'p> FastPath<'_, 'p> {
    #[inline(always)]
    #[rustfmt::skip]
    fn execute(&mut self, op: &Op, cursor: &mut Cursor<'_, 'p>, w: &mut Window<'_, 'p>) -> bool {
        use Op::*;
        let (code, heap) = (self.code, &mut *self.heap);
        execute!(op, cursor, w, code, {
            JumpIf(when, a, to) => cursor.jump_if(truth(w[a]), when, to),
            Not { to, from } => w.set_known(to, truth(w[from]), false),
            JumpEqualConstant(when, a, b, to) => cursor.jump_if(is_constant(w[a], code, b), when, to),
            JumpEqual(when, _, a, b, to) => cursor.jump_if(w.equal(a, b), when, to),
            // Taking an item advances the iterator, so the limit is checked first.
            IterateNext { when, to, slot, target } if cursor.meter.allows_jump(target) || cursor.meter.keeps_declined_effects =>
                cursor.jump_if(next_item(w, heap, to, slot), when, target),
            Compare(comparison, to, a, b) => w.compare(comparison, to, a, b),
            EqualConstant(when, to, a, b) => w.set_known(to, is_constant(w[a], code, b), when),
            PropertyEqual { when, to, object, key, constant, .. } =>
                w.set_known(to, property_is_constant(w[object], code, key, constant), when),
            GetProperty { to, object, key, .. } => get_property(w, heap, code, to, object, key),
            GetPath { to, object, path, .. } => get_path(w, heap, code, &self.function.paths[path as usize], (to, object)),
            GetElement { to, object, key } => get_element(w, heap, to, object, key),
            GetCapture { to, capture, .. } => self.captured.get(w, heap, code, to, capture),
            GetCell { to, slot, .. } => get_cell(w, heap, to, slot),
        })
    }
}

/// Fast path for a built-in such as `Math.floor` that maps one number to another.
#[inline(always)]
pub(super) fn call_number<const SIZE: usize>(
    cursor: &mut Cursor<'_, '_>,
    window: &mut Window<'_, '_, SIZE>,
    code: &Code,
    at: Register,
    native: u32,
) -> bool {
    let (Some(function), Some(number)) = (code.links.numeric[native as usize], window.number(at))
    else {
        return false;
    };
    if cursor.meter.try_add(NATIVE_INSTRUCTIONS as u32) {
        return window.set_number(at, function(number));
    }
    if cursor.meter.keeps_declined_effects {
        cursor.meter.add(NATIVE_INSTRUCTIONS);
    }
    false
}

impl<'m, 'p> Cursor<'m, 'p> {
    #[inline(always)]
    pub(super) fn new(ops: &'p [Op], next: u32, meter: &'m mut Meter) -> Cursor<'m, 'p> {
        let next = next as usize;
        Cursor { ops, next, meter }
    }

    /// Returns the index of the next op.
    #[inline(always)]
    pub(super) fn position(&self) -> u32 {
        self.next as u32
    }

    #[inline(always)]
    pub(super) fn op(&mut self) -> &'p Op {
        let op = self.ops.get(self.next);
        self.next += 1;
        op.expect("every function ends with a return")
    }

    /// Skips the next op if the current one has done its work too.
    #[inline(always)]
    pub(super) fn skip_if(&mut self, is_done: bool) -> bool {
        self.next += usize::from(is_done);
        true
    }

    /// Jumps if the condition holds. Returns false if the jump would exceed the instruction limit.
    #[inline(always)]
    pub(super) fn jump(&mut self, target: Target, condition: bool) -> bool {
        if condition {
            if !self.meter.jump(target) {
                self.meter.undo(target);
                return false;
            }
            self.next = target.op as usize;
        }
        true
    }

    /// Jumps if `condition` equals `wanted`. Returns false if it is `None` or the instruction limit would be exceeded.
    #[inline(always)]
    pub(super) fn jump_if(
        &mut self,
        condition: Option<bool>,
        wanted: bool,
        target: Target,
    ) -> bool {
        match condition {
            Some(condition) => self.jump(target, condition == wanted),
            None => false,
        }
    }
}
