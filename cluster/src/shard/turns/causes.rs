//! Gives messages and starts the [`Cause`] from which an async worker derives its idempotency keys.
//!
//! A cause travels in the [`Body`], so it reaches mailboxes, dead letters and history. Workers attach their own; the
//! shard attaches those of clients and schedules.

use transport::Address;
use vm::Cause;

use crate::engine::WorkerFacts;
use crate::entries::command::{GatewayHeader, StartRequest, StreamReader};
use crate::message::{Body, Message, Spawn};
use crate::record::{InstanceRecord, StreamMark};
use crate::shard::state::rounds::Work;
use crate::shard::turns::deliver::is_generated;
use crate::shard::{Records, Routing, ShardError};

impl Records {
    fn has_causes(&self) -> bool {
        self.semantics.derives_keys_from_causes()
    }

    /// Returns the cause of a workflow's run. Its key, input and round identify it, also if a client starts it again
    /// after a restore.
    pub(in crate::shard) fn workflow_cause(
        &mut self,
        request: &StartRequest,
        facts: &WorkerFacts,
    ) -> Result<Option<Cause>, ShardError> {
        if !is_identified_by_key(facts) || request.to.key().is_none() {
            return Ok(None);
        }
        let input = request
            .config
            .as_ref()
            .map_or(&[][..], |config| config.bytes());
        let first = cause_of(&request.to, blake3::hash(input).as_bytes(), "");
        let round = self.hold_round(Work::Run(&request.to))?;
        Ok(Some(in_round(first, round)))
    }

    /// Gives a start its salt, and a scheduled one its round, which the shard of the schedule cannot know.
    pub(in crate::shard) fn separate_keys(
        &mut self,
        spawn: &mut Spawn,
        facts: &WorkerFacts,
    ) -> Result<(), ShardError> {
        if facts.workflow
            && let Some(first) = spawn.config.cause()
            && first == scheduled_cause(&spawn.child)
        {
            let round = self.hold_round(Work::Run(&spawn.child))?;
            spawn.config.set_cause(in_round(first, round));
        }
        // A run of a stored async `act` needs the salt if it migrates.
        if facts.is_async
            && let Some(salt) = self.key_salt(spawn.child.namespace())
        {
            spawn.config.set_key_salt(salt);
        }
        Ok(())
    }

    /// Returns the empty `config` of a scheduled run, whose address names its time.
    pub(in crate::shard) fn scheduled_config(&self, run: &Address) -> Body {
        Body::default().with_cause(self.has_causes().then(|| scheduled_cause(run)))
    }

    /// Returns the empty `config` of a run that a message starts.
    pub(in crate::shard) fn config_for(&self, message: &Message) -> Body {
        let cause = message
            .body
            .cause()
            .unwrap_or(Cause::new(message.stamp.id.0));
        let config = Body::default().with_span(message.body.span());
        config.with_cause(self.has_causes().then_some(cause))
    }

    /// Returns the cause of a message to a worker that its sender took for a service.
    pub(in crate::shard) fn routed_cause(&self, message: &Message) -> Option<Cause> {
        let key = message.intent.step_key().filter(|_| self.has_causes());
        message.body.cause().or(key.map(|key| Cause::new(key.0)))
    }
}

impl Routing {
    /// Returns the cause of a request that has an idempotency key, which the client may send again after a restore.
    pub(in crate::shard) fn client_cause(
        &mut self,
        gateway: &GatewayHeader,
        to: &Address,
    ) -> Result<Option<Cause>, ShardError> {
        if !self.records.has_causes() {
            return Ok(None);
        }
        let Some(idempotency) = &gateway.idempotency else {
            return Ok(None);
        };
        let first = cause_of(to, &idempotency.digest, &idempotency.key);
        if !self.counts_rounds(&idempotency.key, to)? {
            return Ok(Some(first));
        }
        let round = self.records.round(Work::Request(first.id))?;
        if let Some(tracked) = &mut self.records.tracked {
            tracked.round = Some((first.id, round));
        }
        Ok(Some(in_round(first, round)))
    }

