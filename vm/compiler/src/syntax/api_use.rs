//! Finds the parts of the script API that a file uses, which decide how its program is compiled.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression, ImportDeclaration, ImportDeclarationSpecifier};
use oxc_ast_visit::Visit;
use oxc_parser::ParserReturn;
use oxc_syntax::module_record::ExportImportName;
use vm::codes;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

/// The names of the command tree API. The first [`TREE_ONLY`] are not part of the API of workflows and actors.
pub(crate) const TREE_NAMES: &[&str] = &[
    "act",
    "attempt",
    "compensate",
    "computeState",
    "delay",
    "effect",
    "kill",
    "modifyState",
    "noop",
    "parallel",
    "readState",
    "reply",
    "sender",
    "sequence",
    "stateOf",
    "waitFor",
    "when",
    "whenState",
    "whileLoop",
    "withState",
    "worker",
    "call",
    "cancel",
    "clock",
    "forEach",
    "race",
    "reactive",
    "saga",
    "send",
    "spawn",
    "waitForValue",
];

/// The names that only command trees and their reactive functions use.
pub(crate) const TREE_ONLY: &[&str] = TREE_NAMES.split_at(21).0;

/// The names that prove that a program has a tree or reads one. Any other could be a mistake in a workflow.
const DEFINING_NAMES: [&str; 3] = ["act", "effect", "stateOf"];

/// The sources that only a program with trees has.
const TREE_SOURCES: [&str; 2] = ["effect", "stateOf"];

/// The use of the script API by a file, or by all files of a program.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ApiUse {
    /// Whether one of the [`DEFINING_NAMES`] is imported, or `act` is used without a declaration.
    pub(crate) defines_trees: bool,
    /// Whether a name is imported that only trees have.
    imports_tree_names: bool,
    /// Whether a name is imported that trees and workflows both have.
    imports_shared_names: bool,
    /// Whether any other name is imported, or the whole module.
    pub(crate) imports_workflow_names: bool,
    /// Whether `queryOf` is imported, through which reactive functions get values that are not JSON.
    reads_getters: bool,
    /// Whether one of the [`TREE_SOURCES`] is imported, or is used without a declaration.
    reads_tree_sources: bool,
}

impl ApiUse {
    pub(crate) fn add(&mut self, other: ApiUse) {
        self.defines_trees |= other.defines_trees;
        self.imports_tree_names |= other.imports_tree_names;
        self.imports_shared_names |= other.imports_shared_names;
        self.imports_workflow_names |= other.imports_workflow_names;
        self.reads_getters |= other.reads_getters;
        self.reads_tree_sources |= other.reads_tree_sources;
    }

    /// Returns whether a program gets the command tree API. One that imports nothing does.
    pub(crate) fn has_trees(self) -> bool {
        let may_be_tree = self.imports_tree_names || !self.imports_shared_names;
        self.defines_trees || may_be_tree && !self.imports_workflow_names
    }

    /// Returns whether a program gets the runtime of workflows and actors.
    pub(crate) fn has_workflows(self) -> bool {
        self.imports_workflow_names || !self.has_trees()
    }

    /// Returns whether reactive functions follow the rules of workflows, and not those of trees.
    pub(crate) fn has_reactive_workflows(self) -> bool {
        self.reads_getters || !self.has_trees()
    }

    /// Rejects a reactive function if its sources do not tell which rules its author expects.
    pub(crate) fn check_reactive(self, span: Span) -> Option<Diagnostic> {
        let message = "a program with reactive functions cannot use `queryOf` together with `stateOf` or `effect`";
        (self.has_trees() && self.reads_getters && self.reads_tree_sources).then(|| {
            Diagnostic::error(codes::NOT_A_SOURCE, span, message)
                .with_hint("they compare and copy values differently; move one kind to an entry file of its own")
        })
    }

    fn import(&mut self, name: &str) {
        self.reads_tree_sources |= TREE_SOURCES.contains(&name);
        self.reads_getters |= name == "queryOf";
        self.defines_trees |= DEFINING_NAMES.contains(&name);
        if TREE_ONLY.contains(&name) {
            self.imports_tree_names = true;
        } else if TREE_NAMES.contains(&name) {
            self.imports_shared_names = true;
        } else {
            self.imports_workflow_names = true;
        }
    }
}

/// Returns the error for an async function or a class that is passed to `act`.
pub(crate) fn not_a_tree(span: Span, is_class: bool) -> Diagnostic {
    let replacement = if is_class {
        "actor(class { … })"
    } else {
        "workflow(async input => …)"
    };
    let message = "`act` defines a command tree; use `workflow` or `actor`";
    Diagnostic::error(codes::NOT_A_TREE, span, message).with_hint(format!(
        "import it from \"troupe\" and write `{replacement}`; docs/operate/porting.md has the replacement of each name"
    ))
}

