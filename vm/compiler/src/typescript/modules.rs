//! Lists a module's imports and exports, and removes the type-only ones.

use oxc_ast::ast::*;
use oxc_semantic::Scoping;
use oxc_span::{GetSpan, Span};

use super::Import;
use super::eraser::Eraser;
use crate::syntax::namespaces::has_value;

/// Returns the modules that are imported or re-exported. In TypeScript, names used only as types are omitted.
pub(super) fn imports(
    program: &Program<'_>,
    scoping: &Scoping,
    is_typescript: bool,
) -> Vec<Import> {
    let import = |source: &StringLiteral<'_>, names: Vec<(String, vm::source::Span)>| Import {
        specifier: source.value.to_string(),
        span: source.span.into(),
        names,
    };
    let statements = program.body.iter();
    let imports = statements.filter_map(|statement| match statement {
        Statement::ImportDeclaration(found) if !found.import_kind.is_type() => {
            let named = found.specifiers.iter().flatten();
            let used = named.filter(|one| !is_typescript || is_value(scoping, one.local()));
            Some(import(
                &found.source,
                used.filter_map(named_import).collect(),
            ))
        }
        Statement::ExportFromDeclaration(found) if !found.export_kind.is_type() => {
            let named = found.specifiers.iter();
            let values = named.filter(|one| !one.export_kind.is_type());
            let names = values.map(|one| (one.local.name().to_string(), one.local.span().into()));
            Some(import(&found.source, names.collect()))
        }
        Statement::ExportAllDeclaration(found) if !found.export_kind.is_type() => {
            Some(import(&found.source, Vec::new()))
        }
        _ => None,
    });
    imports.collect()
}

/// Returns the imported name, unless the specifier is a type or a namespace.
fn named_import(specifier: &ImportDeclarationSpecifier<'_>) -> Option<(String, vm::source::Span)> {
    match specifier {
        ImportDeclarationSpecifier::ImportSpecifier(one) if one.import_kind.is_type() => None,
        ImportDeclarationSpecifier::ImportSpecifier(one) => {
            Some((one.imported.name().to_string(), one.imported.span().into()))
        }
        ImportDeclarationSpecifier::ImportDefaultSpecifier(one) => {
            Some(("default".to_owned(), one.span.into()))
        }
        ImportDeclarationSpecifier::ImportNamespaceSpecifier(_) => None,
    }
}

pub(super) fn is_value(scoping: &Scoping, binding: &BindingIdentifier<'_>) -> bool {
    let symbol = binding.symbol_id.get();
    symbol.is_some_and(|symbol| {
        let mut references = scoping.get_resolved_references(symbol);
        references.any(|reference| reference.is_value())
    })
}

/// Returns whether the module contains `export *`.
pub(super) fn has_star_export(program: &Program<'_>) -> bool {
    let mut statements = program.body.iter();
    statements.any(|statement| {
        matches!(statement, Statement::ExportAllDeclaration(found) if !found.export_kind.is_type())
    })
}

/// Returns whether `act` is imported from `troupe`.
pub(super) fn imports_act(program: &Program<'_>) -> bool {
    program.body.iter().any(|statement| {
        let Statement::ImportDeclaration(import) = statement else {
            return false;
        };
        let named = import.specifiers.iter().flatten().any(|specifier| {
            matches!(specifier, ImportDeclarationSpecifier::ImportSpecifier(named) if matches!(named.imported.name().as_str(), "act" | "actor" | "workflow"))
        });
        import.source.value == "troupe" && named
    })
}

/// Returns the exported value names.
pub(super) fn exports(program: &Program<'_>) -> Vec<String> {
    let mut names = Vec::new();
    for statement in &program.body {
        match statement {
            Statement::ExportDeclaration(export) => declared(&export.declaration, &mut names),
            Statement::ExportDefaultDeclaration(export)
                if !is_default_type(&export.declaration) =>
            {
                names.push("default".to_owned());
            }
            Statement::ExportNamedDeclaration(export) if !export.export_kind.is_type() => {
                listed(&export.specifiers, &mut names);
            }
            Statement::ExportFromDeclaration(export) if !export.export_kind.is_type() => {
                listed(&export.specifiers, &mut names);
            }
            _ => {}
        }
    }
    names
}

