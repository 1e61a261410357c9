//! Compiles exports, for importing files and for the build stage.
//!
//! Imports are live bindings, not copies.

use std::collections::BTreeMap;

use oxc_ast::ast::{
    BindingIdentifier, Declaration, ExportAllDeclaration, ExportDefaultDeclaration,
    ExportDefaultDeclarationKind, ExportFromDeclaration, ExportNamedDeclaration,
    ImportOrExportKind, ModuleExportName,
};
use oxc_semantic::{SymbolFlags, SymbolId};
use vm::bytecode::Instruction;
use vm::codes;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

use super::{Compiler, Export, ExportKind};

/// The thing that an exported name refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Binding {
    /// A top-level variable. `cell` is set if closures share it, and `changes` if it is reassigned.
    Slot {
        slot: u16,
        cell: bool,
        changes: bool,
    },
    /// All exports of a file.
    Namespace(usize),
    /// A module variable of a standard program.
    Variable(u32),
    /// The `module.exports` of a CommonJS or JSON file, or one of its properties.
    Required(usize, Option<String>),
    /// A name from the `troupe` module.
    Language(String),
    /// A type, which has no value.
    Type,
    /// Two `export *` files export different values under this name.
    Ambiguous,
    /// The export is invalid; the error has already been reported.
    Invalid,
}

