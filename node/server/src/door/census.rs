//! Pages of instances that do one thing or have labels, and counts of all, without reading those that nobody asked for.
//!
//! Before it: lists. After it: `questions`. Guarantees: a shard that does not list them, or an earlier release, is looked
//! through instead. Leaves to others: going from shard to shard.

use std::collections::BTreeMap;

use cluster::codes;
use cluster::outcome::Refusal;
use cluster::query::{InstanceView, Label};
use cluster::record::{Census, Standing};
use futures::future::try_join_all;
use transport::{Address, Namespace, ShardId};

use super::questions::{Counts, Doing, Instances, Labelled};
use super::{Consistency, Door, DoorError};

/// Instances, and the one behind which the next page begins.
type Page = (Vec<InstanceView>, Option<Address>);

/// Which instances are wanted.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// Those that do this.
    pub standing: Option<Standing>,
    /// Those that have all of these.
    pub labels: Vec<Label>,
}

impl Door {
    /// Instances of a shard that a filter lets through.
    ///
    /// # Errors
    /// The shard cannot be read.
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

    /// Instances of a shard, by way of its lists of those that do one thing where it has them.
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

    /// How many instances of each name do what.
    ///
    /// # Errors
    /// A shard cannot be read, or has not counted its instances since an upgrade.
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
                    "the cluster still counts its instances after an upgrade: try again in a moment",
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
