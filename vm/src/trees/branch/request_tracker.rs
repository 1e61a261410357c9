//! The per-branch state from which idempotency keys are derived.
//!
//! A key depends on the instance, the branch's last message, the step id, the request, and the number of identical
//! requests since that message. A repeated step gets the same key, and any other step a different one. The size of this
//! state is bounded.

use serde::{Deserialize, Serialize};

use super::Wait;
use super::sent_requests::SentRequests;
use crate::commands::instruction::BlockIndex;
use crate::protocol::{RequestOptions, StepKey, step_hash};
use js::data::Address;

/// The maximum number of distinct requests counted per epoch, far more than a turn can send. On overflow, the counts
/// are cleared and a new epoch starts, so that later keys remain unique.
const STEPS_MAX: usize = 20_000;

/// The service requests of one branch.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct RequestTracker {
    /// A value mixed into every key. It is reset to the input id when the run starts or the branch accepts a message.
    epoch: [u8; 16],
    /// Boxed, because most branches send no service requests.
    state: Option<Box<TrackerState>>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct TrackerState {
    /// The hash of each distinct request in this epoch and the number of times it was sent, sorted.
    steps: Vec<(u64, u32)>,
    /// The state at the start of each open attempt, outermost first.
    tries: Vec<AttemptStart>,
    /// Whether an ancestor branch is retrying an attempt.
    repeats: bool,
    /// The pending call to a service, if any.
    call: Option<OpenCall>,
    /// The suspended wait of a call whose progress handler is running. It never outlives a turn.
    #[serde(skip)]
    held: Option<Held>,
}

#[derive(Clone, Debug, PartialEq)]
struct Held {
    progress: BlockIndex,
    wait: Wait,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct AttemptStart {
    attempt: BlockIndex,
    epoch: [u8; 16],
    steps: Vec<(u64, u32)>,
    /// Whether the attempt has failed before.
    is_retry: bool,
    /// Snapshots store it in `SentByBranch`.
    #[serde(skip)]
    sent: SentRequests,
}

/// A pending call to a service.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct OpenCall {
    /// Its number within the run.
    pub(crate) number: u64,
    pub(crate) service: Address,
    pub(crate) options: RequestOptions,
}

impl RequestTracker {
    /// Starts a new epoch when the branch receives a message or the run starts.
    pub(crate) fn start_epoch(&mut self, message: [u8; 16]) {
        self.epoch = message;
        if let Some(state) = &mut self.state {
            state.steps.clear();
        }
        self.shrink();
    }

    pub(crate) fn call(&self) -> Option<&OpenCall> {
        self.state.as_ref()?.call.as_ref()
    }

    pub(crate) fn begin_call(&mut self, call: OpenCall) {
        self.state.get_or_insert_default().call = Some(call);
    }

    /// Records that the request has ended with an error, so the next attempt is sent as a new request with attempt
    /// number 1.
    pub(crate) fn reset_attempts(&mut self) {
        if let Some(call) = self.state.as_mut().and_then(|state| state.call.as_mut()) {
            call.options.attempt = 0;
            call.options.may_repeat = true;
        }
    }

    /// Returns the request options for attempt number `attempt` of the pending call.
    pub(crate) fn retry_options(&mut self, attempt: u32) -> Option<RequestOptions> {
        let call = self.state.as_mut()?.call.as_mut()?;
        if call.options.attempt == 0 {
            call.options.attempt = 1;
            return Some(call.options);
        }
        Some(RequestOptions {
            attempt,
            ..call.options
        })
    }

    pub(crate) fn end_call(&mut self) -> Option<OpenCall> {
        let call = self.state.as_mut()?.call.take();
        self.shrink();
        call
    }

    /// Saves the wait of a call while its progress handler runs.
    pub(crate) fn hold(&mut self, progress: BlockIndex, wait: Wait) {
        self.state.get_or_insert_default().held = Some(Held { progress, wait });
    }

    /// Takes the wait that `hold` saved.
    pub(crate) fn held(&mut self) -> Option<Wait> {
        let held = self.state.as_mut()?.held.take();
        self.shrink();
        held.map(|held| held.wait)
    }

    /// Takes the wait that `hold` saved, if leaving the block `left` exits the progress handler and abandons the call.
    pub(crate) fn take_abandoned(
        &mut self,
        prune_attempts: BlockIndex,
        frames: &[BlockIndex],
    ) -> Option<Wait> {
        let held = self.state.as_ref()?.held.as_ref()?;
        let goes_back = held.progress == prune_attempts || frames.contains(&held.progress);
        if goes_back { None } else { self.held() }
    }

    /// Derives the idempotency key of a request, and counts the request so that an identical one gets another key.
    pub(crate) fn key(&mut self, worker: &Address, step_id: u32, request: &[u8]) -> StepKey {
        let step = step_hash(b"step", &[&step_id.to_le_bytes(), request]);
        let mut short = [0; 8];
        short.copy_from_slice(&step[..8]);
        let before = self.count(u64::from_le_bytes(short));
        let worker = worker.to_string();
        StepKey(step_hash(
            b"key",
            &[worker.as_bytes(), &self.epoch, &step, &before.to_le_bytes()],
        ))
    }

