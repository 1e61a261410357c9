//! Replaces frequent steps of a standard program with ones that the fast path recognises at once.
//!
//! Each step keeps its position and its meaning, so jumps, metering and error positions do not change.

use super::{Register, Step};
use crate::bytecode::{Code, Instruction};

/// Specialises the steps of a function with this many variable slots.
pub(super) fn specialise(steps: &mut [Step], code: &Code, slots: Register) {
    for index in 0..steps.len() {
        steps[index] = match steps[index..] {
            [
                Step::Move { to, from },
                Step::Move {
                    to: next_to,
                    from: next_from,
                },
                ..,
            ] => Step::MovePair {
                to,
                from,
                second: (next_to, next_from),
            },
            [
                Step::Stack {
                    instruction: Instruction::GetGlobal(key),
                    height,
                },
                ..,
            ] => Step::GetGlobal {
                to: slots + height,
                key,
            },
            [
                Step::CallNative {
                    at,
                    arguments,
                    native,
                },
                ..,
            ] => match (code.natives[native as usize].as_str(), arguments) {
                ("#instanceof", 2) => Step::InstanceOf { at, native },
                ("#toNumeric", 1) => Step::ToNumeric { at, native },
                _ => continue,
            },
            _ => continue,
        };
    }
}
