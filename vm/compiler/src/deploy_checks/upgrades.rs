//! Finds the calls of `upgrade`, at which a deploy must be able to move a run, and the work that an edit moves across one.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression};
use oxc_semantic::{AstNode, NodeId};
use oxc_span::{GetSpan, Span};
use vm::Program;

use super::keyed_steps::{argument, declaration};
use crate::syntax::literal_text;
use crate::syntax::parsed::{File, with_file};

/// Returns the name of the function of `troupe` that is called.
fn api_name<'a>(file: &File<'_, 'a>, call: &CallExpression<'a>) -> Option<&'a str> {
    let (name, member) = match &call.callee {
        Expression::StaticMemberExpression(it) => (&it.object, Some(it.property.name.as_str())),
        name => (name, None),
    };
    let (nodes, declaration) = (file.semantic.nodes(), declaration(file, name)?);
    let import = nodes.parent_kind(declaration).as_import_declaration()?;
    let name = match nodes.kind(declaration) {
        AstKind::ImportSpecifier(it) if member.is_none() => it.imported.name().as_str(),
        _ => member?,
    };
    (import.source.value == "troupe").then_some(name)
}

/// Visits each call of `upgrade`, with the offset of its file in the program.
fn visit_calls(program: &Program, mut visit: impl FnMut(&File<'_, '_>, &AstNode<'_>, u32)) {
    let sources = program.sources();
    let files = (0..sources.len()).filter_map(|at| sources.file(at));
    for (source, base) in files.filter(|(it, _)| it.is_own() && it.text.contains("upgrade")) {
        with_file(source, |file| {
            for node in file.semantic.nodes().iter() {
                let call = node.kind().as_call_expression();
                if call.is_some_and(|it| api_name(file, it) == Some("upgrade")) {
                    visit(file, node, base);
                }
            }
        });
    }
}

/// Returns the places at which the program calls `upgrade` of `troupe`, as `FILE:LINE`.
#[must_use]
pub fn upgrade_calls(program: &Program) -> BTreeSet<String> {
    let mut places = BTreeSet::new();
    visit_calls(program, |file, call, _| {
        let before = &file.source.text[..call.span().start as usize];
        let line = before.matches('\n').count() + 1;
        places.insert(format!("{}:{line}", file.source.name));
    });
    places
}

/// Something that a loop does in each round.
struct Event {
    name: String,
    /// Whether it can have an effect outside the run, unlike a wait or an assignment.
    is_work: bool,
    precedes_upgrade: bool,
}

/// The events of a loop, in the order in which a run meets them when it continues at `upgrade()`.
struct Round(Vec<Event>);

impl Round {
    fn around(file: &File<'_, '_>, upgrade: &AstNode<'_>) -> Option<Round> {
        let nodes = file.semantic.nodes();
        let function_of = |id: NodeId| {
            let mut around = nodes.ancestor_ids(id);
            around.find(|it| nodes.kind(*it).is_function_like())
        };
        let whole = (nodes.ancestor_kinds(upgrade.id()))
            .take_while(|it| !it.is_function_like())
            .find(|it| it.is_iteration_statement())?
            .span();
        let text = |span: Span| span.source_text(&file.source.text).to_owned();
        let own = nodes.iter().filter(|it| {
            whole.contains_inclusive(it.span()) && function_of(it.id()) == function_of(upgrade.id())
        });
        let events = own.filter_map(|node| {
            let (name, is_work) = match node.kind() {
                AstKind::ForOfStatement(_) | AstKind::ForInStatement(_) => (String::new(), false),
                AstKind::AssignmentExpression(it) => (text(it.left.span()), false),
                AstKind::UpdateExpression(it) => (text(it.argument.span()), false),
                AstKind::AwaitExpression(it)
                    if let Expression::CallExpression(call) = &it.argument =>
                {
                    let label = argument(call, 0).and_then(literal_text);
                    let label = label.map_or_else(String::new, |it| format!("{it:?}"));
                    let is_work = match api_name(file, call) {
                        Some("upgrade") => return None,
                        api => api.is_none_or(|it| it == "step"),
                    };
                    (format!("{}({label})", text(call.callee.span())), is_work)
                }
                _ => return None,
            };
            Some(Event {
                name,
                is_work,
                precedes_upgrade: node.span().start < upgrade.span().start,
            })
        });
        let mut events = Vec::from_iter(events);
        events.sort_by_key(|it| it.precedes_upgrade);
        Some(Round(events))
    }

    /// Returns the only event with a name, and its position.
    fn find(&self, name: &str) -> Option<(usize, &Event)> {
        let mut found = self.0.iter().enumerate().filter(|(_, it)| it.name == name);
        found.next().filter(|_| found.next().is_none())
    }

    fn is_before(&self, one: &Event, other: &Event) -> Option<bool> {
        Some(self.find(&one.name)?.0 < self.find(&other.name)?.0)
    }

    /// Returns work that has changed sides, unless the events still follow each other in the same order.
    fn crossing<'a>(&'a self, new: &Round) -> Option<&'a Event> {
        self.0.iter().filter(|it| it.is_work).find(|work| {
            let has_passed = |other| self.is_before(work, other).zip(new.is_before(work, other));
            new.find(&work.name)
                .is_some_and(|(_, it)| it.precedes_upgrade != work.precedes_upgrade)
                && self
                    .0
                    .iter()
                    .filter_map(has_passed)
                    .any(|(was, is)| was != is)
        })
    }
}

