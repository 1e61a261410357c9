//! Decides which requests of a test get an idempotency key, and which responses allow another attempt.

use std::sync::atomic::{AtomicU64, Ordering};

/// Returns whether a request sends a message, or starts, restarts or ends a run.
pub(super) fn accepts_key(method: &str, path: &str) -> bool {
    let route = path.split_once('?').map_or(path, |(route, _)| route);
    let Some((_, rest)) = route.split_once("/workers/") else {
        return false;
    };
    let segments: Vec<&str> = rest.split('/').skip(1).collect();
    matches!(
        (method, segments.as_slice()),
        (
            "POST",
            ["messages" | "instances"] | ["instances", _, "messages" | "restart"]
        ) | ("DELETE", ["instances", _])
    )
}

/// Returns an idempotency key that no other request of this process has.
pub(super) fn new_key() -> String {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    format!("test-request-{}", NEXT.fetch_add(1, Ordering::Relaxed))
}

/// Returns whether a request can be repeated after status 503 with this error code.
pub(super) fn is_retryable(code: &str, is_idempotent: bool) -> bool {
    match code {
        "E-unavailable" | "E-not-ready" => true,
        "E-outcome-unknown" => is_idempotent,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};

    use serde_json::json;

    use crate::cluster::HttpClient;
    use crate::services::HttpServer;

    const MESSAGES: &str = "/v1/workers/Counter/messages?wait=turn";

    /// Starts a server that responds with 503 and `code` once, and then with 200.
    fn failing_once(code: &'static str) -> (HttpServer, HttpClient) {
        let has_failed = AtomicBool::new(false);
        let server = HttpServer::start(move |_| {
            let status = if has_failed.swap(true, Ordering::SeqCst) {
                200
            } else {
                503
            };
            let body = json!({ "code": code });
            Some(format!(
                "HTTP/1.1 {status} Status\r\nconnection: close\r\n\r\n{body}"
            ))
        });
        let client = HttpClient::new(&format!("http://{}", server.host()));
        (server, client)
    }

    #[test]
    fn a_message_is_repeated_with_its_key_and_the_next_has_another() {
        let (server, client) = failing_once("E-outcome-unknown");
        client.post(MESSAGES, &json!({})).expect(200);
        client.post(MESSAGES, &json!({})).expect(200);
        let requests = server.requests();
        let key = |index: usize| requests[index].header("idempotency-key").unwrap();
        assert_eq!(key(0), key(1));
        assert_ne!(key(1), key(2));
    }

    #[test]
    fn a_write_without_a_key_is_repeated_only_if_it_was_not_applied() {
        for (code, status) in [("E-unavailable", 200), ("E-outcome-unknown", 503)] {
            let (_server, client) = failing_once(code);
            client.post("/v1/cluster/split", &json!({})).expect(status);
        }
    }

    #[test]
    fn other_errors_and_single_attempts_reach_the_test() {
        let (_server, client) = failing_once("E-diverged");
        client.post(MESSAGES, &json!({})).expect(503);
        let (_server, client) = failing_once("E-unavailable");
        client.try_post(MESSAGES, &[], "{}").unwrap().expect(503);
    }
}
