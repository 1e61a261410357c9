//! [`Action`]: an effect of a turn that others can observe, in a form that can be compared between programs.

use xxhash_rust::xxh3::xxh3_64;

use super::secrets::{is_same_data, is_same_text};
use crate::protocol::{
    CallId, Effect, Intent, Note, StepKey, Target, Turn, is_definite, is_read, is_refused_by_node,
    is_retryable, request_of, reserved, target_of,
};
use js::data::{Address, Data};

/// The length at which a value in a report is cut, in bytes.
const SHOWN_BYTES_MAX: usize = 200;
/// The number of equal bytes that are shown before a difference.
const CONTEXT_BYTES: usize = 60;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Form {
    Call,
    Message,
    Reply,
    Output,
    Child,
    Subscription,
    Kill,
    Cancel,
}

#[derive(Clone, Debug)]
pub(super) struct Action {
    /// The position of its turn in the run's past.
    pub(super) turn: usize,
    pub(super) form: Form,
    /// The receiver, without its instance key.
    pub(super) target: String,
    /// The method, or else the word that best tells this request from others.
    pub(super) name: String,
    pub(super) to: Option<Address>,
    pub(super) message: Data,
    /// The number of its call or subscription.
    pub(super) number: Option<u64>,
    pub(super) key: Option<StepKey>,
    pub(super) step: Option<String>,
}

fn name_of(to: Option<&Address>, message: &Data) -> String {
    let text = |name: &str| {
        message
            .property(name)
            .and_then(Data::as_text)
            .map(ToString::to_string)
    };
    if to.is_some_and(|to| to.name == "Http") {
        let url = text("url").unwrap_or_default();
        let path = url.split('?').next().unwrap_or_default().split('/').skip(3);
        let words = path.filter(|part| {
            !part.is_empty() && !part.contains(|letter: char| letter.is_ascii_digit())
        });
        return words.last().unwrap_or_default().to_owned();
    }
    text("type").unwrap_or_else(|| {
        let first = match message {
            Data::Object(object) => object
                .properties()
                .iter()
                .next()
                .map(|(name, value)| value.as_text().unwrap_or(name)),
            other => other.as_text(),
        };
        let first = first
            .map(|text| text.slice(0, 40).to_string())
            .unwrap_or_default();
        first
            .chars()
            .take_while(|letter| letter.is_ascii_alphabetic() || *letter == '_')
            .collect()
    })
}

/// Returns the actions of a turn. A call with a number below `first_call` is only sent again, and does not count.
pub(super) fn actions_of(
    turn: &Turn,
    position: usize,
    first_call: u64,
) -> impl Iterator<Item = Action> {
    (0..).zip(&turn.effects).filter_map(move |(at, effect)| {
        let (form, to, message, number) = parts_of(effect)?;
        if number.is_some_and(|number| CallId::sequence(number) < first_call) {
            return None;
        }
        let cause = turn
            .causes
            .binary_search_by_key(&at, |(effect, _)| *effect)
            .ok();
        let key = match effect {
            Effect::Send { intent, .. } => intent.step_key(),
            _ => None,
        };
        let step = turn.notes.iter().find_map(|note| match note {
            Note::Call { effect, context } if *effect == at && !context.is_undo => {
                context.step.clone()
            }
            _ => None,
        });
        let message = message.to_plain();
        let is_named = matches!(form, Form::Call | Form::Message);
        Some(Action {
            turn: position,
            form,
            target: to
                .map(|to| {
                    if to.key.is_some() {
                        to.name.clone()
                    } else {
                        target_of(to, &message)
                    }
                })
                .unwrap_or_default(),
            name: if is_named {
                name_of(to, &message)
            } else {
                String::new()
            },
            to: to.cloned(),
            message,
            number,
            key: key.or(cause.map(|at| StepKey(turn.causes[at].1.id))),
            step,
        })
    })
}

fn parts_of(effect: &Effect) -> Option<(Form, Option<&Address>, &Data, Option<u64>)> {
    Some(match effect {
        Effect::Send {
            to,
            message,
            intent,
        } => match (to, intent, intent.call_id()) {
            (_, Intent::Withdraw(_) | Intent::Progress(_) | Intent::Reopen(_), _) => return None,
            // What a step stores about itself follows from its requests.
            (Target::Address(to), _, None) if to.name == reserved::STORED_RESULTS => return None,
            (Target::Outbox, _, call) => {
                (Form::Output, None, message, call.map(|call| call.number))
            }
            (Target::Address(to), Intent::Reply(_), _) => (Form::Reply, Some(to), message, None),
            (Target::Address(to), _, Some(call)) => {
                (Form::Call, Some(to), message, Some(call.number))
            }
            (Target::Address(to), _, None) => (Form::Message, Some(to), message, None),
        },
        Effect::Respond { message, .. } => (Form::Reply, None, message, None),
        Effect::Spawn {
            child,
            config,
            call,
            ..
        } => (
            Form::Child,
            Some(child),
            config,
            call.map(|call| call.number),
        ),
        Effect::Subscribe { watch, to, request } => {
            (Form::Subscription, Some(to), request, Some(*watch))
        }
        Effect::Kill { target } => (Form::Kill, Some(target), &Data::Undefined, None),
        Effect::Cancel { target, .. } => (Form::Cancel, Some(target), &Data::Undefined, None),
        Effect::SetTimer { .. } | Effect::CancelTimer { .. } | Effect::Unsubscribe { .. } => {
            return None;
        }
    })
}

