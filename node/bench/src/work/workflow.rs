//! The workflow workload: each run makes five calls to other instances, which add up the numbers 1 to 5.

use api::Accepted;
use bytes::Bytes;
use serde_json::json;

use super::tally::Tally;
use super::{Operation, Script, Workload};
use crate::servers::Servers;
use crate::workers::Model;

const STEPS: u64 = 5;

/// The placement of the instances that perform a workflow's steps.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum StepPlacement {
    /// One instance in the workflow's shard performs all steps.
    Colocated,
    /// A different instance, in any shard, performs each step.
    Distributed,
}

pub(crate) struct Workflows {
    model: Model,
    family: &'static str,
    steps: StepPlacement,
    done: Tally,
}

impl Workflows {
    /// Creates a workload in which `workers` instances, with the key prefix `family`, perform the workflows' steps.
    pub(crate) fn new(
        model: Model,
        family: &'static str,
        steps: StepPlacement,
        workers: u64,
    ) -> Workflows {
        Workflows {
            model,
            family,
            steps,
            done: Tally::new(workers),
        }
    }

    /// Returns the index of the instance that performs each step of a workflow.
    fn step_instances(&self, number: u64) -> impl Iterator<Item = u64> + '_ {
        (0..STEPS).map(move |step| match self.steps {
            StepPlacement::Colocated => self.done.counter_for(number),
            StepPlacement::Distributed => self.done.counter_for(number * STEPS + step),
        })
    }

    /// With `Colocated` steps, returns a key that puts the workflow in the same shard as the instance that it calls.
    fn key(&self, number: u64) -> Option<String> {
        let index = self.done.counter_for(number);
        (self.steps == StepPlacement::Colocated)
            .then(|| format!("{{{}{index}}}/{number}", self.family))
    }
}

impl Workload for Workflows {
    fn name(&self) -> String {
        let across = match self.steps {
            StepPlacement::Colocated => "",
            StepPlacement::Distributed => " across shards",
        };
        format!("workflow of {STEPS} durable steps{across}")
    }

    fn scripts(&self) -> Vec<Script> {
        vec![self.model.scripts().workflow]
    }

    fn operation(&self, number: u64) -> Operation {
        let keys = self
            .step_instances(number)
            .map(|index| format!("{}{index}", self.family));
        let start = match self.model {
            Model::Trees => {
                let address = |key| json!({ "$address": format!("WorkflowStep/{key}") });
                let steps: Vec<_> = keys.map(address).collect();
                json!({ "key": self.key(number), "message": { "steps": steps } })
            }
            Model::Workflows => {
                json!({ "key": self.key(number), "input": keys.collect::<Vec<_>>() })
            }
        };
        Operation::post(
            "/v1/workers/Workflow/instances?wait=outcome".to_owned(),
            start.to_string(),
        )
    }

    fn done(&self, number: u64, response: &Bytes) -> Result<(), String> {
        for index in self.step_instances(number) {
            self.done.add(index);
        }
        let result = result(response);
        let wanted = STEPS * (STEPS + 1) / 2;
        if result == Some(wanted as f64) {
            return Ok(());
        }
        Err(format!(
            "expected the workflow result {wanted}, got {}",
            String::from_utf8_lossy(response)
        ))
    }

    fn unknown(&self, number: u64) {
        for index in self.step_instances(number) {
            self.done.may_add(index);
        }
    }

    async fn check(&self, servers: &Servers) -> anyhow::Result<String> {
        let path = |index| format!("/v1/workers/WorkflowStep/instances/{}{index}", self.family);
        let summary = self.done.check(servers, path).await?;
        Ok(format!("steps: {summary}"))
    }
}

/// Extracts the run's result from a response, if it is a number.
pub(super) fn result(response: &Bytes) -> Option<f64> {
    let accepted: Accepted = serde_json::from_slice(response).ok()?;
    accepted.outcome?.result?.read().ok()
}
