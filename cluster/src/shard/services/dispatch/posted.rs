//! Answers that come later than the response: posted by a server outside (`Http` with `webhook`), or sent by a program on the
//! bus that had begun to work.
//!
//! Before it: a request. After it: its leader, which tells the server an address; and whoever answers, at any node.
//! Guarantees: a step has one address, however often it is asked for; nobody can guess it, because its token is made with a
//! secret that only this shard has; an answer that comes again is known from another one. Leaves to others: the address.

use transport::MessageId;

use super::step_of;
use crate::builtin::BuiltIn;
use crate::entries::dispatch::{Heard, Word};
use crate::entries::outcome::{Progress, Receipt};
use crate::keys::{self, QueryError};
use crate::message::{Body, Message};
use crate::query::receipts;
use crate::record::{RequestPlace, RequestRecord};
use crate::shard::{Records, ShardError};

/// Its use, so that the secret is that of nothing else.
const USE: &str = "troupe: answers that are posted";

/// Whether the answer to a request is posted.
fn is_posted(message: &Message) -> bool {
    BuiltIn::of(message.to.name()) == Some(BuiltIn::Http)
        && message.body.data().is_ok_and(|body| {
            let webhook = body.property("webhook");
            webhook.is_some_and(|webhook| !webhook.is_nullish())
        })
}

/// What the answer to a request is kept under.
fn scope_of_answer(request: MessageId) -> [u8; 32] {
    blake3::derive_key("troupe: the answer to a request", &request.0)
}

fn digest(answer: Option<&Body>) -> [u8; 32] {
    *blake3::hash(answer.map_or(&[], |body| &**body.bytes())).as_bytes()
}

impl Records {
    /// Makes the secret for the first request that may need it. It comes from the chance of the entry, which the leader has
    /// from its system, and which no worker sees.
    pub(super) fn prepare_answers(&mut self, service: &str) -> Result<(), QueryError> {
        let key = keys::answers();
        let is_due = BuiltIn::of(service) == Some(BuiltIn::Http)
            && vm::semantics::accepts_posted_replies(self.semantics)
            && self.store.get(&key)?.is_none();
        if is_due {
            let secret = blake3::derive_key(USE, &self.entropy);
            self.meta.link(keys::ANSWERS, &secret);
            self.store.put(&key, bytes::Bytes::copy_from_slice(&secret));
        }
        Ok(())
    }

    /// Lets whoever posts an answer find the request.
    pub(super) fn note_posted(&mut self, request: &RequestRecord) -> Result<(), ShardError> {
        if !vm::semantics::accepts_posted_replies(self.semantics) || !is_posted(&request.message) {
            return Ok(());
        }
        let scope = receipts::scope_of_step(step_of(&request.message));
        let receipt = receipt(request.message.stamp.id);
        self.keep_receipt(&scope, [0; 32], request.expires_ms, receipt)
    }

    /// Keeps what an answer was that may come again, because whoever gave it did not hear that it was taken.
    pub(super) fn note_late_answer(
        &mut self,
        request: &RequestRecord,
        answer: Option<&Body>,
    ) -> Result<(), ShardError> {
        let is_late =
            matches!(request.place, RequestPlace::Taken(_)) || is_posted(&request.message);
        if !vm::semantics::accepts_posted_replies(self.semantics) || !is_late {
            return Ok(());
        }
        let id = request.message.stamp.id;
        self.keep_receipt(
            &scope_of_answer(id),
            digest(answer),
            self.now_ms,
            receipt(id),
        )
    }

    /// Whether this is the answer that the request has got.
    pub(super) fn has_taken(&self, heard: &Heard) -> Result<bool, ShardError> {
        let Word::Answer(answer) = &heard.word else {
            return Ok(false);
        };
        let scope = scope_of_answer(heard.request);
        let taken = receipts::message(&*self.store, &scope, digest(answer.as_ref()))?;
        Ok(taken.is_some())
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
