//! The tokens that a backend issues for one user: their contents, their signature, and what they allow.
//!
//! A token is a JWT that only the live socket accepts. It names its issuer, so it loses any permission that the issuer
//! loses.

use anyhow::ensure;
use api::{UserGrant, UserLimits, UserTokenRequest};
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use transport::Address;
use vm::Data;

use super::grants::{AccessRequest, Permission};

/// The file with the keys, in the secrets directory. The dot keeps it from being the name of a worker's secret.
pub(crate) const KEY_FILE: &str = "user-tokens.key";
/// The size limit of a frame from a client, whatever its token allows.
pub(crate) const MESSAGE_BYTES_MAX: u32 = 1 << 20;

const KEY_BYTES_MIN: usize = 32;
const LIFETIME_MS: u64 = 10 * 60_000;
const LIFETIME_MS_MAX: u64 = 60 * 60_000;
const USER_BYTES_MAX: usize = 256;
/// The claims are logged with every call.
const CLAIMS_BYTES_MAX: usize = 4 << 10;
const TOKEN_BYTES_MAX: usize = 256 << 10;
const COUNT_MAX: u32 = 10_000;

/// The table `[user_tokens]` of `access.toml`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct UserTokenRules {
    /// The origins of the pages that may connect, besides the node's own.
    pub origins: Vec<String>,
    /// The namespaces for which tokens are issued although a program there accepts guessable placeholders.
    pub accept_guessable_placeholders: Vec<String>,
}

impl UserTokenRules {
    pub(super) fn check(&self) -> anyhow::Result<()> {
        for origin in &self.origins {
            let exact = url::Url::parse(origin).map(|url| url.origin().ascii_serialization());
            ensure!(
                exact.is_ok_and(|exact| exact == *origin) && !origin.contains('*'),
                "invalid origin `{origin}`; expected one such as https://app.example.com, without a path or a wildcard"
            );
        }
        Ok(())
    }
}

/// The keys of a cluster. The first signs, and all verify, so that one can be replaced without an interruption.
pub(crate) struct Keys(Vec<Vec<u8>>);

impl Keys {
    /// Parses the key file, which has a key on each line. A word that begins with `#` starts a comment.
    pub(super) fn read(text: &str) -> Result<Keys, String> {
        let lines = text.trim_start_matches('\u{feff}').lines();
        let words = lines.flat_map(|line| {
            line.split_whitespace()
                .take_while(|word| !word.starts_with('#'))
        });
        let keys: Vec<Vec<u8>> = words.map(Vec::from).collect();
        if keys.is_empty() || keys.iter().any(|key| key.len() < KEY_BYTES_MIN) {
            return Err(format!(
                "user tokens need the file `{KEY_FILE}` in the secrets directory of every node, with a key of at least \
                 {KEY_BYTES_MIN} characters, such as the output of `openssl rand -hex 32`"
            ));
        }
        Ok(Keys(keys))
    }

    /// Returns the key of an unsecured cluster, in which every client may issue tokens.
    pub(crate) fn unsecured(cluster: &[u8]) -> Keys {
        Keys(vec![
            blake3::derive_key("troupe user tokens", cluster).to_vec(),
        ])
    }
}

/// The contents of a token.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct UserToken {
    /// The name of the client that has issued it; empty in an unsecured cluster.
    #[serde(rename = "iss")]
    pub issuer: String,
    /// The name of the cluster.
    #[serde(rename = "aud")]
    cluster: String,
    #[serde(rename = "sub")]
    pub user: String,
    /// The end of its validity, in Unix seconds.
    #[serde(rename = "exp")]
    pub expires_at: u64,
    pub namespace: String,
    pub claims: Map<String, Value>,
    allow: Vec<UserGrant>,
    pub limits: UserLimits,
}

/// Something that a user wants to do with an instance.
#[derive(Clone, Debug)]
pub(crate) enum Action {
    Call(String),
    /// Watching a getter or query, with an array of arguments.
    Watch(String, Data),
    /// Watching a reactive function, with an array of arguments.
    Reactive(Data),
    Output,
    Presence,
}

