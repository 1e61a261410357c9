//! Verifies the token of a connection, and ends the connection when the token is no longer valid.

use std::future::pending;
use std::time::Duration;

use tokio::sync::watch;

use super::frames::Close;
use crate::access::user_tokens::{Keys, UserToken};
use crate::http::Context;

/// How often a connection is checked for a withdrawn key. Changed access rules apply at once.
const RECHECK_MS: u64 = 30_000;

/// Returns the keys of the cluster, or the reason why it has none.
pub(super) fn keys(context: &Context) -> Result<Keys, String> {
    if let Some(access) = &context.access {
        return access.user_token_keys();
    }
    let cluster = context.gateway().ok().and_then(|it| it.groups().cluster());
    Ok(Keys::unsecured(
        &cluster.ok_or("the node has not joined its cluster")?.0,
    ))
}

/// Returns the contents of a token, if it is valid now for a page at a foreign `origin`.
pub(super) fn verify(
    context: &Context,
    token: &str,
    origin: Option<&str>,
) -> Result<UserToken, Close> {
    let access = context
        .access
        .as_ref()
        .map(|access| (access, access.rules()));
    if let Some(((_, rules), origin)) = access.as_ref().zip(origin)
        && !rules.user_tokens.origins.iter().any(|it| it == origin)
    {
        return Err(Close::ForeignOrigin);
    }
    let keys =
        keys(context).map_err(|_| Close::Unauthorized("this node has no key for user tokens"))?;
    let token = UserToken::verify(token, &keys, &context.cluster, context.now_ms())
        .map_err(Close::Unauthorized)?;
    if let Some((access, rules)) = access {
        let issuer = rules
            .by_name(&token.issuer)
            .map(|it| access.with_aliases(it));
        if !issuer.is_some_and(|issuer| token.permissions().all(|wanted| issuer.may(&wanted))) {
            return Err(Close::Unauthorized(
                "the issuer of the token has lost a permission",
            ));
        }
    }
    Ok(token)
}

/// Resolves with the reason once the latest of a connection's tokens is not valid.
pub(super) async fn revocation(
    context: &Context,
    mut tokens: watch::Receiver<String>,
    origin: Option<&str>,
) -> Close {
    let mut rules = context.access.as_ref().map(|access| access.watch());
    loop {
        let verified = verify(context, &tokens.borrow_and_update(), origin);
        let remaining_ms = match verified.map(|token| token.remaining_ms(context.now_ms())) {
            Ok(remaining_ms) => remaining_ms,
            Err(close) => return close,
        };
        let changed_rules = async {
            match &mut rules {
                Some(rules) => rules.changed().await,
                None => pending().await,
            }
        };
        tokio::select! {
            () = tokio::time::sleep(Duration::from_millis(remaining_ms.min(RECHECK_MS))) => {}
            Ok(()) = tokens.changed() => {}
            Ok(()) = changed_rules => {}
        }
    }
}
