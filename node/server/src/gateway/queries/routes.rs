//! Queries about how actors and loops follow deploys. They require semantics version 7.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use cluster::command::Route;
use cluster::engine::script;
use cluster::message::ProgramId;
use cluster::query::{self, InstanceView, MigrationCheck, QueryError};
use cluster::record::InstanceStatus;
use cluster::store::StateRead;
use serde::{Deserialize, Serialize};
use transport::Address;
use vm::migration::{AFTER_HANDLER, AFTER_OVERLAP, Blocker, Checked, Checker, Plan, Verdict};
use vm::{Program, Worker};

use super::migration_check::{CheckedInstance, CheckedPage, PAGE, PAGE_INSTRUCTIONS, unreadable};
use crate::gateway::Gateway;

/// Queries the route to the program that serves a name, if one does. It has no hops if none is stored.
#[derive(Debug, Serialize, Deserialize)]
pub struct ActiveRoute(pub Address);

query!(ActiveRoute -> Option<Route>, tags(174, 174), |this, _, reader| {
    let Some(to) = query::active_program(reader, this.0.namespace(), this.0.name())? else {
        return Ok(None);
    };
    let hops = query::route(reader, &this.0, to)?.map(|route| route.hops).unwrap_or_default();
    Ok(Some(Route { to, hops }))
});

/// Queries the names of the values that a rollback has set aside, in the first page of a worker's instances.
#[derive(Debug, Serialize, Deserialize)]
pub struct SetAsideNames(pub Address);

query!(SetAsideNames -> BTreeSet<String>, tags(177, 177), long, |this, gateway, reader| {
    let mut names = BTreeSet::new();
    let views = query::instances(reader, this.0.namespace(), Some(&this.0), None, PAGE)?;
    for view in views.iter().filter(|it| it.status == InstanceStatus::Running) {
        let decode = || query::decoded_program(reader, view.program);
        if let Some(program) = gateway.programs.get(view.program, decode)?
            && let Some(worker) = query::run(&program, view)?
        {
            names.extend(worker.set_aside_names());
        }
    }
    Ok(names)
});

/// Searches the first page of a worker's instances for the runs whose input has one property and lacks another.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OutdatedInput {
    /// The worker.
    pub name: Address,
    /// The program of the runs.
    pub program: ProgramId,
    /// The properties of which the input has one.
    pub present: BTreeSet<String>,
    /// The property that it lacks.
    pub absent: String,
}

/// The result of [`OutdatedInput`].
#[derive(Debug, Serialize, Deserialize)]
pub enum InputSearch {
    /// Some runs have such an input.
    Found {
        /// The key of one of them.
        key: String,
        /// Their number.
        count: u64,
    },
    /// No run has.
    Absent,
    /// The page has none, but further instances may exist.
    Incomplete,
}

impl InputSearch {
    /// Combines the results for two sets of runs.
    #[must_use]
    pub fn merge(self, other: Self) -> Self {
        match (self, other) {
            (Self::Found { key, count }, Self::Found { count: more, .. }) => Self::Found {
                key,
                count: count + more,
            },
            (found @ Self::Found { .. }, _) | (_, found @ Self::Found { .. }) => found,
            (Self::Absent, Self::Absent) => Self::Absent,
            _ => Self::Incomplete,
        }
    }
}

query!(OutdatedInput -> InputSearch, tags(178, 178), long, |this, gateway, reader| {
    let views = query::instances(reader, this.name.namespace(), Some(&this.name), None, PAGE)?;
    let runs = views.iter().filter(|it| it.status == InstanceStatus::Running && it.program == this.program);
    let mut result = if views.len() < PAGE { InputSearch::Absent } else { InputSearch::Incomplete };
    for view in runs {
        let decode = || query::decoded_program(reader, view.program);
        if let Some(program) = gateway.programs.get(view.program, decode)?
            && let Some(worker) = query::run(&program, view)?
            && worker.config().property(&this.absent).is_none()
            && this.present.iter().any(|it| worker.config().property(it).is_some())
        {
            let key = view.address.key().unwrap_or_default().to_owned();
            result = result.merge(InputSearch::Found { key, count: 1 });
        }
    }
    Ok(result)
});

/// Predicts for a page of actors where a route takes them once they are idle. It replays no running method.
#[derive(Debug, Serialize, Deserialize)]
pub struct CheckRoute {
    /// The actor.
    pub name: Address,
    /// The last instance of the previous page.
    pub after: Option<Address>,
    /// The size of the page.
    pub limit: usize,
    /// The route.
    pub route: Route,
    /// The program to which it leads, which need not be installed.
    pub program: Bytes,
}

query!(CheckRoute -> CheckedPage, tags(175, 175), long, |this, gateway, reader| {
    this.check_page(gateway, reader)
});

struct DecodedHop {
    old: Arc<Program>,
    new: Arc<Program>,
    plan: Plan,
}