fn declared(declaration: &Declaration<'_>, names: &mut Vec<String>) {
    match declaration {
        Declaration::VariableDeclaration(variables) if !variables.declare => {
            for declarator in &variables.declarations {
                let bound = declarator.id.get_binding_identifiers();
                names.extend(bound.iter().map(|identifier| identifier.name.to_string()));
            }
        }
        Declaration::FunctionDeclaration(function) if function.body.is_some() => {
            names.extend(function.id.iter().map(|id| id.name.to_string()));
        }
        Declaration::FunctionDeclaration(_) => {}
        other => {
            let name = other
                .id()
                .filter(|_| has_value(other))
                .map(|id| id.name.to_string());
            // Declarations of the same name merge.
            let name = name.filter(|name| !names.contains(name));
            names.extend(name);
        }
    }
}

fn listed(specifiers: &[ExportSpecifier<'_>], names: &mut Vec<String>) {
    let values = specifiers
        .iter()
        .filter(|specifier| !specifier.export_kind.is_type());
    names.extend(values.map(|specifier| specifier.exported.name().to_string()));
}

pub(super) fn is_default_type(declaration: &ExportDefaultDeclarationKind<'_>) -> bool {
    match declaration {
        ExportDefaultDeclarationKind::TSInterfaceDeclaration(_) => true,
        ExportDefaultDeclarationKind::FunctionDeclaration(function) => function.body.is_none(),
        _ => false,
    }
}

/// Removes the specifiers that are not used as values, as TypeScript does. Side-effect imports are kept.
pub(super) fn import(eraser: &mut Eraser<'_>, import: &ImportDeclaration<'_>) {
    let Some(specifiers) = &import.specifiers else {
        return;
    };
    let (mut whole, mut named) = (Vec::new(), Vec::new());
    for specifier in specifiers {
        if !is_value(eraser.scoping, specifier.local()) {
            continue;
        }
        match specifier {
            ImportDeclarationSpecifier::ImportDefaultSpecifier(default) => {
                whole.push(default.local.name.to_string());
            }
            ImportDeclarationSpecifier::ImportNamespaceSpecifier(namespace) => {
                whole.push(format!("* as {}", namespace.local.name));
            }
            ImportDeclarationSpecifier::ImportSpecifier(one) if !one.import_kind.is_type() => {
                named.push(slice(eraser.text, one.span).to_owned());
            }
            ImportDeclarationSpecifier::ImportSpecifier(_) => {}
        }
    }
    let is_type = import.import_kind.is_type();
    let kept = whole.len() + named.len();
    if is_type || (kept == 0 && !specifiers.is_empty()) {
        eraser.edits.blank_statement(import.span);
    } else if kept < specifiers.len() {
        if !named.is_empty() {
            whole.push(format!("{{ {} }}", named.join(", ")));
        }
        let start = import.span.start;
        let text = format!("import {} from ", whole.join(", "));
        eraser.edits.replace(start, import.source.span.start, text);
    }
}

/// Removes the types from `export { … }`.
pub(super) fn export_list(
    eraser: &mut Eraser<'_>,
    span: Span,
    kind: ImportOrExportKind,
    specifiers: &[ExportSpecifier<'_>],
    from: Option<&StringLiteral<'_>>,
) {
    let values: Vec<&str> = specifiers
        .iter()
        .filter(|specifier| !specifier.export_kind.is_type())
        .map(|specifier| slice(eraser.text, specifier.span))
        .collect();
    if kind.is_type() || (values.is_empty() && !specifiers.is_empty()) {
        eraser.edits.blank_statement(span);
    } else if values.len() < specifiers.len() {
        let list = format!("export {{ {} }}", values.join(", "));
        match from {
            Some(source) => {
                let text = format!("{list} from ");
                eraser.edits.replace(span.start, source.span().start, text);
            }
            None => eraser
                .edits
                .replace(span.start, span.end, format!("{list};")),
        }
    }
}

fn slice(text: &str, span: Span) -> &str {
    text.get(span.start as usize..span.end as usize)
        .unwrap_or_default()
}
