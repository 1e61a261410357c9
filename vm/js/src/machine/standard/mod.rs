//! The object model of standard JavaScript, which programs of format 4 use.
//!
//! The interpreter loop, frames, meter and arithmetic are the same for all programs. In a standard program every object
//! is a [`HeapNode`], and the steps that involve objects come here. Functions are named after the operations of ECMAScript.

mod abandonment;
mod arrays;
mod assignment;
mod bigints;
mod bugs;
mod calls;
pub(super) mod comparison;
mod contents;
mod conversion;
mod coroutines;
mod data;
mod deployment;
mod errors;
mod functions;
mod instances;
mod instructions;
mod iteration;
mod lookup;
mod observing;
mod operations;
mod private;
mod promises;
mod properties;
mod proxies;
mod reviving;
mod run;
mod search;
mod tagging;
mod watch;

use std::collections::{BTreeSet, VecDeque};

use super::Machine;
use crate::data::Data;
use crate::data::value::{HeapId, Value};
use crate::error::{CallSites, Trap, TrapKind};
use crate::image::{Class, HeapNode, Image, Intrinsic, Nodes, Slot};

pub use abandonment::Destination;
pub use bigints::{BIGINT_BITS_MAX, bigint_to_number, parse_bigint};
pub use coroutines::Resume;
pub use promises::{Capability, Event};
pub use properties::Descriptor;

/// The result of evaluating script code.
pub type Completion<'p> = Result<Value<'p>, Trap>;

/// Returns the memory that a new node is charged.
const fn node_bytes(slots: usize, properties: usize) -> usize {
    64 + slots * 16 + properties * 40
}

/// The memory that a property is charged when it is added to an existing object.
pub(crate) const PROPERTY_BYTES: usize = 48;

/// The interpreter state that only standard programs use.
#[derive(Debug)]
pub struct State<'p> {
    /// `this` and `new.target` of the call being entered. Its first instruction takes them.
    receiver: (Value<'p>, Value<'p>),
    /// The built-in function that was called last.
    callee: HeapId,
    /// The innermost unit of cancellation, or `None` for the run itself.
    pub scope: Option<HeapId>,
    /// The coroutine that the current job has resumed.
    resumed: Option<HeapId>,
    /// The reaction or coroutine that the current job has notified, or the callback of the turn's timer.
    pub listener: Option<HeapId>,
    /// Whether the input of this turn is a timer.
    pub is_timer_turn: bool,
    /// Whether this turn has flagged a node as [`Flags::ABANDONED`].
    pub has_abandoned: bool,
    /// The promise of the combinator that is adding a reaction.
    pub(crate) combinator: Option<HeapId>,
    jobs: VecDeque<promises::Job>,
    /// Changes that the run's scheduler has not seen yet.
    pub events: Vec<Event>,
    /// Whether the script's own functions must not modify module objects, as in a command tree.
    pub(crate) protects_modules: bool,
    pub(crate) watch: watch::Watch,
    /// The name of the private field that is being assigned, which the instruction does not specify.
    pub assigned_field: Option<HeapId>,
    /// Whether frozen values are compared by content.
    pub compares_contents: bool,
    /// Whether a command tree is running in a program that has the runtime of workflows.
    pub is_in_tree: bool,
    /// Whether a message is refused if JSON would replace one of its numbers or dates with `null`.
    pub is_strict: bool,
    /// Whether a message keeps NaN and infinities, because only workers read it as it is.
    pub keeps_all_numbers: bool,
    /// Whether a restricted program accepts the same dates as a standard one.
    pub parses_all_dates: bool,
    /// A property whose creation with a computed key sets `has_computed_watched_key`.
    pub watched_key: Option<&'static str>,
    /// Whether this turn has written `watched_key` with a computed key.
    pub has_computed_watched_key: bool,
    rare: Option<Box<Rare>>,
}

