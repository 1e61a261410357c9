//! Reports literal durations, options and names that the script API rejects or ignores when a run reaches them.
//!
//! These are lints, not errors, because a script that never reaches the line, or catches the error, has always worked.

mod method_names;
mod schedules;
mod timestamps;
mod workflows;

use oxc_ast::ast::{CallExpression, Expression};
use oxc_span::{GetSpan, Span};
use vm::codes;
use vm::commands::options::DURATION_FORMS;
use vm::limits::DELAY_MAX_MS;
use vm::source::diagnostic::Diagnostic;
use vm::text::closest;

use super::requests::{acts, remote};
use super::script::{Property, Script, argument};
use timestamps::{is_date, is_timestamp};

const CALL: &[&str] = &[
    "timeout",
    "otherwise",
    "retry",
    "key",
    "progress",
    "as",
    "priority",
];
const SEND: &[&str] = &["key", "as"];
const WAIT: &[&str] = &["timeout", "otherwise"];

/// Returns the position and the names of a function's options. A test compares the names with those of the runtime.
fn signature(function: &str) -> Option<(usize, &'static [&'static str])> {
    Some(match function {
        "attempt" => (1, &["retry"]),
        "call" => (2, CALL),
        "cancel" => (1, &["within"]),
        "fetch" => (1, &["timeout", "otherwise", "retry"]),
        "forEach" => (2, &["concurrency"]),
        "receive" => (1, &["timeout", "otherwise", "others"]),
        "send" => (2, SEND),
        "spawn" => (2, &["watch", "result", "timeout", "otherwise"]),
        "state" => (1, &["as", "version", "migrate"]),
        "step" => (2, &["undo", "retry", "timeout", "key"]),
        "until" => (1, WAIT),
        "waitForValue" => (2, WAIT),
        _ => return None,
    })
}

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let mut checker = Checker {
        script,
        lints: Vec::new(),
    };
    for call in &script.calls {
        checker.timer(call);
        if script.program.edition.records_steps() {
            checker.workflow_call(call);
            checker.called_method(call);
        } else {
            checker.call(call);
        }
    }
    checker.lints
}

struct Checker<'x, 's, 'w, 'a> {
    script: &'x Script<'s, 'w, 'a>,
    lints: Vec<Diagnostic>,
}

fn text<'a>(value: &'a Expression<'a>) -> Option<&'a str> {
    match value {
        Expression::StringLiteral(text) => Some(text.value.as_str()),
        Expression::TemplateLiteral(template) => Some(template.single_quasi()?.as_str()),
        _ => None,
    }
}

