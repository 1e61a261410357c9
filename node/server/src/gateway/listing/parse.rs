//! Validates the filter of a list, and converts its cursors.
//!
//! A cursor is `SHARD:NAME/KEY` or `SHARD:` in address order, and `@TIME:NAME/KEY` in time order.

use cluster::query::Label;
use cluster::query::listing::{Filter, Position};
use cluster::record::DisplayStatus;
use transport::{Address, Namespace, ShardId};
use vm::waiting::WaitState;

use crate::gateway::{Gateway, GatewayError};

const CANCELLED: &str = "cancelled";

/// The number of hexadecimal digits in a program's hash.
const HASH_DIGITS: usize = 64;

/// The maximum number of labels in a filter, which is also the most that an instance can have.
const LABELS_MAX: usize = 16;

/// The maximum length of a text in a filter. No key or label is longer.
const TEXT_BYTES_MAX: usize = 1024;

/// The Unix times in seconds from 2001 to 2286.
const TIMES_IN_SECONDS: std::ops::Range<u64> = 1_000_000_000..10_000_000_000;

/// The characters that can precede the `=` of a comparison.
const OPERATORS: [char; 7] = ['<', '>', '!', '~', '^', '*', ' '];

impl Gateway {
    pub(super) fn parse_filter(
        &self,
        namespace: &Namespace,
        filter: &api::InstanceFilter,
    ) -> Result<Filter, GatewayError> {
        let status = filter.status.as_deref();
        let wait_state = status.and_then(parse_wait_state);
        if wait_state.is_some() && !self.supports(vm::Semantics::indexes_waits) {
            return Err(self.upgrade_in_progress());
        }
        let mut times = filter.since_ms.into_iter().chain(filter.before_ms);
        if let Some(time) = times.find(|it| TIMES_IN_SECONDS.contains(it)) {
            return Err(GatewayError::BadRequest(format!(
                "the time {time} is in 1970; give it in milliseconds instead of seconds"
            )));
        }
        let parsed = Filter {
            wait_state,
            conditions: Vec::new(),
            namespace: namespace.clone(),
            worker: self.worker_name(namespace, filter.worker.as_deref())?,
            status: status.map(parse_status).transpose()?,
            is_cancelled: status == Some(CANCELLED),
            labels: filter.labels.as_deref().map_or(Ok(Vec::new()), labels)?,
            since_ms: filter.since_ms,
            before_ms: filter.before_ms,
            key_prefix: filter.key_prefix.clone().unwrap_or_default(),
            program: filter
                .program
                .as_deref()
                .map_or(Ok(String::new()), program)?,
            code: filter.code.clone(),
        };
        let texts = parsed.labels.iter().flat_map(|(name, value)| [name, value]);
        let longest = texts.chain([&parsed.key_prefix]).map(String::len).max();
        if parsed.labels.len() > LABELS_MAX || longest > Some(TEXT_BYTES_MAX) {
            return Err(GatewayError::BadRequest(format!(
                "the filter is too large; use at most {LABELS_MAX} labels, and at most {TEXT_BYTES_MAX} bytes for a \
                 label or key prefix"
            )));
        }
        Ok(parsed)
    }

    /// Validates and resolves the name of a worker in a request.
    pub(in crate::gateway) fn worker_name(
        &self,
        namespace: &Namespace,
        name: Option<&str>,
    ) -> Result<Option<String>, GatewayError> {
        let address = name.map(|name| self.address(namespace.as_str(), name, None));
        Ok(address
            .transpose()?
            .map(|address| address.name().to_owned()))
    }
}

fn labels(text: &str) -> Result<Vec<Label>, GatewayError> {
    let labels: Vec<Label> = url::form_urlencoded::parse(text.as_bytes())
        .map(|(name, value)| (name.into_owned(), value.into_owned()))
        .collect();
    if let Some((name, _)) = labels.iter().find(|label| is_comparison(label)) {
        let name = name.split(OPERATORS).next().unwrap_or_default();
        return Err(GatewayError::BadRequest(format!(
            "a label filter tests only equality, written as `{name}=VALUE`; for other comparisons, use `labels`, as in \
             `troupe list WORKER --labels '{{\"{name}\": {{\"gte\": 3}}}}'`, or `troupe query WORKER --where EXPRESSION`"
        )));
    }
    if labels.is_empty() || !text.split('&').all(|label| label.contains('=')) {
        let why =
            format!("invalid label filter `{text}`; expected a form such as ?where=status=paid");
        return Err(GatewayError::BadRequest(why));
    }
    Ok(labels)
}

