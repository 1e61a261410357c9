//! The string functions of Annex B: `escape`, `unescape` and the HTML methods.

use crate::builtins::string::receiver_text;
use crate::builtins::string::replacing::replace_all_text;
use crate::builtins::support::{TextBuilder, argument, natives};
use crate::builtins::uri::text_to_read;
use crate::data::value::Value;
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::text::Text;

macro_rules! element {
    ($method:literal, $tag:literal) => {
        |machine, this, _| element(machine, this, $method, $tag, None)
    };
    ($method:literal, $tag:literal, $attribute:literal) => {
        |machine, this, arguments| {
            element(
                machine,
                this,
                $method,
                $tag,
                Some(($attribute, argument(arguments, 0))),
            )
        }
    };
}

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "escape" / 1 => escape;
        "unescape" / 1 => unescape;
        "String.prototype.anchor" / 1 => element!("anchor", "a", "name");
        "String.prototype.big" / 0 => element!("big", "big");
        "String.prototype.blink" / 0 => element!("blink", "blink");
        "String.prototype.bold" / 0 => element!("bold", "b");
        "String.prototype.fixed" / 0 => element!("fixed", "tt");
        "String.prototype.fontcolor" / 1 => element!("fontcolor", "font", "color");
        "String.prototype.fontsize" / 1 => element!("fontsize", "font", "size");
        "String.prototype.italics" / 0 => element!("italics", "i");
        "String.prototype.link" / 1 => element!("link", "a", "href");
        "String.prototype.small" / 0 => element!("small", "small");
        "String.prototype.strike" / 0 => element!("strike", "strike");
        "String.prototype.sub" / 0 => element!("sub", "sub");
        "String.prototype.sup" / 0 => element!("sup", "sup");
    },
    constants: &[],
};

/// `CreateHTML`
fn element<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    method: &str,
    tag: &str,
    attribute: Option<(&str, &Value<'p>)>,
) -> Completion<'p> {
    let content = receiver_text(machine, this, method)?;
    let mut html = TextBuilder::default();
    html.push_str(machine, &format!("<{tag}"))?;
    if let Some((name, value)) = attribute {
        let value = machine.to_text(value)?;
        let arguments = [machine.text("\""), machine.text("&quot;")];
        let escaped = replace_all_text(machine, &value, &arguments)?;
        let escaped = machine.to_text(&escaped)?;
        html.push_str(machine, &format!(" {name}=\""))?;
        html.push_text(machine, &escaped)?;
        html.push_str(machine, "\"")?;
    }
    html.push_str(machine, ">")?;
    html.push_text(machine, content)?;
    html.push_str(machine, &format!("</{tag}>"))?;
    html.finish_value(machine)
}

fn escape<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let text = text_to_read(machine, arguments)?;
    let mut escaped = TextBuilder::default();
    for unit in text.iter_units() {
        match u8::try_from(unit) {
            Ok(byte) if byte.is_ascii_alphanumeric() || b"@*_+-./".contains(&byte) => {
                escaped.push_str(machine, char::from(byte).encode_utf8(&mut [0; 4]))?;
            }
            Ok(byte) => escaped.push_str(machine, &format!("%{byte:02X}"))?,
            Err(_) => escaped.push_str(machine, &format!("%u{unit:04X}"))?,
        }
    }
    escaped.finish_value(machine)
}

/// Decodes the `%XX` or `%uXXXX` escape at a position. Returns the unit and the length of the escape.
fn escaped_unit(text: &Text, at: usize) -> Option<(u16, usize)> {
    text.unit_at(at).filter(|unit| *unit == u16::from(b'%'))?;
    let mut digits = if text.unit_at(at + 1)? == u16::from(b'u') {
        2..6
    } else {
        1..3
    };
    let unit = digits.try_fold(0, |unit, offset| {
        Some(unit * 16 + char::from_u32(text.unit_at(at + offset)?.into())?.to_digit(16)?)
    })?;
    Some((unit as u16, digits.end))
}

fn unescape<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let text = text_to_read(machine, arguments)?;
    let mut units = Vec::with_capacity(text.len());
    let mut at = 0;
    while let Some(unit) = text.unit_at(at) {
        let (unit, length) = escaped_unit(&text, at).unwrap_or((unit, 1));
        units.push(unit);
        at += length;
    }
    machine.new_text(Text::from_units(&units))
}
