//! The function interpreter, which runs a script function to completion.
//!
//! The build stage uses it for a script's top level, and a turn for predicates, updaters and other functions. All work
//! is metered, so every call terminates. Script calls do not use the native stack. After a trap the interpreter remains
//! usable, with its heap unchanged.

mod arithmetic;
mod budget;
mod calls;
mod comparison;
mod conversion;
mod dispatch;
mod errors;
mod fast_path;
mod frames;
pub mod freeze;
pub mod host;
mod long_texts;
pub mod memory;
mod meter;
pub mod natives;
mod patterns;
mod restricted;
mod run;
mod scans;
mod stack;
pub mod standard;
mod variables;

use std::cell::Cell;

use crate::bytecode::Code;
use crate::codes;
use crate::data::value::Value;
use crate::data::{Data, PropertyTable};
use crate::error::Trap;
use crate::heap::{Heap, HeapObject};
use crate::limits::{Limit, Limits};
use crate::semantics::Semantics;
use crate::text::Text;
use host::Host;
use memory::{Buffers, Memory};
use natives::Natives;

pub use crate::data::value::{same_value_zero, strict_equal};
pub use arithmetic::power;
pub(crate) use calls::Callback;
pub use conversion::{Preferred, is_truthy};
pub(crate) use frames::Calls;

/// The resources that an interpreter has used.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Used {
    /// Instructions, including the work of built-ins.
    pub instructions: u64,
    /// Bytes allocated.
    pub allocated_bytes: u64,
    /// Regular expression steps.
    pub regex_steps: u64,
}

/// The function interpreter.
pub struct Machine<'p> {
    /// The program's compiled functions.
    pub code: &'p Code,
    natives: &'static Natives,
    /// The embedder.
    pub host: &'p dyn Host<'p>,
    /// The resource limits.
    pub limits: &'p Limits,
    /// The semantics version, which selects the wording of errors.
    pub semantics: Semantics,
    /// The arena that values borrow from.
    memory: &'p Memory,
    /// The box that the reusable buffers came in, kept so that returning them to `memory` needs no allocation.
    buffers: Option<Box<Buffers>>,
    /// The mutable values.
    pub heap: Heap<'p>,
    meter: meter::Meter,
    /// The steps that [`Machine::scan`] has counted.
    scanned: Cell<u64>,
    allocated_bytes: u64,
    regex_steps: u64,
    /// The part of the turn's resources that no longer counts towards the limits.
    earlier: budget::Earlier,
    /// The registers and operands of all active calls.
    stack: stack::Stack<'p>,
    /// The number of registers up to which a function of a standard program takes the fast path.
    window: u32,
    /// The greatest stack height so far. Only growth beyond it counts against the memory limit.
    stack_peak: usize,
    /// The suspended calls, outermost first.
    frames: Vec<frames::Frame<'p>>,
    /// The current call.
    frame: frames::Position<'p>,
    /// The active `try` blocks of all calls.
    handlers: Vec<frames::Handler>,
    /// The depth of nested calls that use the native stack.
    native_depth: u32,
    /// The source range to report for errors while captures are being frozen, when there is no call stack.
    pub focus: Option<crate::source::Span>,
    /// The `lastIndex` of frozen regular expressions during one call.
    last_indices: patterns::LastIndices<'p>,
    /// Working memory for regular expression searches.
    scratch: crate::regex::Scratch,
    /// The captured variables of frozen functions.
    pub(crate) cells: crate::machine::freeze::CapturedCells<'p>,
    /// The value in flight between a `throw` and its handler.
    thrown: Value<'p>,
    /// The state that only standard programs use.
    pub state: standard::State<'p>,
}

