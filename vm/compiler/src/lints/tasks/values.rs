//! Reports values that edition 1 converts like JSON when they are passed to another worker.

use oxc_ast::ast::Expression;
use oxc_span::GetSpan;
use vm::codes;
use vm::source::diagnostic::Diagnostic;

use super::requests::request;
use super::script::{Script, Target};

/// The number of expressions that are examined for one request, which also ends cycles of constants.
const EXPRESSIONS_MAX: usize = 256;

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    if script.program.edition.preserves_values() {
        return Vec::new();
    }
    let mut lints = Vec::new();
    for request in script.calls.iter().filter_map(|call| request(script, call)) {
        let is_tree =
            matches!(request.route.target, Target::Worker(worker) if worker.body.is_none());
        if !request.route.is_worker() || is_tree {
            continue;
        }
        let mut open = request.values;
        for _ in 0..EXPRESSIONS_MAX {
            let Some(written) = open.pop() else { break };
            match script.likely_value(written) {
                Expression::ObjectExpression(object) => open.extend(
                    object
                        .properties
                        .iter()
                        .filter_map(|item| Some(&item.as_property()?.value)),
                ),
                Expression::ArrayExpression(array) => open.extend(
                    array
                        .elements
                        .iter()
                        .filter_map(|item| item.as_expression()),
                ),
                Expression::NewExpression(new) => {
                    let (class, conversion) = match script.global(&new.callee) {
                        Some(class @ "Date") => (class, "`date.getTime()`"),
                        Some(class @ ("Map" | "Set" | "Uint8Array")) => (class, "`[...items]`"),
                        _ => continue,
                    };
                    let message = format!(
                        "`{}` does not receive this value as a `{class}`",
                        request.route.name
                    );
                    let hint = format!(
                        "use edition 2 for both workers, or pass plain data such as {conversion}"
                    );
                    lints.push(
                        Diagnostic::lint(codes::VALUE_CHANGES, written.span().into(), message)
                            .with_hint(hint),
                    );
                }
                _ => {}
            }
        }
    }
    lints
}
