//! The `String` constructor, the string iterator, and the methods that delegate to a pattern object.

use super::patterns::{flags_of, has_flag};
use super::regexp::create;
use crate::builtins::regexp::is_regexp;
use crate::builtins::string::parts::{split_limit, split_text};
use crate::builtins::string::receiver_text;
use crate::builtins::string::replacing::{replace_all_text, replace_text};
use crate::builtins::support::{TextBuilder, argument, natives};
use crate::data::value::Value;
use crate::error::Trap;
use crate::image::{Class, HeapNode, Intrinsic};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::text::Text;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "String" / 1 => string;
        "new String" / 1 => construct;
        "String.raw" / 1 => raw;
        "String.prototype.match" / 1 => |machine, this, arguments| find(machine, this, arguments, "match", Intrinsic::SymbolMatch);
        "String.prototype.matchAll" / 1 => match_all;
        "String.prototype.search" / 1 => |machine, this, arguments| find(machine, this, arguments, "search", Intrinsic::SymbolSearch);
        "String.prototype.replace" / 2 => replace;
        "String.prototype.replaceAll" / 2 => replace_all;
        "String.prototype.split" / 2 => split;
        "String.prototype[@@iterator]" / 0 => iterator;
        "StringIterator.prototype.next" / 0 => next;
    },
    constants: &[],
};

fn string<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    match arguments.first() {
        None => Ok(machine.text("")),
        Some(Value::Symbol(symbol)) => {
            let description = machine
                .node(*symbol)
                .slot(0)
                .as_text()
                .cloned()
                .unwrap_or_default();
            machine.new_text(Text::join(
                [&"Symbol(".into(), &description, &")".into()].into_iter(),
            ))
        }
        Some(value) => machine.to_text(value).map(|text| machine.text(text)),
    }
}

fn construct<'p>(
    machine: &mut Machine<'p>,
    new_target: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let text = arguments
        .first()
        .map_or(Ok(Text::empty()), |value| machine.to_text(value))?;
    let prototype = machine.prototype_for(new_target, Intrinsic::StringPrototype)?;
    machine
        .allocate(HeapNode::new(Class::Primitive, Some(prototype)).with_slots([text.into()]))
        .map(Value::Node)
}

fn raw<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let template = machine.to_object(argument(arguments, 0))?;
    let literals = machine.get(template, "raw")?;
    let literals = machine.to_object(&literals)?;
    let mut builder = TextBuilder::default();
    for index in 0..machine.length_of(literals)? {
        machine.spend(1)?;
        if let Some(substitution) = arguments.get(index as usize).filter(|_| index > 0) {
            let substitution = machine.to_text(substitution)?;
            builder.push_text(machine, &substitution)?;
        }
        let literal = machine.get(literals, index)?;
        let literal = machine.to_text(&literal)?;
        builder.push_text(machine, &literal)?;
    }
    builder.finish_value(machine)
}

/// Throws if the receiver is `undefined` or `null`, without converting it.
fn require_receiver<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    name: &str,
) -> Result<(), Trap> {
    if this.is_nullish() {
        receiver_text(machine, this, name).map(drop)
    } else {
        Ok(())
    }
}

/// Calls the method that a pattern object has under `symbol`. Returns `None` if there is none.
fn delegate<'p>(
    machine: &mut Machine<'p>,
    pattern: &Value<'p>,
    name: &str,
    symbol: Intrinsic,
    passed: &[Value<'p>],
) -> Result<Option<Value<'p>>, Trap> {
    require_receiver(machine, argument(passed, 0), name)?;
    if pattern.as_node().is_none() {
        return Ok(None);
    }
    let method = machine.method(pattern, symbol)?;
    method
        .map(|method| machine.call_with_receiver(&method, pattern, passed))
        .transpose()
}

/// Implements `match`, `matchAll` and `search`, which compile any other pattern to a regular expression.
fn find<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
    name: &str,
    symbol: Intrinsic,
) -> Completion<'p> {
    let pattern = argument(arguments, 0);
    if let Some(result) = delegate(machine, pattern, name, symbol, &[*this])? {
        return Ok(result);
    }
    let text = receiver_text(machine, this, name)?;
    let expression = create(
        machine,
        pattern,
        if symbol == Intrinsic::SymbolMatchAll {
            "g"
        } else {
            ""
        },
    )?;
    machine.invoke(&expression, symbol, &[Value::Text(text)])
}

/// Throws if the pattern is a regular expression without the flag `g`.
fn require_global<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    pattern: &Value<'p>,
    name: &str,
) -> Result<(), Trap> {
    require_receiver(machine, this, name)?;
    if !is_regexp(machine, pattern)? {
        return Ok(());
    }
    let flags = flags_of(machine, pattern)?;
    if has_flag(&flags, b'g') {
        Ok(())
    } else {
        Err(machine.type_error(format!(
            "`{name}` needs a regular expression with the flag g: write `/…/g`"
        )))
    }
}

fn match_all<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    require_global(machine, this, argument(arguments, 0), "matchAll")?;
    find(
        machine,
        this,
        arguments,
        "matchAll",
        Intrinsic::SymbolMatchAll,
    )
}

fn replace<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (pattern, passed) = (argument(arguments, 0), [*this, *argument(arguments, 1)]);
    if let Some(result) = delegate(
        machine,
        pattern,
        "replace",
        Intrinsic::SymbolReplace,
        &passed,
    )? {
        return Ok(result);
    }
    let text = receiver_text(machine, this, "replace")?;
    replace_text(machine, text, arguments)
}

fn replace_all<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (pattern, passed) = (argument(arguments, 0), [*this, *argument(arguments, 1)]);
    require_global(machine, this, pattern, "replaceAll")?;
    if let Some(result) = delegate(
        machine,
        pattern,
        "replaceAll",
        Intrinsic::SymbolReplace,
        &passed,
    )? {
        return Ok(result);
    }
    let text = receiver_text(machine, this, "replaceAll")?;
    replace_all_text(machine, text, arguments)
}

fn split<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (separator, limit) = (argument(arguments, 0), argument(arguments, 1));
    if let Some(result) = delegate(
        machine,
        separator,
        "split",
        Intrinsic::SymbolSplit,
        &[*this, *limit],
    )? {
        return Ok(result);
    }
    let text = receiver_text(machine, this, "split")?;
    let limit = split_limit(machine, limit)?;
    let separator = match separator {
        Value::Undefined => Value::Undefined,
        other => machine.to_text(other).map(|text| machine.text(text))?,
    };
    split_text(machine, text, &separator, limit)
}

fn iterator<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let text = receiver_text(machine, this, "[Symbol.iterator]")?;
    let node = HeapNode::new(
        Class::StringIterator,
        Some(Intrinsic::StringIteratorPrototype.id()),
    );
    machine
        .allocate(node.with_slots([text.clone().into(), 0.0.into()]))
        .map(Value::Node)
}

fn next<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let iterator = machine.require_class(this, Class::StringIterator, "next")?;
    let node = machine.node(iterator);
    let at = node.slot(1).as_number().unwrap_or(0.0) as u32 as usize;
    let character = node
        .slot(0)
        .as_text()
        .and_then(|text| Some(text.slice(at, at + text.code_point_at(at)?.1)));
    let Some(character) = character else {
        return machine.iterator_result(Value::Undefined, true);
    };
    machine.set_field(iterator, 1, (at + character.len()) as f64);
    let character = machine.new_text(character)?;
    machine.iterator_result(character, false)
}
