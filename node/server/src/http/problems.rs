//! Converts errors to RFC 9457 problem details.

use api::Problem;
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};

use crate::gateway::GatewayError;

const CONTENT_TYPE: &str = "application/problem+json";

impl IntoResponse for GatewayError {
    fn into_response(self) -> Response {
        let mut response = response(&self.problem());
        if let Some(after_ms) = self.retry_after_ms() {
            let seconds = header::HeaderValue::from(after_ms.div_ceil(1000).max(1));
            response.headers_mut().insert(header::RETRY_AFTER, seconds);
        }
        response
    }
}

pub(super) async fn not_found(uri: Uri) -> Response {
    response(&Problem::new(404, "E-no-path", "unknown path", uri.path()))
}

pub(super) async fn method_not_allowed(uri: Uri) -> Response {
    response(&Problem::new(
        405,
        "E-method",
        "method not allowed",
        uri.path(),
    ))
}

pub(super) fn response(problem: &Problem) -> Response {
    let status = StatusCode::from_u16(problem.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let body = serde_json::to_vec(problem).expect("a problem serializes to JSON");
    (status, [(header::CONTENT_TYPE, CONTENT_TYPE)], body).into_response()
}
