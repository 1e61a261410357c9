//! Resolves the exports of all files before any is compiled, because imports may form cycles.
//!
//! Every top-level variable of an ES module is a numbered *module variable*, which functions address directly.

use std::collections::BTreeMap;
use std::sync::Arc;

use oxc_allocator::Allocator;
use oxc_ast::ast::{
    Declaration, ExportDefaultDeclaration, ExportDefaultDeclarationKind, ImportDeclaration,
    ImportDeclarationSpecifier, Program, Statement,
};
use oxc_span::GetSpan;
use vm::bytecode::standard::ModuleVariable;
use vm::limits::BuildLimits;
use vm::source::{Source, Span};

use super::super::exports::{Binding, Exports};
use super::super::linker::Linker;
use super::super::parse::parse;
use crate::modules::{FileFormat, FileKind, Graph};
use crate::syntax::Memo;
use crate::syntax::namespaces::has_value;

/// The number of passes after which re-exports that still have no target count as missing.
const PASSES_MAX: usize = 64;

/// The meaning of an exported or imported name, before other files are consulted.
#[derive(Clone)]
enum Target {
    /// A name of the same file, which may itself be an import.
    Local(String),
    /// An export of the file with this specifier, or its namespace.
    Imported(String, Option<String>),
    Type,
}

/// The imports and exports of one file.
#[derive(Default)]
struct Interface {
    exports: Vec<(String, Target, Span)>,
    stars: Vec<(String, Span)>,
    /// The top-level names that are imports or types.
    locals: BTreeMap<String, Target>,
    is_incomplete: bool,
}

fn interface_of(source: &Source, kind: FileKind, limits: &BuildLimits) -> Arc<Interface> {
    static KNOWN: Memo<Interface> = Memo::new();
    let incomplete = || Interface {
        is_incomplete: true,
        ..Interface::default()
    };
    if kind.format != FileFormat::Module {
        return Arc::new(incomplete());
    }
    KNOWN.get(source, limits, || {
        let allocator = Allocator::default();
        let program = parse(&allocator, source, kind, limits);
        program.map_or_else(|_| incomplete(), |it| Interface::of(&it))
    })
}

impl Linker {
    /// Returns the index of a module variable.
    pub(in super::super) fn variable(&mut self, file: usize, name: &str) -> u32 {
        if let Some(index) = self.linking.variables.get(&(file, name.to_owned())) {
            return *index;
        }
        let variable = ModuleVariable {
            file: file as u32,
            name: self.key(name.into()),
        };
        let variables = &mut self.code.standard.get_or_insert_default().variables;
        variables.push(variable);
        self.linking
            .variables
            .insert((file, name.to_owned()), variables.len() as u32 - 1);
        variables.len() as u32 - 1
    }

    /// Makes the program a standard one, and fills `finished` with the exports of every ES module.
    pub(in super::super) fn link_exports(&mut self, graph: &Graph, limits: &BuildLimits) {
        self.code
            .standard
            .get_or_insert_default()
            .functions
            .push(Default::default());
        self.linking.kinds.clone_from(&graph.kinds);
        let files = graph.sources.iter().zip(&graph.kinds);
        let interfaces =
            Vec::from_iter(files.map(|(source, kind)| interface_of(source, *kind, limits)));
        for _ in 0..PASSES_MAX {
            let mut has_changed = false;
            for file in &graph.order {
                let exports =
                    self.resolve_exports(*file, &interfaces[*file], &graph.imports[*file]);
                has_changed |= self.finished.get(file) != Some(&exports);
                self.finished.insert(*file, exports);
            }
            if !has_changed {
                break;
            }
        }
    }

    /// Returns the binding of an export, or `None` if the file does not have it.
    pub(in super::super) fn export(&self, file: usize, name: &str) -> Option<Binding> {
        if !self.linking.is_module(file) {
            return Some(Binding::Required(
                file,
                (name != "default").then(|| name.to_owned()),
            ));
        }
        let exports = self.finished.get(&file)?;
        let may_be_required = !exports.required.is_empty() && name != "default";
        let required = || may_be_required.then(|| Binding::Required(file, Some(name.to_owned())));
        exports.names.get(name).cloned().or_else(required)
    }

    fn resolve_exports(
        &mut self,
        file: usize,
        interface: &Interface,
        imports: &BTreeMap<String, usize>,
    ) -> Exports {
        let mut exports = Exports {
            unknown: interface.is_incomplete,
            ..Exports::default()
        };
        let mut spans = BTreeMap::new();
        for (specifier, span) in &interface.stars {
            let target = imports.get(specifier).copied();
            let inner = target.and_then(|target| self.finished.get(&target));
            exports.unknown |= target.is_none() || inner.is_some_and(|inner| inner.unknown);
            let is_open = inner.is_some_and(|inner| !inner.required.is_empty());
            let required = target.filter(|target| is_open || !self.linking.is_module(*target));
            exports.required.extend(required);
            for (name, binding) in inner
                .iter()
                .flat_map(|inner| &inner.names)
                .filter(|(name, _)| *name != "default")
            {
                let known = exports
                    .names
                    .entry(name.clone())
                    .or_insert_with(|| binding.clone());
                if known != binding {
                    *known = Binding::Ambiguous;
                }
                spans.insert(name.clone(), *span);
            }
        }
        for (name, target, span) in &interface.exports {
            let target = match target {
                Target::Local(local) => interface.locals.get(local).unwrap_or(target),
                other => other,
            };
            let binding = match target {
                Target::Local(local) => Some(Binding::Variable(self.variable(file, local))),
                Target::Type => Some(Binding::Type),
                Target::Imported(specifier, name) => match (imports.get(specifier), name) {
                    (None, Some(name)) if specifier == "troupe" => {
                        Some(Binding::Language(name.clone()))
                    }
                    (None, _) => Some(Binding::Invalid),
                    (Some(file), None) => Some(Binding::Namespace(*file)),
                    (Some(file), Some(name)) => self.export(*file, name),
                },
            };
            exports
                .names
                .extend(binding.map(|binding| (name.clone(), binding)));
            spans.insert(name.clone(), *span);
        }
        if file == 0 {
            self.linking.entry_spans = spans;
        }
        exports
    }
}

