//! The format of `scenarios.toml`.

use std::sync::LazyLock;

use serde::Deserialize;
use serde_json::{Map, Value};
use tests::random::Random;

pub(crate) static CATALOG: LazyLock<Catalog> =
    LazyLock::new(|| toml::from_str(&super::read_file("scenarios.toml")).unwrap());

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Catalog {
    pub(super) turn_instructions: u64,
    pub(crate) scenarios: Vec<Scenario>,
}

impl Catalog {
    /// The first seeds get each scenario once. Later ones get them in proportion to their weights.
    pub(crate) fn of_seed(&self, seed: u64) -> &Scenario {
        let rounds = self.scenarios.iter().map(|it| it.weight).max().unwrap();
        let mut turns: Vec<&Scenario> = Vec::new();
        for round in 0..rounds {
            turns.extend(self.scenarios.iter().filter(|it| it.weight > round));
        }
        turns[seed as usize % turns.len()]
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Scenario {
    pub(crate) name: String,
    weight: u32,
    /// The only rules under which it runs.
    retries: Option<Retries>,
    pub(super) steps: Vec<Step>,
}

impl Scenario {
    pub(crate) fn retries(&self, seed: u64) -> Retries {
        let choices = [Retries::Requests, Retries::Requests, Retries::Functions];
        self.retries
            .unwrap_or(choices[Random::new(!seed).below(choices.len())])
    }
}

/// The retry rules of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Retries {
    Requests,
    /// Only stored programs have these.
    Functions,
}

#[derive(Deserialize)]
#[serde(untagged)]
pub(super) enum Step {
    OneOf(Vec<Action>),
    Always(Action),
}

#[derive(Debug, Deserialize)]
#[serde(tag = "do", rename_all = "lowercase")]
pub(super) enum Action {
    Nothing,
    Start(Work),
    Send(Work),
    Call(Work),
    Cancel {
        to: String,
    },
    Kill {
        to: String,
    },
    Restart {
        to: String,
    },
    Pause {
        to: String,
    },
    Resume {
        to: String,
    },
    /// Waits until the cluster is idle, and checks the invariant.
    Settle,
    Skip {
        days: u64,
    },
    /// Ends the faults that requests ask the receiver for.
    Repair,
    /// Settles, and retries the dead letters.
    Retry,
    /// Settles, and decides truthfully about every write in doubt.
    Decide,
}

/// A start or a message, with the intent of its client.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Work {
    pub(super) to: String,
    /// A start has none.
    pub(super) method: Option<String>,
    /// The properties of its argument, besides `id`.
    #[serde(default)]
    with: Map<String, Value>,
    /// The effects that the receiver must have if it has succeeded, including those of its due times.
    #[serde(default)]
    pub(super) effects: Vec<String>,
    /// Before the end of the scenario, it may be unfinished while its instance shows one of these waits.
    #[serde(default)]
    pub(super) waits: Vec<String>,
    /// Whether it must have succeeded in the end, because the operator has removed every obstacle.
    #[serde(default)]
    pub(super) must_succeed: bool,
}

impl Work {
    /// Its code passes the id to the receiver, and returns it.
    pub(super) fn id(&self) -> String {
        format!("{} {}", self.to, self.method.as_deref().unwrap_or("run"))
    }

    pub(super) fn argument(&self) -> Value {
        let mut properties = self.with.clone();
        properties.insert("id".to_owned(), Value::String(self.id()));
        Value::Object(properties)
    }
}
