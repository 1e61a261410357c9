//! `POST /v1/workers/{name}/query`: finds the instances of a worker that match an expression.
//!
//! Each page returns within seconds, however many instances there are. The client follows the cursor and merges the
//! pages.

use std::time::{Duration, Instant};

use api::{JsonText, QueryPage, QueryRequest, QueryRowView, QueryTable};
use axum::Json;
use axum::extract::State;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use transport::{Address, ShardId};

use crate::gateway::{
    Consistency, GatewayError, Position, Row, Select, Selected, StateExpression, TableRange,
    address_cursor, with_members,
};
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
    let name = gateway.address(path.namespace(), path.get("name"), request.key.as_deref())?;
    let (first, after) = read_cursor(&name, request.cursor.as_deref())?;
    let limit = request.limit.clamp(1, ROWS_MAX);
    let mut select = Select {
        name: name.clone(),
        is_single: request.key.is_some(),
        after,
        expression: expression(&request)?,
        table: request.table.as_ref().map(table_range).transpose()?,
        at_ms: request.at_ms,
        rows: limit,
    };
    let shards = match request.key {
        Some(_) => vec![gateway.shard_of(&name)?],
        None => Vec::from_iter(gateway.shards().into_iter().filter(|shard| *shard >= first)),
    };
    let (mut page, started) = (QueryPage::default(), Instant::now());
    for (at, shard) in shards.iter().enumerate() {
        let mut next_consistency = Consistency::Linearisable;
        loop {
            // Only a shard's first page needs a linearisable read, which brings the replica up to date for the rest.
            let consistency = std::mem::replace(&mut next_consistency, Consistency::Local);
            select.rows = limit - page.rows.len();
            let mut found = gateway
                .query_shard(*shard, select.clone(), consistency)
                .await?;
            select.after = found.next.take();
            add(&mut page, found, &request)?;
            // Only a first page that reaches the end can tell that a worker is unknown.
            let is_late =
                (page.looked_at > 0 || select.after.is_some()) && started.elapsed() > PAGE_TIMEOUT;
            let is_over = page.rows.len() >= limit || is_late;
            page.next = match (&select.after, shards.get(at + 1)) {
                (Some(last), _) if is_over => Some(write_cursor(*shard, last)),
                (None, Some(next)) if is_over => Some(format!("{}:{}", next.0, name.name())),
                (None, _) => break,
                (Some(_), _) => continue,
            };
            return Ok(Json(page));
        }
    }
    // An undeployed worker may still have instances, so report an unknown worker only if there are none.
    if request.cursor.is_none() && page.looked_at == 0 {
        if request.key.is_some() {
            return Err(gateway.unknown_instance(&name).await);
        }
        gateway.require_worker(&name).await?;
    }
    Ok(Json(page))
}

/// The cursor of a table, and a dot, precede the cursor of its instance.
fn write_cursor(shard: ShardId, last: &Position) -> String {
    let row = last
        .row
        .as_ref()
        .map(|it| URL_SAFE_NO_PAD.encode(postcard::to_allocvec(it).unwrap_or_default()) + ".");
    let (name, key) = (
        last.instance.name(),
        last.instance.key().unwrap_or_default(),
    );
    format!("{}{}:{name}/{key}", row.unwrap_or_default(), shard.0)
}

fn read_cursor(
    name: &Address,
    cursor: Option<&str>,
) -> Result<(ShardId, Option<Position>), GatewayError> {
    let parts = cursor.and_then(|it| it.split_once('.'));
    let parts = parts.and_then(|(row, rest)| Some((URL_SAFE_NO_PAD.decode(row).ok()?, rest)));
    let (row, rest) = parts.unzip();
    let row = row.map(|it| postcard::from_bytes(&it)).transpose();
    let row = row.map_err(|_| GatewayError::BadRequest("the cursor is invalid".to_owned()))?;
    let (shard, after) = address_cursor(name.namespace(), Some(name.name()), rest.or(cursor))?;
    // The address of a cursor must not lead a query for one instance to another.
    if name.key().is_some() && after.as_ref().is_some_and(|it| it != name) {
        return Err(GatewayError::BadRequest(
            "the cursor belongs to another instance".to_owned(),
        ));
    }
    Ok((shard, after.map(|instance| Position { instance, row })))
}

fn table_range(table: &QueryTable) -> Result<TableRange, GatewayError> {
    let bound = |json: &Option<JsonText>| {
        let bound = json
            .as_ref()
            .map(|it| vm::Data::from_plain_json(it.as_str(), &vm::Limits::default()));
        bound
            .transpose()
            .map_err(|error| GatewayError::BadBody(error.to_string()))
    };
    Ok(TableRange {
        field: table.field.clone(),
        selection: vm::tables::Selection {
            index: table.index.clone(),
            from: bound(&table.from)?,
            to: bound(&table.to)?,
            is_reversed: table.reverse,
        },
    })
}

fn add(page: &mut QueryPage, found: Selected, request: &QueryRequest) -> Result<(), GatewayError> {
    if let Some(reason) = found.unreadable {
        return Err(GatewayError::BadRequest(reason));
    }
    page.looked_at += found.scanned;
    page.looked_at_rows += found.scanned_rows;
    page.gone += found.gone;
    page.threw += found.threw.0;
    page.threw_first = page.threw_first.take().or(found.threw.1);
    for row in &found.rows {
        page.rows.push(row_view(row)?);
    }
    for (group, count) in found.groups {
        *page.groups.entry(group).or_default() += count;
    }
    for (group, sum) in found.sums.into_iter().filter(|_| request.sum.is_some()) {
        *page.sums.entry(group).or_default() += sum;
    }
    Ok(())
}

/// Combines the request's expressions into one, so that each instance is evaluated once.
fn expression(request: &QueryRequest) -> Result<String, GatewayError> {
    let one = |text: &Option<String>, other: &str| match text {
        Some(text) => StateExpression::new(text).map(|_| format!("(\n{text}\n)(s, w)")),
        None => Ok(other.to_owned()),
    };
    let holds = one(&request.matches, "true")?;
    let selected = if request.by.is_some() || request.sum.is_some() {
        format!(
            "group: {}, sum: {} ?? null",
            one(&request.by, "null")?,
            one(&request.sum, "0")?
        )
    } else {
        format!(
            "value: {}, rank: {}",
            one(&request.select, "state")?,
            one(&request.top, "null")?
        )
    };
    Ok(with_members(&format!("{holds} ? {{ {selected} }} : false")))
}

fn row_view(row: &Row) -> Result<QueryRowView, GatewayError> {
    let parse = |json: &str| {
        JsonText::parse(json).map_err(|error| GatewayError::BadBody(error.to_string()))
    };
    Ok(QueryRowView {
        instance: row.address.to_string(),
        key: row.key.as_deref().map(parse).transpose()?,
        value: parse(&row.value)?,
        rank: row.rank,
    })
}