fn rounds(program: &Program, worker: &str) -> Vec<Round> {
    let mut rounds = Vec::new();
    visit_calls(program, |file, call, base| {
        let end = base + call.span().end;
        let owner = program
            .workers()
            .find(|it| (it.span.start..it.span.end).contains(&end));
        let is_reached = || program.possible_calls(worker).contains(&end);
        if owner.map_or_else(is_reached, |it| it.name == worker) {
            rounds.extend(Round::around(file, call));
        }
    });
    rounds
}

/// Returns a call that has moved across an `upgrade()` in its loop, so that a run would repeat or skip it in one round.
#[must_use]
pub fn call_across_upgrade(old: &Program, new: &Program, worker: &str) -> Option<String> {
    let (olds, news) = (rounds(old, worker), rounds(new, worker));
    let mut pairs = olds.iter().zip(&news).filter(|_| olds.len() == news.len());
    pairs.find_map(|(old, new)| Some(old.crossing(new)?.name.clone()))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    fn program(head: &str, order: &str) -> Program {
        let statements = order.chars().map(|it| match it {
            'c' => "await step('charge', () => month);",
            's' => "await sleep('1d');",
            'm' => "month++;",
            _ => "await upgrade();",
        });
        let source = format!(
            "import {{ sleep, step, upgrade, workflow }} from 'troupe';
export const Plan = workflow(async () => {{ let month = 0; for ({head}) {{ {} }} }});",
            String::from_iter(statements)
        );
        let files = BTreeMap::from([("a.js".to_owned(), source)]);
        let compiled = crate::compile_files("a.js", &files, &vm::BuildLimits::default());
        compiled.unwrap().program
    }

    #[test]
    fn a_step_cannot_change_sides_so_that_a_round_repeats_or_skips_it() {
        for (head, old, new, is_harmful) in [
            (";; month++", "csu", "suc", true),
            (";; month++", "ucs", "csu", true),
            (";;", "cus", "ucs", true),
            (";;", "csum", "sucm", true),
            (";;", "csmu", "smuc", false),
            (";;", "ucsm", "csmu", false),
            (";;", "ucs", "suc", false),
            (";; month++", "ucs", "usc", false),
        ] {
            let found = call_across_upgrade(&program(head, old), &program(head, new), "Plan");
            assert_eq!(found.is_some(), is_harmful, "{old} to {new}");
        }
    }
}
