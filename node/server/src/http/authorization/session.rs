//! Rechecks the credentials of a request while it is open.
//!
//! A stream or long poll can outlive the token, key, certificate or permission that authorized it. Changed access rules
//! apply before the next byte is sent; expired or withdrawn credentials are noticed within [`RECHECK_EVERY`].

use std::io;
use std::sync::Arc;
use std::time::Duration;

use api::Problem;
use axum::body::{Body, HttpBody};
use axum::http::header;
use axum::response::Response;
use futures::StreamExt;
use tokio::sync::watch;

use super::caller::{Authenticated, Credential, refusal};
use crate::access::{Access, AccessRequest, Permission, Rules};

/// How often an open request is checked for expiry and for withdrawn keys.
const RECHECK_EVERY: Duration = Duration::from_secs(1);

/// An admitted request, with everything needed to authorize it again.
pub(super) struct Session {
    pub(super) access: Arc<Access>,
    /// Notifies of changed access rules. Subscribed before the first check, so that no change is missed.
    pub(super) rules: watch::Receiver<Arc<Rules>>,
    pub(super) credential: Credential,
    pub(super) known: Arc<Authenticated>,
    pub(super) need: Permission,
    pub(super) namespace: String,
    pub(super) name: Option<String>,
}

impl Session {
    /// Resolves with the reason once the request would no longer be admitted.
    pub(super) async fn revoked(mut self) -> Problem {
        loop {
            // Recheck after a change or the timeout. The channel cannot close, because `access` owns the sender.
            let _ = tokio::time::timeout(RECHECK_EVERY, self.rules.changed()).await;
            let rules = Arc::clone(&self.rules.borrow_and_update());
            let client = self.credential.client(&self.access, &rules).await;
            let wanted = AccessRequest {
                need: self.need,
                namespace: &self.namespace,
                name: self
                    .known
                    .owner
                    .get()
                    .or(self.name.as_ref())
                    .map(|name| &**name),
            };
            if let Some(problem) = refusal(client.as_ref(), &wanted) {
                let who = self.known.client.name.as_str();
                let subject = self.known.client.subject.as_deref();
                tracing::warn!(target: "audit", who, subject, right = %wanted, code = problem.code, "audit: revoked while open");
                return problem;
            }
        }
    }
}

/// Ends a streamed response when `revoked` resolves. Other responses are returned as they are.
pub(super) fn guard_body(
    response: Response,
    revoked: impl Future<Output = Problem> + Send + 'static,
) -> Response {
    if response.body().size_hint().exact().is_some() {
        return response;
    }
    let content_type = response.headers().get(header::CONTENT_TYPE);
    let is_events = content_type.is_some_and(|value| value == "text/event-stream");
    response.map(|body| {
        let mut chunks = body.into_data_stream().take_until(Box::pin(revoked));
        Body::from_stream(futures::stream::poll_fn(move |context| {
            chunks.poll_next_unpin(context).map(|next| match next {
                Some(chunk) => Some(chunk.map_err(io::Error::other)),
                // End an event stream normally: the client reconnects and is then rejected. End a download with an
                // error, so that the truncated file does not look complete.
                None => chunks
                    .take_result()
                    .filter(|_| !is_events)
                    .map(|problem| Err(io::Error::other(problem))),
            })
        }))
    })
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use axum::response::IntoResponse;
    use tokio::sync::oneshot;

    use super::*;

    /// Revokes access after one chunk of an endless body, and returns whether the body ends without an error.
    async fn ends_cleanly(content_type: &'static str) -> bool {
        let endless = futures::stream::repeat(Ok::<_, Infallible>("data"));
        let headers = [(header::CONTENT_TYPE, content_type)];
        let response = (headers, Body::from_stream(endless)).into_response();
        let (revoke, revoked) = oneshot::channel();
        let response = guard_body(response, async { revoked.await.unwrap() });
        let mut body = response.into_body().into_data_stream();
        assert_eq!(body.next().await.unwrap().unwrap(), "data");
        let problem = Problem::new(403, "E-not-allowed", "refused", "revoked");
        revoke.send(problem).unwrap();
        match body.next().await {
            Some(chunk) => {
                assert!(chunk.is_err(), "data was sent after the revocation");
                false
            }
            None => true,
        }
    }

    #[tokio::test]
    async fn revocation_closes_event_streams_and_breaks_downloads() {
        assert!(ends_cleanly("text/event-stream").await);
        assert!(!ends_cleanly("application/octet-stream").await);
    }
}
