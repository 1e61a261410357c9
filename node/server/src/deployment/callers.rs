//! Checks a deploy against the callers that still use the old methods of its actors.
//!
//! The check is a forecast. Whatever it misses, the shard of the receiver stops at the call.

use std::collections::{BTreeMap, BTreeSet};

use cluster::ProgramId;
use transport::{Address, Namespace};
use vm::Semantics;
use vm::methods::{History, Interface, Signature};

use super::migrate::defines_actor;
use super::{Deployed, Deployment};
use crate::gateway::GatewayError;
use crate::gateway::queries::callers::{BrokenCall, Callers, Certainty, ChangedActor, OldCallers};

/// The number of callers of each kind that a message names.
const EXAMPLES_MAX: usize = 3;

/// The calls that a deploy breaks, one to a line.
#[derive(Debug, Default)]
pub struct CallerFindings {
    /// Those that need a decision in the source.
    pub problems: Vec<String>,
    /// Those that are uncertain, or that a rollback breaks.
    pub warnings: Vec<String>,
}

fn list(callers: &BTreeMap<String, BTreeSet<String>>) -> String {
    let kinds = callers.iter().map(|(kind, all)| {
        let examples = Vec::from_iter(all.iter().take(EXAMPLES_MAX).map(String::as_str)).join(", ");
        match all.len() {
            0 => kind.clone(),
            1..=EXAMPLES_MAX => format!("{kind} ({examples})"),
            count => format!(
                "{kind} ({examples} and at least {} more)",
                count - EXAMPLES_MAX
            ),
        }
    });
    Vec::from_iter(kinds).join(" and ")
}

impl CallerFindings {
    fn add(&mut self, actor: &ChangedActor, call: &BrokenCall, callers: &str, is_return: bool) {
        let written = call.written();
        let change = format!("{} {}", actor.worker, actor.new.mismatch(&written));
        let remedy = actor.new.remedy(&written);
        match call.certainty {
            Certainty::Certain if !is_return => {
                self.problems.push(format!("{change}, which can still be called by {callers}; {remedy}"));
            }
            Certainty::LacksArgument => self.warnings.push(format!(
                "{change}, so calls by {callers} pass `undefined`; give each new parameter a default"
            )),
            Certainty::Certain | Certainty::Possible => self.warnings.push(format!(
                "{change}, which may still be called by {callers}; such a call suspends its caller, or becomes a dead \
                 letter; {remedy}"
            )),
        }
    }
}

/// Describes the callers of a removed actor. The note on its removal covers its messages and schedules.
fn removal_warning(
    actor: &ChangedActor,
    mut callers: BTreeMap<String, BTreeSet<String>>,
) -> Option<String> {
    callers.retain(|kind, _| !kind.contains("messages") && !kind.starts_with("schedules"));
    let name = actor
        .aliases
        .last()
        .map_or(actor.worker.name(), String::as_str);
    (!callers.is_empty()).then(|| {
        format!(
            "{name} is removed, but may still be called by {}; a call to an instance that is not running waits until \
             {name} is deployed again, so keep it until those callers have ended",
            list(&callers)
        )
    })
}

/// The runs of a workflow keep their methods, so there it is the new callers that may not fit.
fn unknown_to_runs(workflow: &ChangedActor) -> Vec<String> {
    let ChangedActor {
        worker, old, new, ..
    } = workflow;
    let history = History::new();
    let has_lost_one = old.methods().any(|it| new.method(it.method()).is_none());
    let changed = new
        .methods()
        .filter(|it| has_lost_one || old.method(it.method()).is_some());
    let unknown = changed.filter(|it| {
        old.route(it, it.count(), &history)
            .or_else(|| new.route_back(old, it.method(), it.count(), &history))
            .is_none()
    });
    let lines = unknown.map(|it| {
        format!(
            "a run of {worker} that has already started {}, so a new worker that makes this call is suspended; add \
             `formerly`, or migrate such runs",
            old.mismatch(it)
        )
    });
    lines.collect()
}

