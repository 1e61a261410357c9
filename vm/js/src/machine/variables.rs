//! Instructions for variables: slots, cells, captures and closures.
//!
//! Reading a variable before its declaration has run throws a `ReferenceError`. Reading a captured value resolves its
//! symbolic addresses for the running instance.

use super::Machine;
use super::frames::Captured;
use super::stack::Window;
use crate::bytecode::ops::Register;
use crate::bytecode::{CaptureSource, Code};
use crate::codes;
use crate::data::value::Value;
use crate::data::{Capture, Data};
use crate::error::Trap;
use crate::heap::{Closure, Heap};
use crate::image::Slot;

impl<'p> Captured<'p> {
    /// Reads a captured variable into a register. Returns false if it is uninitialised or contains symbolic addresses.
    #[inline(always)]
    pub(super) fn get(
        self,
        window: &mut Window<'_, 'p>,
        heap: &Heap<'p>,
        code: &'p Code,
        to: Register,
        capture: u16,
    ) -> bool {
        let at = usize::from(capture);
        match self {
            Captured::Closure(id) => {
                let value = match heap.closure(id).captures.get(at) {
                    Some(Value::Cell(cell)) => *heap.cell(*cell),
                    Some(value) => *value,
                    None => return false,
                };
                match value {
                    Value::Uninitialised => false,
                    Value::Frozen(data) if data.has_symbolic() => false,
                    value => window.set(to, value),
                }
            }
            Captured::Frozen(function) => {
                let data = match function.captures.get(at) {
                    Some(Capture::Value(data)) => data,
                    Some(Capture::Cell(cell)) => match code.cells.get(*cell as usize) {
                        Some(data) => data,
                        None => return false,
                    },
                    None => return false,
                };
                !data.has_symbolic() && window.set(to, Value::of(data))
            }
            Captured::Node(_) | Captured::Nothing => false,
        }
    }
}

/// Reads a slot, which holds a cell or a value, into a register. Returns false if it is uninitialised.
#[inline(always)]
pub(super) fn get_cell<'p>(
    window: &mut Window<'_, 'p>,
    heap: &Heap<'p>,
    to: Register,
    slot: Register,
) -> bool {
    match window[slot] {
        Value::Cell(cell) => window.set_declared(to, *heap.cell(cell)),
        value => window.set_declared(to, value),
    }
}

