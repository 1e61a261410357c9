//! Gives messages and starts the [`Cause`] from which an async worker derives its idempotency keys.
//!
//! A cause travels in the [`Body`], so it reaches mailboxes, dead letters and history. Workers attach their own; the
//! shard attaches those of clients and schedules.

use transport::Address;
use vm::Cause;

use crate::engine::WorkerFacts;
use crate::entries::command::GatewayHeader;
use crate::entries::command::StartRequest;
use crate::message::{Body, Message};
use crate::record::InstanceRecord;
use crate::shard::{Records, Routing, ShardError};

impl Records {
    fn has_causes(&self) -> bool {
        self.semantics.derives_keys_from_causes()
    }

    /// Returns the cause of a request that has an idempotency key, which the client may send again after a restore.
    pub(in crate::shard) fn client_cause(
        &self,
        gateway: &GatewayHeader,
        to: &Address,
    ) -> Option<Cause> {
        let idempotency = gateway.idempotency.as_ref().filter(|_| self.has_causes())?;
        Some(cause_of(to, &idempotency.digest, &idempotency.key))
    }

    /// Returns the cause of a workflow's run. Its key and input identify it, also if a client starts it again after a
    /// restore. With a short retention, the key may have another run while receivers still know the keys of the first.
    pub(in crate::shard) fn workflow_cause(
        request: &StartRequest,
        facts: &WorkerFacts,
    ) -> Option<Cause> {
        const RETENTION_MS_MIN: u64 = 2 * 24 * 60 * 60 * 1000;
        let input = request
            .config
            .as_ref()
            .map_or(&[][..], |config| config.bytes());
        let is_unique = facts.retention_ms.is_none_or(|it| it >= RETENTION_MS_MIN);
        (facts.workflow && is_unique && request.to.key().is_some())
            .then(|| cause_of(&request.to, blake3::hash(input).as_bytes(), ""))
    }

    /// Returns the empty `config` of a scheduled run, whose address names its time.
    pub(in crate::shard) fn scheduled_config(&self, run: &Address) -> Body {
        Body::default().with_cause(self.has_causes().then(|| cause_of(run, &[0; 32], "")))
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
