//! Delivers parcels between the shards of a group without a log entry, and divides background work among them.
//!
//! A parcel takes its channel's next number at both ends, so channels continue unchanged after a split. A parcel that
//! would overtake an earlier one, as after a recovery, stays in its channel for the leader to send.

use std::collections::VecDeque;

use super::ShardGroup;
use crate::entries::action::Action;
use crate::entries::command::{Command, Slice, Work};
use crate::entries::outcome::Outcome;
#[cfg(feature = "mutants")]
use crate::shard::Mutant;
use crate::shard::{Outbox, ShardError};

impl ShardGroup {
    /// Delivers the parcels that a command in shard `origin` sent within the group, and those that they cause. All
    /// share the command's budget, and are only queued beyond it. Returns the instructions spent in total.
    pub(super) fn deliver_from(&mut self, origin: usize) -> Result<u64, ShardError> {
        let records = &self.members[origin].shard.workers.outbox.records;
        let (mut spent, slice) = (records.spent, records.slice);
        #[cfg(feature = "mutants")]
        if let Some(Mutant::BudgetReadsClock(now_ms)) =
            records.mutant.and_then(|_| Mutant::seeded())
        {
            spent = now_ms % 2 * 1_000_000;
        }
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
        while let Some((shard, parcel, bytes)) = self.outbox(from).neighbours.parcels.pop_front() {
            let to = (shard.0 - first) as usize;
            let [source, target] = self
                .members
                .get_disjoint_mut([from, to])
                .expect("a shard's neighbours are the other shards of its group");
            let outbox = &mut source.shard.workers.outbox;
            if !is_caught_up(outbox, &target.shard.workers.outbox) {
                outbox.add_to_channel(shard, bytes);
                continue;
            }
            let remote = (shard, outbox.incarnations.of(shard));
            let number = outbox.channels.skip(&mut *outbox.records.store, remote);
            let sender = outbox.records.identity;
            let target = &mut target.enter(self.stamp, 1)?.workers.outbox;
            let sender = (sender.shard, sender.incarnation);
            #[cfg(feature = "mutants")]
            let number = number - u64::from(target.records.is_mutant(Mutant::LocalSkipsNumber));
            #[cfg(feature = "mutants")]
            let hybrid = target.records.meta.hybrid;
            target.channels.mark_received(sender, number);
            target.receive(parcel);
            #[cfg(feature = "mutants")]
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

    fn outbox(&mut self, at: usize) -> &mut Outbox {
        &mut self.members[at].shard.workers.outbox
    }

    /// Divides `budget` among the shards that have deferred jobs, round-robin from `start`.
    pub(super) fn run_backlogs(
        &mut self,
        start: usize,
        budget: u64,
    ) -> Result<Outcome, ShardError> {
        let mut spent = 0;
        while !self.agreement().is_stopped() {
            let all = (start..self.members.len()).chain(0..start);
            #[cfg(feature = "mutants")]
            let starved = Mutant::BacklogStarvesShard
                .is_seeded()
                .then_some(self.members.len() - 1);
            #[cfg(feature = "mutants")]
            let all = all.filter(|at| Some(*at) != starved);
            let round: Vec<usize> = all
                .filter(|at| self.outbox(*at).has_runnable_jobs())
                .collect();
            let Some(next) = round.first() else { break };
            if spent >= budget {
                // The entry may not have reached any of the shards that still have jobs.
                let shard = self.members[*next].enter(self.stamp, 0)?;
                shard.workers.outbox.records.actions.push(Action::Continue);
                break;
            }
            let slice = Command::Slice(Slice {
                instructions: (budget - spent).div_ceil(round.len() as u64),
                work: Work::Backlog,
            });
            for at in round {
                if spent < budget {
                    let shard = self.members[at].enter(self.stamp, 0)?;
                    shard.apply_command(&slice)?;
                    spent = spent.saturating_add(self.deliver_from(at)?.max(1));
                }
            }
        }
        self.applied.instructions = spent;
        Ok(Outcome::Done)
    }
}

/// Returns whether `target` would accept the next parcel of `source`: they have shaken hands, and it has all earlier
/// parcels.
fn is_caught_up(source: &Outbox, target: &Outbox) -> bool {
    let (from, to) = (&source.records.identity, &target.records.identity);
    !source.incarnations.is_suspended(to.shard)
        && source.incarnations.of(to.shard) == to.incarnation
        && target.incarnations.of(from.shard) == from.incarnation
        && source.channels.next((to.shard, to.incarnation))
            == target.channels.expects((from.shard, from.incarnation))
}
