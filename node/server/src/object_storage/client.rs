//! Connects `object_store` to the node's HTTP client, which follows the proxy variables and trusts the system's roots.

use std::time::Duration;

use async_trait::async_trait;
use futures::StreamExt;
use http_body_util::{BodyStream, StreamBody};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
    HttpResponse, HttpResponseBody, HttpService,
};
use object_store::{ClientConfigKey, ClientOptions};
use tokio::time::timeout;

use crate::outgoing::PooledClient;

/// The time limit for sending a request, which may contain one part of a backup, and receiving the response's head.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
/// The longest pause within a response's body.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// Creates the clients for the storage server and for the services that issue credentials.
#[derive(Debug)]
pub(super) struct Connector;

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        // The library lowers this timeout only for the instance metadata service, which most machines do not have.
        let connect_timeout =
            |options: &ClientOptions| options.get_config_value(&ClientConfigKey::ConnectTimeout);
        let is_metadata = connect_timeout(options).as_deref() == Some("1s");
        Ok(HttpClient::new(Service {
            client: PooledClient::unrestricted(),
            timeout: if is_metadata {
                Duration::from_secs(1)
            } else {
                REQUEST_TIMEOUT
            },
        }))
    }
}

struct Service {
    client: PooledClient<HttpRequestBody>,
    timeout: Duration,
}

impl std::fmt::Debug for Service {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("Service")
    }
}

#[async_trait]
impl HttpService for Service {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let timed_out = |error| HttpError::new(HttpErrorKind::Timeout, error);
        let response = timeout(self.timeout, self.client.send(request))
            .await
            .map_err(timed_out)?;
        let response = response.map_err(|error| {
            let kind = if error.is_outcome_unknown() {
                HttpErrorKind::Interrupted
            } else {
                HttpErrorKind::Connect
            };
            HttpError::new(kind, error)
        })?;
        Ok(response.map(|body| {
            let frames =
                futures::stream::try_unfold(BodyStream::new(body), move |mut body| async move {
                    let frame = timeout(READ_TIMEOUT, body.next())
                        .await
                        .map_err(timed_out)?;
                    let frame = frame
                        .transpose()
                        .map_err(|error| HttpError::new(HttpErrorKind::Interrupted, error))?;
                    Ok(frame.map(|frame| (frame, body)))
                });
            HttpResponseBody::new(StreamBody::new(frames))
        }))
    }
}
