//! Type erasure and the wire format for shard queries.
//!
//! A response carries a tag that is checked against its query. A node reports an unknown query as an error.

use bytes::Bytes;
use cluster::query::QueryError;
use cluster::store::StateReader;
use serde::{Deserialize, Serialize};
use transport::ShardId;
use transport::codec::{self, EncodeError};

use super::{Select, ShardQuery};
use crate::gateway::Gateway;

/// The maximum size of an encoded query or response: enough for the largest page or decoded instance.
const READ_BYTES_MAX: usize = 4 * cluster::limits::PAGE_BYTES_MAX;

/// The consistency level of a read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Consistency {
    /// The read reflects every write acknowledged before it started.
    #[default]
    Linearisable,
    /// The read uses the replica's current state, which may be stale.
    Local,
}

/// The wire form of a query. `number` and `query` are encoded like an enum variant.
#[derive(Serialize, Deserialize)]
struct QueryEnvelope<Q> {
    shard: ShardId,
    number: u32,
    query: Q,
    consistency: Consistency,
}

#[derive(Serialize, Deserialize)]
enum Reply<A> {
    Answer(u32, A),
    Failed(String),
}

/// A query and, once executed, its response.
pub(in crate::gateway) struct Pending<Q: ShardQuery> {
    query: Q,
    response: Option<Q::Response>,
}

/// A type-erased query, so that the routing code is compiled once instead of once per query type.
pub(in crate::gateway) trait AnyQuery: Send {
    fn is_long(&self) -> bool;
    /// Executes the query on a local replica.
    fn execute_local(
        &mut self,
        gateway: &Gateway,
        reader: &dyn StateReader,
    ) -> Result<(), QueryError>;
    /// Encodes the query for another node.
    fn call(&self, shard: ShardId, consistency: Consistency) -> Result<Bytes, EncodeError>;
    /// Decodes and stores another node's response, or returns its error.
    fn decode_response(&mut self, reply: &[u8]) -> Result<(), String>;
    /// Encodes the response for the requesting node.
    fn reply(&self) -> Bytes;
}

impl<Q: ShardQuery> Pending<Q> {
    pub(in crate::gateway) fn new(query: Q) -> Self {
        Self {
            query,
            response: None,
        }
    }

    /// Returns the response. Panics if the query has not been executed.
    pub(in crate::gateway) fn response(self) -> Q::Response {
        self.response.expect("the query was executed")
    }
}

impl<Q: ShardQuery> AnyQuery for Pending<Q> {
    fn is_long(&self) -> bool {
        Q::IS_LONG
    }

    fn execute_local(
        &mut self,
        gateway: &Gateway,
        reader: &dyn StateReader,
    ) -> Result<(), QueryError> {
        self.response = Some(self.query.execute(gateway, reader)?);
        Ok(())
    }

    fn call(&self, shard: ShardId, consistency: Consistency) -> Result<Bytes, EncodeError> {
        let envelope = QueryEnvelope {
            shard,
            number: Q::QUERY_TAG,
            query: &self.query,
            consistency,
        };
        codec::encode(&envelope, READ_BYTES_MAX)
    }

    fn decode_response(&mut self, reply: &[u8]) -> Result<(), String> {
        match codec::decode::<Reply<Q::Response>>(reply, READ_BYTES_MAX) {
            Ok(Reply::Answer(number, response)) if number == Q::RESPONSE_TAG => {
                self.response = Some(response);
                Ok(())
            }
            Ok(Reply::Answer(..)) => Err("the response belongs to a different query".to_owned()),
            Ok(Reply::Failed(why)) => Err(why),
            Err(error) => Err(error.to_string()),
        }
    }

    fn reply(&self) -> Bytes {
        let response = self.response.as_ref().expect("the query was executed");
        let reply = Reply::Answer(Q::RESPONSE_TAG, response);
        codec::encode(&reply, READ_BYTES_MAX).unwrap_or_else(|error| failed(&error.to_string()))
    }
}

pub(in crate::gateway) fn failed(why: &str) -> Bytes {
    codec::encode(&Reply::<()>::Failed(why.to_owned()), READ_BYTES_MAX)
        .expect("an error message fits in a response")
}

/// A query from another node, with its shard and consistency level.
pub(in crate::gateway) type IncomingQuery = (ShardId, Box<dyn AnyQuery>, Consistency);

pub(in crate::gateway) fn decode_query(call: &[u8]) -> Result<IncomingQuery, String> {
    let number = codec::decode_first::<(ShardId, u32)>(call, READ_BYTES_MAX);
    let ((_, number), _) = number.map_err(|error| error.to_string())?;
    macro_rules! one_of {
        ($($query:ident)*) => {
            match number {
                $(super::$query::QUERY_TAG => decode_as::<super::$query>(call),)*
                Select::QUERY_TAG => decode_as::<Select>(call),
                _ => Err("this node runs an earlier release that does not support the query".to_owned()),
            }
        };
    }
    one_of! {
        Instance Instances History Output Computed Message Story Serving Program DeadLetters Sent Received Frame
        Missed Started WaitsFor Suspects CountWaits FindWaiting WaitingRows
        Reply ExpectedReply PreviewMigration CheckMigration InstancesByStatus Counts LastUntil StepTime
        Backlogs QuotaUsage StoredBytes Gates MailboxBusy HasReceipt
        LimitsSince TimeZonesSince ServedAt ServedBefore IsPaused Labelled LabelsOf NextTimer DefersMailbox CallbackToken
        ScheduledRun Requests InterimCondition
        Mailbox Links RequestBodies SendTimes Deploys LatestRun
        Find ListRows Problems Minutes CountLetters BacklogOf OpenRequests DetailedHistory ProblemMembers
        ContentsOf SharedProgram RecentPrograms ProgramsInUse RunningByProgram ActiveRoute CheckRoute SystemVersion
        SetAsideNames OutdatedInput OldCallers RequestCounts StoryCalls EarlyMessages
        Versions StoredRun FindMatching FindByLabel Resumable
        Contacts Erasures Recipients Expired TakeSample ReadRows IsConverting
    }
}

fn decode_as<Q: ShardQuery + 'static>(call: &[u8]) -> Result<IncomingQuery, String> {
    let envelope = codec::decode::<QueryEnvelope<Q>>(call, READ_BYTES_MAX)
        .map_err(|error| error.to_string())?;
    let pending = Box::new(Pending::new(envelope.query));
    Ok((envelope.shard, pending, envelope.consistency))
}
