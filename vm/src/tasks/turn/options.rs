//! Reads the arguments and options of the script API. An invalid one throws a `TypeError` that has a code.

use smallvec::SmallVec;

use super::Scheduler;
use super::requests::Recorded;
use crate::commands::durations::duration_ms_under;
use crate::commands::instruction::Retry;
use crate::commands::options::{Backoff, DEFAULT_ATTEMPTS, DEFAULT_BACKOFF, DURATION_FORMS};
use crate::protocol::{CallId, timestamps};
use js::codes;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::Slot;
use js::limits::DELAY_MAX_MS;
use js::text::closest;

/// The properties of an options object.
#[derive(Default)]
pub(super) struct Options<'p>(SmallVec<[(&'static str, Value<'p>); 4]>);

impl<'p> Options<'p> {
    /// Returns an option, even if its value is `undefined`.
    pub(super) fn find(&self, name: &str) -> Option<Value<'p>> {
        let found = self.0.iter().find(|(known, _)| *known == name);
        found.map(|(_, value)| *value)
    }

    pub(super) fn get(&self, name: &str) -> Option<Value<'p>> {
        self.find(name).filter(|value| !value.is_undefined())
    }

    /// Returns the result of a wait after its timeout, or [`Slot::Empty`] if a timeout is an error.
    pub(super) fn otherwise(&self) -> Slot {
        self.find("otherwise").map_or(Slot::Empty, Slot::from)
    }
}

