//! Reads the groups of failed instances and the activity per minute. Neither query reads an instance.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use transport::Namespace;

use super::listing::index_progress;
use crate::keys::index::{self as index_keys, ALL_WORKERS};
use crate::keys::{QueryError, decode, number_of};
use crate::limits::PAGE_ROWS_MAX;
use crate::record::{Activity, CountProgress, OpenActivity, ProblemKey, ProblemMember};
use crate::store::{StateRead, prefix_end};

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
