//! Finds the names that refer to members of TypeScript namespaces and enums.
//!
//! Declarations of the same name merge, so a name in one block can refer to an export of another, which the parser's
//! scope analysis does not resolve.

use std::collections::{BTreeMap, BTreeSet};

use oxc_ast::AstKind;
use oxc_ast::ast::{
    BindingIdentifier, Declaration, IdentifierReference, Statement, TSNamespaceDeclaration,
    TSNamespaceDeclarationBody,
};
use oxc_semantic::{AstNode, ScopeId, Scoping, Semantic, SymbolFlags, SymbolId};
use oxc_span::Span;

/// Returns whether a declaration creates a value, and not only a type.
pub(crate) fn has_value(declaration: &Declaration<'_>) -> bool {
    !declaration.declare()
        && match declaration {
            Declaration::TSNamespaceDeclaration(namespace) => is_instantiated(namespace),
            Declaration::TSImportEqualsDeclaration(alias) => !alias.import_kind.is_type(),
            other => !other.is_type(),
        }
}

/// Returns whether a namespace contains anything but types, and therefore has an object.
pub(crate) fn is_instantiated(namespace: &TSNamespaceDeclaration<'_>) -> bool {
    let block = match &namespace.body {
        TSNamespaceDeclarationBody::TSNamespaceDeclaration(inner) => return is_instantiated(inner),
        TSNamespaceDeclarationBody::TSModuleBlock(block) => block,
    };
    block.body.iter().any(|statement| {
        let declaration = match statement {
            Statement::ExportDeclaration(export) => Some(&export.declaration),
            Statement::TSImportEqualsDeclaration(_) => return false,
            Statement::ExportNamedDeclaration(export) => return !export.specifiers.is_empty(),
            other => other.as_declaration(),
        };
        match declaration {
            Some(Declaration::TSNamespaceDeclaration(inner)) => is_instantiated(inner),
            Some(
                Declaration::TSInterfaceDeclaration(_) | Declaration::TSTypeAliasDeclaration(_),
            ) => false,
            _ => true,
        }
    })
}

/// Returns whether a class, function, enum or namespace before `declared` has created the value of a symbol.
pub(crate) fn is_merged(scoping: &Scoping, symbol: SymbolId, declared: Span) -> bool {
    scoping.symbol_redeclarations(symbol).iter().any(|other| {
        other.span.start < declared.start
            && other.flags.is_value()
            && !other.flags.contains(SymbolFlags::Ambient)
    })
}

/// The members of the namespaces and enums of one file. A *holder* is one of these, named by the scope of its body.
#[derive(Default)]
pub(crate) struct Members {
    /// The holder of each reference to a member, by its offset.
    references: BTreeMap<u32, ScopeId>,
    /// The holder of each exported variable.
    variables: BTreeMap<SymbolId, ScopeId>,
    /// The namespace that exports a namespace or enum, by the offset of its name.
    parents: BTreeMap<u32, ScopeId>,
    /// The qualified name of each holder. Holders with the same one are merged.
    paths: BTreeMap<ScopeId, String>,
    /// The members of each qualified name.
    names: BTreeMap<String, BTreeSet<String>>,
}

impl Members {
    pub(crate) fn of(semantic: &Semantic<'_>) -> Members {
        let mut members = Members::default();
        if !semantic.source_type().is_typescript() {
            return members;
        }
        for node in semantic.nodes().iter() {
            members.declare(semantic, node);
        }
        if !members.paths.is_empty() {
            for node in semantic.nodes().iter() {
                if let AstKind::IdentifierReference(name) = node.kind() {
                    let holder = members.resolve(semantic, name);
                    (members.references).extend(holder.map(|holder| (name.span.start, holder)));
                }
            }
        }
        members
    }

    pub(crate) fn holder_of(&self, name: &IdentifierReference<'_>) -> Option<ScopeId> {
        self.references.get(&name.span.start).copied()
    }

    pub(crate) fn holder_of_variable(&self, symbol: SymbolId) -> Option<ScopeId> {
        self.variables.get(&symbol).copied()
    }

    pub(crate) fn parent_of(&self, id: &BindingIdentifier<'_>) -> Option<ScopeId> {
        self.parents.get(&id.span.start).copied()
    }

    fn declare(&mut self, semantic: &Semantic<'_>, node: &AstNode<'_>) -> Option<()> {
        let scope = node.scope_id();
        let is_exported = || {
            let parent = semantic.nodes().parent_kind(node.id());
            matches!(
                parent,
                AstKind::ExportDeclaration(_) | AstKind::TSNamespaceDeclaration(_)
            )
        };
        match node.kind() {
            AstKind::TSNamespaceDeclaration(it) => {
                self.add_holder(&it.id, it.scope_id.get()?, is_exported().then_some(scope));
            }
            AstKind::TSEnumDeclaration(it) => {
                let body = it.body.scope_id.get()?;
                self.add_holder(&it.id, body, is_exported().then_some(scope));
                for member in &it.body.members {
                    self.add_name(body, member.id.static_name().as_str());
                }
            }
            AstKind::ExportDeclaration(export) if self.paths.contains_key(&scope) => {
                if let Declaration::VariableDeclaration(variables) = &export.declaration {
                    let declarators = variables.declarations.iter();
                    for id in declarators.flat_map(|it| it.id.get_binding_identifiers()) {
                        self.add_name(scope, &id.name);
                        self.variables.insert(id.symbol_id.get()?, scope);
                    }
                } else if has_value(&export.declaration) {
                    self.add_name(scope, &export.declaration.id()?.name);
                }
            }
            _ => {}
        }
        Some(())
    }

    fn add_holder(&mut self, id: &BindingIdentifier<'_>, body: ScopeId, parent: Option<ScopeId>) {
        let path = match parent.and_then(|parent| Some((parent, self.paths.get(&parent)?))) {
            Some((parent, path)) => {
                let path = format!("{path}.{}", id.name);
                self.add_name(parent, &id.name);
                self.parents.insert(id.span.start, parent);
                path
            }
            None => format!("{:?}", id.symbol_id.get()),
        };
        self.paths.insert(body, path);
    }

    fn add_name(&mut self, holder: ScopeId, name: &str) {
        if let Some(path) = self.paths.get(&holder) {
            let names = self.names.entry(path.clone()).or_default();
            names.insert(name.to_owned());
        }
    }

    fn resolve(&self, semantic: &Semantic<'_>, name: &IdentifierReference<'_>) -> Option<ScopeId> {
        let scoping = semantic.scoping();
        let reference = scoping.get_reference(name.reference_id.get()?);
        let symbol = reference.symbol_id();
        let declared_in = symbol.map(|symbol| scoping.symbol_scope_id(symbol));
        for scope in scoping.scope_ancestors(reference.scope_id()) {
            if let Some(symbol) = symbol.filter(|_| declared_in == Some(scope)) {
                let is_member = self.variables.contains_key(&symbol)
                    || scoping
                        .symbol_flags(symbol)
                        .contains(SymbolFlags::EnumMember);
                return is_member.then_some(scope);
            }
            let names = self.paths.get(&scope).and_then(|path| self.names.get(path));
            if names.is_some_and(|names| names.contains(name.name.as_str())) {
                return Some(scope);
            }
        }
        None
    }
}
