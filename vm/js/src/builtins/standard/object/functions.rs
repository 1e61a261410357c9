//! `Function`, its prototype, and `eval`. Code cannot be compiled at run time.

use crate::builtins::standard::Realm;
use crate::builtins::standard::coroutines::from_source;
use crate::builtins::support::{argument, natives};
use crate::bytecode::standard::FileOrigin;
use crate::data::FunctionIndex;
use crate::data::value::{NativeIndex, Value};
use crate::image::{Attributes, Class, Flags, HeapNode, Intrinsic, Slot};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::text::Text;
use crate::text::number::to_integer;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "Function" / 1 => from_source;
        "new Function" / 1 => from_source;
        "eval" / 1 => eval;
        "Function.prototype.apply" / 2 => apply;
        "Function.prototype.bind" / 1 => bind;
        "Function.prototype.call" / 1 => |machine, this, arguments| machine.call_with_receiver(this, argument(arguments, 0), arguments.get(1..).unwrap_or_default());
        "Function.prototype.toString" / 0 => to_string;
        "Function.prototype[@@hasInstance]" / 1 => |machine, this, arguments| machine.ordinary_has_instance(argument(arguments, 0), this).map(Value::boolean);
    },
    constants: &[],
};

pub(super) fn setup(realm: &mut Realm) {
    let (prototype, thrower) = (Intrinsic::FunctionPrototype, Intrinsic::ThrowTypeError);
    realm.value(
        prototype,
        Intrinsic::SymbolHasInstance,
        Intrinsic::FunctionHasInstance.id(),
        Attributes::NONE,
    );
    realm.value(thrower, "length", 0.0, Attributes::NONE);
    realm.value(thrower, "name", "", Attributes::NONE);
    realm
        .node(thrower.id())
        .set_flag(Flags::NOT_EXTENSIBLE, true);
    let accessor = HeapNode::internal(Class::Accessor, [thrower.id().into(), thrower.id().into()]);
    let accessor = realm.add(accessor, false);
    for name in ["arguments", "caller"] {
        realm.value(
            prototype,
            name,
            accessor,
            Attributes::CONFIGURABLE.with(Attributes::ACCESSOR, true),
        );
    }
}

fn eval<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    match argument(arguments, 0) {
        Value::Text(_) => from_source(machine, this, arguments),
        other => Ok(*other),
    }
}

fn apply<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    machine.require_function(this)?;
    let passed = match argument(arguments, 1) {
        Value::Undefined | Value::Null => Vec::new(),
        list => machine.list_of(list)?,
    };
    machine.call_with_receiver(this, argument(arguments, 0), &passed)
}

fn bind<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    machine.require_function(this)?;
    let target = machine.require_node(this, "the target of `bind`")?;
    let leading = arguments.get(1..).unwrap_or_default();
    let slots = [this, argument(arguments, 0)].into_iter().chain(leading);
    let mut node = HeapNode::new(Class::Bound, machine.prototype(target)?)
        .with_slots(slots.map(|value| Slot::from(*value)).collect::<Vec<_>>());
    node.set_flag(Flags::CONSTRUCTOR, machine.is_constructor(this));
    let bound = machine.allocate_marked(node, true)?;

    let length = match machine.own_descriptor(target, &"length".into())? {
        Some(_) => machine
            .get(target, "length")?
            .as_number()
            .map_or(0.0, to_integer),
        None => 0.0,
    };
    let length = length - leading.len() as f64;
    machine.insert(
        bound,
        "length",
        if length > 0.0 { length } else { 0.0 },
        Attributes::CONFIGURABLE,
    )?;
    let name = machine
        .get(target, "name")?
        .as_text()
        .cloned()
        .unwrap_or_default();
    machine.charge(32 + name.byte_size())?;
    machine.insert(
        bound,
        "name",
        Text::from("bound ").concat(&name),
        Attributes::CONFIGURABLE,
    )?;
    Ok(Value::Node(bound))
}

/// Returns the source text. The runtime's own functions look like built-ins, so their text is not part of the API.
fn to_string<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    machine.require_function(this)?;
    let function = machine.require_node(this, "the receiver of `toString`")?;
    let (code, node) = (machine.code, machine.node(function));
    let name = match (node.class, code.functions.get(node.word as usize)) {
        (Class::Native, _) => code
            .built_ins()
            .get(NativeIndex(u64::from(node.word)))
            .function_name(),
        (Class::Closure, Some(function)) => {
            let details = code.details(FunctionIndex(node.word));
            let source = code.sources.slice(function.span);
            if !source.is_empty()
                && details.is_some_and(|details| details.origin != FileOrigin::Runtime)
            {
                machine.spend_on_units(source.len())?;
                return machine.new_text(source);
            }
            function.name.clone()
        }
        _ => Text::empty(),
    };
    machine.new_text(format!("function {name}() {{ [native code] }}"))
}
