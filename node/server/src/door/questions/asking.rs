//! Questions of every kind as one type, and as they travel between nodes. `reads`, which finds a replica that answers,
//! comes before and after it. Guarantees: an answer belongs to its question; a node that does not know a question says so.
//! Left to others: what a question is answered with.

use bytes::Bytes;
use cluster::query::QueryError;
use cluster::store::StateReader;
use serde::{Deserialize, Serialize};
use transport::ShardId;
use transport::codec::{self, EncodeError};

use super::{Question, Select};
use crate::door::Door;

/// Bytes of a question or an answer between nodes: a page with the largest of its rows, or an instance with
/// its state and its program's view of it.
const READ_BYTES_MAX: usize = 4 * cluster::limits::PAGE_BYTES_MAX;

/// How fresh an answer has to be.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Consistency {
    /// It has everything that was acknowledged before the question.
    #[default]
    Linearisable,
    /// Whatever the replica has.
    Local,
}

/// A question as it travels: its number and its content stand where a variant of an enum would.
#[derive(Serialize, Deserialize)]
struct Asked<Q> {
    shard: ShardId,
    number: u32,
    question: Q,
    consistency: Consistency,
}

/// What a node says to another's question.
#[derive(Serialize, Deserialize)]
enum Reply<A> {
    /// The number of the answer, and the answer.
    Answer(u32, A),
    Failed(String),
}

/// A question with its answer, once there is one.
pub(in crate::door) struct Pending<Q: Question> {
    question: Q,
    answer: Option<Q::Answer>,
}

/// A question of whatever kind: finding a replica that answers is compiled once, not for each of them.
pub(in crate::door) trait AnyQuestion: Send {
    fn is_long(&self) -> bool;
    /// Answers it from a replica here.
    fn find(&mut self, door: &Door, reader: &dyn StateReader) -> Result<(), QueryError>;
    /// What another node is asked.
    fn call(&self, shard: ShardId, consistency: Consistency) -> Result<Bytes, EncodeError>;
    /// Takes what that node said, or why it has no answer.
    fn take(&mut self, reply: &[u8]) -> Result<(), String>;
    /// What the node that asked is told.
    fn reply(&self) -> Bytes;
}

impl<Q: Question> Pending<Q> {
    pub(in crate::door) fn new(question: Q) -> Self {
        Self {
            question,
            answer: None,
        }
    }

    /// The answer, after one was found.
    pub(in crate::door) fn answer(self) -> Q::Answer {
        self.answer.expect("an answer was found")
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
            Ok(Reply::Answer(..)) => Err("it answers another question".to_owned()),
            Ok(Reply::Failed(why)) => Err(why),
            Err(error) => Err(error.to_string()),
        }
    }

    fn reply(&self) -> Bytes {
        let answer = self.answer.as_ref().expect("only an answer is told");
        let reply = Reply::Answer(Q::ANSWERED, answer);
        codec::encode(&reply, READ_BYTES_MAX).unwrap_or_else(|error| failed(&error.to_string()))
    }
}

/// What a node is told that gets no answer.
pub(in crate::door) fn failed(why: &str) -> Bytes {
    codec::encode(&Reply::<()>::Failed(why.to_owned()), READ_BYTES_MAX)
        .expect("a short reason fits an answer")
}

/// What another node asks, of which shard, and how fresh the answer has to be.
pub(in crate::door) type AskedHere = (ShardId, Box<dyn AnyQuestion>, Consistency);

/// Reads a question by the number of its kind.
pub(in crate::door) fn asked(call: &[u8]) -> Result<AskedHere, String> {
    let number = codec::decode_first::<(ShardId, u32)>(call, READ_BYTES_MAX);
    let ((_, number), _) = number.map_err(|error| error.to_string())?;
    macro_rules! one_of {
        ($($question:ident)*) => {
            match number {
                $(super::$question::ASKED => asked_of::<super::$question>(call),)*
                Select::ASKED => asked_of::<Select>(call),
                _ => Err("this node runs an earlier version, which does not know the question".to_owned()),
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
