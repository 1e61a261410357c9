//! The external services whose ledgers judge a run.

use cluster::codes;
use cluster::dispatch::{Dispatch, RequestEvent, ServiceError};
use serde_json::{Value, json};

use crate::checkouts::Provider;
use crate::orders::Bank;
use crate::simulation::scripts::message;

/// A deliberately injected bug on the way to the provider, which the oracle of the checkouts must detect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PaymentBug {
    /// Each attempt has another idempotency key.
    KeyPerAttempt,
    /// A refund is answered, but never sent.
    DroppedRefunds,
}

#[derive(Default)]
pub(crate) struct Services {
    pub(crate) bank: Bank,
    pub(crate) provider: Provider,
    pub(crate) bug: Option<PaymentBug>,
}

impl Services {
    /// Performs a request and returns its reply, or `None` if it is for a service without a ledger.
    pub(crate) fn perform(&self, call: &Dispatch) -> Option<RequestEvent> {
        match call.service.name() {
            "Http" => {
                let request = call.body.data().unwrap();
                let body = request.property("body").unwrap().to_json();
                self.bank
                    .perform(format!("{:?}", call.key), body.as_bytes());
                Some(answer(&json!({ "status": 200 })))
            }
            "Payments" => Some(self.pay(call)),
            _ => None,
        }
    }

    fn pay(&self, call: &Dispatch) -> RequestEvent {
        let body: Value = serde_json::from_str(&call.body.data().unwrap().to_json()).unwrap();
        let request = body["args"][0].clone();
        let key = match self.bug {
            Some(PaymentBug::KeyPerAttempt) => format!("{} {}", call.stamp.id, call.attempt),
            Some(PaymentBug::DroppedRefunds) if request["action"] == "refund" => {
                return answer(&json!({}));
            }
            _ => format!("{:?}", call.key),
        };
        match self.provider.perform(key, request) {
            Some(value) => answer(&value),
            None => RequestEvent::Error(ServiceError {
                status: Some(402),
                ..ServiceError::new(codes::SERVICE_ERROR, "declined", false)
            }),
        }
    }
}

fn answer(value: &Value) -> RequestEvent {
    RequestEvent::Answer(Some(message(value)))
}
