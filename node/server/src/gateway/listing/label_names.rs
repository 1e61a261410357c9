//! Refuses a filter on a label that no worker can have, which would otherwise look like a search without matches.

use std::collections::BTreeSet;

use cluster::query::listing::Filter;
use transport::Address;

use crate::gateway::{Gateway, GatewayError};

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
