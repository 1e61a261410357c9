//! The per-branch state from which idempotency keys are derived.
//!
//! A key depends on the instance, the branch's last message, the step id, the request, and the number of identical
//! requests since that message. A repeated step gets the same key, and any other step a different one. The size of this
//! state is bounded.

use super::{StepKey, Terms, Wait};
use crate::commands::instruction::BlockIndex;
use crate::data::Address;
use serde::{Deserialize, Serialize};

/// The maximum number of distinct steps counted since a message, far more than a turn can send. Beyond it, a new epoch
/// starts.
const STEPS_MAX: usize = 20_000;

/// The service requests of one branch.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Asked {
    /// The current epoch: initially the id of the branch's last message, or of the start of the run.
    since: [u8; 16],
    /// Boxed, because most branches have none of this.
    past: Option<Box<Past>>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Past {
    /// The hash and count of each step in this epoch, sorted.
    steps: Vec<(u64, u32)>,
    /// The state at the start of each open attempt, outermost first.
    tries: Vec<Try>,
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
struct Try {
    attempt: BlockIndex,
    since: [u8; 16],
    steps: Vec<(u64, u32)>,
    /// Whether it has failed before.
    again: bool,
}

/// A pending call to a service.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct OpenCall {
    /// Its number within the run.
    pub(crate) number: u64,
    pub(crate) service: Address,
    pub(crate) terms: Terms,
}

impl Asked {
    /// Starts a new epoch when the branch receives a message or the run starts.
    pub(crate) fn took(&mut self, message: [u8; 16]) {
        self.since = message;
        if let Some(past) = &mut self.past {
            past.steps.clear();
        }
        self.tidy();
    }

    /// Returns the pending call to a service.
    pub(crate) fn call(&self) -> Option<&OpenCall> {
        self.past.as_ref()?.call.as_ref()
    }

    /// Records a pending call to a service.
    pub(crate) fn begin_call(&mut self, call: OpenCall) {
        self.past.get_or_insert_default().call = Some(call);
    }

    /// Records that the request has ended with an error, so the next attempt is sent as a new request with attempt
    /// number 1.
    pub(crate) fn refuse_call(&mut self) {
        if let Some(call) = self.past.as_mut().and_then(|past| past.call.as_mut()) {
            call.terms.attempt = 0;
            call.terms.may_repeat = true;
        }
    }

    /// Returns the request options for attempt number `attempt` of the pending call.
    pub(crate) fn ask_again(&mut self, attempt: u32) -> Option<Terms> {
        let call = self.past.as_mut()?.call.as_mut()?;
        if call.terms.attempt == 0 {
            call.terms.attempt = 1;
            return Some(call.terms);
        }
        Some(Terms {
            attempt,
            ..call.terms
        })
    }

    /// Removes and returns the pending call.
    pub(crate) fn end_call(&mut self) -> Option<OpenCall> {
        let call = self.past.as_mut()?.call.take();
        self.tidy();
        call
    }

    /// Saves the wait of a call while its progress handler runs.
    pub(crate) fn hold(&mut self, progress: BlockIndex, wait: Wait) {
        self.past.get_or_insert_default().held = Some(Held { progress, wait });
    }

    /// Takes the wait that `hold` saved.
    pub(crate) fn held(&mut self) -> Option<Wait> {
        let held = self.past.as_mut()?.held.take();
        self.tidy();
        held.map(|held| held.wait)
    }

    /// Takes the saved wait if leaving the block `left` jumped out of the progress handler, which abandons the call.
    pub(crate) fn given_up(&mut self, left: BlockIndex, frames: &[BlockIndex]) -> Option<Wait> {
        let held = self.past.as_ref()?.held.as_ref()?;
        let goes_back = held.progress == left || frames.contains(&held.progress);
        match goes_back {
            true => None,
            false => self.held(),
        }
    }

    /// Returns the key of the next step.
    pub(crate) fn key(&mut self, worker: &Address, place: u32, request: &[u8]) -> StepKey {
        let step = hash(b"step", &[&place.to_le_bytes(), request]);
        let mut short = [0; 8];
        short.copy_from_slice(&step[..8]);
        let before = self.count(u64::from_le_bytes(short));
        let worker = worker.to_string();
        StepKey(hash(
            b"key",
            &[worker.as_bytes(), &self.since, &step, &before.to_le_bytes()],
        ))
    }

