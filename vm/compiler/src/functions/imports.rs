//! Compiles named, default and namespace imports from `troupe` and from other files.
//!
//! An invalid import is bound to `undefined`, so that its uses do not cause further errors.

use oxc_ast::AstKind;
use oxc_ast::ast::{Expression, ImportDeclaration, ImportDeclarationSpecifier, ImportOrExportKind};
use oxc_semantic::SymbolId;
use oxc_span::GetSpan;
use vm::bytecode::Instruction;
use vm::codes;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;
use vm::text::closest;

use super::Compiler;
use super::api_hints::replacement;
use super::exports::{Binding, ambiguous};
use super::unsupported::Construct;
use crate::syntax::TREE_ONLY;

impl<'a> Compiler<'a> {
    pub(super) fn import(&mut self, import: &ImportDeclaration<'a>) {
        if import.import_kind == ImportOrExportKind::Type {
            return;
        }
        let file = import.source.value.as_str();
        for specifier in import.specifiers.iter().flatten() {
            let Some(symbol) = specifier.local().symbol_id.get() else {
                continue;
            };
            let span: Span = specifier.span().into();
            let wanted = match specifier {
                ImportDeclarationSpecifier::ImportSpecifier(named) => {
                    if named.import_kind == ImportOrExportKind::Type {
                        continue;
                    }
                    named.imported.name().to_string()
                }
                ImportDeclarationSpecifier::ImportDefaultSpecifier(_) => "default".to_owned(),
                ImportDeclarationSpecifier::ImportNamespaceSpecifier(_) => {
                    self.import_namespace(file, symbol, span);
                    continue;
                }
            };
            // The types in `troupe` exist only in `troupe.d.ts`, so they cannot be looked up.
            let is_type = file == "troupe" && self.is_only_type(symbol);
            if !is_type {
                let binding = self.imported(file, &wanted, span);
                self.bind_import(symbol, binding);
            }
        }
    }

    fn bind_import(&mut self, symbol: SymbolId, binding: Binding) {
        match binding {
            Binding::Slot { slot, cell, .. } => {
                self.current().slots.insert(symbol, (slot, cell));
            }
            Binding::Namespace(target) => self.bind_namespace(symbol, target),
            Binding::Language(name) => {
                self.imports.insert(symbol, name);
            }
            Binding::Variable(_) | Binding::Required(..) => {
                drop(self.bindings.insert(symbol, binding));
            }
            Binding::Type => {}
            Binding::Invalid | Binding::Ambiguous => {
                self.imports.insert(symbol, "undefined".to_owned());
            }
        }
    }

    /// Returns whether the API is a module like any other, as it is in a program with workflows or actors.
    pub(super) fn imports_api(&self) -> bool {
        self.file.imports.contains_key("troupe")
    }

    /// Resolves a name imported from another file or from `troupe`.
    pub(super) fn imported(&mut self, file: &str, wanted: &str, span: Span) -> Binding {
        if file == "troupe" && (!self.imports_api() || self.names.is_ambient(wanted)) {
            return self.imported_from_language(wanted, span);
        }
        match self.file.imports.get(file).copied() {
            Some(target) => self.export_of(target, wanted, span),
            None => Binding::Invalid,
        }
    }

    fn imported_from_language(&mut self, wanted: &str, span: Span) -> Binding {
        if self.names.is_ambient(wanted) {
            return Binding::Language(wanted.to_owned());
        }
        let diagnostic = if wanted == "default" {
            let message = "module `troupe` has no default or namespace export";
            let hint = "use named imports: `import { act, sequence, send } from \"troupe\"`";
            Diagnostic::error(codes::IMPORT, span, message).with_hint(hint)
        } else {
            let message = format!("module `troupe` does not export `{wanted}`");
            let diagnostic = Diagnostic::error(codes::IMPORT, span, message);
            match closest(wanted, self.names.all().iter().copied()) {
                Some(guess) => diagnostic.with_hint(format!("did you mean `{guess}`?")),
                None => diagnostic,
            }
        };
        self.report(diagnostic);
        Binding::Invalid
    }

