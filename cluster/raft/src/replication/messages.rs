//! The wire format of raft messages between nodes. It is independent of openraft's types.

use bytes::Bytes;
use cluster::store::{GroupId, Pair};
use openraft::raft::{
    AppendEntriesRequest, StreamAppendError, StreamAppendResult, TransferLeaderRequest,
    VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};
use transport::Incarnation;

use super::resumption::ChunkSummary;
use crate::rpc::encoding::{WireError, WireLogId, WireMembership, WireStoredMembership, WireVote};
use crate::rpc::pieces::Piece;
use crate::types::{
    AppliedEntry, Entry, EntryData, LeaderId, LogId, NodeInfo, Payload, ReplicaId, Vote,
};

/// The address of a replica on a node: its group, replica number and incarnation. A message is delivered only if all
/// three match, so it cannot cross a recovery or reach a replica that replaced its addressee.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ReplicaAddress {
    /// The group id in the low `GROUP_BITS` bits, and the replica number in the bits above.
    group: u32,
    incarnation: u32,
}

const GROUP_BITS: u32 = 16;
const _: () = assert!(cluster::limits::SHARDS_MAX < (1 << GROUP_BITS) - 1);

impl ReplicaAddress {
    /// Returns the address of a node's first replica of `group` in `incarnation`.
    #[must_use]
    pub const fn new(group: GroupId, incarnation: Incarnation) -> Self {
        Self {
            group: group.0,
            incarnation: incarnation.0,
        }
    }

    /// Returns the address of replica `number` in the same group and incarnation.
    #[must_use]
    pub const fn numbered(self, number: u16) -> Self {
        Self {
            group: self.group().0 | (number as u32) << GROUP_BITS,
            incarnation: self.incarnation,
        }
    }

    pub(crate) const fn group(self) -> GroupId {
        GroupId(self.group & ((1 << GROUP_BITS) - 1))
    }

    /// Returns whether the group was ever force-recovered or restored, which raises its incarnation number above 1.
    pub(crate) const fn is_recovered(self) -> bool {
        self.incarnation > 1
    }

    pub(crate) const fn incarnation(self) -> Incarnation {
        Incarnation(self.incarnation)
    }

    pub(crate) const fn number(self) -> u16 {
        (self.group >> GROUP_BITS) as u16
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
enum WirePayload {
    Blank,
    Normal(Bytes),
    Membership(WireMembership),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct WireEntry {
    log_id: WireLogId,
    payload: WirePayload,
}

impl WireEntry {
    /// Returns the approximate encoded size.
    fn bytes(&self) -> usize {
        const AROUND: usize = 32;
        AROUND
            + match &self.payload {
                WirePayload::Normal(data) => data.len(),
                WirePayload::Blank | WirePayload::Membership(_) => 0,
            }
    }
}

impl From<Entry> for WireEntry {
    fn from(entry: Entry) -> Self {
        let payload = match entry.payload {
            Payload::Blank => WirePayload::Blank,
            Payload::Normal(data) => WirePayload::Normal(data.0),
            Payload::Membership(membership) => WirePayload::Membership((&membership).into()),
        };
        Self {
            log_id: entry.log_id.into(),
            payload,
        }
    }
}

impl TryFrom<WireEntry> for Entry {
    type Error = WireError;

    fn try_from(wire: WireEntry) -> Result<Self, WireError> {
        let payload = match wire.payload {
            WirePayload::Blank => Payload::Blank,
            WirePayload::Normal(data) => Payload::Normal(EntryData(data)),
            WirePayload::Membership(membership) => Payload::Membership(membership.try_into()?),
        };
        Ok(Entry {
            log_id: wire.log_id.into(),
            payload,
        })
    }
}

/// A request to append entries. A heartbeat has no entries.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WireAppend {
    vote: WireVote,
    previous: Option<WireLogId>,
    entries: Vec<WireEntry>,
    committed: Option<WireLogId>,
}

impl WireAppend {
    /// Returns the leader's vote.
    pub(super) fn vote(&self) -> Vote {
        self.vote.into()
    }

    /// Converts from openraft's request.
    pub fn new<C: RaftConfig>(request: AppendEntriesRequest<C>) -> Self {
        Self {
            vote: request.vote.into(),
            previous: request.prev_log_id.map(Into::into),
            entries: request.entries.into_iter().map(Into::into).collect(),
            committed: request.leader_commit.map(Into::into),
        }
    }

    /// Converts to openraft's request.
    ///
    /// # Errors
    /// `Malformed` if a membership is invalid.
    pub fn into_request<C: RaftConfig>(self) -> Result<AppendEntriesRequest<C>, WireError> {
        let entries: Result<Vec<Entry>, WireError> =
            self.entries.into_iter().map(TryInto::try_into).collect();
        Ok(AppendEntriesRequest {
            vote: self.vote.into(),
            prev_log_id: self.previous.map(Into::into),
            entries: entries?,
            leader_commit: self.committed.map(Into::into),
        })
    }
}

/// A vote or pre-vote request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WireVoteRequest {
    vote: WireVote,
    last: Option<WireLogId>,
    is_transfer: bool,
}

impl WireVoteRequest {
    /// Converts from openraft's request.
    pub fn new<C: RaftConfig>(request: &VoteRequest<C>) -> Self {
        Self {
            vote: request.vote.into(),
            last: request.last_log_id.map(Into::into),
            is_transfer: request.leadership_transfer,
        }
    }