impl<'p> Scheduler<'_, 'p> {
    /// Reads the options of the function or option `owner`.
    pub(super) fn options(
        &mut self,
        owner: &str,
        value: Value<'p>,
        known: &[&'static str],
    ) -> Result<Options<'p>, Trap> {
        let mut options = Options::default();
        if value.is_undefined() {
            return Ok(options);
        }
        let Some(object) = value.as_node().filter(|_| !value.is_function()) else {
            let message = format!(
                "`{owner}` expects an options object, got {}",
                self.machine.describe(&value)
            );
            return Err(self.machine.coded_error(codes::BAD_OPTION, message));
        };
        for key in self.machine.own_keys(object)? {
            let Some(name) = key.to_text() else { continue };
            match known.iter().find(|known| name == ***known) {
                Some(name) => options.0.push((name, self.machine.get(object, key)?)),
                None => return Err(self.unknown_option(owner, &name.to_string(), known)),
            }
        }
        Ok(options)
    }

    /// Reads the options of a request. In a workflow or an actor they come from the runtime, which adds what its steps know.
    pub(super) fn request_options(
        &mut self,
        owner: &str,
        value: Value<'p>,
        known: &[&'static str],
    ) -> Result<(Options<'p>, Recorded), Trap> {
        const RECORDED: &[&str] = &[
            "key", "step", "isUndo", "isResent", "once", "timeout", "retry", "progress",
            "priority", "result", "sends", "hasUndos",
        ];
        if !self.rules().records_steps() {
            return Ok((self.options(owner, value, known)?, Recorded::default()));
        }
        let options = self.options(owner, value, RECORDED)?;
        let recorded = Recorded {
            step: options
                .get("step")
                .and_then(|name| Some(name.as_text()?.to_string_lossy())),
            is_undo: self.flag(&options, "isUndo")?,
            is_resent: self.flag(&options, "isResent")?,
            has_undos: self.flag(&options, "hasUndos")?,
        };
        Ok((options, recorded))
    }

    /// Returns the flags of a call for its options `priority` and `once`.
    pub(super) fn call_flags(&mut self, options: &Options<'p>) -> Result<u64, Trap> {
        let once = if self.flag(options, "once")? {
            CallId::AT_MOST_ONCE
        } else {
            0
        };
        let Some(priority) = options.get("priority") else {
            return Ok(once);
        };
        match priority.as_text().and_then(|text| text.as_ascii()) {
            Some("high") => Ok(once | CallId::HIGH_PRIORITY),
            Some("normal") => Ok(once),
            Some("low") => Ok(once | CallId::LOW_PRIORITY),
            _ => Err(self.bad_option("priority", "\"high\", \"normal\" or \"low\"", &priority)),
        }
    }

    fn unknown_option(&mut self, owner: &str, name: &str, known: &[&str]) -> Trap {
        let advice = match closest(name, known.iter().copied()) {
            Some(guess) => format!("did you mean `{guess}`?"),
            None => format!("valid options are `{}`", known.join("`, `")),
        };
        let message = format!("`{owner}` has no option `{name}`; {advice}");
        self.machine.coded_error(codes::BAD_OPTION, message)
    }

    pub(super) fn bad_option(&mut self, name: &str, expected: &str, value: &Value<'p>) -> Trap {
        let message = format!(
            "the option `{name}` must be {expected}, got {}",
            self.machine.describe(value)
        );
        self.machine.coded_error(codes::BAD_OPTION, message)
    }

    pub(super) fn bad_argument(&mut self, name: &str, expected: &str, value: &Value<'p>) -> Trap {
        let message = format!(
            "`{name}` expects {expected}, got {}",
            self.machine.describe(value)
        );
        self.machine.coded_error(codes::BAD_ARGUMENT, message)
    }

    pub(super) fn flag(&mut self, options: &Options<'p>, name: &str) -> Result<bool, Trap> {
        match options.get(name) {
            None => Ok(false),
            Some(Value::Boolean(flag)) => Ok(flag.get()),
            Some(other) => Err(self.bad_option(name, "true or false", &other)),
        }
    }

    pub(super) fn integer(
        &mut self,
        options: &Options<'p>,
        name: &str,
        max: u32,
    ) -> Result<Option<u32>, Trap> {
        let Some(value) = options.get(name) else {
            return Ok(None);
        };
        match value
            .as_index()
            .filter(|number| (1..=max as usize).contains(number))
        {
            Some(number) => Ok(Some(number as u32)),
            None => Err(self.bad_option(name, &format!("an integer from 1 to {max}"), &value)),
        }
    }

    /// Checks that a value is a function that is not async.
    pub(super) fn predicate(&mut self, owner: &str, value: Value<'p>) -> Result<HeapId, Trap> {
        let Some(function) = value.as_node().filter(|_| value.is_function()) else {
            return Err(self.bad_argument(owner, "a predicate function", &value));
        };
        let kind = self.machine.function_kind(self.machine.node(function));
        if kind.is_some_and(|kind| kind.is_async()) {
            let message = format!("the predicate of `{owner}` cannot be async");
            return Err(self.machine.coded_error(codes::BAD_ARGUMENT, message));
        }
        Ok(function)
    }

    /// Reads a duration that the script has passed.
    pub(super) fn duration(&mut self, role: &str, value: &Value<'p>) -> Result<u64, Trap> {
        if let Some(number) = value.as_number() {
            self.check_timestamp(role, number)?;
        }
        self.milliseconds(role, value)
    }

    pub(super) fn check_timestamp(&mut self, role: &str, duration_ms: f64) -> Result<(), Trap> {
        let Some(mistake) = timestamps::mistake(role, duration_ms) else {
            return Ok(());
        };
        if self.machine.state.is_strict {
            return Err(self.machine.coded_error(codes::DELAY_TIME, mistake));
        }
        let notes = &mut self.changes.notes;
        notes.extend(timestamps::warning(&mistake, notes, self.machine.semantics));
        Ok(())
    }

    /// Converts a duration to milliseconds. It is rounded up, and a negative one becomes 0.
    pub(super) fn milliseconds(&mut self, role: &str, value: &Value<'p>) -> Result<u64, Trap> {
        let text = value.as_text().and_then(|text| text.as_ascii());
        let parsed = text.and_then(|text| duration_ms_under(text, self.setting.context.semantics));
        let message = match (value.as_number(), parsed) {
            (_, Some(time_ms)) => return Ok(time_ms),
            (Some(number), _) if number <= DELAY_MAX_MS => return Ok(number.ceil() as u64),
            (Some(number), _) if !number.is_nan() => {
                format!("`{role}` cannot be longer than 100 years")
            }
            _ => format!(
                "`{role}` needs a number of milliseconds or a duration such as {DURATION_FORMS}, got {}",
                self.machine.describe(value)
            ),
        };
        Err(self.machine.coded_error(codes::DELAY_TIME, message))
    }

    pub(super) fn duration_option(
        &mut self,
        options: &Options<'p>,
        name: &str,
    ) -> Result<Option<u64>, Trap> {
        options
            .get(name)
            .map(|value| self.duration(name, &value))
            .transpose()
    }

    /// Reads the option `retry`, and returns its policy and its `unless` predicate.
    pub(super) fn retry(
        &mut self,
        options: &Options<'p>,
    ) -> Result<(Option<Retry>, Option<HeapId>), Trap> {
        const ATTEMPTS_MAX: u32 = 1_000_000;
        let Some(retry) = options.get("retry") else {
            return Ok((None, None));
        };
        let retry = self.options("retry", retry, &["attempts", "backoff", "most", "unless"])?;
        let attempts = self.integer(&retry, "attempts", ATTEMPTS_MAX)?;
        let mut backoff = retry
            .get("backoff")
            .map_or(Ok(DEFAULT_BACKOFF), |value| self.backoff(value))?;
        if let Some(max_ms) = self.duration_option(&retry, "most")? {
            backoff.factor = backoff.factor.max(DEFAULT_BACKOFF.factor);
            backoff.max_ms = max_ms;
        }
        let unless = retry
            .get("unless")
            .map(|value| self.predicate("unless", value));
        let policy = Retry {
            attempts: attempts.unwrap_or(DEFAULT_ATTEMPTS),
            backoff,
        };
        Ok((Some(policy), unless.transpose()?))
    }

    fn backoff(&mut self, value: Value<'p>) -> Result<Backoff, Trap> {
        if value.as_text().is_some_and(|text| *text == *"exponential") {
            return Ok(DEFAULT_BACKOFF);
        }
        if value.as_node().is_none() {
            let fixed_ms = self.duration("backoff", &value)?;
            return Ok(Backoff {
                first_ms: fixed_ms,
                factor: 1,
                max_ms: fixed_ms,
            });
        }
        let parts = self.options("backoff", value, &["first", "factor", "max"])?;
        Ok(Backoff {
            first_ms: self
                .duration_option(&parts, "first")?
                .unwrap_or(DEFAULT_BACKOFF.first_ms),
            factor: self
                .integer(&parts, "factor", 1000)?
                .unwrap_or(DEFAULT_BACKOFF.factor),
            max_ms: self
                .duration_option(&parts, "max")?
                .unwrap_or(DEFAULT_BACKOFF.max_ms),
        })
    }
}
