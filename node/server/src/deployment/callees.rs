//! Checks the calls of a deploy against the actors that it imports but leaves as they are.
//!
//! A shard cannot tell an argument that is too new for its method from one that the method has ceased to need, so it
//! ignores both. Only the deploy knows that the caller is the newer one.

use std::collections::BTreeSet;

use cluster::ProgramId;
use compiler::CallSite;
use transport::Namespace;

use super::{Deployed, Deployment};

/// Returns the calls that the workers of a deploy can make, without those of its copies of the `kept` ones.
fn own_calls(caller: &Deployed, kept: &[(String, ProgramId)]) -> Vec<CallSite> {
    let program = &caller.program;
    let own = program
        .workers()
        .filter(|it| kept.iter().all(|(name, _)| *name != it.name));
    let reached: BTreeSet<u32> = own
        .flat_map(|it| program.possible_calls(&it.name))
        .collect();
    let mut sites = compiler::call_sites(program).methods;
    sites.retain(|site| reached.contains(&site.end));
    sites
}

impl Deployed {
    /// Returns whether the program contains a worker, and calls it by its name. Only a deployed name starts instances for
    /// such calls. A child needs none, because `spawn` starts it.
    pub(super) fn calls_copy_of(&self, name: &str) -> bool {
        let program = &self.program;
        if program.worker(name).is_none() {
            return false;
        }
        let sites = compiler::call_sites(program);
        if sites.children.iter().any(|(_, child)| child == name) {
            return false;
        }
        let exported = program.workers().filter(|it| it.exported);
        let reached: BTreeSet<u32> = exported
            .flat_map(|it| program.possible_calls(&it.name))
            .collect();
        let is_passed_on = sites.passed_on.iter().flatten().any(|it| it == name);
        let mut calls = sites.methods.iter().filter(|it| reached.contains(&it.end));
        calls.any(|call| call.worker.as_ref().map_or(is_passed_on, |it| it == name))
    }
}

impl Deployment {
    /// Describes the calls in a new program that would lose an argument, because their actor is among the `kept` workers.
    pub(super) async fn dropped_arguments(
        &self,
        namespace: &Namespace,
        caller: &Deployed,
        kept: &[(String, ProgramId)],
    ) -> BTreeSet<String> {
        let mut lines = BTreeSet::new();
        let mut sites = None;
        for (name, id) in kept {
            if let Some(imported) = caller.program.interface(name)
                && *id != caller.id()
                && let Some(program) = self.program_by(namespace, name, *id).await
                && let Some(deployed) = program.interface(name).filter(|it| *it != imported)
            {
                for site in sites.get_or_insert_with(|| own_calls(caller, kept)).iter() {
                    if site.worker.as_ref() == Some(name)
                        && let Some(written) =
                            site.method.as_ref().and_then(|it| imported.method(it))
                        && deployed.drops_argument(written, site.count.unwrap_or(written.count()))
                    {
                        lines.insert(format!(
                            "the deployed {name} {}, and would ignore an argument that {} passes; deploy both together",
                            deployed.mismatch(written),
                            caller.file
                        ));
                    }
                }
            }
        }
        lines
    }
}
