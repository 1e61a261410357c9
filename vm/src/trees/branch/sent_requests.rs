//! [`SentRequests`]: the writes that the tries of one `attempt` have sent.
//!
//! A key derives from its request, so a retry whose request has changed would perform the write a second time. This
//! record finds that before the request leaves.

use serde::{Deserialize, Serialize};

use crate::protocol::{Scope, StepKey};

/// How many answered writes of one command are remembered. A request that varies differs from the first one on.
const ANSWERED_MAX: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct SentRequests {
    /// In the order of their first sending.
    writes: Vec<Write>,
    /// Whether a try has used a value that can differ in the next one, such as the time or the answer to a read.
    has_varying_input: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Write {
    pub(crate) step_id: u32,
    pub(crate) key: StepKey,
    /// The items of the enclosing loops.
    scope: Scope,
    outcome: WriteOutcome,
    /// Whether an earlier try has sent it, and the current one has not.
    is_outstanding: bool,
}

/// Variants are only ever appended: they are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum WriteOutcome {
    Pending,
    Unknown,
    Performed,
    Refused,
}

impl Write {
    pub(crate) fn new(step_id: u32, key: StepKey, scope: Scope) -> Write {
        Write {
            step_id,
            key,
            scope,
            outcome: WriteOutcome::Pending,
            is_outstanding: false,
        }
    }
}

impl SentRequests {
    /// Returns the outcome of an earlier write that `new` may repeat under another key.
    pub(crate) fn repeated_by(&self, new: &Write) -> Option<WriteOutcome> {
        if self.writes.iter().any(|known| known.key == new.key) {
            return None;
        }
        let may_be_same = |known: &&Write| match known.outcome {
            WriteOutcome::Unknown => self.has_varying_input || known.scope == new.scope,
            WriteOutcome::Performed => self.has_varying_input,
            WriteOutcome::Pending | WriteOutcome::Refused => false,
        };
        let writes = self.writes.iter();
        let mut earlier = writes.filter(|it| it.is_outstanding && it.step_id == new.step_id);
        earlier.find(may_be_same).map(|it| it.outcome)
    }

    pub(crate) fn record(&mut self, new: Write) {
        let Some(known) = self.writes.iter_mut().find(|known| known.key == new.key) else {
            return self.writes.push(new);
        };
        known.is_outstanding = false;
        if known.outcome == WriteOutcome::Refused {
            known.outcome = WriteOutcome::Pending;
        }
        // The command has made an equal request, so it does not vary. A loop may have skipped the others on purpose.
        self.writes.retain(|it| {
            !it.is_outstanding || it.step_id != new.step_id || it.outcome == WriteOutcome::Unknown
        });
    }

    /// Records the answer to a write. Returns whether the write is known.
    pub(crate) fn settle(&mut self, key: StepKey, outcome: WriteOutcome) -> bool {
        let Some(at) = self.writes.iter().position(|known| known.key == key) else {
            return false;
        };
        let write = &mut self.writes[at];
        // A refusal says nothing about an earlier sending.
        if write.outcome == WriteOutcome::Pending || outcome == WriteOutcome::Performed {
            write.outcome = outcome;
        }
        let step_id = write.step_id;
        let is_answered = |it: &&Write| {
            it.step_id == step_id
                && matches!(it.outcome, WriteOutcome::Performed | WriteOutcome::Refused)
        };
        if is_answered(&&self.writes[at])
            && self.writes.iter().filter(is_answered).count() > ANSWERED_MAX
        {
            self.writes.remove(at);
        }
        true
    }

    pub(crate) fn note_varying_input(&mut self) {
        self.has_varying_input = true;
    }

    pub(crate) fn begin_retry(&mut self) {
        for write in &mut self.writes {
            write.is_outstanding = true;
            if write.outcome == WriteOutcome::Pending {
                write.outcome = WriteOutcome::Unknown;
            }
        }
    }

    /// Forgets the writes that the next try is meant to make with other keys.
    pub(crate) fn forget(&mut self, is_renewed: impl Fn(&Write) -> bool) {
        self.writes.retain(|write| !is_renewed(write));
    }

    /// Forgets the writes of earlier tries that this one has not repeated.
    pub(crate) fn forget_outstanding(&mut self) {
        self.forget(|write| write.is_outstanding);
    }
}