/// A script that does not import an actor counts as written for its present parameters, whatever was edited in it.
fn unverified_calls(caller: &Deployed, programs: &[Deployed]) -> BTreeSet<String> {
    let mut changed: Vec<(&str, &Signature)> = Vec::new();
    for other in programs {
        for worker in other.program.workers() {
            if caller.program.interface(&worker.name).is_none()
                && let Some(interface) = other.program.interface(&worker.name)
            {
                let methods = interface
                    .renames()
                    .filter_map(|(name, _)| interface.method(name));
                changed.extend(methods.map(|it| (worker.name.as_str(), it)));
            }
        }
    }
    if changed.is_empty() || !caller.program.is_standard() {
        return BTreeSet::new();
    }
    let sites = compiler::call_sites(&caller.program).methods;
    changed.retain(|(worker, own)| {
        sites.iter().any(|it| {
            it.worker.as_deref() == Some(*worker) && it.method.as_deref() == Some(own.method())
        })
    });
    let lines = changed.into_iter().map(|(worker, own)| {
        format!(
            "a changed script calls {worker} without importing it, so `formerly` does not apply to its calls; check \
             that they are written for `{own}`"
        )
    });
    lines.collect()
}

impl Deployment {
    /// Finds the entries of `formerly` that would not apply to calls for which they may be meant.
    fn check_entries(&self, namespace: &Namespace, programs: &[Deployed]) -> CallerFindings {
        let mut findings = CallerFindings::default();
        let deployed = Vec::from_iter(
            self.gateway
                .names(namespace)
                .into_iter()
                .map(|(_, id)| id.0),
        );
        for next in programs {
            if next.is_return || deployed.contains(&next.program.hash().0) {
                continue;
            }
            findings.warnings.extend(unverified_calls(next, programs));
            for worker in next.program.workers() {
                if let Some(interface) = next.program.interface(&worker.name) {
                    let lines = interface
                        .ambiguities()
                        .map(|it| format!("{} {it}", worker.name));
                    findings.problems.extend(lines);
                }
            }
        }
        findings
    }

    /// Finds the live callers of the methods that the programs remove or change. `removed` are the workers that the
    /// deploy undeploys, and `migrates` says whether it migrates workflows.
    ///
    /// # Errors
    /// If a shard has no leader in time.
    pub async fn check_callers(
        &self,
        namespace: &Namespace,
        programs: &[Deployed],
        removed: &[String],
        migrates: bool,
    ) -> Result<CallerFindings, GatewayError> {
        let mut findings = self.check_entries(namespace, programs);
        self.add_new_callers(&mut findings, namespace, programs)
            .await;
        let mut query = OldCallers {
            actors: Vec::new(),
            replaced: BTreeSet::new(),
            kept: Vec::new(),
            migrates,
        };
        let mut returns = Vec::new();
        for (name, id) in self.gateway.names(namespace) {
            let exports = |it: &&Deployed| {
                it.deploys(&name) && it.program.worker(&name).is_some_and(|it| it.exported)
            };
            let Some(next) = programs
                .iter()
                .find(exports)
                .filter(|it| it.program.hash().0 != id.0)
            else {
                query
                    .kept
                    .extend((!removed.contains(&name)).then_some((name, id)));
                continue;
            };
            query
                .replaced
                .extend(next.program.workers().map(|it| it.name.clone()));
            let worker = Address::bare(namespace.clone(), &name)?;
            let Some(changed) = self.changed_methods(worker, id, next).await? else {
                continue;
            };
            if next
                .program
                .worker(&name)
                .is_some_and(|it| next.program.is_workflow(it))
            {
                if !migrates {
                    findings.warnings.extend(unknown_to_runs(&changed));
                }
            } else {
                query.actors.push(changed);
                returns.push(next.is_return);
            }
        }
        query
            .actors
            .extend(self.removed_actors(namespace, removed).await?);
        if query.actors.is_empty() {
            return Ok(findings);
        }
        self.add_old_callers(&mut findings, query, &returns).await?;
        Ok(findings)
    }

