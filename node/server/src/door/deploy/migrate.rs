//! Migrates running instances to a new program: builds a plan for each old program, then applies the plans shard by
//! shard.
//!
//! An instance moves only if a plan allows it. Repeating an interrupted migration completes it. `vm::migration` decides
//! where each run resumes.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cluster::codes;
use cluster::command::{Command, Migrate};
use cluster::message::ProgramId;
use cluster::outcome::{Migrated, Outcome};
use futures::{StreamExt, TryStreamExt, stream};
use transport::{Address, Namespace, ShardId};
use vm::Program;
use vm::migration::{Accepted, NoPlan, Placed, Plan, text_of};

use super::Deployed;
use crate::door::judge::{BEGINNING, Judged, Moves, MovesPage};
use crate::door::questions::Moving;
use crate::door::{Consistency, Delivery, Door, DoorError};

/// Options for a migration.
#[derive(Clone, Debug, Default)]
pub struct Wishes {
    /// The overridden safety checks.
    pub accepted: Accepted,
    /// Explicit mappings from old waits and states to new ones.
    pub placed: Vec<Placed>,
    /// Whether to restart instances that cannot be migrated.
    pub restart: bool,
}

/// The result of migrating one worker's instances, or of a dry run.
#[derive(Clone, Debug, Default)]
pub struct Migration {
    /// The worker's name.
    pub name: String,
    /// The number of migrated instances.
    pub moved: u64,
    /// The number of instances restarted in the new program.
    pub restarted: u64,
    /// The remaining instances (all of them in a dry run), grouped by the line at which they wait.
    pub waits: Vec<Waiting>,
}

/// A group of instances that wait at the same line.
#[derive(Clone, Debug)]
pub struct Waiting {
    /// The predicted result of migrating them.
    pub judged: Judged,
    /// The text of the line at which they wait.
    pub text: String,
    /// A suggested script change, if they cannot be migrated.
    pub remedy: Option<String>,
}

/// The number of running instances by program.
type Counts = BTreeMap<ProgramId, u64>;

/// An old program and the plan for migrating from it.
struct Way {
    old: Arc<Program>,
    plan: Plan,
}

type Ways = BTreeMap<ProgramId, Way>;

/// The number of shards read or migrated concurrently. More would take CPU from client requests.
const SHARDS: usize = 2;
/// The number of concurrent restarts.
const RESTARTS: usize = 16;

/// The result of scanning the running instances of a worker.
#[derive(Default)]
struct Found {
    programs: Counts,
    judged: Vec<Judged>,
    stay: Vec<Address>,
    begin: Vec<Address>,
}

impl Found {
    fn add(&mut self, other: Found) {
        for (program, count) in other.programs {
            *self.programs.entry(program).or_default() += count;
        }
        let judged = other.judged.into_iter();
        judged.for_each(|one| one.add_to(&mut self.judged));
        self.stay.extend(other.stay);
        self.begin.extend(other.begin);
    }
}

impl Door {
    /// Migrates the running instances of the deployed workers, or predicts the result if `dry_run` is set.
    ///
    /// # Errors
    /// If a shard has no leader in time. Instances that were already migrated stay migrated.
    pub async fn migrate(
        &self,
        namespace: &Namespace,
        deployed: &[Deployed],
        wishes: &Wishes,
        dry_run: bool,
    ) -> Result<Vec<Migration>, DoorError> {
        let mut migrations = Vec::new();
        for each in deployed {
            let workers = each.program.workers();
            let workers = workers.filter(|worker| !worker.options.reactive);
            let names = workers.map(|worker| Address::bare(namespace.clone(), &worker.name));
            let names = names.collect::<Result<Vec<Address>, _>>()?;
            let found = self.migrate_workers(&names, &each.program, wishes, dry_run);
            migrations.extend(found.await?);
        }
        Ok(migrations)
    }