    /// Counts a step, and returns the number of its earlier occurrences.
    fn count(&mut self, step: u64) -> u32 {
        if self.step_count() >= STEPS_MAX {
            self.next_epoch();
        }
        let steps = &mut self.state.get_or_insert_default().steps;
        match steps.binary_search_by_key(&step, |(known, _)| *known) {
            Ok(at) => {
                let before = steps[at].1;
                steps[at].1 = before.saturating_add(1);
                before
            }
            Err(at) => {
                steps.insert(at, (step, 1));
                0
            }
        }
    }

    pub(crate) fn step_count(&self) -> usize {
        self.state.as_ref().map_or(0, |state| state.steps.len())
    }

    /// Starts a new epoch, in which all keys differ from earlier ones.
    pub(crate) fn next_epoch(&mut self) {
        self.epoch = step_hash(b"anew", &[&self.epoch]);
        if let Some(state) = &mut self.state {
            state.steps.clear();
        }
        self.shrink();
    }

    /// Returns the initial tracker for a child branch.
    pub(crate) fn for_branch(&self) -> RequestTracker {
        let steps = self.state.as_ref().map(|state| state.steps.clone());
        let state = TrackerState {
            steps: steps.unwrap_or_default(),
            repeats: self.repeats(),
            ..TrackerState::default()
        };
        RequestTracker {
            epoch: self.epoch,
            state: (state != TrackerState::default()).then(|| Box::new(state)),
        }
    }

    /// Returns the initial tracker for a concurrent `forEach` item. It depends on the item's value, so a retry of the
    /// loop derives the same keys. Duplicate items are distinguished by their order.
    pub(crate) fn for_item(
        &mut self,
        worker: &Address,
        step_id: u32,
        for_item: &[u8],
    ) -> RequestTracker {
        let repeats = self.repeats();
        let StepKey(epoch) = self.key(worker, step_id, for_item);
        let state = repeats.then(|| {
            Box::new(TrackerState {
                repeats,
                ..TrackerState::default()
            })
        });
        RequestTracker { epoch, state }
    }

    /// Merges the tracker of a child branch that has ended.
    pub(crate) fn join(&mut self, inner: &RequestTracker) {
        if inner.epoch != self.epoch {
            self.epoch = step_hash(b"join", &[&self.epoch, &inner.epoch]);
            if let Some(state) = &mut self.state {
                state.steps.clear();
            }
            return self.shrink();
        }
        let Some(inner) = inner.state.as_ref().filter(|state| !state.steps.is_empty()) else {
            return;
        };
        let steps = &mut self.state.get_or_insert_default().steps;
        for (step, count) in &inner.steps {
            match steps.binary_search_by_key(step, |(known, _)| *known) {
                Ok(at) => steps[at].1 = steps[at].1.max(*count),
                Err(at) => steps.insert(at, (*step, *count)),
            }
        }
    }

    /// Saves the state at the start of an attempt that can be retried.
    pub(crate) fn begin_attempt(&mut self, attempt: BlockIndex) {
        let epoch = self.epoch;
        let state = self.state.get_or_insert_default();
        let steps = state.steps.clone();
        state.tries.push(AttemptStart {
            attempt,
            epoch,
            steps,
            is_retry: false,
            sent: SentRequests::default(),
        });
    }

    /// Restores the state for a retry, so that the attempt's steps get the same keys.
    pub(crate) fn rewind(&mut self, attempt: BlockIndex) {
        let Some(state) = &mut self.state else {
            return;
        };
        let mut tries = state.tries.iter_mut();
        if let Some(kept) = tries.find(|kept| kept.attempt == attempt) {
            kept.is_retry = true;
            kept.sent.begin_retry();
            self.epoch = kept.epoch;
            state.steps = kept.steps.clone();
        }
    }

    /// Returns whether an earlier try may already have performed the next step.
    pub(crate) fn repeats(&self) -> bool {
        self.state
            .as_ref()
            .is_some_and(|state| state.repeats || state.tries.iter().any(|kept| kept.is_retry))
    }

    /// Gives all open attempts new epochs after an undo, so that a retry uses new keys.
    pub(crate) fn undo(&mut self) {
        let tries = self.state.iter_mut().flat_map(|state| &mut state.tries);
        for kept in tries {
            kept.epoch = step_hash(b"undone", &[&kept.epoch]);
            kept.sent = SentRequests::default();
        }
    }

    /// Iterates over the writes of each open attempt, outermost first.
    pub(crate) fn sent(&self) -> impl Iterator<Item = &SentRequests> {
        let tries = self.state.iter().flat_map(|state| &state.tries);
        tries.map(|kept| &kept.sent)
    }

