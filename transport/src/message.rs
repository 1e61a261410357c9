//! A message as a bus delivers it.

use bytes::Bytes;

use crate::headers::{Headers, NO_RESPONDERS};
use crate::subject::Subject;

/// A received message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BusMessage {
    /// The subject that it was published to.
    pub subject: Subject,
    /// The subject for replies, if the sender expects any.
    pub reply: Option<Subject>,
    /// The message headers.
    pub headers: Headers,
    /// The message body.
    pub payload: Bytes,
}

impl BusMessage {
    /// Creates the notice that a bus sends to a request's `reply` subject if the request found no subscriber.
    #[must_use]
    pub fn no_responders(reply: Subject) -> Self {
        let mut headers = Headers::new();
        headers
            .set(NO_RESPONDERS, "true")
            .expect("the header is valid");
        Self {
            subject: reply,
            reply: None,
            headers,
            payload: Bytes::new(),
        }
    }

    /// Returns whether this is the bus's notice that a subject has no subscriber.
    #[must_use]
    pub fn is_no_responders(&self) -> bool {
        self.headers.get(NO_RESPONDERS).is_some()
    }
}
