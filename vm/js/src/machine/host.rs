//! The interface between the function interpreter and its embedder: the build stage or a turn.
//!
//! The interpreter gets time and randomness from the [`Host`]. The host also owns the *build-stage values*, such as
//! commands, which a script can only call or read properties of. [`Host::misuse`] creates the error for any other use.

use crate::codes;
use crate::data::value::{HeapId, HostRef, Value};
use crate::data::{Address, Data, Symbolic};
use crate::error::Trap;
use crate::machine::Machine;
use crate::semantics;
use crate::semantics::Semantics;
use crate::stored::messages::revised;
use crate::text::Text;

/// The writes of the current scope that matter to the host. It is asked once, at the first write after a change of scope.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Interest {
    /// Writes to older nodes are passed to `Host::note_write`.
    pub boundary: Option<HeapId>,
    /// Whether the boundary is the scope of a try, so that younger nodes are passed to `Host::note_young_write`. The runtime's
    /// own records are written in every step, so its writes only leave `Flags::WRITTEN_BY_TRY`.
    pub is_try: bool,
    /// The scope of another try, which has an undo log. `Host::note_outside_write` gets the writes to older nodes and those
    /// of packages, and `Host::note_outside_script` the script's first. Younger nodes get `Flags::WRITTEN_BESIDE_LOG`.
    pub logging_try: Option<HeapId>,
}