    pub(crate) fn sent_mut(&mut self) -> impl Iterator<Item = &mut SentRequests> {
        let tries = self.state.iter_mut().flat_map(|state| &mut state.tries);
        tries.map(|kept| &mut kept.sent)
    }

    /// Returns whether an open attempt may repeat the current step.
    pub(crate) fn may_repeat(&self) -> bool {
        self.state
            .as_ref()
            .is_some_and(|state| !state.tries.is_empty())
    }

    /// Drops the attempts that are no longer open.
    pub(crate) fn prune_attempts(&mut self, frames: &[BlockIndex]) {
        if let Some(state) = &mut self.state {
            state.tries.retain(|kept| frames.contains(&kept.attempt));
            self.shrink();
        }
    }

    /// Updates block indices after a migration.
    pub(crate) fn renumber_blocks(&mut self, renamed: impl Fn(BlockIndex) -> Option<BlockIndex>) {
        let Some(state) = &mut self.state else {
            return;
        };
        state.tries.retain_mut(|kept| {
            let attempt = renamed(kept.attempt);
            kept.attempt = attempt.unwrap_or(kept.attempt);
            attempt.is_some()
        });
        self.shrink();
    }

    /// Sets the open retryable attempts after a migration, outermost first. An attempt that has just gained `retry` is
    /// assumed to have started at the last message.
    pub(crate) fn set_attempts(&mut self, attempts: &[BlockIndex]) {
        if attempts.is_empty() {
            return;
        }
        let epoch = self.epoch;
        let state = self.state.get_or_insert_default();
        let known = std::mem::take(&mut state.tries);
        let tries = attempts.iter().map(|attempt| {
            let kept = known.iter().find(|kept| kept.attempt == *attempt);
            kept.cloned().unwrap_or(AttemptStart {
                attempt: *attempt,
                epoch,
                steps: Vec::new(),
                is_retry: false,
                sent: SentRequests::default(),
            })
        });
        state.tries = tries.collect();
    }

    /// Frees the boxed state if it is empty.
    fn shrink(&mut self) {
        if self.state.as_deref() == Some(&TrackerState::default()) {
            self.state = None;
        }
    }
}

/// Returns an instruction's id in idempotency keys. The id equals the instruction's index unless the run has migrated.
pub(crate) fn step_id_of(step_ids: &[(u32, u32)], instruction: u32) -> u32 {
    let found = step_ids.binary_search_by_key(&instruction, |(instruction, _)| *instruction);
    found.map_or(instruction, |at| step_ids[at].1)
}

/// Returns the key of a step that has been undone `generation` times.
pub(crate) fn renewed_key(key: StepKey, generation: u32) -> StepKey {
    match generation {
        0 => key,
        _ => StepKey(step_hash(b"renewed", &[&key.0, &generation.to_le_bytes()])),
    }
}

/// Derives an id for a `forEach` item from its encoded value and from `outer`, the id of the enclosing item.
pub(crate) fn scope_of(outer: [u8; 16], item: &[u8]) -> [u8; 16] {
    step_hash(b"scope", &[&outer, item])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(tracker: &mut RequestTracker, step_id: u32, request: &[u8]) -> StepKey {
        tracker.key(&Address::keyed("Shop", "a"), step_id, request)
    }

    #[test]
    fn a_step_that_is_repeated_keeps_its_key_and_others_have_others() {
        let mut tracker = RequestTracker::default();
        tracker.start_epoch([1; 16]);
        tracker.begin_attempt(BlockIndex(0));
        let first = [key(&mut tracker, 1, b"a"), key(&mut tracker, 1, b"b")];
        assert_ne!(first[0], first[1]);
        let again = key(&mut tracker, 1, b"a");
        assert_ne!(again, first[0], "the next loop iteration");
        tracker.rewind(BlockIndex(0));
        assert_eq!(
            key(&mut tracker, 1, b"b"),
            first[1],
            "the remainder of a loop"
        );
        tracker.undo();
        tracker.rewind(BlockIndex(0));
        assert_ne!(key(&mut tracker, 1, b"a"), first[0], "an undone step");
        tracker.start_epoch([2; 16]);
        assert_ne!(key(&mut tracker, 1, b"a"), first[0], "another message");
    }

    #[test]
    fn branches_continue_the_step_counts() {
        let mut outer = RequestTracker::default();
        outer.start_epoch([1; 16]);
        let mut inner = outer.for_branch();
        let first = key(&mut inner, 1, b"a");
        outer.join(&inner);
        let mut inner = outer.for_branch();
        assert_ne!(key(&mut inner, 1, b"a"), first, "the next iteration");
        inner.start_epoch([2; 16]);
        outer.join(&inner);
        let mut inner = outer.for_branch();
        assert_ne!(key(&mut inner, 1, b"a"), first, "after a message");
    }

    #[test]
    fn the_step_table_is_bounded() {
        let mut tracker = RequestTracker::default();
        for step in 0..2 * STEPS_MAX as u32 {
            key(&mut tracker, step, b"");
        }
        assert!(tracker.step_count() <= STEPS_MAX);
    }
}
