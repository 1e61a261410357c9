//! [`Ledger`]: the part of the task table that exists from semantics version 5. It is stored, so fields never change.
//!
//! It holds the facts from which keys and undos are decided. A record is dropped once no retry, undo or report can
//! need it, so the ledger does not grow with the age of a run.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::records::{Cached, RecordId, Records, Tag};
use super::{Location, RECORD_BYTES, RequestHash};
use crate::protocol::{CallId, Cause, FailedMessage, KeyOrigin, Row, Rows, StepKey};
use js::data::Data;
use js::data::value::HeapId;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Ledger {
    pub(crate) spaces: Records<KeySpace>,
    /// Sorted by sequence number.
    pub(crate) requests: Records<SentRequest>,
    /// Sorted by scope.
    pub(crate) steps: Records<StepRecord>,
    /// The causes of an async function's open waits, oldest first. Earlier waits have the cause of the run.
    pub(crate) causes: Vec<CauseRange>,
    pub(crate) library_keys: Records<LibraryKey>,
    /// The messages of the running handlers that have no caller, by scope.
    pub(crate) messages: Vec<(HeapId, FailedMessage)>,
    /// The calls that were cancelled before their handler started, oldest first.
    pub(crate) cancelled_calls: VecDeque<CallId>,
    /// The last turn in which `receive` accepted a message while the ledger had requests.
    pub(crate) last_message_turn: u64,
    /// Whether the script has stopped waiting for any promise. Otherwise no call can be abandoned.
    pub(crate) has_abandoned: bool,
}

/// The requests that one cause has led to, counted by their content.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct KeySpace {
    /// The scope of a handler, of a step with `key`, or of a step's undo.
    pub(crate) scope: Option<HeapId>,
    pub(crate) cause: Cause,
    /// How often all counts were reset.
    pub(crate) epoch: u64,
    /// How often the counts of each kind of request were reset since then.
    pub(crate) kind_epochs: Vec<(u32, u64)>,
    /// Whether a saga that had undos has completed.
    pub(crate) has_committed: bool,
    /// Whether a saga has run undos.
    pub(crate) has_undone: bool,
    /// Whether a request that has no undo has succeeded.
    pub(crate) has_effect: bool,
    /// The last 48 bits of the first UUIDs that the work has generated. Keys derive from their positions instead.
    pub(crate) generated: Vec<u64>,
    pub(crate) counts: Rows<RequestCount>,
    /// Whether its scope is known to be that of a recorded step, or of that step's undo.
    #[serde(skip)]
    pub(crate) has_step: Cached<bool>,
}

