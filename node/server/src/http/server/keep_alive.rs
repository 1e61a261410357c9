//! Keeps the connection of a slow request busy, so that a proxy does not close it as idle.
//!
//! If a client prefers that, a response that takes too long becomes an event stream. Its only event has the status as
//! its id, and the body as its data.

use std::convert::Infallible;
use std::time::Duration;

use axum::body::to_bytes;
use axum::response::Response;
use axum::response::sse::{Event, KeepAlive, Sse};

use crate::http::sse::unbuffered;

/// The longest silence.
const INTERVAL: Duration = Duration::from_millis(500);

pub(super) async fn respond(
    response: impl Future<Output = Result<Response, Infallible>> + Send + 'static,
) -> Result<Response, Infallible> {
    let mut response = Box::pin(response);
    if let Ok(response) = tokio::time::timeout(INTERVAL, &mut response).await {
        return response;
    }
    let event = futures::stream::once(async move {
        let Ok(response) = response.await;
        let event = Event::default().id(response.status().as_str());
        let body = to_bytes(response.into_body(), usize::MAX).await?;
        Ok::<_, axum::Error>(event.data(String::from_utf8_lossy(&body)))
    });
    let keep_alive = KeepAlive::new().interval(INTERVAL);
    Ok(unbuffered(Sse::new(event).keep_alive(keep_alive)))
}
