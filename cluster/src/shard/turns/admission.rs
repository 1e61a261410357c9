//! Enforces operator controls and quotas on client requests, queued jobs and new runs.
//!
//! A message or start that existed when all instances of its worker were killed or cancelled never starts
//! a run, and a caller or watching parent learns of that. `commands::control` and `commands::quota` set the rules.

use transport::{Address, Stamp};
use vm::{Data, Intent};

use crate::address::is_limiter;
use crate::codes;
use crate::engine::exit;
use crate::entries::outcome::Rejection;
use crate::message::{Body, Message, Parcel, ProgramId, Spawn};
use crate::record::{ControlRecord, Failure, Fence, InstanceStatus};
use crate::shard::state::queue::Job;
use crate::shard::{Routing, ShardError, Workers};

/// The suggested retry delay after a rejection that is likely to last.
const RETRY_AFTER_MS: u64 = 1000;

fn retryable(code: &str, message: String, retry_after_ms: u64) -> Rejection {
    Rejection {
        retry_after_ms: Some(retry_after_ms),
        ..Rejection::new(code, message)
    }
}

fn stopped(target: &Address) -> Failure {
    let name = target.name();
    let message =
        format!("all instances of {name} were killed or cancelled, with their queued work");
    Failure::new(codes::KILLED, message)
}

impl Routing {
    fn control(&self, address: &Address) -> Option<&ControlRecord> {
        if self.controls.is_empty() {
            return None;
        }
        self.controls.get(&address.without_key())
    }

    /// Returns whether all instances of the address's worker are paused.
    pub(crate) fn is_paused(&self, address: &Address) -> bool {
        self.control(address).is_some_and(|it| it.is_paused)
    }

    /// Returns whether a kill or cancel of all instances is in progress.
    pub(in crate::shard) fn is_stopping(&self, address: &Address) -> bool {
        let stop = self.control(address).and_then(|it| it.stop.as_ref());
        stop.is_some_and(|it| it.is_open && self.records.now_ms <= it.until.millis())
    }

    /// Returns the worker-wide kill or cancel that applies to a message with this stamp, if any.
    pub(super) fn stop_covering(&self, target: &Address, stamp: &Stamp) -> Option<&Fence<bool>> {
        let stop = self.control(target)?.stop.as_ref();
        stop.filter(|stop| stamp.time <= stop.until)
    }

    /// Advances a request's time past the last worker-wide kill, which could otherwise discard it if a clock lags.
    pub(crate) fn stamp_after_stop(&mut self, target: &Address, stamp: &Stamp) -> Stamp {
        let mut stamp = stamp.clone();
        if self.stop_covering(target, &stamp).is_some() {
            stamp.time = self.records.tick();
        }
        stamp
    }

    /// Rejects a client while the worker is being stopped, or has too long a backlog or too many dead letters.
    pub(crate) fn worker_busy(&self, target: &Address) -> Result<Option<Rejection>, ShardError> {
        let name = target.name();
        let queued = self.queued_for(target);
        let message = if self.is_stopping(target) {
            format!("all instances of {name} are being killed or cancelled; try again later")
        } else if queued > self.records.limits.queue_soft {
            let shard = self.records.identity.shard;
            format!(
                "{queued} jobs for {name} are queued in shard {shard} (limit `queue_soft`); try again later"
            )
        } else {
            return self.records.dead_letters_full(target);
        };
        Ok(Some(retryable(codes::BUSY, message, RETRY_AFTER_MS)))
    }

    /// Rejects a request that needs an immediate turn while the worker is paused.
    pub(crate) fn worker_paused(&self, target: &Address) -> Option<Rejection> {
        self.is_paused(target).then(|| {
            let name = target.name();
            let message = format!(
                "all instances of {name} are paused; run `troupe resume --all {name}` first"
            );
            Rejection::new(codes::WORKER_PAUSED, message)
        })
    }

    /// Rejects a client while the namespace is at its quota of stored bytes or of turns.
    pub(crate) fn over_quota(&self, target: &Address) -> Option<Rejection> {
        let namespace = target.namespace();
        let now_ms = self.records.now_ms;
        let record = self.records.quotas.get(namespace)?;
        if record.is_full() {
            let stored = record.stored_bytes();
            let limit = record.quota.stored_bytes?;
            let message = format!(
                "namespace {namespace} stores about {stored} bytes and its quota is {limit} (`stored_bytes`); \
                 raise it with `troupe quota set`, or wait until ended runs expire"
            );
            return Some(Rejection::new(codes::QUOTA, message));
        }
        let limit = record.quota.turns_per_second?;
        record.is_throttled(now_ms).then(|| {
            let message = format!(
                "namespace {namespace} has used its quota of {limit} turns per second (`turns_per_second`); \
                 try again later, or raise it with `troupe quota set`"
            );
            retryable(codes::QUOTA, message, 1000 - now_ms % 1000)
        })
    }