    /// Resolves a named export of a file.
    fn export_of(&mut self, target: usize, wanted: &str, span: Span) -> Binding {
        let is_unknown = self
            .linker
            .finished
            .get(&target)
            .is_none_or(|exports| exports.unknown);
        match self.linker.export(target, wanted) {
            Some(Binding::Ambiguous) => {
                self.report(ambiguous(wanted, span));
                Binding::Invalid
            }
            Some(binding) => binding,
            None if is_unknown => Binding::Invalid,
            None => {
                let diagnostic = self.missing_export(target, wanted, span);
                self.report(diagnostic);
                Binding::Invalid
            }
        }
    }

    fn missing_export(&self, target: usize, wanted: &str, span: Span) -> Diagnostic {
        let name = self.linker.code.sources.file(target);
        let is_service = name.is_some_and(|(source, _)| {
            source
                .text
                .starts_with(crate::modules::SERVICE_STUBS_HEADER)
        });
        let name = name.map_or("the file", |(source, _)| source.name.as_str());
        let exports = self.linker.finished.get(&target);
        let all: Vec<&str> = exports
            .iter()
            .flat_map(|exports| exports.names.keys().map(String::as_str))
            .collect();
        if self.file.imports.get("troupe") == Some(&target) {
            let message = if TREE_ONLY.contains(&wanted) {
                format!("`{wanted}` belongs to command trees, and this program has none")
            } else {
                format!("module `troupe` does not export `{wanted}`")
            };
            let hint = replacement(wanted).map(str::to_owned).or_else(|| {
                closest(wanted, all.iter().copied()).map(|guess| format!("did you mean `{guess}`?"))
            });
            return Diagnostic {
                hint,
                ..Diagnostic::error(codes::IMPORT, span, message)
            };
        }
        let message = if wanted == "default" {
            format!("`{name}` has no default export")
        } else {
            format!("`{name}` does not export `{wanted}`")
        };
        let hint = match closest(wanted, all.iter().copied()) {
            Some(guess) => format!("did you mean `{guess}`?"),
            None if is_service => "a worker gets only the services of this file, each written as \
                `export const Bank = service(\"Bank\", …)`; move other values into a file that both import, and use \
                `import type` for types".to_owned(),
            None if all.is_empty() => {
                "the file has no exports; add `export` to the declaration".to_owned()
            }
            None if wanted == "default" => format!(
                "the file exports {}; use a named import: `import {{ {} }} from …`",
                listed(&all),
                all[0]
            ),
            None => format!("the file exports {}", listed(&all)),
        };
        Diagnostic::error(codes::EXPORT_MISSING, span, message).with_hint(hint)
    }

    fn import_namespace(&mut self, file: &str, symbol: SymbolId, span: Span) {
        if file == "troupe" && !self.imports_api() {
            let binding = self.imported_from_language("default", span);
            return self.bind_import(symbol, binding);
        }
        match self.file.imports.get(file).copied() {
            Some(target) => self.bind_namespace(symbol, target),
            None => self.bind_import(symbol, Binding::Invalid),
        }
    }

    /// Binds a namespace import. `ns.name` compiles to the variable itself; an object is created only if `ns` is used
    /// as a value.
    fn bind_namespace(&mut self, symbol: SymbolId, target: usize) {
        self.namespaces.insert(symbol, target);
        if !self.is_standard()
            && let Some(use_as_value) = self.use_as_value(symbol)
        {
            self.set_span(use_as_value);
            self.namespace_object(target, use_as_value.into());
            if let Binding::Slot { slot, cell, .. } = self.keep_in_slot() {
                self.current().slots.insert(symbol, (slot, cell));
            }
        }
    }

