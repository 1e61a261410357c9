//! Checks that a replica never replaces its durable Raft vote with an earlier one, which would let it vote twice in a
//! term. The votes are read from the records that a machine writes to its log disk.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use cluster_raft::log::decode_vote;
use cluster_raft::types::{Vote, group_of};
use transport::ShardId;

/// The record kinds of the log format that save a vote and that remove a group.
const VOTE: u8 = 6;
const REMOVE_GROUP: u8 = 9;
/// The size of the length and checksum fields that precede each record's body.
const FRAME_BYTES: usize = 8;
/// The size of the kind, group and index fields that start a record's body.
const HEAD_BYTES: usize = 17;

/// A group's new vote, or `None` if the group was removed.
pub(crate) type Change = (u64, Option<Vote>);

/// Returns the changes of votes in a batch of contiguous log records.
pub(crate) fn changes(mut bytes: &[u8]) -> Vec<Change> {
    let mut changes = Vec::new();
    while let Some(length) = bytes
        .first_chunk()
        .map(|it| u32::from_le_bytes(*it) as usize)
        && length >= HEAD_BYTES
        && let Some((record, rest)) = bytes.split_at_checked(FRAME_BYTES + length)
    {
        let (head, payload) = record[FRAME_BYTES..].split_at(HEAD_BYTES);
        let group = u64::from_le_bytes(*head[1..].first_chunk().unwrap());
        match head[0] {
            VOTE => changes.push((group, Some(decode_vote(payload).unwrap()))),
            REMOVE_GROUP => changes.push((group, None)),
            _ => {}
        }
        bytes = rest;
    }
    changes
}

/// The last vote that one machine has flushed in each group. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Votes(Arc<Mutex<BTreeMap<u64, Vote>>>);

impl Votes {
    /// Records a write. A removal counts at once, because a crash may keep it without a flush.
    pub(crate) fn written(&self, changes: &[Change]) {
        for (group, _) in changes.iter().filter(|(_, vote)| vote.is_none()) {
            self.0.lock().unwrap().remove(group);
        }
    }

    /// Checks and records writes that the disk has reported as flushed.
    pub(crate) fn flushed(&self, changes: &[Change]) {
        // Recovery writes the last batch again, so only a batch's last change of each group is new for certain.
        let last = BTreeMap::from_iter(changes.iter().copied());
        for (group, vote) in &last {
            let Some(vote) = *vote else {
                self.0.lock().unwrap().remove(group);
                continue;
            };
            let before = self.0.lock().unwrap().insert(*group, vote);
            assert!(
                before.is_none_or(|before| before <= vote),
                "the vote in group {group} went back from {before:?} to {vote:?}"
            );
        }
    }

    /// Returns the term of the vote in the group that starts at `first`.
    pub(crate) fn term(&self, first: ShardId) -> Option<u64> {
        let votes = self.0.lock().unwrap();
        let vote = votes.get(&u64::from(group_of(first).0));
        vote.map(|vote| vote.leader_id.term)
    }
}
