//! Runs one attempt of a request to a service on the bus.
//!
//! The request carries the idempotency key, the attempt number, the deadline and a reply subject. While the service has
//! no subscribers, the request is republished every second within the same attempt.

use std::sync::Arc;
use std::time::Duration;

use cluster::codes;
use cluster::dispatch::{Dispatch, ServiceError, Word};
use tokio::sync::mpsc;
use transport::{BusError, HeaderError, Headers};

use super::{DriverParts, Open, Sign, admission, note_attempt, reading, record};

/// The header with the step's key. It has the same name as in HTTP.
const IDEMPOTENCY_KEY: &str = "Idempotency-Key";
/// The header with the attempt number, starting at 1.
const ATTEMPT: &str = "Troupe-Attempt";
/// The header with the attempt's deadline, in Unix milliseconds.
const DEADLINE: &str = "Troupe-Deadline";

/// Publishes the request until a report arrives or the attempt times out.
pub(super) async fn ask(
    parts: Arc<DriverParts>,
    open: Arc<Open>,
    mut signs: mpsc::UnboundedReceiver<Sign>,
    request: Dispatch,
) {
    let mut listens = open.listens.subscribe();
    if listens.wait_for(|listens| *listens).await.is_err() {
        return;
    }
    let start = parts.clock.unix_nanos();
    let Some((word, error)) = attempt(&parts, &mut signs, &request).await else {
        return;
    };
    note_attempt(&parts, &request, start, error);
    if let Some(word) = word {
        record(&parts, request.stamp.id, word).await;
    }
}

/// Returns the report to record (`None` if the listener records it) and the error for the span. Returns `None` if the
/// attempt was abandoned.
async fn attempt(
    parts: &DriverParts,
    signs: &mut mpsc::UnboundedReceiver<Sign>,
    request: &Dispatch,
) -> Option<(Option<Word>, Option<String>)> {
    let limits = &parts.limits;
    loop {
        if let Err(rejection) = admission::admit(parts, request).await {
            return rejection.word(request).map(|word| (Some(word), None));
        }
        let unsent = match publish(parts, request).await {
            Ok(()) => None,
            Err(Unsent::Never(error)) => {
                let why = error.message.clone();
                return Some((Some(Word::Error(error)), Some(why)));
            }
            Err(Unsent::Now(reason)) => Some(reason),
        };
        let patience_ms = match unsent {
            None => limits.service_silence_ms,
            Some(_) => limits.service_look_ms,
        };
        let left_ms = request.until_ms.saturating_sub(parts.time.now_ms());
        let mut told = self::told(signs, patience_ms.min(left_ms)).await;
        let mut reason = unsent.clone();
        if matches!(told, Told::Nobody) {
            reason = Some("the service's subject has no subscribers".to_owned());
            told = self::told(signs, limits.service_look_ms.min(left_ms)).await;
        }
        match told {
            Told::Gone => return None,
            Told::Heard(error) => return Some((None, error)),
            Told::Nobody | Told::Nothing => {}
        }
        if reason.is_none() || parts.time.now_ms() >= request.until_ms {
            let reason = reason.unwrap_or_else(|| "the service did not respond in time".to_owned());
            let word = Word::Silence {
                attempt: request.attempt,
                reason: reason.clone(),
            };
            return Some((Some(word), Some(reason)));
        }
    }
}

/// The result of waiting for a notification.
enum Told {
    Heard(Option<String>),
    Nobody,
    Nothing,
    Gone,
}

async fn told(signs: &mut mpsc::UnboundedReceiver<Sign>, wait_ms: u64) -> Told {
    let wait = Duration::from_millis(wait_ms);
    match tokio::time::timeout(wait, signs.recv()).await {
        Ok(Some(Sign::Heard(error))) => Told::Heard(error),
        Ok(Some(Sign::Nobody)) => Told::Nobody,
        Ok(None) => Told::Gone,
        Err(_) => Told::Nothing,
    }
}

/// The reason why a request was not published.
enum Unsent {
    /// The request can never be sent.
    Never(ServiceError),
    /// The bus is temporarily unavailable.
    Now(String),
}

async fn publish(parts: &DriverParts, request: &Dispatch) -> Result<(), Unsent> {
    let never = |code: &str, what: String| Unsent::Never(ServiceError::new(code, what, false));
    let payload = reading::to_json(&request.body).map_err(|what| never(codes::BAD_BODY, what))?;
    let headers = headers(request).map_err(|error| never(codes::BAD_BODY, error.to_string()))?;
    let endpoint = &parts.router.endpoint;
    let subject = endpoint.subjects.service(&request.service);
    let reply = endpoint
        .subjects
        .answer(parts.shard, &request.stamp.id.to_string());
    let bus = &endpoint.buses.traffic;
    let published = bus.publish_with_reply(subject, reply, headers, payload);
    published.await.map_err(|error| match error {
        BusError::TooLarge { .. } => {
            let service = &request.service;
            let what = format!("cannot send the message to the service {service}: {error}");
            never(codes::TOO_LARGE, what)
        }
        error => Unsent::Now(error.to_string()),
    })
}

fn headers(request: &Dispatch) -> Result<Headers, HeaderError> {
    let mut headers = Headers::of_stamp(&request.stamp);
    let attempt = match request.may_repeat {
        true => request.attempt.max(2),
        false => request.attempt,
    };
    let key = transport::MessageId(request.key.0).to_string();
    headers.set(IDEMPOTENCY_KEY, key)?;
    headers.set(ATTEMPT, attempt.to_string())?;
    headers.set(DEADLINE, request.until_ms.to_string())?;
    Ok(headers)
}