    /// Returns the first use of a namespace other than a static member access or a re-export.
    fn use_as_value(&self, symbol: SymbolId) -> Option<oxc_span::Span> {
        let semantic = self.variables.semantic;
        let references = semantic.scoping().get_resolved_references(symbol);
        let values = references.filter(|reference| reference.is_value());
        let mut spans = values.filter_map(|reference| {
            let node = reference.node_id();
            let span = semantic.nodes().kind(node).span();
            match semantic.nodes().parent_kind(node) {
                AstKind::StaticMemberExpression(member) if member.object.span() == span => None,
                AstKind::ExportSpecifier(_) => None,
                _ => Some(span),
            }
        });
        spans.next()
    }

    /// Emits code that pushes the object for `import * as ns`: all exports of a file, frozen and sorted by name.
    fn namespace_object(&mut self, target: usize, span: Span) {
        let exports = self
            .linker
            .finished
            .get(&target)
            .cloned()
            .unwrap_or_default();
        let mut keys = Vec::new();
        for (name, binding) in exports.names {
            if !binding.has_value() {
                continue;
            }
            if let Binding::Slot { changes: true, .. } = binding {
                self.report(Construct::Standard.diagnostic(span));
            }
            self.read_binding(&binding, &name, span);
            keys.push(self.key(&name));
        }
        self.linker.code.templates.push(keys);
        let template = self.linker.code.templates.len() as u32 - 1;
        self.emit(Instruction::ObjectLiteral(template));
        let native = self.native("Object.freeze");
        let arguments = 1;
        self.emit(Instruction::CallNative { arguments, native });
    }

    /// Emits code that pushes the value of an export of any file.
    pub(super) fn read_binding(&mut self, binding: &Binding, name: &str, span: Span) {
        match binding {
            Binding::Slot { slot, cell, .. } => self.read_root_slot(*slot, *cell, name, span),
            Binding::Namespace(target) if self.is_standard() => self.read_namespace(*target),
            Binding::Namespace(target) => self.namespace_object(*target, span),
            Binding::Variable(variable) => drop(self.emit(Instruction::GetModule(*variable))),
            Binding::Required(file, name) => self.read_required(*file, name.as_deref()),
            Binding::Language(name) => self.read_imported_api(name, span),
            Binding::Type | Binding::Ambiguous | Binding::Invalid => {
                self.emit(Instruction::Undefined);
            }
        }
    }

    /// Returns the index of the imported file if the expression is a namespace, like `ns` in `import * as ns`.
    pub(super) fn namespace_of(&self, expression: &Expression<'a>) -> Option<usize> {
        match expression {
            Expression::Identifier(identifier) => {
                let symbol = self.symbol_of(identifier)?;
                self.namespaces.get(&symbol).copied()
            }
            Expression::StaticMemberExpression(member) => {
                let outer = self.namespace_of(&member.object)?;
                let exports = self.linker.finished.get(&outer)?;
                match exports.names.get(member.property.name.as_str()) {
                    Some(Binding::Namespace(inner)) => Some(*inner),
                    _ => None,
                }
            }
            _ => None,
        }
    }

    /// Emits code that pushes `ns.name`, where `ns` is the namespace import of file `target`.
    pub(super) fn namespace_member(&mut self, target: usize, name: &str, span: Span) {
        let binding = if self.is_foreign() {
            self.linker.export(target, name).unwrap_or(Binding::Invalid)
        } else {
            self.export_of(target, name, span)
        };
        self.set_span(oxc_span::Span::new(span.start, span.end));
        if binding == Binding::Type {
            let message = format!("`{name}` is a type, not a value");
            self.report(Diagnostic::error(codes::UNKNOWN_NAME, span, message));
        }
        self.read_binding(&binding, name, span);
    }
}

/// Formats up to eight names for a diagnostic.
fn listed(names: &[&str]) -> String {
    const SHOWN_MAX: usize = 8;
    let shown: Vec<String> = names
        .iter()
        .take(SHOWN_MAX)
        .map(|name| format!("`{name}`"))
        .collect();
    let rest = if names.len() > SHOWN_MAX { ", …" } else { "" };
    format!("{}{rest}", shown.join(", "))
}
