//! `POST …/{key}/erase` removes an instance and its data, and `GET /v1/cluster/erasures` lists the erasures.

use api::{Erasure, ErasureList};
use axum::Json;
use axum::extract::State;
use serde::Deserialize;
use transport::Address;

use super::instance_address;
use crate::administration::erasure::Copies;
use crate::gateway::{Consistency, GatewayError};
use crate::http::authorization::Caller;
use crate::http::request::{Parameters, PathParameters};
use crate::http::{Context, problems};

/// `?force=true&copies=true`
#[derive(Clone, Copy, Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct EraseParameters {
    /// Whether to kill the instance if it is running. Its sagas are not undone.
    #[serde(default)]
    force: bool,
    /// Whether to also erase its descendants, and the history of the recipients. It needs `erase` for their workers.
    #[serde(default)]
    copies: bool,
    /// Whether to erase only the history, and keep the instance with its state.
    #[serde(default)]
    history_only: bool,
    /// Whether to only list the children and recipients.
    #[serde(default)]
    dry_run: bool,
}

pub(in crate::http) async fn erase(
    State(context): State<Context>,
    path: PathParameters,
    caller: Caller,
    Parameters(parameters): Parameters<EraseParameters>,
) -> axum::response::Result<Json<Erasure>> {
    if parameters.history_only && (parameters.copies || parameters.force) {
        let problem = "`history_only` keeps the instance; remove `copies` and `force`";
        return Err(GatewayError::BadRequest(problem.to_owned()).into());
    }
    let target = instance_address(&context, &path).await?;
    let administration = context.administration()?;
    let mut copies = permitted_copies(&context, &caller, &target, parameters).await?;
    let mut erasure = if parameters.dry_run {
        preview(&context, &target).await?
    } else if parameters.history_only {
        let erasure = administration.erase_history(&target).await?;
        context.jobs()?.erase(&target).await?;
        if !erasure.found {
            return Err(context.gateway()?.unknown_instance(&target).await.into());
        }
        erasure
    } else if parameters.copies {
        // Parents stop first, because one that saw its child end would react. They may have sent more until then.
        let force = parameters.force;
        let killed = administration.stop_for_erasure(&target, force).await?;
        for child in &copies.children {
            administration.stop_for_erasure(child, force).await?;
        }
        copies = permitted_copies(&context, &caller, &target, parameters).await?;
        context.jobs()?.erase_copies(&copies, force).await?;
        let mut erasure = context.jobs()?.erase_instance(&target, force).await?;
        erasure.killed |= killed;
        erasure
    } else {
        context
            .jobs()?
            .erase_instance(&target, parameters.force)
            .await?
    };
    let is_visible = |other: &&Address| caller.may_read(other) || caller.may_erase(other);
    erasure.children = names(copies.children.iter().filter(is_visible));
    erasure.recipients = names(copies.recipients.iter().filter(is_visible));
    let listed = erasure.children.len() + erasure.recipients.len();
    erasure.partial = copies.is_partial || listed < copies.children.len() + copies.recipients.len();
    Ok(Json(erasure))
}

pub(in crate::http) async fn list(
    State(context): State<Context>,
) -> Result<Json<ErasureList>, GatewayError> {
    Ok(Json(context.administration()?.erasures().await?))
}

fn names<'a>(instances: impl Iterator<Item = &'a Address>) -> Vec<String> {
    instances.map(Address::to_string).collect()
}

/// Finds the copies. If they are to be erased, checks that the client may erase all of them.
async fn permitted_copies(
    context: &Context,
    caller: &Caller,
    target: &Address,
    parameters: EraseParameters,
) -> axum::response::Result<Copies> {
    let administration = context.administration()?;
    let copies = administration.copies(target, parameters.copies).await?;
    if parameters.copies {
        for other in copies.children.iter().chain(&copies.recipients) {
            if let Err(problem) = caller.require_erase(other.namespace(), Some(other.name())) {
                return Err(problems::response(&problem).into());
            }
        }
    }
    Ok(copies)
}

async fn preview(context: &Context, target: &Address) -> Result<Erasure, GatewayError> {
    let gateway = context.gateway()?;
    let latest = gateway.latest_run(target, Consistency::Linearisable);
    if latest.await?.is_none() {
        return Err(gateway.unknown_instance(target).await);
    }
    Ok(Erasure {
        instance: target.to_string(),
        found: true,
        ..Erasure::default()
    })
}