    /// Returns the program for a new run: `program`, or the target of a migration that began after the start was sent.
    pub(in crate::shard) fn redirected(
        &mut self,
        target: &Address,
        stamp: &Stamp,
        program: ProgramId,
    ) -> Result<ProgramId, ShardError> {
        let fence = self.control(target).and_then(|it| it.redirect.as_ref());
        let to = fence
            .filter(|it| stamp.time <= it.until)
            .map(|it| it.effect);
        let Some(to) = to.filter(|to| *to != program) else {
            return Ok(program);
        };
        let Ok(old) = self.installed(program)? else {
            return Ok(program);
        };
        // Two unrelated scripts may each have an unexported child with this name. Redirect only if both programs
        // export the same worker, which shows that they are versions of one script.
        let was_exported = |name: &String| old.worker(name).is_some_and(|facts| facts.exported);
        let is_earlier = if self.records.semantics.follows_deploys_on_demand() {
            self.installed(to)?
                .is_ok_and(|new| new.exported().iter().any(was_exported))
        } else {
            // With these semantics, a later deploy or undeploy ends the redirection.
            self.programs.active_names().any(|(namespace, name)| {
                namespace == target.namespace()
                    && was_exported(name)
                    && Address::bare(namespace.clone(), name.as_str())
                        .is_ok_and(|name| self.programs.active(&name) == Some(to))
            })
        };
        Ok(if is_earlier { to } else { program })
    }

    /// Returns the body of the dead letter for a start. That of a workflow has the input, so that a retry starts it.
    fn letter_of_start(&mut self, spawn: &Spawn) -> Result<Body, ShardError> {
        if !self.records.semantics.keeps_unprocessed_work() {
            return Ok(Body::default());
        }
        let program = self.program(spawn.program)?;
        let facts = program.and_then(|program| program.worker(&spawn.worker));
        if !facts.is_some_and(|facts| facts.workflow) {
            return Ok(Body::default());
        }
        let message = Data::object_from([
            ("type", Data::text(vm::reserved::START)),
            ("input", spawn.config.data().unwrap_or_default()),
        ]);
        let body = message.map(Body::from_data).unwrap_or_default();
        Ok(body.with_cause(spawn.config.cause()))
    }

    /// Notifies the watcher of a start that will not happen, and records a dead letter.
    fn reject_spawn(&mut self, spawn: Spawn, cause: Failure) -> Result<(), ShardError> {
        let body = self.letter_of_start(&spawn)?;
        let notice = Message::new(spawn.stamp, None, spawn.child, body, Intent::Send);
        let is_killed = cause.code == codes::KILLED;
        if let Some(watcher) = spawn.watcher {
            let (status, error) = if is_killed {
                (InstanceStatus::Killed, None)
            } else {
                (
                    InstanceStatus::Failed,
                    Some(exit::error(&cause.clone().into(), true)),
                )
            };
            let stamp = self.records.own_stamp(Some(&notice.stamp));
            self.send(Parcel::Message(Message {
                stamp,
                from: Some(notice.to.clone()),
                to: watcher,
                body: exit::notice(&notice.to, status, None, error),
                ..notice.clone()
            }))?;
        }
        // Record no dead letter for a killed child: there can be millions, and they were killed on purpose.
        if is_killed && spawn.hops > 0 {
            Ok(())
        } else {
            self.records.dead_letter(notice, cause, None)
        }
    }
}