impl<'p> Machine<'p> {
    /// Creates an interpreter with the given built-ins. `Machine::new` passes all of them.
    #[inline]
    pub fn with(
        natives: &'static Natives,
        code: &'p Code,
        host: &'p dyn Host<'p>,
        limits: &'p Limits,
        memory: &'p Memory,
        semantics: Semantics,
    ) -> Machine<'p> {
        let mut buffers = memory.take_buffers();
        // Most turns find buffers, and should not pay for creating and dropping empty ones.
        let mut unallocated;
        let reused = match buffers.as_deref_mut() {
            Some(buffers) => buffers,
            None => {
                unallocated = Buffers::default();
                &mut unallocated
            }
        };
        let nodes = code
            .base()
            .map_or_else(Default::default, crate::image::Nodes::of_base);
        Machine {
            natives,
            code,
            host,
            limits,
            semantics,
            memory,
            heap: Heap::reusing(&mut reused.heap, nodes),
            meter: meter::Meter::new(limits, semantics),
            scanned: Cell::new(0),
            allocated_bytes: 0,
            regex_steps: 0,
            earlier: budget::Earlier::default(),
            stack: std::mem::take(&mut reused.calls.stack),
            window: if semantics.has_wide_fast_path() {
                stack::WIDE_WINDOW
            } else {
                stack::WINDOW
            } as u32,
            stack_peak: 0,
            frames: std::mem::take(&mut reused.calls.frames),
            frame: frames::Position::OUTSIDE,
            handlers: Vec::new(),
            native_depth: 0,
            focus: None,
            last_indices: patterns::LastIndices::default(),
            scratch: std::mem::take(&mut reused.scratch),
            cells: crate::machine::freeze::CapturedCells::default(),
            thrown: Value::Undefined,
            state: standard::State::new(),
            buffers,
        }
    }

    /// Counts instructions against the turn's limit. Traps if the limit is exceeded.
    #[inline]
    pub fn spend(&mut self, instructions: u64) -> Result<(), Trap> {
        if self.meter.add(instructions) {
            Ok(())
        } else {
            Err(self.out_of_instructions())
        }
    }

    #[cold]
    fn out_of_instructions(&self) -> Trap {
        let mut limits = self.limits.clone();
        if !self.meter.is_within_with(self.frame.counted()) && self.meter.limit < i64::MAX {
            limits.turn_instructions = self.meter.limit.unsigned_abs();
        }
        let message = Limit::TurnInstructions.message_for(&limits, self.semantics);
        Trap::fatal(codes::LIMIT_INSTRUCTIONS, message)
    }

    /// Counts bytes against the turn's memory limit before they are allocated. Traps if the limit is exceeded.
    #[inline]
    pub fn charge(&mut self, bytes: usize) -> Result<(), Trap> {
        self.allocated_bytes = self.allocated_bytes.saturating_add(bytes as u64);
        if self.allocated_bytes > self.limits.turn_allocated_bytes {
            return Err(self.limit_exceeded(codes::LIMIT_MEMORY, Limit::TurnAllocatedBytes));
        }
        Ok(())
    }

    /// Counts instructions and bytes only if both stay within their limits, and returns whether they do.
    #[inline]
    fn try_pay(&mut self, instructions: usize, bytes: usize) -> bool {
        let allocated_bytes = self.allocated_bytes.saturating_add(bytes as u64);
        let fits = allocated_bytes <= self.limits.turn_allocated_bytes
            && u32::try_from(instructions).is_ok_and(|count| self.meter.try_add(count));
        if fits {
            self.allocated_bytes = allocated_bytes;
        }
        fits
    }

    /// Charges instructions for scanning a string. Short strings cost nothing extra.
    #[inline]
    pub fn spend_on_units(&mut self, units: usize) -> Result<(), Trap> {
        if units < 64 {
            return Ok(());
        }
        self.spend(units as u64 / 32)
    }

    /// Allocates an array and charges for it.
    pub fn new_array(&mut self, items: Vec<Value<'p>>) -> Result<Value<'p>, Trap> {
        if self.is_standard() {
            return self.standard_array(items);
        }
        self.charge(32 + items.len() * 16)?;
        Ok(Value::Array(self.heap.add_array(items)))
    }

    /// Allocates a plain object and charges for it.
    pub fn new_object(&mut self, properties: PropertyTable<Value<'p>>) -> Result<Value<'p>, Trap> {
        if self.is_standard() {
            return self.standard_object(&properties);
        }
        self.charge(64 + properties.len() * 40)?;
        Ok(Value::Object(
            self.heap.add_object(HeapObject::plain(properties)),
        ))
    }

    /// Allocates a string and charges for it.
    pub fn new_text(&mut self, text: impl Into<Text>) -> Result<Value<'p>, Trap> {
        let text = text.into();
        self.charge(32 + text.byte_size())?;
        Ok(self.text(text))
    }

    /// Stores a string for the lifetime of the interpreter, without charging for it.
    pub(crate) fn keep_text(&self, text: Text) -> &'p Text {
        self.memory.keep_text(text)
    }

    /// Returns a string value without counting its memory. For strings already counted or not created by the script.
    #[inline]
    pub fn text(&self, text: impl Into<Text>) -> Value<'p> {
        Value::Text(self.memory.keep_text(text.into()))
    }

    /// Converts data to a value.
    #[inline]
    pub fn value(&self, data: Data) -> Value<'p> {
        match data {
            Data::Undefined => Value::Undefined,
            Data::Null => Value::Null,
            Data::Boolean(boolean) => Value::boolean(boolean),
            Data::Number(number) => Value::number(number),
            Data::Text(text) => self.text(text),
            compound => Value::Frozen(self.memory.keep(compound)),
        }
    }

    /// Returns a trap that throws a value.
    pub fn throw(&mut self, value: Value<'p>) -> Trap {
        match self.adopt(value) {
            Ok(value) => self.thrown = value,
            Err(trap) => return trap,
        }
        Trap::thrown()
    }
}

impl Drop for Machine<'_> {
    fn drop(&mut self) {
        let calls = Calls::emptied(&mut self.stack, &mut self.frames);
        let is_unallocated =
            calls.is_unallocated() && self.heap.is_unallocated() && self.scratch.is_unallocated();
        if self.buffers.is_none() && is_unallocated {
            return;
        }
        let mut buffers = self.buffers.take().unwrap_or_default();
        self.heap.release(&mut buffers.heap);
        if !self.scratch.is_unallocated() {
            buffers.scratch = std::mem::take(&mut self.scratch).unpaid();
        }
        buffers.calls = calls;
        self.memory.give_back(buffers);
    }
}
