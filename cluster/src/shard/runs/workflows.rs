//! The rules for workflows: only a start begins a run, a key has one run, and any worker can await it.
//!
//! A request for the result waits in the mailbox until the run has ended. A run whose input was refused does not count,
//! so its key can be started again.

use transport::Address;
use vm::{Data, Intent, reserved};

use crate::codes;
use crate::engine::exit;
use crate::message::ProgramId;
use crate::message::{Body, Message, Parcel, Spawn};
use crate::record::{Failure, InstanceRecord, InstanceStatus, MessageFate};
use crate::shard::turns::deliver::{argument_of, is_generated};
use crate::shard::{Routing, ShardError, StartedBy, Workers, expired_status};

/// How a start relates to the run that its key already has.
pub(in crate::shard) enum Repeat {
    /// There is no such run.
    None,
    Equal,
    Conflict(Failure),
}

fn was_refused(record: &InstanceRecord) -> bool {
    record.status == InstanceStatus::Failed
        && (record.error.as_ref()).is_some_and(|error| error.code == reserved::INVALID_INPUT)
}

/// Compares two inputs as JSON, in which the order of properties has no meaning.
fn is_equal(left: &Data, right: &Data) -> bool {
    match (left, right) {
        (Data::Object(one), Data::Object(other)) => {
            let (one, other) = (one.properties(), other.properties());
            one.len() == other.len()
                && (one.iter())
                    .all(|(name, value)| other.get(name).is_some_and(|it| is_equal(value, it)))
        }
        _ => match left.as_array().zip(right.as_array()) {
            Some((one, other)) => {
                one.len() == other.len() && one.iter().zip(other).all(|(a, b)| is_equal(a, b))
            }
            None => left == right || left.is_nullish() && right.is_nullish(),
        },
    }
}

impl Workers {
    pub(in crate::shard) fn compare_start(
        &mut self,
        to: &Address,
        input: &Data,
    ) -> Result<Repeat, ShardError> {
        let Some((handle, instance)) = self.take(to)? else {
            return Ok(Repeat::None);
        };
        let (record, mut earlier) = (&instance.record, None);
        if !was_refused(record) {
            earlier = self.routing.records.kept_start(record)?;
            if earlier.is_none() {
                let (program, snapshot) = (
                    self.routing.program(record.program)?,
                    record.snapshot.as_ref(),
                );
                let stored = || Some(program?.resume(snapshot?).ok()?.view().input());
                let loaded = instance.run.as_ref().map(|run| run.view().input());
                earlier = match loaded.or_else(stored).unwrap_or_default() {
                    // A completed run does not keep a large input.
                    Data::Undefined if record.status == InstanceStatus::Completed => {
                        Some((self.routing.records.last_input(record)?.data()).unwrap_or_default())
                    }
                    input => Some(input),
                };
            }
        }
        self.cache.put(handle, instance);
        Ok(match earlier {
            None => Repeat::None,
            Some(earlier) if is_equal(&earlier.to_plain(), &input.to_plain()) => Repeat::Equal,
            Some(_) => {
                let reason = format!("{to} has been started with another input");
                Repeat::Conflict(Failure::new(codes::CONFLICT, reason))
            }
        })
    }

    /// Returns the error with which a workflow has refused its input.
    pub(in crate::shard) fn refusal_of_input(
        &mut self,
        to: &Address,
    ) -> Result<Option<Failure>, ShardError> {
        let Some((handle, instance)) = self.take(to)? else {
            return Ok(None);
        };
        let error = instance
            .record
            .error
            .clone()
            .filter(|_| was_refused(&instance.record));
        self.cache.put(handle, instance);
        Ok(error)
    }