/// An invalid use of a build-stage value, such as a command or a ref.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Misuse {
    /// A call.
    Call,
    /// A read of the named property.
    Property(Text),
    /// A read with a computed key.
    Element,
    /// A write to a property or element.
    Write,
    /// The deletion of a property.
    Delete,
    /// Use as an operand of this operator.
    Operator(&'static str),
    /// Use as a condition (`if`, `?:`, `&&`, `||`, `!`, `while`).
    Condition,
    /// Use in a template literal, or conversion to a string.
    Template,
    /// Spreading, iteration or destructuring.
    Spread,
    /// Use as an argument of this built-in.
    Argument(&'static str),
    /// Use in state, in a message, or as a capture of a run-stage function.
    Kept,
}

/// The services that the interpreter needs from its embedder. By default, all script API names and commands are errors.
pub trait Host<'p> {
    /// Returns the value of a script API name, such as `sequence`.
    fn ambient(&self, _: &mut Machine<'p>, name: &Text) -> Result<Value<'p>, Trap> {
        Err(Trap::fatal(
            codes::STAGE,
            format!("`{name}` belongs to the build stage and cannot be used here"),
        ))
    }

    /// Calls a function of the script API from a standard program.
    fn api(
        &self,
        machine: &mut Machine<'p>,
        name: &Text,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        let function = self.ambient(machine, name)?;
        machine.call(&function, arguments)
    }

    /// Fills a buffer with unpredictable bytes that the turn's history determines. Fails outside a turn.
    fn secure_bytes(&self, _: &mut [u8]) -> Result<(), Trap> {
        Err(Trap::fatal(
            codes::STAGE,
            "`crypto` gives random values only in a running worker",
        ))
    }

    /// Returns the time that the running code sees, given the time of the turn.
    fn clock(&self, _: &Machine<'p>, now_ms: f64) -> f64 {
        now_ms
    }

    /// Observes random bytes before a standard program gets them, and may replace them.
    fn draw(&self, _: &Machine<'p>, _: &mut [u8], _is_secure: bool) {}

    /// Returns the value that the script gets for a clock reading or a random value. It may run script code.
    fn replay_draw(
        &self,
        _: &mut Machine<'p>,
        _: DrawKind,
        fresh: Value<'p>,
    ) -> Result<Value<'p>, Trap> {
        Ok(fresh)
    }

    /// Observes a context of `AsyncLocalStorage` or OpenTelemetry before code runs in it.
    fn enter_context(&self, _: &Machine<'p>, _context: &Value<'p>) {}

    /// Observes the text of a call of `JSON.parse`.
    fn parse_json(&self, _: &Text) {}

    /// Observes the interpreter before a statement. Only a program that was prepared for tracing calls it.
    fn statement(&self, _: &Machine<'p>) {}

    /// Returns the value of an undeclared identifier that ends in `Handle`.
    fn shorthand(&self, _: &mut Machine<'p>, name: &Text) -> Result<Value<'p>, Trap> {
        Err(Trap::fatal(
            codes::STAGE,
            format!("`{name}` is a handle of the build stage and cannot be used here"),
        ))
    }

    /// Calls a build-stage value.
    fn call(&self, _: &mut Machine<'p>, _: HostRef, _: &[Value<'p>]) -> Result<Value<'p>, Trap> {
        Err(Trap::fatal(codes::STAGE, "a command cannot be made here"))
    }

    /// Calls an address without a key, which applies a reactive function to arguments.
    fn call_address(
        &self,
        machine: &mut Machine<'p>,
        address: &Address,
        _: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        Err(machine.type_error(format!("the address {address} is not a function")))
    }

    /// Reads a property of a build-stage value, for example `loop.break`.
    fn property(&self, _: &mut Machine<'p>, _: HostRef, key: &Text) -> Result<Value<'p>, Trap> {
        Err(Trap::fatal(
            codes::STAGE,
            format!("`{key}` of a command cannot be read here"),
        ))
    }

    /// Returns the error for any other use of a build-stage value.
    fn misuse(&self, _: &mut Machine<'p>, _: HostRef, _: Misuse) -> Trap {
        Trap::fatal(
            codes::HOST_MISUSE,
            "a command or ref cannot be used as a value",
        )
    }

    /// Converts a build-stage value to data, for a capture or a constant. Workers, `self`, `outbox`, children and
    /// senders become addresses. Returns `None` for values that exist only during the build stage, which results in
    /// `Misuse::Kept`.
    fn keep(&self, _: HostRef) -> Option<Data> {
        None
    }

    /// Resolves a symbolic address for the running instance. `None` leaves it unresolved.
    fn resolve(&self, _: Symbolic) -> Option<Data> {
        None
    }

    /// Returns which writes of the current scope matter, or `None` while the host itself is writing.
    fn interest(&self, _: &Machine<'p>) -> Option<Interest> {
        Some(Interest::default())
    }

    /// Notifies the host that a node older than [`Interest::boundary`] is about to be modified.
    fn note_write(&self, _: &mut Machine<'p>, _: HeapId) {}

    /// Notifies the host that a node is about to be modified which is younger than that, but which other code may have seen.
    fn note_young_write(&self, _: &mut Machine<'p>, _: HeapId) {}

    /// Notifies the host that code outside [`Interest::logging_try`] is about to modify a node.
    fn note_outside_write(&self, _: &mut Machine<'p>, _: HeapId) {}

    /// Notifies the host that the script's own code is running outside [`Interest::logging_try`].
    fn note_outside_script(&self, _: &mut Machine<'p>) {}

    /// Returns the time of the input in milliseconds since 1970. Fails at the build stage.
    fn now_ms(&self) -> Result<f64, Trap>;

    /// Returns the next 64 random bits. Fails at the build stage.
    fn random_bits(&self) -> Result<u64, Trap>;

    /// Receives a line from `console.log`.
    fn print(&self, line: String);
}

/// A host without time, randomness or script API, for tests and tools.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoHost;

impl<'p> Host<'p> for NoHost {
    fn now_ms(&self) -> Result<f64, Trap> {
        PureHost(semantics::LATEST).now_ms()
    }

    fn random_bits(&self) -> Result<u64, Trap> {
        PureHost(semantics::LATEST).random_bits()
    }

    fn print(&self, _: String) {}
}

/// The host for functions that run outside a turn, such as `key`, under a semantics version.
pub struct PureHost(pub Semantics);

impl<'p> Host<'p> for PureHost {
    fn now_ms(&self) -> Result<f64, Trap> {
        let message = revised!(
            self.0,
            no_time(),
            "the current time is not available here; the result must depend only on the arguments"
        );
        Err(Trap::fatal(codes::STAGE, message))
    }

    fn random_bits(&self) -> Result<u64, Trap> {
        let message = revised!(
            self.0,
            no_randomness(),
            "randomness is not available here; the result must depend only on the arguments"
        );
        Err(Trap::fatal(codes::STAGE, message))
    }

    fn print(&self, _: String) {}
}

/// The kinds of value that differ when the same code runs again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DrawKind {
    /// The current time.
    Clock,
    /// The result of `Math.random`.
    Number,
    /// A random UUID.
    Uuid,
    /// A buffer of so many random bytes.
    Bytes(usize),
}
