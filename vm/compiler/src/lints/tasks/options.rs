//! Reports literal durations, options and names that the script API rejects or ignores when a run reaches them.
//!
//! These are lints, not errors, because a script may never reach the line, or may catch the error.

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

use super::requests::acts;
use super::script::{Property, Script, argument};
use crate::syntax::TREE_NAMES;
use timestamps::{is_date, is_timestamp};

const WAIT: &[&str] = &["timeout", "otherwise"];

pub(super) fn check(script: &Script<'_, '_, '_>) -> Vec<Diagnostic> {
    let mut checker = Checker {
        script,
        lints: Vec::new(),
    };
    for call in &script.calls {
        checker.timer(call);
        // The build stage checks the commands of trees.
        let is_tree_name = script
            .callee(call)
            .is_some_and(|it| TREE_NAMES.contains(&it));
        if !is_tree_name || acts(script, call) {
            checker.workflow_call(call);
            checker.called_method(call);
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
                self.workflow_option(owner, &name, &property.value);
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

    fn otherwise_without_timeout(&mut self, options: &'a Expression<'a>) {
        if self.script.given(Some(options), "otherwise").is_some()
            && matches!(
                self.script.option(Some(options), "timeout"),
                Property::Absent
            )
        {
            let message = "the option `otherwise` requires `timeout`".to_owned();
            self.report(options.span(), message, "add `timeout`");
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
