//! `GET …/{key}/history`: an instance's history as a page or, with `Accept: text/event-stream`, as a live stream.
//!
//! Event ids are `INCARNATION-STEP`, and a stream resumes after `Last-Event-ID`. A request for pruned steps gets `410`
//! with the oldest retained id.

pub(super) mod forks;
pub(super) mod replay;
pub(super) mod steps;
pub(super) mod stories;

use std::collections::BTreeMap;

use api::HistoryPage;
use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::{IntoResponse, Response};
use cluster::record::HistoryRecord;
use cluster_raft::state_machine::events::Topic;
use serde::Deserialize;
use transport::{Address, Incarnation, ShardId};

use super::instances::instance_address;
use super::pages::{self, Items, Order, Until};
use super::request::{PAGE_MAX, Parameters, PathParameters, page_default};
use super::{Context, sse, views};
use crate::gateway::{Consistency, GatewayError, queries};
use crate::inspection::IssuedTokens;

/// `?limit=&cursor=&order=&run=&input=&until=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct PageParameters {
    /// The maximum number of items on the page (default 100).
    #[serde(default = "page_default")]
    limit: usize,
    /// The first step to return: `next` of the previous page.
    cursor: Option<u64>,
    /// The order of a page (default `oldest`). A stream is always oldest first.
    #[serde(default)]
    #[param(inline)]
    order: Order,
    /// Returns only steps of the run with this id. A filtered page can be short or empty and still have `next`.
    run: Option<String>,
    /// Returns only steps with one of these comma-separated kinds of input, such as `message,reply`.
    input: Option<String>,
    /// With `end`, a stream closes with an event named `end` once the instance's run has ended.
    #[param(inline)]
    until: Option<Until>,
}

/// Returns a page of history, or a stream if the client accepts one.
pub(super) async fn page_or_stream(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<PageParameters>,
    headers: HeaderMap,
) -> Result<Response, GatewayError> {
    let (gateway, address) = (context.gateway()?, instance_address(&context, &path).await?);
    let shard = gateway.shard_of(&address)?;
    let is_stream = sse::is_requested(&headers);
    let reader = Reader {
        incarnation: sse::incarnation(&context, shard)?,
        context: context.clone(),
        address: address.clone(),
        shard,
        run: parameters.run,
        inputs: parameters.input.as_deref().map(parse_inputs).transpose()?,
    };
    // Subscribe before the first read, so that no step is missed.
    let listener = gateway.listen(shard, Topic::Steps(address.clone()));
    let Some(found) = gateway
        .instance(&address, Consistency::Linearisable)
        .await?
    else {
        return Err(gateway.unknown_instance(&address).await);
    };
    let (first, last) = (found.view.history_first, found.view.step);
    let cursor = match sse::last_id(&headers).filter(|_| is_stream) {
        Some(id) => Some(sse::number_after(id)?),
        None => parameters.cursor,
    };
    sse::check_retained(cursor.unwrap_or(0), first, reader.incarnation)?;
    if is_stream {
        let ends = match parameters.until {
            Some(Until::End) => sse::Ends::Close(address, None),
            None => sse::Ends::Ignore,
        };
        return Ok(sse::respond(
            context,
            reader,
            listener,
            cursor.unwrap_or(0),
            ends,
        ));
    }
    let range = match parameters.order {
        Order::Oldest => cursor.unwrap_or(0).max(first)..last + 1,
        Order::Newest => first..cursor.unwrap_or(last).min(last) + 1,
    };
    let limit = parameters.limit.clamp(1, PAGE_MAX);
    let (steps, rest) = pages::page(&reader, range, parameters.order, limit).await?;
    let next = match parameters.order {
        // A full page always has a cursor, from which a client can poll for later steps.
        Order::Oldest => (!rest.is_empty() || steps.len() == limit).then_some(rest.start),
        Order::Newest => (!rest.is_empty()).then(|| rest.end - 1),
    };
    let call_times = context.inspection()?.call_times(&address, &steps).await;
    let tokens = reader.tokens(&steps).await?;
    let events = steps
        .iter()
        .map(|(step, record)| view(*step, record, &call_times));
    let events = events.collect::<Result<_, _>>()?;
    let next = next.map(|next| next.to_string());
    Ok(Json(tokens.hide(HistoryPage { events, next })?).into_response())
}

fn parse_inputs(text: &str) -> Result<Vec<&'static str>, GatewayError> {
    let parse = |name: &str| {
        views::INPUTS
            .into_iter()
            .find(|known| *known == name)
            .ok_or_else(|| {
                GatewayError::BadRequest(format!(
                    "unknown input `{name}`; expected one of {}",
                    views::INPUTS.join(", ")
                ))
            })
    };
    text.split(',').map(parse).collect()
}

struct Reader {
    context: Context,
    address: Address,
    shard: ShardId,
    incarnation: Incarnation,
    run: Option<String>,
    inputs: Option<Vec<&'static str>>,
}

impl Reader {
    /// Returns the tokens to hide in these steps, which may be older than those that a search reaches.
    async fn tokens(&self, steps: &[(u64, HistoryRecord)]) -> Result<IssuedTokens, GatewayError> {
        if steps.is_empty() {
            return Ok(IssuedTokens::default());
        }
        let mut tokens = self
            .context
            .inspection()?
            .issued_tokens(&self.address)
            .await?;
        for (_, step) in steps {
            tokens.add_step(step);
        }
        Ok(tokens)
    }
}

impl Items for Reader {
    type Item = HistoryRecord;

    async fn read(
        &self,
        from: u64,
        limit: usize,
    ) -> Result<Vec<(u64, HistoryRecord)>, GatewayError> {
        let steps = queries::History {
            address: self.address.clone(),
            from,
            limit,
        };
        let gateway = self.context.gateway()?;
        gateway
            .history(self.shard, steps, Consistency::Linearisable)
            .await
    }

    fn matches(&self, step: &HistoryRecord) -> bool {
        let has_input = |inputs: &Vec<&str>| {
            views::describe_input(step).is_ok_and(|(input, ..)| inputs.contains(&input))
        };
        self.run
            .as_ref()
            .is_none_or(|run| *run == step.run.to_string())
            && self.inputs.as_ref().is_none_or(has_input)
    }

    fn bytes(step: &HistoryRecord) -> usize {
        step.bytes()
    }
}

impl sse::Source for Reader {
    async fn events(
        &self,
        from: u64,
        limit: usize,
    ) -> Result<Vec<(u64, Option<sse::Event>)>, GatewayError> {
        let steps = self.read(from, limit).await?;
        let call_times = self
            .context
            .inspection()?
            .call_times(&self.address, &steps)
            .await;
        let tokens = self.tokens(&steps).await?;
        let event = |step: u64, record: &HistoryRecord| {
            let shown = view(
                step,
                Some(record).filter(|record| self.matches(record))?,
                &call_times,
            )
            .ok()?;
            let shown = tokens.hide(shown).ok()?;
            sse::Event::json(&format!("{}-{step}", self.incarnation.0), &shown)
        };
        Ok(steps
            .iter()
            .map(|(step, record)| (*step, event(*step, record)))
            .collect())
    }
}

fn view(
    step: u64,
    record: &HistoryRecord,
    call_times: &BTreeMap<u64, u64>,
) -> Result<api::HistoryEvent, GatewayError> {
    let mut event = views::event(step, record)?;
    if let Some(call) = &mut event.call {
        call.started_ms = call_times.get(&step).copied();
    }
    Ok(event)
}
