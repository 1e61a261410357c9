//! Replaces frequent ops of a standard program with ones that the fast path recognises at once.
//!
//! Each op keeps its position and its meaning, so jumps, metering and error positions do not change.

use super::{Op, Register};
use crate::bytecode::{Code, Instruction};

/// Specialises the ops of a function with this many variable slots.
pub(super) fn specialise(ops: &mut [Op], code: &Code, slots: Register) {
    for index in 0..ops.len() {
        ops[index] = match ops[index..] {
            [
                Op::Move { to, from },
                Op::Move {
                    to: next_to,
                    from: next_from,
                },
                ..,
            ] => Op::MovePair {
                to,
                from,
                second: (next_to, next_from),
            },
            [
                Op::Stack {
                    instruction: Instruction::GetGlobal(key),
                    height,
                },
                ..,
            ] => Op::GetGlobal {
                to: slots + height,
                key,
            },
            [
                Op::CallNative {
                    at,
                    arguments,
                    native,
                },
                ..,
            ] => match (code.natives[native as usize].as_str(), arguments) {
                ("#instanceof", 2) => Op::InstanceOf { at, native },
                ("#toNumeric", 1) => Op::ToNumeric { at, native },
                _ => continue,
            },
            _ => continue,
        };
    }
}
