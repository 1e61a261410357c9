//! The stored state of a reactive function: its sources, their latest values, and its result.

use serde::{Deserialize, Serialize};

use super::source::{Source, instance_key, subscription};
use super::update::{SourceUpdate, SourceValue, error_object, error_of};
use js::codes;
use js::data::{Address, Data};

/// The maximum number of sources listed with a result.
const SHOWN_SOURCES_MAX: usize = 100;

/// The maximum length of a listed source, in characters.
const SHOWN_LABEL_MAX: usize = 100;

/// The state of a reactive function between turns.
#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub(crate) struct ReactiveState {
    /// The sources in subscription order, and therefore sorted by subscription number.
    pub(crate) sources: Vec<Dependency>,
    pub(crate) result: Option<Computed>,
}

/// A source that the function reads.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Dependency {
    /// The source object that the script created.
    pub(crate) source: Data,
    /// The number of the subscription or request within the run.
    pub(crate) watch: u64,
    /// For a clock: the timer of its next tick.
    pub(crate) timer: Option<u64>,
    pub(crate) value: Option<SourceValue>,
    /// The version of the value: the source's step number, the time for a clock, or the number of replies for an
    /// `effect` request.
    pub(crate) version: u64,
    /// The chain of reactive functions that the source depends on, as of its last update. Used to detect cycles.
    pub(crate) chain: Vec<String>,
    /// Whether `chain` contains the function that reads this source.
    pub(crate) is_cyclic: bool,
}

/// A result, and the source versions from which it was computed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Computed {
    pub(crate) value: SourceValue,
    /// Pairs of subscription number and version.
    pub(crate) used: Vec<(u64, u64)>,
}

impl Dependency {
    /// Applies an update from the source. Returns whether the function must be recomputed.
    pub(crate) fn apply(&mut self, update: SourceUpdate, version: u64, myself: &str) -> bool {
        self.version = version;
        if update.chain.iter().any(|name| name == myself) {
            let mut cycle = vec![myself.to_owned()];
            let until = update.chain.iter().position(|name| name == myself);
            cycle.extend(update.chain.into_iter().take(until.unwrap_or(0) + 1));
            let message = format!("a cycle of reactive functions: {}", cycle.join(" → "));
            return self.mark_cyclic(&message);
        }
        // An error may be the cycle error, passed on by another function. Only a value proves that the cycle is gone.
        if self.is_cyclic && !matches!(update.current, Some(SourceValue::Value(_))) {
            return false;
        }
        self.is_cyclic = false;
        self.chain = update.chain;
        let changed = update.current.is_some() && self.value != update.current;
        if changed {
            self.value = update.current;
        }
        changed
    }

    /// Returns a short description of the source.
    fn label(&self) -> String {
        match Source::read(&self.source) {
            Ok(Source::State { of, name }) => format!("{of} {name}"),
            Ok(Source::Query {
                of,
                name,
                arguments,
            }) => match arguments.as_array() {
                Some([]) => format!("{of} {name}"),
                _ => format!("{of} {name} {}", arguments.to_json()),
            },
            Ok(Source::Result { of, arguments }) => {
                format!("{}/{}", of.name, instance_key(&arguments))
            }
            Ok(Source::Effect { service, request }) => format!("{service} {}", request.to_json()),
            Ok(Source::Clock { period_ms }) => format!("clock {period_ms}"),
            Err(_) => "?".to_owned(),
        }
    }

    fn mark_cyclic(&mut self, message: &str) -> bool {
        let was_cyclic = std::mem::replace(&mut self.is_cyclic, true);
        self.chain = Vec::new();
        if !was_cyclic {
            self.value = Some(SourceValue::Error(error_of(codes::CYCLE, message)));
        }
        !was_cyclic
    }
}

impl ReactiveState {
    /// Returns the update for the function's subscribers.
    pub(crate) fn update(&self, myself: &Address) -> SourceUpdate {
        let longest = self.sources.iter().map(|dependency| &dependency.chain);
        let longest = longest.max_by_key(|chain| chain.len());
        let mut chain = vec![myself.to_string()];
        chain.extend(longest.into_iter().flatten().cloned());
        let result = self.result.as_ref();
        SourceUpdate {
            current: result.map(|result| result.value.clone()),
            chain,
        }
    }

    /// Returns the result as a message for clients: `{ value }` or `{ error }`, plus `sources` with the versions used.
    /// With `refuses_loss`, a value that JSON would change is an error.
    pub(crate) fn shown(&self, refuses_loss: bool) -> Data {
        let mut properties: Vec<(&str, Data)> = Vec::with_capacity(2);
        let Some(result) = &self.result else {
            let sources = ("sources", self.shown_sources(None));
            return Data::object_from([("pending", Data::Boolean(true)), sources])
                .unwrap_or_default();
        };
        match &result.value {
            SourceValue::Value(Data::Undefined) => {}
            SourceValue::Value(value) if refuses_loss && let Some(loss) = value.loss() => {
                let error = error_object(codes::NOT_A_MESSAGE.code, &loss.to_string());
                properties.push(("error", shown_error(&error)));
            }
            SourceValue::Value(value) => properties.push(("value", value.clone())),
            SourceValue::Error(error) => properties.push(("error", shown_error(error))),
        }
        properties.push(("sources", self.shown_sources(Some(&result.used))));
        let properties = properties.into_iter();
        let shown = properties.map(|(key, value)| (key.into(), value));
        Data::object(shown.collect()).unwrap_or_default()
    }

