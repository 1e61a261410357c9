//! Checks the times and the method of `schedule.set`.

use oxc_ast::ast::{CallExpression, Expression};
use oxc_span::GetSpan;
use vm::codes;
use vm::schedule::{Missed, Schedule, ScheduleError};
use vm::source::diagnostic::Diagnostic;

use super::{Checker, text};
use crate::lints::tasks::script::{Property, argument};

const TIMES: [&str; 4] = ["cron", "every", "at", "after"];

impl<'a> Checker<'_, '_, '_, 'a> {
    pub(super) fn schedule(&mut self, call: &'a CallExpression<'a>, options: &'a Expression<'a>) {
        let script = self.script;
        let given = |name: &str| script.given(Some(options), name);
        // Code can add properties to an object in a variable, and a computed value can be `undefined`.
        let is_absent = |name: &str| {
            matches!(options, Expression::ObjectExpression(_))
                && matches!(script.option(Some(options), name), Property::Absent)
        };
        let is_set = |name: &str| {
            given(name)
                .is_some_and(|it| it.is_literal() || matches!(it, Expression::NewExpression(_)))
        };
        let cron = given("cron").and_then(text);
        if TIMES.into_iter().all(is_absent)
            || TIMES.into_iter().filter(|name| is_set(name)).count() > 1
        {
            let message = "a schedule needs exactly one of `cron`, `every`, `at` and `after`";
            self.report(
                options.span(),
                message.to_owned(),
                "set one schedule for each time",
            );
        } else if is_set("timeZone")
            && (is_absent("cron") || cron.is_some_and(|it| it.contains("TZ=")))
        {
            let message = "the option `timeZone` requires a `cron` without `TZ=`";
            self.report(
                options.span(),
                message.to_owned(),
                "remove `timeZone`, or add such an expression",
            );
        }
        if let Some((written, cron)) = given("cron").zip(cron) {
            self.cron(written, cron);
        }
        if let Some(written) = given("timeZone")
            && let Some(zone) = text(written)
        {
            self.cron(written, &format!("TZ={zone} 0 0 * * *"));
        }
        let method = if is_absent("method") {
            argument(call, 0)
        } else {
            given("method")
        };
        if let Some(written) = method
            && let Some(name) = text(script.value(written))
            && let Some(worker) = script.worker_around(call.node_id.get())
        {
            self.method_name(worker, name, written.span());
        }
    }

    fn cron(&mut self, written: &Expression<'a>, expression: &str) {
        match Schedule::parse(expression, Missed::All) {
            Ok(schedule) => {
                if let Some((zone, seasonal, fixed)) = schedule.ambiguous_zone() {
                    let message = format!("`{zone}` has no daylight saving time");
                    let hint = format!(
                        "use `{seasonal}` to follow daylight saving time, or `{fixed}` for a fixed offset"
                    );
                    let lint = Diagnostic::lint(codes::FIXED_ZONE, written.span().into(), message);
                    self.lints.push(lint.with_hint(hint));
                }
            }
            Err(error) => {
                let hint = match error {
                    ScheduleError::Zone { .. } => {
                        "use an IANA time zone name such as `Europe/Berlin`"
                    }
                    ScheduleError::Never(_) => "change the day or the month",
                    ScheduleError::Pattern { .. } => {
                        "the fields are minute, hour, day of month, month and day of week"
                    }
                };
                self.report(written.span(), error.to_string(), hint);
            }
        }
    }
}
