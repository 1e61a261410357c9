//! Refuses a filter with a misspelt label or value, which would otherwise look like a search without matches.

use std::collections::BTreeSet;

use cluster::query::listing::{Comparison, Condition, Filter, Test};
use transport::Address;

use super::{InstanceList, ListOrder};
use crate::gateway::{Gateway, GatewayError};

const ANY_NUMBER: Test = Test::Number(Comparison::GreaterOrEqual, f64::MIN.to_bits());
const ANY_TEXT: Test = Test::Text(Comparison::GreaterOrEqual, String::new());

fn is_empty(list: &InstanceList) -> bool {
    list.rows.is_empty() && list.next.is_none()
}

/// Returns the text under which the value that a text may spell is stored. A leading zero marks an id.
fn stored_form(text: &str) -> Option<String> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "1" => return Some("true".into()),
        "false" | "no" | "0" => return Some("false".into()),
        _ if text.starts_with(['"', '\'']) => return Some(text.trim_matches(['"', '\'']).into()),
        _ => {}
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
        let Some((known, is_complete)) = self.label_names(filter).await? else {
            return Ok(());
        };
        let Some(unknown) = wanted.into_iter().find(|it| !known.contains(*it)) else {
            return Ok(());
        };
        let known = Vec::from_iter(known.iter().map(String::as_str));
        let guess = vm::closest(unknown, known.iter().copied());
        // A computed name can be any, so only one that resembles a known name, and that no instance has, counts as misspelt.
        if !is_complete && (guess.is_none() || self.may_have_label(filter, unknown).await?) {
            return Ok(());
        }
        let advice = match guess {
            Some(guess) => format!("did you mean `{guess}`?"),
            None if known.is_empty() => "add it with the option `labels`".to_owned(),
            None => format!("the labels are `{}`", known.join("`, `")),
        };
        let owner = filter.worker.as_deref().unwrap_or("the namespace");
        let message = format!("{owner} has no label `{unknown}`; {advice}");
        Err(GatewayError::BadRequest(message))
    }

    /// Refuses another spelling of a value that instances have, such as `500.0` or `True`, and a bound of another type than
    /// theirs. It is called only if nothing has matched, because a label can have any value.
    pub(super) async fn check_label_values(&self, filter: &Filter) -> Result<(), GatewayError> {
        for (name, value) in &filter.labels {
            self.check_spelling(filter, name, value).await?;
        }
        for Condition { label, test } in &filter.conditions {
            match test {
                Test::AnyOf(values) => {
                    for value in values {
                        self.check_spelling(filter, label, value).await?;
                    }
                }
                Test::Text(_, bound) if bound.parse::<f64>().is_ok() => {}
                Test::Text(..) => self.check_type(filter, label, false).await?,
                Test::Number(..) => self.check_type(filter, label, true).await?,
            }
        }
        Ok(())
    }

    async fn check_spelling(
        &self,
        filter: &Filter,
        name: &str,
        value: &str,
    ) -> Result<(), GatewayError> {
        let Some(stored) = stored_form(value).filter(|it| it != value) else {
            return Ok(());
        };
        let [given, meant] = [value, &stored].map(|it| Test::AnyOf(vec![it.to_owned()]));
        if self.has_only(filter, name, meant, given).await? {
            return Err(GatewayError::BadRequest(format!(
                "no instance has the label `{name}={value}`; did you mean `{name}={stored}`?"
            )));
        }
        Ok(())
    }

    async fn check_type(
        &self,
        filter: &Filter,
        name: &str,
        is_number: bool,
    ) -> Result<(), GatewayError> {
        let (meant, given, kind) = if is_number {
            (ANY_TEXT, ANY_NUMBER, "a string")
        } else {
            (ANY_NUMBER, ANY_TEXT, "a number")
        };
        if self.has_only(filter, name, meant, given).await? {
            return Err(GatewayError::BadRequest(format!(
                "the label `{name}` is {kind}, so its bound must be one too"
            )));
        }
        Ok(())
    }

    /// Returns whether a label passes the test `meant` in some instance, and the test `given` in none.
    async fn has_only(
        &self,
        filter: &Filter,
        name: &str,
        meant: Test,
        given: Test,
    ) -> Result<bool, GatewayError> {
        Ok(is_empty(&self.first_match(filter, name, given).await?)
            && !self.first_match(filter, name, meant).await?.rows.is_empty())
    }

    async fn may_have_label(&self, filter: &Filter, name: &str) -> Result<bool, GatewayError> {
        for test in [ANY_NUMBER, ANY_TEXT] {
            if !is_empty(&self.first_match(filter, name, test).await?) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Lists one instance, with a single test in place of the filter's labels.
    async fn first_match(
        &self,
        filter: &Filter,
        name: &str,
        test: Test,
    ) -> Result<InstanceList, GatewayError> {
        let (mut filter, label) = (filter.clone(), name.to_owned());
        (filter.labels, filter.conditions) = match test {
            Test::AnyOf(values) => (vec![(label, values.concat())], Vec::new()),
            test => (Vec::new(), vec![Condition { label, test }]),
        };
        self.page(&filter, None, ListOrder::default(), None, 1)
            .await
    }

    /// Returns the names that the scripts spell out, and whether no worker computes others. `None` if no worker is deployed.
    async fn label_names(
        &self,
        filter: &Filter,
    ) -> Result<Option<(BTreeSet<String>, bool)>, GatewayError> {
        let (mut known, mut is_complete) = (None::<BTreeSet<String>>, true);
        for (name, id) in self.names(&filter.namespace) {
            if filter.worker.as_ref().is_some_and(|it| *it != name) {
                continue;
            }
            let address = Address::bare(filter.namespace.clone(), &name)?;
            let program = self.program(id, &address).await?;
            let worker = program.worker(&name);
            let names = worker.and_then(|it| compiler::label_names(&program, it));
            is_complete &= names.is_some();
            known
                .get_or_insert_default()
                .extend(names.unwrap_or_default());
        }
        Ok(known.map(|known| (known, is_complete)))
    }
}
