//! The methods that neither modify nor create an array. Typed arrays share them.

use super::elements::{ArrayLike, Elements, Kind};
use crate::builtins::support::{TextBuilder, argument, natives, position_at};
use crate::data::value::{Value, same_value_zero};
use crate::error::Trap;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::machine::{Machine, is_truthy};
use crate::text::Text;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "Array.prototype.at" / 1 @host => at::<ArrayLike>;
        "Array.prototype.every" / 1 @host => every::<ArrayLike>;
        "Array.prototype.find" / 1 @host => find::<ArrayLike, FORWARD>;
        "Array.prototype.findIndex" / 1 @host => find_index::<ArrayLike, FORWARD>;
        "Array.prototype.findLast" / 1 @host => find::<ArrayLike, BACKWARD>;
        "Array.prototype.findLastIndex" / 1 @host => find_index::<ArrayLike, BACKWARD>;
        "Array.prototype.forEach" / 1 @host => for_each::<ArrayLike>;
        "Array.prototype.includes" / 1 @host => includes::<ArrayLike>;
        "Array.prototype.indexOf" / 1 @host => index_of::<ArrayLike>;
        "Array.prototype.join" / 1 => join::<ArrayLike>;
        "Array.prototype.lastIndexOf" / 1 @host => last_index_of::<ArrayLike>;
        "Array.prototype.reduce" / 1 @host => reduce::<ArrayLike, FORWARD>;
        "Array.prototype.reduceRight" / 1 @host => reduce::<ArrayLike, BACKWARD>;
        "Array.prototype.some" / 1 @host => some::<ArrayLike>;
        "Array.prototype.toLocaleString" / 0 => to_locale_string::<ArrayLike>;
        "Array.prototype.toString" / 0 => to_string;
    },
    constants: &[],
};

/// Selects ascending indices.
pub(crate) const FORWARD: bool = true;
/// Selects descending indices.
pub(crate) const BACKWARD: bool = false;

/// Iterates over the indices below a length in either direction.
pub(super) fn indices(length: u64, is_forward: bool) -> impl Iterator<Item = u64> {
    (0..length).map(move |step| if is_forward { step } else { length - 1 - step })
}

/// The receiver, the callback and its `this`, for a method such as `forEach`.
#[derive(Clone, Copy)]
pub(crate) struct Visitor<'p> {
    pub(crate) source: Elements,
    function: Value<'p>,
    this: Value<'p>,
}

impl<'p> Visitor<'p> {
    /// Checks the receiver and the callback.
    pub(crate) fn new<K: Kind>(
        machine: &mut Machine<'p>,
        this: &Value<'p>,
        arguments: &[Value<'p>],
    ) -> Result<Visitor<'p>, Trap> {
        let source = K::elements(machine, this)?;
        let function = *argument(arguments, 0);
        machine.require_function(&function)?;
        Ok(Visitor {
            source,
            function,
            this: *argument(arguments, 1),
        })
    }

    /// Calls the callback for one element.
    #[inline]
    pub(crate) fn call(
        &self,
        machine: &mut Machine<'p>,
        item: Value<'p>,
        index: u64,
    ) -> Completion<'p> {
        let arguments = [item, Value::number(index as f64), self.source.value()];
        machine.call_with_receiver(&self.function, &self.this, &arguments)
    }

    /// Calls the callback for each element until `is_last` accepts its result. Returns whether that happened.
    fn until<K: Kind>(
        &self,
        machine: &mut Machine<'p>,
        is_last: fn(&Value<'p>) -> bool,
    ) -> Result<bool, Trap> {
        for index in 0..self.source.length {
            if let Some(item) = self.source.visited::<K>(machine, index)?
                && is_last(&self.call(machine, item, index)?)
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// `FindViaPredicate`. Returns the index and the element.
    fn find(&self, machine: &mut Machine<'p>, is_forward: bool) -> Result<(f64, Value<'p>), Trap> {
        for index in indices(self.source.length, is_forward) {
            let item = self.source.get(machine, index)?;
            if is_truthy(&self.call(machine, item, index)?) {
                return Ok((index as f64, item));
            }
        }
        Ok((-1.0, Value::Undefined))
    }
}

/// `forEach`
pub(crate) fn for_each<'p, K: Kind>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    Visitor::new::<K>(machine, this, arguments)?.until::<K>(machine, |_| false)?;
    Ok(Value::Undefined)
}

/// `some`
pub(crate) fn some<'p, K: Kind>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    Visitor::new::<K>(machine, this, arguments)?
        .until::<K>(machine, is_truthy)
        .map(Value::boolean)
}

/// `every`
pub(crate) fn every<'p, K: Kind>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let has_failed = Visitor::new::<K>(machine, this, arguments)?
        .until::<K>(machine, |result| !is_truthy(result))?;
    Ok(Value::boolean(!has_failed))
}

/// `find` and `findLast`
pub(crate) fn find<'p, K: Kind, const IS_FORWARD: bool>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (_, item) = Visitor::new::<K>(machine, this, arguments)?.find(machine, IS_FORWARD)?;
    Ok(item)
}

/// `findIndex` and `findLastIndex`
pub(crate) fn find_index<'p, K: Kind, const IS_FORWARD: bool>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (index, _) = Visitor::new::<K>(machine, this, arguments)?.find(machine, IS_FORWARD)?;
    Ok(Value::number(index))
}