    /// Adds the calls of the programs that are newer than their actors. Code that is restored or already deployed only
    /// gets a warning.
    async fn add_new_callers(
        &self,
        findings: &mut CallerFindings,
        namespace: &Namespace,
        programs: &[Deployed],
    ) {
        let deployed = Vec::from_iter(self.gateway.names(namespace));
        let replaced = Vec::from_iter(programs.iter().flat_map(Deployed::names));
        let mut kept = deployed.clone();
        kept.retain(|(name, _)| !replaced.contains(name));
        for caller in programs {
            let lines = self.dropped_arguments(namespace, caller, &kept).await;
            if caller.is_return || deployed.iter().any(|(_, id)| *id == caller.id()) {
                findings.warnings.extend(lines);
            } else {
                findings.problems.extend(lines);
            }
        }
    }

    /// `returns` says for each changed actor whether it gets earlier code. The actors after those are removed.
    async fn add_old_callers(
        &self,
        findings: &mut CallerFindings,
        mut query: OldCallers,
        returns: &[bool],
    ) -> Result<(), GatewayError> {
        if !self.gateway.supports(Semantics::guards_calls) {
            let warning = "methods have changed, but their old callers are neither checked nor adapted until semantics version 7 is active";
            findings.warnings.push(warning.to_owned());
            return Ok(());
        }
        for (name, _) in &query.kept {
            query.replaced.remove(name);
        }
        let mut of_removed = BTreeMap::<usize, BTreeMap<String, BTreeSet<String>>>::new();
        for (call, callers) in self.old_callers(query.clone()).await? {
            if let Some(is_return) = returns.get(call.actor) {
                findings.add(
                    &query.actors[call.actor],
                    &call,
                    &list(&callers),
                    *is_return,
                );
                continue;
            }
            let known = of_removed.entry(call.actor).or_default();
            for (kind, examples) in callers {
                known.entry(kind).or_default().extend(examples);
            }
        }
        for (actor, callers) in of_removed {
            findings
                .warnings
                .extend(removal_warning(&query.actors[actor], callers));
        }
        Ok(())
    }

    /// Describes the removed actors as ones that lose all their methods.
    async fn removed_actors(
        &self,
        namespace: &Namespace,
        removed: &[String],
    ) -> Result<Vec<ChangedActor>, GatewayError> {
        let mut actors = Vec::new();
        if !self.gateway.supports(Semantics::guards_calls) {
            return Ok(actors);
        }
        for (name, id) in self.gateway.names(namespace) {
            if removed.contains(&name)
                && let Some(program) = self.program_by(namespace, &name, id).await
                && defines_actor(&program, &name)
                && let Some(old) = program.interface(&name)
            {
                let aliases = program.worker(&name).and_then(|it| it.later_names());
                actors.push(ChangedActor {
                    worker: Address::bare(namespace.clone(), &name)?,
                    aliases: aliases.unwrap_or_default().to_vec(),
                    old: old.clone(),
                    new: Interface::default(),
                });
            }
        }
        Ok(actors)
    }

    async fn changed_methods(
        &self,
        worker: Address,
        deployed: ProgramId,
        next: &Deployed,
    ) -> Result<Option<ChangedActor>, GatewayError> {
        let deployed = self.gateway.program(deployed, &worker).await?;
        let name = worker.name();
        let both = deployed.interface(name).zip(next.program.interface(name));
        let aliases = deployed
            .worker(name)
            .and_then(|it| it.later_names())
            .unwrap_or_default();
        Ok(both
            .filter(|(old, new)| old.changed_in(new).next().is_some())
            .map(|(old, new)| ChangedActor {
                worker: worker.clone(),
                aliases: aliases.to_vec(),
                old: old.clone(),
                new: new.clone(),
            }))
    }

    async fn old_callers(&self, mut query: OldCallers) -> Result<Callers, GatewayError> {
        let mut all = Callers::new();
        for shard in self.gateway.shards() {
            for (call, kinds) in self.gateway.read(shard, query.clone()).await? {
                let known = all.entry(call).or_default();
                for (kind, examples) in kinds {
                    known.entry(kind).or_default().extend(examples);
                }
            }
            // Every shard has the same programs.
            query.kept.clear();
        }
        Ok(all)
    }
}
