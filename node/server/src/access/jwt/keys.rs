//! The signing keys of token issuers, from a file or fetched from the issuer.
//!
//! Fetched keys expire, so a key that the issuer withdraws stops working within a minute. Tokens with unknown key ids cause
//! at most one fetch every half minute. While an issuer is unreachable, its last keys stay valid.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use jsonwebtoken::jwk::Jwk;
use parking_lot::Mutex;
use serde::Deserialize;

use super::issuer::{Issuer, IssuerClient};
use super::requirement::quoted;
use crate::access::text_file;

/// The minimum time between fetches if a token names an unknown key, and the delay after a failed fetch.
const RETRY_AFTER: Duration = Duration::from_secs(30);
/// Bounds on how long keys are cached, whatever `Cache-Control` allows.
const CACHE_MIN: Duration = Duration::from_secs(5);
const CACHE_MAX: Duration = Duration::from_secs(60);

/// The keys of all issuers, by URL.
#[derive(Debug, Default)]
pub(super) struct Keys(Mutex<BTreeMap<String, Arc<Remote>>>);

#[derive(Debug, Default)]
struct Remote {
    cache: Mutex<Cache>,
    /// Held during a fetch, so that concurrent requests share it.
    fetching: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Debug, Default)]
struct Cache {
    keys: Vec<Jwk>,
    /// When the last fetch started, whatever its result.
    fetched_at: Option<Instant>,
    /// The time from `fetched_at` until the next fetch is due.
    lifetime: Duration,
    /// The error of the last fetch.
    failure: Option<String>,
}

impl Cache {
    fn needs_fetch(&self, id: &str, now: Instant) -> bool {
        let wait = match find(&self.keys, id) {
            Some(_) => self.lifetime,
            None => RETRY_AFTER,
        };
        self.fetched_at.is_none_or(|at| now >= at + wait)
    }
}

impl Keys {
    /// Returns the key with this id, if the issuer publishes it at the time `now`.
    pub(super) async fn find(
        &self,
        directory: &Path,
        issuer: &Issuer,
        id: &str,
        now: Instant,
    ) -> Result<Jwk, String> {
        let name = &issuer.name;
        let unknown = || {
            format!(
                "[issuer.{name}] has no key with the id {}",
                quoted(&id.into())
            )
        };
        if let Some(file) = &issuer.keys {
            let text = text_file::read(&directory.join(file)).map_err(anyhow::Error::from);
            let keys = text.and_then(|text| parse(&text));
            let keys = keys.map_err(|error| {
                format!("cannot read the keys of [issuer.{name}] from `{file}`: {error:#}")
            })?;
            return find(&keys, id).cloned().ok_or_else(unknown);
        }
        let remote = Arc::clone(self.0.lock().entry(issuer.url.clone()).or_default());
        let (needs_fetch, can_use_stale) = {
            let cache = remote.cache.lock();
            let is_known = find(&cache.keys, id).is_some();
            (
                cache.needs_fetch(id, now),
                is_known && cache.failure.is_some(),
            )
        };
        if needs_fetch {
            let fetching = Arc::clone(&remote.fetching);
            // Once an issuer is known to be down, requests do not wait for its timeout again.
            let guard = if can_use_stale {
                fetching.try_lock_owned().ok()
            } else {
                Some(fetching.lock_owned().await)
            };
            if guard.is_some() && remote.cache.lock().needs_fetch(id, now) {
                let (remote, url) = (Arc::clone(&remote), issuer.url.clone());
                let directory = directory.to_owned();
                // Fetch in a separate task, so that the keys are cached even if the client disconnects.
                let fetched = tokio::task::spawn_blocking(move || {
                    remote.refresh(&directory, &url, now);
                    drop(guard);
                });
                if !can_use_stale {
                    fetched.await.map_err(|error| error.to_string())?;
                }
            }
        }
        let cache = remote.cache.lock();
        find(&cache.keys, id)
            .cloned()
            .ok_or_else(|| match &cache.failure {
                Some(error) => format!("cannot fetch the keys of [issuer.{name}]: {error}"),
                None => unknown(),
            })
    }
}

impl Remote {
    fn refresh(&self, directory: &Path, url: &str, now: Instant) {
        let fetched = fetch(directory, url);
        let mut cache = self.cache.lock();
        cache.fetched_at = Some(now);
        cache.failure = fetched.as_ref().err().map(|error| format!("{error:#}"));
        match fetched {
            Ok((keys, lifetime)) => (cache.keys, cache.lifetime) = (keys, lifetime),
            Err(error) => {
                cache.lifetime = RETRY_AFTER;
                tracing::warn!(target: "audit", issuer = url, "cannot fetch the issuer's keys; the previous ones stay valid: {error:#}");
            }
        }
    }
}

fn find<'a>(keys: &'a [Jwk], id: &str) -> Option<&'a Jwk> {
    keys.iter()
        .find(|key| key.common.key_id.as_deref() == Some(id))
}

/// Parses a key set. Skips keys of unsupported types (RFC 7517, section 5), because rejecting the whole set would leave
/// the old keys cached, including withdrawn ones.
fn parse(text: &str) -> anyhow::Result<Vec<Jwk>> {
    #[derive(Deserialize)]
    struct KeySet {
        keys: Vec<serde_json::Value>,
    }
    let set: KeySet = serde_json::from_str(text).context("it is not a JSON Web Key Set")?;
    let keys = set.keys.into_iter();
    Ok(keys
        .filter_map(|key| serde_json::from_value(key).ok())
        .collect())
}

/// Discovers and fetches the keys of an issuer. Also returns how long they may be cached.
fn fetch(directory: &Path, url: &str) -> anyhow::Result<(Vec<Jwk>, Duration)> {
    let client = IssuerClient::new(directory);
    let url = client.discover(url)?.jwks_uri;
    let mut response = client.get(&url.context("the discovery document has no `jwks_uri`")?)?;
    let keys = parse(&response.body_mut().read_to_string()?)?;
    let cache_control = response.headers().get_all("cache-control").iter();
    let lifetime = lifetime(cache_control.filter_map(|value| value.to_str().ok()));
    Ok((keys, lifetime))
}

/// Returns the cache lifetime that the `Cache-Control` headers allow, clamped to our bounds.
pub(super) fn lifetime<'a>(headers: impl Iterator<Item = &'a str>) -> Duration {
    let seconds =
        headers
            .flat_map(|value| value.split(','))
            .filter_map(
                |directive| match directive.trim().to_ascii_lowercase().as_str() {
                    "no-cache" | "no-store" => Some(0),
                    other => other
                        .strip_prefix("max-age=")?
                        .trim_matches('"')
                        .parse()
                        .ok(),
                },
            );
    let allowed = seconds.min().map_or(CACHE_MAX, Duration::from_secs);
    allowed.clamp(CACHE_MIN, CACHE_MAX)
}
