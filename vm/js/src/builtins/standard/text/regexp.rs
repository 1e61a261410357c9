//! The `RegExp` constructor, its accessors, `exec`, `test`, `compile` and `toString`.

use std::sync::{Arc, LazyLock};

use crate::builtins::regexp::{
    Match, compile, expression_of, is_regexp, last_index, match_array, receiver, search_from,
    set_last_index, text_or_empty,
};
use crate::builtins::support::{TextBuilder, argument, natives};
use crate::data::value::{HeapId, NativeIndex, Value};
use crate::error::Trap;
use crate::image::{
    self, Attributes, Class, HeapNode, Intrinsic, Key, Payload, Slot, data_property,
};
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::machine::{Machine, is_truthy};
use crate::regex::{Flags, RegExpData};
use crate::text::Text;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "RegExp" / 2 => |machine, _, arguments| construct(machine, &Value::Undefined, arguments);
        "new RegExp" / 2 => construct;
        "get RegExp[@@species]" / 0 => |_, this, _| Ok(*this);
        "RegExp.prototype.exec" / 1 => exec;
        "RegExp.prototype.test" / 1 => test;
        "RegExp.prototype.compile" / 2 => recompile;
        "RegExp.prototype.toString" / 0 => to_string;
        "get RegExp.prototype.source" / 0 => source;
        "get RegExp.prototype.flags" / 0 => flags;
        "get RegExp.prototype.hasIndices" / 0 => |machine, this, _| flag(machine, this, "hasIndices", Flags::INDICES);
        "get RegExp.prototype.global" / 0 => |machine, this, _| flag(machine, this, "global", Flags::GLOBAL);
        "get RegExp.prototype.ignoreCase" / 0 => |machine, this, _| flag(machine, this, "ignoreCase", Flags::IGNORE_CASE);
        "get RegExp.prototype.multiline" / 0 => |machine, this, _| flag(machine, this, "multiline", Flags::MULTILINE);
        "get RegExp.prototype.dotAll" / 0 => |machine, this, _| flag(machine, this, "dotAll", Flags::DOT_ALL);
        "get RegExp.prototype.unicode" / 0 => |machine, this, _| flag(machine, this, "unicode", Flags::UNICODE);
        "get RegExp.prototype.unicodeSets" / 0 => |machine, this, _| flag(machine, this, "unicodeSets", Flags::UNICODE_SETS);
        "get RegExp.prototype.sticky" / 0 => |machine, this, _| flag(machine, this, "sticky", Flags::STICKY);
    },
    constants: &[],
};

/// The properties that `flags` reads, with their letters.
const FLAG_PROPERTIES: [(&str, char); 8] = [
    ("hasIndices", 'd'),
    ("global", 'g'),
    ("ignoreCase", 'i'),
    ("multiline", 'm'),
    ("dotAll", 's'),
    ("unicode", 'u'),
    ("unicodeSets", 'v'),
    ("sticky", 'y'),
];

/// The names and keys of `flags` and the properties that it reads.
static ACCESSORS: LazyLock<Vec<(&str, Key)>> = LazyLock::new(|| {
    let names = FLAG_PROPERTIES
        .iter()
        .map(|(name, _)| *name)
        .chain(["flags"]);
    names.map(|name| (name, name.into())).collect()
});

/// Returns a regular expression if no script code can observe how a built-in uses it: it is no instance of a subclass,
/// has only a numeric `lastIndex`, and inherits the original `exec` and flag accessors.
pub(super) fn unmodified<'p>(machine: &Machine<'p>, value: &Value<'p>) -> Option<Arc<RegExpData>> {
    let (node, prototype) = (
        machine.node(value.as_node()?),
        Intrinsic::RegExpPrototype.id(),
    );
    let inherited = |key: Key| data_property(|id| Some(machine.node(id)), prototype, &key);
    let is_index = |entry: &image::Entry| {
        entry.attributes() == Attributes::WRITABLE && entry.value.as_number().is_some()
    };
    let is_unmodified = node.prototype == Some(prototype)
        && node.properties.len() == 1
        && node.properties.iter().all(is_index)
        && inherited("exec".into())?.as_node() == Some(Intrinsic::RegExpExec.id())
        && inherited(Intrinsic::SymbolMatch.into()).is_some()
        && ACCESSORS
            .iter()
            .all(|(name, key)| getter_name(machine, key) == Some(name));
    expression_of(machine, value).filter(|_| is_unmodified)
}

