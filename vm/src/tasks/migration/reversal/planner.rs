//! Adds a `Reversal` to the plan of a move to earlier code.

use super::super::bodies::Renames;
use super::super::matching::{converts_from, unknown_version};
use super::super::plan::{Revert, TaskPlan};
use super::super::script::Script;
use super::super::{classes, states};
use super::lineage::{Lineage, migrate_text, version};
use super::revert;
use crate::program::Program;
use crate::protocol::migration::Blocker;
use js::data::value::HeapId;
use js::image::layout::symbol;

/// Completes a plan that has its frames, states and conversion. Returns `renames` with those that the move reverses.
/// `old` must apply no renames, and `via` has the programs that were deployed between the two.
pub(in super::super) fn plan(
    plan: &mut TaskPlan,
    old: &Script<'_>,
    via: &[&Program],
    new: &Script<'_>,
    renames: &Renames,
) -> Renames {
    let revert = revert_function(old, version(new.worker)).map(|function| Revert {
        function,
        version: version(new.worker),
        fields: classes::worker_fields(old),
    });
    let states = states::reverts(old, &plan.states);
    let is_checked = !plan.accepted.shape && new.unit.program.rules().has_workflows();
    if is_checked {
        plan.refusal = version_refusal(plan, old, via, new);
    }
    // `revert` also applies if a commit takes back a conversion and changes something else.
    if !plan.accepted.back && revert.is_none() && states.is_empty() {
        return renames.clone();
    }
    let mut path = vec![(old.unit.program, old.worker)];
    for &program in via {
        path.extend(
            program
                .worker(&new.worker.name)
                .map(|worker| (program, worker)),
        );
    }
    path.push((new.unit.program, new.worker));
    if revert.is_some() {
        plan.conversion = None;
        plan.refusal = None;
    } else if is_checked && plan.refusal.is_none() {
        let lowest = path.iter().map(|(_, worker)| version(worker)).min();
        plan.refusal = reuse_refusal(old, new, lowest.unwrap_or(1));
    }
    let mut lineage = Lineage::of(&path);
    if plan.conversion.is_some() {
        // `migrate` may convert any field that its program mentions.
        let keys = &new.unit.code.keys;
        let text = migrate_text(new.unit, new.worker).unwrap_or_default();
        lineage
            .added
            .retain(|name| !text.contains(name.as_str()) && !keys.iter().any(|key| *key == **name));
    }
    let reversal = plan.reversal.get_or_insert_default();
    reversal.revert = revert;
    reversal.states = states;
    reversal.added = lineage.added;
    lineage.renames.extend(renames.clone());
    lineage.renames
}

/// Returns why the fields cannot reach the new version without `revert`.
fn version_refusal(
    plan: &TaskPlan,
    old: &Script<'_>,
    via: &[&Program],
    new: &Script<'_>,
) -> Option<Blocker> {
    let was = version(old.worker);
    let is = version(new.worker);
    let is_handled = plan.conversion.map_or(was <= is, |(migrate, _)| {
        new.unit
            .function_of(migrate)
            .is_none_or(|it| converts_from(new.unit, it, was, is))
    });
    if is_handled {
        return None;
    }
    if was < is {
        // Versions need not be consecutive, so only one that was deployed counts as skipped.
        let mut workers = via.iter().filter_map(|it| it.worker(&new.worker.name));
        let skips_one = workers.any(|it| (was + 1..is).contains(&version(it)));
        return skips_one.then(|| unknown_version("the instance", was, is));
    }
    let alternative = if revert_function(old, was - 1).is_some() {
        " (you can also roll back one version at a time, if each has `revert`)"
    } else if old.unit.roots(old.worker).1.is_none() {
        " (if the earlier code can read them, you can also migrate with --accept shape)"
    } else {
        ""
    };
    let problem = format!(
        "its fields have version {was}, and its code has no `revert` to version {is}{alternative}"
    );
    Some(revert::refusal(&problem, was))
}

/// Refuses a version that has two meanings. `lowest` is the lowest version between the two programs.
fn reuse_refusal(old: &Script<'_>, new: &Script<'_>, lowest: u32) -> Option<Blocker> {
    let was = version(old.worker);
    let is = version(new.worker);
    let is_reused = is == was
        && lowest < is
        && migrate_text(old.unit, old.worker) != migrate_text(new.unit, new.worker);
    is_reused.then(|| {
        Blocker::Failed(format!(
            "the two programs convert the fields to version {is} in different ways; roll back to a release with \
             version {lowest} first"
        ))
    })
}

/// Returns the function that converts the fields to the version `to`. `Definition` in `workers.ts` describes its place.
fn revert_function(script: &Script<'_>, to: u32) -> Option<HeapId> {
    let unit = script.unit;
    let class = unit.node(unit.roots(script.worker).0?)?;
    class.properties.iter().find_map(|entry| {
        let description = unit
            .node(entry.key.reference()?)?
            .slot(symbol::DESCRIPTION)
            .as_text()?;
        let definition = unit.node(entry.value.as_node()?)?;
        let revert = unit.node(
            definition
                .properties
                .get(&"revert".into())?
                .value
                .as_node()?,
        )?;
        let oldest = revert.properties.get(&"oldest".into())?.value.as_number()?;
        let function = revert.properties.get(&"convert".into())?.value.as_node()?;
        (*description == *"definition" && (oldest as u32..version(script.worker)).contains(&to))
            .then_some(function)
    })
}
