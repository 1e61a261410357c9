//! `Activate`: deploys worker names from installed programs, and undeploys others.
//!
//! Daemons start, and messages queued for a service of the same name go to the worker. An older activation never
//! overrides a newer one. Running instances keep their program, but the schedules of an undeployed actor are held.

use transport::Address;

use crate::address::DEFAULT_KEY;
use crate::codes;
use crate::entries::command::Activate;
use crate::entries::outcome::{Outcome, Rejection};
use crate::message::{Parcel, ProgramId};
use crate::record::NameRecord;
use crate::shard::{Job, ShardError, Workers};

pub(crate) fn apply(workers: &mut Workers, activate: &Activate) -> Result<Outcome, ShardError> {
    if let Some(rejection) = check(workers, activate)? {
        return Ok(Outcome::Rejected(rejection));
    }
    workers.routing.programs.evict_replaced();
    workers.routing.record_signatures(activate)?;
    let names = activate.names.iter();
    let assigned = names.map(|(name, program)| (name, Some(*program)));
    let removed = activate.removed.iter().map(|name| (name, None));
    for (name, program) in removed.chain(assigned) {
        let Ok(address) = Address::bare(activate.namespace.clone(), name.as_str()) else {
            continue;
        };
        if program.is_some() {
            workers.settle_schedule(&address)?;
        }
        let must_hold = program.is_none() && can_hold(workers, &address)?;
        let tick = workers.routing.programs.tick(&address);
        let record = NameRecord {
            program,
            version: activate.version,
            tick: None,
        };
        let renamed = workers.routing.programs.rename(
            &mut *workers.routing.records.store,
            &activate.namespace,
            name,
            record,
        );
        if !renamed {
            continue;
        }
        workers.routing.records.note_serving(&address, program);
        workers
            .routing
            .records
            .forget_migration(&address, program)?;
        workers.unschedule(tick);
        if let Some(program) = program {
            workers.schedule(&address)?;
            for alias in workers.routing.assign_aliases(&address)? {
                requeue(workers, &alias)?;
            }
            if workers.routing.set_held(&address, false) {
                workers.release_due_times(&address)?;
            }
            serve(workers, &address, program)?;
        } else {
            if must_hold {
                workers.routing.set_held(&address, true);
            }
            if workers.routing.records.semantics.has_live_values() {
                renew_sources(workers, &address);
            }
            if !workers.routing.records.semantics.keeps_paused_schedules() {
                workers.routing.records.resume_schedule(&address)?;
            }
            workers
                .routing
                .records
                .remove_missed(&address, &(0..=u64::MAX))?;
        }
    }
    workers.run_queue()?;
    Ok(Outcome::Done)
}

/// Checks that every name is valid, and that its program is installed and exports it.
fn check(workers: &mut Workers, activate: &Activate) -> Result<Option<Rejection>, ShardError> {
    for (name, id) in &activate.names {
        if let Err(error) = Address::bare(activate.namespace.clone(), name.as_str()) {
            return Ok(Some(Rejection::new(codes::BAD_ADDRESS, error.to_string())));
        }
        let Some(program) = workers.routing.program(*id)? else {
            return Ok(Some(Rejection::new(
                codes::UNKNOWN_PROGRAM,
                format!(
                    "the program {id} for {name} is not installed in this shard; install it first"
                ),
            )));
        };
        if !program.worker(name).is_some_and(|facts| facts.exported) {
            return Ok(Some(Rejection::new(
                codes::UNKNOWN_WORKER,
                format!("the program {id} exports no worker {name}"),
            )));
        }
    }
    Ok(None)
}

/// Returns whether a deployed worker is an actor, whose instances can have schedules to hold.
fn can_hold(workers: &mut Workers, name: &Address) -> Result<bool, ShardError> {
    if !workers.routing.records.semantics.holds_schedules() {
        return Ok(false);
    }
    let serving = workers.routing.serving(name)?;
    Ok(serving.is_some_and(|(_, program, facts)| {
        program.rules_of(name.name()).has_workflows() && !facts.workflow
    }))
}

/// Routes the messages again that have waited for a service of this name.
fn requeue(workers: &mut Workers, name: &Address) -> Result<(), ShardError> {
    let waiting = if workers.routing.records.uses_dispatchers() {
        workers.drain_requests(name)?
    } else {
        workers.service_drain(name)?
    };
    for message in waiting {
        workers.routing.push(Job::Parcel(Parcel::Message(message)));
    }
    Ok(())
}

/// Computes the subscribed values of a worker's instances again, in the program that now serves its name.
fn renew_sources(workers: &mut Workers, name: &Address) {
    for source in workers.sources.computed_of(name) {
        workers.routing.push(Job::Renew(source));
    }
}

fn serve(workers: &mut Workers, name: &Address, program: ProgramId) -> Result<(), ShardError> {
    requeue(workers, name)?;
    let facts = workers
        .routing
        .program(program)?
        .and_then(|program| program.worker(name.name()))
        .unwrap_or_default();
    if facts.reactive || workers.routing.records.semantics.has_live_values() {
        renew_sources(workers, name);
    }
    if !facts.daemon || facts.keyed {
        return Ok(());
    }
    let Ok(instance) = name.with_key(DEFAULT_KEY) else {
        return Ok(());
    };
    let here = workers.routing.records.is_home_of(&instance);
    if here && workers.is_running(&instance)? != Some(true) {
        workers.routing.start_root(instance, program);
    }
    Ok(())
}
