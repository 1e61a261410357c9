//! Records whether the request of a call has left the cluster, and adds that fact to the call's failure.
//!
//! The leader sends a request only after the entry that releases it is committed, so the state proves that any other is
//! unsent. A request that is released on arrival, as most are, has no row.

use serde::{Deserialize, Serialize};
use transport::MessageId;
use vm::{CallId, Data};

use super::late_replies::has_webhook;
use super::{deadline_of, dispatch_of};
use crate::builtin::BuiltIn;
use crate::entries::action::Action;
use crate::entries::dispatch::{Clearance, ServiceError};
use crate::limits::BODY_BYTES_MAX;
use crate::message::{Body, Message};
use crate::query;
use crate::record::{RequestRecord, RequestState};
use crate::shard::state::table::Table;
use crate::shard::{Records, ShardError, Workers};

/// The progress of a request towards its receiver. Variants may only be appended, because they are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Delivery {
    /// It waits for a window slot, a permit or an earlier message of its sender.
    Queued,
    /// It is in the window, but the leader must ask before sending it.
    Withheld { returns: u32 },
    /// One leader may send it since `at_ms`, and can still report that it has not.
    Released { returns: u32, at_ms: u64 },
    /// It may have been processed, whatever a leader reports. Without a time, it counts from its call.
    Sent { at_ms: Option<u64> },
}

pub(super) type Deliveries = Table<MessageId, Delivery>;

/// Returns whether a request has a delivery state. The windows of `Bus` and `Log` are not replicated.
pub(super) fn is_recorded(request: &Message) -> bool {
    request
        .intent
        .call_id()
        .is_some_and(CallId::records_release)
        && matches!(BuiltIn::of(request.to.name()), None | Some(BuiltIn::Http))
}

impl Delivery {
    pub(super) fn is_unsent(self) -> bool {
        matches!(self, Delivery::Queued | Delivery::Withheld { .. })
    }

    fn released_ms(self) -> Option<u64> {
        match self {
            Delivery::Queued | Delivery::Withheld { .. } => None,
            Delivery::Released { at_ms, .. } => Some(at_ms),
            Delivery::Sent { at_ms } => at_ms,
        }
    }

    /// Sets `sent` or `sentAt` in an error or an object. One that has no room for them stays as it is.
    pub(super) fn annotate(self, failure: &Body) -> Body {
        let data = failure.data().unwrap_or_default();
        let properties = match &data {
            Data::Error(error) => error.properties(),
            Data::Object(object) => object.properties(),
            _ => return failure.clone(),
        };
        let is_reported = properties.get(&"sent".into()) == Some(&Data::Boolean(false));
        let fact = if self.is_unsent() || is_reported && matches!(self, Delivery::Released { .. }) {
            Some(("sent".into(), Data::Boolean(false)))
        } else {
            self.released_ms()
                .map(|at_ms| ("sentAt".into(), Data::Number(at_ms as f64)))
        };
        let others = properties.iter().filter(|(name, _)| **name != *"sent");
        let properties = others
            .map(|(name, value)| (name.clone(), value.clone()))
            .chain(fact)
            .collect();
        let annotated = match data {
            Data::Error(_) => Data::error(vm::data::ErrorKind::Error, properties),
            _ => Data::object(properties),
        };
        annotated
            .ok()
            .map(Body::from_data)
            .filter(|body| body.bytes().len() <= BODY_BYTES_MAX)
            .unwrap_or_else(|| failure.clone())
    }

    /// Annotates both forms in which a caller can receive an error.
    pub(super) fn annotate_error(self, error: &ServiceError) -> ServiceError {
        let empty = || {
            Body::from_data(Data::object(vm::data::PropertyTable::default()).unwrap_or_default())
        };
        ServiceError {
            details: Some(self.annotate(&error.details.clone().unwrap_or_else(empty))),
            answer: error.answer.as_ref().map(|answer| self.annotate(answer)),
            ..error.clone()
        }
    }
}

impl Deliveries {
    pub(super) fn of(&self, request: &RequestRecord) -> Option<Delivery> {
        self.get(&request.message.stamp.id).copied()
    }

    pub(super) fn set(&mut self, request: &RequestRecord, delivery: Delivery) {
        if is_recorded(&request.message) {
            *self.get_or_insert_with(&request.message.stamp.id, || delivery) = delivery;
        }
    }

    /// Records that nothing can prove the request unsent any more.
    pub(super) fn mark_sent(&mut self, request: &RequestRecord) {
        let at_ms = self.of(request).and_then(Delivery::released_ms);
        self.set(request, Delivery::Sent { at_ms });
    }

    /// Notes a response. A webhook or an earlier call's handler can respond to a request that has not left.
    pub(super) fn note_response(&mut self, request: &RequestRecord) {
        if self.of(request).is_some_and(Delivery::is_unsent) {
            self.mark_sent(request);
        }
    }

    /// Passes a request that has its window slot and its permit to the leader, unless its call has ended.
    pub(super) fn release(
        &mut self,
        records: &mut Records,
        request: &RequestRecord,
    ) -> Result<(), ShardError> {
        let action = self.record_release(records, request)?;
        records.actions.extend(action);
        Ok(())
    }

