//! Reads the options objects of script API calls, and rejects unknown options and extra arguments.
//!
//! Each invalid option is reported at its own location, and reading continues with the next.

use vm::codes;
use vm::data::Data;
use vm::data::value::Value;
use vm::error::Trap;
use vm::source::diagnostic::Diagnostic;
use vm::text::closest;

use super::arguments::Arguments;
use super::{examples, spans};

pub(super) type OptionList<'p> = Vec<(String, Value<'p>)>;

impl<'p> Arguments<'_, '_, '_, 'p> {
    /// Records a validation error and continues. Returns traps that abort the build.
    pub(super) fn recover(&self, read: Result<(), Trap>) -> Result<(), Trap> {
        read.or_else(|trap| self.stage.record_error(trap))
    }

    /// Reports arguments beyond the first `max`. Arguments added by a built-in, as in `[100, 200].map(delay)`, are
    /// ignored.
    pub(super) fn reject_extra_arguments(&self, max: usize) -> Result<(), Trap> {
        let last_defined = self.values.iter().rposition(|value| !value.is_undefined());
        if last_defined.is_none_or(|last| last < max) {
            return Ok(());
        }
        let location = spans::argument(self.stage.sources, self.span, (self.name, max));
        let Some(span) = location else {
            return Ok(());
        };
        let takes = match max {
            0 => "no arguments".to_owned(),
            1 => "one argument".to_owned(),
            more => format!("at most {more} arguments"),
        };
        let message = format!("unexpected argument: `{}` takes {takes}", self.name);
        let mut diagnostic = Diagnostic::error(codes::BAD_ARGUMENT, span, message);
        diagnostic.hint = examples::command(self.name);
        self.stage.record_error(Trap::rejected(diagnostic))
    }

    /// Returns the known properties of an options object and reports the others.
    pub(super) fn options(
        &mut self,
        value: &Value<'p>,
        known: &[&str],
    ) -> Result<OptionList<'p>, Trap> {
        let Some(pairs) = self.properties(value)? else {
            let message = format!(
                "`{}` expects an options object, got {}",
                self.name,
                self.describe(value)
            );
            let mut diagnostic = Diagnostic::error(codes::BAD_OPTION, self.span, message);
            diagnostic.hint = examples::command(self.name);
            return Err(Trap::rejected(diagnostic));
        };
        self.known(pairs, known)
    }

    /// Returns the known properties of a nested options object such as `restart`.
    pub(super) fn parts(
        &mut self,
        option: &str,
        value: &Value<'p>,
        known: &[&str],
    ) -> Result<OptionList<'p>, Trap> {
        match self.properties(value)? {
            Some(pairs) => self.known(pairs, known),
            None => {
                let expected = format!("an object with {}", list(known));
                Err(self.bad_option(option, &expected, value))
            }
        }
    }

    /// Returns all properties of an option such as `query`, whose property names are chosen by the script.
    pub(super) fn named(
        &mut self,
        option: &str,
        value: &Value<'p>,
        expected: &str,
    ) -> Result<OptionList<'p>, Trap> {
        let pairs = self.properties(value)?;
        pairs.ok_or_else(|| self.bad_option(option, expected, value))
    }

    fn known(&self, pairs: OptionList<'p>, known: &[&str]) -> Result<OptionList<'p>, Trap> {
        let (fitting, others): (OptionList<'p>, OptionList<'p>) = pairs
            .into_iter()
            .partition(|(key, _)| known.contains(&key.as_str()));
        for (key, _) in &others {
            self.stage.record_error(self.unknown_option(key, known))?;
        }
        Ok(fitting)
    }

    fn unknown_option(&self, key: &str, known: &[&str]) -> Trap {
        let message = format!("`{}` has no option `{key}`", self.name);
        let location = spans::option(self.stage.sources, self.span, key);
        let span = location.map_or(self.span, |location| location.name);
        let guess = closest(key, known.iter().copied())
            .map(|guess| format!("did you mean `{guess}`? "))
            .unwrap_or_default();
        let diagnostic = Diagnostic::error(codes::BAD_OPTION, span, message);
        Trap::rejected(diagnostic.with_hint(format!("{guess}valid options are {}", list(known))))
    }

    /// Returns an object's properties in order, or `None` if the value is not an object.
    fn properties(&mut self, value: &Value<'p>) -> Result<Option<OptionList<'p>>, Trap> {
        Ok(match value {
            Value::Object(id) => {
                self.machine.flatten_properties(*id)?;
                let properties = &self.machine.heap.object(*id).properties;
                let pairs = properties
                    .iter()
                    .map(|(key, value)| (key.to_string(), *value));
                Some(pairs.collect())
            }
            Value::Frozen(Data::Object(object)) => {
                let pairs = object.properties().iter();
                Some(
                    pairs
                        .map(|(key, value)| (key.to_string(), Value::of(value)))
                        .collect(),
                )
            }
            _ => None,
        })
    }

    /// Returns the error for an invalid option value.
    pub(super) fn bad_option(&self, option: &str, expected: &str, got: &Value<'p>) -> Trap {
        let message = format!(
            "the option `{option}` must be {expected}, got {}",
            self.describe(got)
        );
        self.option_error(option, message, examples::option(option))
    }

    /// Returns an error that points at an option's value.
    pub(super) fn option_error(
        &self,
        option: &str,
        message: impl Into<String>,
        hint: Option<String>,
    ) -> Trap {
        let location = spans::option(self.stage.sources, self.span, option);
        let span = location.map_or(self.span, |location| location.value);
        let mut diagnostic = Diagnostic::error(codes::BAD_OPTION, span, message);
        diagnostic.hint = hint;
        Trap::rejected(diagnostic)
    }
}

fn list(names: &[&str]) -> String {
    let names: Vec<String> = names.iter().map(|name| format!("`{name}`")).collect();
    names.join(", ")
}
