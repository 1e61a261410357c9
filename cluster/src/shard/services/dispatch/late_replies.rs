//! Replies that arrive after the response: through a webhook (`Http` with `webhook`), or from a bus service that had
//! accepted the request.
//!
//! A step has the same webhook address in all attempts. The address cannot be guessed, because its token derives from a
//! secret that only this shard has. A repeated reply is distinguished from a different one.

use transport::MessageId;

use super::step_of;
use crate::builtin::BuiltIn;
use crate::entries::dispatch::{RequestEvent, ServiceReport};
use crate::entries::outcome::{Progress, Receipt};
use crate::keys;
use crate::message::{Body, Message};
use crate::query::{WebhookSecret, WebhookSecrets, receipts};
use crate::record::{RequestRecord, RequestState};
use crate::shard::{Records, ShardError};

/// The BLAKE3 key derivation contexts for the shard's webhook secrets.
const SECRET_CONTEXT: &str = "troupe webhook secret 2";
const LEGACY_SECRET_CONTEXT: &str = "troupe: answers that are posted";

/// Returns whether the request is answered through a webhook.
pub(super) fn has_webhook(message: &Message) -> bool {
    BuiltIn::of(message.to.name()) == Some(BuiltIn::Http)
        && message.body.to_plain().data().is_ok_and(|body| {
            let webhook = body.property("webhook");
            webhook.is_some_and(|webhook| !webhook.is_nullish())
        })
}

/// Returns the hash under which a request's reply is recorded for deduplication.
fn scope_of_answer(request: MessageId) -> [u8; 32] {
    blake3::derive_key("troupe: the answer to a request", &request.0)
}

fn digest(answer: Option<&Body>) -> [u8; 32] {
    *blake3::hash(answer.map_or(&[], |body| &**body.bytes())).as_bytes()
}

impl Records {
    /// Creates the webhook secret on the first `Http` request. It derives from the entry's entropy, which the leader
    /// takes from the operating system and no worker sees.
    pub(super) fn ensure_webhook_secret(&mut self, service: &str) {
        if BuiltIn::of(service) != Some(BuiltIn::Http) || !self.semantics.accepts_posted_replies() {
            return;
        }
        let WebhookSecrets { legacy, current } = &mut self.webhook_secrets;
        let (slot, key, context) = if self.is_entropy_hidden {
            (current, WebhookSecrets::current_key(), SECRET_CONTEXT)
        } else {
            (legacy, keys::webhook_secret(), LEGACY_SECRET_CONTEXT)
        };
        if slot.is_none() {
            let secret = blake3::derive_key(context, &self.entropy);
            self.meta.link(keys::WEBHOOK_SECRET, &secret);
            self.store.put(&key, bytes::Bytes::copy_from_slice(&secret));
            *slot = Some(WebhookSecret(secret));
        }
    }

    /// Records the request's id under its step key, so that a webhook reply can be matched to it.
    pub(super) fn note_webhook(&mut self, request: &RequestRecord) -> Result<(), ShardError> {
        if !self.semantics.accepts_posted_replies() || !has_webhook(&request.message) {
            return Ok(());
        }
        let step = step_of(&request.message);
        let scope = receipts::scope_of_step(step);
        let is_legacy = self.webhook_secrets.is_legacy(&*self.store, step)?;
        let digest = if is_legacy {
            receipts::LEGACY_ADDRESS
        } else {
            receipts::CURRENT_ADDRESS
        };
        let receipt = receipt(request.message.stamp.id);
        self.store_receipt(&scope, digest, request.expires_ms, receipt)
    }

    /// Stores the digest of a reply whose sender may repeat it after a lost acknowledgement.
    pub(super) fn note_late_answer(
        &mut self,
        request: &RequestRecord,
        answer: Option<&Body>,
    ) -> Result<(), ShardError> {
        let is_late =
            matches!(request.state, RequestState::Accepted(_)) || has_webhook(&request.message);
        if !self.semantics.accepts_posted_replies() || !is_late {
            return Ok(());
        }
        let id = request.message.stamp.id;
        self.store_receipt(
            &scope_of_answer(id),
            digest(answer),
            self.now_ms,
            receipt(id),
        )
    }

    /// Returns whether the report repeats the reply that the request already received.
    pub(super) fn is_repeated_reply(&self, report: &ServiceReport) -> Result<bool, ShardError> {
        let RequestEvent::Answer(answer) = &report.event else {
            return Ok(false);
        };
        let scope = scope_of_answer(report.request);
        let earlier = receipts::message(&*self.store, &scope, digest(answer.as_ref()))?;
        Ok(earlier.is_some())
    }
}

fn receipt(message: MessageId) -> Receipt {
    Receipt {
        message,
        instance: None,
        progress: Progress::Queued,
        duplicate: false,
    }
}
