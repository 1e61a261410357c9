//! Computes the characters that can start a match, so that a search can skip other positions.

use super::program::{Op, Program, Single};

/// Returns a bitmap of the ASCII units that can start a match, or `None` if any can or it is unknown. It may
/// overestimate. Non-ASCII units are never skipped.
pub(super) fn first(program: &Program) -> Option<u128> {
    let mut seen = vec![false; program.ops.len()];
    let mut open = vec![0u32];
    let mut bits = 0u128;
    while let Some(at) = open.pop() {
        if std::mem::replace(seen.get_mut(at as usize)?, true) {
            continue;
        }
        match program.ops[at as usize] {
            Op::One { single, .. } => bits |= ascii(program, single),
            Op::Run(run) => {
                let run = &program.runs[run as usize];
                bits |= ascii(program, run.single);
                if run.minimum == 0 {
                    open.push(at + 1);
                }
            }
            Op::Jump(target) => open.push(target),
            Op::Try(target) => open.extend([target, at + 1]),
            Op::Save(_) | Op::LoopInit(_) | Op::LoopIteration(_) => open.push(at + 1),
            // Assertions consume no input, so skip them. This can only overestimate the set.
            Op::Begin { .. } | Op::Boundary { .. } => open.push(at + 1),
            Op::LoopEnter(index) => {
                let repeated = &program.loops[index as usize];
                open.push(at + 1);
                if repeated.minimum == 0 {
                    open.push(repeated.exit);
                }
            }
            Op::LoopEnd(index) => open.push(program.loops[index as usize].exit),
            Op::End { .. }
            | Op::Reference { .. }
            | Op::Look { .. }
            | Op::LookEnd { .. }
            | Op::Match => return None,
        }
    }
    (bits != u128::MAX).then_some(bits)
}

/// Returns whether every alternative starts with a `^` that is not multiline. It may be false although that holds.
pub(super) fn starts_at_beginning(program: &Program) -> bool {
    let (mut seen, mut open) = (vec![false; program.ops.len()], vec![0u32]);
    while let Some(at) = open.pop() {
        if seen
            .get_mut(at as usize)
            .is_some_and(|seen| std::mem::replace(seen, true))
        {
            continue;
        }
        match program.ops.get(at as usize) {
            Some(Op::Begin { multiline: false }) => {}
            Some(Op::Save(_)) => open.push(at + 1),
            Some(Op::Jump(target)) => open.push(*target),
            Some(Op::Try(target)) => open.extend([*target, at + 1]),
            _ => return false,
        }
    }
    true
}

fn ascii(program: &Program, single: Single) -> u128 {
    match single {
        Single::Exactly(character) if character < 128 => 1 << character,
        Single::Exactly(_) => 0,
        Single::Class(class) => program.classes[class as usize].ascii,
        Single::Any => u128::MAX,
    }
}
