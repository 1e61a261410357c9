//! Finds a renamed property of a loop's input. A run keeps its input, so the new code would read `undefined`.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::try_join_all;
use vm::{Program, Semantics};

use super::{Moves, calls_upgrade};
use crate::deployment::Deployment;
use crate::deployment::migrate::Follower;
use crate::gateway::GatewayError;
use crate::gateway::queries::{InputSearch, OutdatedInput};

/// The renamed properties, one to a line.
#[derive(Default)]
pub(crate) struct InputFindings {
    /// Those without which a stored run cannot continue correctly.
    pub(crate) problems: BTreeSet<String>,
    /// Those that are uncertain, or that a rollback renames.
    pub(crate) warnings: BTreeSet<String>,
}

/// The difference between the properties that two programs read.
struct InputChange {
    /// Those that only the old code reads.
    gone: BTreeSet<String>,
    /// Those that only the new code reads, or that only it requires.
    added: BTreeSet<String>,
    /// Those of them for which a run has no other value.
    required: BTreeSet<String>,
}

fn compare(old: &Program, new: &Program, worker: &str) -> Option<InputChange> {
    let before = compiler::input_reads(old, worker)?;
    let after = compiler::input_reads(new, worker)?;
    let newly_required = &after.required - &before.required;
    let required = &newly_required - &before.supplied;
    Some(InputChange {
        gone: &before.all - &after.all,
        added: &(&after.all - &before.all) | &required,
        required,
    })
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
                for added in &change.added {
                    let query = OutdatedInput {
                        name: follower.name.clone(),
                        program,
                        present: change.gone.clone(),
                        absent: added.clone(),
                    };
                    let (runs, is_certain) = match self.search_inputs(&query).await? {
                        InputSearch::Found(key) => (format!("its runs (such as {key}) keep"), true),
                        InputSearch::Incomplete => ("its runs keep".to_owned(), false),
                        InputSearch::Absent => continue,
                    };
                    let line = describe(follower, &change.gone, added, &runs);
                    if is_certain && change.required.contains(added) && !follower.is_back {
                        findings.problems.insert(line);
                    } else {
                        findings.warnings.insert(line);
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
        let comparison = tokio::task::spawn_blocking(move || {
            calls_upgrade(&old).then(|| compare(&old, &new, &worker))?
        });
        let change = comparison
            .await
            .map_err(|error| GatewayError::BadRequest(error.to_string()))?;
        Ok(change.filter(|it| !it.gone.is_empty()))
    }

    async fn search_inputs(&self, query: &OutdatedInput) -> Result<InputSearch, GatewayError> {
        // The nodes of the previous release cannot answer the query.
        if !self.gateway.supports(Semantics::routes_actors) {
            return Ok(InputSearch::Incomplete);
        }
        let shards = self.gateway.shards().into_iter();
        let reads = shards.map(|shard| self.gateway.read(shard, query.clone()));
        let mut result = InputSearch::Absent;
        for part in try_join_all(reads).await? {
            match part {
                InputSearch::Found(_) => return Ok(part),
                InputSearch::Incomplete => result = part,
                InputSearch::Absent => {}
            }
        }
        Ok(result)
    }
}