impl UserToken {
    /// Validates a request. The caller must check the [permissions](UserToken::permissions).
    pub(crate) fn new(
        request: UserTokenRequest,
        issuer: &str,
        (cluster, namespace): (&str, &str),
        now_ms: u64,
    ) -> Result<UserToken, String> {
        let require = |is_valid: bool, problem: &str| {
            is_valid.then_some(()).ok_or_else(|| problem.to_owned())
        };
        let (lifetime_ms, limits) = (request.expires_in_ms.unwrap_or(LIFETIME_MS), request.limits);
        let claims_bytes =
            serde_json::to_vec(&request.claims).map_or(usize::MAX, |json| json.len());
        require(
            (1..=USER_BYTES_MAX).contains(&request.user.len()),
            "`user` must have 1 to 256 bytes",
        )?;
        require(
            claims_bytes <= CLAIMS_BYTES_MAX,
            "`claims` can have at most 4 KiB",
        )?;
        require(
            (1_000..=LIFETIME_MS_MAX).contains(&lifetime_ms),
            "`expires_in_ms` must be between a second and an hour",
        )?;
        require(
            (256..=MESSAGE_BYTES_MAX).contains(&limits.message_bytes),
            "`message_bytes` must be between 256 and 1 MiB",
        )?;
        require(
            (1..=COUNT_MAX).contains(&limits.frames_per_second)
                && limits.subscriptions <= COUNT_MAX,
            "`frames_per_second` must be between 1 and 10,000, and `subscriptions` at most 10,000",
        )?;
        for (at, grant) in request.allow.iter().enumerate() {
            check_grant(grant).map_err(|problem| format!("`allow[{at}]` {problem}"))?;
        }
        Ok(UserToken {
            issuer: issuer.to_owned(),
            cluster: cluster.to_owned(),
            user: request.user,
            expires_at: (now_ms + lifetime_ms).div_ceil(1000),
            namespace: namespace.to_owned(),
            claims: request.claims,
            allow: request.allow,
            limits,
        })
    }

    pub(crate) fn sign(&self, Keys(keys): &Keys) -> Result<String, String> {
        super::jwt::install();
        let key = EncodingKey::from_secret(keys.first().map_or(&[], Vec::as_slice));
        let token =
            key.and_then(|key| jsonwebtoken::encode(&Header::new(Algorithm::HS256), self, &key));
        let token = token.map_err(|error| format!("cannot sign the token: {error}"))?;
        let problem =
            || "the token is larger than 256 KiB; use `key_prefix` instead of many keys".to_owned();
        (token.len() <= TOKEN_BYTES_MAX)
            .then_some(token)
            .ok_or_else(problem)
    }

