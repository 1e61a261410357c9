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
use super::{examples, places};

/// Option names and their values.
pub(super) type Given<'p> = Vec<(String, Value<'p>)>;

impl<'p> Arguments<'_, '_, '_, 'p> {
    /// Records a validation error and continues. Returns traps that abort the build.
    pub(super) fn go_on(&self, read: Result<(), Trap>) -> Result<(), Trap> {
        read.or_else(|trap| self.stage.keep(trap))
    }

    /// Reports arguments beyond the first `max`. Arguments added by a built-in, as in `[100, 200].map(delay)`, are
    /// ignored.
    pub(super) fn refuse_surplus(&self, taken: usize) -> Result<(), Trap> {
        let given = self.values.iter().rposition(|value| !value.is_undefined());
        if given.is_none_or(|last| last < taken) {
            return Ok(());
        }
        let place = places::argument(self.stage.sources, self.span, (self.name, taken));
        let Some(span) = place else {
            return Ok(());
        };
        let takes = match taken {
            0 => "no arguments".to_owned(),
            1 => "one argument".to_owned(),
            more => format!("at most {more} arguments"),
        };
        let message = format!("unexpected argument: `{}` takes {takes}", self.name);
        let mut diagnostic = Diagnostic::error(codes::BAD_ARGUMENT, span, message);
        diagnostic.hint = examples::command(self.name);
        self.stage.keep(Trap::refused(diagnostic))
    }

    /// Returns the known properties of an options object and reports the others.
    pub(super) fn options(&mut self, value: &Value<'p>, known: &[&str]) -> Result<Given<'p>, Trap> {
        let Some(pairs) = self.properties(value)? else {
            let message = format!(
                "`{}` expects an options object, got {}",
                self.name,
                self.describe(value)
            );
            let mut diagnostic = Diagnostic::error(codes::BAD_OPTION, self.span, message);
            diagnostic.hint = examples::command(self.name);
            return Err(Trap::refused(diagnostic));
        };
        self.known(pairs, known)
    }

    /// Returns the known properties of a nested options object such as `restart`.
    pub(super) fn parts(
        &mut self,
        option: &str,
        value: &Value<'p>,
        known: &[&str],
    ) -> Result<Given<'p>, Trap> {
        match self.properties(value)? {
            Some(pairs) => self.known(pairs, known),
            None => {
                let expected = format!("an object with {}", list(known));
                Err(self.bad_option(option, &expected, value))
            }
        }
    }

    /// Returns the properties of an option whose names are chosen by the script.
    pub(super) fn named(
        &mut self,
        option: &str,
        value: &Value<'p>,
        expected: &str,
    ) -> Result<Given<'p>, Trap> {
        let pairs = self.properties(value)?;
        pairs.ok_or_else(|| self.bad_option(option, expected, value))
    }

    fn known(&self, pairs: Given<'p>, known: &[&str]) -> Result<Given<'p>, Trap> {
        let (fitting, others): (Given<'p>, Given<'p>) = pairs
            .into_iter()
            .partition(|(key, _)| known.contains(&key.as_str()));
        for (key, _) in &others {
            self.stage.keep(self.unknown_option(key, known))?;
        }
        Ok(fitting)
    }

    fn unknown_option(&self, key: &str, known: &[&str]) -> Trap {
        let message = format!("`{}` has no option `{key}`", self.name);
        let place = places::option(self.stage.sources, self.span, key);
        let span = place.map_or(self.span, |place| place.name);
        let guess = closest(key, known.iter().copied())
            .map(|guess| format!("did you mean `{guess}`? "))
            .unwrap_or_default();
        let diagnostic = Diagnostic::error(codes::BAD_OPTION, span, message);
        Trap::refused(diagnostic.with_hint(format!("{guess}valid options are {}", list(known))))
    }

    /// Returns an object's properties in order, or `None` if the value is not an object.
    fn properties(&mut self, value: &Value<'p>) -> Result<Option<Given<'p>>, Trap> {
        Ok(match value {
            Value::Object(id) => {
                self.machine.settle_properties(*id)?;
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
        self.refuse_option(option, message, examples::option(option))
    }

    /// Returns an error that points at an option's value.
    pub(super) fn refuse_option(
        &self,
        option: &str,
        message: impl Into<String>,
        hint: Option<String>,
    ) -> Trap {
        let place = places::option(self.stage.sources, self.span, option);
        let span = place.map_or(self.span, |place| place.value);
        let mut diagnostic = Diagnostic::error(codes::BAD_OPTION, span, message);
        diagnostic.hint = hint;
        Trap::refused(diagnostic)
    }
}

fn list(names: &[&str]) -> String {
    let names: Vec<String> = names.iter().map(|name| format!("`{name}`")).collect();
    names.join(", ")
}
