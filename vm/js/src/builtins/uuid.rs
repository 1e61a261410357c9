//! `uuid`.

use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::Machine;

/// Returns a version 4 UUID from the host's random generator.
pub(crate) fn uuid<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    _: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let high = (machine.random_bits()? & !0xF000) | 0x4000;
    let low = (machine.random_bits()? & !(0b11 << 62)) | (0b10 << 62);
    machine.new_text(format!(
        "{:08x}-{:04x}-{:04x}-{:04x}-{:012x}",
        high >> 32,
        (high >> 16) & 0xFFFF,
        high & 0xFFFF,
        low >> 48,
        low & 0xFFFF_FFFF_FFFF
    ))
}
