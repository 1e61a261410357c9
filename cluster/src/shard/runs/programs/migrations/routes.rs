//! Moves actors to the program that serves their name, whenever they are between two methods.
//!
//! A deploy stores the route before it activates the program, so both take effect in the same command. A sweep applies
//! the same rule to the actors that receive no message.

use std::collections::BTreeMap;

use transport::Address;

use super::Attempt;
use crate::codes;
use crate::engine::Migration;
use crate::entries::command::{Offer, Route};
use crate::entries::outcome::{Outcome, Rejection};
use crate::keys;
use crate::message::{Body, ProgramId, Spawn};
use crate::query;
use crate::record::InstanceStatus;
use crate::shard::turns::deliver::is_generated;
use crate::shard::{Routing, ShardError, Workers};

/// The reason for which a shard looks at an actor.
#[derive(Clone, Copy)]
pub(super) enum Occasion<'a> {
    /// A timer, the end of a method or a sweep. A busy actor stays as it is.
    Visit,
    /// This message, or else one from the mailbox. If its method would begin beside others, the actor may never be idle,
    /// so it moves with those if the code that they have run is unchanged.
    Message(Option<&'a Body>),
}

/// A route, with the plans that have been needed so far by the index of their hop.
pub(super) struct LoadedRoute {
    route: Route,
    migrations: BTreeMap<usize, Result<Box<dyn Migration>, String>>,
}

impl Routing {
    /// Returns whether a program defines a worker as an actor.
    pub(super) fn defines_actor(
        &mut self,
        id: ProgramId,
        worker: &str,
    ) -> Result<bool, ShardError> {
        Ok(self.program(id)?.is_some_and(|program| {
            let facts = program.worker(worker);
            program.rules().has_workflows() && facts.is_some_and(|it| it.class && !it.workflow)
        }))
    }

    /// Returns the program of a new run. An actor gets the deployed one, even if its message was routed before the deploy.
    pub(in crate::shard) fn program_for(&mut self, spawn: &Spawn) -> Result<ProgramId, ShardError> {
        if self.records.semantics.routes_actors()
            && !is_generated(&spawn.child)
            && let Some(deployed) = self.programs.active(&spawn.child)
            && deployed != spawn.program
            && self.defines_actor(spawn.program, &spawn.worker)?
            && self.defines_actor(deployed, &spawn.worker)?
        {
            return Ok(deployed);
        }
        Ok(spawn.program)
    }

    fn active_route(&self, name: &Address) -> Result<Option<Route>, ShardError> {
        match self.programs.active(name) {
            Some(deployed) => Ok(query::route(&*self.records.store, name, deployed)?),
            None => Ok(None),
        }
    }

    pub(super) fn load_route(&self, name: &Address) -> Result<Option<LoadedRoute>, ShardError> {
        Ok(self.active_route(name)?.map(|route| LoadedRoute {
            route,
            migrations: BTreeMap::new(),
        }))
    }
}

impl Workers {
    /// Stores a route. An actor has at most two: one to its deployed program, and the latest other one.
    pub(crate) fn offer(&mut self, offer: &Offer) -> Result<Outcome, ShardError> {
        let Offer { name, route, .. } = offer;
        if !self.routing.records.semantics.routes_actors() {
            let message = "routes need semantics version 7";
            return Ok(Outcome::Rejected(Rejection::new(codes::SEMANTICS, message)));
        }
        let deployed = self.routing.programs.active(name);
        let is_deployed = deployed == Some(route.to);
        if !is_deployed && !offer.precedes_activation {
            let message = format!("{name} was deployed again during the migration");
            return Ok(Outcome::Rejected(Rejection::new(
                codes::SUPERSEDED,
                message,
            )));
        }
        let key = keys::routes(name.namespace(), name.name());
        let store = &mut self.routing.records.store;
        let mut routes: Vec<Route> = match store.get(&key)? {
            Some(bytes) => keys::decode(&key, &bytes)?,
            None => Vec::new(),
        };
        let other = routes
            .iter()
            .rposition(|other| other.to != route.to && (is_deployed || Some(other.to) == deployed));
        let mut kept = Vec::from_iter(other.map(|at| routes.swap_remove(at)));
        kept.push(route.clone());
        store.put(&key, keys::encode_record(&kept));
        self.run_queue()?;
        Ok(Outcome::Done)
    }

    /// Moves an instance if it is an outdated actor and the occasion allows it.
    pub(super) fn follow_route(
        &mut self,
        address: &Address,
        occasion: Occasion<'_>,
    ) -> Result<(), ShardError> {
        if self.routing.records.semantics.routes_actors()
            && self.may_move(address, occasion)?
            && let Some(mut route) = self.routing.load_route(address)?
        {
            let used = self.take_hops(address, &mut route)?;
            self.routing.records.budget.spend(used.unwrap_or_default());
        }
        Ok(())
    }

    pub(super) fn may_move(
        &mut self,
        address: &Address,
        occasion: Occasion<'_>,
    ) -> Result<bool, ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(false);
        };
        let mut may_move = instance.record.status == InstanceStatus::Running
            && self.is_outdated_actor(&instance.record)?;
        if may_move {
            self.routing.load_run(&mut instance)?;
            let view = instance.view();
            may_move = match occasion {
                Occasion::Visit => !view.has_running_handler(),
                Occasion::Message(body) => {
                    !view.has_exclusive_handler()
                        || body.is_some_and(|body| view.handles_while_suspended(body))
                }
            };
        }
        self.cache.put(handle, instance);
        Ok(may_move)
    }

    /// Moves an actor as far as it can go. If it has arrived, returns the instructions used.
    pub(super) fn take_hops(
        &mut self,
        address: &Address,
        loaded: &mut LoadedRoute,
    ) -> Result<Option<u64>, ShardError> {
        let LoadedRoute { route, migrations } = loaded;
        let mut untried = Vec::from_iter(route.hops.iter().enumerate());
        let mut instructions = 0;
        let mut obstacle = None;
        while let Some((handle, instance)) = self.take(address)? {
            let record = &instance.record;
            let next = untried
                .iter()
                .position(|(_, hop)| hop.from == record.program);
            let Some(next) = next.filter(|_| record.status == InstanceStatus::Running) else {
                self.cache.put(handle, instance);
                break;
            };
            let (index, hop) = untried.remove(next);
            let program = self.routing.installed(hop.to)?;
            let migration = migrations.entry(index).or_insert_with(|| {
                program
                    .map_err(|cause| cause.message)
                    .and_then(|it| it.migration(&hop.plan))
            });
            let attempt = match migration {
                Ok(migration) => self.migrate_one(handle, instance, hop.to, &**migration, None)?,
                Err(reason) => {
                    self.cache.put(handle, instance);
                    Attempt::Blocked(reason.clone())
                }
            };
            match attempt {
                Attempt::Moved(used) if hop.to == route.to => return Ok(Some(instructions + used)),
                Attempt::Moved(used) => instructions += used,
                // The hop may succeed after the method, so the actor must not take another that skips a conversion.
                Attempt::InHandler => return Ok(None),
                Attempt::Blocked(reason) => obstacle = Some(reason),
            }
        }
        if let Some(reason) = obstacle {
            self.report_stranded(address, &reason)?;
        }
        Ok(None)
    }
}
