//! The [`Host`] for functions that run in a turn. It provides time, randomness, addresses and the console.
//!
//! The random generator is seeded from the run id, the step number and the input's seed. It is not suitable for
//! secrets.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};

use smallvec::SmallVec;

use super::reading;
use super::reading::Reading;
use crate::commands::instruction::Handle;
use crate::protocol::{Identity, RunCore, TurnContext, key_text_for, outbox_of};
use js::codes;
use js::data::value::{HostRef, Value};
use js::data::{Address, Data, Symbolic};
use js::error::Trap;
use js::limits::{Limit, Limits};
use js::machine::Machine;
use js::machine::host::{Host, Misuse};
use js::semantics::Semantics;
use js::stored::messages::revised;
use js::text::Text;

/// The script API functions that are available during a turn, in `HostRef::index` order.
pub const RUN_STAGE_NAMES: [&str; 4] = ["worker", "stateOf", "effect", "clock"];

/// The `get` function that is passed to a reactive function.
pub(super) const GET: HostRef = HostRef::new(0, 4);

pub(crate) struct RunHost<'a> {
    now_ms: u64,
    seed: [u8; 32],
    generator: Cell<Option<[u64; 4]>>,
    /// The number of bytes that `crypto` has taken in this turn.
    secure_position: Cell<u64>,
    /// Whether the run has received a value that can differ in a retry, such as the time.
    has_varying_input: Cell<bool>,
    identity: &'a Identity,
    outbox: RefCell<Cow<'a, Option<Address>>>,
    /// For each value on the branch's stack, its handle and the address of its child or sender.
    slots: RefCell<SmallVec<[(Handle, Data); 4]>>,
    lines: RefCell<Vec<String>>,
    line_bytes: Cell<u64>,
    /// The texts that the turn's functions have parsed as JSON.
    parsed: RefCell<Vec<Text>>,
    limits: &'a Limits,
    semantics: Semantics,
    /// The reads of the reactive function that is running, if any.
    pub(super) reading: RefCell<Option<Reading>>,
}

impl<'a> RunHost<'a> {
    pub(crate) fn new(core: &'a RunCore, context: &TurnContext<'a>) -> RunHost<'a> {
        let identity = &core.identity;
        let mut seed = [0; 32];
        seed[..16].copy_from_slice(&identity.run);
        seed[16..].copy_from_slice(&context.seed);
        for (byte, step) in seed.iter_mut().zip(core.step.to_le_bytes()) {
            *byte ^= step;
        }
        RunHost {
            now_ms: context.now_ms,
            seed,
            generator: Cell::new(None),
            secure_position: Cell::new(0),
            has_varying_input: Cell::new(false),
            identity,
            outbox: RefCell::new(Cow::Borrowed(&core.outbox)),
            slots: RefCell::new(SmallVec::new()),
            lines: RefCell::new(Vec::new()),
            line_bytes: Cell::new(0),
            parsed: RefCell::new(Vec::new()),
            limits: context.limits,
            semantics: context.semantics,
            reading: RefCell::new(None),
        }
    }

    /// Sets the destination of output. Without one, the run is a root and its host publishes the output.
    pub(crate) fn set_outbox(&self, outbox: Option<Address>) {
        *self.outbox.borrow_mut() = Cow::Owned(outbox);
    }

    /// Registers the child or sender address of a block that was just entered.
    pub(crate) fn push_slot(&self, handle: Handle, address: Data) {
        self.slots.borrow_mut().push((handle, address));
    }

    /// Replaces the address of an open block.
    pub(crate) fn replace_slot(&self, handle: Handle, address: Data) {
        let mut slots = self.slots.borrow_mut();
        let known = slots.iter_mut().rfind(|(known, _)| *known == handle);
        if let Some((_, known)) = known {
            *known = address;
        }
    }

    /// Drops the addresses of blocks that were left, keeping the first `count`.
    pub(crate) fn truncate_slots(&self, count: usize) {
        self.slots.borrow_mut().truncate(count);
    }

    pub(crate) fn note_varying_input(&self) {
        self.has_varying_input.set(true);
    }

    pub(crate) fn take_varying_input(&self) -> bool {
        self.has_varying_input.take()
    }

    pub(crate) fn parsed_texts(&self) -> Vec<Data> {
        let parsed = self.parsed.borrow();
        parsed.iter().cloned().map(Data::Text).collect()
    }

    pub(crate) fn take_lines(&self) -> Vec<String> {
        std::mem::take(&mut self.lines.borrow_mut())
    }
}

