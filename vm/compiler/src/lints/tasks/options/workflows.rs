//! Checks the literal arguments of the API of workflows and actors. The build stage checks those of `workflow` and `actor`.

use oxc_ast::AstKind;
use oxc_ast::ast::{CallExpression, Expression, UnaryOperator};
use oxc_span::GetSpan;

use super::timestamps::{is_date, is_timestamp};
use super::{Checker, WAIT, text};
use crate::lints::tasks::methods::methods;
use crate::lints::tasks::script::{Script, argument};

const RETRY: &[&str] = &["attempts", "backoff", "most"];
const SCHEDULE: &[&str] = &[
    "cron", "every", "at", "after", "timeZone", "method", "args", "overlap", "missed",
];
const STEP: &[&str] = &[
    "key",
    "repeat",
    "undo",
    "retry",
    "timeout",
    "otherwise",
    "idempotent",
    "keyLifetime",
    "retention",
    "formerly",
    "rerun",
    "classify",
];

/// Returns the position and the names of a function's options. A test compares the names with those of the runtime.
fn signature(function: &str) -> Option<(usize, &'static [&'static str])> {
    Some(match function {
        "call" => (2, &["timeout", "priority", "progress"]),
        "cancel" => (2, &["within"]),
        "fetch" => (1, &["timeout"]),
        "forEach" => (2, &["concurrency"]),
        "remote" => (2, &["wait"]),
        "schedule.set" => (1, SCHEDULE),
        "service" => (1, &["timeout", "priority", "progress", "wait"]),
        "spawn" => (2, &["timeout"]),
        "state" => (1, &["as", "version", "migrate", "revert"]),
        "step" => (2, STEP),
        "until" => (1, WAIT),
        _ => return None,
    })
}

/// Returns the number of parameters of a function that has no options, and would ignore them.
fn parameter_count(function: &str) -> Option<usize> {
    match function {
        "emit" | "race" | "saga" | "sleep" => Some(1),
        "resultOf" | "send" => Some(2),
        "start" => Some(3),
        _ => None,
    }
}

/// A value whose type is evident from its source.
#[derive(Clone, Copy, PartialEq)]
enum Literal<'a> {
    Text(&'a str),
    Number(f64),
    Boolean(bool),
    Null,
    Function,
    Array,
    Object,
    Date,
}

fn literal<'a>(script: &Script<'_, '_, 'a>, written: &'a Expression<'a>) -> Option<Literal<'a>> {
    Some(match script.value(written) {
        Expression::NumericLiteral(it) => Literal::Number(it.value),
        Expression::UnaryExpression(it) => match (it.operator, &it.argument) {
            (UnaryOperator::UnaryNegation, Expression::NumericLiteral(number)) => {
                Literal::Number(-number.value)
            }
            _ => return None,
        },
        Expression::BooleanLiteral(it) => Literal::Boolean(it.value),
        Expression::NullLiteral(_) => Literal::Null,
        Expression::ArrayExpression(_) => Literal::Array,
        Expression::ObjectExpression(_) => Literal::Object,
        other if other.is_function() => Literal::Function,
        other if is_date(script, other) => Literal::Date,
        other if script.global(other) == Some("Infinity") => Literal::Number(f64::INFINITY),
        other => Literal::Text(text(other)?),
    })
}