impl CheckRoute {
    fn check_page(
        &self,
        gateway: &Gateway,
        reader: &dyn StateRead,
    ) -> Result<CheckedPage, QueryError> {
        let name = &self.name;
        let views = query::instances(
            reader,
            name.namespace(),
            Some(name),
            self.after.as_ref(),
            self.limit,
        )?;
        let decode = || script::decode(&self.program).map(|it| Some((it, self.program.len())));
        let programs = |id: ProgramId| {
            if id == self.route.to {
                gateway.programs.get(id, decode).map_err(unreadable)
            } else {
                gateway
                    .programs
                    .get(id, || query::decoded_program(reader, id))
            }
        };
        let mut hops = Vec::new();
        for hop in &self.route.hops {
            let plan = Plan::decode(&hop.plan).map_err(|error| unreadable(error.to_string()))?;
            let both = programs(hop.from)?.zip(programs(hop.to)?);
            hops.extend(both.map(|(old, new)| DecodedHop { old, new, plan }));
        }
        let new = programs(self.route.to)?
            .ok_or_else(|| unreadable("the program is missing".to_owned()))?;
        let limits = vm::Limits {
            time_zones: query::time_zones(reader)?,
            ..query::limits(reader)?.turn
        };
        let check = MigrationCheck {
            reader,
            programs: &programs,
            new: &new,
            now_ms: gateway.groups.wall_ms(),
            limits: &limits,
            is_busy: false,
        };
        let mut page = CheckedPage::default();
        let mut instructions = 0;
        for view in &views {
            if instructions > PAGE_INSTRUCTIONS {
                return Ok(page);
            }
            page.next = Some(view.address.clone());
            if view.status == InstanceStatus::Running
                && let Some(first) = hops.iter().find(|hop| hop.old.hash().0 == view.program.0)
                && let Some(worker) = query::run(&first.old, view)?
            {
                let checked = take_hops(&check, &hops, view, &worker)?;
                instructions += checked.instructions;
                let mut instance =
                    CheckedInstance::new(view, [&*first.old, &*new], &worker, checked);
                instance.run.verdict = Bytes::new();
                if instance.to.is_ok() && worker.has_running_handler() {
                    instance.to = Ok(busy_outcome(&check, &hops, view, &worker)?.to_owned());
                }
                page.instances.push(instance);
            }
        }
        if views.len() < self.limit {
            page.next = None;
        }
        Ok(page)
    }
}

/// Returns when a busy actor moves. Its next method does not wait for `concurrent` ones, so it must move with those.
fn busy_outcome(
    check: &MigrationCheck<'_>,
    hops: &[DecodedHop],
    view: &InstanceView,
    worker: &Worker,
) -> Result<&'static str, QueryError> {
    if !worker.has_concurrent_handler() {
        return Ok(AFTER_HANDLER);
    }
    let mut worker = worker.clone();
    let mut program = view.program;
    let mut untried = Vec::from_iter(hops);
    while let Some(next) = untried.iter().position(|hop| hop.old.hash().0 == program.0) {
        let hop = untried.remove(next);
        let of_hop = MigrationCheck {
            new: &hop.new,
            is_busy: true,
            ..*check
        };
        let mut checker = Checker::new((&*hop.old, &*hop.new), &hop.plan);
        let Ok((moved, Verdict::Planned)) = of_hop.check(&mut checker, view, &worker)?.outcome
        else {
            break;
        };
        if hop.new.hash() == check.new.hash() {
            return Ok(AFTER_HANDLER);
        }
        worker = moved.worker;
        program = ProgramId(hop.new.hash().0);
    }
    Ok(AFTER_OVERLAP)
}

/// Moves a copy of an actor in the order in which its shard tries the hops.
fn take_hops(
    check: &MigrationCheck<'_>,
    hops: &[DecodedHop],
    view: &InstanceView,
    worker: &Worker,
) -> Result<Checked, QueryError> {
    let is_busy = worker.has_running_handler();
    let mut worker = if is_busy {
        worker.without_handlers()
    } else {
        worker.clone()
    };
    let mut program = view.program;
    let mut untried = Vec::from_iter(hops);
    let mut all = Checked {
        outcome: Err(Blocker::NoMatch),
        differences: Vec::new(),
        instructions: 0,
    };
    while let Some(next) = untried.iter().position(|hop| hop.old.hash().0 == program.0) {
        let hop = untried.remove(next);
        let of_hop = MigrationCheck {
            new: &hop.new,
            is_busy: is_busy || program != view.program,
            ..*check
        };
        let mut checker = Checker::new((&*hop.old, &*hop.new), &hop.plan);
        let checked = of_hop.check(&mut checker, view, &worker)?;
        all.instructions += checked.instructions;
        all.differences.extend(checked.differences);
        match checked.outcome {
            Ok((moved, _)) if hop.new.hash() != check.new.hash() => {
                worker = moved.worker;
                program = ProgramId(hop.new.hash().0);
            }
            Ok(arrived) => {
                all.instructions += arrived.0.used.instructions;
                all.outcome = Ok(arrived);
                break;
            }
            Err(blocker) => all.outcome = Err(blocker),
        }
    }
    Ok(all)
}
