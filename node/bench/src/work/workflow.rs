//! The workflow workload: five durable steps, each a call to another instance. The result must be the sum of the steps.

use api::Accepted;
use bytes::Bytes;
use serde_json::json;

use super::tally::Tally;
use super::{Operation, Script, Work};
use crate::servers::Servers;

const STEPS: u64 = 5;

/// The placement of the instances that perform a workflow's steps.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Steps {
    /// One instance in the workflow's shard performs all steps.
    Together,
    /// A different instance, in any shard, performs each step.
    Apart,
}

pub(crate) struct Workflows {
    family: &'static str,
    steps: Steps,
    done: Tally,
}

impl Workflows {
    /// Creates a workload with `workers` step instances whose keys start with `family`.
    pub(crate) fn new(family: &'static str, steps: Steps, workers: u64) -> Workflows {
        Workflows {
            family,
            steps,
            done: Tally::new(workers),
        }
    }

    /// Returns the index of the instance that performs each step of a workflow.
    fn places(&self, number: u64) -> impl Iterator<Item = u64> + '_ {
        (0..STEPS).map(move |step| match self.steps {
            Steps::Together => self.done.place(number),
            Steps::Apart => self.done.place(number * STEPS + step),
        })
    }

    /// Returns a key that puts the workflow in its step instance's shard, if they are colocated.
    fn key(&self, number: u64) -> Option<String> {
        let place = self.done.place(number);
        (self.steps == Steps::Together).then(|| format!("{{{}{place}}}/{number}", self.family))
    }
}

impl Work for Workflows {
    fn name(&self) -> String {
        let across = match self.steps {
            Steps::Together => "",
            Steps::Apart => " across shards",
        };
        format!("workflow of {STEPS} durable steps{across}")
    }

    fn scripts(&self) -> Vec<Script> {
        vec![("workflow.js", include_str!("../workers/workflow.js"))]
    }

    fn operation(&self, number: u64) -> Operation {
        let steps: Vec<_> = self
            .places(number)
            .map(|place| json!({ "$address": format!("WorkflowStep/{}{place}", self.family) }))
            .collect();
        let start = json!({ "key": self.key(number), "message": { "steps": steps } });
        Operation::post(
            "/v1/workers/Workflow/instances?wait=outcome".to_owned(),
            start.to_string(),
        )
    }

    fn done(&self, number: u64, answer: &Bytes) -> Result<(), String> {
        for place in self.places(number) {
            self.done.add(place);
        }
        let result = result(answer);
        let wanted = STEPS * (STEPS + 1) / 2;
        if result == Some(wanted as f64) {
            return Ok(());
        }
        Err(format!(
            "expected the workflow result {wanted}, got {}",
            String::from_utf8_lossy(answer)
        ))
    }

    fn unknown(&self, number: u64) {
        for place in self.places(number) {
            self.done.may_add(place);
        }
    }

    async fn check(&self, servers: &Servers) -> anyhow::Result<String> {
        let path = |place| format!("/v1/workers/WorkflowStep/instances/{}{place}", self.family);
        let found = self.done.check(servers, path).await?;
        Ok(format!("steps: {found}"))
    }
}

/// Extracts the run's result from a response, if it is a number.
pub(super) fn result(answer: &Bytes) -> Option<f64> {
    let accepted: Accepted = serde_json::from_slice(answer).ok()?;
    accepted.outcome?.result?.read().ok()
}
