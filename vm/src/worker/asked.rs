//! What a branch has asked of services since it took its last message: what the keys of steps are made of.
//!
//! Before it: `asking`. After it: the snapshot of the worker. Guarantees: a step that is repeated has its key again, and
//! any other step has another one; what is kept is bounded.
//! Leaves to others: when a step is repeated.

use super::{StepKey, Terms, Wait};
use crate::commands::instruction::BlockIndex;
use crate::data::Address;
use serde::{Deserialize, Serialize};

/// Steps that are told apart since a message. Far more than a turn sends; the next one begins a new count.
const STEPS_MAX: usize = 20_000;

/// What one branch has asked.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Asked {
    /// The message that it took last, or the start of the run.
    since: [u8; 16],
    /// What it keeps besides; most branches nothing.
    past: Option<Box<Past>>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Past {
    /// Steps by their hash, ascending, with how often each came.
    steps: Vec<(u64, u32)>,
    /// What there was when each open attempt began, outermost first.
    tries: Vec<Try>,
    /// Whether the branch stands in an attempt that is tried again.
    repeats: bool,
    /// The call whose reply it waits for, where that is a service's.
    call: Option<OpenCall>,
    /// The wait of a call while its progress is handled. That is over when the turn is.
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

/// A call of a service that waits.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct OpenCall {
    /// Its number within the run.
    pub(crate) number: u64,
    pub(crate) service: Address,
    pub(crate) terms: Terms,
}

impl Asked {
    /// The branch takes a message, or begins: steps count anew.
    pub(crate) fn took(&mut self, message: [u8; 16]) {
        self.since = message;
        if let Some(past) = &mut self.past {
            past.steps.clear();
        }
        self.tidy();
    }

    /// The call of a service that it waits for.
    pub(crate) fn call(&self) -> Option<&OpenCall> {
        self.past.as_ref()?.call.as_ref()
    }

    /// It waits for the reply of a service.
    pub(crate) fn begin_call(&mut self, call: OpenCall) {
        self.past.get_or_insert_default().call = Some(call);
    }

    /// The service has refused the call, and knows nothing of it any more: the next attempt is its first.
    pub(crate) fn refuse_call(&mut self) {
        if let Some(call) = self.past.as_mut().and_then(|past| past.call.as_mut()) {
            call.terms.attempt = 0;
            call.terms.may_repeat = true;
        }
    }

    /// The terms of the next attempt of the call, which is number `attempt`.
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

    /// It waits for the call no more.
    pub(crate) fn end_call(&mut self) -> Option<OpenCall> {
        let call = self.past.as_mut()?.call.take();
        self.tidy();
        call
    }

    /// Keeps the wait of a call while the block of its progress is open.
    pub(crate) fn hold(&mut self, progress: BlockIndex, wait: Wait) {
        self.past.get_or_insert_default().held = Some(Held { progress, wait });
    }

    /// The wait that a progress leads back to.
    pub(crate) fn held(&mut self) -> Option<Wait> {
        let held = self.past.as_mut()?.held.take();
        self.tidy();
        held.map(|held| held.wait)
    }

    /// The wait of a call whose progress was left for good, while `left` and all inside it was left.
    pub(crate) fn given_up(&mut self, left: BlockIndex, frames: &[BlockIndex]) -> Option<Wait> {
        let held = self.past.as_ref()?.held.as_ref()?;
        let goes_back = held.progress == left || frames.contains(&held.progress);
        match goes_back {
            true => None,
            false => self.held(),
        }
    }

    /// The key of the next step.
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

    /// Counts a step, and says how often it came before.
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

    /// What comes has other keys than all that came.
    pub(crate) fn begin_anew(&mut self) {
        self.since = hash(b"anew", &[&self.since]);
        if let Some(past) = &mut self.past {
            past.steps.clear();
        }
        self.tidy();
    }

    /// What a branch inside this one begins with.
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

    /// What the branch of an item begins with. Whoever repeats the loop gives equal items the same again; several equal
    /// ones are told apart by their order.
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

    /// A branch inside this one has ended: its steps are steps of this one.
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

    /// An attempt begins that may be tried again.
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

    /// The attempt is tried again: its steps have the keys that they had.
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

    /// Whether the next step may have been taken before, by an earlier try.
    pub(crate) fn repeats(&self) -> bool {
        self.past
            .as_ref()
            .is_some_and(|past| past.repeats || past.tries.iter().any(|kept| kept.again))
    }

    /// What was done is undone: whoever does it again takes other steps.
    pub(crate) fn undo(&mut self) {
        let tries = self.past.iter_mut().flat_map(|past| &mut past.tries);
        tries.for_each(|kept| kept.since = hash(b"undone", &[&kept.since]));
    }

    /// Whether an open attempt may repeat what is done now.
    pub(crate) fn may_repeat(&self) -> bool {
        self.past
            .as_ref()
            .is_some_and(|past| !past.tries.is_empty())
    }

    /// Forgets attempts that are no longer open.
    pub(crate) fn left(&mut self, frames: &[BlockIndex]) {
        if let Some(past) = &mut self.past {
            past.tries.retain(|kept| frames.contains(&kept.attempt));
            self.tidy();
        }
    }

    /// Its blocks have other numbers in another program.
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

    /// These attempts are open, outermost first, and may be tried again. What one has done that begins only now to be tried
    /// again was done since the last message.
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

    /// Takes no memory for nothing.
    fn tidy(&mut self) {
        if self.past.as_deref() == Some(&Past::default()) {
            self.past = None;
        }
    }
}

/// The number under which services know a place.
pub(crate) fn number_of(places: &[(u32, u32)], place: u32) -> u32 {
    let found = places.binary_search_by_key(&place, |(place, _)| *place);
    found.map_or(place, |at| places[at].1)
}

/// The key of a step that the script names itself: the same in every run of the worker, and in no other worker.
pub(crate) fn own_key(worker: &Address, key: &str) -> StepKey {
    let worker = worker.to_string();
    StepKey(hash(b"own", &[worker.as_bytes(), key.as_bytes()]))
}

/// The key of a step that has been undone so many times.
pub(crate) fn renewed_key(key: StepKey, generation: u32) -> StepKey {
    match generation {
        0 => key,
        _ => StepKey(hash(b"renewed", &[&key.0, &generation.to_le_bytes()])),
    }
}

/// The scope of one item of a loop that stands in `outer`.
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
        assert_ne!(again, first[0], "the next round of a loop");
        asked.try_again(BlockIndex(0));
        assert_eq!(key(&mut asked, 1, b"b"), first[1], "what is left of a loop");
        asked.undo();
        asked.try_again(BlockIndex(0));
        assert_ne!(key(&mut asked, 1, b"a"), first[0], "what was undone");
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
        assert_ne!(key(&mut inner, 1, b"a"), first, "the next round");
        inner.took([2; 16]);
        outer.join(&inner);
        let mut inner = outer.inside();
        assert_ne!(key(&mut inner, 1, b"a"), first, "behind a message");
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