    /// Migrates the workers of one program.
    pub(super) async fn migrate_workers(
        &self,
        names: &[Address],
        new: &Program,
        wishes: &Wishes,
        dry_run: bool,
    ) -> Result<Vec<Migration>, DoorError> {
        if !dry_run {
            // A queued start has done nothing yet, so it can always move. Children that spawn children would otherwise
            // keep the old program alive for ever.
            self.redirect_starts(names, ProgramId(new.hash().0)).await?;
        }
        let mut migrations = Vec::new();
        for name in names {
            migrations.extend(self.migrate_worker(name, new, wishes, dry_run).await?);
        }
        Ok(migrations)
    }

    async fn migrate_worker(
        &self,
        name: &Address,
        new: &Program,
        wishes: &Wishes,
        dry_run: bool,
    ) -> Result<Option<Migration>, DoorError> {
        let to = ProgramId(new.hash().0);
        let mut before: Counts = self.moves(name, None).await?.programs;
        before.remove(&to);
        let mut olds = Vec::new();
        for program in before.keys() {
            let old = self.program(*program, name).await?;
            if is_earlier(&old, new) {
                olds.push((*program, old));
            }
        }
        if olds.is_empty() {
            return Ok(None);
        }
        check_placed(&olds, name.name(), &wishes.placed)?;
        let semantics = self.system().semantics;
        let ways = olds.into_iter().map(|(program, old)| {
            let plan = plan(&old, new, name.name(), wishes)?.for_semantics(semantics);
            Ok((program, Way { old, plan }))
        });
        let ways: Ways = ways.collect::<Result<_, DoorError>>()?;
        let plans = ways.iter();
        let plans = plans.map(|(program, way)| (*program, Bytes::from(way.plan.encode())));
        let plans: Vec<(ProgramId, Bytes)> = plans.collect();
        if !dry_run {
            let shards = stream::iter(self.shards());
            let moves = shards.map(|shard| self.migrate_in(shard, name, to, &plans));
            moves.buffer_unordered(SHARDS).try_collect::<()>().await?;
        }
        let by = Moves {
            program: Bytes::from(new.encode()),
            plans,
        };
        let found = self.moves(name, Some(&by)).await?;
        let count = |counts: &Counts| {
            let leaves = counts
                .iter()
                .filter(|(program, _)| ways.contains_key(program));
            leaves.map(|(_, count)| count).sum::<u64>()
        };
        let (all, left) = (count(&before), count(&found.programs));
        let waits = found.judged.into_iter();
        let mut migration = Migration {
            name: name.name().to_owned(),
            moved: all.saturating_sub(left),
            restarted: 0,
            waits: waits.map(|judged| advised(judged, &ways, new)).collect(),
        };
        if !dry_run && !found.begin.is_empty() {
            migration.moved += self.restart_all(found.begin).await?;
            let begins = |wait: &Waiting| wait.judged.to.as_deref() == Ok(BEGINNING);
            migration.waits.retain(|wait| !begins(wait));
        }
        if wishes.restart && !dry_run {
            migration.restarted = self.restart_all(found.stay).await?;
            migration.waits.retain(|wait| wait.judged.to.is_ok());
        }
        Ok(Some(migration))
    }

    /// Restarts instances concurrently and returns how many were restarted.
    async fn restart_all(&self, instances: Vec<Address>) -> Result<u64, DoorError> {
        let restarts = stream::iter(instances).map(|instance| async move {
            let delivery = Delivery::default();
            self.restart(&instance, &delivery).await
        });
        let mut restarted = restarts.buffer_unordered(RESTARTS);
        let mut count = 0;
        while let Some(done) = restarted.next().await {
            match done {
                Ok(()) => count += 1,
                // The instance ended in the meantime.
                Err(DoorError::Refused(refusal)) if refusal.code == codes::ENDED => {}
                Err(error) => return Err(error),
            }
        }
        Ok(count)
    }

