//! Stores the results of keyed steps, which outlive messages and runs, outside the instance's heap.
//!
//! A run writes one with the message `{ id, value, keep }`, and reads it with the call `{ id }`. The reply is an input
//! like any other, so history replays without the store. Each result has a timer that removes it.
//!
//! If the message has `remembers`, a completed step then leaves a mark for as long as its instance exists.
//!
//! The keys of a step derive from the `generation` in its value, which remains as its round when the value is removed.

use serde::{Deserialize, Serialize};
use transport::{Address, Stamp};
use vm::{Data, Intent};

use crate::keys::{self, decode};
use crate::message::{Body, Message, Parcel};
use crate::shard::state::queue::Job;
use crate::shard::state::rounds::Work;
use crate::shard::state::timers::TimerKind;
use crate::shard::{ShardError, Workers};
use crate::store::prefix_end;

/// The interval at which a mark is removed if its instance is gone.
const MARK_REVIEW_MS: u64 = 90 * 24 * 60 * 60 * 1000;

#[derive(Serialize, Deserialize)]
struct StepResult {
    id: [u64; 2],
    expires_ms: u64,
    /// The message that wrote it.
    message: Body,
}

impl StepResult {
    /// Returns the generation of the step, and whether it has completed. `Stored` in `results.ts` describes the value.
    fn progress(&self) -> (u64, bool) {
        let message = self.message.data().unwrap_or_default().to_plain();
        let field = |name: &str| message.property("value")?.property(name);
        let generation = match field("generation") {
            Some(&Data::Number(number)) => number as u64,
            _ => 0,
        };
        let has_result = field("result").is_some_and(|result| !result.is_nullish());
        let is_lost = field("isLost") == Some(&Data::from(true));
        (generation, has_result || is_lost)
    }

    /// Returns the message that replaces this one when it expires, unless the step can be forgotten.
    fn mark(&self, generation: u64) -> Option<Body> {
        let message = self.message.data().ok()?.to_plain();
        if message.property("value")?.property("completedAt").is_some() {
            return Some(self.message.clone());
        }
        let is_remembered = message.property("remembers") == Some(&Data::from(true));
        let (_, has_completed) = self.progress();
        let &Data::Number(keep_ms) = message.property("keep")? else {
            return None;
        };
        let value = Data::object_from([
            ("generation", Data::Number(generation as f64)),
            (
                "completedAt",
                Data::Number(self.expires_ms as f64 - keep_ms),
            ),
        ]);
        let mark = Data::object_from([("value", value.ok()?)]).ok()?;
        (is_remembered && has_completed).then(|| Body::from_data(mark))
    }
}

/// Returns the reply for a step that has no stored value.
fn empty_reply(round: u64) -> Body {
    if round == 0 {
        return Body::from_data(Data::Null);
    }
    let object = |name: &str, value: Data| {
        let mut properties = vm::data::PropertyTable::default();
        properties.insert(name.into(), value);
        Data::object(properties).unwrap_or_default()
    };
    let value = object("generation", Data::Number(round as f64));
    Body::from_data(object("value", value))
}

fn id_of(request: &Data) -> [u64; 2] {
    let name = request.property("id").and_then(Data::as_text);
    let hash = blake3::hash(
        name.map(|it| it.to_string_lossy())
            .unwrap_or_default()
            .as_bytes(),
    );
    let mut id = [0; 16];
    id.copy_from_slice(&hash.as_bytes()[..16]);
    let id = u128::from_be_bytes(id);
    [(id >> 64) as u64, id as u64]
}

