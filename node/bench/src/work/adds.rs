//! The `adds` workload. An add is an HTTP request that increments a counter and returns once it is committed.

use bytes::Bytes;

use super::tally::Tally;
use super::{Operation, Script, Workload};
use crate::servers::Servers;
use crate::workers::Edition;

/// A workload that increments counter instances whose keys share a prefix.
pub(crate) struct Adds {
    name: String,
    family: String,
    tally: Tally,
    kind: Kind,
    waits_for_reply: bool,
}

/// How the counter is written.
#[derive(Clone, Copy)]
enum Kind {
    /// A command tree or an actor.
    Counter(Edition),
    /// A class of edition 1.
    Class,
}

impl Adds {
    /// Creates a workload over `counters` counters with the key prefix `family`.
    pub(crate) fn new(edition: Edition, name: &str, family: &str, counters: u64) -> Adds {
        Adds {
            name: name.to_owned(),
            family: family.to_owned(),
            tally: Tally::new(counters),
            kind: Kind::Counter(edition),
            waits_for_reply: false,
        }
    }

    /// Uses the counter that is written as a class.
    pub(crate) fn of_class(self) -> Adds {
        Adds {
            kind: Kind::Class,
            ..self
        }
    }

    /// Waits for the reply to each add, as a call through an SDK does. The command tree does not reply.
    pub(crate) fn with_replies(self) -> Adds {
        Adds {
            waits_for_reply: true,
            ..self
        }
    }

    fn path(&self, counter: u64) -> String {
        let worker = match self.kind {
            Kind::Counter(_) => "Counter",
            Kind::Class => "ClassCounter",
        };
        format!("/v1/workers/{worker}/instances/{}{counter}", self.family)
    }

    /// Returns a request that reads the counter incremented by operation `number`.
    pub(crate) fn read(&self, number: u64) -> Operation {
        Operation::get(self.path(self.tally.counter_for(number)))
    }
}

impl Workload for Adds {
    fn name(&self) -> String {
        self.name.clone()
    }

    fn scripts(&self) -> Vec<Script> {
        vec![match self.kind {
            Kind::Counter(edition) => edition.scripts().counter,
            Kind::Class => (
                "class_counter.js",
                include_str!("../workers/class_counter.js"),
            ),
        }]
    }

    fn operation(&self, number: u64) -> Operation {
        let message = match self.kind {
            Kind::Counter(edition) => edition.add_message(),
            Kind::Class => r#"{"type":"add","args":[1]}"#,
        };
        let route = if self.waits_for_reply {
            "/messages?wait=reply"
        } else {
            "/messages"
        };
        let path = self.path(self.tally.counter_for(number)) + route;
        Operation::post(path, Bytes::from_static(message.as_bytes()))
    }

    fn done(&self, number: u64, _response: &Bytes) -> Result<(), String> {
        self.tally.add(self.tally.counter_for(number));
        Ok(())
    }

    fn unknown(&self, number: u64) {
        self.tally.may_add(self.tally.counter_for(number));
    }

    async fn check(&self, servers: &Servers) -> anyhow::Result<String> {
        self.tally
            .check(servers, |counter| self.path(counter))
            .await
    }
}
