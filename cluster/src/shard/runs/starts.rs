//! Starts runs for spawns, client requests, messages, daemons and schedules.

use std::sync::Arc;

use transport::{Address, HopKind, MessageId, RunId, Stamp};

use crate::codes;
use crate::engine::Program;
use crate::entries::action::Action;
use crate::message::{Body, Parcel, ProgramId, Spawn};
use crate::record::{Failure, InstanceStatus, LabelsRecord, MessageFate};
use crate::shard::runs::new_records::{Carryover, StartedBy, facts_in, first_input};
use crate::shard::state::cache::{CacheHandle, Instance};
use crate::shard::state::queue::Job;
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{Records, Routing, ShardError, Workers};

struct PendingStart {
    spawn: Spawn,
    started_by: StartedBy,
    carryover: Option<Carryover>,
}

impl Routing {
    /// Queues the start of a daemon.
    pub(crate) fn start_root(&mut self, child: Address, program: ProgramId) {
        let spawn = self.root(child, program);
        self.push(Job::Parcel(Parcel::Spawn(spawn)));
    }

    /// Builds the start request for a daemon or scheduled run, which has no parent or client.
    pub(in crate::shard) fn root(&mut self, child: Address, program: ProgramId) -> Spawn {
        let worker = child.name().to_owned();
        Spawn {
            stamp: self.records.own_stamp(None),
            child,
            program,
            worker,
            config: Body::default(),
            outbox: None,
            watcher: None,
            hops: 0,
        }
    }

    /// Returns an installed program, or a failure if it is missing.
    pub(in crate::shard) fn installed(
        &mut self,
        id: ProgramId,
    ) -> Result<Result<Arc<dyn Program>, Failure>, ShardError> {
        let missing = || {
            let reason = format!("the program {id} is not installed in this shard");
            Failure::new(codes::UNKNOWN_PROGRAM, reason)
        };
        Ok(self.program(id)?.ok_or_else(missing))
    }
}

impl Workers {
    /// Starts a run requested by a parent, or by a client through the shard that owns the worker name.
    pub(crate) fn spawn(&mut self, spawn: Spawn) -> Result<(), ShardError> {
        if !self.routing.records.is_home_of(&spawn.child) {
            return self.routing.send(crate::message::Parcel::Spawn(spawn));
        }
        let (stamp, child) = (spawn.stamp.clone(), spawn.child.clone());
        match self.start_run(spawn, StartedBy::Start)? {
            Ok(()) => Ok(()),
            Err(cause) => {
                let message = crate::message::Message {
                    stamp,
                    from: None,
                    to: child,
                    program: None,
                    hops: 0,
                    body: crate::message::Body::default(),
                    intent: vm::Intent::Send,
                };
                self.routing.records.dead_letter(message, cause, None)
            }
        }
    }

    /// Starts a run and executes its first turn.
    pub(crate) fn start_run(
        &mut self,
        mut spawn: Spawn,
        started_by: StartedBy,
    ) -> Result<Result<(), Failure>, ShardError> {
        spawn.program = self.routing.program_for(&spawn)?;
        let program = match self.routing.installed(spawn.program)? {
            Ok(program) => program,
            Err(cause) => return Ok(Err(cause)),
        };
        let existing = self.take(&spawn.child)?;
        let is_running =
            |found: &(CacheHandle, Box<Instance>)| found.1.record.status == InstanceStatus::Running;
        if existing.as_ref().is_some_and(is_running) {
            self.put_back(existing);
            self.routing.records.note_start(&spawn);
            return Ok(Ok(()));
        }
        let facts = match facts_in(&*program, spawn.program, &spawn.worker) {
            Ok(facts) => facts,
            Err(cause) => {
                self.put_back(existing);
                return Ok(Err(cause));
            }
        };
        let carryover = match &existing {
            Some((_, last)) => self
                .routing
                .carryover_from(last, &mut spawn, &facts, started_by)?,
            None => None,
        };
        if let Some((_, last)) = existing
            .as_ref()
            .filter(|(_, last)| program.rules_of(&last.record.worker).never_guesses_keys())
        {
            self.routing
                .pass_on_renewals(&last.record, &mut spawn.config)?;
        }
        self.routing.records.separate_keys(&mut spawn, &facts)?;
        let workflow = facts.workflow.then(|| spawn.child.clone());
        let pending = PendingStart {
            spawn,
            started_by,
            carryover,
        };
        self.run_first_turn(pending, &program, existing)?;
        if let Some(workflow) = workflow {
            self.after_workflow_start(&workflow)?;
        }
        Ok(Ok(()))
    }