/// `reduce` and `reduceRight`
pub(crate) fn reduce<'p, K: Kind, const IS_FORWARD: bool>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let Visitor {
        source, function, ..
    } = Visitor::new::<K>(machine, this, arguments)?;
    let mut total = arguments.get(1).copied();
    for index in indices(source.length, IS_FORWARD) {
        let Some(item) = source.visited::<K>(machine, index)? else {
            continue;
        };
        total = Some(match total {
            None => item,
            Some(total) => {
                let arguments = [total, item, Value::number(index as f64), source.value()];
                machine.call_with_receiver(&function, &Value::Undefined, &arguments)?
            }
        });
    }
    total.ok_or_else(|| machine.type_error("cannot reduce an empty array; pass an initial value"))
}

/// `at`
pub(crate) fn at<'p, K: Kind>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let source = K::elements(machine, this)?;
    match position_at(machine, argument(arguments, 0), source.length as usize)? {
        Some(index) => source.get(machine, index as u64),
        None => Ok(Value::Undefined),
    }
}

/// `includes`
pub(crate) fn includes<'p, K: Kind>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (source, wanted) = (K::elements(machine, this)?, argument(arguments, 0));
    let indices = search_start(machine, source, arguments)?..source.length;
    if let Some(index) = source.find_byte(machine, wanted, indices.clone(), FORWARD)? {
        return Ok(Value::boolean(index >= 0.0));
    }
    for index in indices {
        let item = source.get(machine, index)?;
        let is_equal = match wanted {
            Value::Number(_) => same_value_zero(&item, wanted),
            _ => machine.strict_equal_counted(&item, wanted)?,
        };
        if is_equal {
            return Ok(Value::boolean(true));
        }
    }
    Ok(Value::boolean(false))
}

/// Converts the second argument of a forward search, which is not evaluated for an empty array.
fn search_start<'p>(
    machine: &mut Machine<'p>,
    source: Elements,
    arguments: &[Value<'p>],
) -> Result<u64, Trap> {
    match source.length {
        0 => Ok(0),
        _ => source.position(machine, argument(arguments, 1), 0),
    }
}

/// `indexOf`
pub(crate) fn index_of<'p, K: Kind>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let source = K::elements(machine, this)?;
    let start = search_start(machine, source, arguments)?;
    let (wanted, indices) = (argument(arguments, 0), start..source.length);
    match source.find_byte(machine, wanted, indices.clone(), FORWARD)? {
        Some(index) => Ok(Value::number(index)),
        None => search(machine, source, wanted, indices),
    }
}

/// `lastIndexOf`
pub(crate) fn last_index_of<'p, K: Kind>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let source = K::elements(machine, this)?;
    let end = match arguments.get(1).filter(|_| source.length > 0) {
        None => source.length,
        Some(from) => match machine.to_integer(from)? {
            from if from < 0.0 => (source.length as f64 + from + 1.0) as u64,
            from => source.length.min((from + 1.0) as u64),
        },
    };
    let wanted = argument(arguments, 0);
    match source.find_byte(machine, wanted, 0..end, BACKWARD)? {
        Some(index) => Ok(Value::number(index)),
        None => search(machine, source, wanted, (0..end).rev()),
    }
}

fn search<'p>(
    machine: &mut Machine<'p>,
    source: Elements,
    wanted: &Value<'p>,
    indices: impl Iterator<Item = u64>,
) -> Completion<'p> {
    for index in indices {
        if let Some(item) = source.present(machine, index)?
            && machine.strict_equal_counted(&item, wanted)?
        {
            return Ok(Value::number(index as f64));
        }
    }
    Ok(Value::number(-1.0))
}

/// `join`. An array that contains itself exceeds the limit on nested calls.
pub(crate) fn join<'p, K: Kind>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let source = K::elements(machine, this)?;
    let separator = match argument(arguments, 0) {
        Value::Undefined => Text::from(","),
        separator => machine.to_text(separator)?,
    };
    join_with(machine, source, &separator, |_, item| Ok(item))
}

/// `toLocaleString`
pub(crate) fn to_locale_string<'p, K: Kind>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    _: &[Value<'p>],
) -> Completion<'p> {
    let source = K::elements(machine, this)?;
    join_with(machine, source, &Text::from(","), |machine, item| {
        machine.invoke(&item, "toLocaleString", &[])
    })
}

fn join_with<'p>(
    machine: &mut Machine<'p>,
    source: Elements,
    separator: &Text,
    convert: fn(&mut Machine<'p>, Value<'p>) -> Completion<'p>,
) -> Completion<'p> {
    let mut joined = TextBuilder::default();
    for index in 0..source.length {
        if index > 0 {
            joined.push_text(machine, separator)?;
        }
        let item = source.get(machine, index)?;
        if !item.is_nullish() {
            machine.spend(2)?;
            let item = convert(machine, item)?;
            let text = machine.to_text(&item)?;
            joined.push_text(machine, &text)?;
        }
    }
    joined.finish_value(machine)
}

fn to_string<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let object = machine.to_object(this)?;
    let method = match machine.get(object, "join")? {
        join if join.is_function() => join,
        _ => machine.new_native("Object.prototype.toString", [])?,
    };
    machine.call_with_receiver(&method, &Value::Node(object), &[])
}