impl KeySpace {
    pub(crate) fn new(scope: Option<HeapId>, cause: Cause) -> KeySpace {
        KeySpace {
            scope,
            cause,
            epoch: 0,
            kind_epochs: Vec::new(),
            has_committed: false,
            has_undone: false,
            has_effect: false,
            generated: Vec::new(),
            counts: Rows::default(),
            has_step: Cached::default(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RequestCount {
    pub(crate) kind: u32,
    pub(crate) content: u64,
    pub(crate) count: u64,
    /// The last turn that derived a key for it.
    pub(crate) turn: u64,
}

/// Counts have their own bound.
impl Row for RequestCount {
    fn stored_bytes(&self) -> u64 {
        0
    }
}

/// The cause of the timers and calls from these numbers up to those of the next range.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct CauseRange {
    pub(crate) first_timer: u64,
    pub(crate) first_call: u64,
    pub(crate) cause: Cause,
}

/// The hashes by which requests are compared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Fingerprint {
    /// The target and the whole message, without HTTP headers.
    pub(crate) exact: RequestHash,
    /// The HTTP headers that select an account, and an idempotency key that the script has chosen.
    pub(crate) headers: u64,
    /// The hash of that key, before any renewal.
    pub(crate) chosen: Option<StepKey>,
    /// The target's name and the method.
    pub(crate) kind: u32,
    /// The target, the message and `headers`, without recent times and the random values of the turn.
    pub(crate) content: u64,
    /// Those random values, or 0.
    pub(crate) random: u64,
    /// Whether the message contains the time of its turn.
    pub(crate) has_time: bool,
    /// The names of the enclosing steps, or 0.
    pub(crate) path: u64,
}

/// A request or a child, across all its repetitions.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct SentRequest {
    /// The sequence number of its latest call.
    pub(crate) sequence: u64,
    pub(crate) key: StepKey,
    pub(crate) origin: KeyOrigin,
    /// The key that the script chose, before any renewal.
    pub(crate) explicit: Option<StepKey>,
    pub(crate) fingerprint: Fingerprint,
    pub(crate) target: Arc<str>,
    pub(crate) scope: Option<HeapId>,
    pub(crate) at: Location,
    /// The turn and the time of its latest call.
    pub(crate) turn: u64,
    pub(crate) time_ms: u64,
    pub(crate) link: Link,
    pub(crate) outcome: RequestOutcome,
    /// The first message, if a retry may produce a different one.
    pub(crate) message: Option<Data>,
    /// The random idempotency header with which it was sent.
    pub(crate) library_key: Option<String>,
    /// The reply of a worker or child, which keeps no replies by key as a service does.
    pub(crate) reply: Option<Data>,
    /// See [`Cause::generation`].
    pub(crate) generation: u32,
    /// Whether it is an HTTP request that has no effect.
    pub(crate) is_read: bool,
    /// Whether its timeout is short enough for a cancellation to wait for it.
    pub(crate) has_short_timeout: bool,
    /// Whether a bare `undo` may have reversed it.
    pub(crate) may_be_undone: bool,
    /// Whether a retry has left it out, or has sent a different request of the same kind in its place.
    pub(crate) is_bypassed: bool,
    /// Whether it succeeded after the script had received an error for it, and no undo is known to cover it.
    pub(crate) is_missed: bool,
    pub(crate) is_reported: bool,
    /// Whether an open `attempt` or saga is known to need it.
    #[serde(skip)]
    pub(crate) is_held: Cached<bool>,
}

impl SentRequest {
    /// Returns whether it may have had an effect that the run does not know of.
    pub(crate) fn is_in_doubt(&self) -> bool {
        (self.outcome == RequestOutcome::Unknown || self.is_missed) && !self.is_read
    }

    /// Returns whether its call has ended in a doubt that has not been reported.
    pub(crate) fn needs_report(&self) -> bool {
        self.link == Link::Closed && self.is_in_doubt() && !self.is_reported
    }

    /// Iterates over the keys that the script has chosen for it, which only a renewal changes.
    pub(crate) fn own_keys(&self) -> impl Iterator<Item = StepKey> + use<> {
        self.explicit.into_iter().chain(self.fingerprint.chosen)
    }

    pub(crate) fn may_have_effect(&self) -> bool {
        self.outcome != RequestOutcome::Rejected && !self.is_read
    }

    pub(crate) fn cause(&self) -> Cause {
        Cause {
            id: self.key.0,
            generation: self.generation,
        }
    }

