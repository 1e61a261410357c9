//! Deduplicates calls that are retried after a timeout, so that a worker processes each call once.
//!
//! A retry is dropped while the earlier request is in the mailbox, in progress, or answered. It is delivered if the
//! worker dropped the earlier request without a reply. Services deduplicate by step key instead.
//!
//! A retry that crosses an error reply is dropped too, because the caller may accept that error as the outcome. If the
//! caller retries after it has seen the error, its shard first reopens the call.

use transport::{Address, MessageId};
use vm::{CallId, Data, Intent};

use crate::entries::command::Idempotency;
use crate::entries::outcome::{Outcome, Progress, Receipt};
use crate::message::{Body, Message, Parcel};
use crate::query;
use crate::record::{InstanceStatus, MessageFate};
use crate::shard::requests::idempotency;
use crate::shard::turns::deliver::key_of_call;
use crate::shard::{Records, ShardError, Workers};

impl Workers {
    /// Returns whether the worker has answered this call or still may. Otherwise records the message as the call's
    /// request.
    pub(in crate::shard) fn is_duplicate_call(
        &mut self,
        call: CallId,
        message: &Message,
    ) -> Result<bool, ShardError> {
        let (to, id) = (&message.to, message.stamp.id);
        let is_duplicate_call = match self.routing.records.call_receipt(call, to)? {
            None => false,
            Some(call_receipt) if call_receipt.message == id => return Ok(false),
            Some(call_receipt) => {
                call_receipt.progress != Progress::Queued
                    || self.is_open(call, to, call_receipt.message)?
            }
        };
        if !is_duplicate_call {
            let records = &mut self.routing.records;
            records.store_call_receipt(call, to, id, Progress::Queued)?;
        }
        Ok(is_duplicate_call)
    }

    /// Reopens a call at the worker that sent the error `reply`, if the caller has processed it and still waits.
    pub(super) fn announce_retry(
        &mut self,
        call: CallId,
        reply: Message,
    ) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(&reply.to)? else {
            return Ok(());
        };
        let is_running = instance.record.status == InstanceStatus::Running;
        if is_running {
            self.routing.load_run(&mut instance)?;
        }
        let retries = is_running && instance.view().awaits(call);
        self.cache.put(handle, instance);
        let Some(callee) = reply.from.filter(|_| retries) else {
            return Ok(());
        };
        let stamp = self.routing.records.own_stamp(Some(&reply.stamp));
        self.routing.send(Parcel::Message(Message::new(
            stamp,
            Some(reply.to),
            callee,
            Body::default(),
            Intent::Reopen(call),
        )))
    }

    /// Returns whether an unanswered request is in the mailbox or in progress.
    fn is_open(
        &mut self,
        call: CallId,
        to: &Address,
        request: MessageId,
    ) -> Result<bool, ShardError> {
        let earlier = query::message(&*self.routing.records.store, request)?;
        match earlier.map(|earlier| earlier.fate) {
            Some(MessageFate::Waiting) => Ok(true),
            Some(MessageFate::Applied { .. }) => self.holds(call, to),
            _ => Ok(false),
        }
    }

    fn holds(&mut self, call: CallId, address: &Address) -> Result<bool, ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(false);
        };
        let is_running = instance.record.status == InstanceStatus::Running;
        if is_running {
            self.routing.load_run(&mut instance)?;
        }
        let holds = is_running && instance.view().holds(call);
        self.cache.put(handle, instance);
        Ok(holds)
    }
}

impl Records {
    /// Returns whether a reply is a worker's error for a call that has `retry`.
    pub(super) fn is_retryable_failure(&self, call: CallId, reply: &Message) -> bool {
        call.is_retried()
            && self.semantics.retries_failed_handlers()
            && reply.from.as_ref().is_some_and(|from| from.key().is_some())
            && matches!(reply.body.data(), Ok(Data::Error(_)))
    }

    /// Reverts [`Records::note_reply`], so that the next retry of the call is delivered.
    pub(in crate::shard) fn reopen_call(
        &mut self,
        call: CallId,
        callee: &Address,
    ) -> Result<(), ShardError> {
        match self.call_receipt(call, callee)? {
            Some(receipt) => {
                self.store_call_receipt(call, callee, receipt.message, Progress::Queued)
            }
            None => Ok(()),
        }
    }

    /// Marks a retryable call as answered, so that later retries of it are dropped as duplicates.
    pub(in crate::shard) fn note_reply(
        &mut self,
        intent: Intent,
        by: &Address,
    ) -> Result<(), ShardError> {
        match intent {
            Intent::Reply(call) if call.is_retried() => match self.call_receipt(call, by)? {
                Some(call_receipt) => {
                    self.store_call_receipt(call, by, call_receipt.message, Progress::Forwarded)
                }
                None => Ok(()),
            },
            _ => Ok(()),
        }
    }

    fn call_receipt(&self, call: CallId, of: &Address) -> Result<Option<Receipt>, ShardError> {
        let call_receipt = as_key(call);
        let scope = idempotency::scope(of, &call_receipt.key);
        let known = idempotency::lookup(&*self.store, &scope, &call_receipt, self.now_ms)?;
        Ok(match known {
            Some(Outcome::Accepted(receipt)) => Some(receipt),
            _ => None,
        })
    }

    fn store_call_receipt(
        &mut self,
        call: CallId,
        of: &Address,
        message: MessageId,
        progress: Progress,
    ) -> Result<(), ShardError> {
        let call_receipt = as_key(call);
        let scope = idempotency::scope(of, &call_receipt.key);
        let receipt = Receipt {
            message,
            instance: None,
            progress,
            duplicate: false,
        };
        self.store_receipt(&scope, call_receipt.digest, self.now_ms, receipt)
    }
}

/// Converts a call to an idempotency key, which is stored and expires like a client's.
fn as_key(call: CallId) -> Idempotency {
    Idempotency {
        key: format!("call {}", key_of_call(call)),
        digest: [0; 32],
    }
}