impl Interface {
    fn of(program: &Program<'_>) -> Interface {
        let mut interface = Interface::default();
        let declarations = program.body.iter().filter_map(|statement| match statement {
            Statement::ExportDeclaration(export) => Some(&export.declaration),
            other => other.as_declaration(),
        });
        let names: Vec<_> = declarations.flat_map(declared_names).collect();
        // A name can be both a type and a value.
        for (name, ..) in names.iter().filter(|(_, is_value, _)| !is_value) {
            interface.locals.insert(name.clone(), Target::Type);
        }
        for (name, ..) in names.iter().filter(|(_, is_value, _)| *is_value) {
            interface.locals.remove(name);
        }
        program
            .body
            .iter()
            .for_each(|statement| interface.add(statement));
        interface
    }

    fn add_imports(&mut self, import: &ImportDeclaration<'_>) {
        for specifier in import.specifiers.iter().flatten() {
            let from = import.source.value.to_string();
            let target = match specifier {
                _ if import.import_kind.is_type() => Target::Type,
                ImportDeclarationSpecifier::ImportSpecifier(named)
                    if named.import_kind.is_type() =>
                {
                    Target::Type
                }
                ImportDeclarationSpecifier::ImportSpecifier(named) => {
                    Target::Imported(from, Some(named.imported.name().to_string()))
                }
                ImportDeclarationSpecifier::ImportDefaultSpecifier(_) => {
                    Target::Imported(from, Some("default".to_owned()))
                }
                ImportDeclarationSpecifier::ImportNamespaceSpecifier(_) => {
                    Target::Imported(from, None)
                }
            };
            self.locals
                .insert(specifier.local().name.to_string(), target);
        }
    }

    fn add_default(&mut self, export: &ExportDefaultDeclaration<'_>, span: Span) {
        let id = match &export.declaration {
            ExportDefaultDeclarationKind::TSInterfaceDeclaration(_) => {
                return self
                    .exports
                    .push(("default".to_owned(), Target::Type, span));
            }
            ExportDefaultDeclarationKind::FunctionDeclaration(function) => function.id.as_ref(),
            ExportDefaultDeclarationKind::ClassDeclaration(class) => class.id.as_ref(),
            _ => None,
        };
        let local = id.map_or("default", |id| id.name.as_str()).to_owned();
        self.exports
            .push(("default".to_owned(), Target::Local(local), span));
    }

    fn add(&mut self, statement: &Statement<'_>) {
        let span = Span::from(statement.span());
        match statement {
            Statement::ImportDeclaration(import) => {
                self.add_imports(import);
            }
            Statement::ExportDeclaration(export) => {
                let names = declared_names(&export.declaration).into_iter();
                self.exports
                    .extend(names.map(|(name, _, span)| (name.clone(), Target::Local(name), span)));
            }
            Statement::ExportNamedDeclaration(export) => {
                self.exports
                    .extend(export.specifiers.iter().map(|specifier| {
                        let is_type =
                            export.export_kind.is_type() || specifier.export_kind.is_type();
                        let target = if is_type {
                            Target::Type
                        } else {
                            Target::Local(specifier.local.name().to_string())
                        };
                        (
                            specifier.exported.name().to_string(),
                            target,
                            specifier.span.into(),
                        )
                    }));
            }
            Statement::ExportFromDeclaration(export) => {
                self.exports
                    .extend(export.specifiers.iter().map(|specifier| {
                        let target =
                            if export.export_kind.is_type() || specifier.export_kind.is_type() {
                                Target::Type
                            } else {
                                Target::Imported(
                                    export.source.value.to_string(),
                                    Some(specifier.local.name().to_string()),
                                )
                            };
                        (
                            specifier.exported.name().to_string(),
                            target,
                            specifier.span.into(),
                        )
                    }));
            }
            Statement::ExportAllDeclaration(export) => {
                match (&export.exported, export.source.value.to_string()) {
                    _ if export.export_kind.is_type() => self.is_incomplete = true,
                    (Some(name), from) => self.exports.push((
                        name.name().to_string(),
                        Target::Imported(from, None),
                        span,
                    )),
                    (None, from) => self.stars.push((from, span)),
                }
            }
            Statement::ExportDefaultDeclaration(export) => {
                self.add_default(export, span);
            }
            _ => {}
        }
    }
}

/// Returns the names that a declaration introduces, each with whether it has a value and with its location.
fn declared_names(declaration: &Declaration<'_>) -> Vec<(String, bool, Span)> {
    let ids = match declaration {
        Declaration::VariableDeclaration(variables) => variables
            .declarations
            .iter()
            .flat_map(|declarator| declarator.id.get_binding_identifiers())
            .collect(),
        other => Vec::from_iter(other.id()),
    };
    let is_value = has_value(declaration);
    ids.into_iter()
        .map(|id| (id.name.to_string(), is_value, id.span.into()))
        .collect()
}
