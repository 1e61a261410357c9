//! State shared by all files of a program during compilation: code tables, the root function and exports.
//!
//! Table entries are deduplicated. Each file is compiled with file-relative spans, which are then shifted to
//! program-wide offsets.

use std::collections::BTreeMap;

use vm::builtins;
use vm::bytecode::verify::VerifyError;
use vm::bytecode::{Code, Function, Instruction};
use vm::codes;
use vm::data::Data;
use vm::source::diagnostic::{Diagnostic, Severity};
use vm::source::{Sources, Span};
use vm::text::Text;

use super::exports::{Binding, Exports};
use super::{Export, Module, OpenFunction};

/// Maximum number of diagnostics retained.
const DIAGNOSTICS_MAX: usize = 100;

#[derive(Default)]
pub(super) struct Linker {
    pub(super) code: Code,
    pub(super) diagnostics: Vec<Diagnostic>,
    pub(super) names_used: Vec<(String, Span)>,
    /// Spans of `troupe-ignore` comments.
    pub(super) ignores: Vec<Span>,
    pub(super) facts: crate::portability::Facts,
    /// The exports of the entry file, with their bindings.
    pub(super) exported: Vec<(Export, Binding)>,
    /// The module body (function 0). It runs the top-level code of all files in order, so they can share variables.
    pub(super) root: Option<OpenFunction>,
    /// The exports of the files compiled so far.
    pub(super) finished: BTreeMap<usize, Exports>,
    pub(super) instructions: usize,
    pub(super) linking: super::linking::Linking,
    keys: BTreeMap<Text, u32>,
    texts: BTreeMap<Text, u32>,
    numbers: BTreeMap<u64, u32>,
    natives: BTreeMap<String, u32>,
    ambients: BTreeMap<String, u32>,
}

/// The lengths of the code tables before a file is compiled, used to find the entries that the file added.
#[derive(Clone, Copy)]
pub(super) struct Mark {
    functions: usize,
    diagnostics: usize,
    names_used: usize,
    ignores: usize,
    exported: usize,
    root_spans: usize,
    statements: usize,
}

impl Linker {
    pub(super) fn new(sources: Sources) -> Linker {
        Linker {
            code: Code {
                sources,
                functions: vec![Function::default()],
                ..Code::default()
            },
            ..Linker::default()
        }
    }

    pub(super) fn report(&mut self, diagnostic: Diagnostic) {
        if self.diagnostics.len() < DIAGNOSTICS_MAX {
            self.diagnostics.push(diagnostic);
        }
    }

    /// Records the errors of a file that cannot be compiled and marks its exports as unknown.
    pub(super) fn skip_file(mut self, file: usize, errors: Vec<Diagnostic>) -> Linker {
        errors.into_iter().for_each(|error| self.report(error));
        let exports = Exports {
            unknown: true,
            ..Exports::default()
        };
        self.finished.insert(file, exports);
        self
    }

    /// Records an access to a module variable in the current top-level statement.
    pub(super) fn note_variable(&mut self, instruction: Instruction) {
        let statement = self
            .code
            .standard
            .as_mut()
            .and_then(|standard| standard.statements.last_mut());
        if let (Some(statement), Some(variable)) = (statement, instruction.module_variable()) {
            let list = if matches!(instruction, Instruction::InitModule(_)) {
                &mut statement.declares
            } else {
                &mut statement.uses
            };
            if let Err(at) = list.binary_search(&variable) {
                list.insert(at, variable);
            }
        }
    }

    pub(super) fn mark(&self) -> Mark {
        let root = self.root.as_ref();
        Mark {
            functions: self.code.functions.len(),
            diagnostics: self.diagnostics.len(),
            names_used: self.names_used.len(),
            ignores: self.ignores.len(),
            exported: self.exported.len(),
            root_spans: root.map_or(0, |root| root.function.spans.len()),
            statements: self
                .code
                .standard
                .as_ref()
                .map_or(0, |standard| standard.statements.len()),
        }
    }

