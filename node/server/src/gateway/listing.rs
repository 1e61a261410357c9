//! Lists and counts instances, using the shards' indexes.
//!
//! A list first collects positions from the shards, and then reads only the rows of its page. The work of a request is
//! bounded, so a page may be short or empty even though more instances follow.

mod by_label;
mod error_codes;
mod label_names;
mod parse;
mod unindexed;

use std::collections::BTreeMap;

use cluster::codes;
use cluster::limits::PAGE_ROWS_MAX;
use cluster::outcome::Rejection;
use cluster::query::listing::{Filter, Order, Position, Search, SearchResult};
use cluster::record::{DisplayStatus, InstanceCounts};
use futures::future::try_join_all;
use transport::{Address, Namespace, ShardId};
use vm::Semantics;

use super::queries::{
    Counts, Find, FindMatching, FindWaiting, ListRow, ListRows, ProblemMembers, WaitingRows,
};
use super::{Consistency, Gateway, GatewayError};
pub(crate) use error_codes::check_error_code;
pub use parse::address_cursor;

/// The work that one request may cause in all shards together, in units of one scanned index entry.
const WORK_MAX: u64 = 48_000;

/// The work that a shard is granted at least, however many shards there are.
const SHARD_WORK_MIN: u64 = 1_000;

/// The total size of the snapshots that are decoded for one page, to find the lines at which they wait.
const SNAPSHOTS_BYTES_MAX: usize = 4 << 20;

/// A page of a list of instances.
#[derive(Debug, Default)]
pub struct InstanceList {
    /// The instances.
    pub rows: Vec<ListRow>,
    /// The cursor of the next page.
    pub next: Option<String>,
    /// Whether instances may be missing, because a shard is still building its indexes.
    pub is_indexing: bool,
}

/// The order of a list, and its conditions on labels other than equality.
#[derive(Clone, Copy, Debug, Default)]
pub struct ListOrder<'a> {
    /// The order, unless the list is sorted by a label.
    pub order: Order,
    /// The name of a label, after a `-` for descending order.
    pub sort: Option<&'a str>,
    /// A JSON object with the conditions for each label.
    pub conditions: Option<&'a str>,
}

