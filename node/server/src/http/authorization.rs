//! Authorization middleware. Every route declares the permission that it needs; `access` decides who has it.
//!
//! A rejection names the client and the missing permission, and never reveals whether a resource exists. Every write
//! and every rejection is logged with the target `audit`.

mod caller;
mod session;

use std::sync::{Arc, OnceLock};

use api::{IdentityView, Problem};
use axum::Json;
use axum::extract::{FromRequestParts, RawPathParams, Request};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use futures::future::{BoxFuture, FutureExt, Shared};

use super::problems;
use crate::access::{Access, AccessRequest, Client, Permission};
use crate::gateway::GatewayError;
pub(super) use caller::Caller;
use caller::{Authenticated, Credential, accepts_basic, refusal};
use session::{Session, guard_body};

/// Resolves with the reason once the client of a socket loses its permission.
#[derive(Clone)]
pub(super) struct Revocation(pub(super) Shared<BoxFuture<'static, Problem>>);

/// Runs the handler if the client has the required permission. An unsecured node allows everything.
pub(super) async fn check(need: Permission, request: Request, next: Next) -> Response {
    let access = request.extensions().get::<Arc<Access>>().cloned();
    // A public route ignores credentials, which may be meant for its handler or for a proxy.
    let Some(access) = access.filter(|_| need != Permission::Nothing) else {
        return next.run(request).await;
    };
    let (mut parts, body) = request.into_parts();
    let parameters = RawPathParams::from_request_parts(&mut parts, &()).await;
    let parameter = |wanted: &str| {
        let mut parameters = parameters.iter().flatten();
        parameters
            .find(|(name, _)| *name == wanted)
            .map(|(_, value)| value)
    };
    let wanted = AccessRequest {
        need,
        namespace: parameter("namespace").unwrap_or("default"),
        name: parameter(if need == Permission::Serve {
            "service"
        } else {
            "name"
        }),
    };
    let changes = access.watch();
    let rules = access.rules();
    let credential = Credential::of(&parts, need);
    let client = credential.client(&access, &rules).await;
    if let Some(response) = rejection(client.as_ref(), &parts, &wanted) {
        return response;
    }
    let max = wanted
        .is_of_namespace()
        .then(|| rules.policy(wanted.namespace)?.requests)
        .flatten();
    let counted = max.map(|max| access.in_flight.try_acquire(wanted.namespace, max));
    if let Some(None) = counted {
        return busy(wanted.namespace);
    }
    let Some(client) = client else {
        return next.run(Request::from_parts(parts, body)).await;
    };
    if parts.method != Method::GET || need == Permission::Serve {
        log_allowed(&client, &parts, &wanted);
    }
    let known = Arc::new(Authenticated {
        client,
        owner: OnceLock::new(),
    });
    parts.extensions.insert(Arc::clone(&known));
    let session = Session {
        access: Arc::clone(&access),
        rules: changes,
        credential,
        known,
        need,
        namespace: wanted.namespace.to_owned(),
        name: wanted.name.map(str::to_owned),
    };
    if need == Permission::Serve && parts.method == Method::GET {
        // A socket outlives its response, so the handler watches for revocation itself.
        parts
            .extensions
            .insert(Revocation(session.revoked().boxed().shared()));
        return next.run(Request::from_parts(parts, body)).await;
    }
    run_until_revoked(session, Request::from_parts(parts, body), next).await
}

/// Checks a permission for a handler whose path does not determine it.
pub(super) async fn require(
    access: &Access,
    parts: &Parts,
    wanted: &AccessRequest<'_>,
) -> Result<(), Response> {
    let credential = Credential::of(parts, wanted.need);
    let client = credential.client(access, &access.rules()).await;
    if let Some(response) = rejection(client.as_ref(), parts, wanted) {
        return Err(response);
    }
    if let Some(client) = &client {
        log_allowed(client, parts, wanted);
    }
    Ok(())
}

/// If the client lacks the permission, logs that and returns the response.
fn rejection(
    client: Option<&Client>,
    parts: &Parts,
    wanted: &AccessRequest<'_>,
) -> Option<Response> {
    let problem = refusal(client, wanted)?;
    let who = client.map_or("?", |client| &client.name);
    let subject = client.and_then(|client| client.subject.as_deref());
    tracing::warn!(target: "audit", who, subject, method = %parts.method, path = parts.uri.path(), code = problem.code, "audit: refused");
    let mut response = refused(&problem);
    // Some providers send the password in their URL only after this challenge.
    if problem.status == 401 && accepts_basic(parts, wanted.need) {
        let challenge = HeaderValue::from_static("Basic realm=\"troupe\"");
        response
            .headers_mut()
            .append(header::WWW_AUTHENTICATE, challenge);
    }
    Some(response)
}

fn log_allowed(client: &Client, parts: &Parts, wanted: &AccessRequest<'_>) {
    tracing::info!(target: "audit", who = client.name.as_str(), subject = client.subject.as_deref(), method = %parts.method, path = parts.uri.path(), right = %wanted, "audit: allowed");
}

/// Runs the handler. Reads, long polls and streams end when the client loses its permission. Writes run to completion,
/// because a partial deploy is worse than a complete one.
async fn run_until_revoked(session: Session, request: Request, next: Next) -> Response {
    let is_read = matches!(session.need, Permission::Read | Permission::Outcome);
    let is_long_poll = request.uri().query().is_some_and(|query| {
        let mut parameters = url::form_urlencoded::parse(query.as_bytes());
        parameters.any(|(name, value)| name == "wait" && value != "commit")
    });
    let mut revoked = Box::pin(session.revoked());
    tokio::select! {
            biased;
            problem = &mut revoked, if is_read || is_long_poll => if is_read {
    refused(&problem)
    } else {
    // Report an unknown outcome. A 401 or 403 implies that nothing was applied, so the client would resend.
    GatewayError::Unavailable {
                    detail: format!("access was revoked while the request was waiting: {}", problem.detail),
                    unknown: true,
                }
                .into_response()
    },
            response = next.run(request) => guard_body(response, revoked),
        }
}

/// `GET /v1/whoami`
pub(super) async fn who(caller: Caller) -> Json<IdentityView> {
    Json(match caller.0 {
        Some(known) => IdentityView {
            name: Some(known.client.name.clone()),
            subject: known.client.subject.clone(),
            may: known.client.may.clone(),
        },
        None => IdentityView {
            name: None,
            subject: None,
            may: vec!["admin".to_owned()],
        },
    })
}

pub(super) fn busy(namespace: &str) -> Response {
    let detail = format!("namespace `{namespace}` has reached its limit of concurrent requests");
    let problem = Problem::new(429, "E-namespace-busy", "the namespace is busy", detail);
    let problem =
        problem.with_hint("retry later, or raise `requests` for the namespace in `access.toml`");
    let mut response = problems::response(&problem).into_response();
    let soon = HeaderValue::from_static("1");
    response.headers_mut().insert(header::RETRY_AFTER, soon);
    response
}

fn refused(problem: &Problem) -> Response {
    let mut response = problems::response(problem).into_response();
    if problem.status == 401 {
        let scheme = HeaderValue::from_static("Bearer");
        response
            .headers_mut()
            .insert(header::WWW_AUTHENTICATE, scheme);
    }
    response
}
