//! The HTTP client for OTLP. It reuses `ureq`, so that the binary needs no further HTTP library.

use std::time::Duration;

use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};

/// Sends each request on a blocking thread.
#[derive(Debug)]
pub(super) struct BlockingClient(ureq::Agent);

impl BlockingClient {
    pub(super) fn new(timeout: Duration) -> BlockingClient {
        BlockingClient(crate::https_client::https_agent(timeout, &[]))
    }
}

#[async_trait::async_trait]
impl HttpClient for BlockingClient {
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        let agent = self.0.clone();
        let send = move || {
            // Return error statuses as responses, because the exporter needs the status to decide whether to retry.
            let proxy = crate::proxy::for_url(&request.uri().to_string());
            let request = agent.configure_request(request.map(Vec::from)).proxy(proxy);
            let request = request.http_status_as_error(false).build();
            let (head, mut body) = agent.run(request)?.into_parts();
            Ok(Response::from_parts(head, body.read_to_vec()?.into()))
        };
        tokio::task::spawn_blocking(send).await?
    }
}
