//! Lists the properties that a loop reads from its input, which stays the same when a run takes new code at `upgrade()`.
//!
//! Only the worker's own function is searched. The input is not followed into aliases or helpers.

use std::collections::BTreeSet;

use oxc_ast::AstKind;
use oxc_ast::ast::{
    BindingPattern, CallExpression, Class, ClassElement, Expression, FormalParameters,
};
use oxc_semantic::NodeId;
use oxc_span::GetSpan;
use vm::Program;
use vm::migration::RenamedInputs;
use vm::source::Lookup;

use super::call_sites::call_sites;
use super::keyed_steps::{argument, declaration, value};
use crate::syntax::literal_text;
use crate::syntax::parsed::{File, with_file};

/// How a workflow uses the properties of its input.
#[derive(Debug, Default)]
struct InputReads {
    /// All that it reads.
    all: BTreeSet<String>,
    /// Those that a run uses after an `upgrade()` without a default or a test.
    required: BTreeSet<String>,
    /// Those that it assigns, and the names of its variables. Either may supply a value that the input lacks.
    supplied: BTreeSet<String>,
}

/// The difference between the properties that two programs read from the input of a loop.
#[derive(Debug)]
pub struct InputChange {
    /// Those that only the new code reads, or that only it requires.
    pub added: BTreeSet<String>,
    /// Those that are no longer read, and the added ones for which a run has no other value.
    pub renamed: RenamedInputs,
}

/// Compares the reads of a loop in two programs. Returns `None` unless the new one has ceased to read a property.
#[must_use]
pub fn input_change(old: &Program, new: &Program, worker: &str) -> Option<InputChange> {
    let before = input_reads(old, worker)?;
    let after = input_reads(new, worker)?;
    let gone = &before.all - &after.all;
    let newly_required = &after.required - &before.required;
    let required = &newly_required - &before.supplied;
    (!gone.is_empty()).then(|| InputChange {
        added: &(&after.all - &before.all) | &required,
        renamed: RenamedInputs { gone, required },
    })
}

/// Returns the reads of a workflow, unless it cannot reach an `upgrade()`.
fn input_reads(program: &Program, worker: &str) -> Option<InputReads> {
    let definition = program.worker(worker)?;
    let span = definition.span.start..=definition.span.end;
    let upgrades = call_sites(program).upgrades;
    if upgrades.is_disjoint(&program.possible_calls(worker)) {
        return None;
    }
    let sources = program.sources();
    let (own, _) = sources.file_at(*span.start())?;
    let mut files = (0..sources.len()).filter_map(|at| sources.file(at));
    let (source, base) = files.find(|(source, _)| source.name == own.name)?;
    let mut reads = InputReads::default();
    with_file(source, |file| {
        let nodes = file.semantic.nodes();
        let calls = nodes.iter().filter_map(|it| it.kind().as_call_expression());
        let mut calls = calls.filter(|it| span.contains(&(base + it.span.end)));
        let parameters = calls.find_map(|call| parameters(file, call));
        if let Some(input) = parameters.and_then(|it| it.items.first()) {
            reads.read_pattern(file, &input.pattern);
        }
        let variables = nodes
            .iter()
            .filter_map(|it| it.kind().as_binding_identifier());
        let variables = variables.filter(|it| span.contains(&(base + it.span.end)));
        reads
            .supplied
            .extend(variables.map(|it| it.name.to_string()));
    });
    // A worker also reaches the code of those that it calls, so an `upgrade()` elsewhere may not be its own.
    if !upgrades.iter().any(|end| span.contains(end)) {
        reads.required.clear();
    }
    Some(reads)
}

/// Returns the parameters of the function, or of the method `run`, from which a call defines a worker.
fn parameters<'a>(
    file: &File<'_, 'a>,
    call: &'a CallExpression<'a>,
) -> Option<&'a FormalParameters<'a>> {
    let body = argument(call, 0)?;
    match declaration(file, body).map(|id| file.semantic.nodes().kind(id)) {
        Some(AstKind::Function(function)) => Some(&function.params),
        Some(AstKind::Class(class)) => parameters_of_run(class),
        _ => match value(file, body) {
            Expression::ArrowFunctionExpression(function) => Some(&function.params),
            Expression::FunctionExpression(function) => Some(&function.params),
            Expression::ClassExpression(class) => parameters_of_run(class),
            _ => None,
        },
    }
}

fn parameters_of_run<'a>(class: &'a Class<'a>) -> Option<&'a FormalParameters<'a>> {
    class.body.body.iter().find_map(|element| match element {
        ClassElement::MethodDefinition(it) if it.key.is_specific_static_name("run") => {
            Some(&*it.value.params)
        }
        _ => None,
    })
}