    /// Migrates the instances of one shard in batches.
    async fn migrate_in(
        &self,
        shard: ShardId,
        name: &Address,
        to: ProgramId,
        plans: &[(ProgramId, Bytes)],
    ) -> Result<(), DoorError> {
        let mut after = None;
        loop {
            let command = Command::Migrate(Migrate {
                name: name.clone(),
                to,
                plans: plans.to_vec(),
                after,
            });
            // The shard's leader sizes and paces slices.
            let command = match self.supports(vm::semantics::schedules_fairly) {
                true => command.sliced(),
                false => command,
            };
            match self.propose(shard, command).await? {
                Outcome::Migrated(Migrated { next: None, .. }) => return Ok(()),
                Outcome::Migrated(Migrated { next, .. }) => after = next,
                Outcome::Refused(refusal) => return Err(DoorError::Refused(refusal)),
                other => panic!("unexpected outcome of a migration: {other:?}"),
            }
        }
    }

    /// Counts a worker's running instances by program and, if `by` is given, previews their migration.
    async fn moves(&self, name: &Address, by: Option<&Moves>) -> Result<Found, DoorError> {
        let parts = stream::iter(self.shards()).map(|shard| self.moves_in(shard, name, by));
        let parts: Vec<Found> = parts.buffered(SHARDS).try_collect().await?;
        let mut all = Found::default();
        parts.into_iter().for_each(|part| all.add(part));
        Ok(all)
    }

    async fn moves_in(
        &self,
        shard: ShardId,
        name: &Address,
        by: Option<&Moves>,
    ) -> Result<Found, DoorError> {
        let mut all = Found::default();
        let mut after = None;
        loop {
            let moving = Moving {
                name: name.clone(),
                after,
                by: by.cloned(),
            };
            let page: MovesPage = self.ask(shard, moving, Consistency::Linearisable).await?;
            all.add(Found {
                programs: page.programs.into_iter().collect(),
                judged: page.judged,
                stay: page.stay,
                begin: page.begin,
            });
            match page.next {
                Some(last) => after = Some(last),
                None => return Ok(all),
            }
        }
    }
}

/// Returns whether `old` is a version of the same script as `new`, that is, whether they export a common worker.
/// Unrelated scripts may have unexported children with the same name.
fn is_earlier(old: &Program, new: &Program) -> bool {
    let mut served = new.workers().filter(|worker| worker.exported);
    served.any(|worker| old.worker(&worker.name).is_some_and(|old| old.exported))
}

/// Rejects a mapping whose old side exists in none of the old programs.
fn check_placed(
    olds: &[(ProgramId, Arc<Program>)],
    worker: &str,
    placed: &[Placed],
) -> Result<(), DoorError> {
    // A mapping for one worker is also passed for the script's other workers.
    let has = |old: &Program, pair: &Placed| old.workers().any(|any| pair.is_in(old, &any.name));
    let is_unknown = |pair: &&Placed| !olds.iter().any(|(_, old)| has(old, pair));
    match placed.iter().find(is_unknown) {
        None => Ok(()),
        Some(pair) => Err(DoorError::BadRequest(format!(
            "mapping `{pair}` matches no wait or state in the programs of running {worker} instances; use \
             --dry-run to see where they wait"
        ))),
    }
}

fn plan(old: &Program, new: &Program, name: &str, wishes: &Wishes) -> Result<Plan, DoorError> {
    let plan = Plan::placed(old, new, name, wishes.accepted, &wishes.placed);
    plan.map_err(|error: NoPlan| DoorError::BadRequest(error.to_string()))
}

/// Adds the source line and a suggested remedy to a preview.
fn advised(judged: Judged, ways: &Ways, new: &Program) -> Waiting {
    let way = ways.get(&judged.program);
    let remedy = way
        .zip(judged.to.as_ref().err())
        .and_then(|(way, why)| way.plan.remedy(&way.old, new, &judged.at, why));
    let text = way.map_or("", |way| text_of(&way.old, &judged.at));
    Waiting {
        text: text.to_owned(),
        remedy,
        judged,
    }
}