    fn stored_bytes(&self) -> u64 {
        let values = self.message.iter().chain(&self.reply);
        values.map(Data::stored_bytes).sum()
    }
}

/// Who waits for the latest call of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Link {
    /// Nobody: it is not among the open calls.
    Closed,
    /// The script.
    Awaited,
    /// Nobody yet. A call to a worker stays open after its timeout, so that a retry can take its reply.
    Detached,
    /// A cancellation.
    Draining,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum RequestOutcome {
    Unknown,
    Succeeded,
    Rejected,
    /// Its handler or child was cancelled, and may have done a part of its work.
    Cancelled,
}

/// One execution of `step`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct StepRecord {
    pub(crate) scope: HeapId,
    pub(crate) name: Arc<str>,
    /// The hash of its name and key, and those of the enclosing steps.
    pub(crate) path: u64,
    /// Its `key` option, before any renewal.
    pub(crate) explicit: Option<StepKey>,
    /// The key of its first request that may have an effect.
    pub(crate) first_key: Option<StepKey>,
    /// A record of the values that its function has captured, if a retry may reach the step again.
    pub(crate) inputs: Option<HeapId>,
    /// The hash of the objects that the inputs refer to, when it began or, later, when it ended.
    pub(crate) state: u64,
    /// The hash of the variables that its callers had captured when it began, such as a counter outside an `attempt`.
    pub(crate) caller_state: u64,
    /// Whether the objects of its inputs changed while it ran.
    pub(crate) has_outputs: bool,
    /// An array that holds its result, and the hash of that result when it was returned.
    pub(crate) result: Option<HeapId>,
    pub(crate) result_hash: u64,
    pub(crate) clock: StepClock,
    /// Whether no HTTP request of its undo has succeeded. `None` before the first reply.
    pub(crate) is_undo_refused: Option<bool>,
    /// The function that its saga holds.
    pub(crate) undo: Option<HeapId>,
    pub(crate) undo_scope: Option<HeapId>,
    /// The seed of its random values, and how many its current try has drawn from `Math.random` and `crypto`.
    pub(crate) seed: Option<[u8; 16]>,
    pub(crate) draws: [u64; 2],
    pub(crate) is_running: bool,
    pub(crate) has_retry: bool,
    /// Whether one of its requests has taken effect.
    pub(crate) has_effect: bool,
    /// The position of a call whose worker failed after a part of its work had taken effect.
    pub(crate) partial_call: Option<Location>,
    /// Whether a retry must run its function again, even if it has a result.
    pub(crate) must_rerun: bool,
    /// Whether an open `attempt` or saga is known to need it.
    #[serde(skip)]
    pub(crate) is_held: Cached<bool>,
    #[serde(skip)]
    pub(crate) signature: Cached<Option<Signature>>,
}

/// A hash of the primitive inputs of a step. A step that repeats it has the same one, if it omits the same inputs.
#[derive(Clone, Copy)]
pub(crate) struct Signature {
    /// A bit for each input that the step has assigned.
    pub(crate) omitted: u32,
    pub(crate) hash: u64,
}

impl Signature {
    pub(crate) fn tag(self, path: u64) -> Tag {
        Tag {
            variant: self.omitted,
            ..Tag::of_pair(path, self.hash)
        }
    }
}

impl StepRecord {
    pub(crate) fn new(scope: HeapId, name: &str, path: u64) -> StepRecord {
        StepRecord {
            scope,
            name: name.into(),
            path,
            explicit: None,
            first_key: None,
            inputs: None,
            state: 0,
            caller_state: 0,
            has_outputs: false,
            result: None,
            result_hash: 0,
            clock: StepClock::default(),
            is_undo_refused: None,
            undo: None,
            undo_scope: None,
            seed: None,
            draws: [0; 2],
            is_running: true,
            has_retry: false,
            has_effect: false,
            partial_call: None,
            must_rerun: false,
            is_held: Cached::default(),
            signature: Cached::default(),
        }
    }
}

/// The first time that a step has read. Once a request may contain it, every try reads it again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct StepClock {
    pub(crate) time_ms: u64,
    /// The turn in which the current try first read the clock.
    pub(crate) turn: Option<u64>,
    pub(crate) is_pinned: bool,
}

/// A random idempotency header. A library that retries on its own sends it again, and must get the same key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct LibraryKey {
    /// The hash of the header's value and of the request.
    pub(crate) given: u64,
    pub(crate) key: StepKey,
    /// The value that was sent instead, or `None` for `key`.
    pub(crate) sent: Option<String>,
}

