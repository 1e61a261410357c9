//! Finds a renamed property of a loop's input. A run keeps its input, so the new code would read `undefined`.

use std::collections::BTreeSet;
use std::sync::Arc;

use api::StrandedView;
use compiler::InputChange;
use futures::future::try_join_all;
use vm::{Program, Semantics};

use super::Moves;
use crate::deployment::Deployment;
use crate::deployment::migrate::Follower;
use crate::gateway::GatewayError;
use crate::gateway::queries::{InputSearch, OutdatedInput};

/// The renamed properties, one to a line.
#[derive(Default)]
pub(crate) struct InputFindings {
    /// Those without which a stored run cannot continue correctly.
    pub(crate) problems: BTreeSet<String>,
    /// Those that are uncertain.
    pub(crate) warnings: BTreeSet<String>,
    /// The runs that cannot follow a return to earlier code.
    pub(crate) stranded: Vec<StrandedView>,
}

fn describe(follower: &Follower, gone: &BTreeSet<String>, added: &str, runs: &str) -> String {
    let present = follower.present_name();
    let worker = present.as_deref().unwrap_or(follower.name.name());
    let former = Vec::from_iter(gone.iter().map(String::as_str));
    format!(
        "{worker} reads `{added}` of its input and no longer `{}`, but {runs} the input with which they started, and would \
         get `undefined` after `upgrade()`; read `input.{added} ?? input.{}` if it was renamed, and otherwise give it \
         a default",
        former.join("` or `"),
        former.first().copied().unwrap_or_default()
    )
}

impl Deployment {
    /// Compares the properties that the loops read from their input with those that the code of their runs reads.
    pub(crate) async fn check_inputs(&self, moves: &Moves) -> Result<InputFindings, GatewayError> {
        let mut findings = InputFindings::default();
        for each in moves.0.iter().filter(|it| it.is_loop) {
            let follower = &each.follower;
            let (_, olds) = self.older_programs(follower).await?;
            for (program, old) in olds {
                let Some(change) = self.input_change(follower, &old).await? else {
                    continue;
                };
                let gone = &change.renamed.gone;
                for added in &change.added {
                    let query = OutdatedInput {
                        name: follower.name.clone(),
                        program,
                        present: gone.clone(),
                        absent: added.clone(),
                    };
                    let is_required = change.renamed.required.contains(added);
                    let (key, count) = match self.search_inputs(&query).await? {
                        InputSearch::Found { key, count } => (key, count),
                        InputSearch::Incomplete => {
                            let line = describe(follower, gone, added, "its runs keep");
                            findings.warnings.insert(line);
                            continue;
                        }
                        InputSearch::Absent => continue,
                    };
                    let runs = format!("its runs (such as {key}) keep");
                    let line = describe(follower, gone, added, &runs);
                    if !is_required {
                        findings.warnings.insert(line);
                    } else if follower.is_back {
                        findings.stranded.push(StrandedView {
                            name: follower.name.name().to_owned(),
                            instances: count,
                            examples: vec![key],
                            why: line,
                        });
                    } else {
                        findings.problems.insert(line);
                    }
                }
            }
        }
        Ok(findings)
    }

    /// Returns the change if the new code has ceased to read a property.
    async fn input_change(
        &self,
        follower: &Follower,
        old: &Arc<Program>,
    ) -> Result<Option<InputChange>, GatewayError> {
        let old = Arc::clone(old);
        let new = Arc::clone(&follower.program);
        let worker = follower.name.name().to_owned();
        // This parses the sources of both programs.
        let comparison =
            tokio::task::spawn_blocking(move || compiler::input_change(&old, &new, &worker));
        comparison
            .await
            .map_err(|error| GatewayError::BadRequest(error.to_string()))
    }

    async fn search_inputs(&self, query: &OutdatedInput) -> Result<InputSearch, GatewayError> {
        // The nodes of the previous release cannot answer the query.
        if !self.gateway.supports(Semantics::routes_actors) {
            return Ok(InputSearch::Incomplete);
        }
        let shards = self.gateway.shards().into_iter();
        let reads = shards.map(|shard| self.gateway.read(shard, query.clone()));
        let parts = try_join_all(reads).await?.into_iter();
        Ok(parts.fold(InputSearch::Absent, InputSearch::merge))
    }
}