impl<'a> Checker<'_, '_, '_, 'a> {
    fn report(&mut self, span: Span, message: String, hint: impl Into<String>) {
        self.lints
            .push(Diagnostic::lint(codes::INVALID_API_USE, span.into(), message).with_hint(hint));
    }

    fn invalid_value(&mut self, name: &str, written: &Expression<'a>, expected: &str) {
        let message = format!("invalid value for the option `{name}`");
        self.report(written.span(), message, format!("use {expected}"));
    }

    fn timer(&mut self, call: &'a CallExpression<'a>) -> Option<()> {
        if self.script.global_method(call) == Some(("AbortSignal", "timeout")) {
            self.milliseconds("AbortSignal.timeout", argument(call, 0)?);
        }
        match self.script.callee(call)? {
            "sleep" => self.duration("sleep", argument(call, 0)?),
            function @ ("setTimeout" | "setInterval") => {
                self.milliseconds(function, argument(call, 1)?);
            }
            _ => {}
        }
        Some(())
    }

    /// Checks a call in edition 1 or 2.
    fn call(&mut self, call: &'a CallExpression<'a>) -> Option<()> {
        let script = self.script;
        match script.callee(call)? {
            "remote" => {
                let (route, options) = remote(script, call)?;
                let (owner, known) = if route.is_one_way {
                    ("remote(…, { wait: false })", SEND)
                } else {
                    ("remote", CALL)
                };
                self.options(owner, options?, &[known, &["wait"]].concat());
            }
            // The build stage checks the commands of trees.
            function
                if matches!(function, "fetch" | "receive" | "state" | "step" | "until")
                    || acts(script, call) =>
            {
                let (at, known) = signature(function)?;
                let options =
                    argument(call, at).or(argument(call, 0).filter(|_| function == "receive"))?;
                self.options(function, options, known);
                self.dependencies(function, options);
            }
            _ => {}
        }
        Some(())
    }

    fn options(&mut self, owner: &str, options: &'a Expression<'a>, known: &[&str]) {
        let valid = || format!("valid options are `{}`", known.join("`, `"));
        let value = self.script.value(options);
        let Expression::ObjectExpression(object) = value else {
            if value.is_literal() && !value.is_null() {
                self.report(
                    options.span(),
                    format!("`{owner}` expects an options object here"),
                    valid(),
                );
            }
            return;
        };
        for property in object
            .properties
            .iter()
            .filter_map(|property| property.as_property())
        {
            let Some(name) = property.key.static_name() else {
                continue;
            };
            if known.contains(&name.as_ref()) {
                if self.script.program.edition.records_steps() {
                    self.workflow_option(owner, &name, &property.value);
                } else {
                    self.option(&name, &property.value);
                }
                continue;
            }
            let is_similar =
                |known: &&str| name.starts_with(*known) || (name == "retries" && *known == "retry");
            let guess = closest(&name, known.iter().copied())
                .or_else(|| known.iter().copied().find(is_similar));
            // `fetch` ignores unknown options, as on other platforms.
            if owner != "fetch" || guess.is_some() {
                let hint = guess.map_or_else(valid, |guess| format!("did you mean `{guess}`?"));
                self.report(
                    property.key.span(),
                    format!("`{owner}` has no option `{name}`"),
                    hint,
                );
            }
        }
    }

    fn option(&mut self, name: &str, written: &'a Expression<'a>) {
        let value = self.script.value(written);
        let is_integer = |max: f64| matches!(value, Expression::NumericLiteral(number) if number.value.fract() == 0.0 && (1.0..=max).contains(&number.value));
        let expected = match name {
            "retry" => {
                return self.options(name, written, &["attempts", "backoff", "most", "unless"]);
            }
            "backoff" if matches!(value, Expression::ObjectExpression(_)) => {
                return self.options(name, written, &["first", "factor", "max"]);
            }
            "backoff" if text(value) == Some("exponential") => return,
            "backoff" | "first" | "max" | "most" | "timeout" | "within" => {
                return self.duration(name, written);
            }
            _ if !value.is_literal() && self.script.global(value) != Some("Infinity") => return,
            "attempts" if !is_integer(1e6) => "an integer from 1 to 1000000",
            "concurrency" | "factor" if !is_integer(1e3) => "an integer from 1 to 1000",
            "version" if !is_integer(u32::MAX.into()) => "a positive integer",
            "others" if !matches!(text(value), Some("keep" | "drop")) => "\"keep\" or \"drop\"",
            "priority" if !matches!(text(value), Some("high" | "normal" | "low")) => {
                "\"high\", \"normal\" or \"low\""
            }
            "result" | "wait" | "watch" if !matches!(value, Expression::BooleanLiteral(_)) => {
                "true or false"
            }
            "migrate" | "progress" | "undo" | "unless" => "a function",
            _ => return,
        };
        self.invalid_value(name, written, expected);
    }

    /// Reports an option that is valid only together with another one.
    fn dependencies(&mut self, function: &str, options: &'a Expression<'a>) {
        let pairs: &[(&str, &str)] = match function {
            "receive" | "until" | "waitForValue" => &[("otherwise", "timeout")],
            "spawn" => &[("otherwise", "timeout"), ("timeout", "result")],
            _ => &[],
        };
        for (name, needed) in pairs {
            if self.script.given(Some(options), name).is_some()
                && matches!(self.script.option(Some(options), needed), Property::Absent)
            {
                self.report(
                    options.span(),
                    format!("the option `{name}` requires `{needed}`"),
                    format!("add `{needed}`"),
                );
            }
        }
    }

    fn duration(&mut self, role: &str, written: &'a Expression<'a>) {
        let value = self.script.value(written);
        let is_invalid = match (value, text(value)) {
            (_, Some(text)) => vm::duration_ms(text).is_none(),
            (Expression::NumericLiteral(number), _) => number.value > DELAY_MAX_MS,
            (Expression::ObjectExpression(_) | Expression::ArrayExpression(_), _) => true,
            // A computed number must still be followed by a unit.
            (Expression::TemplateLiteral(template), _) => {
                template.quasis.last().is_some_and(|unit| {
                    !unit.value.raw.is_empty()
                        && vm::duration_ms(&format!("0{}", unit.value.raw)).is_none()
                })
            }
            _ => {
                value.is_literal() || matches!(self.script.global(value), Some("Infinity" | "NaN"))
            }
        };
        if is_invalid {
            let shown = value.span().source_text(self.script.semantic.source_text());
            let hint =
                format!("use milliseconds or a string such as {DURATION_FORMS}, up to 100 years");
            self.report(
                written.span(),
                format!("{shown} is not a valid duration"),
                hint,
            );
        } else {
            self.point_in_time(role, written);
        }
    }

    /// Reports a timestamp or a `Date` that is passed as a duration.
    fn point_in_time(&mut self, role: &str, written: &'a Expression<'a>) {
        let given = if is_timestamp(self.script, written) {
            "a timestamp, which counts the decades since 1970"
        } else if role != "sleep" && is_date(self.script, written) {
            "a `Date`"
        } else {
            return;
        };
        let hint = match role {
            "sleep" => "to wait until that time, write `sleep(new Date(time))`",
            "after" => "write `at: new Date(time)`",
            _ => "pass the remaining time, as in `time - Date.now()`",
        };
        let message = format!("`{role}` expects a duration, but this is {given}");
        let lint = Diagnostic::lint(codes::TIMESTAMP_AS_DURATION, written.span().into(), message);
        self.lints.push(lint.with_hint(hint));
    }

    fn milliseconds(&mut self, function: &str, written: &'a Expression<'a>) {
        self.point_in_time(function, written);
        if text(self.script.value(written)).is_some_and(|text| text.trim().parse::<f64>().is_err())
        {
            self.report(
                written.span(),
                format!("`{function}` does not accept a duration string"),
                "pass a number of milliseconds",
            );
        }
    }
}