impl Ledger {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        let records = self.spaces.len()
            + self.steps.len()
            + self.causes.len()
            + self.library_keys.len()
            + self.messages.len()
            + self.cancelled_calls.len();
        records == 0 && self.requests.is_empty() && !self.has_abandoned
    }

    pub(crate) fn stored_bytes(&self) -> u64 {
        self.steps.len() as u64 * RECORD_BYTES + self.requests.total(SentRequest::stored_bytes)
    }

    /// Returns the request whose latest call has this number.
    pub(crate) fn request_of_call(&self, number: u64) -> Option<RecordId> {
        let sequence = CallId::sequence(number);
        self.requests.find_sorted(sequence, |sent| sent.sequence)
    }

    pub(crate) fn all_with_key(
        &self,
        key: StepKey,
    ) -> impl Iterator<Item = (RecordId, &SentRequest)> {
        let found = self
            .requests
            .tagged(SentRequest::BY_KEY, Tag::of_hash(&key.0));
        found.filter(move |(_, sent)| sent.key == key)
    }

    pub(crate) fn request_with_key(&self, key: StepKey) -> Option<&SentRequest> {
        Some(self.all_with_key(key).last()?.1)
    }

    /// Returns the requests that have one of these keys, in order.
    pub(crate) fn requests_with_keys(&self, keys: &BTreeSet<StepKey>) -> Vec<RecordId> {
        // Reading a list costs less than searching it for most of its records.
        if keys.len() > self.requests.len() / 8 {
            let found = self
                .requests
                .entries()
                .filter(|(_, sent)| keys.contains(&sent.key));
            return found.map(|(id, _)| id).collect();
        }
        let found = keys.iter().flat_map(|key| self.all_with_key(*key));
        let mut ids: Vec<RecordId> = found.map(|(id, _)| id).collect();
        ids.sort_unstable();
        ids
    }

    pub(crate) fn remove_requests(&mut self, keys: &BTreeSet<StepKey>) {
        for id in self.requests_with_keys(keys) {
            self.requests.remove(id);
        }
    }

    pub(crate) fn step_at(&self, scope: HeapId) -> Option<RecordId> {
        self.steps
            .find_sorted(scope.index(), |step| step.scope.index())
    }

    /// Returns the first step that is not older than a scope.
    pub(crate) fn first_step_from(&self, scope: HeapId) -> RecordId {
        self.steps
            .lower_bound(scope.index(), |step| step.scope.index())
    }

    pub(crate) fn running_steps(&self) -> impl Iterator<Item = &StepRecord> {
        let running = self.steps.tagged(StepRecord::RUNNING, Tag::SET);
        running.map(|(_, step)| step)
    }

    /// Returns whether a scope is that of a step or of its undo.
    pub(crate) fn belongs_to_step(&self, scope: HeapId) -> bool {
        let mut undone = self
            .steps
            .tagged(StepRecord::BY_UNDO_SCOPE, Tag::of_node(Some(scope)));
        self.step_at(scope).is_some() || undone.next().is_some()
    }

    /// Removes a step. Its key spaces stay until the next pruning.
    pub(crate) fn remove_step(&mut self, id: RecordId) -> StepRecord {
        let step = self.steps.remove(id);
        self.release_space(Some(step.scope));
        self.release_space(step.undo_scope);
        step
    }

    pub(crate) fn set_undo_scope(&mut self, step: RecordId, scope: Option<HeapId>) {
        let earlier = std::mem::replace(&mut self.steps[step].undo_scope, scope);
        self.release_space(earlier);
    }

    fn release_space(&mut self, scope: Option<HeapId>) {
        if scope.is_some() {
            for id in self.spaces.ids(KeySpace::BY_SCOPE, Tag::of_node(scope)) {
                self.spaces.cache_mut(id).has_step.0 = false;
            }
        }
    }

    /// Iterates over the key spaces of exactly this scope.
    pub(crate) fn spaces_of(
        &self,
        scope: Option<HeapId>,
    ) -> impl Iterator<Item = (RecordId, &KeySpace)> {
        self.spaces.tagged(KeySpace::BY_SCOPE, Tag::of_node(scope))
    }

    /// Adds the nodes that the ledger names; see [`super::Table::roots_from`].
    pub(super) fn add_roots<'a>(&'a mut self, roots: &mut Vec<&'a mut HeapId>, first: u32) {
        roots.extend(self.messages.iter_mut().map(|(scope, _)| scope));
        self.spaces.add_roots(roots, first);
        self.requests.add_roots(roots, first);
        self.steps.add_roots(roots, first);
    }
}
