//! Describes the issuers at which the console signs users in, with the endpoints from their discovery documents.
//!
//! Anyone can request the description, so documents and failures are both cached. Once an issuer has been discovered,
//! requests never wait for it again, and its last document outlasts an outage.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use api::SignInProvider;
use parking_lot::Mutex;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::issuer::{Discovered, Issuer, IssuerClient, is_safe};

const DEFAULT_SCOPE: &str = "openid profile";
const REFRESH_AFTER: Duration = Duration::from_secs(60);
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// The discovery documents of issuers, by URL.
#[derive(Debug, Default)]
pub(in crate::access) struct Providers(Mutex<BTreeMap<String, Arc<Remote>>>);

#[derive(Debug, Default)]
struct Remote {
    /// The document or the error, and when the next fetch is due.
    cache: Mutex<Option<(Result<Discovered, String>, Instant)>>,
    /// Held during a fetch, so that concurrent requests share it.
    fetching: Arc<tokio::sync::Mutex<()>>,
}

impl Providers {
    /// Returns `None` if the issuer has no `console` client.
    pub(in crate::access) async fn describe(
        &self,
        directory: &Path,
        issuer: &Issuer,
    ) -> Option<SignInProvider> {
        let console = issuer.console.clone()?;
        let found = match console.read_secret(directory) {
            Ok(_) => self.discovered(directory, issuer).await,
            Err(error) => Err(error),
        };
        let (mut found, error) = match found {
            Ok(found) => (found, None),
            Err(error) => (Discovered::default(), Some(error)),
        };
        if console.secret.is_some() && error.is_none() {
            let name = utf8_percent_encode(&issuer.name, NON_ALPHANUMERIC);
            found.token_endpoint = Some(format!("/v1/sign-in/{name}/token"));
        }
        Some(SignInProvider {
            name: issuer.name.clone(),
            label: console.label.unwrap_or_else(|| issuer.name.clone()),
            issuer: issuer.url.clone(),
            client_id: console.client_id,
            scope: console.scope.unwrap_or_else(|| DEFAULT_SCOPE.to_owned()),
            token: console.token,
            audience: issuer.audiences().into_iter().next().unwrap_or_default(),
            parameters: console.parameters,
            authorization_endpoint: found.authorization_endpoint,
            token_endpoint: found.token_endpoint,
            end_session_endpoint: found.end_session_endpoint.filter(|url| is_safe(url)),
            error,
        })
    }

    /// Returns the discovery document of an issuer.
    pub(super) async fn discovered(
        &self,
        directory: &Path,
        issuer: &Issuer,
    ) -> Result<Discovered, String> {
        let remote = Arc::clone(self.0.lock().entry(issuer.url.clone()).or_default());
        remote.get(directory, &issuer.url).await
    }
}

impl Remote {
    async fn get(self: Arc<Self>, directory: &Path, url: &str) -> Result<Discovered, String> {
        let is_known = matches!(*self.cache.lock(), Some((Ok(_), _)));
        let fetching = Arc::clone(&self.fetching);
        let guard = if is_known {
            fetching.try_lock_owned().ok()
        } else {
            Some(fetching.lock_owned().await)
        };
        let due = self.cache.lock().as_ref().map(|(_, due)| *due);
        if guard.is_some() && due.is_none_or(|due| due <= Instant::now()) {
            let (remote, directory, url) =
                (Arc::clone(&self), directory.to_owned(), url.to_owned());
            let fetched = tokio::task::spawn_blocking(move || {
                remote.refresh(&directory, &url);
                drop(guard);
            });
            if !is_known {
                fetched.await.map_err(|error| error.to_string())?;
            }
        }
        let cached = self.cache.lock().clone();
        cached.map_or_else(
            || Err("the issuer has not responded yet".to_owned()),
            |(found, _)| found,
        )
    }

    fn refresh(&self, directory: &Path, url: &str) {
        let fetched = fetch(directory, url).map_err(|error| format!("{error:#}"));
        if let Err(error) = &fetched {
            tracing::warn!(target: "audit", issuer = url, "cannot discover the endpoints for console sign-in: {error}");
        }
        let mut cache = self.cache.lock();
        let (found, lifetime) = match (fetched, cache.take()) {
            (Ok(found), _) | (Err(_), Some((Ok(found), _))) => (Ok(found), REFRESH_AFTER),
            (Err(error), _) => (Err(error), RETRY_AFTER),
        };
        *cache = Some((found, Instant::now() + lifetime));
    }
}

fn fetch(directory: &Path, url: &str) -> anyhow::Result<Discovered> {
    let found = IssuerClient::new(directory).discover(url)?;
    for (name, endpoint) in [
        ("authorization_endpoint", &found.authorization_endpoint),
        ("token_endpoint", &found.token_endpoint),
    ] {
        let endpoint = endpoint.as_ref();
        let endpoint =
            endpoint.with_context(|| format!("the discovery document has no `{name}`"))?;
        ensure!(is_safe(endpoint), "`{endpoint}` does not use HTTPS");
    }
    Ok(found)
}
