//! Diagnostics for scripts that treat a command, address or ref (a placeholder for a run-time value) as plain data.
//!
//! Hints reuse the script's own variable names if the expression is simple.

use vm::codes;
use vm::data::value::HostRef;
use vm::machine::host::Misuse;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;
use vm::text::Text;

use super::tables::{Kind, RefSpec};
use crate::stage::Stage;
use crate::syntax::parameter_for;

/// The hint for a `forEach` callback that expects an index.
pub(super) const INDEX_HINT: &str = "if you need the index, iterate over entries: `forEach(readState(list, l => \
                         [...l.entries()]), entry => …)`";

/// Returns the error for an invalid use of a build-stage value.
pub(super) fn misuse<'p>(
    stage: &Stage<'_, 'p>,
    value: HostRef,
    misuse: &Misuse,
    span: Span,
) -> Diagnostic {
    let subject = noun(stage, value);
    let (code, problem) = match misuse {
        Misuse::Call => (codes::HOST_MISUSE, "cannot be called".to_owned()),
        Misuse::Property(key) => (
            codes::HOST_MISUSE,
            format!("has no property `{key}` at deploy time"),
        ),
        Misuse::Element => (
            codes::HOST_MISUSE,
            "cannot be indexed at deploy time".to_owned(),
        ),
        Misuse::Write => (codes::HOST_MISUSE, "cannot be modified".to_owned()),
        Misuse::Delete => (codes::HOST_MISUSE, "has no properties to delete".to_owned()),
        Misuse::Operator(operator) => (
            codes::HOST_MISUSE,
            format!("cannot be an operand of `{operator}`"),
        ),
        Misuse::Condition => (
            codes::HOST_MISUSE,
            "cannot be used as a condition".to_owned(),
        ),
        Misuse::Template => (
            codes::HOST_MISUSE,
            "cannot be converted to a string".to_owned(),
        ),
        Misuse::Spread => (
            codes::HOST_MISUSE,
            "cannot be spread or destructured".to_owned(),
        ),
        Misuse::Argument(native) => (
            codes::HOST_MISUSE,
            format!("cannot be passed to `{native}`"),
        ),
        Misuse::Kept => (
            codes::REF_CAPTURED,
            "cannot be captured by a run-time function".to_owned(),
        ),
    };
    let diagnostic = Diagnostic::error(code, span, format!("{subject} {problem}"));
    match Kind::of(value) {
        Some(Kind::Ref) => diagnostic
            .with_note("its value exists only in a running worker")
            .with_hint(ref_rewrite(stage, value, misuse, span)),
        Some(Kind::Address) => diagnostic
            .with_note("the address is known only in a running worker")
            .with_hint(
                "send it in a message, store it in state, or compare it in a run-time function",
            ),
        Some(Kind::Command) => diagnostic
            .with_note("a command only describes a step and has no result")
            .with_hint("put it into a sequence, or return it from a factory"),
        Some(Kind::Worker) => diagnostic.with_hint("pass it to `send` or `spawn`, or export it"),
        Some(Kind::Loop) => diagnostic.with_hint("use `loop.break()` or `loop.continue()`"),
        Some(Kind::Jump) => {
            diagnostic.with_hint("call it: `done()`, `loop.break()`, `loop.continue()`")
        }
        Some(Kind::Item) => diagnostic
            .with_note("the second parameter is `{ done }`, not the item's index")
            .with_hint(INDEX_HINT),
        _ => diagnostic.with_hint("call it"),
    }
}

/// Describes a build-stage value for an error message.
pub(super) fn noun<'p>(stage: &Stage<'_, 'p>, value: HostRef) -> String {
    let tables = stage.tables.borrow();
    let noun = match Kind::of(value) {
        Some(Kind::Function) => {
            let name = crate::syntax::TREE_NAMES
                .get(value.index() as usize)
                .copied()
                .unwrap_or_default();
            return format!("the function `{name}`");
        }
        Some(Kind::Command) => "a command",
        Some(Kind::Ref) => match tables.refs.get(value.index() as usize) {
            Some(RefSpec::State(_)) => "a state handle",
            Some(RefSpec::Message(_)) => "a message handle",
            Some(RefSpec::Item(_)) => "the item of a `forEach`",
            Some(RefSpec::Failure(_)) => "the error of an `attempt`",
            Some(RefSpec::Config) => "`config`",
            Some(RefSpec::Read { .. }) => "the result of `readState`",
            Some(RefSpec::Compute { .. }) => "the result of `computeState`",
            Some(RefSpec::Closest { name, .. }) => return format!("the handle `{name}`"),
            None => "a ref",
        },
        Some(Kind::Address) => "the address of a running worker",
        Some(Kind::Worker) => "a worker",
        Some(Kind::Loop) => "the loop",
        Some(Kind::Jump) => "a function that creates a command",
        Some(Kind::Item) => "the second parameter of a `forEach` callback",
        Some(Kind::Helper) | None => "a helper function",
    };
    noun.to_owned()
}

