//! The error constructors and prototypes, and V8's `Error.captureStackTrace`, on which many packages rely.

use super::{Library, Realm};
use crate::builtins::support::{TextBuilder, argument, natives};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Attributes, Class, HeapNode, Intrinsic};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::{Completion, Descriptor};
use crate::text::Text;

/// Implements a constructor, called with or without `new`, given the prototype of its instances.
macro_rules! error {
    (new $prototype:ident) => {
        |machine, new_target, arguments| {
            construct(machine, new_target, arguments, Intrinsic::$prototype).map(Value::Node)
        }
    };
    ($prototype:ident) => {
        |machine, _, arguments| {
            construct(machine, &Value::Undefined, arguments, Intrinsic::$prototype).map(Value::Node)
        }
    };
}

pub(super) static LIBRARY: Library = Library {
    families: &[&Family {
        natives: natives! {
            "Error" / 1 => error!(ErrorPrototype);
            "new Error" / 1 => error!(new ErrorPrototype);
            "TypeError" / 1 => error!(TypeErrorPrototype);
            "new TypeError" / 1 => error!(new TypeErrorPrototype);
            "RangeError" / 1 => error!(RangeErrorPrototype);
            "new RangeError" / 1 => error!(new RangeErrorPrototype);
            "SyntaxError" / 1 => error!(SyntaxErrorPrototype);
            "new SyntaxError" / 1 => error!(new SyntaxErrorPrototype);
            "ReferenceError" / 1 => error!(ReferenceErrorPrototype);
            "new ReferenceError" / 1 => error!(new ReferenceErrorPrototype);
            "EvalError" / 1 => error!(EvalErrorPrototype);
            "new EvalError" / 1 => error!(new EvalErrorPrototype);
            "URIError" / 1 => error!(UriErrorPrototype);
            "new URIError" / 1 => error!(new UriErrorPrototype);
            "AggregateError" / 2 => |machine, _, arguments| construct_aggregate(machine, &Value::Undefined, arguments);
            "new AggregateError" / 2 => construct_aggregate;
            "Error.captureStackTrace" / 2 => capture_stack_trace;
            "Error.prototype.toString" / 0 => to_string;
        },
        constants: &[],
    }],
    setup,
};

fn setup(realm: &mut Realm) {
    let is_error = |intrinsic: &Intrinsic| {
        *intrinsic == Intrinsic::ErrorPrototype
            || intrinsic.parent() == Some(Intrinsic::ErrorPrototype)
    };
    for prototype in Intrinsic::ALL.iter().copied().filter(is_error) {
        let name = prototype.name().trim_end_matches(".prototype");
        realm.value(prototype, "name", name, Attributes::METHOD);
        realm.value(prototype, "message", "", Attributes::METHOD);
    }
    realm.value(Intrinsic::Error, "stackTraceLimit", 10.0, Attributes::ALL);
}

/// Creates an error from a message and options. Its stack omits the constructors of subclasses.
fn construct<'p>(
    machine: &mut Machine<'p>,
    new_target: &Value<'p>,
    arguments: &[Value<'p>],
    default: Intrinsic,
) -> Result<HeapId, Trap> {
    let prototype = machine.prototype_for(new_target, default)?;
    let error = machine.allocate(HeapNode::new(Class::Error, Some(prototype)))?;
    let message = argument(arguments, 0);
    if !message.is_undefined() {
        let message = machine.to_text(message)?;
        machine.spend_on_units(message.len())?;
        machine.insert(error, "message", message, Attributes::METHOD)?;
    }
    if let Some(options) = argument(arguments, 1).as_node()
        && machine.has(options, "cause")?
    {
        let cause = machine.get(options, "cause")?;
        machine.insert(error, "cause", cause, Attributes::METHOD)?;
    }
    machine.capture_callers(error, new_target);
    machine.note_author(error, new_target);
    // Capturing counts the memory of the stack without checking the limit.
    machine.charge(0).map(|()| error)
}

fn construct_aggregate<'p>(
    machine: &mut Machine<'p>,
    new_target: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let rest = arguments.get(1..).unwrap_or_default();
    let error = construct(
        machine,
        new_target,
        rest,
        Intrinsic::AggregateErrorPrototype,
    )?;
    let cursor = machine.cursor(argument(arguments, 0))?;
    let errors = machine.remaining_values(cursor)?;
    machine.insert(error, "errors", errors, Attributes::METHOD)?;
    Ok(Value::Node(error))
}

fn capture_stack_trace<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = machine.require_node(
        argument(arguments, 0),
        "the target of `Error.captureStackTrace`",
    )?;
    if machine.node(object).class == Class::Proxy {
        return Err(machine.type_error("cannot capture a stack on a proxy; pass its target"));
    }
    // Defining the property first rejects a frozen object.
    machine.define(
        object,
        "stack",
        Descriptor::data(Value::Undefined, Attributes::METHOD),
    )?;
    machine.capture_callers(object, argument(arguments, 1));
    machine.charge(0).map(|()| Value::Undefined)
}

fn to_string<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let error = machine.require_node(this, "the receiver of `Error.prototype.toString`")?;
    let mut part = |key: &str, default: &str| match machine.get(error, key)? {
        Value::Undefined => Ok(Text::from(default)),
        value => machine.to_text(&value),
    };
    let (name, message) = (part("name", "Error")?, part("message", "")?);
    let mut text = TextBuilder::default();
    text.push_text(machine, &name)?;
    if !name.is_empty() && !message.is_empty() {
        text.push_str(machine, ": ")?;
    }
    text.push_text(machine, &message)?;
    text.finish_value(machine)
}
