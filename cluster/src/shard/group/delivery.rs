//! Delivers parcels between the shards of a group without a log entry, and divides background work among them.
//!
//! A parcel takes its channel's next number at both ends, so channels continue unchanged after a split. A parcel that
//! would overtake an earlier one, as after a recovery, stays in its channel for the leader to send.

use std::collections::VecDeque;

use super::ShardGroup;
use super::parallel::Threads;
use crate::entries::action::Action;
use crate::entries::command::{Command, Slice, Work};
use crate::entries::outcome::Outcome;
#[cfg(debug_assertions)]
use crate::shard::Mutant;
use crate::shard::{Routing, ShardError};

impl ShardGroup {
    /// Delivers the parcels that a command in shard `origin` sent within the group, and those that they cause. All
    /// share the command's budget, and are only queued beyond it. Returns the instructions spent in total.
    pub(super) fn deliver_from(&mut self, origin: usize) -> Result<u64, ShardError> {
        let records = &self.members[origin].shard.workers.routing.records;
        let (spent, slice) = (records.budget.spent(), records.budget.slice);
        #[cfg(debug_assertions)]
        let spent = match records.mutant.and_then(|_| Mutant::seeded()) {
            Some(Mutant::BudgetReadsClock(now_ms)) => now_ms % 2 * 1_000_000,
            _ => spent,
        };
        self.deliver_within(origin, spent, slice)
    }

    /// Like [`ShardGroup::deliver_from`], for a command that has spent `spent` and may be a slice with its own budget.
    pub(super) fn deliver_within(
        &mut self,
        origin: usize,
        mut spent: u64,
        slice: Option<u64>,
    ) -> Result<u64, ShardError> {
        let mut receivers = VecDeque::new();
        self.hand_over(origin, &mut receivers)?;
        while let Some(at) = receivers.pop_front() {
            spent = self.members[at].shard.continue_command(spent, slice)?;
            self.hand_over(at, &mut receivers)?;
        }
        Ok(spent)
    }

    /// Moves the parcels of shard `from` to the run queues of their shards, which it adds to `receivers`.
    fn hand_over(
        &mut self,
        from: usize,
        receivers: &mut VecDeque<usize>,
    ) -> Result<(), ShardError> {
        let (first, middle) = (self.first.0, self.members.len() / 2);
        while let Some((shard, parcel, bytes)) = self.routing(from).neighbours.parcels.pop_front() {
            let to = (shard.0 - first) as usize;
            let [source, target] = self
                .members
                .get_disjoint_mut([from, to])
                .expect("a shard's neighbours are the other shards of its group");
            let routing = &mut source.shard.workers.routing;
            if !is_caught_up(routing, &target.shard.workers.routing) {
                routing.add_to_channel(shard, bytes);
                continue;
            }
            let remote = (shard, routing.incarnations.of(shard));
            let number = routing.channels.skip(&mut *routing.records.store, remote);
            let sender = routing.records.identity;
            let target = &mut target.enter(self.stamp, 1)?.workers.routing;
            let sender = (sender.shard, sender.incarnation);
            #[cfg(debug_assertions)]
            let number = number - u64::from(target.records.is_mutant(Mutant::LocalSkipsNumber));
            #[cfg(debug_assertions)]
            let hybrid = target.records.meta.hybrid;
            target.channels.mark_received(sender, number);
            target.receive(parcel);
            #[cfg(debug_assertions)]
            if target.records.is_mutant(Mutant::LocalSkipsHybridTime) {
                target.records.meta.hybrid = hybrid;
            }
            self.applied.crossings += u64::from((from < middle) != (to < middle));
            if receivers.back() != Some(&to) {
                receivers.push_back(to);
            }
        }
        Ok(())
    }

    fn routing(&mut self, at: usize) -> &mut Routing {
        &mut self.members[at].shard.workers.routing
    }

    /// Divides `budget` among the shards that have deferred jobs, round-robin from `start`. Each thread has the whole
    /// budget.
    pub(super) fn run_backlogs(
        &mut self,
        start: usize,
        budget: u64,
        threads: Threads<'_>,
    ) -> Result<Outcome, ShardError> {
        let mut spent = 0;
        while !self.agreement().is_stopped() {
            let all = (start..self.members.len()).chain(0..start);
            #[cfg(debug_assertions)]
            let starved = Mutant::BacklogStarvesShard
                .is_seeded()
                .then_some(self.members.len() - 1);
            #[cfg(debug_assertions)]
            let all = all.filter(|at| Some(*at) != starved);
            let round: Vec<usize> = all
                .filter(|at| self.routing(*at).has_runnable_jobs())
                .collect();
            let Some(next) = round.first() else { break };
            if spent >= budget {
                // The entry may not have reached any of the shards that still have jobs.
                let shard = self.members[*next].enter(self.stamp, 0)?;
                shard.workers.routing.records.actions.push(Action::Continue);
                break;
            }
            let batches = round.chunks(threads.count());
            let instructions = (budget - spent).div_ceil(batches.len() as u64);
            for batch in batches {
                if spent < budget {
                    spent = spent.saturating_add(self.run_slices(batch, instructions, threads)?);
                }
            }
        }
        self.applied.instructions = spent;
        Ok(Outcome::Done)
    }

    /// Runs a slice of the backlog in each of these shards. Returns the most that one has spent, and at least 1.
    fn run_slices(
        &mut self,
        shards: &[usize],
        instructions: u64,
        threads: Threads<'_>,
    ) -> Result<u64, ShardError> {
        let (stamp, work) = (self.stamp, Work::Backlog);
        let slice = Command::Slice(Slice { instructions, work });
        if let [only] = *shards {
            self.members[only].enter(stamp, 0)?.apply_command(&slice)?;
            return Ok(self.deliver_from(only)?.max(1));
        }
        let is_chosen = |at, _: &_| shards.contains(&at);
        let ran = threads.map(&mut self.members, is_chosen, |at, member| {
            member.enter(stamp, 0)?.apply_command(&slice)?;
            Ok((at, member.shard.spent()))
        })?;
        let mut most = 1;
        for (at, spent) in ran {
            most = most.max(self.deliver_within(at, spent, Some(instructions))?);
        }
        Ok(most)
    }
}

/// Returns whether `target` would accept the next parcel of `source`: they have shaken hands, and it has all earlier
/// parcels.
fn is_caught_up(source: &Routing, target: &Routing) -> bool {
    let (from, to) = (&source.records.identity, &target.records.identity);
    !source.incarnations.is_suspended(to.shard)
        && source.incarnations.of(to.shard) == to.incarnation
        && target.incarnations.of(from.shard) == from.incarnation
        && source.channels.next((to.shard, to.incarnation))
            == target.channels.expects((from.shard, from.incarnation))
}
