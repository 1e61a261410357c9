//! `POST /v1/user-tokens`: a backend issues a token for one of its users.

use std::collections::BTreeMap;

use api::{Problem, UserTokenRequest, UserTokenView};
use axum::Json;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use transport::{Address, Namespace};
use vm::Semantics;

use super::credentials;
use crate::access::user_tokens::UserToken;
use crate::gateway::queries::RunningByProgram;
use crate::gateway::{Gateway, GatewayError};
use crate::http::authorization::Caller;
use crate::http::request::{Body, PathParameters};
use crate::http::{Context, problems};

pub(in crate::http) async fn issue(
    State(context): State<Context>,
    path: PathParameters,
    caller: Caller,
    body: Body,
) -> Result<Response, GatewayError> {
    let (gateway, namespace) = (context.gateway()?, Namespace::new(path.namespace())?);
    if !gateway.supports(Semantics::has_live_values) {
        return Err(gateway.upgrade_in_progress());
    }
    let request: UserTokenRequest = body.json()?;
    let place = (context.cluster.as_str(), namespace.as_str());
    let token = UserToken::new(
        request,
        caller.name().unwrap_or_default(),
        place,
        context.now_ms(),
    )
    .map_err(GatewayError::BadRequest)?;
    let mut permissions = token.permissions().peekable();
    // Such a token would only hold connections, for a client that may have no permission in the namespace.
    if permissions.peek().is_none() {
        let problem = "the token would allow nothing; list methods, values, `output` or `presence` in `allow`";
        return Err(GatewayError::BadRequest(problem.to_owned()));
    }
    if let Some(problem) = permissions.find_map(|wanted| caller.require_permission(&wanted).err()) {
        return Ok(problems::response(&problem));
    }
    drop(permissions);
    let keys = match credentials::keys(&context) {
        Ok(keys) => keys,
        Err(reason) => return Ok(refuse(reason)),
    };
    if let Some(worker) = worker_that_needs_consent(&context, &namespace).await? {
        return Ok(refuse(format!(
            "the namespace has secrets, and `{worker}` runs a program in which a user's text could select one through a \
             guessable placeholder; deploy it again and migrate its instances, or add \"{namespace}\" to \
             `accept_guessable_placeholders` in the table `[user_tokens]` of `access.toml`"
        )));
    }
    let view = UserTokenView {
        token: token.sign(&keys).map_err(GatewayError::BadRequest)?,
        expires_at_ms: token.expires_at * 1000,
    };
    Ok(Json(view).into_response())
}

fn refuse(detail: String) -> Response {
    problems::response(&Problem::new(
        403,
        "E-not-allowed",
        "user tokens are not enabled",
        detail,
    ))
}

/// Returns a worker that makes tokens unsafe without the operator's consent. A user's text can reach any worker of the
/// namespace, so they all count.
async fn worker_that_needs_consent(
    context: &Context,
    namespace: &Namespace,
) -> Result<Option<String>, GatewayError> {
    let Some(rules) = context.access.as_ref().map(|access| access.rules()) else {
        return Ok(None);
    };
    let has_secrets = rules
        .policy(namespace.as_str())
        .is_some_and(|it| !it.secrets.is_empty());
    let mut accepted = rules.user_tokens.accept_guessable_placeholders.iter();
    if !has_secrets || accepted.any(|it| it == namespace.as_str()) {
        return Ok(None);
    }
    let (gateway, users) = (context.gateway()?, &context.components()?.users);
    let version = gateway.system().version;
    if users.is_known_safe(namespace, version) {
        return Ok(None);
    }
    let worker = worker_with_guessable_placeholders(gateway, namespace).await?;
    if worker.is_none() {
        users.set_known_safe(namespace, version);
    }
    Ok(worker)
}

/// Searches the deployed programs, and those of running instances.
async fn worker_with_guessable_placeholders(
    gateway: &Gateway,
    namespace: &Namespace,
) -> Result<Option<String>, GatewayError> {
    let mut programs = BTreeMap::new();
    for (name, program) in gateway.names(namespace) {
        programs.insert(program, Address::bare(namespace.clone(), name)?);
    }
    let counts = gateway.instance_counts(namespace).await?;
    for (worker, _) in counts.iter().filter(|(_, counts)| counts.running() > 0) {
        for shard in gateway.shards() {
            // Only instances of an earlier release are not counted by their program.
            let Some(running) = gateway
                .read(shard, RunningByProgram(worker.clone()))
                .await?
            else {
                return Ok(Some(worker.name().to_owned()));
            };
            programs.extend(running.into_keys().map(|program| (program, worker.clone())));
        }
    }
    for (program, worker) in programs {
        let program = gateway.program(program, &worker).await?;
        // While an upgrade is held, a tree does not follow its rules yet.
        let is_unguarded = !gateway.supports(Semantics::follows_tree_rules)
            && program.workers().any(vm::WorkerDefinition::is_tree);
        if is_unguarded || program.accepts_guessable_placeholders() {
            return Ok(Some(worker.name().to_owned()));
        }
    }
    Ok(None)
}
