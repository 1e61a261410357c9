//! The mock service. Like a payment provider, it performs a request once for each idempotency key.

use std::collections::{BTreeMap, BTreeSet};

use cluster::dispatch::{Dispatch, RequestEvent, ServiceError};
use cluster::message::Body;
use sandbox::ExternalServices;
use tests::random::Random;
use transport::MessageId;
use vm::{Data, StepKey};

pub(crate) struct Bank {
    random: Random,
    /// The idempotency keys of the requests that were performed.
    pub performed: BTreeSet<StepKey>,
    /// Replies that have not been delivered.
    pub answers: Vec<(MessageId, RequestEvent)>,
    /// Requests that the shard has dispatched for the first time, until the harness takes them.
    pub first_dispatches: Vec<Dispatch>,
    dispatched: BTreeSet<MessageId>,
    /// The latest attempt of each request.
    attempts: BTreeMap<MessageId, u32>,
}

impl Bank {
    pub(crate) fn new(seed: u64) -> Bank {
        Bank {
            random: Random::new(!seed),
            performed: BTreeSet::new(),
            answers: Vec::new(),
            first_dispatches: Vec::new(),
            dispatched: BTreeSet::new(),
            attempts: BTreeMap::new(),
        }
    }

    /// Replaces the reply at an index of `answers` with the leader's report that none arrived.
    pub(crate) fn lose_reply(&mut self, at: usize, request: MessageId) {
        self.answers[at].1 = RequestEvent::NoResponse {
            attempt: self.attempts[&request],
            reason: "lost".to_owned(),
        };
    }
}

impl ExternalServices for Bank {
    fn dispatched(&mut self, request: &Dispatch) {
        if self.dispatched.insert(request.stamp.id) {
            self.first_dispatches.push(request.clone());
        }
    }

    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent> {
        self.attempts.insert(request.stamp.id, request.attempt);
        let may_refuse = request.call.is_some() && !self.performed.contains(&request.key);
        let answer = match self.random.below(12) {
            0 if may_refuse => {
                RequestEvent::Error(ServiceError::new("E-service-error", "declined", false))
            }
            1 if may_refuse => {
                RequestEvent::Error(ServiceError::new("E-service-error", "busy", true))
            }
            _ => {
                self.performed.insert(request.key);
                RequestEvent::Answer(request.call.map(|_| Body::from_data(Data::Boolean(true))))
            }
        };
        self.answers.push((request.stamp.id, answer));
        None
    }

    fn abandon(&mut self, request: MessageId) {
        self.answers.retain(|(id, _)| *id != request);
    }
}
