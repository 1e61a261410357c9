//! Records that the cluster holds credentials, which makes nodes encrypt their files and backups need a decision.
//!
//! A deploy records its readable secrets itself. This module covers those of earlier releases, the OAuth tokens in
//! responses, and the comparisons which prove that a script has the value of a secret.

use std::sync::Arc;
use std::time::Duration;

use cluster::SystemState;
use cluster::system::SystemCommand;
use cluster_raft::ports::http::{
    BodyStream, HttpClient, HttpError, HttpRequest, HttpResponse, ReadOptions,
};
use futures::future::BoxFuture;
use tokio::task::JoinHandle;

use crate::gateway::Gateway;
use crate::inspection::IssuedTokens;
use crate::outgoing::{EgressPolicy, OutgoingClient};

const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The HTTP client of workers, which delays the first response with a credential until that is recorded.
pub(crate) struct WatchedClient {
    pub(crate) client: OutgoingClient,
    pub(crate) egress: Arc<EgressPolicy>,
}

impl HttpClient for WatchedClient {
    fn public_url(&self) -> &str {
        self.client.public_url()
    }

    fn send(&self, request: HttpRequest) -> BoxFuture<'_, Result<HttpResponse, HttpError>> {
        Box::pin(async move { Ok(self.open(request, ReadOptions::default()).await?.0) })
    }

    fn open(
        &self,
        request: HttpRequest,
        options: ReadOptions,
    ) -> BoxFuture<'_, Result<(HttpResponse, Option<BodyStream>), HttpError>> {
        Box::pin(async move {
            // A new leader has not seen the response that delivered a token.
            let mut sent = IssuedTokens::default();
            for (name, value) in &request.headers {
                sent.add_header(name, value);
            }
            sent.remember();
            let (response, rest) = self.client.open(request, options).await?;
            let issued = IssuedTokens::in_response(&response.body);
            issued.remember();
            let sightings = &self.egress.sightings;
            if sightings.is_watching() && !issued.is_empty() {
                sightings.report();
            }
            sightings.recorded().await;
            Ok((response, rest))
        })
    }
}

/// Starts the task that makes the record, and then ends.
pub(crate) fn record_credentials(
    gateway: &Arc<Gateway>,
    egress: &Arc<EgressPolicy>,
) -> JoinHandle<()> {
    let (gateway, egress) = (Arc::clone(gateway), Arc::clone(egress));
    tokio::spawn(async move {
        let mut states = gateway.groups().system();
        let is_supported = |state: &Arc<SystemState>| state.semantics.encrypts_credentials();
        if states.wait_for(is_supported).await.is_err() {
            return;
        }
        egress.sightings.start();
        let is_due = |state: &Arc<SystemState>| {
            state.holds_credentials
                || state
                    .secrets
                    .as_ref()
                    .is_some_and(|it| !it.readable.is_empty())
        };
        let is_running = tokio::select! {
            is_running = async { states.wait_for(is_due).await.is_ok() } => is_running,
            () = egress.sightings.reported() => true,
        };
        while is_running && !gateway.system().holds_credentials {
            if let Err(error) = gateway
                .propose_system(SystemCommand::RecordCredentials)
                .await
            {
                tracing::warn!(%error, "cannot record that the cluster holds credentials; retrying");
            }
            if !gateway.system().holds_credentials {
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
        egress.sightings.stop();
    })
}