impl Binding {
    pub(super) fn has_value(&self) -> bool {
        !matches!(self, Binding::Type | Binding::Ambiguous | Binding::Invalid)
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Exports {
    pub(super) names: BTreeMap<String, Binding>,
    /// Files re-exported with `export *`. The file's own exports take precedence.
    pub(super) stars: Vec<(usize, Span)>,
    /// The set of exports is incomplete, so missing exports are not reported.
    pub(super) unknown: bool,
    /// The files re-exported with `export *` that may have any name: CommonJS files, and modules that re-export one.
    pub(super) required: Vec<usize>,
}

impl<'a> Compiler<'a> {
    pub(super) fn is_entry(&self) -> bool {
        self.file.index == 0
    }

    pub(super) fn export(&mut self, kind: ExportKind, span: Span, binding: Binding) {
        match &kind {
            ExportKind::Named(name) => {
                self.exports.names.insert(name.clone(), binding.clone());
            }
            ExportKind::Default => {
                let name = "default".to_owned();
                self.exports.names.insert(name, binding.clone());
            }
            ExportKind::Statement => {}
        }
        // Namespaces and `troupe` names cannot be workers.
        if self.is_entry() && matches!(binding, Binding::Slot { .. }) {
            let export = Export { kind, span };
            self.linker.exported.push((export, binding));
        }
    }

    fn export_symbol(&mut self, name: String, span: Span, symbol: SymbolId) {
        let binding = self.binding_of(symbol);
        self.export(kind_of(name), span, binding);
    }

    /// Returns the binding of a local variable or import.
    fn binding_of(&self, symbol: SymbolId) -> Binding {
        if let Some(name) = self.imports.get(&symbol) {
            return Binding::Language(name.clone());
        }
        if let Some(file) = self.namespaces.get(&symbol) {
            return Binding::Namespace(*file);
        }
        let root = self.open.first();
        match root.and_then(|root| root.slots.get(&symbol)) {
            Some((slot, cell)) => Binding::Slot {
                slot: *slot,
                cell: *cell,
                changes: self.variables.semantic.scoping().symbol_is_mutated(symbol),
            },
            None => Binding::Type,
        }
    }

    pub(super) fn export_declared(&mut self, declaration: &Declaration<'a>) {
        let mut names: Vec<&BindingIdentifier<'a>> = Vec::new();
        match declaration {
            Declaration::VariableDeclaration(variables) if !variables.declare => {
                for declarator in &variables.declarations {
                    names.extend(declarator.id.get_binding_identifiers());
                }
            }
            Declaration::FunctionDeclaration(function) if function.body.is_some() => {
                names.extend(function.id.iter());
            }
            Declaration::TSEnumDeclaration(declaration) if !declaration.declare => {
                names.push(&declaration.id);
            }
            Declaration::TSInterfaceDeclaration(declaration) => {
                names.push(&declaration.id);
            }
            Declaration::TSTypeAliasDeclaration(declaration) => {
                names.push(&declaration.id);
            }
            _ => {}
        }
        for identifier in names {
            if let Some(symbol) = identifier.symbol_id.get() {
                self.export_symbol(identifier.name.to_string(), identifier.span.into(), symbol);
            }
        }
    }

    pub(super) fn export_names(&mut self, export: &ExportNamedDeclaration<'a>) {
        let all_types = export.export_kind == ImportOrExportKind::Type;
        for specifier in &export.specifiers {
            let name = specifier.exported.name().to_string();
            let span: Span = specifier.span.into();
            if all_types || specifier.export_kind == ImportOrExportKind::Type {
                self.export(kind_of(name), span, Binding::Type);
                continue;
            }
            let symbol = match &specifier.local {
                ModuleExportName::IdentifierReference(identifier) => self.symbol_of(identifier),
                _ => None,
            };
            match symbol {
                Some(symbol) => self.export_symbol(name, span, symbol),
                None => {
                    let local = specifier.local.name();
                    let message = format!("`{local}` is not declared in this module");
                    self.report(Diagnostic::error(codes::UNKNOWN_NAME, span, message));
                    self.export(kind_of(name), span, Binding::Invalid);
                }
            }
        }
    }

    pub(super) fn export_default(&mut self, export: &ExportDefaultDeclaration<'a>) {
        let span: Span = export.span.into();
        match &export.declaration {
            ExportDefaultDeclarationKind::TSInterfaceDeclaration(_) => {
                return self.export(ExportKind::Default, span, Binding::Type);
            }
            ExportDefaultDeclarationKind::ClassDeclaration(class) => {
                self.export(ExportKind::Default, span, Binding::Invalid);
                return self.reject(super::unsupported::Construct::Standard, class.span);
            }
            ExportDefaultDeclarationKind::FunctionDeclaration(function) => {
                if let Some(symbol) = function.id.as_ref().and_then(|id| id.symbol_id.get()) {
                    return self.export_symbol("default".to_owned(), span, symbol);
                }
                self.function(function, "default");
            }
            other => {
                if let Some(expression) = other.as_expression() {
                    self.named_expression(expression, "default");
                }
            }
        }
        let slot = self.keep_in_slot();
        self.export(ExportKind::Default, span, slot);
    }

    /// Emits code that pops a value into a new top-level variable slot, and returns the binding for that slot.
    pub(super) fn keep_in_slot(&mut self) -> Binding {
        let slot = self.new_slot();
        self.emit(Instruction::SetSlot(slot));
        Binding::Slot {
            slot,
            cell: false,
            changes: false,
        }
    }

    /// Compiles a re-export such as `export { a } from './x.js'`.
    pub(super) fn export_from(&mut self, export: &ExportFromDeclaration<'a>) {
        let all_types = export.export_kind == ImportOrExportKind::Type;
        for specifier in &export.specifiers {
            let name = specifier.exported.name().to_string();
            let span: Span = specifier.span.into();
            let is_type = all_types || specifier.export_kind == ImportOrExportKind::Type;
            let binding = if is_type {
                Binding::Type
            } else {
                let wanted = specifier.local.name().to_string();
                self.imported(export.source.value.as_str(), &wanted, span)
            };
            self.export(kind_of(name), span, binding);
        }
    }

    /// Compiles `export * from './x.js'` and `export * as x from './x.js'`.
    pub(super) fn export_all(&mut self, export: &ExportAllDeclaration<'a>) {
        let span: Span = export.span.into();
        if export.export_kind == ImportOrExportKind::Type {
            self.exports.unknown = true;
            return;
        }
        if export.source.value == "troupe" && !self.imports_api() {
            let message = "module `troupe` has no default or namespace export";
            let hint = "remove this export; the names in `troupe` are global in every script";
            self.report(Diagnostic::error(codes::IMPORT, span, message).with_hint(hint));
            return;
        }
        let target = self.file.imports.get(export.source.value.as_str()).copied();
        match (target, &export.exported) {
            (Some(target), Some(name)) => {
                let kind = kind_of(name.name().to_string());
                self.export(kind, span, Binding::Namespace(target));
            }
            (Some(target), None) => self.exports.stars.push((target, span)),
            (None, Some(name)) => {
                self.export(kind_of(name.name().to_string()), span, Binding::Invalid);
            }
            (None, None) => self.exports.unknown = true,
        }
    }

    /// Adds the names from `export *`. The file's own exports take precedence.
    pub(super) fn export_stars(&mut self) {
        let own: Vec<String> = self.exports.names.keys().cloned().collect();
        for (target, span) in std::mem::take(&mut self.exports.stars) {
            let Some(exports) = self.linker.finished.get(&target).cloned() else {
                continue;
            };
            self.exports.unknown |= exports.unknown;
            for (name, binding) in exports.names {
                if name == "default" || own.contains(&name) {
                    continue;
                }
                if binding == Binding::Ambiguous && self.is_entry() {
                    self.report(ambiguous(&name, span));
                }
                match self.exports.names.get(&name) {
                    Some(other) if *other == binding => {}
                    Some(_) => {
                        self.exports.names.insert(name.clone(), Binding::Ambiguous);
                        if self.is_entry() {
                            self.report(ambiguous(&name, span));
                        }
                    }
                    None => self.export(kind_of(name), span, binding),
                }
            }
        }
    }

    /// Returns whether an import is used only as a type.
    pub(super) fn is_only_type(&self, symbol: SymbolId) -> bool {
        let scoping = self.variables.semantic.scoping();
        let flags: SymbolFlags = self.variables.flags(symbol);
        self.file.source.is_typescript()
            && flags.contains(SymbolFlags::Import)
            && !scoping
                .get_resolved_references(symbol)
                .any(|reference| reference.is_value())
    }
}

pub(super) fn kind_of(name: String) -> ExportKind {
    if name == "default" {
        ExportKind::Default
    } else {
        ExportKind::Named(name)
    }
}

/// Returns the error for a name that two `export *` files export.
pub(super) fn ambiguous(name: &str, span: Span) -> Diagnostic {
    let message = format!("`{name}` is ambiguous: more than one `export *` exports it");
    Diagnostic::error(codes::EXPORT_AMBIGUOUS, span, message).with_hint(format!(
        "re-export it explicitly: `export {{ {name} }} from './file.js'`"
    ))
}