/// Cuts two texts for a report, so that both include the first place in which they differ.
pub(super) fn excerpts(texts: [String; 2]) -> [String; 2] {
    let equal = texts[0]
        .bytes()
        .zip(texts[1].bytes())
        .take_while(|(left, right)| left == right)
        .count();
    texts.map(|mut text| {
        if equal > 2 * CONTEXT_BYTES + 20 {
            let [start, end] =
                [CONTEXT_BYTES, equal - CONTEXT_BYTES].map(|at| text.floor_char_boundary(at));
            text.replace_range(start..end, "…");
        }
        excerpt(text)
    })
}

pub(super) fn excerpt(mut text: String) -> String {
    if text.len() > SHOWN_BYTES_MAX {
        text.truncate(text.floor_char_boundary(SHOWN_BYTES_MAX));
        text.push('…');
    }
    text
}

/// Returns whether `new` has the numbers and the items of `old`. It may have other words and further properties.
fn has_same_amounts(old: &Data, new: &Data, may_grow: bool) -> bool {
    let digits = |text: &js::text::Text| {
        text.to_string()
            .replace(|letter: char| !letter.is_ascii_digit(), "")
    };
    match (old, new) {
        (Data::Object(old), Data::Object(new)) => old.properties().iter().all(|(name, old)| {
            *name == *"headers"
                || new
                    .properties()
                    .get(name)
                    .is_some_and(|new| has_same_amounts(old, new, *name == *"args"))
        }),
        (Data::Array(old), Data::Array(new)) => {
            let (old, new) = (old.items(), new.items());
            (old.len() == new.len() || (may_grow && old.len() < new.len()))
                && old
                    .iter()
                    .zip(new)
                    .all(|(old, new)| has_same_amounts(old, new, false))
        }
        (Data::Text(old), Data::Text(new)) => is_same_text(old, new) || digits(old) == digits(new),
        _ => old == new,
    }
}

impl Action {
    pub(super) fn is_http(&self) -> bool {
        self.to.as_ref().is_some_and(|to| to.name == "Http")
    }

    /// Returns whether it changes nothing outside the run, other than the run's output.
    pub(super) fn is_harmless(&self) -> bool {
        matches!(self.form, Form::Output | Form::Subscription)
            || (self.is_http() && is_read("Http", &self.message))
    }

    /// Returns whether a reply is a definite rejection of this action. After any other failure, the request may have had
    /// its effect, or may still be resent with its old contents.
    pub(super) fn is_rejected_by(&self, reply: &Data) -> bool {
        match (reply, reply.property("status")) {
            (Data::Error(error), _) => {
                // A method or a child passes on a transient error if it has not learned the outcome of its own request.
                let thrown = error.properties().get(&"value".into()).map(Data::to_plain);
                let is_passing =
                    |thrown: Data| thrown.property("passing") == Some(&Data::Boolean(true));
                is_definite(error) && !thrown.is_some_and(is_passing)
            }
            _ if !self.is_http() => false,
            // Status 409 can mean that the work is already done.
            (_, Some(Data::Number(status))) => {
                *status >= 400.0 && !is_retryable(*status as u16, true)
            }
            _ => is_refused_by_node(reply),
        }
    }

    /// Returns a hash of what the action sends, without its headers.
    pub(super) fn digest(&self) -> u64 {
        let service = self.to.as_ref().map_or("", |to| &to.name);
        xxh3_64(&request_of(service, &self.message))
    }

    /// Returns either the idempotency headers or the others, without the version of the sending library.
    fn headers(&self, of_keys: bool) -> Vec<(String, &Data)> {
        let Some(Data::Object(headers)) =
            self.message.property("headers").filter(|_| self.is_http())
        else {
            return Vec::new();
        };
        let all = headers
            .properties()
            .iter()
            .map(|(name, value)| (name.to_string().to_ascii_lowercase(), value));
        let mut all: Vec<_> = all
            .filter(|(name, _)| {
                crate::tasks::turn::is_key_header(name) == of_keys && !name.contains("user-agent")
            })
            .collect();
        all.sort_by(|left, right| left.0.cmp(&right.0));
        all
    }

    pub(super) fn has_same_key_header(&self, other: &Action) -> bool {
        self.headers(true) == other.headers(true)
    }