    /// Counts a step, and returns the number of its earlier occurrences.
    fn count(&mut self, step: u64) -> u32 {
        if self.step_count() >= STEPS_MAX {
            self.begin_anew();
        }
        let steps = &mut self.past.get_or_insert_default().steps;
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
        self.past.as_ref().map_or(0, |past| past.steps.len())
    }

    /// Starts a new epoch, in which all keys differ from earlier ones.
    pub(crate) fn begin_anew(&mut self) {
        self.since = hash(b"anew", &[&self.since]);
        if let Some(past) = &mut self.past {
            past.steps.clear();
        }
        self.tidy();
    }

    /// Returns the initial tracker for a child branch.
    pub(crate) fn inside(&self) -> Asked {
        let steps = self.past.as_ref().map(|past| past.steps.clone());
        let past = Past {
            steps: steps.unwrap_or_default(),
            repeats: self.repeats(),
            ..Past::default()
        };
        Asked {
            since: self.since,
            past: (past != Past::default()).then(|| Box::new(past)),
        }
    }

    /// Returns the initial tracker for the branch of a loop item. A repeated loop gives equal items the same tracker,
    /// and duplicates are distinguished by their order.
    pub(crate) fn item(&mut self, worker: &Address, place: u32, item: &[u8]) -> Asked {
        let repeats = self.repeats();
        let StepKey(since) = self.key(worker, place, item);
        let past = repeats.then(|| {
            Box::new(Past {
                repeats,
                ..Past::default()
            })
        });
        Asked { since, past }
    }

    /// Merges the tracker of a child branch that has ended.
    pub(crate) fn join(&mut self, inner: &Asked) {
        if inner.since != self.since {
            self.since = hash(b"join", &[&self.since, &inner.since]);
            if let Some(past) = &mut self.past {
                past.steps.clear();
            }
            return self.tidy();
        }
        let Some(inner) = inner.past.as_ref().filter(|past| !past.steps.is_empty()) else {
            return;
        };
        let steps = &mut self.past.get_or_insert_default().steps;
        for (step, count) in &inner.steps {
            match steps.binary_search_by_key(step, |(known, _)| *known) {
                Ok(at) => steps[at].1 = steps[at].1.max(*count),
                Err(at) => steps.insert(at, (*step, *count)),
            }
        }
    }

    /// Saves the state at the start of an attempt that can be retried.
    pub(crate) fn begin_tries(&mut self, attempt: BlockIndex) {
        let since = self.since;
        let past = self.past.get_or_insert_default();
        let steps = past.steps.clone();
        past.tries.push(Try {
            attempt,
            since,
            steps,
            again: false,
        });
    }

    /// Restores the state for a retry, so that the attempt's steps get the same keys.
    pub(crate) fn try_again(&mut self, attempt: BlockIndex) {
        let Some(past) = &mut self.past else {
            return;
        };
        let mut tries = past.tries.iter_mut();
        if let Some(kept) = tries.find(|kept| kept.attempt == attempt) {
            kept.again = true;
            self.since = kept.since;
            past.steps = kept.steps.clone();
        }
    }

    /// Returns whether an earlier try may already have performed the next step.
    pub(crate) fn repeats(&self) -> bool {
        self.past
            .as_ref()
            .is_some_and(|past| past.repeats || past.tries.iter().any(|kept| kept.again))
    }

    /// Gives all open attempts new epochs after an undo, so that a retry uses new keys.
    pub(crate) fn undo(&mut self) {
        let tries = self.past.iter_mut().flat_map(|past| &mut past.tries);
        tries.for_each(|kept| kept.since = hash(b"undone", &[&kept.since]));
    }

    /// Returns whether an open attempt may repeat the current step.
    pub(crate) fn may_repeat(&self) -> bool {
        self.past
            .as_ref()
            .is_some_and(|past| !past.tries.is_empty())
    }

    /// Drops the attempts that are no longer open.
    pub(crate) fn left(&mut self, frames: &[BlockIndex]) {
        if let Some(past) = &mut self.past {
            past.tries.retain(|kept| frames.contains(&kept.attempt));
            self.tidy();
        }
    }

    /// Updates block indices after a migration.
    pub(crate) fn moved(&mut self, renamed: impl Fn(BlockIndex) -> Option<BlockIndex>) {
        let Some(past) = &mut self.past else {
            return;
        };
        past.tries.retain_mut(|kept| {
            let attempt = renamed(kept.attempt);
            kept.attempt = attempt.unwrap_or(kept.attempt);
            attempt.is_some()
        });
        self.tidy();
    }