/// Returns the uses of a variable, or nothing for another pattern.
fn uses(file: &File<'_, '_>, pattern: &BindingPattern<'_>) -> Vec<NodeId> {
    let symbol = pattern
        .get_binding_identifier()
        .and_then(|it| it.symbol_id.get());
    let scoping = file.semantic.scoping();
    let references = symbol
        .into_iter()
        .flat_map(|it| scoping.get_resolved_references(it));
    references.map(|it| it.node_id()).collect()
}

/// Returns whether the code around an expression may expect `undefined`.
fn is_optional(file: &File<'_, '_>, node: NodeId) -> bool {
    let span = file.semantic.nodes().kind(node).span();
    match file.semantic.nodes().parent_kind(node) {
        AstKind::LogicalExpression(_)
        | AstKind::UnaryExpression(_)
        | AstKind::IfStatement(_)
        | AstKind::ObjectProperty(_) => true,
        AstKind::BinaryExpression(it) => it.operator.is_equality(),
        AstKind::ConditionalExpression(it) => it.test.span() == span,
        AstKind::AssignmentExpression(it) => it.left.span() == span,
        AstKind::StaticMemberExpression(it) => it.optional,
        AstKind::ComputedMemberExpression(it) => it.optional,
        _ => false,
    }
}

/// A run never repeats what precedes its loop, and keeps the values that were computed there.
fn is_in_loop(file: &File<'_, '_>, node: NodeId) -> bool {
    file.ancestors(node).any(AstKind::is_iteration_statement)
}

impl InputReads {
    /// Reads a pattern that is bound to the input.
    fn read_pattern(&mut self, file: &File<'_, '_>, pattern: &BindingPattern<'_>) {
        let BindingPattern::ObjectPattern(object) = pattern else {
            let mut optional = BTreeSet::new();
            for node in uses(file, pattern) {
                self.read_use(file, node, &mut optional);
            }
            self.required.retain(|name| !optional.contains(name));
            return;
        };
        for property in &object.properties {
            let Some(name) = property.key.static_name() else {
                continue;
            };
            let uses = uses(file, &property.value);
            if property.shorthand
                && matches!(property.value, BindingPattern::BindingIdentifier(_))
                && uses.iter().any(|node| is_in_loop(file, *node))
                && !uses.iter().any(|node| is_optional(file, *node))
            {
                self.required.insert(name.to_string());
            }
            self.all.insert(name.into_owned());
        }
    }

    fn read_use(&mut self, file: &File<'_, '_>, node: NodeId, optional: &mut BTreeSet<String>) {
        let nodes = file.semantic.nodes();
        let parent = nodes.parent_id(node);
        let name = match nodes.kind(parent) {
            AstKind::StaticMemberExpression(it) => Some(it.property.name.as_str()),
            AstKind::ComputedMemberExpression(it) => literal_text(&it.expression),
            AstKind::VariableDeclarator(it)
                if matches!(it.id, BindingPattern::ObjectPattern(_)) =>
            {
                return self.read_pattern(file, &it.id);
            }
            _ => None,
        };
        let Some(name) = name else { return };
        self.all.insert(name.to_owned());
        if is_optional(file, parent) {
            optional.insert(name.to_owned());
            if matches!(nodes.parent_kind(parent), AstKind::AssignmentExpression(_)) {
                self.supplied.insert(name.to_owned());
            }
        } else if is_in_loop(file, parent) {
            self.required.insert(name.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn only_an_unguarded_read_in_a_loop_is_required() {
        let source = "import { sleep, upgrade, workflow } from 'troupe';
export const Plain = workflow(async input => {
  const early = input.a, { b } = input;
  for (;;) { await upgrade(); await sleep(early + b + input.c + (input.d ?? 1)); if (input.e) await sleep(input.e); }
});
export const Class = workflow(class {
  async run({ a, b = 1, c: other }) { for (;;) { await upgrade(); await sleep(a + b + other); } }
});
export const Once = workflow(async input => input.a);";
        let files = BTreeMap::from([("a.js".to_owned(), source.to_owned())]);
        let compiled = crate::compile_files("a.js", &files, &vm::BuildLimits::default());
        let program = compiled.unwrap().program;
        let shown = |worker: &str| {
            let reads = input_reads(&program, worker).unwrap();
            [reads.all, reads.required].map(String::from_iter)
        };
        assert_eq!(shown("Plain"), ["abcde", "bc"]);
        assert_eq!(shown("Class"), ["abc", "a"]);
        assert!(input_reads(&program, "Once").is_none());
    }
}
