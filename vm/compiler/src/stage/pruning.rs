//! Stores the base of a standard program, and removes the code and sources that no worker can reach.

use std::collections::BTreeSet;

use vm::bytecode::standard::Details;
use vm::bytecode::{Code, Instruction};
use vm::data::Data;
use vm::image::{Base, Intrinsic, Key, Slot};
use vm::machine::Machine;
use vm::program::WorkerDefinition;
use vm::source::{Source, Sources, Span};
use vm::text::Text;

/// The result of evaluating the modules of a standard program.
pub(super) struct Deployed {
    pub(super) base: Base,
    /// Whether a worker can reach each function.
    pub(super) is_used: Vec<bool>,
}

impl Deployed {
    /// Saves the heap, without those of the `optional` globals that no reachable code names. A package often mentions
    /// an API only in a part that the program does not use.
    pub(super) fn of(machine: &mut Machine<'_>, optional: &[&str]) -> Deployed {
        let global = Intrinsic::GlobalObject.id();
        let complete = machine.node(global).properties.clone();
        let is_defined = |key: &Key| complete.get(key.slot()).is_some();
        let mut unnamed: Vec<Key> = optional
            .iter()
            .map(|name| Key::from(*name))
            .filter(is_defined)
            .collect();
        loop {
            let properties = &mut machine.node_mut(global).properties;
            properties.clone_from(&complete);
            for key in &unnamed {
                properties.remove(key.slot());
            }
            let (base, is_used) = machine.to_base();
            let (deployed, count) = (Deployed { base, is_used }, unnamed.len());
            if count > 0 {
                let names = deployed.names(machine.code);
                unnamed.retain(|key| {
                    key.slot()
                        .as_text()
                        .and_then(Text::as_ascii_bytes)
                        .is_none_or(|name| !names.contains(name))
                });
            }
            if unnamed.len() == count {
                return deployed;
            }
        }
    }

    /// Returns the strings with which reachable code could read a property.
    fn names<'d>(&'d self, code: &'d Code) -> BTreeSet<&'d [u8]> {
        let functions = code
            .functions
            .iter()
            .zip(&self.is_used)
            .filter(|(_, is_used)| **is_used);
        let instructions = functions.flat_map(|(function, _)| &function.instructions);
        let in_code = instructions.filter_map(|instruction| match *instruction {
            Instruction::GetGlobal(key)
            | Instruction::GetProperty(key)
            | Instruction::GetMethod(key)
            | Instruction::GetSlotProperty { key, .. }
            | Instruction::CallMethod { key, .. } => code.keys.get(key as usize),
            Instruction::Constant(at) => code.constants.get(at as usize)?.as_text(),
            _ => None,
        });
        let slots = self.base.nodes.iter().flat_map(|node| {
            node.slots
                .iter()
                .chain(node.properties.iter().map(|entry| &entry.value))
        });
        in_code
            .chain(slots.filter_map(Slot::as_text))
            .filter_map(Text::as_ascii_bytes)
            .collect()
    }

    pub(super) fn store(self, code: &mut Code, workers: &mut [WorkerDefinition]) {
        let is_kept: Vec<bool> = code
            .sources
            .iter()
            .map(crate::runtime::is_always_stored)
            .collect();
        let starts = file_starts(&code.sources);
        let base = self.base.encode(code.image_context());
        let Some(standard) = &mut code.standard else {
            return;
        };
        standard.base = base;
        // Functions keep their indices, because nodes refer to them.
        let functions = code
            .functions
            .iter_mut()
            .zip(&mut standard.functions)
            .zip(&self.is_used);
        for ((function, details), _) in functions.filter(|(_, is_used)| !**is_used) {
            let unused = std::mem::take(function);
            function.instructions = vec![Instruction::Undefined, Instruction::Return];
            // A migration identifies a function by the names of those around it.
            if is_kept[file_at(&starts, unused.span)] {
                (function.name, function.span) = (unused.name, unused.span);
            }
            *details = Details {
                origin: details.origin,
                ..Details::default()
            };
        }
        clear_unused_constants(code);
        clear_unused_sources(code, workers, is_kept);
    }
}

fn file_starts(sources: &Sources) -> Vec<u32> {
    let starts = sources.iter().scan(0, |next, source| {
        Some(std::mem::replace(
            next,
            *next + source.text.len() as u32 + 1,
        ))
    });
    starts.collect()
}

fn file_at(starts: &[u32], span: Span) -> usize {
    starts
        .partition_point(|start| *start <= span.start)
        .saturating_sub(1)
}

/// Empties the other files that have no reachable function, and moves all spans accordingly.
fn clear_unused_sources(code: &mut Code, workers: &mut [WorkerDefinition], mut is_kept: Vec<bool>) {
    let old_bases = file_starts(&code.sources);
    let file_of = |span: Span| file_at(&old_bases, span);
    let of_workers = workers
        .iter()
        .flat_map(|worker| worker.code.spans.iter().copied().chain([worker.span]));
    for span in code
        .functions
        .iter()
        .map(|function| function.span)
        .chain(of_workers)
    {
        is_kept[file_of(span)] = true;
    }
    let mut sources = Sources::default();
    let kept = code.sources.iter().zip(&is_kept).map(|(source, is_kept)| {
        Source::new(&source.name, if *is_kept { &source.text } else { "" })
    });
    let new_bases: Vec<u32> = kept.map(|source| sources.add(source)).collect();
    code.sources = sources;
    let relocate = |span: &mut Span| {
        let file = file_of(*span);
        let relative = if is_kept[file] {
            Span::new(span.start - old_bases[file], span.end - old_bases[file])
        } else {
            Span::default()
        };
        *span = relative.shifted(new_bases[file]);
    };
    for function in &mut code.functions {
        relocate(&mut function.span);
        function
            .spans
            .iter_mut()
            .for_each(|(_, span)| relocate(span));
        function
            .assigned_captures
            .iter_mut()
            .for_each(|(_, span)| relocate(span));
    }
    let statements = code
        .standard
        .iter_mut()
        .flat_map(|standard| &mut standard.statements);
    statements.for_each(|statement| relocate(&mut statement.span));
    for worker in workers {
        relocate(&mut worker.span);
        worker.code.spans.iter_mut().for_each(relocate);
    }
}

fn clear_unused_constants(code: &mut Code) {
    let mut is_used = vec![false; code.constants.len()];
    for instruction in code
        .functions
        .iter()
        .flat_map(|function| &function.instructions)
    {
        if let Instruction::Constant(at)
        | Instruction::StrictEqualConstant(at)
        | Instruction::StrictNotEqualConstant(at) = instruction
        {
            is_used[*at as usize] = true;
        }
    }
    for (constant, _) in code
        .constants
        .iter_mut()
        .zip(is_used)
        .filter(|(_, is_used)| !is_used)
    {
        *constant = Data::Undefined;
    }
}