    fn shown_sources(&self, used: Option<&[(u64, u64)]>) -> Data {
        let version_of = |dependency: &Dependency| match used {
            Some(used) => {
                let mut used = used.iter().filter(|(watch, _)| *watch == dependency.watch);
                used.next().map(|(_, version)| *version)
            }
            None => dependency.value.is_some().then_some(dependency.version),
        };
        let shown = self
            .sources
            .iter()
            .take(SHOWN_SOURCES_MAX)
            .map(|dependency| {
                let label = dependency.label();
                let name: String = label.chars().take(SHOWN_LABEL_MAX).collect();
                let name = Data::from(name.as_str());
                let version = version_of(dependency)
                    .map_or(Data::Null, |version| Data::Number(version as f64));
                Data::object_from([("source", name), ("version", version)]).unwrap_or_default()
            });
        Data::array(shown.collect()).unwrap_or_default()
    }

    /// Returns the function's subscription numbers. `clock` and `effect` sources have no subscription.
    pub(crate) fn subscriptions(&self) -> Vec<u64> {
        let subscribed = self.sources.iter().filter(|dependency| {
            let source = Source::read(&dependency.source);
            source.ok().and_then(subscription).is_some()
        });
        subscribed.map(|dependency| dependency.watch).collect()
    }

    /// Returns the number and source of each effect, and whether it has a reply.
    pub(crate) fn effects(&self) -> Vec<(u64, Source, bool)> {
        let effects = self.sources.iter().filter_map(|dependency| {
            let source = Source::read(&dependency.source).ok()?;
            let is_answered = dependency.value.is_some();
            matches!(source, Source::Effect { .. }).then_some((
                dependency.watch,
                source,
                is_answered,
            ))
        });
        effects.collect()
    }

    pub(crate) fn source_mut(&mut self, watch: u64) -> Option<&mut Dependency> {
        self.sources
            .iter_mut()
            .find(|dependency| dependency.watch == watch)
    }
}

/// Converts an error to a valid message.
fn shown_error(error: &Data) -> Data {
    let Data::Error(thrown) = error else {
        // A script can throw a value that is not a valid message.
        return if error.shape().needs_normalising {
            Data::from(error.to_json().as_str())
        } else {
            error.clone()
        };
    };
    let mut properties: Vec<(&str, Data)> = vec![("name", Data::from(thrown.kind.name()))];
    for name in ["message", "code"] {
        if let Some(value @ Data::Text(_)) = thrown.properties().get(&name.into()) {
            properties.push((name, value.clone()));
        }
    }
    let properties = properties.into_iter();
    let shown = properties.map(|(key, value)| (key.into(), value));
    Data::object(shown.collect()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn dependency() -> Dependency {
        Dependency {
            source: Data::Null,
            watch: 0,
            timer: None,
            value: None,
            version: 0,
            chain: Vec::new(),
            is_cyclic: false,
        }
    }

    fn update(current: Option<SourceValue>, chain: &[&str]) -> SourceUpdate {
        SourceUpdate {
            current,
            chain: chain.iter().map(|name| (*name).to_owned()).collect(),
        }
    }

    #[test]
    fn a_cycle_is_an_error_until_the_source_sends_a_value_without_it() {
        let mut source = dependency();
        let value = Some(SourceValue::Value(Data::Number(1.0)));
        assert!(source.apply(update(None, &["B/[]", "A/[]"]), 1, "A/[]"));
        let Some(SourceValue::Error(error)) = &source.value else {
            panic!("{source:?}");
        };
        let shown = shown_error(error);
        let message = shown.property("message").and_then(Data::as_text);
        assert_eq!(
            message.map(ToString::to_string).as_deref(),
            Some("a cycle of reactive functions: A/[] → B/[] → A/[]")
        );
        let error = Some(SourceValue::Error(Data::Null));
        assert!(!source.apply(update(error, &["B/[]"]), 2, "A/[]") && source.is_cyclic);
        assert!(source.apply(update(value.clone(), &["B/[]"]), 3, "A/[]"));
        assert_eq!((source.value, source.is_cyclic), (value, false));
    }

    #[test]
    fn an_equal_value_updates_only_the_version() {
        let mut source = dependency();
        let value = || Some(SourceValue::Value(Data::from("x")));
        assert!(source.apply(update(value(), &[]), 1, "A/[]"));
        assert!(!source.apply(update(value(), &[]), 2, "A/[]"));
        assert_eq!(source.version, 2);
    }
}
