//! Tokens that others issue (OIDC, Kubernetes): who they name, and whether it is true.
//!
//! Before it: the token of a request. After it: its claims, which `rules` compare. Guarantees: a token is for this cluster,
//! has an end, and is signed by an issuer of `access.toml`. Leaves to others: what its owner may do.

mod keys;
mod signatures;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Instant;

use anyhow::ensure;
use jsonwebtoken::{DecodingKey, Validation, dangerous, decode, decode_header};
use serde::Deserialize;
use serde_json::Value;

/// For whom a token has to be.
const AUDIENCE: &str = "troupe";

/// What a token says.
pub(super) type Claims = BTreeMap<String, Value>;

/// Who issues tokens.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Issuer {
    /// Its address, which its tokens name as `iss`.
    pub(super) url: String,
    /// A file in the folder of secrets with its keys, where it is not to be asked.
    pub(super) keys: Option<String>,
}

impl Issuer {
    /// Refuses an issuer whose keys others could change.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        ensure!(
            self.keys.is_some() || keys::is_safe(&self.url),
            "`{}`: keys are asked for over https only; `keys` names a file with them",
            self.url
        );
        Ok(())
    }
}

/// Checks tokens.
#[derive(Debug, Default)]
pub(super) struct Checker(keys::Keys);

impl Checker {
    /// What a token says; nothing where it is none, or not valid now.
    pub(super) async fn claims(
        &self,
        folder: &Path,
        issuers: &[Issuer],
        token: &str,
    ) -> Option<Claims> {
        signatures::install();
        let header = decode_header(token).ok()?;
        let said: Claims = dangerous::insecure_decode_claims(token).ok()?;
        let issuer = said.get("iss")?.as_str()?;
        let issuer = issuers.iter().find(|known| known.url == issuer)?;
        let key = self
            .0
            .find(folder, issuer, &header.kid?, Instant::now())
            .await?;
        if !signatures::ALGORITHMS.contains(&header.alg) {
            return None;
        }
        let mut wanted = Validation::new(header.alg);
        wanted.set_audience(&[AUDIENCE]);
        wanted.set_issuer(&[&issuer.url]);
        wanted.set_required_spec_claims(&["exp", "aud", "iss"]);
        wanted.validate_nbf = true;
        let checked = decode::<Claims>(token, &DecodingKey::from_jwk(&key).ok()?, &wanted);
        checked.ok().map(|token| token.claims)
    }
}

/// Whether a token says what an entry names. A list says each of its values.
pub(super) fn fits(wanted: &Claims, said: &Claims) -> bool {
    wanted.iter().all(|(name, wanted)| match said.get(name) {
        Some(Value::Array(values)) => values.contains(wanted),
        said => said == Some(wanted),
    })
}

#[cfg(test)]
mod tests;
