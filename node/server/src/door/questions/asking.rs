//! Type erasure and the wire format for shard queries.
//!
//! A response carries a tag that is checked against its query. A node reports an unknown query as an error.

use bytes::Bytes;
use cluster::query::QueryError;
use cluster::store::StateReader;
use serde::{Deserialize, Serialize};
use transport::ShardId;
use transport::codec::{self, EncodeError};

use super::{Question, Select};
use crate::door::Door;

/// The maximum size of an encoded query or response. It fits a page of the largest rows, or an instance with its
/// decoded state.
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
struct Asked<Q> {
    shard: ShardId,
    number: u32,
    question: Q,
    consistency: Consistency,
}

/// The wire form of a response.
#[derive(Serialize, Deserialize)]
enum Reply<A> {
    /// The response tag and the response.
    Answer(u32, A),
    Failed(String),
}

/// A query and, once executed, its response.
pub(in crate::door) struct Pending<Q: Question> {
    question: Q,
    answer: Option<Q::Answer>,
}

/// A type-erased query, so that the routing code is compiled once instead of once per query type.
pub(in crate::door) trait AnyQuestion: Send {
    fn is_long(&self) -> bool;
    /// Executes the query on a local replica.
    fn find(&mut self, door: &Door, reader: &dyn StateReader) -> Result<(), QueryError>;
    /// Encodes the query for another node.
    fn call(&self, shard: ShardId, consistency: Consistency) -> Result<Bytes, EncodeError>;
    /// Decodes and stores another node's response, or returns its error.
    fn take(&mut self, reply: &[u8]) -> Result<(), String>;
    /// Encodes the response for the requesting node.
    fn reply(&self) -> Bytes;
}

impl<Q: Question> Pending<Q> {
    pub(in crate::door) fn new(question: Q) -> Self {
        Self {
            question,
            answer: None,
        }
    }

    /// Returns the response. Panics if the query has not been executed.
    pub(in crate::door) fn answer(self) -> Q::Answer {
        self.answer.expect("the query was executed")
    }
}

impl<Q: Question> AnyQuestion for Pending<Q> {
    fn is_long(&self) -> bool {
        Q::IS_LONG
    }

    fn find(&mut self, door: &Door, reader: &dyn StateReader) -> Result<(), QueryError> {
        self.answer = Some(self.question.answer(door, reader)?);
        Ok(())
    }

    fn call(&self, shard: ShardId, consistency: Consistency) -> Result<Bytes, EncodeError> {
        let asked = Asked {
            shard,
            number: Q::ASKED,
            question: &self.question,
            consistency,
        };
        codec::encode(&asked, READ_BYTES_MAX)
    }

    fn take(&mut self, reply: &[u8]) -> Result<(), String> {
        match codec::decode::<Reply<Q::Answer>>(reply, READ_BYTES_MAX) {
            Ok(Reply::Answer(number, answer)) if number == Q::ANSWERED => {
                self.answer = Some(answer);
                Ok(())
            }
            Ok(Reply::Answer(..)) => Err("the response belongs to a different query".to_owned()),
            Ok(Reply::Failed(why)) => Err(why),
            Err(error) => Err(error.to_string()),
        }
    }

    fn reply(&self) -> Bytes {
        let answer = self.answer.as_ref().expect("the query was executed");
        let reply = Reply::Answer(Q::ANSWERED, answer);
        codec::encode(&reply, READ_BYTES_MAX).unwrap_or_else(|error| failed(&error.to_string()))
    }
}

/// Encodes an error response.
pub(in crate::door) fn failed(why: &str) -> Bytes {
    codec::encode(&Reply::<()>::Failed(why.to_owned()), READ_BYTES_MAX)
        .expect("an error message fits in a response")
}

/// A query from another node, with its shard and consistency level.
pub(in crate::door) type AskedHere = (ShardId, Box<dyn AnyQuestion>, Consistency);

/// Decodes a query by its tag.
pub(in crate::door) fn asked(call: &[u8]) -> Result<AskedHere, String> {
    let number = codec::decode_first::<(ShardId, u32)>(call, READ_BYTES_MAX);
    let ((_, number), _) = number.map_err(|error| error.to_string())?;
    macro_rules! one_of {
        ($($question:ident)*) => {
            match number {
                $(super::$question::ASKED => asked_of::<super::$question>(call),)*
                Select::ASKED => asked_of::<Select>(call),
                _ => Err("this node runs an earlier release that does not support the query".to_owned()),
            }
        };
    }
    one_of! {
        Instance Instances History Output Computed Message Story Serving Program DeadLetters Sent Taken Frame
        Missed WaitsFor
        Reply Moving Doing Counts LastUntil TakenAt
        Backlogs QuotaUsage StoredBytes
        LimitsSince ServedAt ServedBefore IsPaused Labelled LabelsOf NextTimer Keeps PostedStep
        ScheduledRun Requests
    }
}

fn asked_of<Q: Question + 'static>(call: &[u8]) -> Result<AskedHere, String> {
    let asked =
        codec::decode::<Asked<Q>>(call, READ_BYTES_MAX).map_err(|error| error.to_string())?;
    let pending = Box::new(Pending::new(asked.question));
    Ok((asked.shard, pending, asked.consistency))
}