/// Returns which of the built-in getters of `RegExp.prototype` implements one of its properties.
fn getter_name(machine: &Machine<'_>, property: &Key) -> Option<&'static str> {
    let prototype = machine.node(Intrinsic::RegExpPrototype.id());
    let accessor = machine.node(prototype.properties.get(property.slot())?.value.as_node()?);
    let getter = machine.node(accessor.slot(0).as_node()?);
    (accessor.class == Class::Accessor && getter.class == Class::Native)
        .then(|| {
            machine
                .code
                .built_ins()
                .get(NativeIndex(u64::from(getter.word)))
                .name
        })?
        .strip_prefix("get RegExp.prototype.")
}

fn allocate<'p>(
    machine: &mut Machine<'p>,
    prototype: HeapId,
    expression: Arc<RegExpData>,
) -> Completion<'p> {
    let mut node =
        HeapNode::new(Class::RegExp, Some(prototype)).with_payload(Payload::RegExp(expression));
    node.properties.insert(
        image::NAMES.last_index.slot(),
        Slot::Number(0.0),
        Attributes::WRITABLE,
    );
    machine.note_pattern();
    machine.allocate(node).map(Value::Node)
}

/// `RegExpCreate`
pub(super) fn create<'p>(
    machine: &mut Machine<'p>,
    pattern: &Value<'p>,
    flags: &str,
) -> Completion<'p> {
    let pattern = text_or_empty(machine, pattern)?;
    let expression = compile(machine, pattern, &flags.into())?;
    allocate(machine, Intrinsic::RegExpPrototype.id(), expression)
}

/// Implements the constructor. `new_target` is `undefined` for a call without `new`.
fn construct<'p>(
    machine: &mut Machine<'p>,
    new_target: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (mut pattern, mut flags) = (*argument(arguments, 0), *argument(arguments, 1));
    let is_pattern = is_regexp(machine, &pattern)?;
    if new_target.is_undefined()
        && is_pattern
        && flags.is_undefined()
        && machine.get_of(&pattern, "constructor")?.as_node() == Some(Intrinsic::RegExp.id())
    {
        return Ok(pattern);
    }
    let original = expression_of(machine, &pattern);
    if is_pattern && original.is_none() {
        let object = pattern;
        pattern = machine.get_of(&object, "source")?;
        if flags.is_undefined() {
            flags = machine.get_of(&object, "flags")?;
        }
    }
    let prototype = machine.prototype_for(new_target, Intrinsic::RegExpPrototype)?;
    let expression = compiled(machine, original, &pattern, &flags)?;
    allocate(machine, prototype, expression)
}

/// Compiles the source of `original` if there is one, or else `pattern`. A copy shares the compiled program.
fn compiled<'p>(
    machine: &mut Machine<'p>,
    original: Option<Arc<RegExpData>>,
    pattern: &Value<'p>,
    flags: &Value<'p>,
) -> Result<Arc<RegExpData>, Trap> {
    let source = match &original {
        Some(original) => original.source().clone(),
        None => text_or_empty(machine, pattern)?,
    };
    let letters = text_or_empty(machine, flags)?;
    let parsed = letters.as_keyword().and_then(Flags::parse);
    match original.filter(|original| flags.is_undefined() || parsed == Some(original.flags())) {
        Some(original) => Ok(original),
        None => compile(machine, source, &letters),
    }
}

fn recompile<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = machine.require_class(this, Class::RegExp, "RegExp.prototype.compile")?;
    if machine.node(object).has(image::Flags::FROZEN) {
        return Err(machine.frozen_error(
            "change a regular expression",
            "`new RegExp(pattern, flags)`",
        ));
    }
    let (pattern, flags) = (argument(arguments, 0), argument(arguments, 1));
    let original = expression_of(machine, pattern);
    if original.is_some() && !flags.is_undefined() {
        return Err(machine
            .type_error("`compile` takes no flags with a regular expression; pass its `source`"));
    }
    let expression = compiled(machine, original, pattern, flags)?;
    machine.node_mut(object).payload = Payload::RegExp(expression);
    set_last_index(machine, this, 0).map(|()| *this)
}