/// The part of the state that most turns never need.
#[derive(Debug, Default)]
struct Rare {
    /// The errors that the engine has thrown, oldest first, and whether each is pending.
    engine_errors: Vec<(HeapId, bool)>,
    /// The last thrown value that is not an error, and so has no stack of its own.
    thrown: Option<(Slot, CallSites)>,
    /// The location of the first write that `protects_modules` forbids.
    violation: Option<CallSites>,
    /// The values that worker definitions refer to.
    roots: Vec<Slot>,
    /// The first node and the index of each top-level statement that has run.
    statements: Vec<(u32, u32)>,
    /// The arrays that this turn has prepared for changes at their front.
    queues: BTreeSet<u32>,
    contents: contents::Contents,
}

impl<'p> State<'p> {
    #[inline]
    pub(super) fn new() -> Self {
        State {
            receiver: (Value::Undefined, Value::Undefined),
            callee: Intrinsic::FunctionPrototype.id(),
            scope: None,
            resumed: None,
            listener: None,
            is_timer_turn: false,
            has_abandoned: false,
            combinator: None,
            jobs: VecDeque::new(),
            events: Vec::new(),
            protects_modules: false,
            watch: watch::Watch::default(),
            assigned_field: None,
            compares_contents: false,
            is_in_tree: false,
            is_strict: false,
            keeps_all_numbers: false,
            parses_all_dates: false,
            watched_key: None,
            has_computed_watched_key: false,
            rare: None,
        }
    }

    #[inline(always)]
    pub(super) fn take_receiver(&mut self) -> (Value<'p>, Value<'p>) {
        let taken = (self.receiver.0.by_words(), self.receiver.1.by_words());
        self.receiver = (Value::Undefined, Value::Undefined);
        taken
    }

    fn rare(&mut self) -> &mut Rare {
        self.rare.get_or_insert_default()
    }

    /// Records a change at the front of an array, and returns whether it is the first in this turn.
    pub(crate) fn note_queue(&mut self, array: HeapId) -> bool {
        self.rare().queues.insert(array.index())
    }
}

impl<'p> Machine<'p> {
    /// Returns whether the program uses the standard object model.
    #[inline]
    pub fn is_standard(&self) -> bool {
        self.code.standard.is_some()
    }

    /// Makes the machine work on the heap of an instance.
    #[inline]
    pub fn load_image(&mut self, image: &'p Image) {
        self.heap.nodes = Nodes::new(self.code.shared_base(), image);
        self.heap.nodes.shares_strings = self.semantics.shares_strings();
        let getter = self.natives.typed_length.map(|native| native.0 as u32);
        self.heap.nodes.typed_length = getter.filter(|_| self.semantics.inlines_typed_length());
    }

    /// Returns a node.
    #[inline(always)]
    pub fn node(&self, id: HeapId) -> &HeapNode {
        self.heap.nodes.get(id)
    }

    /// Returns a node for modification. The caller charges for any growth.
    #[inline(always)]
    pub fn node_mut(&mut self, id: HeapId) -> &mut HeapNode {
        if id.index() < self.state.watch.below {
            self.examine_write(id);
        }
        self.heap.nodes.get_mut(id)
    }

    /// Returns the node of a value if it is an object of this class.
    #[inline]
    pub fn node_of(&self, value: &Value<'p>, class: Class) -> Option<HeapId> {
        value.as_node().filter(|id| self.node(*id).class == class)
    }

