//! Starts runs for spawns, client requests, messages, daemons and schedules.

use std::sync::Arc;

use transport::{Address, HopKind, MessageId, RunId, Stamp};

use crate::codes;
use crate::engine::Program;
use crate::entries::action::Action;
use crate::message::{Body, Parcel, ProgramId, Spawn};
use crate::record::{Failure, InstanceStatus, LabelsRecord, MessageFate};
use crate::shard::runs::new_records::{Left, StartedBy, facts_in, first_input};
use crate::shard::state::hot::{Instance, Place};
use crate::shard::state::queue::Job;
use crate::shard::turns::turn::Given;
use crate::shard::{Outbox, Records, ShardError, Workers};

struct Beginning {
    spawn: Spawn,
    started_by: StartedBy,
    left: Option<Left>,
}

impl Outbox {
    /// Queues the start of a daemon or a scheduled run.
    pub(crate) fn start_root(&mut self, child: Address, program: ProgramId) {
        let spawn = self.root(child, program);
        self.push(Job::Parcel(Parcel::Spawn(spawn)));
    }

    /// Builds the spawn for a run that the shard starts on its own.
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
    pub(in crate::shard) fn held(
        &mut self,
        id: ProgramId,
    ) -> Result<Result<Arc<dyn Program>, Failure>, ShardError> {
        let lacks = || {
            let what = format!("the program {id} is not installed in this shard");
            Failure::new(codes::UNKNOWN_PROGRAM, what)
        };
        Ok(self
            .programs
            .get(&*self.records.store, id)?
            .ok_or_else(lacks))
    }
}

impl Workers {
    /// Handles a spawn from a parent, or a start that a home shard forwarded.
    pub(crate) fn spawn(&mut self, spawn: Spawn) -> Result<(), ShardError> {
        if !self.outbox.records.is_home_of(&spawn.child) {
            return self.outbox.send(crate::message::Parcel::Spawn(spawn));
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
                    intent: vm::Intent::Tell,
                };
                self.outbox.records.dead_letter(message, cause, None)
            }
        }
    }

    /// Starts a run and executes its first turn.
    pub(crate) fn start_run(
        &mut self,
        mut spawn: Spawn,
        started_by: StartedBy,
    ) -> Result<Result<(), Failure>, ShardError> {
        let program = match self.outbox.held(spawn.program)? {
            Ok(program) => program,
            Err(cause) => return Ok(Err(cause)),
        };
        let existing = self.take(&spawn.child)?;
        let is_running =
            |found: &(Place, Box<Instance>)| found.1.record.status == InstanceStatus::Running;
        if existing.as_ref().is_some_and(is_running) {
            self.put_back(existing);
            self.outbox.records.note_start(&spawn);
            return Ok(Ok(()));
        }
        let facts = match facts_in(&*program, spawn.program, &spawn.worker) {
            Ok(facts) => facts,
            Err(cause) => {
                self.put_back(existing);
                return Ok(Err(cause));
            }
        };
        let left = match &existing {
            Some((_, last)) => self.outbox.left_by(last, &mut spawn, &facts, started_by)?,
            None => None,
        };
        let beginning = Beginning {
            spawn,
            started_by,
            left,
        };
        self.begin(beginning, &program, existing)?;
        Ok(Ok(()))
    }

    fn put_back(&mut self, existing: Option<(Place, Box<Instance>)>) {
        if let Some((place, instance)) = existing {
            self.hot.put(place, instance);
        }
    }

    fn begin(
        &mut self,
        beginning: Beginning,
        program: &Arc<dyn Program>,
        existing: Option<(Place, Box<Instance>)>,
    ) -> Result<(), ShardError> {
        let Beginning {
            spawn,
            started_by,
            mut left,
        } = beginning;
        let (stamp, hops, child) = (spawn.stamp.clone(), spawn.hops, spawn.child.clone());
        let input = first_input(&spawn, left.as_mut());
        if let Some((_, last)) = &existing {
            let records = &mut self.outbox.records;
            records.set_labels(&last.record, &LabelsRecord::default())?;
        }
        let (place, mut instance) = self.new_run(spawn, program, existing);
        let facts = program.worker(&instance.record.worker).unwrap_or_default();
        self.watch_idle(&mut instance, &facts);
        let stamp = match started_by {
            StartedBy::Message => {
                self.outbox
                    .records
                    .input_stamp(&instance.record, &stamp, HopKind::Turn)
            }
            StartedBy::Start | StartedBy::Restart => stamp,
            StartedBy::Call(call) => {
                self.outbox.records.keep_caller(instance.record.slot, call);
                stamp
            }
        };
        let given = Given {
            hops,
            ..Given::input(stamp, input)
        };
        self.turn(place, instance, &given)?;
        match left {
            Some(left) => self.leave_again(&child, left),
            None => Ok(()),
        }
    }

    /// Creates the instance, or resets its record, with a run that has not started yet.
    fn new_run(
        &mut self,
        spawn: Spawn,
        program: &Arc<dyn Program>,
        existing: Option<(Place, Box<Instance>)>,
    ) -> (Place, Box<Instance>) {
        self.outbox.records.meta.runs += 1;
        let run_number = self.outbox.records.meta.runs;
        let run_id = RunId::derived(&self.outbox.records.run_origin(run_number));
        let run = program.start(&spawn.worker, &spawn.child, run_id.0);
        let (place, mut instance) = match existing {
            Some((place, mut instance)) => {
                self.outbox
                    .records
                    .renew(&mut instance.record, spawn, run_id, run_number);
                (place, instance)
            }
            None => {
                self.outbox.records.meta.slots += 1;
                let place = self.hot.reserve(spawn.child.clone());
                (
                    place,
                    Instance::new(self.outbox.records.fresh(spawn, run_id, run_number)),
                )
            }
        };
        *instance.run = Some(run.expect("the program has the worker: its facts were read"));
        (place, instance)
    }
}

impl Records {
    /// Creates a stamp for a message that the shard generates itself.
    pub(crate) fn own_stamp(&mut self, cause: Option<&Stamp>) -> Stamp {
        self.meta.made += 1;
        let origin = self.run_origin(0).message(self.meta.made, 0);
        let time = self.tick();
        match cause {
            Some(cause) => cause.caused(MessageId::derived(cause.root, &origin, time), time),
            None => {
                let stamp = Stamp::root(MessageId::own(&origin), time, None);
                if self.observed {
                    self.actions.push(Action::Began(stamp.clone()));
                }
                stamp
            }
        }
    }

    /// Records a start whose instance was already running.
    fn note_start(&mut self, spawn: &Spawn) {
        let fate = MessageFate::Started { step: None };
        self.note(&spawn.stamp, None, &spawn.child, fate);
    }
}
