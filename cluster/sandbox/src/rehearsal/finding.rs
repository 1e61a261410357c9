//! A way in which a deploy would misread old values.

use std::fmt;

use transport::Address;

use super::outcome::{Output, is_name};
use super::scripts::worker_of;

/// A reason to refuse a deploy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// Identifies the fault, which many scenes can show.
    pub(super) cause: String,
    /// The fault, with the line and an instance.
    pub problem: String,
    /// The outcomes with and without the deploy, if a scene has shown a difference.
    pub effect: Option<String>,
    /// The remedy.
    pub remedy: String,
}

impl fmt::Display for Finding {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.problem)?;
        for line in self.effect.iter().chain([&self.remedy]) {
            write!(out, "\n    {line}")?;
        }
        Ok(())
    }
}

/// An output in which Mixed differs from both releases.
pub(super) struct Deviation {
    instance: String,
    output: Output,
    effect: String,
}

impl Deviation {
    pub(super) fn new((instance, output): &(String, Output), effect: String) -> Deviation {
        Deviation {
            instance: instance.clone(),
            output: output.clone(),
            effect,
        }
    }

    fn cause(&self) -> String {
        format!("{} {}", worker_of(&self.instance), self.output)
    }
}

/// Where an old value is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// In the state of an instance.
    Stored(String),
    /// In a message that a run on older code will send.
    Sent(String),
    /// In a queued or delayed message to an instance.
    Queued(String),
}

impl Origin {
    pub(super) fn instance(&self) -> &str {
        let (Origin::Stored(instance) | Origin::Sent(instance) | Origin::Queued(instance)) = self;
        instance
    }

    /// Returns the start of a clause, which the value completes.
    pub(super) fn subject(&self) -> String {
        match self {
            Origin::Stored(instance) => format!("{instance} holds"),
            Origin::Sent(instance) => format!("{instance} will pass"),
            Origin::Queued(instance) => format!("a waiting message to {instance} has"),
        }
    }

    /// Returns the other way out, besides accepting both forms.
    pub(super) fn alternative(&self) -> &'static str {
        match self {
            Origin::Stored(_) => "convert the stored values with `version` and `migrate`",
            Origin::Sent(_) => "move the waiting runs with `troupe deploy --migrate`",
            Origin::Queued(_) => "deploy once that message has been processed",
        }
    }
}

fn read_of(key: &str) -> String {
    if is_name(key) {
        format!("value.{key}")
    } else {
        format!("value[{key:?}]")
    }
}

impl Finding {
    /// New code reads the property `added` at a place, but an old value has `gone`.
    pub(super) fn lost_read(
        worker: &str,
        place: &str,
        [gone, added]: [&str; 2],
        origin: &Origin,
    ) -> Finding {
        Finding {
            cause: gone.to_owned(),
            problem: format!(
                "{worker} reads `{added}` at {place}, but {} `{gone}`",
                origin.subject()
            ),
            effect: None,
            remedy: format!(
                "accept both, as in `{} ?? {}`, or {}; if `{gone}` is to be ignored, raise the option `version` of {worker}",
                read_of(added),
                read_of(gone),
                origin.alternative()
            ),
        }
    }

    /// The deploy initializes a variable of a module again, which an actor has changed.
    pub(super) fn reset_variable(instance: &Address, name: &str) -> Finding {
        Finding {
            cause: format!("the variable {name}"),
            problem: format!(
                "{instance} would lose the value of the top-level variable `{name}`, whose declaration has changed"
            ),
            effect: None,
            remedy: format!(
                "keep the declaration until a deploy has copied the value to a field; if it is to start again, raise the \
                 option `version` of {}",
                instance.name()
            ),
        }
    }

    /// A run on older code and the new code together do something that neither release does.
    pub(super) fn mixed_run(run: &Address, deviation: Deviation) -> Finding {
        Finding {
            cause: deviation.cause(),
            problem: format!(
                "{run} keeps its old code, and goes wrong together with the new code, although each release is right by itself"
            ),
            effect: Some(deviation.effect),
            remedy: "keep the meaning of the values that they exchange, or move the waiting runs with `troupe deploy --migrate`"
                .to_owned(),
        }
    }

    /// The new code gives another meaning to values that the deployed code has stored.
    pub(super) fn changed_meaning(instance: &Address, deviation: &Deviation) -> Finding {
        Finding {
            cause: deviation.cause(),
            problem: format!(
                "the new code misreads values that the deployed code has stored for {instance}"
            ),
            effect: Some(format!(
                "{}, on which both releases agree",
                deviation.effect
            )),
            remedy: format!(
                "keep the meaning of the stored values, or convert them with a new `version` and `migrate`; if the difference \
                 is intended, only raise the option `version` of {}",
                instance.name()
            ),
        }
    }

    /// A run on older code reads a property of a result, which the new code does not supply as before.
    pub(super) fn lost_result(instance: &str, place: &str, name: &str, change: &str) -> Finding {
        Finding {
            cause: name.to_owned(),
            problem: format!(
                "{instance} keeps its old code, which reads `{name}` at {place}, but {change}"
            ),
            effect: None,
            remedy: format!(
                "keep `{name}` as it was beside the new form, or move the waiting runs with `troupe deploy --migrate`"
            ),
        }
    }
}
