//! Deploys new versions of the script during faults and migrates the running instances, in the steps of a gateway.
//!
//! An interrupted deploy is repeated through another machine until it succeeds. The final checks then expect it in
//! every shard, and expect the migrated instances to have lost nothing.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::command::{Activate, Install, Migrate};
use cluster::message::ProgramId;
use cluster::system::{ActivateNames, SystemOutcome};
use cluster::{Command, Outcome, SystemCommand};
use cluster_raft::Groups;
use futures::future::join_all;
use tests::random::Random;
use tokio::sync::oneshot::{self, Receiver, error::TryRecvError};
use transport::{Namespace, ShardId};
use vm::Program;
use vm::migration::{AcceptedRisks, Plan};

use crate::machine::Machine;
use crate::program;
use crate::trace::Trace;
use crate::{SHARDS, checkouts};

/// The mean time between deploys, and between the attempts of one, in milliseconds.
const DEPLOY_EVERY_MS: usize = 1_500;
const RETRY_EVERY_MS: usize = 50;
/// The maximum number of deploys in a run, besides the first.
pub(crate) const DEPLOYS_MAX: usize = 2;
/// The timeout of each step.
const TIMEOUT: Duration = Duration::from_secs(3);
/// The workers whose instances are migrated.
const MIGRATED: [&str; 2] = ["Tally", "Ledger"];

/// Returns a later version of a script.
pub(crate) fn release(script: &str, has_checkouts: bool, number: usize) -> String {
    if has_checkouts {
        return checkouts::release(script, number);
    }
    format!("{script}export const Release = act(() => delay({number}));")
}

pub(crate) struct Deploys {
    random: Random,
    trace: Trace,
    script: String,
    compile: fn(&str) -> Program,
    /// All versions of the script, oldest first.
    versions: Vec<Arc<Program>>,
    /// Whether the last version has yet to be deployed.
    is_pending: bool,
    /// The result of the running attempt: the number of instances that it has migrated, unless it failed.
    attempt: Option<Receiver<Option<u64>>>,
    pub(crate) migrated: u64,
}

impl Deploys {
    /// Continues from `deployed`, the program of `script`.
    pub(crate) fn new(
        random: Random,
        trace: Trace,
        script: String,
        compile: fn(&str) -> Program,
        deployed: Program,
    ) -> Self {
        Self {
            random,
            trace,
            script,
            compile,
            versions: vec![Arc::new(deployed)],
            is_pending: false,
            attempt: None,
            migrated: 0,
        }
    }

    pub(crate) fn is_done(&self) -> bool {
        !self.is_pending
    }

    /// Runs one millisecond of the phase with faults, and may begin a deploy. Returns whether an attempt has started.
    pub(crate) fn step(&mut self, machines: &[Machine]) -> bool {
        let number = self.versions.len();
        if !self.is_pending && number <= DEPLOYS_MAX && self.random.below(DEPLOY_EVERY_MS) == 0 {
            let has_checkouts = self.versions[0].rules().has_workflows();
            let program = (self.compile)(&release(&self.script, has_checkouts, number));
            self.versions.push(Arc::new(program));
            self.is_pending = true;
        }
        self.proceed(machines)
    }

    /// Runs one millisecond of the pending deploy. Returns whether an attempt has started.
    pub(crate) fn proceed(&mut self, machines: &[Machine]) -> bool {
        match self.attempt.as_mut().map(Receiver::try_recv) {
            None | Some(Err(TryRecvError::Empty)) => {}
            Some(result) => {
                let migrated = result.ok().flatten();
                self.trace.record(format_args!("deployed {migrated:?}"));
                self.migrated += migrated.unwrap_or(0);
                (self.attempt, self.is_pending) = (None, migrated.is_none());
            }
        }
        if !self.is_pending || self.attempt.is_some() || self.random.below(RETRY_EVERY_MS) > 0 {
            return false;
        }
        let machine = &machines[self.random.below(machines.len())];
        let (Some(groups), Some(incarnation)) = (machine.groups(), &machine.incarnation) else {
            return false;
        };
        let (number, versions) = (machine.number, self.versions.clone());
        self.trace.record(format_args!("asks {number} to deploy"));
        let (sender, attempt) = oneshot::channel();
        incarnation.runtime.spawn(async move {
            let _ = sender.send(deploy(&groups, &versions).await);
        });
        self.attempt = Some(attempt);
        true
    }
}