impl Workers {
    /// Returns why a new run of an instance cannot start. No instance may be taken out of the cache during the call.
    pub(crate) fn start_obstacle(
        &mut self,
        instance: &Address,
        stamp: &Stamp,
    ) -> Result<Option<Failure>, ShardError> {
        if self.routing.stop_covering(instance, stamp).is_some() {
            return Ok(Some(stopped(instance)));
        }
        let records = &self.routing.records;
        let namespace = instance.namespace();
        let Some(record) = records.quotas.get(namespace) else {
            return Ok(None);
        };
        let elsewhere = record.allowance.other_instances;
        let Some(limit) = record
            .quota
            .instances
            .filter(|_| records.is_home_of(instance))
        else {
            return Ok(None);
        };
        // Write cached instances first, because the counts include this entry's changes only after that.
        self.write_instances();
        let running = self.counts.running_in(namespace).saturating_add(elsewhere);
        if running < limit || self.is_running(instance)? == Some(true) {
            return Ok(None);
        }
        let message = format!(
            "{instance} cannot start: namespace {namespace} has {running} running instances and its quota is \
             {limit} (`instances`); end some, or raise it with `troupe quota set`"
        );
        Ok(Some(Failure::new(codes::QUOTA, message)))
    }

    /// Returns the job to run, or `None` if it was rejected or has to wait.
    pub(in crate::shard) fn screen(&mut self, job: Job) -> Result<Option<Job>, ShardError> {
        let parcel = match job {
            Job::Retire { ref instance, .. } if self.awaits_deferred_wake(instance)? => {
                // Defer the removal, or the mailbox messages that should start the instance's next run would be lost.
                self.routing
                    .push_to_lane(&Some(instance.without_key()), &job);
                return Ok(None);
            }
            job if self.routing.controls.is_empty() && self.routing.records.quotas.is_empty() => {
                return Ok(Some(job));
            }
            Job::Parcel(parcel) => parcel,
            job => return Ok(Some(job)),
        };
        Ok(self.screen_parcel(parcel)?.map(Job::Parcel))
    }

    fn screen_parcel(&mut self, mut parcel: Parcel) -> Result<Option<Parcel>, ShardError> {
        let spawn = match &mut parcel {
            Parcel::Spawn(spawn) => spawn,
            Parcel::Call(called) => &mut called.spawn,
            Parcel::Message(message) => {
                if !self.is_stopped(message)? {
                    return Ok(Some(parcel));
                }
                let sender = message.from.as_ref();
                let is_own = sender.is_some_and(|from| from.name() == message.to.name());
                if !is_own || message.intent.call_id().is_some() {
                    let cause = stopped(&message.to);
                    self.routing
                        .records
                        .dead_letter(message.clone(), cause, None)?;
                }
                return Ok(None);
            }
            Parcel::Kill(_) | Parcel::Cancel(_) | Parcel::Permit(_) | Parcel::Erasure(_) => {
                return Ok(Some(parcel));
            }
        };
        let Some(cause) = self.start_obstacle(&spawn.child, &spawn.stamp)? else {
            spawn.program = self
                .routing
                .redirected(&spawn.child, &spawn.stamp, spawn.program)?;
            return Ok(Some(parcel));
        };
        match parcel {
            Parcel::Call(called) => self.routing.fail_child_call(&called, &cause)?,
            Parcel::Spawn(spawn) => self.routing.reject_spawn(spawn, cause)?,
            _ => {}
        }
        Ok(None)
    }

    /// Returns whether a message is queued work of a worker that was killed or cancelled.
    fn is_stopped(&mut self, message: &Message) -> Result<bool, ShardError> {
        let Some(stop) = self.routing.stop_covering(&message.to, &message.stamp) else {
            return Ok(false);
        };
        let undoes = stop.effect;
        let until_ms = stop.until.millis();
        let is_work = matches!(
            message.intent.to_worker().without_started_run(),
            Intent::Send | Intent::Call(_) | Intent::Existing | Intent::CallExisting
        );
        if !is_work || is_limiter(&message.to) {
            return Ok(false);
        }
        if !undoes {
            return Ok(true);
        }
        // A saga's undo may be waiting for this message, so route it. `start_obstacle` prevents it from starting a run.
        if message.to.key().is_none() || !self.routing.records.is_home_of(&message.to) {
            return Ok(false);
        }
        let Some((handle, instance)) = self.take(&message.to)? else {
            return Ok(true);
        };
        let record = &instance.record;
        let is_undoing = record.status == InstanceStatus::Running && record.started_ms <= until_ms;
        self.cache.put(handle, instance);
        Ok(!is_undoing)
    }

    fn awaits_deferred_wake(&mut self, address: &Address) -> Result<bool, ShardError> {
        if self.routing.queued_for(address) == 0 {
            return Ok(false);
        }
        let Some((handle, instance)) = self.take(address)? else {
            return Ok(false);
        };
        let record = &instance.record;
        let awaits = record.status != InstanceStatus::Running && record.wake_queued;
        self.cache.put(handle, instance);
        Ok(awaits)
    }
}
