//! The arguments of commands: constants, handles, addresses, and refs (values that are known only at run time).

use serde_json::Value;

use super::expression::Expr;

/// A handle to a state, received message, child or list item. Valid only inside its block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Handle(pub(super) u32);

/// An enclosing loop, used to break out of it or continue it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loop(pub(super) u32);

/// An enclosing sequence, used to exit it early.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sequence(pub(super) u32);

/// A command operand: a constant or a value that is known only at run time.
#[derive(Clone, Debug, PartialEq)]
pub struct Operand(pub(super) Kind);

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Kind {
    Constant(Value),
    Handle(u32),
    /// `self`
    Myself,
    /// `outbox` or `config`
    Helper(&'static str),
    /// The address of a worker or service that the script does not have to declare.
    Service(String),
    Instance(String, Box<Operand>),
    Sender(u32),
    /// The result of a reactive function, which a worker can wait for.
    Value(String, Vec<Operand>),
    /// A named state of a worker, which another worker can wait for.
    StateOf(Box<Operand>, String),
    /// `readState`: the operand to read, and the selector function's parameter number and body.
    Read(Box<Operand>, u32, Expr),
    Compute(Vec<Operand>, Vec<u32>, Expr),
    /// An object literal whose values are operands.
    Object(Vec<(String, Operand)>),
    List(Vec<Operand>),
}

/// Returns the address of a worker or service.
pub fn service(name: &str) -> Operand {
    Operand(Kind::Service(name.to_owned()))
}

/// Returns the address of the instance `NAME/KEY`.
pub fn instance(name: &str, key: impl Into<Operand>) -> Operand {
    Operand(Kind::Instance(name.to_owned(), Box::new(key.into())))
}

impl Operand {
    /// Builds an object whose values may be known only at run time.
    pub fn object<const N: usize>(parts: [(&str, Operand); N]) -> Operand {
        let parts = parts
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value));
        Operand(Kind::Object(parts.collect()))
    }

    /// Builds an array whose elements may be known only at run time.
    pub fn list(items: impl IntoIterator<Item = Operand>) -> Operand {
        Operand(Kind::List(items.into_iter().collect()))
    }
}

impl From<Handle> for Operand {
    fn from(handle: Handle) -> Operand {
        Operand(Kind::Handle(handle.0))
    }
}

macro_rules! constants {
    ($($kind:ty),*) => {
        $(impl From<$kind> for Operand {
            fn from(value: $kind) -> Operand {
                Operand(Kind::Constant(Value::from(value)))
            }
        })*
    };
}

constants!(i32, u32, f64, bool, &str, String, Value);
