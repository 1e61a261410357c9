//! Reports reads of `RegExp.$1` and the other static properties that describe the last match, which are `undefined`.
//!
//! Providing them would keep the last searched string in the state of every instance.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::file::{File, Site};
use super::program::Program;

const NAMES: [&str; 5] = [
    "input",
    "lastMatch",
    "lastParen",
    "leftContext",
    "rightContext",
];

#[derive(Debug, Default)]
pub(super) struct Facts {
    reads: Vec<(Site, String)>,
}

impl Facts {
    pub(super) fn scan(&mut self, file: &File<'_, '_>) {
        let globals = file.semantic.scoping().root_unresolved_references();
        for id in globals.get("RegExp").into_iter().flatten() {
            let object = file.semantic.scoping().get_reference(*id).node_id();
            let member = file.consumer(object).0;
            let name = match file.kind(member) {
                AstKind::StaticMemberExpression(it) => Some(it.property.name.as_str()),
                AstKind::ComputedMemberExpression(it) => {
                    it.static_property_name().map(|name| name.as_str())
                }
                _ => None,
            };
            if let Some(name) = name.filter(|it| it.starts_with('$') || NAMES.contains(it)) {
                self.reads.push((file.site_of(member), name.to_owned()));
            }
        }
    }

    pub(super) fn check(&self, program: &Program<'_>) -> Vec<Diagnostic> {
        let mut reported = BTreeSet::new();
        let lints = self.reads.iter().filter_map(|(site, name)| {
            let message = format!("`RegExp.{name}` is always undefined");
            let Some(package) = program.package(site.file) else {
                let lint = Diagnostic::lint(codes::LAST_MATCH, site.span, message);
                return Some(lint.with_hint("use the result of `exec` or `match`"));
            };
            if !program.is_reachable(*site) || !reported.insert(package) {
                return None;
            }
            let lint = Diagnostic::lint(codes::LAST_MATCH, program.origin(site.file)?, message);
            let hint = format!("replace `{package}`, or move the code that uses it into a service");
            let note = format!("{} reads it", program.location(site.span));
            Some(lint.with_note(note).with_hint(hint))
        });
        lints.collect()
    }
}
