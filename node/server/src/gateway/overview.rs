//! Merges the problem groups, activity and dead letter counts of all shards.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use api::{
    ActivityMinute, ActivityPage, DeadLetterCounts, DeadLetterGroup, ProblemGroup, ProblemPage,
    UndeclaredHost, UnsafeWorker,
};
use cluster::command::{Command, DismissRequest};
use cluster::query::LetterFilter;
use cluster::query::overview::{EXAMPLES_MAX, PROBLEMS_MAX, problem_id};
use cluster::record::{Activity, ProblemKey, ProblemKind, ProblemMember, WaitCounts};
use futures::future::try_join_all;
use transport::{Address, Namespace};
use vm::Semantics;

use super::queries::{CountLetters, CountWaits, Minutes, Problems, ShardQuery};
use super::{Delivery, Gateway, GatewayError};
use crate::stored::workers::unsafe_worker;

/// The maximum number of dead letter groups in a response.
const LETTER_GROUPS_MAX: usize = 100;

/// The problem groups of all shards.
pub(crate) struct ProblemGroups {
    /// The groups, largest first.
    pub(crate) all: Vec<ProblemGroup>,
    is_more: bool,
    is_indexing: bool,
}

impl Gateway {
    /// Returns the largest groups of instances that need attention.
    ///
    /// # Errors
    /// If the name is invalid, a shard cannot be read, or a node runs an earlier release.
    pub async fn problems(
        &self,
        namespace: &Namespace,
        worker: Option<&str>,
    ) -> Result<ProblemPage, GatewayError> {
        let worker = self.worker_name(namespace, worker)?;
        let groups = self.problem_groups(namespace, worker.clone()).await?;
        let (hosts, mut problems): (Vec<_>, Vec<_>) = (groups.all.into_iter())
            .partition(|it| it.status == ProblemKind::UndeclaredHost.as_str());
        let is_more = groups.is_more || problems.len() > PROBLEMS_MAX;
        problems.truncate(PROBLEMS_MAX);
        Ok(ProblemPage {
            problems,
            is_more,
            indexing: groups.is_indexing,
            unsafe_workers: self.unsafe_workers(namespace, worker.as_deref()).await?,
            undeclared_hosts: self.undeclared_hosts(namespace, hosts).await?,
        })
    }

    pub(crate) async fn problem_groups(
        &self,
        namespace: &Namespace,
        worker: Option<String>,
    ) -> Result<ProblemGroups, GatewayError> {
        let query = Problems {
            namespace: namespace.clone(),
            worker,
        };
        let shards = self.query_all(query, Semantics::indexes_instances).await?;
        let is_indexing = shards.iter().any(|shard| shard.is_indexing);
        let is_more = shards.iter().any(|shard| shard.is_more);
        let mut groups = BTreeMap::<ProblemKey, (u64, Vec<ProblemMember>)>::new();
        for group in shards.into_iter().flat_map(|shard| shard.groups) {
            let (instances, examples) = groups.entry(group.key).or_default();
            *instances += group.instances;
            examples.extend(group.examples);
        }
        let mut all: Vec<ProblemGroup> = groups.into_iter().filter_map(problem_view).collect();
        all.sort_by_key(|group| Reverse(group.instances));
        Ok(ProblemGroups {
            all,
            is_more,
            is_indexing,
        })
    }

    /// Leaves out the hosts that a later deploy has declared.
    async fn undeclared_hosts(
        &self,
        namespace: &Namespace,
        groups: Vec<ProblemGroup>,
    ) -> Result<Vec<UndeclaredHost>, GatewayError> {
        let mut hosts = Vec::new();
        for ProblemGroup {
            worker, code: host, ..
        } in groups
        {
            let program = self
                .deployed_program_of(&Address::bare(namespace.clone(), &worker)?)
                .await?;
            if !program.is_some_and(|it| compiler::declared_hosts(&it).contains_key(&host)) {
                hosts.push(UndeclaredHost { host, worker });
            }
        }
        hosts.sort_unstable();
        Ok(hosts)
    }

    async fn unsafe_workers(
        &self,
        namespace: &Namespace,
        only: Option<&str>,
    ) -> Result<Vec<UnsafeWorker>, GatewayError> {
        let mut workers = Vec::new();
        for (name, id) in self.names(namespace) {
            if only.is_none_or(|only| only == name) {
                let address = Address::bare(namespace.clone(), &name)?;
                let program = self.program(id, &address).await?;
                workers.extend(unsafe_worker(&program, &name));
            }
        }
        Ok(workers)
    }