    /// Converts the spans added after `since` from file offsets to program-wide offsets by adding `base`.
    pub(super) fn shift(&mut self, since: Mark, base: u32) {
        let shift = |span: &mut Span| *span = span.shifted(base);
        for function in &mut self.code.functions[since.functions..] {
            shift(&mut function.span);
            function.spans.iter_mut().for_each(|(_, span)| shift(span));
            function
                .assigned_captures
                .iter_mut()
                .for_each(|(_, span)| shift(span));
        }
        for diagnostic in &mut self.diagnostics[since.diagnostics..] {
            diagnostic.each_span(shift);
        }
        self.names_used[since.names_used..]
            .iter_mut()
            .for_each(|(_, span)| shift(span));
        self.ignores[since.ignores..].iter_mut().for_each(shift);
        let statements = self
            .code
            .standard
            .iter_mut()
            .flat_map(|standard| &mut standard.statements);
        statements
            .skip(since.statements)
            .for_each(|statement| shift(&mut statement.span));
        self.exported[since.exported..]
            .iter_mut()
            .for_each(|(export, _)| shift(&mut export.span));
        if let Some(root) = &mut self.root {
            root.function.spans[since.root_spans..]
                .iter_mut()
                .for_each(|(_, span)| shift(span));
        }
    }

    /// Returns the finished module. Call this after compiling the entry file.
    pub(super) fn finish(mut self) -> Result<Module, Vec<Diagnostic>> {
        let has_errors = self
            .diagnostics
            .iter()
            .any(|diagnostic| diagnostic.severity == Severity::Error);
        if has_errors {
            self.diagnostics
                .sort_by_key(|diagnostic| diagnostic.span.start);
            return Err(self.diagnostics);
        }
        self.check_code().map_err(|diagnostic| vec![*diagnostic])?;
        Ok(Module {
            code: self.code,
            exports: self
                .exported
                .into_iter()
                .map(|(export, _)| export)
                .collect(),
            names_used: self.names_used,
            lints: self.diagnostics,
            ignores: self.ignores,
            facts: self.facts,
        })
    }

    /// Adds the internal `REMOVE_PROTOTYPE` built-in if the program uses one that creates objects without a prototype.
    fn add_implicit_built_ins(&mut self) {
        let named = |maker: &&str| {
            self.keys.contains_key(&Text::from(*maker)) || self.natives.contains_key(*maker)
        };
        if self.code.standard.is_none() && builtins::BARE_OBJECT_SOURCES.iter().any(named) {
            self.native(builtins::REMOVE_PROTOTYPE);
        }
    }

    /// Verifies and links the code, as is done whenever a program is loaded.
    fn check_code(&mut self) -> Result<(), Box<Diagnostic>> {
        self.add_implicit_built_ins();
        let checked = match vm::bytecode::verify::verify(&mut self.code) {
            Err(VerifyError::Operands { function }) => {
                let span = self.code.functions[function as usize].span;
                let message = "this function needs too many temporary values";
                let diagnostic = Diagnostic::error(codes::LIMIT_PROGRAM, span, message);
                return Err(Box::new(
                    diagnostic.with_hint("assign subexpressions to variables: `const part = …`"),
                ));
            }
            Err(error) => Err(error.to_string()),
            Ok(()) => {
                let linked = self.code.link();
                let linked = linked.map_err(|name| format!("unknown built-in `{name}`"));
                linked.and_then(|()| self.code.link_base().map_err(|error| error.to_string()))
            }
        };
        checked.map_err(|error| {
            let message = format!("the compiler generated invalid bytecode ({error})");
            Box::new(Diagnostic::error(codes::INTERNAL, Span::default(), message))
        })
    }

    pub(super) fn key(&mut self, key: Text) -> u32 {
        let (keys, table) = (&mut self.keys, &mut self.code.keys);
        *keys.entry(key).or_insert_with_key(|key| {
            table.push(key.clone());
            table.len() as u32 - 1
        })
    }

    pub(super) fn constant(&mut self, data: Data) -> u32 {
        let table = &mut self.code.constants;
        let mut add = |data: Data| {
            table.push(data);
            table.len() as u32 - 1
        };
        match data {
            Data::Text(text) => *self
                .texts
                .entry(text)
                .or_insert_with_key(|text| add(Data::Text(text.clone()))),
            Data::Number(number) => *self
                .numbers
                .entry(number.to_bits())
                .or_insert_with(|| add(Data::Number(number))),
            other => add(other),
        }
    }

    pub(super) fn native(&mut self, name: &str) -> u32 {
        let table = &mut self.code.natives;
        *self
            .natives
            .entry(name.to_owned())
            .or_insert_with_key(|name| {
                table.push(name.clone());
                table.len() as u32 - 1
            })
    }

    pub(super) fn ambient(&mut self, name: &str) -> u32 {
        let table = &mut self.code.ambients;
        *self
            .ambients
            .entry(name.to_owned())
            .or_insert_with_key(|name| {
                table.push(Text::from(name.as_str()));
                table.len() as u32 - 1
            })
    }
}
