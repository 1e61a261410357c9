//! The kinds of stream objects, and the slots that several kinds share. Both are stored, so they must not change.

use crate::data::ErrorKind;
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Class, HeapNode, Slot};
use crate::machine::Machine;
use crate::machine::standard::Completion;

/// The `word` of an object that is a part of a stream.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Readable = 1,
    ReadableController,
    Reader,
    ByobReader,
    Writable,
    WritableController,
    Writer,
    Transformer,
    Pipe,
    Transform,
}

/// The class of each kind that scripts can see.
const CLASSES: [(Kind, &str); 9] = [
    (Kind::Readable, "ReadableStream"),
    (Kind::ReadableController, "ReadableStreamDefaultController"),
    (Kind::Reader, "ReadableStreamDefaultReader"),
    (Kind::ByobReader, "ReadableStreamBYOBReader"),
    (Kind::Writable, "WritableStream"),
    (Kind::WritableController, "WritableStreamDefaultController"),
    (Kind::Writer, "WritableStreamDefaultWriter"),
    (Kind::Transform, "TransformStream"),
    (Kind::Transformer, "TransformStreamDefaultController"),
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Open,
    Closed,
    /// A writable stream has an error, but its sink is still busy.
    Erroring,
    Errored,
}

impl State {
    pub(super) fn name(self) -> &'static str {
        match self {
            State::Open => "open",
            State::Closed => "closed",
            State::Erroring => "erroring",
            State::Errored => "errored",
        }
    }
}

/// The slots of readable and writable streams. They include the state that the standard keeps in the controller.
pub(super) mod stream {
    pub(in super::super) const STATE: usize = 0;
    pub(in super::super) const ERROR: usize = 1;
    /// The reader or writer.
    pub(in super::super) const LOCK: usize = 2;
    pub(in super::super) const CONTROLLER: usize = 3;
    /// The runtime's object with the methods that cancel, close or abort the underlying source or sink.
    pub(in super::super) const HOOKS: usize = 4;
    /// The record of the queued chunks.
    pub(in super::super) const QUEUE: usize = 5;
    pub(in super::super) const QUEUED_SIZE: usize = 6;
    pub(in super::super) const HIGH_WATER_MARK: usize = 7;
    /// The function that measures a chunk.
    pub(in super::super) const SIZE: usize = 8;
    /// The function `pull` or `write`, or the transformer whose side this stream is.
    pub(in super::super) const ALGORITHM: usize = 9;
    /// The receiver of that function.
    pub(in super::super) const UNDERLYING: usize = 10;
    pub(in super::super) const IS_STARTED: usize = 11;
    /// Whether a pull or a write has not finished.
    pub(in super::super) const IS_BUSY: usize = 12;
    /// The callbacks for its end.
    pub(in super::super) const ON_DONE: usize = 13;
    pub(in super::super) const ON_FAILED: usize = 14;
    /// The first slot that differs between readable and writable streams.
    pub(in super::super) const OWN: usize = 15;
}

/// The slots of readers and writers. A controller has only the first.
pub(super) mod lock {
    /// The stream, until the lock is released.
    pub(in super::super) const STREAM: usize = 0;
    /// The promise `closed`.
    pub(in super::super) const CLOSED: usize = 1;
    /// The first slot that differs between readers and writers.
    pub(in super::super) const OWN: usize = 2;
}

/// Typed access to slots. A slot of another type, as in a damaged snapshot, reads as the default.
pub(super) trait Fields {
    fn flag(&self, id: HeapId, at: usize) -> bool;
    fn number(&self, id: HeapId, at: usize) -> f64;
    fn link(&self, id: HeapId, at: usize) -> Option<HeapId>;
    fn is_kind(&self, id: HeapId, kind: Kind) -> bool;
    fn state_of(&self, stream: HeapId) -> State;
    fn set_state(&mut self, stream: HeapId, state: State);
}

impl Fields for Machine<'_> {
    fn flag(&self, id: HeapId, at: usize) -> bool {
        matches!(self.node(id).slot(at), Slot::Boolean(true))
    }

    fn number(&self, id: HeapId, at: usize) -> f64 {
        self.node(id).slot(at).as_number().unwrap_or_default()
    }

    fn link(&self, id: HeapId, at: usize) -> Option<HeapId> {
        self.node(id).slot(at).as_node()
    }

    fn is_kind(&self, id: HeapId, kind: Kind) -> bool {
        let node = self.node(id);
        node.class == Class::Object && node.word == kind as u32
    }

    fn state_of(&self, stream: HeapId) -> State {
        match self.number(stream, stream::STATE) as u8 {
            0 => State::Open,
            1 => State::Closed,
            2 => State::Erroring,
            _ => State::Errored,
        }
    }

    fn set_state(&mut self, stream: HeapId, state: State) {
        self.set_field(stream, stream::STATE, f64::from(state as u8));
    }
}