impl Workers {
    pub(super) fn access_step_result(
        &mut self,
        owner: &Address,
        stamp: &Stamp,
        message: Body,
        intent: Intent,
    ) -> Result<(), ShardError> {
        let request = message.data().unwrap_or_default().to_plain();
        let id = id_of(&request);
        if let Some(call) = intent.call_id().filter(|call| !call.is_one_way()) {
            let body = match self.step_result(owner, id)? {
                Some(stored) => stored.message,
                None => empty_reply(self.routing.records.round(Work::Step(owner, id))?),
            };
            let from = Address::bare(owner.namespace().clone(), vm::reserved::STORED_RESULTS).ok();
            let stamp = self.routing.records.own_stamp(Some(stamp));
            let reply = Message::new(stamp, from, owner.clone(), body, Intent::Reply(call));
            self.routing.push(Job::Parcel(Parcel::Message(reply)));
            return Ok(());
        }
        self.remove_step_result(owner, id)?;
        if let Some(&Data::Number(keep_ms)) = request.property("keep") {
            self.store_step_result(owner, id, message.with_span(None), keep_ms as u64);
        }
        Ok(())
    }

    fn store_step_result(&mut self, owner: &Address, id: [u64; 2], message: Body, keep_ms: u64) {
        let records = &mut self.routing.records;
        let expires_ms = records.now_ms.saturating_add(keep_ms);
        let bytes = keys::encode_record(&StepResult {
            id,
            expires_ms,
            message,
        });
        records.meta.link(keys::STEP_RESULT, &bytes);
        if let Some(quota) = records.quotas.get_mut(owner.namespace()) {
            quota.written_bytes += bytes.len() as u64;
        }
        let store = &mut *records.store;
        store.put(&keys::step_result(owner, id), bytes);
        self.timers.set(
            store,
            TimerKind::StepResult,
            id[0],
            id[1],
            expires_ms,
            owner,
        );
    }

    fn step_result(&self, owner: &Address, id: [u64; 2]) -> Result<Option<StepResult>, ShardError> {
        let key = keys::step_result(owner, id);
        let bytes = self.routing.records.store.get(&key)?;
        Ok(bytes.map(|bytes| decode(&key, &bytes)).transpose()?)
    }

    pub(super) fn expire_step_result(
        &mut self,
        owner: &Address,
        id: [u64; 2],
    ) -> Result<(), ShardError> {
        let Some(stored) = self.step_result(owner, id)? else {
            return Ok(());
        };
        // The next execution of a step that has not completed is a retry, which needs the same keys.
        let (generation, has_completed) = stored.progress();
        let next_round = generation.saturating_add(has_completed.into());
        match stored.mark(next_round) {
            Some(mark) if self.exists(owner)? => {
                self.remove_step_result(owner, id)?;
                self.store_step_result(owner, id, mark, MARK_REVIEW_MS);
                Ok(())
            }
            _ => self.forget_step(owner, id, next_round),
        }
    }

    fn exists(&mut self, address: &Address) -> Result<bool, ShardError> {
        let taken = self.take(address)?;
        let restored = taken.map(|(handle, instance)| self.cache.put(handle, instance));
        Ok(restored.is_some())
    }

    fn forget_step(
        &mut self,
        owner: &Address,
        id: [u64; 2],
        next_round: u64,
    ) -> Result<(), ShardError> {
        let records = &mut self.routing.records;
        records.set_round(Work::Step(owner, id), next_round)?;
        self.remove_step_result(owner, id)
    }

    fn remove_step_result(&mut self, owner: &Address, id: [u64; 2]) -> Result<(), ShardError> {
        if let Some(stored) = self.step_result(owner, id)? {
            let store = &mut *self.routing.records.store;
            store.delete(&keys::step_result(owner, id));
            self.timers.cancel(
                store,
                TimerKind::StepResult,
                id[0],
                id[1],
                stored.expires_ms,
            );
        }
        Ok(())
    }

    /// Removes up to `limit` results of an instance, and returns their number.
    pub(in crate::shard) fn erase_step_results(
        &mut self,
        owner: &Address,
        limit: usize,
    ) -> Result<usize, ShardError> {
        let prefix = keys::of_instance(keys::STEP_RESULT, owner);
        let store = &self.routing.records.store;
        let page = store.scan(&prefix, prefix_end(&prefix).as_deref(), limit)?;
        for (key, bytes) in &page {
            let stored: StepResult = decode(key, bytes)?;
            // Its retention has not ended, so the step keeps its keys.
            let (generation, _) = stored.progress();
            self.forget_step(owner, stored.id, generation)?;
        }
        Ok(page.len())
    }
}
