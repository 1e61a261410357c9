//! `POST /v1/workers/{name}/query`: finds the instances of a worker that match an expression.
//!
//! Each page returns within seconds, however many instances there are. The client follows the cursor and merges the
//! pages.

use std::time::{Duration, Instant};

use api::{JsonText, QueryPage, QueryRequest, QueryRowView};
use axum::Json;
use axum::extract::State;

use crate::gateway::{Consistency, GatewayError, Row, Select, StateExpression, address_cursor};
use crate::http::Context;
use crate::http::request::{Body, PathParameters};

const ROWS_MAX: usize = 1000;
/// How long one request scans instances before it returns a partial page with a cursor.
const PAGE_TIMEOUT: Duration = Duration::from_secs(1);

/// `POST …/query`
pub(in crate::http) async fn find(
    State(context): State<Context>,
    path: PathParameters,
    body: Body,
) -> Result<Json<QueryPage>, GatewayError> {
    let request: QueryRequest = body.json()?;
    let gateway = context.gateway()?;
    let name = gateway.address(path.namespace(), path.get("name"), None)?;
    let (first, mut after) = address_cursor(
        name.namespace(),
        Some(name.name()),
        request.cursor.as_deref(),
    )?;
    let expression = expression(&request)?;
    let limit = request.limit.clamp(1, ROWS_MAX);
    let mut page = QueryPage::default();
    let started = Instant::now();
    for shard in gateway.shards().into_iter().filter(|shard| *shard >= first) {
        loop {
            // Only a shard's first page needs a linearisable read, which brings the replica up to date for the rest.
            let consistency = match after {
                None => Consistency::Linearisable,
                Some(_) => Consistency::Local,
            };
            let select = Select {
                name: name.clone(),
                after: after.take(),
                expression: expression.clone(),
                at_ms: request.at_ms,
                rows: limit - page.rows.len(),
            };
            let found = gateway.query_shard(shard, select, consistency).await?;
            page.looked_at += found.scanned;
            page.gone += found.gone;
            page.threw += found.threw.0;
            page.threw_first = page.threw_first.take().or(found.threw.1);
            for row in &found.rows {
                page.rows.push(row_view(row)?);
            }
            for (group, count) in found.groups {
                *page.groups.entry(group).or_default() += count;
            }
            // Only a first page that reaches the end can tell that a worker is unknown.
            let is_late =
                (page.looked_at > 0 || found.next.is_some()) && started.elapsed() > PAGE_TIMEOUT;
            let is_over = page.rows.len() >= limit || is_late;
            match found.next {
                Some(last) if is_over => {
                    let key = last.key().unwrap_or_default();
                    page.next = Some(format!("{}:{}/{key}", shard.0, last.name()));
                    return Ok(Json(page));
                }
                None if is_over && shard.0 + 1 < gateway.system().shard_count => {
                    page.next = Some(format!("{}:{}", shard.0 + 1, name.name()));
                    return Ok(Json(page));
                }
                None => break,
                next => after = next,
            }
        }
    }
    // An undeployed worker may still have instances, so report an unknown worker only if there are none.
    if request.cursor.is_none() && page.looked_at == 0 {
        gateway.require_worker(&name).await?;
    }
    Ok(Json(page))
}

/// Combines the request's expressions into one, so that each instance is evaluated once.
fn expression(request: &QueryRequest) -> Result<String, GatewayError> {
    let one = |text: &Option<String>, other: &str| match text {
        Some(text) => StateExpression::new(text).map(|_| format!("(\n{text}\n)(s, w)")),
        None => Ok(other.to_owned()),
    };
    let holds = one(&request.matches, "true")?;
    let selected = match &request.by {
        Some(_) => one(&request.by, "")?,
        None => {
            let value = one(&request.select, "s")?;
            format!("{value}, {}", one(&request.top, "null")?)
        }
    };
    Ok(format!("(s, w) => {holds} ? [{selected}] : false"))
}

fn row_view(row: &Row) -> Result<QueryRowView, GatewayError> {
    let value = JsonText::parse(&row.value);
    Ok(QueryRowView {
        instance: row.address.to_string(),
        value: value.map_err(|error| GatewayError::BadBody(error.to_string()))?,
        rank: row.rank,
    })
}