/// Deploys the last version. Returns the number of migrated instances, or `None` if a fault interrupts it.
async fn deploy(groups: &Groups, versions: &[Arc<Program>]) -> Option<u64> {
    let (new, olds) = versions.split_last()?;
    let (program, names) = program::encoded(new);
    let install = SystemCommand::InstallProgram {
        program: program.clone(),
    };
    record(groups, install).await?;
    everywhere(groups, Command::Install(Install { program })).await?;
    let activate = SystemCommand::ActivateNames(ActivateNames {
        namespace: Namespace::default(),
        names: names.clone(),
        removed: Vec::new(),
    });
    let activate = Command::Activate(Activate {
        namespace: Namespace::default(),
        version: record(groups, activate).await?,
        names,
        removed: Vec::new(),
    });
    everywhere(groups, activate).await?;
    let mut migrated = 0;
    let has_actors = new.rules().has_workflows();
    let mut workers = MIGRATED.to_vec();
    if has_actors {
        workers.extend(checkouts::ACTORS);
    }
    for name in workers {
        let plan = |old: &Arc<Program>| {
            let plan = Plan::with_pairs(old, new, name, AcceptedRisks::default(), &[]).unwrap();
            let plan = plan.for_semantics(vm::semantics::LATEST);
            (ProgramId(old.hash().0), Bytes::from(plan.encode()))
        };
        let page = Migrate {
            name: program::address(name),
            to: ProgramId(new.hash().0),
            plans: olds.iter().map(plan).collect(),
            after: None,
        };
        if has_actors {
            // After this offer, an actor moves before its next method, even if the deploy is interrupted.
            let offer = Migrate {
                after: Some(page.name.clone()),
                ..page.clone()
            };
            everywhere(groups, Command::Migrate(offer)).await?;
        }
        let shards = (0..SHARDS).map(|shard| migrate(groups, ShardId(shard), page.clone()));
        migrated += join_all(shards).await.into_iter().sum::<Option<u64>>()?;
    }
    Some(migrated)
}

/// Commits a command in the system group, and returns the resulting version of its state.
async fn record(groups: &Groups, command: SystemCommand) -> Option<u64> {
    let outcomes = groups.propose_system(vec![command], TIMEOUT).await.ok()?;
    match outcomes[..] {
        [SystemOutcome::Done { version }] => Some(version),
        _ => panic!("the system group refuses a deploy: {outcomes:?}"),
    }
}

async fn submit(groups: &Groups, shard: ShardId, command: Command) -> Option<Outcome> {
    let mut outcomes = groups.submit(shard, vec![command], TIMEOUT).await.ok()?;
    match outcomes.remove(0) {
        Outcome::Rejected(refusal) => panic!("shard {shard} refuses a deploy: {refusal:?}"),
        outcome => Some(outcome),
    }
}

async fn everywhere(groups: &Groups, command: Command) -> Option<Vec<Outcome>> {
    let shards = (0..SHARDS).map(|shard| submit(groups, ShardId(shard), command.clone()));
    join_all(shards).await.into_iter().collect()
}

/// Migrates the instances of one shard, from `page` on.
async fn migrate(groups: &Groups, shard: ShardId, mut page: Migrate) -> Option<u64> {
    let mut migrated = 0;
    loop {
        let outcome = submit(groups, shard, Command::Migrate(page.clone()).sliced()).await?;
        let Outcome::Migrated(done) = outcome else {
            panic!("unexpected outcome of a migration: {outcome:?}");
        };
        migrated += done.moved;
        page.after = done.next;
        if page.after.is_none() {
            return Some(migrated);
        }
    }
}