/// Turns an ordinary object into one of this kind, with `count` slots.
pub(super) fn brand(
    machine: &mut Machine<'_>,
    id: HeapId,
    kind: Kind,
    count: usize,
) -> Result<(), Trap> {
    machine.charge(16 * count)?;
    let node = machine.node_mut(id);
    node.word = kind as u32;
    node.slots = vec![Slot::Undefined; count].into();
    Ok(())
}

/// Copies properties of the runtime's `settings` object to slots.
pub(super) fn copy_settings<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    settings: Value<'p>,
    slots: &[(&str, usize)],
) -> Result<(), Trap> {
    for &(name, at) in slots {
        let value = machine.get_of(&settings, name)?;
        machine.set_field(id, at, value);
    }
    Ok(())
}

/// Initializes the slots that readable and writable streams share, and the stream's controller.
pub(super) fn init_stream<'p>(
    machine: &mut Machine<'p>,
    id: HeapId,
    settings: Value<'p>,
    controller_kind: Kind,
) -> Result<(), Trap> {
    let slots = [
        ("controller", stream::CONTROLLER),
        ("hooks", stream::HOOKS),
        ("highWaterMark", stream::HIGH_WATER_MARK),
        ("size", stream::SIZE),
        ("algorithm", stream::ALGORITHM),
        ("underlying", stream::UNDERLYING),
    ];
    copy_settings(machine, id, settings, &slots)?;
    let queue = machine.allocate(HeapNode::internal(Class::Record, []))?;
    machine.set_field(id, stream::QUEUE, queue);
    if let Some(controller) = machine.link(id, stream::CONTROLLER) {
        brand(machine, controller, controller_kind, 1)?;
        machine.set_field(controller, lock::STREAM, id);
    }
    Ok(())
}

/// Lets go of the underlying source or sink, which the stream will not call again.
pub(super) fn clear_algorithms(machine: &mut Machine<'_>, id: HeapId) {
    for at in [
        stream::HOOKS,
        stream::SIZE,
        stream::ALGORITHM,
        stream::UNDERLYING,
    ] {
        machine.set_field(id, at, Slot::Undefined);
    }
}

/// Creates a `TypeError`. Unlike the engine's own errors, it is no bug by itself: releasing a lock creates one.
pub(super) fn type_error<'p>(machine: &mut Machine<'p>, message: &str) -> Value<'p> {
    Value::Node(machine.new_error(ErrorKind::TypeError, message))
}

/// Returns the object behind any proxies. Tracing libraries wrap streams in them, which Node.js accepts.
pub(super) fn unwrapped(machine: &Machine<'_>, mut id: HeapId) -> HeapId {
    const PROXIES_MAX: usize = 8;
    for _ in 0..PROXIES_MAX {
        let node = machine.node(id);
        match node.slot(0).as_node() {
            Some(target) if node.class == Class::Proxy => id = target,
            _ => break,
        }
    }
    id
}

fn of_kind(machine: &Machine<'_>, value: &Value<'_>, kind: Kind) -> Option<HeapId> {
    let id = unwrapped(machine, value.as_node()?);
    machine.is_kind(id, kind).then_some(id)
}

/// Returns the object if it has this kind, and throws otherwise.
pub(super) fn require<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
    kind: Kind,
) -> Result<HeapId, Trap> {
    if let Some(id) = of_kind(machine, value, kind) {
        return Ok(id);
    }
    let class = CLASSES.iter().find(|(known, _)| *known == kind);
    let name = class.map_or("stream", |(_, name)| name);
    let error = type_error(machine, &format!("the value is not a {name}"));
    Err(machine.throw(error))
}

pub(super) fn kind_name<'p>(machine: &Machine<'p>, value: &Value<'p>) -> Value<'p> {
    let class = CLASSES
        .iter()
        .find(|(kind, _)| of_kind(machine, value, *kind).is_some());
    class.map_or(Value::Undefined, |(_, name)| machine.text(*name))
}

/// Returns the stream to which an instance of the named class belongs. Throws for any other value.
pub(super) fn stream_of<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
    class: &Value<'p>,
) -> Completion<'p> {
    let is_named = |name: &str| class.as_text().is_some_and(|class| *class == *name);
    let named = CLASSES.iter().find(|(_, name)| is_named(name));
    let kind = named.map_or(Kind::Pipe, |(kind, _)| *kind);
    let id = require(machine, value, kind)?;
    Ok(match kind {
        Kind::Readable | Kind::Writable => Value::Node(id),
        _ => machine.field(id, lock::STREAM),
    })
}