    /// Returns the vote that the candidate asks for.
    pub(super) fn vote(&self) -> Vote {
        self.vote.into()
    }

    /// Returns the end of the candidate's log.
    pub(super) fn last(&self) -> Option<LogId> {
        self.last.map(Into::into)
    }

    /// Returns whether the election is a leadership transfer.
    pub(super) const fn is_transfer(&self) -> bool {
        self.is_transfer
    }

    /// Converts to openraft's request.
    #[must_use]
    pub fn into_request<C: RaftConfig>(self) -> VoteRequest<C> {
        VoteRequest {
            vote: self.vote.into(),
            last_log_id: self.last.map(Into::into),
            leadership_transfer: self.is_transfer,
        }
    }
}

/// The response to a vote request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WireVoteResponse {
    vote: WireVote,
    granted: bool,
    last: Option<WireLogId>,
}

impl WireVoteResponse {
    /// Converts from openraft's response.
    pub fn new<C: RaftConfig>(response: &VoteResponse<C>) -> Self {
        Self {
            vote: response.vote.into(),
            granted: response.vote_granted,
            last: response.last_log_id.map(Into::into),
        }
    }

    /// Converts to openraft's response.
    #[must_use]
    pub fn into_response<C: RaftConfig>(self) -> VoteResponse<C> {
        VoteResponse {
            vote: self.vote.into(),
            vote_granted: self.granted,
            last_log_id: self.last.map(Into::into),
        }
    }
}

/// A request to start an election immediately, for a leadership transfer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WireTransfer {
    from: WireVote,
    to: ReplicaId,
    last: Option<WireLogId>,
}

impl WireTransfer {
    /// Returns the vote of the leader that gives up its role.
    pub(super) fn vote(&self) -> Vote {
        self.from.into()
    }

    /// Converts from openraft's request.
    pub fn new<C: RaftConfig>(request: &TransferLeaderRequest<C>) -> Self {
        Self {
            from: (*request.from_leader()).into(),
            to: *request.to_node_id(),
            last: request.last_log_id().copied().map(Into::into),
        }
    }

    /// Converts to openraft's request.
    #[must_use]
    pub fn into_request<C: RaftConfig>(self) -> TransferLeaderRequest<C> {
        TransferLeaderRequest::new(self.from.into(), self.to, self.last.map(Into::into))
    }
}

/// A chunk of a snapshot. The last one triggers the installation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WireChunk {
    /// The id of the transfer.
    pub transfer: u64,
    /// The position of this chunk, from 0.
    pub number: u32,
    /// The leader's vote.
    pub vote: WireVote,
    /// The last entry that the snapshot includes.
    pub last: Option<WireLogId>,
    /// The membership at that entry.
    pub membership: WireStoredMembership,
    /// Key-value pairs, in ascending order across all chunks.
    pub pairs: Vec<Pair>,
    /// Whether this is the last chunk.
    pub is_last: bool,
}