    /// Returns the counts of waits by worker, or `None` during an upgrade.
    pub(crate) async fn wait_counts(
        &self,
        namespace: &Namespace,
    ) -> Result<Option<BTreeMap<Address, WaitCounts>>, GatewayError> {
        if !self.supports(Semantics::indexes_waits) {
            return Ok(None);
        }
        let mut all = BTreeMap::<Address, WaitCounts>::new();
        for shard in self
            .query_all(CountWaits(namespace.clone()), Semantics::indexes_waits)
            .await?
        {
            let Some(workers) = shard else {
                return Ok(None);
            };
            for (name, counts) in workers {
                all.entry(name).or_default().add(&counts);
            }
        }
        Ok(Some(all))
    }

    /// Removes an instance's handler errors and unresolved side effects from one problem group, or from all.
    pub(crate) async fn dismiss(
        &self,
        target: &Address,
        problem: Option<String>,
        delivery: &Delivery,
    ) -> Result<(), GatewayError> {
        let gateway = self.header(delivery.trace.as_ref(), None)?;
        let stamp = gateway.stamp.clone();
        let command = Command::Dismiss(DismissRequest {
            gateway,
            target: target.clone(),
            problem,
        });
        self.admit(target, delivery, stamp, command).await.map(drop)
    }

    /// Returns the activity per minute, from the minute that contains `from_ms` on, for a day at most.
    ///
    /// # Errors
    /// If the name is invalid, a shard cannot be read, or a node runs an earlier release.
    pub async fn activity(
        &self,
        namespace: &Namespace,
        worker: Option<&str>,
        from_ms: u64,
    ) -> Result<ActivityPage, GatewayError> {
        let oldest =
            (self.groups.wall_ms() / Activity::MINUTE_MS + 1).saturating_sub(Activity::MINUTES_MAX);
        let query = Minutes {
            namespace: namespace.clone(),
            worker: self.worker_name(namespace, worker)?,
            first: oldest.max(from_ms / Activity::MINUTE_MS),
        };
        let shards = self.query_all(query, Semantics::indexes_instances).await?;
        let mut sums = BTreeMap::<u64, Activity>::new();
        for (minute, activity) in shards.into_iter().flatten() {
            sums.entry(minute).or_default().add(&activity);
        }
        let minutes = sums.into_iter().map(|(minute, activity)| ActivityMinute {
            at_ms: minute * Activity::MINUTE_MS,
            turns: activity.turns,
            starts: activity.starts,
            failures: activity.failures,
        });
        Ok(ActivityPage {
            minutes: minutes.collect(),
        })
    }

    /// Counts the dead letters that match a filter, by worker and error code.
    ///
    /// # Errors
    /// If a shard cannot be read, or a node runs an earlier release.
    pub async fn count_dead_letters(
        &self,
        filter: LetterFilter,
    ) -> Result<DeadLetterCounts, GatewayError> {
        let shards = self
            .query_all(CountLetters(filter), Semantics::exposes_backlogs)
            .await?;
        let is_more = shards.iter().any(|shard| shard.is_more);
        let mut sums = BTreeMap::<(String, String), u64>::new();
        for (group, letters) in shards.into_iter().flat_map(|shard| shard.groups) {
            *sums.entry(group).or_default() += letters;
        }
        let letters = sums.values().sum();
        let groups = sums
            .into_iter()
            .map(|((worker, code), letters)| DeadLetterGroup {
                worker,
                code,
                letters,
            });
        let mut groups: Vec<DeadLetterGroup> = groups.collect();
        groups.sort_by_key(|group| Reverse(group.letters));
        groups.truncate(LETTER_GROUPS_MAX);
        Ok(DeadLetterCounts {
            letters,
            is_more,
            groups,
        })
    }

    /// Executes a query on every shard, provided that all nodes support `feature`.
    async fn query_all<Q: ShardQuery + Clone>(
        &self,
        query: Q,
        feature: fn(Semantics) -> bool,
    ) -> Result<Vec<Q::Response>, GatewayError> {
        if !self.supports(feature) {
            return Err(self.upgrade_in_progress());
        }
        let read = |shard| self.read(shard, query.clone());
        try_join_all(self.shards().into_iter().map(read)).await
    }
}

/// Converts a group. Returns `None` if its last instance left it during the read.
fn problem_view(
    (key, (instances, mut examples)): (ProblemKey, (u64, Vec<ProblemMember>)),
) -> Option<ProblemGroup> {
    examples.sort_by_key(|member| Reverse(member.at_ms));
    examples.truncate(EXAMPLES_MAX);
    let latest = examples.first()?;
    let id = problem_id(&key);
    let (file, line) = key.location.filter(|(_, line)| *line > 0).unzip();
    Some(ProblemGroup {
        id,
        worker: key.worker.name().to_owned(),
        status: key.kind.as_str().to_owned(),
        code: key.code,
        message: crate::known_secrets::redact_summary(&latest.message),
        file,
        line,
        instances,
        last_ms: latest.at_ms,
        examples: examples.into_iter().map(|member| member.key).collect(),
    })
}