fn is_prototype(value: &Value<'_>) -> bool {
    value.as_node() == Some(Intrinsic::RegExpPrototype.id())
}

fn source<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    if is_prototype(this) {
        return Ok(machine.text("(?:)"));
    }
    let expression = receiver(machine, this, "source")?;
    Ok(machine.text(expression.escaped_source().clone()))
}

fn flag<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    name: &str,
    flag: Flags,
) -> Completion<'p> {
    if is_prototype(this) {
        return Ok(Value::Undefined);
    }
    Ok(Value::boolean(
        receiver(machine, this, name)?.flags().has(flag),
    ))
}

fn flags<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let object = machine.require_node(this, "the receiver of `flags`")?;
    let mut letters = String::new();
    for (name, letter) in FLAG_PROPERTIES {
        if is_truthy(&machine.get(object, name)?) {
            letters.push(letter);
        }
    }
    machine.new_text(letters)
}

fn to_string<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let object = machine.require_node(this, "the receiver of `RegExp.prototype.toString`")?;
    let mut literal = TextBuilder::default();
    for name in ["source", "flags"] {
        let part = machine.get(object, name)?;
        let part = machine.to_text(&part)?;
        literal.push_str(machine, "/")?;
        literal.push_text(machine, &part)?;
    }
    literal.finish_value(machine)
}

/// `RegExpBuiltinExec`, without building the array.
fn search<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    text: &Text,
) -> Result<Option<(Arc<RegExpData>, Match)>, Trap> {
    machine.require_class(this, Class::RegExp, "RegExp.prototype.exec")?;
    // Converting `lastIndex` can call `compile`, so the pattern is read afterwards.
    let start = last_index(machine, this)?;
    let expression = receiver(machine, this, "exec")?;
    Ok(search_from(machine, this, &expression, text, start)?.map(|found| (expression, found)))
}

fn exec<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    machine.require_class(this, Class::RegExp, "RegExp.prototype.exec")?;
    let text = machine.to_text(argument(arguments, 0))?;
    match search(machine, this, &text)? {
        Some((expression, found)) => match_array(machine, &expression, &text, &found),
        None => Ok(Value::Null),
    }
}

/// Returns the `exec` method of an object unless it is the built-in one.
fn custom_exec<'p>(machine: &mut Machine<'p>, this: &Value<'p>) -> Result<Option<Value<'p>>, Trap> {
    let method = machine.get_of(this, "exec")?;
    Ok(Some(method).filter(|method| {
        method.is_function() && method.as_node() != Some(Intrinsic::RegExpExec.id())
    }))
}

fn call_exec<'p>(
    machine: &mut Machine<'p>,
    method: &Value<'p>,
    this: &Value<'p>,
    text: &'p Text,
) -> Result<Option<HeapId>, Trap> {
    match machine.call_with_receiver(method, this, &[Value::Text(text)])? {
        Value::Null => Ok(None),
        result => machine
            .require_node(&result, "a result of `exec` other than `null`")
            .map(Some),
    }
}

/// `RegExpExec`
pub(super) fn execute<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    text: &'p Text,
) -> Result<Option<HeapId>, Trap> {
    machine.spend(1)?;
    match custom_exec(machine, this)? {
        Some(method) => call_exec(machine, &method, this, text),
        None => Ok(exec(machine, this, &[Value::Text(text)])?.as_node()),
    }
}

/// Checks that the receiver of a method is an object, and converts its first argument to a string.
pub(super) fn subject<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<(HeapId, &'p Text), Trap> {
    let object = machine.require_node(this, "the receiver of a `RegExp` method")?;
    match argument(arguments, 0) {
        Value::Text(text) => Ok((object, text)),
        other => machine
            .to_text(other)
            .map(|text| (object, machine.keep_text(text))),
    }
}

fn test<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (_, text) = subject(machine, this, arguments)?;
    Ok(Value::boolean(match custom_exec(machine, this)? {
        Some(method) => call_exec(machine, &method, this, text)?.is_some(),
        None => search(machine, this, text)?.is_some(),
    }))
}
