//! Selects the instance for a message to a bare name before the message is logged.
//!
//! The shard of the name cannot see the mailboxes in other shards, and those cannot refuse a message that it has accepted.

use std::sync::Arc;

use cluster::engine::{Program, script};
use cluster::shard::{is_generated, select_instance};
use cluster::{Body, ProgramId};
use transport::{Address, MessageId};
use vm::Semantics;

use crate::gateway::queries::{HasReceipt, MailboxBusy};
use crate::gateway::{Gateway, GatewayError};

/// Applies the `key` option of one worker, as the shard of its name would.
pub(crate) struct InstanceSelector {
    name: Address,
    program: Arc<dyn Program>,
    limits: vm::Limits,
    semantics: Semantics,
}

impl InstanceSelector {
    pub(super) fn name(&self) -> &Address {
        &self.name
    }

    /// Returns the instance for a message, or `None` if the `key` function fails.
    pub(crate) fn select(&self, id: MessageId, body: &Body) -> Option<Address> {
        let (program, message) = (&*self.program, (id, body));
        select_instance(program, &self.name, message, &self.limits, self.semantics)
    }
}

impl Gateway {
    /// Returns the selector of a worker in a program.
    pub(crate) async fn selector(
        &self,
        name: &Address,
        program: ProgramId,
    ) -> Result<InstanceSelector, GatewayError> {
        let program = script::decoded(self.program(program, name).await?);
        let system = self.system();
        let mut limits = self.limits.clone();
        limits.time_zones.clone_from(&system.time_zones);
        Ok(InstanceSelector {
            name: name.clone(),
            program,
            limits,
            semantics: system.semantics,
        })
    }

    /// Fails with `E-busy` if `to` is a bare name, and the instance that it selects would reject the message.
    ///
    /// The message still passes through the shard of the name, because its idempotency key must be found again even if a
    /// deploy changes `key`. Requests in flight can exceed `mailbox_soft`, but stay far below the hard limit.
    pub(super) async fn require_space(
        &self,
        to: &Address,
        message: &vm::Data,
        idempotency_key: Option<&str>,
    ) -> Result<(), GatewayError> {
        if to.key().is_some() || !self.supports(Semantics::protects_mailboxes) {
            return Ok(());
        }
        let selector = self.selector(to, self.require_worker(to).await?).await?;
        let instance = selector.select(MessageId([0; 16]), &self.body(message.clone())?);
        // The shard reports a failed `key`, and an instance with a generated key has no other messages.
        let Some(instance) = instance.filter(|it| !is_generated(it)) else {
            return Ok(());
        };
        let shard = self.shard_of(&instance)?;
        let Some(rejection) = self.read(shard, MailboxBusy(instance)).await? else {
            return Ok(());
        };
        // The retry of an accepted request adds nothing to the mailbox, and must learn that it was accepted.
        if let Some(key) = idempotency_key {
            let query = HasReceipt(to.clone(), key.to_owned());
            if self.read(self.shard_of(to)?, query).await? {
                return Ok(());
            }
        }
        Err(GatewayError::Refused(rejection))
    }
}
