//! Finds the steps and calls of an async `act` that choose their idempotency key with the option `key`.
//!
//! A workflow or an actor derives another key from the same value. A program does not record the use of the option, so
//! options that are not written at the call count as keyed if any object of the sources could supply a key.

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression, ObjectExpression};
use vm::Program;

use crate::syntax::parsed::{File, with_file};

/// A call that has, or may have, the option.
struct Site {
    /// Its offset in the program.
    start: u32,
    /// Its place, as `FILE:LINE`.
    place: String,
    is_certain: bool,
}

#[derive(Default)]
struct Search {
    sites: Vec<Site>,
    /// Whether an object with a `key` can reach a call through a variable or a parameter.
    has_loose_key: bool,
}

/// Returns the places, as `FILE:LINE`, at which a worker may use the option. A call outside all exported workers counts
/// for each of them.
#[must_use]
pub fn explicit_keys(program: &Program, worker: &str) -> Vec<String> {
    let sources = program.sources();
    let files = (0..sources.len()).filter_map(|at| sources.file(at));
    let mut search = Search::default();
    for (source, base) in files.filter(|(source, _)| source.is_own()) {
        with_file(source, |file| search.read(file, base));
    }
    let is_of_other_worker = |site: &Site| {
        program.workers().any(|it| {
            it.exported && it.name != worker && (it.span.start..it.span.end).contains(&site.start)
        })
    };
    let sites = search.sites.into_iter();
    sites
        .filter(|site| (site.is_certain || search.has_loose_key) && !is_of_other_worker(site))
        .map(|site| site.place)
        .collect()
}

impl Search {
    fn read(&mut self, file: &File<'_, '_>, base: u32) {
        let nodes = file.semantic.nodes();
        for node in nodes.iter() {
            match node.kind() {
                AstKind::ObjectExpression(object) if has_key(object) => {
                    let call = nodes.parent_kind(node.id()).as_call_expression();
                    self.has_loose_key |= !call.is_some_and(|call| {
                        call.callee_name() == Some("act") || options_position(call).is_some()
                    });
                }
                AstKind::AssignmentExpression(assignment) => {
                    let member = assignment.left.as_member_expression();
                    self.has_loose_key |=
                        member.is_some_and(|it| it.static_property_name() == Some("key"));
                }
                AstKind::CallExpression(call) => self.sites.extend(site(file, call, base)),
                _ => {}
            }
        }
    }
}

fn site(file: &File<'_, '_>, call: &CallExpression<'_>, base: u32) -> Option<Site> {
    let options = call.arguments.get(options_position(call)?)?.as_expression();
    let is_certain = match options.map(Expression::get_inner_expression) {
        Some(Expression::ObjectExpression(object)) if has_key(object) => true,
        Some(Expression::ObjectExpression(object))
            if object.properties.iter().all(|it| !it.is_spread()) =>
        {
            return None;
        }
        Some(Expression::StringLiteral(_) | Expression::TemplateLiteral(_)) => return None,
        _ => false,
    };
    let before = file.source.text.get(..call.span.start as usize)?;
    Some(Site {
        start: base + call.span.start,
        place: format!("{}:{}", file.source.name, before.split('\n').count()),
        is_certain,
    })
}

/// Returns the index of the options, if the callee accepts `key` among them.
fn options_position(call: &CallExpression<'_>) -> Option<usize> {
    match call.callee_name()? {
        "step" | "call" | "send" => Some(2),
        "fetch" => Some(1),
        // The second argument is the key of an instance, or the options for a service.
        "remote" => Some(call.arguments.len().clamp(2, 3) - 1),
        _ => None,
    }
}

fn has_key(object: &ObjectExpression<'_>) -> bool {
    let mut properties = object.properties.iter().filter_map(|it| it.as_property());
    properties.any(|it| it.key.is_specific_static_name("key"))
}
