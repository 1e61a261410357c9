//! Previews a migration by applying its plan to a copy of each running instance. Changes no state.

use std::collections::BTreeMap;

use bytes::Bytes;
use cluster::message::ProgramId;
use cluster::query::{self, InstanceView, QueryError};
use cluster::record::InstanceStatus;
use cluster::store::StateRead;
use serde::{Deserialize, Serialize};
use transport::Address;
use vm::migration::{AFTER_HANDLER, Blocker, Plan, migrate, waits_at};

use crate::gateway::Gateway;

/// The number of instances scanned per query.
const PAGE: usize = 256;
/// The number of example keys per group.
const EXAMPLES: usize = 3;

/// The target program of a migration and the plans that lead to it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct MigrationTarget {
    /// The new program.
    pub program: Bytes,
    /// The encoded plan for each old program.
    pub plans: Vec<(ProgramId, Bytes)>,
}

/// The preview for one page of a worker's instances.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PreviewPage {
    /// The number of running instances by program.
    pub programs: Vec<(ProgramId, u64)>,
    /// The predicted results for the instances that have a plan.
    pub previews: Vec<MigrationPreview>,
    /// The instances that cannot be migrated safely.
    pub blocked: Vec<Address>,
    /// Instances to restart: they have not begun because of a concurrency limit that the new program no longer has.
    pub unstarted: Vec<Address>,
    /// The cursor of the next page; `None` on the last page.
    pub next: Option<Address>,
}

/// A group of instances with the same wait location and predicted result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MigrationPreview {
    /// The program that the instances currently run.
    pub program: ProgramId,
    /// The line at which the instances wait, as `FILE:LINE`.
    pub at: String,
    /// The line at which the instances would resume, or the reason why they cannot be migrated.
    pub to: Result<String, Blocker>,
    /// The number of instances.
    pub instances: u64,
    /// The keys of a few of the instances.
    pub examples: Vec<String>,
    /// The states of the first instance in `examples` before and after the migration, if they change.
    pub states: Option<(String, String)>,
}

/// The resume location reported for runs that have not executed anything yet.
pub(crate) const BEGINNING: &str = "its beginning";

/// The length in bytes at which example states are truncated.
const STATES_BYTES: usize = 400;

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

impl MigrationPreview {
    /// Merges this group into the matching one in `all`, or appends it.
    pub(crate) fn add_to(self, all: &mut Vec<MigrationPreview>) {
        let same = |one: &&mut MigrationPreview| {
            (&one.program, &one.at, &one.to) == (&self.program, &self.at, &self.to)
        };
        let Some(known) = all.iter_mut().find(same) else {
            return all.push(self);
        };
        known.instances += self.instances;
        // `states` describes the first example, so put an instance whose states change at the front.
        let at = match known.states.is_none() && self.states.is_some() {
            true => {
                known.states = self.states;
                0
            }
            false => known.examples.len(),
        };
        known.examples.splice(at..at, self.examples);
        known.examples.truncate(EXAMPLES);
    }
}

impl Gateway {
    /// Previews the next page of a worker's running instances.
    pub(super) fn preview_page(
        &self,
        reader: &dyn StateRead,
        name: &Address,
        after: Option<&Address>,
        by: Option<&MigrationTarget>,
    ) -> Result<PreviewPage, QueryError> {
        let page = query::instances(reader, name.namespace(), Some(name), after, PAGE)?;
        let last = page.last().filter(|_| page.len() == PAGE);
        let next = last.map(|last| last.address.clone());
        let (mut programs, mut previews) = (BTreeMap::<ProgramId, u64>::new(), Vec::new());
        let (mut blocked, mut unstarted) = (Vec::new(), Vec::new());
        let running = page
            .iter()
            .filter(|one| one.status == InstanceStatus::Running);
        for view in running {
            *programs.entry(view.program).or_default() += 1;
            if let Some(by) = by
                && let Some(one) = self.preview_instance(reader, view, by)?
            {
                match &one.to {
                    Err(_) => blocked.push(view.address.clone()),
                    Ok(to) if to == BEGINNING => unstarted.push(view.address.clone()),
                    Ok(_) => {}
                }
                one.add_to(&mut previews);
            }
        }
        Ok(PreviewPage {
            programs: programs.into_iter().collect(),
            previews,
            blocked,
            unstarted,
            next,
        })
    }

    /// Previews one instance; `None` if its program has no plan.
    fn preview_instance(
        &self,
        reader: &dyn StateRead,
        view: &InstanceView,
        by: &MigrationTarget,
    ) -> Result<Option<MigrationPreview>, QueryError> {
        let Some((_, plan)) = by.plans.iter().find(|(from, _)| *from == view.program) else {
            return Ok(None);
        };
        let decode = || query::decoded_program(reader, view.program);
        let old = self.programs.get(view.program, decode)?;
        let (Some(old), Some(snapshot)) = (old, &view.snapshot) else {
            return Ok(None);
        };
        let unreadable = |reason: String| QueryError::Corrupt {
            key: view.address.to_string().into_bytes(),
            reason,
        };
        let plan = Plan::decode(plan).map_err(|error| unreadable(error.to_string()))?;
        let new = self.programs.get(ProgramId(plan.to().0), || {
            let program = cluster::engine::script::decode(&by.program).map_err(&unreadable)?;
            Ok::<_, QueryError>(Some((program, by.program.len())))
        })?;
        let Some(new) = new else { return Ok(None) };
        let worker = cluster::engine::script::run(&old, snapshot).map_err(&unreadable)?;
        let context = vm::TurnContext {
            now_ms: view.started_ms,
            seed: [0; 16],
            limits: &self.limits,
            input: Some([0; 16]),
            cause: None,
            semantics: vm::semantics::LATEST,
        };
        let mut moved = migrate((&old, &new), &plan, &worker, None, &context);
        let to = ProgramId(plan.to().0);
        if moved.is_err()
            && let Some(frame) = query::unconverted(reader, &view.address, to)?
        {
            let before = cluster::engine::script::run(&new, &frame.snapshot);
            let before = before.map_err(&unreadable)?;
            moved = migrate((&old, &new), &plan, &worker, Some(&before), &context);
        }
        let states = moved.as_ref().ok().and_then(|moved| {
            let states = (worker.open_states(), moved.worker.open_states());
            let mut after = format_states(&states.1);
            if !moved.reset.is_empty() {
                after = format!("{after} (initialised again: {})", moved.reset.join("; "));
            }
            let has_changed = states.0 != states.1 || !moved.reset.is_empty();
            has_changed.then(|| (format_states(&states.0), after))
        });
        Ok(Some(MigrationPreview {
            program: view.program,
            at: waits_at(&old, &worker),
            to: match moved {
                // The run has not begun, because it waits under a concurrency limit that the new program no longer has.
                Err(Blocker::NoMatch) if worker.waits_for_slot(&old) => Ok(BEGINNING.to_owned()),
                Err(Blocker::Handler(_)) => Ok(AFTER_HANDLER.to_owned()),
                moved => moved.map(|moved| waits_at(&new, &moved.worker)),
            },
            instances: 1,
            examples: vec![view.address.key().unwrap_or_default().to_owned()],
            states,
        }))
    }
}
