//! Stores the base of a standard program, and removes the code and sources that no worker can reach.

use vm::bytecode::standard::{Details, FileOrigin};
use vm::bytecode::{Code, Instruction};
use vm::data::Data;
use vm::image::Base;
use vm::program::WorkerDefinition;
use vm::source::{Source, Sources, Span};

use crate::modules::FileKind;

/// The result of evaluating the modules of a standard program.
pub(super) struct Deployed {
    pub(super) base: Base,
    /// Whether a worker can reach each function.
    pub(super) is_used: Vec<bool>,
}

impl Deployed {
    pub(super) fn store(
        self,
        code: &mut Code,
        workers: &mut [WorkerDefinition],
        kinds: &[FileKind],
    ) {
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
            if details.origin != FileOrigin::Package {
                (function.name, function.span) = (unused.name, unused.span);
            }
            *details = Details {
                origin: details.origin,
                ..Details::default()
            };
        }
        clear_unused_constants(code);
        self.clear_unused_sources(code, workers, kinds);
    }

    /// Empties the files of packages that have no reachable function, and moves all spans accordingly.
    fn clear_unused_sources(
        &self,
        code: &mut Code,
        workers: &mut [WorkerDefinition],
        kinds: &[FileKind],
    ) {
        let mut next = 0;
        let mut base_of = |source: &Source| {
            let base = next;
            next += source.text.len() as u32 + 1;
            base
        };
        let old_bases: Vec<u32> = code.sources.iter().map(&mut base_of).collect();
        let file_of = |span: Span| {
            old_bases
                .partition_point(|base| *base <= span.start)
                .saturating_sub(1)
        };
        let mut is_kept: Vec<bool> = kinds
            .iter()
            .map(|kind| kind.origin != FileOrigin::Package)
            .collect();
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
