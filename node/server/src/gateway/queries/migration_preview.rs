//! Counts a worker's running instances, and groups the results of their migration checks. Changes no state.

use std::collections::BTreeMap;

use cluster::message::ProgramId;
use cluster::query::{self, QueryError};
use cluster::record::InstanceStatus;
use cluster::store::StateRead;
use serde::{Deserialize, Serialize};
use transport::Address;
use vm::migration::{AFTER_HANDLER, Blocker, Difference};

use super::migration_check::{BEGINNING, CheckedInstance, MigrationTarget, PAGE};
use crate::gateway::Gateway;

/// The number of example keys per group.
const EXAMPLES: usize = 3;
/// The number of groups beyond which instances are grouped only by their line and by the flags that they need.
const GROUPS_MAX: usize = 100;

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
    /// How the new code differs from the past of that instance. Only `CheckMigration` reports this.
    #[serde(skip)]
    pub differences: Vec<Difference>,
    /// Why a replay could not move the running handler of such an instance. Only `CheckMigration` reports this.
    #[serde(skip)]
    pub handler_obstacle: Option<String>,
}

impl From<CheckedInstance> for MigrationPreview {
    fn from(mut one: CheckedInstance) -> MigrationPreview {
        let mut handler_obstacle = None;
        if let Err(Blocker::Handler(reason)) = &one.to {
            handler_obstacle = Some(reason.clone());
            (one.to, one.differences) = (Ok(AFTER_HANDLER.to_owned()), Vec::new());
        }
        MigrationPreview {
            program: one.run.program,
            at: one.at,
            to: one.to,
            instances: 1,
            examples: vec![one.run.address.key().unwrap_or_default().to_owned()],
            states: one.states,
            differences: one.differences,
            handler_obstacle,
        }
    }
}

impl MigrationPreview {
    fn kinds(&self) -> impl Iterator<Item = (vm::migration::DifferenceKind, &str)> {
        self.differences
            .iter()
            .map(|one| (one.kind, one.subject.as_str()))
    }

    fn flags(&self) -> (Option<Option<&str>>, bool) {
        (
            self.to.as_ref().err().map(Blocker::accept_value),
            self.differences.is_empty(),
        )
    }

    /// Merges this group into the matching one in `all`, or appends it.
    pub(crate) fn add_to(self, all: &mut Vec<MigrationPreview>) {
        let is_full = all.len() >= GROUPS_MAX;
        let same = |one: &&mut MigrationPreview| {
            (&one.program, &one.at) == (&self.program, &self.at)
                && ((one.to == self.to && one.kinds().eq(self.kinds()))
                    || (is_full && one.flags() == self.flags()))
        };
        let Some(known) = all.iter_mut().find(same) else {
            return all.push(self);
        };
        known.instances += self.instances;
        // `states` describes the first example, so put an instance whose states change at the front.
        let at = if known.states.is_none() && self.states.is_some() {
            (known.states, known.differences) = (self.states, self.differences);
            0
        } else {
            known.examples.len()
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
        let (instances, count) = match by {
            Some(by) => self.check_instances(reader, &page, by, false)?,
            None => (Vec::new(), page.len()),
        };
        let mut programs = BTreeMap::<ProgramId, u64>::new();
        for view in page[..count]
            .iter()
            .filter(|view| view.status == InstanceStatus::Running)
        {
            *programs.entry(view.program).or_default() += 1;
        }
        let last = page[..count]
            .last()
            .filter(|_| count < page.len() || count == PAGE);
        let mut preview = PreviewPage {
            programs: programs.into_iter().collect(),
            next: last.map(|last| last.address.clone()),
            ..PreviewPage::default()
        };
        instances.into_iter().for_each(|one| preview.add(one));
        Ok(preview)
    }
}

impl PreviewPage {
    pub(crate) fn add(&mut self, one: CheckedInstance) {
        let (address, preview) = (one.run.address.clone(), MigrationPreview::from(one));
        match &preview.to {
            Err(_) => self.blocked.push(address),
            Ok(to) if to == BEGINNING => self.unstarted.push(address),
            Ok(_) => {}
        }
        preview.add_to(&mut self.previews);
    }
}
