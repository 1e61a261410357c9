//! [`Remainder`]: the code that a run can still reach. If that is unchanged, a different past cannot make it go wrong.

use std::collections::BTreeSet;

use crate::tasks::Tasks;
use crate::tasks::migration::bodies::{is_imported, token};
use crate::tasks::migration::digests::{Digests, Item, combine, loop_around};
use crate::tasks::migration::script::Unit;
use js::bytecode::Instruction;
use js::bytecode::standard::FileOrigin;
use js::data::Data;
use js::image::Class;
use js::image::layout::coroutine;

/// Functions, each with the first instruction that can still run.
pub(super) type Entries = BTreeSet<(u32, u32)>;

/// Returns where the code of a heap without garbage can continue.
pub(super) fn entries_of(unit: Unit<'_>, tasks: &Tasks) -> Entries {
    // `attempt`, `forEach` or a package may call a suspended function again.
    let may_repeat = tasks.table().suspended.iter().any(|call| {
        let closure = tasks
            .node(*call)
            .and_then(|call| tasks.node(call.slot(coroutine::FUNCTION).as_node()?));
        closure
            .and_then(|closure| unit.function(closure.word))
            .is_some_and(|(function, details)| {
                details.origin == FileOrigin::Package
                    || (details.origin == FileOrigin::Runtime
                        && ["attempt", "forEach"]
                            .iter()
                            .any(|name| function.name == **name))
            })
    });
    let waits: Entries = unit.waits_of(tasks).into_iter().collect();
    // A function with a name is found through the code that mentions it.
    let callbacks = tasks
        .image
        .nodes()
        .filter(|node| node.class == Class::Closure)
        .filter(|closure| {
            unit.function(closure.word)
                .is_some_and(|(function, details)| {
                    details.origin == FileOrigin::Script
                        && (function.name.is_empty() || function.name == *"undo")
                })
                && (may_repeat || waits.iter().all(|(function, _)| *function != closure.word))
        });
    callbacks
        .map(|closure| (closure.word, 0))
        .chain(waits.iter().copied())
        .collect()
}

#[derive(Default)]
pub(super) struct Remainder {
    pub(super) digest: u64,
    /// The names and strings that the code contains.
    words: BTreeSet<String>,
    /// The names that it passes to `step`.
    pub(super) steps: BTreeSet<String>,
    /// The number of its calls of `step`, and of those that begin with a name and a function.
    step_calls: usize,
    named_step_calls: usize,
    /// Whether it starts within a loop.
    pub(super) is_in_loop: bool,
}

impl Remainder {
    pub(super) fn of(digests: &mut Digests<'_>, entries: &Entries) -> Remainder {
        let (unit, mut remainder) = (digests.unit, Remainder::default());
        let (mut open, mut seen) = (Vec::from_iter(entries.iter().copied()), entries.clone());
        while let Some((index, at)) = open.pop() {
            let Some((function, _)) = unit.function(index) else {
                continue;
            };
            let around = loop_around(function, at);
            remainder.is_in_loop |= at > 0 && around.len() > 1;
            remainder.add_words(
                unit,
                function
                    .instructions
                    .get(around.start as usize..)
                    .unwrap_or_default(),
            );
            let summary = digests.summarise(index, around.start..u32::MAX, None);
            let digest = summary
                .uses
                .iter()
                .fold(summary.hash, |hash, item| combine(hash, digests.of(*item)));
            remainder.digest = remainder.digest.wrapping_add(digest);
            let inner = summary.uses.iter().filter_map(|item| match item {
                Item::Function(inner) => Some(inner),
                Item::Node(_) => None,
            });
            let callees = summary
                .names
                .iter()
                .flat_map(|name| digests.named(name))
                .chain(inner);
            open.extend(
                callees
                    .map(|callee| (*callee, 0))
                    .filter(|entry| seen.insert(*entry)),
            );
            remainder.words.extend(summary.names);
        }
        remainder
    }

    fn add_words(&mut self, unit: Unit<'_>, instructions: &[Instruction]) {
        let mut is_step = false;
        for (at, instruction) in instructions.iter().enumerate() {
            match *instruction {
                Instruction::Constant(index)
                    if let Some(Data::Text(text)) = unit.code.constants.get(index as usize) =>
                {
                    let is_whole =
                        matches!(instructions.get(at + 1), Some(Instruction::Closure(_)));
                    self.named_step_calls += usize::from(is_step && is_whole);
                    self.steps.extend(is_step.then(|| text.to_string()));
                    self.words.insert(text.to_string());
                }
                Instruction::ObjectLiteral(_) | Instruction::DefineProperty(_) => {
                    self.words.insert(token(unit.code, *instruction));
                }
                _ => {}
            }
            is_step = match *instruction {
                Instruction::GetModule(variable) => is_imported(unit.code, variable, "step"),
                Instruction::Ambient(_) => token(unit.code, *instruction) == "step",
                _ => false,
            };
            self.step_calls += usize::from(is_step);
        }
    }

    /// Returns the number of its calls of `step` whose names may be computed.
    pub(super) fn computed_steps(&self) -> usize {
        self.step_calls - self.named_step_calls
    }

    pub(super) fn mentions(&self, name: &str) -> bool {
        self.words.iter().any(|word| word.contains(name))
    }
}