    /// Most keys are the random ones of an SDK, or come from a stream. Those name one request for ever, and need no record.
    fn counts_rounds(&mut self, key: &str, to: &Address) -> Result<bool, ShardError> {
        let tracked = self.records.tracked.as_ref();
        let is_from_stream = tracked.is_some_and(|request| !request.can_reject);
        if is_from_stream || is_random_uuid(key) {
            return Ok(false);
        }
        let serving = self.serving(to)?;
        Ok(serving.is_some_and(|(_, program, _)| program.rules_of(to.name()).records_steps()))
    }

    /// Ends the round of an instance that is being removed, if another run could have the same cause.
    pub(in crate::shard) fn end_round(
        &mut self,
        record: &InstanceRecord,
    ) -> Result<(), ShardError> {
        if is_generated(&record.address) {
            return Ok(());
        }
        let may_recur = self.program(record.program)?.is_none_or(|program| {
            let facts = program.worker(&record.worker).unwrap_or_default();
            let is_scheduled = program.schedule(&record.worker).is_some();
            is_identified_by_key(&facts) || (facts.workflow && is_scheduled)
        });
        let work = Work::Run(&record.address);
        let round = self.records.round(work)?;
        // The run may have held its round in another program.
        if may_recur || round > 0 {
            self.records.set_round(work, round + 1)?;
        }
        Ok(())
    }

    /// Keeps the status of a run that expires, so that it does not look like one that has never been started.
    pub(in crate::shard) fn remember_ending(
        &mut self,
        record: &InstanceRecord,
    ) -> Result<(), ShardError> {
        if !self.records.semantics.remembers_scheduled_times() || is_generated(&record.address) {
            return Ok(());
        }
        self.records
            .set_round(Work::Ending(&record.address), record.status as u64)
    }

    /// Tells the next run of an instance which explicit keys its ended run has undone.
    pub(in crate::shard) fn pass_on_renewals(
        &mut self,
        ended: &InstanceRecord,
        config: &mut Body,
    ) -> Result<(), ShardError> {
        let program = self.program(ended.program)?;
        if let Some((program, snapshot)) = program.zip(ended.snapshot.as_ref())
            && let Ok(run) = program.resume(snapshot)
        {
            config.set_renewals(run.view().renewals());
        }
        Ok(())
    }
}

/// With a short retention, a restore can lose several runs of one key, which only their clients can tell apart.
fn is_identified_by_key(facts: &WorkerFacts) -> bool {
    const RETENTION_MS_MIN: u64 = 2 * 24 * 60 * 60 * 1000;
    facts.workflow && facts.retention_ms.is_none_or(|it| it >= RETENTION_MS_MIN)
}

fn is_random_uuid(key: &str) -> bool {
    const VERSION_4: &str = "xxxxxxxx-xxxx-4xxx-xxxx-xxxxxxxxxxxx";
    let mut pairs = key.bytes().zip(VERSION_4.bytes());
    key.len() == VERSION_4.len()
        && pairs.all(|(actual, expected)| match expected {
            b'x' => actual.is_ascii_hexdigit(),
            _ => actual == expected,
        })
}

pub(in crate::shard) fn in_round(first: Cause, round: u64) -> Cause {
    if round == 0 {
        return first;
    }
    Cause::new(crate::hash::linked(&first.id, 0, &round.to_le_bytes()))
}

/// Returns the cause of a message from a stream, which is the same if the stream is read again after a restore.
pub(in crate::shard) fn stream_cause(reader: &StreamReader, mark: StreamMark) -> Cause {
    let StreamMark { sequence, time_ns } = mark;
    let key = format!("jetstream:{}:{sequence}:{time_ns}", reader.stream);
    cause_of(&reader.name, &[0; 32], &key)
}

fn scheduled_cause(run: &Address) -> Cause {
    cause_of(run, &[0; 32], "")
}

fn cause_of(to: &Address, digest: &[u8; 32], key: &str) -> Cause {
    let mut hasher = blake3::Hasher::new_keyed(digest);
    for part in [
        to.namespace().as_str(),
        to.name(),
        to.key().unwrap_or_default(),
        key,
    ] {
        hasher.update(part.as_bytes()).update(&[0xff]);
    }
    let mut id = [0; 16];
    id.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
    Cause::new(id)
}
