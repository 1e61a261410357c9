//! Raw DEFLATE and the checksums of its containers. The runtime's files add the gzip and zlib framing.

use miniz_oxide::inflate::stream::{InflateState, inflate};
use miniz_oxide::{DataFormat, MZError, MZFlush, MZStatus};

use super::bytes::{buffer, source_of};
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "#native.deflate" / 2 => deflate;
        "#native.inflate" / 1 => inflate_prefix;
        "#native.crc32" / 2 => |machine, _, arguments| {
            let (bytes, start) = checksum_input(machine, arguments)?;
            let mut hasher = crc32fast::Hasher::new_with_initial(start);
            hasher.update(&bytes);
            Ok(Value::number(hasher.finalize().into()))
        };
        "#native.adler32" / 2 => |machine, _, arguments| {
            let (bytes, start) = checksum_input(machine, arguments)?;
            Ok(Value::number(miniz_oxide::mz_adler32_oxide(start, &bytes).into()))
        };
    },
    constants: &[],
};

/// The instructions for setting up the tables of a compressor, and of a decompressor.
const DEFLATE_INSTRUCTIONS: u64 = 5_000;
const INFLATE_INSTRUCTIONS: u64 = 1_000;
/// The output that is paid for at a time.
const STEP_BYTES: usize = 16 << 10;

fn checksum_input<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
) -> Result<(Vec<u8>, u32), crate::error::Trap> {
    let bytes = source_of(machine, argument(arguments, 0))?;
    machine.spend(bytes.len() as u64 / 8)?;
    Ok((bytes, machine.to_number(argument(arguments, 1))? as u32))
}

fn deflate<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let bytes = source_of(machine, argument(arguments, 0))?;
    let level = machine.to_index(argument(arguments, 1))?.min(9) as u8;
    let per_byte = if level > 6 { 16 } else { 4 };
    machine.spend(DEFLATE_INSTRUCTIONS + bytes.len() as u64 * per_byte)?;
    buffer(
        machine,
        miniz_oxide::deflate::compress_to_vec(&bytes, level),
    )
}

fn inflate_prefix<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let input = source_of(machine, argument(arguments, 0))?;
    machine.spend(INFLATE_INSTRUCTIONS + input.len() as u64)?;
    let mut state = InflateState::new_boxed(DataFormat::Raw);
    let (mut output, mut consumed, mut step) = (Vec::new(), 0, vec![0; STEP_BYTES]);
    let status = loop {
        let result = inflate(&mut state, &input[consumed..], &mut step, MZFlush::None);
        machine.spend(result.bytes_written as u64 / 2)?;
        machine.charge(result.bytes_written)?;
        consumed += result.bytes_consumed;
        output.extend_from_slice(&step[..result.bytes_written]);
        match result.status {
            Ok(MZStatus::StreamEnd) => break "complete",
            Ok(_) if result.bytes_consumed + result.bytes_written > 0 => {}
            Ok(_) | Err(MZError::Buf) => break "incomplete",
            Err(_) => break "invalid",
        }
    };
    let output = buffer(machine, output)?;
    let (consumed, status) = (Value::number(consumed as f64), machine.text(status));
    machine.new_array(vec![output, consumed, status])
}
