//! Lists the instances of a worker in the order of a label, and parses the conditions on labels.
//!
//! A cursor is `~` and the position of the last instance, in Base64url.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cluster::query::listing::{Comparison, Condition, Filter, LabelSearch, Order, Test};
use futures::future::try_join_all;
use serde_json::Value;
use transport::Address;

use super::{InstanceList, ListOrder, SHARD_WORK_MIN, SNAPSHOTS_BYTES_MAX, WORK_MAX};
use crate::gateway::queries::FindByLabel;
use crate::gateway::{Gateway, GatewayError};

/// The maximum size of the conditions as JSON.
const CONDITIONS_BYTES_MAX: usize = 16 << 10;
/// The maximum number of values for `in`, each of which is a range to read in every shard.
const VALUES_MAX: usize = 100;

/// Parses an object such as `{"status": {"in": ["open", "waiting"]}, "priority": {"gte": 3}}`.
pub(super) fn conditions(text: &str) -> Result<Vec<Condition>, GatewayError> {
    let invalid = |problem: &dyn std::fmt::Display| {
        GatewayError::BadRequest(format!(
            "invalid `labels`: {problem}; expected an object such as {{\"status\": {{\"in\": [\"open\"]}}, \"priority\": \
             {{\"gte\": 3}}}}"
        ))
    };
    if text.len() > CONDITIONS_BYTES_MAX {
        return Err(invalid(&"it is larger than 16 KiB"));
    }
    let labels: BTreeMap<String, BTreeMap<String, Value>> = serde_json::from_str(text)
        .and_then(|compiler::UniqueKeys| serde_json::from_str(text))
        .map_err(|error| invalid(&error))?;
    if labels.is_empty() {
        return Err(invalid(&"it has no condition"));
    }
    let mut conditions = Vec::new();
    for (label, tests) in labels {
        if tests.is_empty() {
            return Err(invalid(&format!("`{label}` has no condition")));
        }
        for (operator, operand) in tests {
            let test = test(&operator, &operand)
                .map_err(|problem| invalid(&format!("`{operator}` of `{label}` {problem}")))?;
            let label = label.clone();
            conditions.push(Condition { label, test });
        }
    }
    Ok(conditions)
}

fn test(operator: &str, operand: &Value) -> Result<Test, &'static str> {
    let comparison = match operator {
        "lt" => Comparison::Less,
        "lte" => Comparison::LessOrEqual,
        "gt" => Comparison::Greater,
        "gte" => Comparison::GreaterOrEqual,
        "in" => {
            let values = operand.as_array().filter(|all| all.len() <= VALUES_MAX);
            let values = values.and_then(|all| all.iter().map(label_text).collect());
            return values
                .map(Test::AnyOf)
                .ok_or("must be an array of up to 100 strings, numbers or booleans");
        }
        _ => return Err("is not one of `in`, `lt`, `lte`, `gt` and `gte`"),
    };
    match (operand.as_f64(), operand.as_str()) {
        (Some(number), _) => Ok(Test::Number(comparison, number.to_bits())),
        (_, Some("")) => Err("is empty"),
        (_, Some(text)) => Ok(Test::Text(comparison, text.to_owned())),
        _ => Err("must be a number or a string"),
    }
}

/// Returns the text under which a label with this value is stored.
fn label_text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(number) => Some(vm::Data::Number(number.as_f64()?).to_json()),
        Value::Bool(boolean) => Some(boolean.to_string()),
        _ => None,
    }
}

/// Returns the label whose index orders a list, if any. Without an explicit order, that of a condition serves best.
pub(super) fn sort_label<'a>(
    filter: &'a Filter,
    wanted: ListOrder<'a>,
    has_problem: bool,
) -> Result<Option<(&'a str, bool)>, GatewayError> {
    let invalid = |reason: &str| Err(GatewayError::BadRequest(reason.to_owned()));
    match wanted.sort {
        _ if has_problem => invalid("`problem` cannot be combined with `labels` or `sort`"),
        Some("" | "-") => invalid("`sort` must name a label, as in `priority` or `-priority`"),
        Some(_) if wanted.order != Order::Address => invalid("pass either `sort` or `order`"),
        Some(_) if filter.worker.is_none() => invalid("`sort` needs the name of a worker"),
        Some(sort) => Ok(Some(
            sort.strip_prefix('-')
                .map_or((sort, false), |label| (label, true)),
        )),
        None if wanted.order != Order::Address || filter.worker.is_none() => Ok(None),
        None => Ok(filter
            .conditions
            .first()
            .map(|it| (it.label.as_str(), false))),
    }
}

impl Gateway {
    /// Merges the next instances of all shards.
    pub(super) async fn list_by_label(
        &self,
        filter: &Filter,
        (label, is_descending): (&str, bool),
        cursor: Option<&str>,
        limit: usize,
    ) -> Result<InstanceList, GatewayError> {
        let equal = filter.labels.iter().map(|(label, value)| Condition {
            label: label.clone(),
            test: Test::AnyOf(vec![value.clone()]),
        });
        let shards = self.shards();
        let search = LabelSearch {
            worker: Address::bare(
                filter.namespace.clone(),
                filter.worker.as_deref().unwrap_or_default(),
            )?,
            filter: filter.clone(),
            wait_state: filter.wait_state,
            conditions: filter.conditions.iter().cloned().chain(equal).collect(),
            label: label.to_owned(),
            is_descending,
            after: cursor.map(position).transpose()?,
            // One more shows whether another page follows.
            limit: limit + 1,
            work_max: (WORK_MAX / shards.len().max(1) as u64).max(SHARD_WORK_MIN),
        };
        let find = |shard| self.read(shard, FindByLabel(search.clone()));
        let results = try_join_all(shards.into_iter().map(find)).await?;
        let is_indexing = results.iter().any(|it| it.is_indexing);
        // Beyond the first position at which a shard stopped, the merge would lack that shard's instances.
        let stops = results.iter().filter_map(|it| it.stopped_at.as_ref());
        let mut last = stops
            .min_by(|one, other| search.compare(one, other))
            .cloned();
        let mut found: Vec<_> = results.into_iter().flat_map(|it| it.found).collect();
        found.retain(|(at, _)| {
            last.as_ref()
                .is_none_or(|last| search.compare(at, last).is_le())
        });
        found.sort_by(|(one, _), (other, _)| search.compare(one, other));
        if found.len() > limit {
            found.truncate(limit);
            last = found.last().map(|(position, _)| position.clone());
        }
        let addresses: Vec<Address> = found.into_iter().map(|(_, address)| address).collect();
        Ok(InstanceList {
            rows: self.rows(filter, &addresses, SNAPSHOTS_BYTES_MAX).await?,
            next: last.map(|position| format!("~{}", URL_SAFE_NO_PAD.encode(position))),
            is_indexing,
        })
    }
}

fn position(cursor: &str) -> Result<Vec<u8>, GatewayError> {
    let position = cursor
        .strip_prefix('~')
        .and_then(|it| URL_SAFE_NO_PAD.decode(it).ok());
    position.ok_or_else(|| super::parse::invalid(cursor))
}
