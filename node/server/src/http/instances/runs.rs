//! `GET …/{key}/runs`, `/calls` and `/mailbox`: the runs of an instance, their calls, and the messages queued for it.

use api::{MailboxMessage, MailboxPage, RunPage, RunView};
use axum::Json;
use axum::extract::State;
use cluster::query::{InstanceView, QueuedMessage};
use cluster::record::HistoryRecord;
use serde::Deserialize;
use vm::Semantics;

use super::instance_address;
use crate::gateway::queries::Mailbox;
use crate::gateway::replaying::program_of;
use crate::gateway::{Consistency, GatewayError, outcomes};
use crate::http::request::{PAGE_MAX, Parameters, PathParameters, page_default};
use crate::http::{Context, views};

/// The number of runs on a page. Each takes several reads.
const RUNS_MAX: usize = 50;

/// `?limit=&cursor=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct PageParameters {
    /// The maximum number of items on the page (default 100; at most 50 runs).
    #[serde(default = "page_default")]
    limit: usize,
    /// `next` of the previous page.
    cursor: Option<u64>,
}

pub(in crate::http) async fn list(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<PageParameters>,
) -> Result<Json<RunPage>, GatewayError> {
    let (gateway, address) = (context.gateway()?, instance_address(&context, &path).await?);
    let Some(shown) = gateway
        .instance(&address, Consistency::Linearisable)
        .await?
    else {
        return Err(gateway.unknown_instance(&address).await);
    };
    let view = shown.view;
    let last = parameters
        .cursor
        .map_or(view.step, |cursor| cursor.min(view.step));
    let runs = context
        .inspection()?
        .runs(&view, last, parameters.limit.clamp(1, RUNS_MAX))
        .await?;
    let oldest = runs.last().map(|((first, _), _)| *first);
    let next = oldest.filter(|first| *first > view.history_first.max(1));
    Ok(Json(RunPage {
        runs: runs
            .iter()
            .map(|(first, last)| run_view(&view, first, last))
            .collect(),
        next: next.map(|first| (first - 1).to_string()),
    }))
}

fn run_view(
    instance: &InstanceView,
    (first_step, first): &(u64, HistoryRecord),
    (last_step, last): &(u64, HistoryRecord),
) -> RunView {
    let (status, ended_ms, error) = if last.run == instance.run {
        (
            views::status(instance),
            instance.ended_ms,
            instance.error.as_ref(),
        )
    } else {
        let (status, error) = crate::inspection::ending(last);
        (status.to_owned(), Some(last.time_ms), error)
    };
    RunView {
        run: last.run.to_string(),
        program: program_of(first).map(|program| program.to_string()),
        first_step: *first_step,
        last_step: *last_step,
        started_ms: first.time_ms,
        ended_ms,
        status,
        error: error.map(outcomes::failure),
    }
}

pub(in crate::http) async fn mailbox(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<PageParameters>,
) -> Result<Json<MailboxPage>, GatewayError> {
    let (gateway, address) = (context.gateway()?, instance_address(&context, &path).await?);
    if !gateway.supports(Semantics::exposes_details) {
        return Err(gateway.upgrade_in_progress());
    }
    let query = Mailbox {
        address: address.clone(),
        from: parameters.cursor.unwrap_or(0),
        limit: parameters.limit.clamp(1, PAGE_MAX),
    };
    let read = gateway.read(gateway.shard_of(&address)?, query);
    let Some((queued, has_more)) = read.await? else {
        return Err(gateway.unknown_instance(&address).await);
    };
    Ok(Json(MailboxPage {
        messages: queued.iter().map(message_view).collect::<Result<_, _>>()?,
        next: queued
            .last()
            .filter(|_| has_more)
            .map(|last| (last.number + 1).to_string()),
    }))
}

fn message_view(queued: &QueuedMessage) -> Result<MailboxMessage, GatewayError> {
    let message = &queued.message;
    Ok(MailboxMessage {
        id: message.stamp.id.to_string(),
        from: message.from.as_ref().map(ToString::to_string),
        at_ms: message.stamp.time.millis(),
        message: outcomes::value(&message.body)?,
        deferred: queued.is_deferred,
    })
}

/// `?until=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct CallParameters {
    /// The last step to consider, which also selects the run (default: the latest step).
    until: Option<u64>,
}

pub(in crate::http) async fn calls(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<CallParameters>,
) -> Result<Json<api::CallRecordPage>, GatewayError> {
    let address = instance_address(&context, &path).await?;
    let inspection = context.inspection()?;
    let page = inspection.call_records(&address, parameters.until).await?;
    let tokens = inspection.issued_tokens(&address).await?;
    tokens.hide(page).map(Json)
}