/// Returns what an option accepts, unless it accepts this value.
fn expectation(owner: &str, name: &str, value: Literal<'_>) -> Option<&'static str> {
    let is_integer = |min: f64, max: f64| matches!(value, Literal::Number(it) if it.fract() == 0.0 && (min..=max).contains(&it));
    let is_name = matches!(value, Literal::Text(it) if !it.is_empty());
    let is_one_of = |words: &[&str]| matches!(value, Literal::Text(it) if words.contains(&it));
    let (is_valid, expected) = match name {
        "args" => (value == Literal::Array, "an array"),
        "as" | "cron" | "method" | "timeZone" => (is_name, "a non-empty string"),
        "at" => (value == Literal::Date, "a `Date`"),
        "attempts" => (
            is_integer(1.0, f64::MAX) || value == Literal::Number(f64::INFINITY),
            "a positive integer or `Infinity`",
        ),
        "concurrency" => (is_integer(1.0, 1e3), "an integer from 1 to 1000"),
        "every" => (!is_below_a_second(value), "at least a second"),
        "formerly" => (
            matches!(value, Literal::Text(_) | Literal::Null),
            "a step name or null",
        ),
        "idempotent" | "repeat" | "rerun" | "wait" => {
            (matches!(value, Literal::Boolean(_)), "true or false")
        }
        "key" => (
            is_name || is_integer(f64::MIN, f64::MAX),
            "a non-empty string or an integer",
        ),
        "missed" => (
            is_one_of(&["skip", "one", "all"]),
            "\"skip\", \"one\" or \"all\"",
        ),
        "overlap" => (is_one_of(&["allow", "skip"]), "\"allow\" or \"skip\""),
        "priority" => (
            is_one_of(&["high", "normal", "low"]),
            "\"high\", \"normal\" or \"low\"",
        ),
        "retry" => (
            matches!(value, Literal::Boolean(false) | Literal::Object),
            "false, or an object such as `{ attempts: 3 }`",
        ),
        "revert" => (
            value == Literal::Object,
            "an object with a function for each earlier version",
        ),
        "version" => (is_integer(1.0, u32::MAX.into()), "a positive integer"),
        "otherwise" if owner != "step" => return None,
        "classify" | "migrate" | "otherwise" | "progress" | "undo" => {
            (value == Literal::Function, "a function")
        }
        _ => return None,
    };
    (!is_valid).then_some(expected)
}

fn is_below_a_second(duration: Literal<'_>) -> bool {
    match duration {
        Literal::Number(time_ms) => time_ms.ceil() < 1000.0,
        Literal::Text(text) => vm::duration_ms(text).is_some_and(|time_ms| time_ms < 1000),
        _ => false,
    }
}

impl<'a> Checker<'_, '_, '_, 'a> {
    pub(super) fn workflow_call(&mut self, call: &'a CallExpression<'a>) -> Option<()> {
        let function = match self.script.global_method(call) {
            Some(("schedule", "set")) => "schedule.set",
            _ => self.script.callee(call)?,
        };
        if call.arguments.iter().any(|it| it.is_spread()) {
            return None;
        }
        if function == "workflow" {
            return self.single_input(argument(call, 0)?);
        }
        if let Some(count) = parameter_count(function) {
            let message = format!("`{function}` has no options, and ignores this argument");
            self.report(argument(call, count)?.span(), message, "remove it");
        }
        let (at, known) = signature(function)?;
        let options = argument(call, at)?;
        self.options(function, options, known);
        match function {
            "fetch" => self.step_options_of_fetch(options),
            "schedule.set" => self.schedule(call, options),
            "step" => self.repeated_key(options),
            "until" => self.otherwise_without_timeout(options),
            _ => {}
        }
        Some(())
    }

    pub(super) fn workflow_option(&mut self, owner: &str, name: &str, written: &'a Expression<'a>) {
        let value = literal(self.script, written);
        if let Some(expected) = value.and_then(|value| expectation(owner, name, value)) {
            return self.invalid_value(name, written, expected);
        }
        match name {
            "retry" if value == Some(Literal::Object) => self.options(name, written, RETRY),
            "at" if is_timestamp(self.script, written) => {
                self.invalid_value(name, written, "a `Date`");
            }
            "after" | "backoff" | "every" | "keyLifetime" | "most" | "retention" | "timeout"
            | "within" => self.duration(name, written),
            _ => {}
        }
    }

    /// Reports a second parameter of a workflow's function or `run` method, unless it is optional.
    fn single_input(&mut self, body: &'a Expression<'a>) -> Option<()> {
        let node = match self.script.value(body) {
            Expression::ClassExpression(class) => class.node_id.get(),
            _ => self
                .script
                .function(body)
                .or_else(|| self.script.declaration(body))?,
        };
        let parameters = match self.script.nodes().kind(node) {
            AstKind::ArrowFunctionExpression(function) => &function.params,
            AstKind::Function(function) => &function.params,
            AstKind::Class(_) => &methods(self.script, node).get("run").copied()?.value.params,
            _ => return None,
        };
        let second = parameters.items.get(1)?;
        if second.initializer.is_none() && !second.optional {
            let message =
                "a workflow has one input, so this parameter is always `undefined`".to_owned();
            self.report(
                second.span,
                message,
                "take an object, as in `({ id, amount })`",
            );
        }
        Some(())
    }

    fn step_options_of_fetch(&mut self, options: &'a Expression<'a>) {
        for name in ["key", "retry", "otherwise"] {
            if self.script.given(Some(options), name).is_some() {
                let message = format!("`{name}` is an option of a step, not of `fetch`");
                let hint = format!("write `step(name, () => fetch(…), {{ {name} }})`");
                self.report(options.span(), message, hint);
            }
        }
    }

    fn repeated_key(&mut self, options: &'a Expression<'a>) {
        let repeat = self.script.given(Some(options), "repeat");
        if matches!(repeat, Some(Expression::BooleanLiteral(it)) if it.value)
            && self.script.given(Some(options), "key").is_some()
        {
            let message = "a step cannot have both `key` and `repeat`".to_owned();
            self.report(
                options.span(),
                message,
                "remove `repeat`; each key is another step",
            );
        }
    }
}