    /// Sets the open retryable attempts after a migration, outermost first. An attempt that has just gained `retry` is
    /// assumed to have started at the last message.
    pub(crate) fn stands_in(&mut self, attempts: &[BlockIndex]) {
        if attempts.is_empty() {
            return;
        }
        let since = self.since;
        let past = self.past.get_or_insert_default();
        let known = std::mem::take(&mut past.tries);
        let tries = attempts.iter().map(|attempt| {
            let kept = known.iter().find(|kept| kept.attempt == *attempt);
            kept.cloned().unwrap_or(Try {
                attempt: *attempt,
                since,
                steps: Vec::new(),
                again: false,
            })
        });
        past.tries = tries.collect();
    }

    /// Frees the boxed state if it is empty.
    fn tidy(&mut self) {
        if self.past.as_deref() == Some(&Past::default()) {
            self.past = None;
        }
    }
}

/// Returns the step id of an instruction. It equals the instruction's index unless the run has migrated.
pub(crate) fn number_of(places: &[(u32, u32)], place: u32) -> u32 {
    let found = places.binary_search_by_key(&place, |(place, _)| *place);
    found.map_or(place, |at| places[at].1)
}

/// Returns the idempotency key for an explicit `key` option. It is the same in all runs of an instance, and unique to
/// that instance.
pub(crate) fn own_key(worker: &Address, key: &str) -> StepKey {
    let worker = worker.to_string();
    StepKey(hash(b"own", &[worker.as_bytes(), key.as_bytes()]))
}

/// Returns the key of a step that has been undone `generation` times.
pub(crate) fn renewed_key(key: StepKey, generation: u32) -> StepKey {
    match generation {
        0 => key,
        _ => StepKey(hash(b"renewed", &[&key.0, &generation.to_le_bytes()])),
    }
}

/// Returns the scope of a loop item inside the scope `outer`.
pub(crate) fn scope_of(outer: [u8; 16], item: &[u8]) -> [u8; 16] {
    hash(b"scope", &[&outer, item])
}

fn hash(what: &[u8], parts: &[&[u8]]) -> [u8; 16] {
    let mut hasher = blake3::Hasher::new_derive_key("troupe steps 1");
    for part in [what].iter().chain(parts) {
        hasher.update(&(part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    let mut short = [0; 16];
    short.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
    short
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(asked: &mut Asked, place: u32, request: &[u8]) -> StepKey {
        asked.key(&Address::keyed("Shop", "a"), place, request)
    }

    #[test]
    fn a_step_that_is_repeated_keeps_its_key_and_others_have_others() {
        let mut asked = Asked::default();
        asked.took([1; 16]);
        asked.begin_tries(BlockIndex(0));
        let first = [key(&mut asked, 1, b"a"), key(&mut asked, 1, b"b")];
        assert_ne!(first[0], first[1]);
        let again = key(&mut asked, 1, b"a");
        assert_ne!(again, first[0], "the next loop iteration");
        asked.try_again(BlockIndex(0));
        assert_eq!(
            key(&mut asked, 1, b"b"),
            first[1],
            "the remainder of a loop"
        );
        asked.undo();
        asked.try_again(BlockIndex(0));
        assert_ne!(key(&mut asked, 1, b"a"), first[0], "an undone step");
        asked.took([2; 16]);
        assert_ne!(key(&mut asked, 1, b"a"), first[0], "another message");
    }

    #[test]
    fn branches_count_on_after_each_other() {
        let mut outer = Asked::default();
        outer.took([1; 16]);
        let mut inner = outer.inside();
        let first = key(&mut inner, 1, b"a");
        outer.join(&inner);
        let mut inner = outer.inside();
        assert_ne!(key(&mut inner, 1, b"a"), first, "the next iteration");
        inner.took([2; 16]);
        outer.join(&inner);
        let mut inner = outer.inside();
        assert_ne!(key(&mut inner, 1, b"a"), first, "after a message");
    }

    #[test]
    fn what_is_kept_is_bounded() {
        let mut asked = Asked::default();
        for step in 0..2 * STEPS_MAX as u32 {
            key(&mut asked, step, b"");
        }
        assert!(asked.step_count() <= STEPS_MAX);
    }
}
