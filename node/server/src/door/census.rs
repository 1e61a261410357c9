//! Lists instances by status or label and counts them, using the shards' indexes.
//!
//! A status without an index, or a cluster on an earlier release, falls back to a scan.

use std::collections::BTreeMap;

use cluster::codes;
use cluster::outcome::Refusal;
use cluster::query::{InstanceView, Label};
use cluster::record::{Census, Standing};
use futures::future::try_join_all;
use transport::{Address, Namespace, ShardId};

use super::questions::{Counts, Doing, Instances, Labelled};
use super::{Consistency, Door, DoorError};

/// A page of instances and the cursor of the next page.
type Page = (Vec<InstanceView>, Option<Address>);

/// A filter for listing instances.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// The required status.
    pub standing: Option<Standing>,
    /// The required labels; all must match.
    pub labels: Vec<Label>,
}

impl Door {
    /// Returns a page of a shard's instances that match `filter`.
    ///
    /// # Errors
    /// If the shard cannot be read.
    pub async fn page_of(
        &self,
        shard: ShardId,
        wanted: Instances,
        filter: &Filter,
    ) -> Result<Page, DoorError> {
        let (mut found, next) = match filter.labels.as_slice() {
            [] => self.page_doing(shard, wanted, filter.standing).await?,
            labels => {
                let labels = labels.to_vec();
                let labelled = Labelled { labels, of: wanted };
                self.ask(shard, labelled, Consistency::Linearisable).await?
            }
        };
        let standing = filter.standing;
        found.retain(|instance| standing.is_none_or(|wanted| instance.standing() == wanted));
        Ok((found, next))
    }

    /// Returns a page of a shard's instances, from the status index if there is one.
    async fn page_doing(
        &self,
        shard: ShardId,
        wanted: Instances,
        standing: Option<Standing>,
    ) -> Result<Page, DoorError> {
        let limit = wanted.limit;
        let page = |found: Vec<InstanceView>| {
            let last = found.last().filter(|_| found.len() == limit);
            let next = last.map(|instance| instance.address.clone());
            (found, next)
        };
        let consistency = Consistency::Linearisable;
        let listed = standing.filter(|standing| {
            standing.is_listed() && self.supports(vm::semantics::counts_instances)
        });
        if let Some(standing) = listed {
            let of = wanted.clone();
            let doing = Doing { standing, of };
            if let Some(found) = self.ask(shard, doing, consistency).await? {
                return Ok(page(found));
            }
        }
        Ok(page(self.ask(shard, wanted, consistency).await?))
    }

    /// Returns the instance counts of each worker by status.
    ///
    /// # Errors
    /// If a shard cannot be read or is still counting its instances after an upgrade.
    pub async fn census(
        &self,
        namespace: &Namespace,
    ) -> Result<BTreeMap<Address, Census>, DoorError> {
        if !self.supports(vm::semantics::counts_instances) {
            return Err(self.not_one_release());
        }
        let shards = self.shards().into_iter();
        let asked = shards.map(|shard| self.census_of(shard, namespace));
        let mut all = BTreeMap::<Address, Census>::new();
        for (name, census) in try_join_all(asked).await?.into_iter().flatten() {
            all.entry(name).or_default().add(&census);
        }
        Ok(all)
    }

    async fn census_of(
        &self,
        shard: ShardId,
        namespace: &Namespace,
    ) -> Result<Vec<(Address, Census)>, DoorError> {
        let (mut all, mut after) = (Vec::new(), None);
        loop {
            let counts = Counts {
                namespace: namespace.clone(),
                after,
            };
            let page = self.ask(shard, counts, Consistency::Linearisable).await?;
            let Some(page) = page else {
                return Err(DoorError::Refused(Refusal::new(
                    codes::SEMANTICS,
                    "the cluster is still counting its instances after an upgrade; retry shortly",
                )));
            };
            let is_last = page.len() < cluster::limits::PAGE_ROWS_MAX;
            after = page.last().map(|(name, _)| name.clone());
            all.extend(page);
            if is_last {
                return Ok(all);
            }
        }
    }
}