    /// Handles a start by a worker, or any message to a workflow that is not running.
    pub(in crate::shard) fn deliver_to_workflow(
        &mut self,
        message: Message,
        program: ProgramId,
    ) -> Result<(), ShardError> {
        if let Some(input) = argument_of(&message, reserved::START) {
            let failure = match self.compare_start(&message.to, &input)? {
                Repeat::None => self.start_for_worker(&message, input, program)?,
                Repeat::Equal => None,
                Repeat::Conflict(failure) => Some(failure),
            };
            let error = failure.map(|it| exit::failure_reply(&message.to, Some(&it.into())));
            return self
                .routing
                .reply_for_workflow(&message, error.unwrap_or_else(|| exit::reply(None)));
        }
        let is_for_result = argument_of(&message, reserved::RESULT).is_some();
        let mut ended = None;
        if let Some((handle, instance)) = self.take(&message.to)? {
            ended = Some(&instance.record)
                .filter(|it| !was_refused(it))
                .map(|it| (it.status, outcome_of(it)));
            if is_for_result {
                self.routing.records.prevent_revival(&instance.record);
            }
            self.cache.put(handle, instance);
        }
        let (code, reason) = match ended {
            Some((_, outcome)) if is_for_result => {
                return self.routing.reply_for_workflow(&message, outcome);
            }
            Some((status, _)) => (
                codes::ENDED,
                format!("the workflow {} is {}", message.to, status.as_str()),
            ),
            None if is_generated(&message.to) => (
                codes::NOT_STARTED,
                "a message does not start a workflow; start it, and address its key".to_owned(),
            ),
            None if is_for_result
                && let Some(status) =
                    expired_status(&*self.routing.records.store, &message.to)? =>
            {
                let (to, status) = (&message.to, status.as_str());
                let reason =
                    format!("the workflow {to} has ended as {status}, and its result has expired");
                (codes::ENDED, reason)
            }
            None => {
                self.hold_early(message);
                return Ok(());
            }
        };
        self.routing
            .records
            .reject_or_dead_letter(message, Failure::new(code, reason))
    }

    fn start_for_worker(
        &mut self,
        message: &Message,
        input: Data,
        program: ProgramId,
    ) -> Result<Option<Failure>, ShardError> {
        if let Some(obstacle) = self.start_obstacle(&message.to, &message.stamp)? {
            return Ok(Some(obstacle));
        }
        let config = Body::from_data(input).with_cause(message.body.cause());
        let spawn = Spawn {
            stamp: message.stamp.clone(),
            child: message.to.clone(),
            program: self
                .routing
                .redirected(&message.to, &message.stamp, program)?,
            worker: message.to.name().to_owned(),
            config: config.with_span(message.body.span()),
            outbox: None,
            watcher: None,
            hops: message.hops,
        };
        match self.start_run(spawn, StartedBy::Message)? {
            Ok(()) => self.refusal_of_input(&message.to),
            Err(failure) => Ok(Some(failure)),
        }
    }

    /// Called after the first turn of a workflow.
    pub(super) fn after_workflow_start(&mut self, to: &Address) -> Result<(), ShardError> {
        match self.refusal_of_input(to)? {
            Some(_) => Ok(()),
            None => self.release_early(to),
        }
    }
}

fn outcome_of(record: &InstanceRecord) -> Body {
    match record.status {
        InstanceStatus::Completed => exit::reply(record.result.as_ref()),
        _ => exit::failure_reply(
            &record.address,
            record.error.clone().map(Into::into).as_ref(),
        ),
    }
}

impl Routing {
    fn reply_for_workflow(&mut self, request: &Message, body: Body) -> Result<(), ShardError> {
        self.records
            .note_message(request, MessageFate::Started { step: None });
        let Some((call, caller)) = request.intent.call_id().zip(request.from.clone()) else {
            return Ok(());
        };
        let stamp = self.records.own_stamp(Some(&request.stamp));
        let reply = Message::new(
            stamp,
            Some(request.to.clone()),
            caller,
            body,
            Intent::Reply(call),
        );
        self.send(Parcel::Message(reply))
    }
}