    /// Converts a stored value to a value.
    #[inline]
    pub fn load(&self, slot: &Slot) -> Value<'p> {
        slot.as_scalar().unwrap_or_else(|| self.load_borrowed(slot))
    }

    fn load_borrowed(&self, slot: &Slot) -> Value<'p> {
        match slot {
            Slot::Text(text) => Value::Text(self.memory.share_text(text)),
            Slot::BigInt(integer) => Value::BigInt(self.memory.keep_bigint(integer.clone())),
            Slot::Address(address) => self.value(Data::Address(address.clone())),
            Slot::Symbolic(symbolic) => self.value(
                self.host
                    .resolve(*symbolic)
                    .unwrap_or(Data::Symbolic(*symbolic)),
            ),
            _ => Value::Undefined,
        }
    }

    /// Returns the value in a slot of a node.
    #[inline]
    pub fn field(&self, id: HeapId, at: usize) -> Value<'p> {
        self.load(self.node(id).slot(at))
    }

    /// Sets a slot of a node.
    #[inline]
    pub fn set_field(&mut self, id: HeapId, at: usize, value: impl Into<Slot>) {
        self.node_mut(id).set_slot(at, value);
    }

    /// Returns the values in the slots of a node from position `from`, and charges for them.
    pub fn fields(&mut self, id: HeapId, from: usize) -> Result<Vec<Value<'p>>, Trap> {
        self.charge(self.node(id).slots.len() * 16)?;
        Ok(self
            .node(id)
            .slots
            .iter()
            .skip(from)
            .map(|slot| self.load(slot))
            .collect())
    }

    /// Adds a node that is not a function, and charges for it, its slots and its properties, but not its payload.
    #[inline]
    pub fn allocate(&mut self, node: HeapNode) -> Result<HeapId, Trap> {
        self.allocate_marked(node, false)
    }

    /// Like `allocate`. `is_marked` is set for a callable object or a private name.
    #[inline]
    pub fn allocate_marked(&mut self, node: HeapNode, is_marked: bool) -> Result<HeapId, Trap> {
        self.charge(node_bytes(node.slots.len(), node.properties.len()))?;
        Ok(self.heap.nodes.add(node, is_marked))
    }

    /// Like `allocate`, for a caller that fills in this many slots and properties itself.
    #[inline(always)]
    fn allocate_blank(
        &mut self,
        class: Class,
        (slots, properties): (usize, usize),
    ) -> Result<(HeapId, &mut HeapNode), Trap> {
        self.charge(node_bytes(slots, properties))?;
        let (id, node) = self.heap.nodes.add_blank(false);
        node.class = class;
        Ok((id, node))
    }

    /// Adds a node that scripts never see as an object, and charges for it.
    #[inline(always)]
    pub(crate) fn allocate_internal<const COUNT: usize>(
        &mut self,
        class: Class,
        word: u32,
        slots: [Slot; COUNT],
    ) -> Result<HeapId, Trap> {
        let (id, node) = self.allocate_blank(class, (COUNT, 0))?;
        node.word = word;
        node.slots.flat_mut().extend(slots);
        Ok(id)
    }

    /// Creates a variable that closures share.
    pub(in crate::machine) fn new_variable(&mut self, value: Value<'p>) -> Result<HeapId, Trap> {
        self.allocate_internal(Class::Variable, 0, [Slot::from_inline(value)])
    }

    /// Returns the value that was thrown last. At the start of a `finally` block, that is the value on its way out.
    pub fn last_thrown(&self) -> Value<'p> {
        self.thrown
    }

    /// Separates a thrown value, which the caller handles, from a fatal error, which it must propagate.
    pub fn caught<T>(&mut self, result: Result<T, Trap>) -> Result<Result<T, Value<'p>>, Trap> {
        match result {
            Ok(value) => Ok(Ok(value)),
            Err(trap) if matches!(trap.0.kind, TrapKind::Throw) => Ok(Err(self.thrown)),
            Err(trap) => Err(trap),
        }
    }

    /// Runs a function and then undoes all that it has changed, including the jobs that it has queued. The function's
    /// result must not refer to nodes. The copies that this takes count as scan steps, whose limit the caller checks.
    pub fn without_effects<T>(&mut self, run: impl FnOnce(&mut Self) -> T) -> T {
        let (jobs, events) = (self.state.jobs.len(), self.state.events.len());
        let errors = self.engine_errors().len();
        self.heap.nodes.set_checkpoint();
        let result = run(self);
        let steps = self.heap.nodes.roll_back();
        self.scan_copy(steps);
        self.state.jobs.truncate(jobs);
        self.state.events.truncate(events);
        if let Some(rare) = &mut self.state.rare {
            rare.engine_errors.truncate(errors);
            rare.queues.clear();
        }
        result
    }
}