/// A raft request for one group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// An append or a heartbeat.
    Append(WireAppend),
    /// A vote request.
    Vote(WireVoteRequest),
    /// A pre-vote request.
    PreVote(WireVoteRequest),
    /// A leadership transfer.
    Transfer(WireTransfer),
    /// A chunk of a snapshot.
    Chunk(WireChunk),
    /// A piece of a request that exceeds the message limit.
    Piece(Piece),
    /// Lists the chunks of interrupted snapshots that start after this key. Requires semantics version 6.
    ListChunks(Bytes),
    /// A chunk without pairs, which stands for one that the receiver has listed. Requires semantics version 6.
    ReusedChunk(WireChunk, ChunkSummary),
    /// Asks for the response to this transfer's last chunk. Requires semantics version 6.
    InstallResult(u64),
}

impl Request {
    /// Returns the approximate size of the request's entries.
    pub(super) fn entry_bytes(&self) -> usize {
        match self {
            Self::Append(append) => append.entries.iter().map(WireEntry::bytes).sum(),
            _ => 0,
        }
    }
}

/// The response to a `Request`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Response {
    /// The entries are flushed.
    Appended,
    /// The preceding entry is missing.
    Conflict,
    /// A later leader is known.
    HigherVote(WireVote),
    /// The response to a vote request.
    Vote(WireVoteResponse),
    /// The result of a leadership transfer.
    Transfer(Result<(), String>),
    /// The chunk was accepted and, if it was the last, the snapshot is installed.
    Chunk(WireVote),
    /// Earlier chunks are missing, so the transfer must restart.
    Restart,
    /// The group does not run on that node.
    NoGroup,
    /// The group failed.
    Failed(String),
    /// The piece was accepted.
    Part,
    /// The entries are flushed, and a request on that node is waiting for them to be applied.
    AppendedAwaited,
    /// A page of the received chunks; empty at the end.
    Chunks(Vec<ChunkSummary>),
    /// The snapshot is still being installed.
    Installing,
}

impl Response {
    /// Converts openraft's response to an append. Set `is_awaited` if a local request waits for entries to be applied.
    pub fn appended<C: RaftConfig>(
        result: &openraft::raft::AppendEntriesResponse<C>,
        is_awaited: bool,
    ) -> Self {
        use openraft::raft::AppendEntriesResponse as Answer;
        match result {
            Answer::Success | Answer::PartialSuccess(_) if is_awaited => Self::AppendedAwaited,
            Answer::Success | Answer::PartialSuccess(_) => Self::Appended,
            Answer::Conflict => Self::Conflict,
            Answer::HigherVote(vote) => Self::HigherVote((*vote).into()),
        }
    }

    /// Converts to the result of appending the entries after `previous` up to `last`. Returns `None` if this is not a
    /// response to an append.
    #[must_use]
    pub fn into_append_result<C: RaftConfig>(
        self,
        previous: Option<LogId>,
        last: Option<LogId>,
    ) -> Option<StreamAppendResult<C>> {
        match self {
            Self::Appended | Self::AppendedAwaited => Some(Ok(last)),
            Self::Conflict => previous.map(|id| Err(StreamAppendError::Conflict(id))),
            Self::HigherVote(vote) => Some(Err(StreamAppendError::HigherVote(vote.into()))),
            _ => None,
        }
    }
}

/// openraft's configuration with this project's types, whatever the runtime.
pub trait RaftConfig:
    openraft::RaftTypeConfig<
        D = EntryData,
        R = AppliedEntry,
        NodeId = ReplicaId,
        Node = NodeInfo,
        Term = u64,
        LeaderId = LeaderId,
        Vote = Vote,
        Payload = Payload,
        Entry = Entry,
    >
{
}

impl<C> RaftConfig for C where
    C: openraft::RaftTypeConfig<
            D = EntryData,
            R = AppliedEntry,
            NodeId = ReplicaId,
            Node = NodeInfo,
            Term = u64,
            LeaderId = LeaderId,
            Vote = Vote,
            Payload = Payload,
            Entry = Entry,
        >
{
}