impl<'p> Machine<'p> {
    #[inline]
    pub(super) fn slot(&self, slot: u16) -> Value<'p> {
        self.stack[self.frame.base as usize + usize::from(slot)]
    }

    #[inline]
    pub(super) fn set_slot(&mut self, slot: u16, value: Value<'p>) {
        let at = self.frame.base as usize + usize::from(slot);
        self.stack[at] = value;
    }

    pub(super) fn get_slot_checked(&mut self, to: usize, slot: u16, name: u32) -> Result<(), Trap> {
        let from = self.frame.base as usize + usize::from(slot);
        if matches!(self.stack[from], Value::Uninitialised) {
            return Err(self.not_initialised(name));
        }
        self.stack[to] = self.stack[from];
        Ok(())
    }

    pub(super) fn set_slot_checked(
        &mut self,
        slot: u16,
        name: u32,
        value: Value<'p>,
    ) -> Result<(), Trap> {
        if matches!(self.slot(slot), Value::Uninitialised) {
            return Err(self.not_initialised(name));
        }
        self.set_slot(slot, value);
        Ok(())
    }

    /// Returns the value of a shared variable, or `None` if `variable` is a plain value.
    #[inline]
    fn shared_value(&self, variable: Value<'p>) -> Option<Value<'p>> {
        match variable {
            Value::Cell(id) => Some(*self.heap.cell(id)),
            Value::Variable(id) => Some(self.field(id, 0)),
            _ => None,
        }
    }

    /// Sets a shared variable. Returns false if `variable` is a plain value.
    #[inline]
    fn set_shared(&mut self, variable: Value<'p>, value: Value<'p>) -> bool {
        match variable {
            Value::Cell(id) => self.heap.set_cell(id, value),
            Value::Variable(id) => self.set_field(id, 0, value),
            _ => return false,
        }
        true
    }

    pub(super) fn make_cell(&mut self, slot: u16, value: Value<'p>) -> Result<(), Trap> {
        let cell = if self.is_standard() {
            Value::Variable(self.new_variable(value)?)
        } else {
            self.charge(16)?;
            Value::Cell(self.heap.add_cell(value))
        };
        self.set_slot(slot, cell);
        Ok(())
    }

    pub(super) fn renew_cell(&mut self, slot: u16) -> Result<(), Trap> {
        let variable = self.slot(slot);
        self.make_cell(slot, self.shared_value(variable).unwrap_or(variable))
    }

    /// Reads a slot, which holds a cell or a value, into stack position `to`.
    #[inline]
    pub(super) fn get_cell(&mut self, to: usize, slot: u16, name: u32) -> Result<(), Trap> {
        match self.shared_value(self.slot(slot)) {
            None => return self.get_slot_checked(to, slot, name),
            Some(Value::Uninitialised) => return Err(self.not_initialised(name)),
            Some(value) => self.stack[to] = value,
        }
        Ok(())
    }

    pub(super) fn set_cell(&mut self, slot: u16, name: u32, value: Value<'p>) -> Result<(), Trap> {
        let variable = self.slot(slot);
        match self.shared_value(variable) {
            None => return self.set_slot_checked(slot, name, value),
            Some(Value::Uninitialised) => return Err(self.not_initialised(name)),
            Some(_) => self.set_shared(variable, value),
        };
        Ok(())
    }

    pub(super) fn init_cell(&mut self, slot: u16, value: Value<'p>) -> Result<(), Trap> {
        if self.set_shared(self.slot(slot), value) {
            Ok(())
        } else {
            self.make_cell(slot, value)
        }
    }

    /// Slow path for reading a captured variable.
    pub(super) fn get_capture(&mut self, to: usize, capture: u16, name: u32) -> Result<(), Trap> {
        let value = match self.raw_capture(usize::from(capture)) {
            Value::Cell(cell) => *self.heap.cell(cell),
            Value::Variable(id) => self.field(id, 0),
            Value::Uninitialised => return Err(self.not_initialised(name)),
            Value::Frozen(data) => self.resolved(data)?,
            value => value,
        };
        if matches!(value, Value::Uninitialised) {
            return Err(self.not_initialised(name));
        }
        self.stack[to] = value;
        Ok(())
    }

    /// Converts a constant of the program to a value, resolving its symbolic addresses.
    pub fn resolved(&mut self, data: &'p Data) -> Result<Value<'p>, Trap> {
        if !data.shape().has_symbolic {
            return Ok(Value::of(data));
        }
        self.spend(u64::from(data.shape().byte_count) / 8)?;
        let host = self.host;
        let resolve = |symbolic| host.resolve(symbolic).unwrap_or(Data::Symbolic(symbolic));
        data.resolve_symbolic(&resolve)
            .map(|data| self.value(data))
            .map_err(|error| Trap::fatal(codes::LIMIT_VALUE_DEPTH, error.to_string()))
    }

    pub(super) fn set_capture(
        &mut self,
        capture: u16,
        name: u32,
        value: Value<'p>,
    ) -> Result<(), Trap> {
        let variable = self.raw_capture(usize::from(capture));
        let Some(old) = self.shared_value(variable) else {
            let name = &self.code.keys[name as usize];
            let message = format!(
                "`{name}` was captured from the build stage and cannot be assigned; keep it in state"
            );
            return Err(Trap::fatal(codes::CAPTURE_ASSIGNED, message));
        };
        if matches!(old, Value::Uninitialised) {
            return Err(self.not_initialised(name));
        }
        self.set_shared(variable, value);
        Ok(())
    }

    pub(super) fn make_closure(&mut self, index: u32) -> Result<Value<'p>, Trap> {
        let code = self.code;
        let function = &code.functions[index as usize];
        self.charge(32 + function.captures.len() * 16)?;
        if self.is_standard() {
            let mut captures = self.heap.nodes.spare_slots();
            captures.reserve_exact(function.captures.len());
            captures.extend(function.captures.iter().map(|it| self.captured_slot(it)));
            return self.new_closure(index, captures);
        }
        let captures = function.captures.iter().map(|source| match source {
            CaptureSource::Slot(slot) => self.slot(*slot),
            CaptureSource::Capture(capture) => self.raw_capture(usize::from(*capture)),
        });
        let captures = captures.collect();
        Ok(Value::Closure(self.heap.add_closure(Closure {
            ops: code.ops(index),
            captures,
        })))
    }

    /// Returns what a new closure of a standard program stores for one of its captures.
    #[inline(always)]
    fn captured_slot(&self, source: &CaptureSource) -> Slot {
        match *source {
            CaptureSource::Slot(slot) => Slot::from_inline(self.slot(slot)),
            CaptureSource::Capture(capture) => Slot::from_inline(self.raw_capture(capture.into())),
        }
    }

    /// Returns a captured variable as it is stored, which for a mutable variable is its cell rather than its value.
    fn raw_capture(&self, at: usize) -> Value<'p> {
        match self.frame.captured {
            Captured::Closure(id) => self
                .heap
                .closure(id)
                .captures
                .get(at)
                .cloned()
                .unwrap_or(Value::Undefined),
            Captured::Frozen(function) => match function.captures.get(at) {
                Some(Capture::Value(data)) => Value::of(data),
                Some(Capture::Cell(cell)) => {
                    let cell = self.code.cells.get(*cell as usize);
                    cell.map_or(Value::Uninitialised, Value::of)
                }
                None => Value::Undefined,
            },
            Captured::Node(id) => self.field(id, at),
            Captured::Nothing => Value::Undefined,
        }
    }

    #[cold]
    fn not_initialised(&mut self, name: u32) -> Trap {
        let code = self.code;
        self.uninitialised(&code.keys[name as usize])
    }
}
