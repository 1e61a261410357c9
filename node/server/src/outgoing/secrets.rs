//! Redacts secrets that a response echoes, so that they never enter state, history or logs.

use bytes::Bytes;
use cluster_raft::ports::http::HttpResponse;

const REDACTED: &str = "[secret]";

/// Replaces every occurrence of `secrets` in a response.
pub(super) fn redact(mut response: HttpResponse, secrets: &[String]) -> HttpResponse {
    for secret in secrets.iter().filter(|secret| !secret.is_empty()) {
        response.url = response.url.replace(secret, REDACTED);
        for (_, value) in &mut response.headers {
            *value = value.replace(secret, REDACTED);
        }
        response.body = redact_body(&response.body, secret.as_bytes());
    }
    response
}

fn redact_body(body: &Bytes, secret: &[u8]) -> Bytes {
    let mut found = memchr::memmem::find_iter(body, secret).peekable();
    if found.peek().is_none() {
        return body.clone();
    }
    let mut kept = Vec::with_capacity(body.len());
    let mut from = 0;
    for at in found {
        kept.extend_from_slice(&body[from..at]);
        kept.extend_from_slice(REDACTED.as_bytes());
        from = at + secret.len();
    }
    kept.extend_from_slice(&body[from..]);
    Bytes::from(kept)
}
