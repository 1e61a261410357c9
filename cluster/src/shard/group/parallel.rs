//! Applies an entry that starts with `Command::Parallel`, in which several shards work at the same time.
//!
//! Consecutive commands that touch only their own shard form a phase. In a phase, each shard applies its commands in
//! order, and no parcel passes between shards. The parcels are delivered afterwards, by ascending sender. Any other
//! command ends the phase and runs alone.
//!
//! The shards have disjoint keys, so the result depends on the entry and never on the threads that a replica has.

use transport::ShardId;

use super::{Member, ShardGroup};
use crate::entries::command::Command;
use crate::entries::outcome::Outcome;
use crate::shard::ShardError;

/// The work of one shard in one phase.
pub type Task<'a> = Box<dyn FnOnce() + Send + 'a>;

/// Runs tasks in any order and on any threads, and returns when all have ended.
pub type Executor<'e> = &'e dyn Fn(Vec<Task<'_>>);

/// The executor that uses only the calling thread.
pub fn run_in_order(tasks: Vec<Task<'_>>) {
    for task in tasks {
        task();
    }
}

/// The number of threads that an entry assumes, and this replica's executor, which may have another number.
#[derive(Clone, Copy)]
pub(super) struct Threads<'e> {
    count: usize,
    executor: Executor<'e>,
}

impl<'e> Threads<'e> {
    pub(super) const ONE: Threads<'static> = Threads {
        count: 1,
        executor: &run_in_order,
    };

    pub(super) fn new(count: u32, executor: Executor<'e>) -> Threads<'e> {
        let count = count.max(1) as usize;
        Threads { count, executor }
    }

    pub(super) const fn count(self) -> usize {
        self.count
    }

    /// Calls `work` with each chosen member and its position. Returns the results by ascending position.
    pub(super) fn map<T: Send>(
        self,
        members: &mut [Member],
        is_chosen: impl Fn(usize, &Member) -> bool,
        work: impl Fn(usize, &mut Member) -> Result<T, ShardError> + Sync,
    ) -> Result<Vec<T>, ShardError> {
        let all = members.iter_mut().enumerate();
        let chosen: Vec<_> = all.filter(|(at, member)| is_chosen(*at, member)).collect();
        let mut results: Vec<_> = chosen.iter().map(|_| None).collect();
        let work = &work;
        let tasks = chosen.into_iter().zip(&mut results);
        let tasks = tasks.map(|((at, member), result)| -> Task<'_> {
            Box::new(move || *result = Some(work(at, member)))
        });
        (self.executor)(tasks.collect());
        let results = results.into_iter();
        results
            .map(|result| result.expect("an executor runs every task"))
            .collect()
    }
}

/// The commands of a phase: for each member, its commands with the positions of their outcomes.
type Phase<'c> = Vec<Vec<(usize, &'c Command)>>;

impl ShardGroup {
    /// Applies the commands that follow `Command::Parallel`, and writes their changes.
    pub(super) fn apply_in_parallel(
        &mut self,
        commands: &[Command],
        threads: Threads<'_>,
    ) -> Result<(), ShardError> {
        let mut phase: Phase<'_> = vec![Vec::new(); self.members.len()];
        let mut selected: ShardId = self.first;
        for command in commands {
            let outcome = match (command, self.position(selected)) {
                (Command::Select(shard), _) => {
                    selected = *shard;
                    self.apply_command(selected, command, threads)?
                }
                (_, Some(at)) if command.is_parallel() => {
                    phase[at].push((self.applied.outcomes.len(), command));
                    Outcome::Done
                }
                _ => {
                    self.run_phase(&mut phase, threads)?;
                    self.apply_command(selected, command, threads)?
                }
            };
            self.applied.outcomes.push(outcome);
        }
        self.run_phase(&mut phase, threads)?;
        let has_changed = |_, member: &Member| member.work.is_some();
        let written = threads.map(&mut self.members, has_changed, |_, member| member.write())?;
        self.applied.shards.extend(written.into_iter().flatten());
        Ok(())
    }

    /// Applies and removes the commands of a phase, and replaces their provisional outcomes.
    fn run_phase(&mut self, phase: &mut Phase<'_>, threads: Threads<'_>) -> Result<(), ShardError> {
        let (stamp, commands) = (self.stamp, &*phase);
        let has_commands = |at: usize, _: &_| !commands[at].is_empty();
        let executed = threads.map(&mut self.members, has_commands, |at, member| {
            let outcomes = commands[at]
                .iter()
                .map(|(position, command)| Ok((*position, member.execute(stamp, command)?)));
            Ok((at, outcomes.collect::<Result<Vec<_>, ShardError>>()?))
        })?;
        for (at, outcomes) in executed {
            for (position, outcome) in outcomes {
                self.applied.outcomes[position] = outcome;
            }
            phase[at].clear();
            // The parcels come from several commands, so they get the budget of one more.
            self.deliver_within(at, 0, None)?;
        }
        Ok(())
    }
}
