//! Decides for a page of running instances whether and how each migrates. Changes no state.

use std::sync::Arc;

use bytes::Bytes;
use cluster::command::CheckedRun;
use cluster::engine::script;
use cluster::message::ProgramId;
use cluster::query::{self, InstanceView, MigrationCheck, QueryError};
use cluster::record::InstanceStatus;
use cluster::store::StateRead;
use serde::{Deserialize, Serialize};
use transport::Address;
use vm::Program;
use vm::migration::{Blocker, Checked, Checker, Difference, Migrated, Plan, waits_at};

use crate::gateway::Gateway;

/// The number of instances scanned per query.
pub(crate) const PAGE: usize = 256;
/// The work and the size of verdicts after which a query checks no further instance.
pub(super) const PAGE_INSTRUCTIONS: u64 = 20_000_000;
const PAGE_BYTES: usize = 2 << 20;

/// The resume location reported for runs that have not executed anything yet.
pub(crate) const BEGINNING: &str = "its beginning";

/// The length in bytes at which example states are truncated.
const STATES_BYTES: usize = 400;

/// The target program of a migration and the plans that lead to it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MigrationTarget {
    /// The new program.
    pub program: Bytes,
    /// The encoded plan for each old program.
    pub plans: Vec<(ProgramId, Bytes)>,
}

/// Checks one page of a worker's running instances. Requires semantics version 5.
#[derive(Debug, Serialize, Deserialize)]
pub struct CheckMigration {
    /// The worker.
    pub name: Address,
    /// The last instance of the previous page.
    pub after: Option<Address>,
    /// The only instance to check, instead of a page.
    pub only: Option<Address>,
    /// The migration.
    pub by: MigrationTarget,
    /// See [`MigrationCheck::is_busy`].
    pub is_busy: bool,
}

/// The result of checking one instance.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CheckedInstance {
    /// The run, with its verdict unless that is empty.
    pub run: CheckedRun,
    /// The line at which it waits, as `FILE:LINE`.
    pub at: String,
    /// The line at which it would resume, or the reason why it cannot migrate now.
    pub to: Result<String, Blocker>,
    /// How the new code differs from its past.
    pub differences: Vec<Difference>,
    /// Its states before and after the migration, if they change.
    pub states: Option<(String, String)>,
}

impl CheckedInstance {
    pub(super) fn new(
        view: &InstanceView,
        [old, new]: [&Program; 2],
        worker: &vm::Worker,
        checked: Checked,
    ) -> CheckedInstance {
        let migrated = checked.outcome.as_ref().ok();
        let verdict = migrated.map(|(_, verdict)| verdict.encode());
        CheckedInstance {
            run: CheckedRun {
                address: view.address.clone(),
                run: view.run,
                program: view.program,
                verdict: verdict.unwrap_or_default().into(),
            },
            at: waits_at(old, worker),
            states: migrated.and_then(|(moved, _)| changed_states(worker, moved)),
            to: match checked.outcome {
                // The run waits under a concurrency limit that the new program no longer has.
                Err(Blocker::NoMatch) if worker.waits_for_slot(old) => Ok(BEGINNING.to_owned()),
                outcome => outcome.map(|(moved, _)| waits_at(new, &moved.worker)),
            },
            differences: checked.differences,
        }
    }
}

/// The response to [`CheckMigration`].
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct CheckedPage {
    /// The instances that have a plan.
    pub instances: Vec<CheckedInstance>,
    /// The cursor of the next page; `None` on the last page.
    pub next: Option<Address>,
}

query!(CheckMigration -> CheckedPage, tags(160, 160), long, |this, gateway, reader| {
    let views = match &this.only {
        Some(address) => Vec::from_iter(query::instance(reader, address)?),
        None => query::instances(
            reader,
            this.name.namespace(),
            Some(&this.name),
            this.after.as_ref(),
            PAGE,
        )?,
    };
    let (instances, count) = gateway.check_instances(reader, &views, &this.by, this.is_busy)?;
    let last = views[..count]
        .last()
        .filter(|_| count < views.len() || count == PAGE);
    Ok(CheckedPage {
        instances,
        next: last.map(|last| last.address.clone()),
    })
});

pub(super) fn unreadable(reason: String) -> QueryError {
    QueryError::Corrupt {
        key: b"migration".to_vec(),
        reason,
    }
}

impl Gateway {
    /// Checks the first of `views` within the budget of a query. Also returns how many that were.
    pub(super) fn check_instances(
        &self,
        reader: &dyn StateRead,
        views: &[InstanceView],
        by: &MigrationTarget,
        is_busy: bool,
    ) -> Result<(Vec<CheckedInstance>, usize), QueryError> {
        let programs = |id| self.programs.get(id, || query::decoded_program(reader, id));
        let mut paths: Vec<(Arc<Program>, Plan)> = Vec::new();
        for (from, plan) in by
            .plans
            .iter()
            .filter(|(from, _)| views.iter().any(|view| view.program == *from))
        {
            let plan = Plan::decode(plan).map_err(|error| unreadable(error.to_string()))?;
            paths.extend(programs(*from)?.map(|old| (old, plan)));
        }
        let decode =
            || script::decode(&by.program).map(|program| Some((program, by.program.len())));
        let new = paths
            .first()
            .map(|(_, plan)| self.programs.get(ProgramId(plan.to().0), decode));
        let Some(new) = new.transpose().map_err(unreadable)?.flatten() else {
            return Ok((Vec::new(), views.len()));
        };
        let mut checkers: Vec<_> = paths
            .iter()
            .map(|(old, plan)| (old, Checker::new((old, &new), plan)))
            .collect();
        let limits = &vm::Limits {
            time_zones: query::time_zones(reader)?,
            ..query::limits(reader)?.turn
        };
        let check = MigrationCheck {
            reader,
            programs: &programs,
            new: &new,
            now_ms: self.groups.wall_ms(),
            limits,
            is_busy,
        };
        let (mut instances, mut instructions, mut bytes) = (Vec::new(), 0, 0);
        for (count, view) in views
            .iter()
            .enumerate()
            .filter(|(_, view)| view.status == InstanceStatus::Running)
        {
            if instructions > PAGE_INSTRUCTIONS || bytes > PAGE_BYTES {
                return Ok((instances, count));
            }
            let Some((old, checker)) = checkers
                .iter_mut()
                .find(|(old, _)| old.hash().0 == view.program.0)
            else {
                continue;
            };
            let Some(worker) = query::run(old, view)? else {
                continue;
            };
            let checked = check.check(checker, view, &worker)?;
            instructions += checked.instructions;
            let instance = CheckedInstance::new(view, [old, &new], &worker, checked);
            bytes += instance.run.verdict.len();
            instances.push(instance);
        }
        Ok((instances, views.len()))
    }
}

fn changed_states(worker: &vm::Worker, moved: &Migrated) -> Option<(String, String)> {
    let (before, after) = (worker.open_states(), moved.worker.open_states());
    (before != after || !moved.reset.is_empty()).then(|| {
        let mut after = format_states(&after);
        if !moved.reset.is_empty() {
            after = format!("{after} (initialised again: {})", moved.reset.join("; "));
        }
        (format_states(&before), after)
    })
}

/// Formats states as space-separated JSON.
fn format_states(states: &[vm::Data]) -> String {
    let states: Vec<String> = states.iter().map(vm::Data::to_json).collect();
    let mut text = states.join(" ");
    if text.len() > STATES_BYTES {
        text.truncate(text.floor_char_boundary(STATES_BYTES));
        text.push('…');
    }
    text
}