    pub(in crate::shard) fn put_back(&mut self, existing: Option<(CacheHandle, Box<Instance>)>) {
        if let Some((handle, instance)) = existing {
            self.cache.put(handle, instance);
        }
    }

    fn run_first_turn(
        &mut self,
        pending: PendingStart,
        program: &Arc<dyn Program>,
        existing: Option<(CacheHandle, Box<Instance>)>,
    ) -> Result<(), ShardError> {
        let PendingStart {
            spawn,
            started_by,
            mut carryover,
        } = pending;
        let (stamp, hops, child) = (spawn.stamp.clone(), spawn.hops, spawn.child.clone());
        let input = first_input(&spawn, carryover.as_mut());
        if let Some((_, last)) = &existing {
            let records = &mut self.routing.records;
            records.set_labels(&last.record, &LabelsRecord::default())?;
        }
        let (handle, mut instance) = self.new_run(spawn, program, existing)?;
        let facts = program.worker(&instance.record.worker).unwrap_or_default();
        self.start_idle_timer(&mut instance, &facts);
        let stamp = match started_by {
            StartedBy::Message => {
                self.routing
                    .records
                    .input_stamp(&instance.record, &stamp, HopKind::Turn)
            }
            StartedBy::Start | StartedBy::Restart => stamp,
            StartedBy::Call(call) => {
                self.routing
                    .records
                    .store_caller(instance.record.slot, call);
                stamp
            }
        };
        let trigger = TurnTrigger {
            hops,
            ..TurnTrigger::input(stamp, input)
        };
        self.turn(handle, instance, &trigger)?;
        match carryover {
            Some(carryover) => self.restore_carryover(&child, carryover),
            None => Ok(()),
        }
    }

    /// Creates the instance, or resets its record, with a run that has not started yet.
    fn new_run(
        &mut self,
        spawn: Spawn,
        program: &Arc<dyn Program>,
        existing: Option<(CacheHandle, Box<Instance>)>,
    ) -> Result<(CacheHandle, Box<Instance>), ShardError> {
        self.routing.records.meta.runs += 1;
        let run_number = self.routing.records.meta.runs;
        let run_id = RunId::derived(&self.routing.records.run_origin(run_number));
        let run = program.start(&spawn.worker, &spawn.child, run_id.0);
        let (handle, mut instance) = match existing {
            Some((handle, mut instance)) => {
                self.routing
                    .records
                    .renew(&mut instance.record, spawn, run_id, run_number)?;
                (handle, instance)
            }
            None => {
                self.routing.records.meta.slots += 1;
                let handle = self.cache.reserve(spawn.child.clone());
                (
                    handle,
                    Instance::new(self.routing.records.fresh(spawn, run_id, run_number)),
                )
            }
        };
        *instance.run = Some(run.expect("the program has the worker: its facts were read"));
        Ok((handle, instance))
    }
}

impl Records {
    /// Creates the id, cause and time for a message that the shard generates itself.
    pub(crate) fn own_stamp(&mut self, cause: Option<&Stamp>) -> Stamp {
        self.meta.generated += 1;
        let origin = self.run_origin(0).message(self.meta.generated, 0);
        let time = self.tick();
        match cause {
            Some(cause) => cause.caused(MessageId::derived(cause.root, &origin, time), time),
            None => {
                let stamp = Stamp::root(MessageId::own(&origin), time, None);
                if self.observed {
                    self.actions.push(Action::StoryStarted(stamp.clone()));
                }
                stamp
            }
        }
    }

    /// Records that a start request had no effect because the instance was already running.
    fn note_start(&mut self, spawn: &Spawn) {
        let fate = MessageFate::Started { step: None };
        self.note(&spawn.stamp, None, &spawn.child, fate);
    }
}