impl<'p> Host<'p> for RunHost<'_> {
    fn parse_json(&self, text: &Text) {
        self.parsed.borrow_mut().push(text.clone());
    }

    fn ambient(&self, machine: &mut Machine<'p>, name: &Text) -> Result<Value<'p>, Trap> {
        if let Some(index) = RUN_STAGE_NAMES.iter().position(|known| *name == **known) {
            let index = index as u32;
            return Ok(Value::Host(HostRef::new(0, index)));
        }
        if self.is_reactive() && crate::reactive::keeps_values_intact(machine) {
            let message = "a reactive function can only compute a value from its arguments and from `get`; it has no \
                           user or instance, and cannot call, send or wait";
            return Err(Trap::fatal(codes::STAGE, message));
        }
        let message = revised!(
            self.semantics,
            command_at_run_time(name),
            "`{name}` creates a command, which is possible only at deployment, not in a run-time function"
        );
        Err(Trap::fatal(codes::STAGE, message))
    }

    fn shorthand(&self, _: &mut Machine<'p>, name: &Text) -> Result<Value<'p>, Trap> {
        let message = revised!(
            self.semantics,
            shorthand_at_run_time(name),
            "`{name}` refers to a message only in the arguments of a command, not in a run-time function"
        );
        Err(Trap::fatal(codes::STAGE, message))
    }

    fn call(
        &self,
        machine: &mut Machine<'p>,
        function: HostRef,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        match function.index() {
            0 => worker(machine, arguments),
            1 => reading::state_of(machine, arguments),
            2 => reading::effect(machine, arguments),
            3 => reading::clock(machine, arguments),
            _ => self.get(machine, arguments),
        }
    }

    fn call_address(
        &self,
        machine: &mut Machine<'p>,
        address: &Address,
        arguments: &[Value<'p>],
    ) -> Result<Value<'p>, Trap> {
        reading::result_of(machine, address, arguments)
    }

    fn property(&self, machine: &mut Machine<'p>, _: HostRef, _: &Text) -> Result<Value<'p>, Trap> {
        Err(only_callable(machine))
    }

    fn misuse(&self, machine: &mut Machine<'p>, _: HostRef, _: Misuse) -> Trap {
        only_callable(machine)
    }

    fn resolve(&self, symbolic: Symbolic) -> Option<Data> {
        match symbolic {
            Symbolic::Itself => Some(Data::from(self.identity.address.clone())),
            Symbolic::Outbox => {
                let outbox = self.outbox.borrow();
                let outbox = outbox.as_ref().clone();
                Some(Data::from(
                    outbox.unwrap_or_else(|| outbox_of(&self.identity.address)),
                ))
            }
            Symbolic::Child(handle) | Symbolic::Slot(handle) => {
                let slots = self.slots.borrow();
                slots
                    .iter()
                    .rev()
                    .find(|(known, _)| known.0 == handle)
                    .map(|(_, address)| address.clone())
            }
        }
    }

    fn now_ms(&self) -> Result<f64, Trap> {
        if self.is_reactive() {
            let message = revised!(
                self.semantics,
                reactive_time(),
                "a reactive function cannot read the time directly; use `get(clock(1000))`"
            );
            return Err(Trap::fatal(codes::IMPURE, message));
        }
        self.note_varying_input();
        Ok(self.now_ms as f64)
    }

    fn random_bits(&self) -> Result<u64, Trap> {
        if self.is_reactive() {
            let message = revised!(
                self.semantics,
                reactive_randomness(),
                "a reactive function cannot use randomness; store a random number in a worker's state and read that"
            );
            return Err(Trap::fatal(codes::IMPURE, message));
        }
        self.note_varying_input();
        let mut state = self.generator.get().unwrap_or_else(|| seeded(&self.seed));
        let bits = next_bits(&mut state);
        self.generator.set(Some(state));
        Ok(bits)
    }

    fn secure_bytes(&self, bytes: &mut [u8]) -> Result<(), Trap> {
        if self.is_reactive() {
            return self.random_bits().map(drop);
        }
        self.note_varying_input();
        let mut stream = blake3::Hasher::new_keyed(&self.seed)
            .update(b"troupe crypto 1")
            .finalize_xof();
        stream.set_position(self.secure_position.get());
        stream.fill(bytes);
        self.secure_position.set(stream.position());
        Ok(())
    }

    fn print(&self, line: String) {
        let bytes = self.line_bytes.get().saturating_add(line.len() as u64);
        let was_full = self.line_bytes.get() > self.limits.turn_console_bytes;
        self.line_bytes.set(bytes);
        if bytes <= self.limits.turn_console_bytes {
            self.lines.borrow_mut().push(line);
        } else if !was_full {
            let limit = Limit::TurnConsoleBytes.message_for(self.limits, self.semantics);
            let line = revised!(
                self.semantics,
                console_truncated(limit),
                "(output truncated; {limit})"
            );
            self.lines.borrow_mut().push(line);
        }
    }
}

fn only_callable(machine: &mut Machine<'_>) -> Trap {
    let message = revised!(
        machine.semantics,
        only_callable(),
        "a script API function can only be called, not used as a value"
    );
    machine.type_error(message)
}

/// Implements `worker("Name", key?)` at the run stage.
fn worker<'p>(machine: &mut Machine<'p>, arguments: &[Value<'p>]) -> Result<Value<'p>, Trap> {
    let name = match arguments {
        [Value::Text(name), ..] if !name.is_empty() => name.to_string(),
        // `remote` passes workers and addresses on.
        [address @ Value::Frozen(Data::Address(_))]
        | [address @ Value::Frozen(Data::Address(_)), Value::Undefined]
            if machine.is_standard() =>
        {
            return Ok(*address);
        }
        [Value::Frozen(Data::Address(address)), ..]
            if machine.is_standard() && address.key.is_none() =>
        {
            address.name.clone()
        }
        _ => {
            let message = revised!(
                machine.semantics,
                worker_name(),
                "the name passed to `worker` must be a non-empty string"
            );
            return Err(machine.type_error(message));
        }
    };
    let key = match arguments.get(1) {
        None | Some(Value::Undefined) => None,
        Some(key) => match key
            .as_data()
            .map(|key| key_text_for(&key, machine.semantics))
        {
            Some(Ok(key)) => Some(key),
            Some(Err(error)) => return Err(machine.type_error(error.message)),
            None => {
                let problem = revised!(
                    machine.semantics,
                    mutable_key(),
                    "a key must be a non-empty string or an integer"
                );
                return Err(machine.type_error(problem));
            }
        },
    };
    Ok(machine.value(Data::from(Address { name, key })))
}

/// Derives the generator state from a seed with BLAKE3.
fn seeded(seed: &[u8; 32]) -> [u64; 4] {
    let hash = blake3::keyed_hash(seed, b"troupe chance 1");
    let mut state = [0; 4];
    for (word, bytes) in state.iter_mut().zip(hash.as_bytes().as_chunks().0) {
        *word = u64::from_le_bytes(*bytes);
    }
    state
}

/// xoshiro256** 1.0 (Blackman and Vigna, "Scrambled linear pseudorandom number generators").
fn next_bits(state: &mut [u64; 4]) -> u64 {
    let result = state[1].wrapping_mul(5).rotate_left(7).wrapping_mul(9);
    let shifted = state[1] << 17;
    state[2] ^= state[0];
    state[3] ^= state[1];
    state[1] ^= state[2];
    state[0] ^= state[3];
    state[2] ^= shifted;
    state[3] = state[3].rotate_left(45);
    result
}