    /// Like `release`, but returns the action.
    pub(super) fn record_release(
        &mut self,
        records: &Records,
        request: &RequestRecord,
    ) -> Result<Option<Action>, ShardError> {
        if is_withdrawn(records, request)? {
            return Ok(None);
        }
        let at_ms = records.now_ms;
        let is_overdue =
            deadline_of(&request.message).is_some_and(|deadline_ms| deadline_ms <= at_ms);
        let is_withholding = at_ms < records.withholds_until_ms;
        match self.of(request) {
            None | Some(Delivery::Queued) if is_withholding && request.attempts == 0 => {
                self.set(request, Delivery::Withheld { returns: 0 });
            }
            // Requests that time out together would otherwise release each other, and all be in doubt.
            Some(Delivery::Queued) if is_overdue => {
                self.set(request, Delivery::Withheld { returns: 0 });
            }
            Some(Delivery::Queued) => self.set(request, Delivery::Released { returns: 0, at_ms }),
            Some(Delivery::Withheld { .. }) => {}
            None if request.attempts == 0 => {}
            _ => self.mark_sent(request),
        }
        self.action(records, request, false).map(Some)
    }

    /// Returns the action for a request that a leader has had before, or `None` if its call has ended.
    pub(super) fn repeat(
        &self,
        records: &Records,
        request: &RequestRecord,
    ) -> Result<Option<Action>, ShardError> {
        if is_withdrawn(records, request)? {
            return Ok(None);
        }
        self.action(records, request, true).map(Some)
    }

    fn action(
        &self,
        records: &Records,
        request: &RequestRecord,
        is_repeat: bool,
    ) -> Result<Action, ShardError> {
        let delivery = self.of(request);
        let mut dispatch = dispatch_of(records, request)?;
        dispatch.clearance = match delivery {
            Some(Delivery::Queued) => Clearance::Withheld(0),
            Some(Delivery::Withheld { returns }) => Clearance::Withheld(returns),
            Some(Delivery::Released { returns, .. }) if !is_repeat => Clearance::Sole(returns),
            None if !is_repeat && is_recorded(&request.message) => Clearance::Sole(0),
            _ => Clearance::Shared,
        };
        dispatch.repeats_attempt = is_repeat && dispatch.clearance == Clearance::Shared;
        dispatch.may_repeat |= dispatch.repeats_attempt;
        // A key that an earlier call has used is older than this release.
        if matches!(request.message.intent, vm::Intent::Request(_, terms) if !terms.may_repeat) {
            dispatch.released_ms = delivery.and_then(Delivery::released_ms);
        }
        Ok(Action::Dispatch(dispatch))
    }

    /// Applies `RequestEvent::Unsent`, and returns whether the request is withheld.
    pub(super) fn take_back(&mut self, request: &RequestRecord, clearance: u32) -> bool {
        let withheld = Delivery::Withheld {
            returns: clearance.wrapping_add(1),
        };
        let is_current = match self.of(request) {
            None => clearance == 0,
            Some(Delivery::Released { returns, .. }) => returns == clearance,
            Some(_) => false,
        };
        if is_current && request.state == RequestState::Ready {
            self.set(request, withheld);
        }
        self.of(request) == Some(withheld)
    }

    /// Applies `RequestEvent::Release`, and returns whether the leader may send the request.
    pub(super) fn release_withheld(
        &mut self,
        records: &Records,
        request: &RequestRecord,
        clearance: u32,
    ) -> Result<bool, ShardError> {
        if is_withdrawn(records, request)? {
            return Ok(false);
        }
        if self.of(request) == Some(Delivery::Withheld { returns: clearance }) {
            self.set(
                request,
                Delivery::Released {
                    returns: clearance,
                    at_ms: records.now_ms,
                },
            );
        }
        Ok(
            matches!(self.of(request), Some(Delivery::Released { returns, .. }) if returns == clearance),
        )
    }

    /// Returns the error that ends a request, with the facts about its delivery.
    pub(super) fn final_error(
        &self,
        request: &RequestRecord,
        error: &ServiceError,
    ) -> ServiceError {
        self.of(request)
            .map_or_else(|| error.clone(), |delivery| delivery.annotate_error(error))
    }

    /// Like `final_error`, for an answer. Only that of a web server can be a failure; any other is the user's data.
    pub(super) fn final_answer(&self, request: &RequestRecord, answer: &Body) -> Body {
        let is_failure = |answer: Data| match answer.property("status") {
            Some(Data::Number(status)) => *status >= 400.0,
            _ => answer.property("type") == Some(&Data::text("error")),
        };
        match self.of(request) {
            Some(delivery)
                if BuiltIn::of(request.message.to.name()) == Some(BuiltIn::Http)
                    && answer.data().is_ok_and(is_failure)
                    && !has_webhook(&request.message) =>
            {
                delivery.annotate(answer)
            }
            _ => answer.clone(),
        }
    }
}

fn is_withdrawn(records: &Records, request: &RequestRecord) -> Result<bool, ShardError> {
    match request.message.intent.call_id() {
        Some(call) => Ok(query::calls::is_withdrawn(&*records.store, &call)?),
        None => Ok(false),
    }
}

impl Workers {
    /// Counts all waiting requests as sent, because the entries that a recovery or restore has lost may have released them.
    pub(crate) fn doubt_deliveries(&mut self) -> Result<(), ShardError> {
        let rows = self.dispatchers.deliveries.iter();
        let unsent: Vec<MessageId> = rows
            .filter(|(_, delivery)| delivery.is_unsent())
            .map(|(id, _)| *id)
            .collect();
        for id in unsent {
            if let Some(request) = self.routing.records.open_request(id)? {
                self.dispatchers.deliveries.mark_sent(&request);
                self.resend(&request)?;
            }
        }
        Ok(())
    }
}