/// The instances of a page, and the cursor of the next page.
type Page<T> = (Vec<T>, Option<String>);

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
    ) -> Result<(Vec<cluster::query::InstanceView>, Option<String>), GatewayError> {
        let (given, problem) = (filter, filter.problem.as_deref());
        let filter = self.parse_filter(namespace, given)?;
        let (rows, next) = if problem.is_some() {
            let list = self
                .list_by_time(&filter, problem, Order::Oldest, cursor, PAGE_ROWS_MAX)
                .await?;
            (list.rows, list.next)
        } else {
            self.list_by_address(&filter, cursor, PAGE_ROWS_MAX, 0)
                .await?
        };
        let may_be_misspelt = !filter.labels.is_empty() || filter.code.is_some();
        if cursor.is_none() && rows.is_empty() && may_be_misspelt {
            // This page may cover only one shard, whereas a list covers all, and so finds a mistake in the filter.
            self.list_instances(namespace, (given, ListOrder::default()), None, 1)
                .await?;
        }
        Ok((rows.into_iter().map(|row| row.view).collect(), next))
    }

    /// Returns a page of up to `limit` instances that match a filter.
    ///
    /// # Errors
    /// If the filter or cursor is invalid, a shard cannot be read, or the order needs an upgrade to finish.
    pub async fn list_instances(
        &self,
        namespace: &Namespace,
        (filter, wanted): (&api::InstanceFilter, ListOrder<'_>),
        cursor: Option<&str>,
        limit: usize,
    ) -> Result<InstanceList, GatewayError> {
        if *filter != api::InstanceFilter::default() {
            filter
                .require_conditions()
                .map_err(GatewayError::BadRequest)?;
        }
        let problem = filter.problem.as_deref();
        let mut filter = self.parse_filter(namespace, filter)?;
        if let Some(conditions) = wanted.conditions {
            filter.conditions = by_label::conditions(conditions)?;
        }
        let limit = limit.clamp(1, PAGE_ROWS_MAX);
        let list = self.page(&filter, problem, wanted, cursor, limit).await?;
        if cursor.is_none() && list.rows.is_empty() && list.next.is_none() {
            check_error_code(filter.code.as_deref())?;
            self.check_label_names(&filter, wanted.sort).await?;
            self.check_label_values(&filter).await?;
        }
        Ok(list)
    }

    async fn page(
        &self,
        filter: &Filter,
        problem: Option<&str>,
        wanted: ListOrder<'_>,
        cursor: Option<&str>,
        limit: usize,
    ) -> Result<InstanceList, GatewayError> {
        if wanted.conditions.is_some() || wanted.sort.is_some() {
            if !self.supports(Semantics::has_live_values) {
                return Err(self.upgrade_in_progress());
            }
            if let Some(sort) = by_label::sort_label(filter, wanted, problem.is_some())? {
                return self.list_by_label(filter, sort, cursor, limit).await;
            }
        }
        let order = if problem.is_some() && wanted.order == Order::Address {
            Order::Newest
        } else {
            wanted.order
        };
        if order != Order::Address {
            return self
                .list_by_time(filter, problem, order, cursor, limit)
                .await;
        }
        let (rows, next) = self
            .list_by_address(filter, cursor, limit, SNAPSHOTS_BYTES_MAX)
            .await?;
        Ok(InstanceList {
            rows,
            next,
            is_indexing: false,
        })
    }

    /// Merges the next positions of all shards. The members of a problem group are ordered by the time of their failure.
    async fn list_by_time(
        &self,
        filter: &Filter,
        problem: Option<&str>,
        order: Order,
        cursor: Option<&str>,
        limit: usize,
    ) -> Result<InstanceList, GatewayError> {
        let after = cursor
            .map(|cursor| parse::time_cursor(filter, cursor))
            .transpose()?;
        if self.precedes_status(filter) {
            return Ok(InstanceList::default());
        }
        if !self.supports(Semantics::indexes_instances)
            || problem.is_some() && !self.supports(Semantics::reports_failures)
        {
            return Err(self.upgrade_in_progress());
        }
        let shards = self.shards();
        let search = Search {
            filter: filter.clone(),
            order,
            after,
            // One more shows whether another page follows.
            limit: limit + 1,
            work_max: (WORK_MAX / shards.len().max(1) as u64).max(SHARD_WORK_MIN),
        };
        let find = |shard| self.find_positions(shard, problem, search.clone());
        let found = try_join_all(shards.into_iter().map(find)).await?;
        let is_indexing = found.iter().any(|found| found.is_indexing);
        // Beyond the first position at which a shard stopped, the merge would lack that shard's instances.
        let stops = found.iter().filter_map(|found| found.stopped_at.as_ref());
        let mut last = stops
            .min_by(|one, other| order.compare(one, other))
            .cloned();
        let mut positions: Vec<Position> = found
            .into_iter()
            .flat_map(|found| found.positions)
            .collect();
        positions.retain(|one| {
            last.as_ref()
                .is_none_or(|last| order.compare(one, last).is_le())
        });
        positions.sort_by(|one, other| order.compare(one, other));
        if positions.len() > limit {
            positions.truncate(limit);
            last = positions.last().cloned();
        }
        let addresses: Vec<Address> = positions.into_iter().map(|one| one.address).collect();
        Ok(InstanceList {
            rows: self.rows(filter, &addresses, SNAPSHOTS_BYTES_MAX).await?,
            next: last.as_ref().map(parse::format_time_cursor),
            is_indexing,
        })
    }

    async fn find_positions(
        &self,
        shard: ShardId,
        problem: Option<&str>,
        search: Search,
    ) -> Result<SearchResult, GatewayError> {
        match problem.map(str::to_owned) {
            Some(id) => self.read(shard, ProblemMembers { id, search }).await,
            None if !search.filter.conditions.is_empty() => {
                let (state, conditions) =
                    (search.filter.wait_state, search.filter.conditions.clone());
                self.read(shard, FindMatching(search, state, conditions))
                    .await
            }
            None => match search.filter.wait_state {
                Some(state) => self.read(shard, FindWaiting(search, state)).await,
                None => self.read(shard, Find(search)).await,
            },
        }
    }

    /// Returns whether the filter has a status that no run can have yet, and that an older node could not decode.
    fn precedes_status(&self, filter: &Filter) -> bool {
        filter.status == Some(DisplayStatus::Suspended) && !self.supports(Semantics::suspends_runs)
    }

    async fn list_by_address(
        &self,
        filter: &Filter,
        cursor: Option<&str>,
        limit: usize,
        snapshots_bytes: usize,
    ) -> Result<Page<ListRow>, GatewayError> {
        let start = address_cursor(&filter.namespace, filter.worker.as_deref(), cursor)?;
        if self.precedes_status(filter) {
            return Ok(Page::default());
        }
        let is_indexed = self.supports(Semantics::indexes_instances);
        let (found, next) = self.walk_shards(filter, start, limit, is_indexed).await?;
        let (addresses, rows): (Vec<_>, Vec<_>) = found.into_iter().unzip();
        Ok(if is_indexed {
            (self.rows(filter, &addresses, snapshots_bytes).await?, next)
        } else {
            (rows.into_iter().flatten().collect(), next)
        })
    }

    /// Reads the shards in order until the page is full or the work is spent. Without indexes, the rows come with their
    /// addresses.
    async fn walk_shards(
        &self,
        filter: &Filter,
        (mut shard, mut after): (ShardId, Option<Address>),
        limit: usize,
        is_indexed: bool,
    ) -> Result<Page<(Address, Option<ListRow>)>, GatewayError> {
        let (mut found, mut work) = (Vec::new(), 0);
        while shard.0 < self.system().shard_count {
            if work >= WORK_MAX {
                return Ok((
                    found,
                    Some(parse::format_address_cursor(shard, after.as_ref())),
                ));
            }
            if is_indexed {
                let search = Search {
                    filter: filter.clone(),
                    order: Order::Address,
                    after: after.map(|address| Position {
                        started_ms: 0,
                        address,
                    }),
                    limit: limit + 1 - found.len(),
                    work_max: WORK_MAX - work,
                };
                let more = self.find_positions(shard, None, search).await?;
                found.extend(more.positions.into_iter().map(|one| (one.address, None)));
                (after, work) = (more.stopped_at.map(|last| last.address), work + more.work);
            } else {
                let (views, last) = self.scan_instances(shard, filter, after).await?;
                found.extend(
                    views
                        .into_iter()
                        .map(|view| (view.address.clone(), Some(ListRow::new(view)))),
                );
                work += last.as_ref().map_or(0, |_| 2 * PAGE_ROWS_MAX as u64);
                after = last;
            }
            if found.len() > limit {
                found.truncate(limit);
                let (last, _) = &found[limit - 1];
                let next = parse::format_address_cursor(self.shard_of(last)?, Some(last));
                return Ok((found, Some(next)));
            }
            shard.0 += u32::from(after.is_none());
        }
        Ok((found, None))
    }

    /// Reads the rows of instances, in the given order. Instances that no longer match are omitted.
    async fn rows(
        &self,
        filter: &Filter,
        addresses: &[Address],
        snapshots_bytes: usize,
    ) -> Result<Vec<ListRow>, GatewayError> {
        let mut by_shard = BTreeMap::<ShardId, Vec<Address>>::new();
        for address in addresses {
            by_shard
                .entry(self.shard_of(address)?)
                .or_default()
                .push(address.clone());
        }
        let snapshot_bytes_max = snapshots_bytes / addresses.len().max(1);
        let reads = by_shard.into_iter().map(|(shard, addresses)| {
            let query = ListRows {
                addresses,
                filter: filter.clone(),
                snapshot_bytes_max,
            };
            self.rows_in(shard, query)
        });
        let rows = try_join_all(reads).await?.into_iter().flatten();
        let mut rows: BTreeMap<Address, ListRow> =
            rows.map(|row| (row.view.address.clone(), row)).collect();
        Ok(addresses
            .iter()
            .filter_map(|address| rows.remove(address))
            .collect())
    }

    /// Reads locally, because the search has just brought the replica up to date.
    async fn rows_in(&self, shard: ShardId, query: ListRows) -> Result<Vec<ListRow>, GatewayError> {
        if !self.supports(Semantics::indexes_waits) {
            return self.query_shard(shard, query, Consistency::Local).await;
        }
        let wanted = query.filter.wait_state;
        let mut rows = self
            .query_shard(shard, WaitingRows(query), Consistency::Local)
            .await?;
        rows.retain(|(waits, _)| wanted.is_none() || waits.state == wanted);
        Ok(rows
            .into_iter()
            .map(|(waits, row)| ListRow { waits, ..row })
            .collect())
    }

    /// Returns the instance counts of each worker by status.
    ///
    /// # Errors
    /// If a shard cannot be read or is still counting its instances after an upgrade.
    pub async fn instance_counts(
        &self,
        namespace: &Namespace,
    ) -> Result<BTreeMap<Address, InstanceCounts>, GatewayError> {
        if !self.supports(Semantics::counts_instances) {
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
            let page = self.read(shard, counts).await?;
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