/// Returns a hint that shows how to read a ref instead of using it as a value.
fn ref_rewrite<'p>(stage: &Stage<'_, 'p>, value: HostRef, misuse: &Misuse, span: Span) -> String {
    let text = stage.text(span);
    let is_config = matches!(
        stage.tables.borrow().refs.get(value.index() as usize),
        Some(RefSpec::Config)
    );
    let fallback = if is_config { "config" } else { "handle" };
    let name = if is_config {
        "config"
    } else {
        operand_name(text).unwrap_or(fallback)
    };
    let parameter = parameter_for(name);
    match misuse {
        Misuse::Property(key) if is_array_method(key) => {
            format!(
                "use `readState({name}, {parameter} => {parameter}.{key}(…))`, or `forEach({name}, item => …)` to \
                 run a command for each item"
            )
        }
        Misuse::Property(key) => {
            format!("use `readState({name}, {parameter} => {parameter}.{key})`")
        }
        Misuse::Element => format!("use `readState({name}, {parameter} => {parameter}[…])`"),
        Misuse::Condition => format!("use `whenState({name}, …, …)`"),
        Misuse::Operator(_) if is_comparison(misuse) => {
            format!("use `whenState(readState({name}, {parameter} => …), …, …)`")
        }
        Misuse::Operator(operator) => {
            format!("use `readState({name}, {parameter} => {parameter} {operator} …)`")
        }
        Misuse::Template => {
            format!("use `readState({name}, {parameter} => `…${{{parameter}}}…`)`")
        }
        Misuse::Spread => {
            format!("use `readState({name}, {parameter} => ({{ ...{parameter} }}))`")
        }
        Misuse::Kept => captured_ref_hint(name, parameter),
        Misuse::Write | Misuse::Delete => {
            format!("use `modifyState({name}, {parameter} => ({{ ...{parameter}, … }}))`")
        }
        Misuse::Call | Misuse::Argument(_) => {
            format!("use `readState({name}, {parameter} => …)`")
        }
    }
}

/// Returns the hint for a ref captured by a run-time function: pass its value in through `computeState`.
pub(super) fn captured_ref_hint(name: &str, parameter: &str) -> String {
    format!(
        "pass the value in with `computeState([{name}], {parameter} => value => …)`, which returns the function \
         to run; for example `modifyState(state, computeState([{name}], {parameter} => state => …))`"
    )
}

fn is_array_method(key: &Text) -> bool {
    matches!(
        key.as_ascii(),
        Some("map" | "forEach" | "filter" | "reduce" | "flatMap" | "find" | "some" | "every")
    )
}

fn is_comparison(misuse: &Misuse) -> bool {
    matches!(
        misuse,
        Misuse::Operator(
            "===" | "!==" | "==" | "!=" | "<" | "<=" | ">" | ">=" | "in" | "instanceof"
        )
    )
}

/// Returns the variable that an expression starts with, looking inside templates and spreads.
fn operand_name(text: &str) -> Option<&str> {
    let text = text.strip_prefix("...").unwrap_or(text);
    let text = text
        .strip_prefix("`")
        .and_then(|text| text.split_once("${"))
        .map_or(text, |(_, inside)| inside);
    let is_part =
        |character: char| character.is_alphanumeric() || character == '_' || character == '$';
    let end = text
        .find(|character| !is_part(character))
        .unwrap_or(text.len());
    let (name, rest) = text.split_at(end);
    let is_word = name.starts_with(|character: char| character.is_alphabetic() || character == '_');
    let is_function = matches!(
        name,
        "readState"
            | "computeState"
            | "modifyState"
            | "send"
            | "call"
            | "reply"
            | "spawn"
            | "when"
            | "waitFor"
            | "typeof"
            | "void"
            | "delete"
            | "const"
            | "let"
    );
    let is_parameter = rest.trim_start().starts_with("=>");
    (is_word && !is_function && !is_parameter).then_some(name)
}

/// Returns the command that a tree uses in place of a function of workflows and actors.
pub(super) fn tree_counterpart(name: &str) -> Option<&'static str> {
    Some(match name {
        "sleep" | "setTimeout" => "delay",
        "setInterval" => "whileLoop",
        "until" => "whenState",
        "state" => "withState",
        "remote" | "service" => "call",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_come_from_the_expression() {
        assert_eq!(operand_name("own.id"), Some("own"));
        assert_eq!(operand_name("`a ${own.id}`"), Some("own"));
        assert_eq!(operand_name("...own"), Some("own"));
        assert_eq!(operand_name("own => 1"), None);
        assert_eq!(operand_name("readState(a, b)"), None);
    }
}
