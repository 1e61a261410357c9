//! Connects a function of `troupe-crypto` to the machine: its arguments, its meter and its result.

use ::crypto::{Error, Key, KeyType, Meter};

use super::bytes::{buffer, source_of, utf8_of};
use crate::builtins::support::argument;
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::Machine;
use crate::machine::standard::Completion;

/// A call whose arguments are read in order.
pub(super) struct Call<'m, 'p> {
    machine: &'m mut Machine<'p>,
    arguments: &'m [Value<'p>],
    position: usize,
    /// The reason why the meter refused a payment.
    exhaustion: Option<Trap>,
}

pub(super) enum Output {
    Bytes(Vec<u8>),
    Boolean(bool),
    Key(Key),
}

pub(super) enum CallError {
    Trap(Trap),
    Primitive(Error),
}

pub(super) type Outcome = Result<Output, CallError>;

pub(super) fn run<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
    function: fn(&mut Call<'_, '_>) -> Outcome,
) -> Completion<'p> {
    let mut call = Call {
        machine: &mut *machine,
        arguments,
        position: 0,
        exhaustion: None,
    };
    let outcome = function(&mut call);
    if let Some(trap) = call.exhaustion {
        return Err(trap);
    }
    match outcome {
        Ok(Output::Bytes(bytes)) => buffer(machine, bytes),
        Ok(Output::Boolean(value)) => Ok(Value::boolean(value)),
        Ok(Output::Key(key)) => {
            let mut items = vec![machine.text(key.key_type.name())];
            for part in key.parts {
                items.push(buffer(machine, part)?);
            }
            machine.new_array(items)
        }
        Err(CallError::Trap(trap)) => Err(trap),
        Err(CallError::Primitive(error)) => Err(machine.type_error(error.to_string())),
    }
}

impl<'p> Call<'_, 'p> {
    fn next_argument(&mut self) -> Value<'p> {
        self.position += 1;
        *argument(self.arguments, self.position - 1)
    }

    pub(super) fn bytes(&mut self) -> Result<Vec<u8>, CallError> {
        let value = self.next_argument();
        source_of(self.machine, &value).map_err(CallError::Trap)
    }

    pub(super) fn text(&mut self) -> Result<String, CallError> {
        let value = self.next_argument();
        utf8_of(self.machine, &value).map_err(CallError::Trap)
    }

    pub(super) fn integer(&mut self) -> Result<u32, CallError> {
        let value = self.next_argument();
        let index = self.machine.to_index(&value).map_err(CallError::Trap)?;
        u32::try_from(index).map_err(|_| Error::InvalidArgument("number").into())
    }

    /// Reads all remaining arguments.
    pub(super) fn key(&mut self) -> Result<Key, CallError> {
        let key_type = KeyType::from_name(&self.text()?)?;
        let mut parts = Vec::new();
        while self.position < self.arguments.len() {
            parts.push(self.bytes()?);
        }
        Ok(Key { key_type, parts })
    }

    fn settle(&mut self, payment: Result<(), Trap>) -> Result<(), Error> {
        payment.map_err(|trap| {
            self.exhaustion = Some(trap);
            Error::Exhausted
        })
    }
}

impl Meter for Call<'_, '_> {
    fn spend(&mut self, instructions: u64) -> Result<(), Error> {
        let payment = self.machine.spend(instructions);
        self.settle(payment)
    }

    fn allocate(&mut self, bytes: usize) -> Result<(), Error> {
        let payment = self.machine.charge(bytes);
        self.settle(payment)
    }
}

impl From<Error> for CallError {
    fn from(error: Error) -> CallError {
        CallError::Primitive(error)
    }
}

impl From<Vec<u8>> for Output {
    fn from(bytes: Vec<u8>) -> Output {
        Output::Bytes(bytes)
    }
}

impl From<bool> for Output {
    fn from(value: bool) -> Output {
        Output::Boolean(value)
    }
}

impl From<Key> for Output {
    fn from(key: Key) -> Output {
        Output::Key(key)
    }
}
