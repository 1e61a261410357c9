//! Refuses a filter with a misspelt label or value, which would otherwise look like a search without matches.

use std::collections::BTreeSet;

use cluster::query::listing::Filter;
use transport::Address;

use super::ListOrder;
use crate::gateway::{Gateway, GatewayError};

/// Returns the text under which the number or boolean that a text spells is stored. A leading zero marks an id.
fn stored_form(text: &str) -> Option<String> {
    let lower = text.to_ascii_lowercase();
    if lower.parse::<bool>().is_ok() {
        return Some(lower);
    }
    let is_decimal = text.contains(['.', 'e', 'E', '+']);
    let number = text
        .parse::<f64>()
        .ok()
        .filter(|it| is_decimal && it.is_finite())?;
    Some(vm::Data::Number(number).to_json())
}

impl Gateway {
    /// Checks the labels of a filter and of its `sort` against the deployed programs. It is called only if nothing has matched,
    /// because instances of earlier programs may have other labels.
    pub(super) async fn check_label_names(
        &self,
        filter: &Filter,
        sort: Option<&str>,
    ) -> Result<(), GatewayError> {
        let equal = filter.labels.iter().map(|(name, _)| name.as_str());
        let compared = filter.conditions.iter().map(|it| it.label.as_str());
        let sort = sort.map(|it| it.strip_prefix('-').unwrap_or(it));
        let wanted = Vec::from_iter(equal.chain(compared).chain(sort));
        if wanted.is_empty() {
            return Ok(());
        }
        let Some(known) = self.label_names(filter).await? else {
            return Ok(());
        };
        let Some(unknown) = wanted.into_iter().find(|it| !known.contains(*it)) else {
            return Ok(());
        };
        let known = Vec::from_iter(known.iter().map(String::as_str));
        let advice = match vm::closest(unknown, known.iter().copied()) {
            Some(guess) => format!("did you mean `{guess}`?"),
            None if known.is_empty() => "add it with the option `labels`".to_owned(),
            None => format!("the labels are `{}`", known.join("`, `")),
        };
        let owner = filter.worker.as_deref().unwrap_or("the namespace");
        let message = format!("{owner} has no label `{unknown}`; {advice}");
        Err(GatewayError::BadRequest(message))
    }

    /// Refuses another spelling of a number or a boolean that instances have, such as `500.0` or `True`. It is called only if
    /// nothing has matched, because a label can also be such a string.
    pub(super) async fn check_label_values(&self, filter: &Filter) -> Result<(), GatewayError> {
        for (name, value) in &filter.labels {
            let Some(stored) = stored_form(value).filter(|it| it != value) else {
                continue;
            };
            let has_instances = async |value: &str| {
                let filter = Filter {
                    labels: vec![(name.clone(), value.to_owned())],
                    conditions: Vec::new(),
                    ..filter.clone()
                };
                let list = self.page(&filter, None, ListOrder::default(), None, 1);
                list.await.map(|list| !list.rows.is_empty())
            };
            if has_instances(&stored).await? && !has_instances(value).await? {
                return Err(GatewayError::BadRequest(format!(
                    "no instance has the label `{name}={value}`; did you mean `{name}={stored}`?"
                )));
            }
        }
        Ok(())
    }

    /// Returns `None` if no worker is deployed, or one computes the names of its labels.
    async fn label_names(&self, filter: &Filter) -> Result<Option<BTreeSet<String>>, GatewayError> {
        let mut known = None::<BTreeSet<String>>;
        for (name, id) in self.names(&filter.namespace) {
            if filter.worker.as_ref().is_some_and(|it| *it != name) {
                continue;
            }
            let address = Address::bare(filter.namespace.clone(), &name)?;
            let program = self.program(id, &address).await?;
            let worker = program.worker(&name);
            let Some(names) = worker.and_then(|it| compiler::label_names(&program, it)) else {
                return Ok(None);
            };
            known.get_or_insert_default().extend(names);
        }
        Ok(known)
    }
}
