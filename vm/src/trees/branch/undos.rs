//! The undos (saga compensations) that a branch has recorded.
//!
//! An undo stores the values of the blocks entered since its saga started. In a loop, most of these values are the same
//! in every iteration, so an undo refers to the copy in an earlier undo ([`Slot::Shared`]) instead of storing its own.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Slot;
use crate::commands::instruction::BlockIndex;
use crate::protocol::StepKey;
use js::data::Data;

/// The minimum size at which a value is shared with an earlier undo instead of being copied.
const SHARED_BYTES_MIN: u64 = 32;
/// States below this size are stored even if the undo does not read them, because a migrated undo might.
const STALE_BYTES_MIN: u64 = 1024;

/// The recorded undo of a saga step.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Undo {
    pub(crate) saga: BlockIndex,
    /// The block with the undo's commands.
    pub(crate) block: BlockIndex,
    /// The blocks that were open between the saga and the undo, outermost first.
    pub(crate) frames: Vec<BlockIndex>,
    /// The values of those blocks.
    pub(crate) stack: Vec<Slot>,
    /// The combined size of this undo and all earlier undos of its branch, as counted towards the state size limit.
    pub(crate) total_bytes: u64,
    /// The idempotency key of the step's last request, if it is known. Snapshots store it in their extension.
    #[serde(skip)]
    pub(crate) key: Option<StepKey>,
}

impl Undo {
    /// Returns the bytes that one undo counts towards the state size limit.
    pub(crate) fn own_bytes(frames: &[BlockIndex], stack: &[Slot]) -> u64 {
        const UNDO_BYTES: u64 = 64;
        const FRAME_BYTES: u64 = 8;
        let slots = stack.iter().map(Slot::size_bytes);
        UNDO_BYTES + FRAME_BYTES * frames.len() as u64 + slots.sum::<u64>()
    }

    /// Returns the undo's values, resolving references to earlier undos. Returns `None` if a reference is invalid.
    pub(crate) fn values(&self, earlier: &[Undo]) -> Option<Vec<Slot>> {
        let values = self.stack.iter().enumerate().map(|(position, slot)| {
            let Slot::Shared { undo, item, .. } = slot else {
                return Some(slot.clone());
            };
            match earlier.get(*undo as usize)?.stack.get(position)? {
                Slot::Shared { .. } => None,
                Slot::Items { items, .. } => Some(Slot::Items {
                    items: items.clone(),
                    at: *item,
                }),
                other => Some(other.clone()),
            }
        });
        values.collect()
    }

    /// Returns whether the value at a position is an outdated state, which was shared because the undo does not read
    /// it.
    pub(crate) fn is_stale(&self, position: usize) -> bool {
        matches!(
            self.stack.get(position),
            Some(Slot::Shared { is_stale: true, .. })
        )
    }

    /// Replaces values that the previous undo also stores with references. `may_be_stale(position, has_changed)`
    /// decides whether a large state may refer to an outdated value.
    pub(crate) fn share(
        &mut self,
        earlier: &mut [Undo],
        may_be_stale: impl Fn(usize, bool) -> bool,
    ) {
        let Some(last) = earlier.len().checked_sub(1) else {
            return;
        };
        let has_same_blocks = earlier[last]
            .frames
            .iter()
            .zip(&self.frames)
            .all(|(a, b)| a == b);
        for (position, slot) in self.stack.iter_mut().enumerate() {
            let undo = match earlier[last].stack.get(position) {
                Some(Slot::Shared { undo, .. }) => *undo as usize,
                _ => last,
            };
            let Some(original) = earlier
                .get_mut(undo)
                .and_then(|undo| undo.stack.get_mut(position))
            else {
                continue;
            };
            let bytes = slot.size_bytes();
            let is_same = bytes >= SHARED_BYTES_MIN && unify(original, slot);
            let is_state =
                has_same_blocks && matches!((&*original, &*slot), (Slot::State(_), Slot::State(_)));
            let is_stale = is_state
                && (is_same || bytes >= STALE_BYTES_MIN)
                && may_be_stale(position, !is_same);
            if is_same || is_stale {
                let item = match slot {
                    Slot::Items { at, .. } => *at,
                    _ => 0,
                };
                let undo = undo as u32;
                *slot = Slot::Shared {
                    undo,
                    item,
                    is_stale,
                };
            }
        }
    }

    pub(crate) fn push_to(mut self, undos: &mut Vec<Undo>) {
        let before = undos.last().map_or(0, |undo| undo.total_bytes);
        self.total_bytes = before + Undo::own_bytes(&self.frames, &self.stack);
        undos.push(self);
    }
}

/// Returns whether two slots have the same value, ignoring a loop's index. If so, they are made to share one
/// allocation, so the next comparison takes constant time.
fn unify(stored: &mut Slot, new: &Slot) -> bool {
    let (stored, new) = match (stored, new) {
        (Slot::State(stored), Slot::State(new))
        | (Slot::Failure(stored), Slot::Failure(new))
        | (Slot::Items { items: stored, .. }, Slot::Items { items: new, .. }) => (stored, new),
        (
            Slot::Item { value: stored, at },
            Slot::Item {
                value: new,
                at: other,
            },
        ) if at == other => (stored, new),
        (
            Slot::Message {
                body: stored,
                sender,
                call,
            },
            Slot::Message {
                body: new,
                sender: other_sender,
                call: other_call,
            },
        ) if sender == other_sender && call == other_call => (stored, new),
        _ => return false,
    };
    let is_same = match (&*stored, new) {
        (Data::Array(stored), Data::Array(new)) if Arc::ptr_eq(stored, new) => true,
        (Data::Object(stored), Data::Object(new)) if Arc::ptr_eq(stored, new) => true,
        (stored, new) => stored.shape().byte_count == new.shape().byte_count && stored == new,
    };
    if is_same {
        *stored = new.clone();
    }
    is_same
}
