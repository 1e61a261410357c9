//! Tracks the open calls to mock services and the effect values that a test has set.
//!
//! A call stays open until it gets a reply, is abandoned or fails permanently.

use std::collections::{BTreeSet, VecDeque};

use cluster::dispatch::{Dispatch, RequestEvent};
use cluster::message::Body;
use transport::MessageId;
use vm::{CallId, Data};

use crate::ExternalServices;
use crate::event::data;

pub(super) struct Services {
    /// Open calls, oldest first.
    pub(super) open: VecDeque<PendingCall>,
    /// Names of the reactive functions. Their service calls come from `effect(…)`, whose value the test can set.
    pub(super) functions: BTreeSet<String>,
    /// The `effect(…)` values that the test has set, as (service, request, reply).
    pub(super) effects: Vec<(String, Data, Data)>,
}

/// A call that awaits a response.
pub(super) struct PendingCall {
    pub(super) call: CallId,
    /// The latest attempt of the call.
    pub(super) request: Dispatch,
    /// Whether `request` has not yet been passed to a mock service.
    pub(super) is_due: bool,
}

impl Services {
    pub(super) fn of(functions: BTreeSet<String>) -> Services {
        Services {
            open: VecDeque::new(),
            functions,
            effects: Vec::new(),
        }
    }

    /// Returns the reply that was set for an effect.
    pub(super) fn effect(&self, service: &str, request: &Data) -> Option<&Data> {
        let mut effects = self.effects.iter();
        let found =
            effects.find(|(known, known_request, _)| known == service && known_request == request);
        found.map(|(_, _, answer)| answer)
    }

    fn effect_of(&self, request: &Dispatch) -> Option<&Data> {
        let from = request.from.as_ref()?;
        let is_effect = self.functions.contains(from.name());
        is_effect.then(|| self.effect(request.service.name(), &data(&request.body)))?
    }
}

impl ExternalServices for Services {
    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent> {
        let Some(call) = request.call else {
            return Some(RequestEvent::Answer(None));
        };
        if let Some(answer) = self.effect_of(request) {
            return Some(RequestEvent::Answer(Some(Body::from_data(answer.clone()))));
        }
        if let Some(answer) = crate::services::answer_comparison(request) {
            return Some(answer);
        }
        let open = PendingCall {
            call,
            request: request.clone(),
            is_due: true,
        };
        match self.open.iter_mut().find(|known| known.call == call) {
            Some(known) => *known = open,
            None => self.open.push_back(open),
        }
        None
    }

    fn abandon(&mut self, request: MessageId) {
        self.open.retain(|open| open.request.stamp.id != request);
    }
}