    /// Returns whether a receiver could not tell two actions of one form and target apart.
    pub(super) fn equals(&self, other: &Action) -> bool {
        let has_same_headers = || {
            let [own, other] = [self, other].map(|action| action.headers(false));
            let mut pairs = own.iter().zip(&other);
            own.len() == other.len()
                && pairs.all(|(own, other)| own.0 == other.0 && is_same_data(own.1, other.1))
        };
        (self.to == other.to || self.form == Form::Child)
            && (is_same_data(&self.message, &other.message)
                || (self.equals_except_headers(other) && has_same_headers()))
    }

    /// Returns whether two HTTP requests are equal apart from their headers.
    pub(super) fn equals_except_headers(&self, other: &Action) -> bool {
        let is_same_field =
            |name: &&str| match (self.message.property(name), other.message.property(name)) {
                (Some(own), Some(other)) => is_same_data(own, other),
                (own, other) => own == other,
            };
        self.is_http() && crate::protocol::HTTP_FIELDS.iter().all(is_same_field)
    }

    /// Returns whether two HTTP requests have the same headers, apart from versions and credentials. Any other may hold
    /// an amount, a currency or an account.
    pub(super) fn has_same_terms_in_headers(&self, other: &Action) -> bool {
        let terms = |action: &Action| -> Vec<(String, String)> {
            let headers = action.headers(false).into_iter();
            let texts = headers.map(|(name, value)| (name, value.to_json()));
            texts
                .filter(|(name, _)| {
                    !matches!(name.rsplit('-').next(), Some("version" | "authorization"))
                })
                .filter(|(_, text)| crate::placeholder::find(text).is_none())
                .collect()
        };
        terms(self) == terms(other)
    }

    /// Returns whether two equal actions differ in the tag of a placeholder that is part of the hash by which a retry
    /// finds its idempotency key.
    pub(super) fn has_other_hash(&self, other: &Action) -> bool {
        let hashed = |action: &Action| {
            let mut bytes = request_of(
                action.to.as_ref().map_or("", |to| &to.name),
                &action.message,
            );
            for (name, value) in action.headers(false) {
                if crate::tasks::turn::is_hashed_header(&name, value) {
                    bytes = value.encode_after(bytes);
                }
            }
            bytes
        };
        self.message != other.message && self.equals(other) && hashed(self) != hashed(other)
    }

    pub(super) fn has_same_amounts(&self, new: &Action) -> bool {
        self.to == new.to && has_same_amounts(&self.message, &new.message, false)
    }

    /// Names the action without any value of this run.
    pub(super) fn subject(&self) -> String {
        let target = &self.target;
        match (self.form, &self.step) {
            (Form::Output, _) => "the output".to_owned(),
            (_, Some(step)) => format!(
                "the step \"{}\"",
                step.split(|letter: char| letter.is_ascii_digit())
                    .next()
                    .unwrap_or_default()
            ),
            (Form::Call | Form::Message, _)
                if !self.is_http() && self.message.property("type").is_some() =>
            {
                format!("`{target}.{}`", self.name)
            }
            (Form::Call | Form::Message, _) => format!("a request to {target}"),
            (Form::Reply, _) => "a reply".to_owned(),
            (Form::Child, _) => format!("the child {target}"),
            (Form::Subscription, _) => format!("a subscription to {target}"),
            (Form::Kill | Form::Cancel, _) => format!("the end of {target}"),
        }
    }

    /// Describes the action with a verb in the past tense. Headers may hold credentials, and are left out.
    pub(super) fn describe(&self) -> String {
        let (to, json) = (
            self.to
                .as_ref()
                .map(ToString::to_string)
                .unwrap_or_default(),
            self.message.to_json(),
        );
        let field = |name| {
            self.message.property(name).map(|value| {
                value
                    .as_text()
                    .map_or_else(|| value.to_json(), ToString::to_string)
            })
        };
        match (self.form, self.message.property("args")) {
            _ if self.is_http() => {
                let parts: Vec<String> = ["method", "url", "body"]
                    .into_iter()
                    .filter_map(field)
                    .collect();
                format!("sent {}", parts.join(" "))
            }
            (Form::Call | Form::Message, Some(Data::Array(arguments))) => {
                let arguments: Vec<String> = arguments.items().iter().map(Data::to_json).collect();
                format!("sent {to}.{}({})", self.name, arguments.join(", "))
            }
            (Form::Call | Form::Message, _) => format!("sent {to} {json}"),
            (Form::Reply, _) => format!("replied {json}"),
            (Form::Output, _) => format!("emitted {json}"),
            (Form::Child, _) => format!("started {} with {json}", self.target),
            (Form::Subscription, _) => format!("subscribed to {to}"),
            (Form::Kill, _) => format!("killed {to}"),
            (Form::Cancel, _) => format!("cancelled {to}"),
        }
    }
}
