//! The `adds` workload. An add is an HTTP request that increments a counter and returns once it is committed.

use bytes::Bytes;

use super::tally::Tally;
use super::{Operation, Script, Workload};
use crate::servers::Servers;
use crate::workers::Model;

/// A workload that increments counter instances whose keys share a prefix.
pub(crate) struct Adds {
    name: String,
    family: String,
    tally: Tally,
    model: Model,
    waits_for_reply: bool,
}

impl Adds {
    /// Creates a workload over `counters` counters with the key prefix `family`.
    pub(crate) fn new(model: Model, name: &str, family: &str, counters: u64) -> Adds {
        Adds {
            name: name.to_owned(),
            family: family.to_owned(),
            tally: Tally::new(counters),
            model,
            waits_for_reply: false,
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
        format!("/v1/workers/Counter/instances/{}{counter}", self.family)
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
        vec![self.model.scripts().counter]
    }

    fn operation(&self, number: u64) -> Operation {
        let message = self.model.add_message();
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
