//! Lists the outer variables that a function uses, in an order that is the same in both object models.
//!
//! A restricted program captures top-level variables like any others, whereas a standard one addresses them directly.

use std::collections::BTreeMap;

use js::bytecode::{CaptureSource, Code, Instruction};

/// A variable that is declared outside a function.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outer {
    Capture(u16),
    Module(u32),
}

/// Returns the outer variables of a function and of the functions nested in it, by first occurrence in the source.
pub(super) fn outer_variables(code: &Code, index: u32) -> Vec<Outer> {
    let Some(function) = code.functions.get(index as usize) else {
        return Vec::new();
    };
    let own: Vec<Option<u16>> = (0..function.captures.len() as u16).map(Some).collect();
    let unread = own.iter().flatten();
    let mut offsets: BTreeMap<Outer, u32> =
        unread.map(|at| (Outer::Capture(*at), u32::MAX)).collect();
    // Each open function has, for each of its captures, the capture of the outermost function that it stands for.
    let mut open = BTreeMap::from([(index, own)]);
    let mut seen = std::collections::BTreeSet::from([index]);
    while let Some((index, captures)) = open.pop_first() {
        let Some(function) = code.functions.get(index as usize) else {
            continue;
        };
        let outermost = |capture: u16| captures.get(usize::from(capture)).copied().flatten();
        for (at, instruction) in (0..).zip(&function.instructions) {
            let used = match *instruction {
                Instruction::GetCapture { capture, .. }
                | Instruction::SetCapture { capture, .. } => outermost(capture).map(Outer::Capture),
                Instruction::Closure(inner) if seen.insert(inner) => {
                    let nested = code.functions.get(inner as usize);
                    let sources = nested.into_iter().flat_map(|nested| &nested.captures);
                    let sources = sources.map(|source| match source {
                        CaptureSource::Capture(capture) => outermost(*capture),
                        CaptureSource::Slot(_) => None,
                    });
                    open.insert(inner, sources.collect());
                    None
                }
                other => other.module_variable().map(Outer::Module),
            };
            if let Some(used) = used {
                let offset = offsets.entry(used).or_insert(u32::MAX);
                *offset = function.span_of(at).start.min(*offset);
            }
        }
    }
    let mut variables: Vec<(u32, Outer)> = offsets.into_iter().map(|(v, at)| (at, v)).collect();
    variables.sort_unstable();
    variables.into_iter().map(|(_, outer)| outer).collect()
}
