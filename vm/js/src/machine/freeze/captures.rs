//! Converts closures and their captured variables to immutable program data at the end of the build stage.
//!
//! Captured variables and objects become entries (*cells*) in a table of the program, so functions can be mutually
//! recursive and share captures. A function that assigns to a captured variable is rejected.

use std::collections::{BTreeMap, BTreeSet};

use smallvec::SmallVec;

use super::{Freezing, Purpose};
use crate::bytecode::{CaptureSource, Instruction};
use crate::codes;
use crate::data::value::{CellId, ClosureId, Value};
use crate::data::{Capture, Data, FunctionIndex};
use crate::error::Trap;
use crate::machine::Machine;
use crate::source::Span;
use crate::source::diagnostic::Diagnostic;
use crate::stored::messages::revised;

/// The cell table under construction. It is allocated only if a closure is frozen.
#[derive(Debug, Default)]
pub(crate) struct CapturedCells<'p>(Option<Box<Table<'p>>>);

#[derive(Debug, Default)]
struct Table<'p> {
    /// The index of each cell, by the kind and heap index of the captured variable, array, object or closure.
    indices: BTreeMap<(u8, u64), u32>,
    cells: Vec<Data>,
    /// Cells whose value has not been frozen yet.
    pending: Vec<(u32, Value<'p>, Option<Span>)>,
    /// Functions whose assignments have been checked.
    checked: BTreeSet<FunctionIndex>,
}

impl<'p> CapturedCells<'p> {
    fn table(&mut self) -> &mut Table<'p> {
        self.0.get_or_insert_default()
    }

    fn next_pending(&mut self) -> Option<(u32, Value<'p>, Option<Span>)> {
        self.0.as_mut()?.pending.pop()
    }
}

impl<'p> Machine<'p> {
    /// Takes the cells that frozen functions refer to, for `Code::cells`.
    pub fn take_cells(&mut self) -> Vec<Data> {
        std::mem::take(self.cells.table()).cells
    }

    /// Converts a closure to a frozen function.
    pub(super) fn freeze_closure(&mut self, id: ClosureId) -> Result<Data, Trap> {
        self.spend(1)?;
        self.charge(64)?;
        let closure = self.heap.closure(id);
        let (function, captures) = (closure.function(), closure.captures.to_vec());
        self.check_assignments(function)?;
        let mut frozen = Vec::with_capacity(captures.len());
        for (at, value) in captures.into_iter().enumerate() {
            let focus = self.first_read(function, at as u16);
            frozen.push(self.freeze_capture(value, focus)?);
        }
        let captures = frozen;
        Data::function(function, captures).map_err(|_| self.too_deep())
    }

    fn freeze_capture(&mut self, value: Value<'p>, focus: Option<Span>) -> Result<Capture, Trap> {
        let identity = match &value {
            Value::Cell(id) => (0, id.0),
            Value::Array(id) => (1, id.0),
            Value::Object(id) => (2, id.0),
            Value::Closure(id) => (3, id.0),
            other => return self.freeze_at(other, focus).map(Capture::Value),
        };
        let table = self.cells.table();
        if let Some(index) = table.indices.get(&identity) {
            return Ok(Capture::Cell(*index));
        }
        let index = table.cells.len() as u32;
        table.indices.insert(identity, index);
        table.cells.push(Data::Undefined);
        table.pending.push((index, value, focus));
        Ok(Capture::Cell(index))
    }

    /// Freezes a captured value. Errors point at `focus`, the expression that reads it.
    fn freeze_at(&mut self, value: &Value<'p>, focus: Option<Span>) -> Result<Data, Trap> {
        let mut freezing = Freezing {
            purpose: Purpose::Capture,
            path: SmallVec::new(),
            bytes: 0,
        };
        self.focus = focus;
        let frozen = self.freeze_part(value, &mut freezing);
        self.focus = None;
        frozen
    }

    /// Returns the span at which a function, or one nested in it, first reads a captured variable.
    pub fn first_read(&self, function: FunctionIndex, capture: u16) -> Option<Span> {
        let mut open = vec![(function, capture)];
        while let Some((index, capture)) = open.pop() {
            let function = self.code.function(index);
            for (at, instruction) in function.instructions.iter().enumerate() {
                match instruction {
                    Instruction::GetCapture { capture: read, .. } if *read == capture => {
                        return Some(function.span_of(at as u32));
                    }
                    Instruction::Closure(inner) => {
                        let inner = FunctionIndex(*inner);
                        let sources = &self.code.function(inner).captures;
                        let found = sources
                            .iter()
                            .position(|source| *source == CaptureSource::Capture(capture));
                        open.extend(found.map(|at| (inner, at as u16)));
                    }
                    _ => {}
                }
            }
        }
        None
    }

    /// Freezes the values of pending cells, which may add further cells.
    pub(super) fn freeze_pending_cells(&mut self) -> Result<(), Trap> {
        while let Some((index, value, focus)) = self.cells.next_pending() {
            let value = match value {
                Value::Cell(id) => self.cell_value(id),
                value => value,
            };
            let data = self.freeze_at(&value, focus)?;
            self.check_shape(&data)?;
            self.cells.table().cells[index as usize] = data;
        }
        Ok(())
    }

    /// Returns the final value of a captured variable, or `undefined` if its declaration never ran.
    fn cell_value(&self, id: CellId) -> Value<'p> {
        match self.heap.cell(id) {
            Value::Uninitialised => Value::Undefined,
            value => *value,
        }
    }

    /// Rejects a function that will run in turns if it, or a function nested in it, assigns to a variable it captured.
    pub fn check_assignments(&mut self, function: FunctionIndex) -> Result<(), Trap> {
        if !self.cells.table().checked.insert(function) {
            return Ok(());
        }
        let captures: BTreeSet<u16> =
            (0..self.code.function(function).captures.len() as u16).collect();
        let mut open = vec![(function, captures)];
        while let Some((index, outer)) = open.pop() {
            let function = self.code.function(index);
            if let Some((_, span)) = function
                .assigned_captures
                .iter()
                .find(|(capture, _)| outer.contains(capture))
            {
                let message = revised!(
                    self.semantics,
                    capture_assigned(),
                    "a run-time function assigns to a variable captured from the build stage"
                );
                let diagnostic = Diagnostic::error(codes::CAPTURE_ASSIGNED, *span, message)
                    .with_note("captured variables keep the values that they had at deployment")
                    .with_hint("store changing values in state: `withState(() => …, handle => …)`");
                return Err(Trap::rejected(diagnostic));
            }
            for instruction in &function.instructions {
                let Instruction::Closure(inner) = instruction else {
                    continue;
                };
                let inner = FunctionIndex(*inner);
                let sources = self.code.function(inner).captures.iter().enumerate();
                let from_outside = sources.filter_map(|(at, source)| match source {
                    CaptureSource::Capture(capture) if outer.contains(capture) => Some(at as u16),
                    _ => None,
                });
                let from_outside: BTreeSet<u16> = from_outside.collect();
                if !from_outside.is_empty() {
                    open.push((inner, from_outside));
                }
            }
        }
        Ok(())
    }
}