/// Returns a file's use of the API, and an error for each `act` that is evidently not given a tree. `values` has the
/// names that a TypeScript file uses outside types. A package must import what it uses.
pub(super) fn scan(
    parsed: &ParserReturn<'_>,
    values: Option<&BTreeSet<&str>>,
    is_own: bool,
) -> (ApiUse, Vec<Diagnostic>) {
    let mut search = Search {
        values,
        ..Search::default()
    };
    let record = &parsed.module_record;
    let exports = record.indirect_export_entries.iter();
    for export in exports.chain(&record.star_export_entries) {
        let is_api = (export.module_request.as_ref()).is_some_and(|it| it.name == "troupe");
        match &export.import_name {
            _ if !is_api || export.is_type => {}
            ExportImportName::Name(it) => search.found.import(&it.name),
            _ => search.found.imports_workflow_names = true,
        }
    }
    if is_own || record.requested_modules.contains_key("troupe") {
        search.visit_program(&parsed.program);
    }
    let mut undeclared = search.used_sources.difference(&search.declared_sources);
    search.found.reads_tree_sources |= undeclared.next().is_some();
    if search.declares_act {
        return (search.found, Vec::new());
    }
    search.found.defines_trees |= search.uses_act;
    if search.imports_other_act {
        search.errors.clear();
    }
    (search.found, search.errors)
}

#[derive(Default)]
struct Search<'v, 'a> {
    values: Option<&'v BTreeSet<&'v str>>,
    found: ApiUse,
    /// The variables of `import * as name from "troupe"`.
    namespaces: BTreeSet<&'a str>,
    uses_act: bool,
    /// The names of [`TREE_SOURCES`] that the file uses, and those that it declares.
    used_sources: BTreeSet<&'a str>,
    declared_sources: BTreeSet<&'a str>,
    /// Whether the file has an `act` of its own.
    declares_act: bool,
    /// Whether its `act` comes from another file. Only the build stage can tell what that function accepts.
    imports_other_act: bool,
    errors: Vec<Diagnostic>,
}

impl<'a> Search<'_, 'a> {
    fn call(&mut self, call: &CallExpression<'a>) -> Option<()> {
        let body = call.arguments.first()?.as_expression()?;
        let is_class = match body.get_inner_expression() {
            Expression::ClassExpression(_) => true,
            Expression::ArrowFunctionExpression(function) if function.r#async => false,
            Expression::FunctionExpression(function) if function.r#async => false,
            _ => return None,
        };
        let callee = call.callee.get_identifier_reference()?;
        if callee.name == "act" {
            self.errors.push(not_a_tree(callee.span.into(), is_class));
        }
        Some(())
    }
}

impl<'a> Visit<'a> for Search<'_, 'a> {
    fn visit_import_declaration(&mut self, import: &ImportDeclaration<'a>) {
        for specifier in import.specifiers.iter().flatten() {
            let local = specifier.local().name.as_str();
            if import.source.value != "troupe" {
                // Another file may pass on the `act` of "troupe", so its use still counts.
                self.imports_other_act |= local == "act";
                continue;
            }
            match specifier {
                _ if self.values.is_some_and(|values| !values.contains(local)) => {}
                _ if import.import_kind.is_type() => {}
                ImportDeclarationSpecifier::ImportSpecifier(named) => {
                    self.found.import(&named.imported.name());
                }
                _ => {
                    self.namespaces.insert(local);
                    self.found.imports_workflow_names = true;
                }
            }
        }
    }

    fn enter_node(&mut self, node: AstKind<'a>) {
        match node {
            AstKind::BindingIdentifier(name) if TREE_SOURCES.contains(&name.name.as_str()) => {
                self.declared_sources.insert(name.name.as_str());
            }
            AstKind::IdentifierReference(name) if TREE_SOURCES.contains(&name.name.as_str()) => {
                self.used_sources.insert(name.name.as_str());
            }
            AstKind::BindingIdentifier(name) => self.declares_act |= name.name == "act",
            AstKind::IdentifierReference(name) => self.uses_act |= name.name == "act",
            AstKind::StaticMemberExpression(member) => {
                let object = member.object.get_identifier_reference();
                if object.is_some_and(|it| self.namespaces.contains(it.name.as_str())) {
                    self.found.import(&member.property.name);
                }
            }
            AstKind::CallExpression(call) => drop(self.call(call)),
            _ => {}
        }
    }
}
