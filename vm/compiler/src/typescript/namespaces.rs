//! Translates a TypeScript namespace to a function that is called with the namespace's object.
//!
//! Each export stays a local declaration, and gets an accessor on that object. A name that another block of the same
//! namespace exports is read from the object.

use oxc_ast::ast::{
    BindingIdentifier, Declaration, ExportDeclaration, IdentifierReference, Statement,
    TSImportEqualsDeclaration, TSNamespaceDeclaration, TSNamespaceDeclarationBody,
};
use oxc_ast_visit::Visit;
use oxc_semantic::ScopeId;
use oxc_span::GetSpan;

use super::eraser::Eraser;
use crate::syntax::namespaces::{has_value, is_merged};

/// Returns the name of the parameter that holds the object of the namespace with this body.
fn holder(scope: ScopeId) -> String {
    format!("__namespace{}", scope.index())
}

impl Eraser<'_> {
    pub(super) fn is_merged(&self, id: &BindingIdentifier<'_>) -> bool {
        let symbol = id.symbol_id.get();
        symbol.is_some_and(|symbol| is_merged(self.scoping, symbol, id.span))
    }

    pub(super) fn namespace(&mut self, outermost: &TSNamespaceDeclaration<'_>) {
        let (mut namespace, mut start, mut end) = (outermost, String::new(), String::new());
        let block = loop {
            let name = namespace.id.name;
            if !self.is_merged(&namespace.id) {
                start += &format!("var {name}");
            }
            start += &format!("; ({} => {{", holder(namespace.scope_id()));
            let object = match self.members.parent_of(&namespace.id) {
                Some(parent) => format!("{name} = {}.{name} ||= {{}}", holder(parent)),
                None => format!("{name} ||= {{}}"),
            };
            end = format!("}})({object});{end}");
            match &namespace.body {
                TSNamespaceDeclarationBody::TSNamespaceDeclaration(inner) => namespace = inner,
                TSNamespaceDeclarationBody::TSModuleBlock(block) => break block,
            }
        };
        self.edits
            .replace(outermost.span.start, block.span.start + 1, start);
        self.edits.replace(block.span.end - 1, block.span.end, end);
        for statement in &block.body {
            match statement {
                Statement::ExportDeclaration(export) if has_value(&export.declaration) => {
                    self.export_member(export, namespace.scope_id());
                }
                Statement::ExportNamedDeclaration(export) => {
                    self.edits.blank_statement(export.span);
                }
                other => self.visit_statement(other),
            }
        }
    }

    fn export_member(&mut self, export: &ExportDeclaration<'_>, scope: ScopeId) {
        if self.is_type(&export.declaration, export.span) {
            return;
        }
        let names = match &export.declaration {
            Declaration::VariableDeclaration(variables) => (variables.declarations.iter())
                .flat_map(|declarator| declarator.id.get_binding_identifiers())
                .collect(),
            Declaration::TSNamespaceDeclaration(_) => Vec::new(),
            other => Vec::from_iter(other.id()),
        };
        let accessors = names.iter().map(|BindingIdentifier { name, .. }| {
            format!(
                "Object.defineProperty({}, \"{name}\", {{ get: () => {name}, set: __value => {{ {name} = __value; }}, \
                 enumerable: true, configurable: true }}); ",
                holder(scope)
            )
        });
        let text = format!("; {}", accessors.collect::<String>());
        self.edits
            .replace(export.span.start, export.declaration.span().start, text);
        self.visit_declaration(&export.declaration);
    }

    /// Returns the expression for a name that another block of an enclosing namespace exports.
    pub(super) fn merged_member(&self, name: &IdentifierReference<'_>) -> Option<String> {
        let scope = self.members.holder_of(name)?;
        let symbol = self
            .scoping
            .get_reference(name.reference_id.get()?)
            .symbol_id();
        let is_local = symbol.is_some_and(|it| self.scoping.symbol_scope_id(it) == scope);
        (!is_local).then(|| format!("{}.{}", holder(scope), name.name))
    }

    /// Translates `import A = B.C` to a constant.
    pub(super) fn alias(&mut self, alias: &TSImportEqualsDeclaration<'_>) {
        self.edits
            .replace(alias.span.start, alias.id.span.start, "const ");
    }
}