    /// Returns the contents of a token that is valid now, or a reason that its holder may see.
    pub(crate) fn verify(
        token: &str,
        Keys(keys): &Keys,
        cluster: &str,
        now_ms: u64,
    ) -> Result<UserToken, &'static str> {
        super::jwt::install();
        let mut validation = Validation::new(Algorithm::HS256);
        validation.set_audience(&[cluster]);
        validation.set_required_spec_claims(&["exp", "aud", "sub"]);
        // The library would use this machine's clock.
        validation.validate_exp = false;
        for key in keys {
            let key = DecodingKey::from_secret(key);
            match key.and_then(|key| jsonwebtoken::decode::<UserToken>(token, &key, &validation)) {
                Ok(decoded) if decoded.claims.remaining_ms(now_ms) > 0 => return Ok(decoded.claims),
                Ok(_) => return Err("the token has expired"),
                Err(_) => {}
            }
        }
        Err("the token is not a user token of this cluster")
    }

    pub(crate) fn remaining_ms(&self, now_ms: u64) -> u64 {
        self.expires_at.saturating_mul(1000).saturating_sub(now_ms)
    }

    /// Iterates over the permissions that its issuer needs.
    pub(crate) fn permissions(&self) -> impl Iterator<Item = AccessRequest<'_>> {
        self.allow.iter().flat_map(|grant| {
            let reads = grant.reactive.is_some()
                || !grant.values.is_empty()
                || grant.output
                || grant.presence;
            let needs = [
                (!grant.methods.is_empty()).then_some(Permission::Send),
                reads.then_some(Permission::Read),
            ];
            needs.into_iter().flatten().map(|need| AccessRequest {
                need,
                namespace: &self.namespace,
                name: grant.worker.as_deref().or(grant.reactive.as_deref()),
            })
        })
    }

    /// Returns whether it allows an action. `is_name` tests whether a name is one of those of the instance's worker.
    pub(crate) fn allows(
        &self,
        instance: &Address,
        action: &Action,
        is_name: impl Fn(&str) -> bool,
    ) -> bool {
        let key = instance.key().unwrap_or_default();
        let is_for_instance = |grant: &UserGrant| {
            let has_prefix = grant
                .key_prefix
                .as_ref()
                .is_some_and(|it| key.starts_with(it));
            (has_prefix || grant.key.as_deref() == Some(key))
                && grant.worker.as_deref().is_some_and(&is_name)
        };
        self.allow.iter().any(|grant| match action {
            Action::Call(method) => grant.methods.contains(method) && is_for_instance(grant),
            Action::Watch(name, arguments) => {
                let mut values = grant.values.iter().filter(|it| it.name == *name);
                is_for_instance(grant)
                    && values.any(|it| matches(arguments, &it.args, it.more_args))
            }
            Action::Reactive(arguments) => {
                grant.reactive.as_deref().is_some_and(&is_name)
                    && matches(arguments, &grant.args, grant.more_args)
            }
            Action::Output => grant.output && is_for_instance(grant),
            Action::Presence => grant.presence && is_for_instance(grant),
        })
    }
}

fn check_grant(grant: &UserGrant) -> Result<(), &'static str> {
    let has_uses =
        !grant.methods.is_empty() || !grant.values.is_empty() || grant.output || grant.presence;
    match (
        &grant.worker,
        &grant.reactive,
        &grant.key,
        &grant.key_prefix,
    ) {
        (None, Some(_), None, None) if !has_uses => Ok(()),
        (None, Some(_), ..) => {
            Err("has `reactive`, and so can only also have `args` and `more_args`")
        }
        (None, None, ..) | (Some(_), Some(_), ..) => Err("needs either `worker` or `reactive`"),
        (_, _, None, None) | (_, _, Some(_), Some(_)) => Err("needs either `key` or `key_prefix`"),
        (_, _, Some(key), _) if key.is_empty() => Err("has an empty `key`"),
        (_, _, _, Some(prefix)) if prefix.chars().last().is_none_or(char::is_alphanumeric) => Err(
            "needs a `key_prefix` that ends with a separator, as in `ann/`, so that it cannot match the keys of `anna`; to \
             allow all instances, give their keys a common prefix, as in `room/`",
        ),
        _ if !grant.args.is_empty() || grant.more_args => {
            Err("has `worker`, so its arguments belong in `values`")
        }
        // Such names start workflows and read their results.
        _ if grant.methods.iter().any(|it| it.starts_with('#')) => {
            Err("has a method that is not public")
        }
        _ => Ok(()),
    }
}

/// Compares the arguments as they were parsed for the query, so that no difference between parsers can matter.
fn matches(arguments: &Data, fixed: &[Value], allows_more: bool) -> bool {
    let arguments = arguments.as_array().unwrap_or_default();
    let is_equal = |(argument, fixed): (&Data, &Value)| match (argument, fixed.as_f64()) {
        (Data::Number(number), Some(fixed)) => number.total_cmp(&fixed).is_eq(),
        _ => serde_json::from_str::<Value>(&argument.to_json()).is_ok_and(|it| it == *fixed),
    };
    (arguments.len() == fixed.len() || allows_more && arguments.len() > fixed.len())
        && arguments.iter().zip(fixed).all(is_equal)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comment_is_no_key() {
        let (leaked, fresh) = ("a".repeat(32), "b#".repeat(16));
        let keys = Keys::read(&format!("# replaced\n#{leaked}\n{fresh} # since May\n"));
        assert_eq!(keys.unwrap().0, [fresh.into_bytes()]);
    }
}
