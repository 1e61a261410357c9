//! Requests to services as the leader and the log see them: what is to be asked, and what came of it.
//!
//! Before it: the dispatcher of a service (`shard::dispatch`), or the leader's driver. After it: the other one.
//! Guarantees: one table says which errors pass, for services and for HTTP.
//! Leaves to others: the bus and HTTP (the driver), queues and order (the shard).

use serde::{Deserialize, Serialize};
use transport::{Address, MessageId, Stamp};
use vm::data::{ErrorKind, PropertyTable};
pub use vm::may_pass;
use vm::{CallId, Data, StepKey};

use crate::message::Body;

/// A request for the leader to make.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dispatch {
    /// The service.
    pub service: Address,
    /// Of the message, which names the request.
    pub stamp: Stamp,
    /// Who asks.
    pub from: Option<Address>,
    /// What is asked.
    pub body: Body,
    /// The call that waits for the answer; none where the message only says something.
    pub call: Option<CallId>,
    /// The step: the same whenever it is repeated.
    pub key: StepKey,
    /// Counts the attempts, from 1.
    pub attempt: u32,
    /// Whether the step may have been asked before.
    pub may_repeat: bool,
    /// How many attempts there are to be; none: until the time is over.
    pub attempts: Option<u32>,
    /// When it is given up, in milliseconds of shard time.
    pub until_ms: u64,
    /// When the call times out, if it has a `timeout`, in milliseconds of shard time. It is not sent after that.
    pub deadline_ms: Option<u64>,
    /// With what the answer may be posted later.
    pub token: Option<[u8; 32]>,
}

/// What an operator does with an open call. Variants are only ever appended: they are logged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallOrder {
    /// Send its request again now.
    Retry,
    /// End it with this reply.
    Answer(Body),
    /// End it with a final error that has this message.
    Fail(String),
}

impl CallOrder {
    /// About how many bytes it has.
    #[must_use]
    pub fn bytes(&self) -> usize {
        match self {
            CallOrder::Retry => 0,
            CallOrder::Answer(reply) => reply.bytes().len(),
            CallOrder::Fail(message) => message.len(),
        }
    }
}

/// What became of a request to a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heard {
    /// The id of the request's message.
    pub request: MessageId,
    /// What was heard.
    pub word: Word,
}

/// What was heard of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Word {
    /// It is done, perhaps with an answer.
    Answer(Option<Body>),
    /// It is taken, and not asked again for so long.
    Working {
        /// For how long, in milliseconds.
        for_ms: u64,
    },
    /// An error.
    Error(ServiceError),
    /// Nothing, within the time of this attempt.
    Silence {
        /// Which attempt.
        attempt: u32,
        /// What the bus said.
        reason: String,
    },
    /// It is taken, as with `Working`, and the service tells how far it has come.
    Progress {
        /// For how long it is not asked again, in milliseconds.
        for_ms: u64,
        /// How far the service has come.
        body: Body,
    },
}

impl Word {
    /// About how many bytes it has.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let length = |body: &Option<Body>| body.as_ref().map_or(0, |body| body.bytes().len());
        match self {
            Word::Answer(body) => length(body),
            Word::Error(error) => {
                error.message.len() + length(&error.details) + length(&error.answer)
            }
            Word::Progress { body, .. } => body.bytes().len(),
            Word::Working { .. } | Word::Silence { .. } => 0,
        }
    }
}

/// An error of a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceError {
    /// A stable code, with a page under `docs/errors`.
    pub code: String,
    /// The service's own code, as HTTP has it.
    pub status: Option<u16>,
    /// What happened.
    pub message: String,
    /// Whether the same request may succeed later.
    pub passing: bool,
    /// When it may be asked again, in milliseconds from now.
    pub retry_after_ms: Option<u64>,
    /// An object with what the service said besides.
    pub details: Option<Body>,
    /// What the sender gets where the service is not asked again: an answer, in place of the error.
    pub answer: Option<Body>,
}

impl ServiceError {
    /// An error that is none of a service.
    pub fn new(code: &str, message: impl Into<String>, passing: bool) -> ServiceError {
        ServiceError {
            code: code.to_owned(),
            status: None,
            message: message.into(),
            passing,
            retry_after_ms: None,
            details: None,
            answer: None,
        }
    }

    /// The message and the beginning of the body, in a few hundred characters.
    #[must_use]
    pub fn summary(&self) -> String {
        const CHARACTERS_MAX: usize = 500;
        let details = self.details.as_ref().and_then(|body| body.data().ok());
        let body = details.as_ref().and_then(|data| data.property("body"));
        let summary = match body.map(Data::to_json).filter(|json| json != "\"\"") {
            Some(body) => format!("{}: {body}", self.message),
            None => self.message.clone(),
        };
        match summary.char_indices().nth(CHARACTERS_MAX) {
            Some((end, _)) => format!("{}…", &summary[..end]),
            None => summary,
        }
    }

    /// As the call gets it in place of a reply: an error value, which no message can be.
    #[must_use]
    pub fn to_body(&self) -> Body {
        let mut properties: PropertyTable<Data> = PropertyTable::default();
        let mut put = |name: &str, value: Data| properties.insert(name.into(), value);
        put("code", Data::text(self.code.as_str()));
        if let Some(status) = self.status {
            put("status", Data::Number(f64::from(status)));
        }
        put("message", Data::text(self.message.as_str()));
        put("passing", Data::Boolean(self.passing));
        if let Some(rest_ms) = self.retry_after_ms {
            put("retryAfter", Data::Number(rest_ms as f64));
        }
        let without_details = properties.clone();
        let details = self.details.as_ref().and_then(|body| body.data().ok());
        if let Some(Data::Object(details)) = &details {
            for (name, value) in details.properties().iter() {
                properties.insert(name.clone(), value.clone());
            }
        }
        // Details that nest as deep as a value can have no room in an error around them.
        let error = Data::error(ErrorKind::Error, properties)
            .or_else(|_| Data::error(ErrorKind::Error, without_details));
        Body::from_data(error.expect("an error of texts and numbers is flat"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_table_says_what_is_asked_again() {
        for status in [408, 425, 429, 500, 502, 503, 504] {
            assert!(may_pass(status, false), "{status}");
        }
        for status in [400, 401, 404, 409, 422, 501, 301] {
            assert!(!may_pass(status, false), "{status}");
        }
        assert!(may_pass(409, true));
    }

    #[test]
    fn an_error_is_no_value_that_a_message_can_be() {
        let error = ServiceError {
            status: Some(404),
            details: Some(Body::from_data(
                Data::object_from([("body", Data::text("gone"))]).unwrap(),
            )),
            ..ServiceError::new("E-service-error", "no such item", false)
        };
        let Data::Error(error) = error.to_body().data().unwrap() else {
            panic!("not an error");
        };
        let property = |name: &str| error.properties().get(&name.into()).cloned();
        assert_eq!(property("status"), Some(Data::Number(404.0)));
        assert_eq!(property("body"), Some(Data::text("gone")));
        assert_eq!(property("passing"), Some(Data::Boolean(false)));
    }
}
