//! [`operations!`]: declares the scheduler's operations with the types of their arguments.

use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::machine::standard::Completion;

pub(super) fn text_of(value: &Value<'_>) -> String {
    let text = value.as_text();
    text.map(|text| text.to_string_lossy()).unwrap_or_default()
}

/// The type of an argument. Only the runtime calls operations, so a wrong value needs no error.
pub(super) trait Argument<'p> {
    fn read(value: Option<Value<'p>>) -> Self;
}

/// An argument for which `undefined` differs from no value.
pub(super) struct Given<'p>(pub(super) Option<Value<'p>>);

impl<'p> Argument<'p> for Given<'p> {
    fn read(value: Option<Value<'p>>) -> Self {
        Given(value)
    }
}

impl<'p> Argument<'p> for Value<'p> {
    fn read(value: Option<Value<'p>>) -> Self {
        value.unwrap_or(Value::Undefined)
    }
}

impl Argument<'_> for String {
    fn read(value: Option<Value<'_>>) -> Self {
        value.as_ref().map(text_of).unwrap_or_default()
    }
}

impl Argument<'_> for bool {
    fn read(value: Option<Value<'_>>) -> Self {
        value.as_ref().is_some_and(js::machine::is_truthy)
    }
}

impl Argument<'_> for Option<HeapId> {
    fn read(value: Option<Value<'_>>) -> Self {
        value?.as_node()
    }
}

/// The type of a result.
pub(super) trait Output<'p> {
    fn complete(self) -> Completion<'p>;
}

impl<'p> Output<'p> for Value<'p> {
    fn complete(self) -> Completion<'p> {
        Ok(self)
    }
}

impl<'p> Output<'p> for () {
    fn complete(self) -> Completion<'p> {
        Ok(Value::Undefined)
    }
}

impl<'p> Output<'p> for bool {
    fn complete(self) -> Completion<'p> {
        Ok(self.into())
    }
}

impl<'p, T: Output<'p>> Output<'p> for Result<T, Trap> {
    fn complete(self) -> Completion<'p> {
        self?.complete()
    }
}

/// Defines `Scheduler::operation` from rows of the form `"name"(argument: Type) => expression;`.
macro_rules! operations {
    ($scheduler:ident; $($name:literal($($argument:ident: $type:ty),*) => $run:expr;)*) => {
        impl<'p> Scheduler<'_, 'p> {
            /// Returns `None` for a name that is no such operation.
            pub(super) fn operation(&mut self, name: &str, arguments: &[Value<'p>]) -> Option<Completion<'p>> {
                let $scheduler = self;
                let mut arguments = arguments.iter().copied();
                match name {
                    $($name => {
                        $(let $argument: $type = table::Argument::read(arguments.next());)*
                        #[allow(clippy::unit_arg, reason = "some operations have no result")]
                        let result = table::Output::complete($run);
                        Some(result)
                    })*
                    _ => None,
                }
            }
        }
    };
}
pub(super) use operations;
