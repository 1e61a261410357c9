//! The character encodings of `TextDecoder`.

use encoding_rs::{DecoderResult, Encoding};

use super::bytes::{pay, source_of, utf8_of};
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::machine::{Machine, is_truthy};

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "#native.encodingName" / 1 => |machine, _, arguments| {
            let label = utf8_of(machine, argument(arguments, 0))?;
            let encoding = Encoding::for_label_no_replacement(label.as_bytes());
            Ok(encoding.map_or(Value::Undefined, |found| machine.text(found.name().to_ascii_lowercase())))
        };
        "#native.decodeText" / 3 => decode_text;
    },
    constants: &[],
};

/// Returns the text, whether it had no errors, and whether the input ends within a character.
fn decode_text<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let label = utf8_of(machine, argument(arguments, 0))?;
    let Some(encoding) = Encoding::for_label_no_replacement(label.as_bytes()) else {
        return Err(machine.type_error(format!("unknown encoding `{label}`")));
    };
    let bytes = source_of(machine, argument(arguments, 1))?;
    pay(machine, bytes.len(), 3)?;
    let mut decoder = encoding.new_decoder_without_bom_handling();
    let capacity = decoder.max_utf8_buffer_length(bytes.len()).unwrap_or(0);
    let mut text = String::with_capacity(capacity);
    let (_, _, has_errors) = decoder.decode_to_string(&bytes, &mut text, false);
    let mut rest = String::with_capacity(16);
    let is_partial = if is_truthy(argument(arguments, 2)) {
        let (result, _) = decoder.decode_to_string_without_replacement(&[], &mut rest, true);
        result != DecoderResult::InputEmpty
    } else {
        decoder.decode_to_string(&[], &mut rest, true).2
    };
    let text = machine.new_text(text + &rest)?;
    machine.new_array(vec![text, (!has_errors).into(), is_partial.into()])
}
