//! Treats the status of a mocked HTTP response as a node's `Http` service does.

use cluster::dispatch::{Dispatch, RequestEvent, ServiceError, is_retryable};
use vm::Data;

/// Returns the error that a node's `Http` service would report for a mock's response: its status asks for a retry, or
/// the request's `ok` does not accept it.
pub(crate) fn http_error(request: &Dispatch, report: &RequestEvent) -> Option<ServiceError> {
    let (RequestEvent::Answer(Some(answer)), "Http") = (report, request.service.name()) else {
        return None;
    };
    let (response, message) = (answer.data().ok()?, request.body.data().ok()?);
    let Some(given @ Data::Number(status)) = response.property("status") else {
        return None;
    };
    let status = *status as u16;
    let passing = is_retryable(status, request.may_repeat);
    let ok = message
        .property("ok")
        .filter(|ok| **ok != Data::Boolean(false));
    let is_listed = |ok: &Data| ok.as_array().is_some_and(|all| all.contains(given));
    let is_error = ok.map_or(passing, |ok| {
        !(200..300).contains(&status) && !is_listed(ok)
    });
    let retry_after = response
        .property("headers")
        .and_then(|it| it.property("retry-after"));
    let seconds = retry_after.and_then(|it| it.as_text()?.as_ascii()?.parse::<u64>().ok());
    is_error.then(|| ServiceError {
        status: Some(status),
        retry_after_ms: seconds.map(|seconds| seconds.saturating_mul(1000)),
        details: Some(answer.clone()),
        answer: ok.is_none().then(|| answer.clone()),
        ..ServiceError::new(
            "E-http-status",
            format!("the mock returned status {status}"),
            passing,
        )
    })
}