/// Returns whether a label is the result of splitting a comparison such as `a>=1`, `a != 1` or `a==1` at its first `=`.
fn is_comparison((name, value): &Label) -> bool {
    name.ends_with(OPERATORS) || (value.len() > 1 && value.starts_with('='))
}

fn program(text: &str) -> Result<String, GatewayError> {
    let is_hash = (1..=HASH_DIGITS).contains(&text.len())
        && text.bytes().all(|digit| digit.is_ascii_hexdigit());
    if is_hash {
        Ok(text.to_ascii_lowercase())
    } else {
        Err(GatewayError::BadRequest(format!(
            "invalid program `{text}`; expected a hash from `troupe versions`, or its first digits"
        )))
    }
}

fn parse_wait_state(status: &str) -> Option<WaitState> {
    WaitState::ALL.into_iter().find(|it| it.as_str() == status)
}

fn parse_status(status: &str) -> Result<DisplayStatus, GatewayError> {
    if parse_wait_state(status).is_some() {
        return Ok(DisplayStatus::Waiting);
    }
    // Shards store a cancelled run as killed.
    if status == CANCELLED {
        return Ok(DisplayStatus::Killed);
    }
    if let Some(found) = DisplayStatus::ALL
        .into_iter()
        .find(|one| one.as_str() == status)
    {
        return Ok(found);
    }
    let mut all = DisplayStatus::ALL.map(DisplayStatus::as_str).to_vec();
    all.extend(WaitState::ALL.map(WaitState::as_str));
    let guess = match vm::closest(status, all.iter().copied()) {
        Some(guess) => format!(" (did you mean `{guess}`?)"),
        None => String::new(),
    };
    Err(GatewayError::BadRequest(format!(
        "unknown status `{status}`{guess}; expected one of {}",
        all.join(", ")
    )))
}

/// Parses a cursor in address order into a shard and the last examined instance.
///
/// # Errors
/// If the cursor is invalid, or names another worker than `worker`. A scan from there would return that worker's
/// instances, which the client may not be allowed to read.
pub fn address_cursor(
    namespace: &Namespace,
    worker: Option<&str>,
    cursor: Option<&str>,
) -> Result<(ShardId, Option<Address>), GatewayError> {
    let Some(cursor) = cursor else {
        return Ok((ShardId(0), None));
    };
    let parsed = cursor.split_once(':').and_then(|(shard, address)| {
        let after = match address {
            "" => None,
            address => Some(instance(namespace, worker, address)?),
        };
        Some((ShardId(shard.parse().ok()?), after))
    });
    parsed.ok_or_else(|| invalid(cursor))
}

pub(super) fn format_address_cursor(shard: ShardId, after: Option<&Address>) -> String {
    format!("{}:{}", shard.0, after.map(plain).unwrap_or_default())
}

/// Parses a cursor in time order.
pub(super) fn time_cursor(filter: &Filter, cursor: &str) -> Result<Position, GatewayError> {
    let parts = cursor
        .strip_prefix('@')
        .and_then(|rest| rest.split_once(':'));
    let parsed = parts.and_then(|(time, address)| {
        Some(Position {
            started_ms: time.parse().ok()?,
            address: instance(&filter.namespace, filter.worker.as_deref(), address)?,
        })
    });
    parsed.ok_or_else(|| invalid(cursor))
}

pub(super) fn format_time_cursor(position: &Position) -> String {
    format!("@{}:{}", position.started_ms, plain(&position.address))
}

fn plain(address: &Address) -> String {
    format!("{}/{}", address.name(), address.key().unwrap_or_default())
}

fn instance(namespace: &Namespace, worker: Option<&str>, text: &str) -> Option<Address> {
    let address = Address::parse(namespace.clone(), text).ok()?;
    worker
        .is_none_or(|worker| worker == address.name())
        .then_some(address)
}

pub(super) fn invalid(cursor: &str) -> GatewayError {
    GatewayError::BadRequest(format!("invalid cursor `{cursor}` for this list"))
}
