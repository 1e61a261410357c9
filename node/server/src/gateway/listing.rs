//! Lists instances by status or label and counts them, using the shards' indexes.
//!
//! Listing scans all instances if the status has no index or the cluster still runs an earlier release.

use std::collections::BTreeMap;

use cluster::codes;
use cluster::outcome::Rejection;
use cluster::query::{InstanceView, Label};
use cluster::record::{DisplayStatus, InstanceCounts};
use futures::future::try_join_all;
use transport::{Address, Namespace, ShardId};

use super::queries::{Counts, Instances, InstancesByStatus, Labelled};
use super::{Consistency, Gateway, GatewayError};

/// A page of instances and the cursor of the next page.
type Page = (Vec<InstanceView>, Option<Address>);

/// A filter for listing instances.
#[derive(Clone, Debug, Default)]
pub struct InstanceFilter {
    /// The required status.
    pub status: Option<DisplayStatus>,
    /// The required labels; all must match.
    pub labels: Vec<Label>,
}

impl Gateway {
    /// Returns a page of the instances that match a filter, and the cursor of the next page.
    ///
    /// # Errors
    /// If the filter or cursor is invalid, or a shard cannot be read.
    pub async fn find_instances(
        &self,
        namespace: &Namespace,
        filter: &api::InstanceFilter,
        cursor: Option<&str>,
    ) -> Result<(Vec<Address>, Option<String>), GatewayError> {
        let (shard, after) = cursor
            .and_then(|cursor| cursor.split_once(':'))
            .unwrap_or(("0", ""));
        let shard = ShardId(shard.parse().unwrap_or(0));
        let name = filter
            .worker
            .as_ref()
            .map(|name| self.address(namespace.as_str(), name, None));
        let labels =
            url::form_urlencoded::parse(filter.labels.as_deref().unwrap_or_default().as_bytes());
        let indexed = InstanceFilter {
            status: None,
            labels: labels.into_owned().collect(),
        };
        let wanted = Instances {
            namespace: namespace.clone(),
            name: name.transpose()?,
            after: Address::parse(namespace.clone(), after).ok(),
            limit: cluster::limits::PAGE_ROWS_MAX,
        };
        let (mut found, next) = self.page_of(shard, wanted, &indexed).await?;
        found.retain(|view| {
            let status =
                cluster::record::shown_status(view.display_status().as_str(), view.error.as_ref());
            filter.status.as_ref().is_none_or(|wanted| wanted == status)
                && (filter.since_ms.unwrap_or(0)..filter.before_ms.unwrap_or(u64::MAX))
                    .contains(&view.started_ms)
                && view
                    .address
                    .key()
                    .unwrap_or_default()
                    .starts_with(filter.key_prefix.as_deref().unwrap_or_default())
                && view
                    .program
                    .to_string()
                    .starts_with(filter.program.as_deref().unwrap_or_default())
                && filter
                    .code
                    .as_ref()
                    .is_none_or(|code| view.error.as_ref().is_some_and(|error| error.code == *code))
        });
        let next = match next {
            Some(last) => Some(format!(
                "{}:{}/{}",
                shard.0,
                last.name(),
                last.key().unwrap_or_default()
            )),
            None => (shard.0 + 1 < self.system().shard_count).then(|| format!("{}:", shard.0 + 1)),
        };
        Ok((found.into_iter().map(|view| view.address).collect(), next))
    }

    /// Returns a page of a shard's instances that match `filter`.
    pub async fn page_of(
        &self,
        shard: ShardId,
        wanted: Instances,
        filter: &InstanceFilter,
    ) -> Result<Page, GatewayError> {
        let (mut found, next) = match filter.labels.as_slice() {
            [] => self.page_by_status(shard, wanted, filter.status).await?,
            labels => {
                let labels = labels.to_vec();
                let labelled = Labelled { labels, of: wanted };
                self.query_shard(shard, labelled, Consistency::Linearisable)
                    .await?
            }
        };
        let status = filter.status;
        found.retain(|instance| status.is_none_or(|wanted| instance.display_status() == wanted));
        Ok((found, next))
    }

    /// Returns a page of a shard's instances, from the status index if there is one.
    async fn page_by_status(
        &self,
        shard: ShardId,
        wanted: Instances,
        status: Option<DisplayStatus>,
    ) -> Result<Page, GatewayError> {
        let limit = wanted.limit;
        let page = |found: Vec<InstanceView>| {
            let last = found.last().filter(|_| found.len() == limit);
            let next = last.map(|instance| instance.address.clone());
            (found, next)
        };
        let consistency = Consistency::Linearisable;
        let listed = status
            .filter(|status| status.is_indexed() && self.supports(vm::semantics::counts_instances));
        if let Some(status) = listed {
            let of = wanted.clone();
            let query = InstancesByStatus { status, of };
            if let Some(found) = self.query_shard(shard, query, consistency).await? {
                return Ok(page(found));
            }
        }
        Ok(page(self.query_shard(shard, wanted, consistency).await?))
    }

    /// Returns the instance counts of each worker by status.
    ///
    /// # Errors
    /// If a shard cannot be read or is still counting its instances after an upgrade.
    pub async fn instance_counts(
        &self,
        namespace: &Namespace,
    ) -> Result<BTreeMap<Address, InstanceCounts>, GatewayError> {
        if !self.supports(vm::semantics::counts_instances) {
            return Err(self.upgrade_in_progress());
        }
        let shards = self.shards().into_iter();
        let reads = shards.map(|shard| self.instance_counts_in(shard, namespace));
        let mut all = BTreeMap::<Address, InstanceCounts>::new();
        for (name, instance_counts) in try_join_all(reads).await?.into_iter().flatten() {
            all.entry(name).or_default().add(&instance_counts);
        }
        Ok(all)
    }

    async fn instance_counts_in(
        &self,
        shard: ShardId,
        namespace: &Namespace,
    ) -> Result<Vec<(Address, InstanceCounts)>, GatewayError> {
        let (mut all, mut after) = (Vec::new(), None);
        loop {
            let counts = Counts {
                namespace: namespace.clone(),
                after,
            };
            let page = self
                .query_shard(shard, counts, Consistency::Linearisable)
                .await?;
            let Some(page) = page else {
                return Err(GatewayError::Refused(Rejection::new(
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
