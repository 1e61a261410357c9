//! Reads the problem groups and the activity per minute. No query here reads an instance.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use transport::Namespace;

use super::listing::{Order, Position, Search, SearchResult, index_progress};
use crate::keys::index::{self as index_keys, ALL_WORKERS};
use crate::keys::{self, QueryError, decode, number_of};
use crate::limits::PAGE_ROWS_MAX;
use crate::record::{Activity, CountProgress, OpenActivity, ProblemKey, ProblemMember};
use crate::store::{StateRead, prefix_end, successor};

/// The maximum number of problem groups in a response.
pub const PROBLEMS_MAX: usize = 100;

/// The number of instances that represent a problem group.
pub const EXAMPLES_MAX: usize = 3;

/// The instances that have the same error at the same line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problem {
    /// The properties that they share.
    pub key: ProblemKey,
    /// Their number.
    pub instances: u64,
    /// Those that failed last, newest first.
    pub examples: Vec<ProblemMember>,
}

/// The problem groups of a shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Problems {
    /// The largest groups.
    pub groups: Vec<Problem>,
    /// Whether groups were omitted.
    pub is_more: bool,
    /// Whether instances may be missing, because the shard is still building its indexes.
    pub is_indexing: bool,
}

/// Returns the largest problem groups of a namespace or worker, among the first [`PAGE_ROWS_MAX`].
pub fn problems(
    reader: &dyn StateRead,
    namespace: &Namespace,
    worker: Option<&str>,
) -> Result<Problems, QueryError> {
    let is_indexing = index_progress(reader)? != CountProgress::All;
    let prefix = of_worker(index_keys::problems(namespace), worker);
    let page = reader.scan(&prefix, prefix_end(&prefix).as_deref(), PAGE_ROWS_MAX)?;
    let sizes = page.iter().map(|(key, bytes)| decode(key, bytes));
    let mut sizes: Vec<(ProblemKey, u64)> = sizes.collect::<Result<_, _>>()?;
    sizes.sort_by_key(|(_, instances)| Reverse(*instances));
    let mut groups = Vec::new();
    for (key, instances) in sizes.into_iter().take(PROBLEMS_MAX) {
        let members = index_keys::problem_members(&key);
        let latest = reader.scan_back(&members, prefix_end(&members).as_deref(), EXAMPLES_MAX)?;
        let examples = latest.iter().map(|(key, bytes)| decode(key, bytes));
        let examples = examples.collect::<Result<_, _>>()?;
        groups.push(Problem {
            key,
            instances,
            examples,
        });
    }
    Ok(Problems {
        groups,
        is_more: page.len() > PROBLEMS_MAX,
        is_indexing,
    })
}

/// Returns the public id of a problem group, which is the same in every shard.
#[must_use]
pub fn problem_id(group: &ProblemKey) -> String {
    transport::hex(&blake3::hash(&index_keys::problem(group)).as_bytes()[..6])
}

/// Returns the problem groups of all namespaces, with their sizes.
pub fn problem_sizes(reader: &dyn StateRead) -> Result<Vec<(ProblemKey, u64)>, QueryError> {
    groups_under(reader, &index_keys::PROBLEMS)
}

fn groups_under(
    reader: &dyn StateRead,
    prefix: &[u8],
) -> Result<Vec<(ProblemKey, u64)>, QueryError> {
    const GROUPS_MAX: usize = 20 * PAGE_ROWS_MAX;
    let page = reader.scan(prefix, prefix_end(prefix).as_deref(), GROUPS_MAX)?;
    page.iter().map(|(key, bytes)| decode(key, bytes)).collect()
}

/// Returns the next instances of the problem group with this id. Their positions have the time of the failure instead
/// of the start. Of the filter, it tests only the worker and the labels.
pub fn problem_members(
    reader: &dyn StateRead,
    id: &str,
    search: &Search,
) -> Result<SearchResult, QueryError> {
    let filter = &search.filter;
    let mut found = SearchResult {
        is_indexing: index_progress(reader)? != CountProgress::All,
        ..SearchResult::default()
    };
    let groups = groups_under(
        reader,
        &of_worker(
            index_keys::problems(&filter.namespace),
            filter.worker.as_deref(),
        ),
    )?;
    let Some((group, _)) = groups.iter().find(|(group, _)| problem_id(group) == id) else {
        return Ok(found);
    };
    let prefix = index_keys::problem_members(group);
    let after = search.after.as_ref().map(|after| {
        index_keys::with_instance(
            index_keys::with_time(&prefix, after.started_ms),
            &after.address,
        )
    });
    let end = prefix_end(&prefix);
    let page = if search.order == Order::Newest {
        reader.scan_back(&prefix, after.or(end).as_deref(), search.limit)?
    } else {
        reader.scan(
            &after.map_or(prefix, |after| successor(&after)),
            end.as_deref(),
            search.limit,
        )?
    };
    for (key, bytes) in &page {
        let member: ProblemMember = decode(key, bytes)?;
        let Ok(address) = group.worker.with_key(member.key) else {
            continue;
        };
        let mut has_labels = true;
        for (name, value) in &filter.labels {
            has_labels &= reader
                .get(&keys::labelled((name, value), &address))?
                .is_some();
        }
        let position = Position {
            started_ms: member.at_ms,
            address,
        };
        found.stopped_at = (page.len() == search.limit).then(|| position.clone());
        found.positions.extend(has_labels.then_some(position));
    }
    Ok(found)
}

/// Returns the activity of a namespace or worker from the minute `first` on, by the number of minutes since 1970.
pub fn activity(
    reader: &dyn StateRead,
    namespace: &Namespace,
    worker: Option<&str>,
    first: u64,
) -> Result<BTreeMap<u64, Activity>, QueryError> {
    let mut minutes = BTreeMap::<u64, Activity>::new();
    // Read the current minute first. If it is closed between the reads, its final record replaces this sum.
    let prefix = of_worker(index_keys::open_activity(namespace), worker);
    for (key, bytes) in reader.scan(&prefix, prefix_end(&prefix).as_deref(), usize::MAX)? {
        let open: OpenActivity = decode(&key, &bytes)?;
        minutes.entry(open.minute).or_default().add(&open.activity);
    }
    let prefix = index_keys::past_activity(namespace, worker.unwrap_or(ALL_WORKERS));
    let (from, limit) = (
        index_keys::with_time(&prefix, first),
        Activity::MINUTES_MAX as usize,
    );
    for (key, bytes) in reader.scan_back(&from, prefix_end(&prefix).as_deref(), limit)? {
        minutes.insert(number_of(&key)?, decode(&key, &bytes)?);
    }
    Ok(minutes.split_off(&first))
}

fn of_worker(prefix: Vec<u8>, worker: Option<&str>) -> Vec<u8> {
    match worker {
        Some(worker) => index_keys::with_worker(&prefix, worker),
        None => prefix,
    }
}
