//! A group: the state machine of one raft group, which is a range of shards with one log and one store.
//!
//! `Command::Select` addresses the commands after it to one shard. Parcels between the group's shards are delivered
//! within the command that sends them. The shards cut, checkpoint and change their incarnation together. The range only
//! shrinks, through `Command::Split`.

mod delivery;
mod erasures;
pub mod parallel;
mod programs;

use std::ops::Range;
use std::sync::Arc;

use transport::{Incarnation, ShardId};

use crate::codes;
use crate::engine::Engine;
use crate::entries::action::Action;
use crate::entries::agreement::Agreement;
use crate::entries::command::{Command, Slice, Split, Work};
use crate::entries::entry::{Entry, EntryStamp};
use crate::entries::outcome::{Outcome, Rejection, StateHash};
use crate::invariants::{Violation, require};
use crate::keys::{self, QueryError, decode};
use crate::placement::Layout;
use crate::shard::{Shard, ShardError, ShardIdentity};
use crate::store::{SharedStore, StateRead, StateStore};
use parallel::{Executor, Threads};

/// The shards of one raft group.
pub struct ShardGroup {
    store: SharedStore,
    layout: Layout,
    first: ShardId,
    /// Empty in a new replica of a group that a split created, until it receives a snapshot.
    members: Vec<Member>,
    /// The stamp of the entry being applied.
    stamp: EntryStamp,
    /// The result of the entry being applied.
    applied: GroupApplied,
}

struct Member {
    shard: Shard,
    /// The number of commands and parcels that the current entry has given to the shard, if it has changed the shard.
    work: Option<u64>,
}

/// The result of applying one entry to a group.
#[derive(Debug, Default)]
pub struct GroupApplied {
    /// One outcome per command, in order.
    pub outcomes: Vec<Outcome>,
    /// The shards that the entry changed, ascending.
    pub shards: Vec<ShardApplied>,
    /// The splits that took effect, in order.
    pub splits: Vec<Split>,
    /// The instructions charged to the last command.
    pub instructions: u64,
    /// The number of parcels between the lower and the upper half of the group.
    pub crossings: u64,
}

/// The effect of an entry on one shard.
#[derive(Debug)]
pub struct ShardApplied {
    /// The shard.
    pub shard: ShardId,
    /// The number of commands and parcels that it received.
    pub work: u64,
    /// The leader's actions, in order.
    pub actions: Vec<Action>,
}

/// Returns the shards of the group that starts at `first`, according to its state.
pub fn stored_shards(
    store: &dyn StateRead,
    layout: Layout,
    first: ShardId,
) -> Result<Range<u32>, QueryError> {
    let key = layout.prefix(first).key(&keys::GROUP_END);
    Ok(match store.get(&key)? {
        Some(bytes) => first.0..decode(&key, &bytes)?,
        None => layout.founding_shards(first),
    })
}

/// Returns whether a shard's key describes its group or its replica rather than the shard.
#[must_use]
pub fn is_group_key(key: &[u8]) -> bool {
    key == keys::GROUP_END || key.first() == Some(&keys::ADAPTER_PREFIX)
}

impl ShardGroup {
    /// Opens the group whose first shard is `identity`.
    ///
    /// # Errors
    ///
    /// See [`Shard::open`].
    pub fn open(
        identity: ShardIdentity,
        layout: Layout,
        store: SharedStore,
        engine: &Arc<dyn Engine>,
    ) -> Result<ShardGroup, ShardError> {
        let end = stored_shards(&store, layout, identity.shard)?.end;
        ShardGroup::open_until(end, identity, layout, store, engine)
    }

    /// Like [`ShardGroup::open`], for the shards below `end`, whatever the state says.
    ///
    /// # Errors
    ///
    /// See [`Shard::open`].
    pub fn open_until(
        end: u32,
        identity: ShardIdentity,
        layout: Layout,
        store: SharedStore,
        engine: &Arc<dyn Engine>,
    ) -> Result<ShardGroup, ShardError> {
        let shards = identity.shard.0..end;
        let open = |shard| {
            let own = Box::new(
                store
                    .at(layout.prefix(shard))
                    .sharing(layout.prefix(identity.shard)),
            );
            let identity = ShardIdentity { shard, ..identity };
            let mut shard = Shard::open_with(identity, own, Arc::clone(engine))?;
            shard.workers.routing.neighbours.shards = shards.clone();
            Ok(Member { shard, work: None })
        };
        let members = shards.clone().map(ShardId).map(open);
        Ok(ShardGroup {
            members: members.collect::<Result<_, ShardError>>()?,
            store,
            layout,
            first: identity.shard,
            stamp: EntryStamp::default(),
            applied: GroupApplied::default(),
        })
    }

    /// Applies one log entry. The caller then writes its own keys and commits the store with the entry's index.
    ///
    /// # Errors
    ///
    /// See [`Shard::apply`].
    pub fn apply(&mut self, entry: &Entry) -> Result<GroupApplied, ShardError> {
        self.apply_with(entry, &parallel::run_in_order)
    }

    /// Like [`ShardGroup::apply`], with the same result. `executor` runs the tasks of a parallel entry.
    ///
    /// # Errors
    ///
    /// See [`Shard::apply`].
    pub fn apply_with(
        &mut self,
        entry: &Entry,
        executor: Executor<'_>,
    ) -> Result<GroupApplied, ShardError> {
        self.stamp = entry.stamp;
        // The shards share the entry's entropy, but each switches its semantics version separately.
        let is_hidden = self
            .each()
            .all(|shard| shard.workers.routing.records.semantics.hides_entropy());
        for shard in self.each_mut() {
            shard.workers.routing.records.is_entropy_hidden = is_hidden;
        }
        self.applied.outcomes.reserve(entry.commands.len());
        if let [Command::Parallel(count), commands @ ..] = &entry.commands[..] {
            self.applied.outcomes.push(Outcome::Done);
            self.apply_in_parallel(commands, Threads::new(*count, executor))?;
            return Ok(std::mem::take(&mut self.applied));
        }
        let mut selected = self.first;
        for command in &entry.commands {
            if let Command::Select(shard) = command {
                selected = *shard;
            }
            let outcome = self.apply_command(selected, command, Threads::ONE)?;
            self.applied.outcomes.push(outcome);
        }
        // A later command can still send a parcel to any shard, so all are written at the end.
        for at in 0..self.members.len() {
            let applied = self.members[at].write()?;
            self.applied.shards.extend(applied);
        }
        Ok(std::mem::take(&mut self.applied))
    }

    fn apply_command(
        &mut self,
        shard: ShardId,
        command: &Command,
        threads: Threads<'_>,
    ) -> Result<Outcome, ShardError> {
        let has_neighbours = self.members.len() > 1;
        #[cfg(debug_assertions)]
        let shard = match self.shards().next_back() {
            Some(last)
                if shard.0 > last && crate::shard::Mutant::ParentAcceptsCommand.is_seeded() =>
            {
                ShardId(last)
            }
            _ => shard,
        };
        match (command, self.position(shard)) {
            // A backup ends at the first cut in the log, so a cut must count even if it was sent to the wrong group.
            (Command::Cut(cut), at) if has_neighbours || at.is_none() => self.cut(*cut),
            (_, None) => Ok(Outcome::Rejected(Rejection::new(
                codes::WRONG_SHARD,
                format!("shard {shard} is not in group {}", self.first),
            ))),
            (Command::Select(_), _) => Ok(Outcome::Done),
            (Command::Split(split), _) => self.split(*split),
            (Command::InstallShared(install), _) => self.install(install),
            (Command::RemovePrograms(removal), _) => self.remove_programs(removal),
            (Command::Checkpoint, _) if has_neighbours => {
                self.execute_in_all(command)?;
                let members = self.members.iter_mut();
                // The hash covers only written instances, and the entry has not ended yet.
                members.for_each(|member| member.shard.workers.write_instances());
                Ok(Outcome::Checkpoint(self.state_hash()))
            }
            (Command::Agreed(_) | Command::BeginIncarnation(_), _) => self.execute_in_all(command),
            (
                Command::Slice(Slice {
                    instructions,
                    work: Work::Backlog,
                }),
                Some(at),
            ) if has_neighbours => self.run_backlogs(at, *instructions, threads),
            (_, Some(at)) => {
                let outcome = self.execute(at, command)?;
                self.applied.instructions = self.deliver_from(at)?;
                Ok(outcome)
            }
        }
    }

    fn position(&self, shard: ShardId) -> Option<usize> {
        let at = shard.0.checked_sub(self.first.0)? as usize;
        (at < self.members.len()).then_some(at)
    }

    /// Applies a command to one shard, without delivering its parcels.
    fn execute(&mut self, at: usize, command: &Command) -> Result<Outcome, ShardError> {
        self.members[at].execute(self.stamp, command)
    }

    /// Applies a command to every shard before any parcel passes between them. Returns the first shard's outcome.
    fn execute_in_all(&mut self, command: &Command) -> Result<Outcome, ShardError> {
        let mut outcome = None;
        for at in 0..self.members.len() {
            outcome.get_or_insert(self.execute(at, command)?);
        }
        for at in 0..self.members.len() {
            self.deliver_from(at)?;
        }
        Ok(outcome.unwrap_or(Outcome::Done))
    }

    fn cut(&mut self, number: u64) -> Result<Outcome, ShardError> {
        #[cfg(debug_assertions)]
        if crate::shard::Mutant::CutCoversOneShard.is_seeded() && !self.members.is_empty() {
            return self.execute(0, &Command::Cut(number));
        }
        // Every acknowledgement between groups repeats the last cut, and must not cost a write in every shard.
        let last = self.each().map(Shard::last_cut);
        let (oldest, newest) = last.fold((u64::MAX, 0), |(a, z), it| (a.min(it), z.max(it)));
        if oldest < number || self.agreement().is_stopped() {
            self.execute_in_all(&Command::Cut(number))
        } else {
            Ok(Outcome::Cut(newest))
        }
    }

    /// Gives up the shards from `split.at` on. Their keys stay in the store, for the caller to hand over.
    fn split(&mut self, split: Split) -> Result<Outcome, ShardError> {
        let Some(at) = self.position(split.at).filter(|at| *at > 0) else {
            return Ok(Outcome::Done);
        };
        debug_assert!(
            (self.each()).all(|shard| shard.workers.routing.neighbours.parcels.is_empty()),
            "the previous command has delivered its parcels, which would now be lost"
        );
        let end = self.shards().end;
        for mut member in self.members.split_off(at) {
            // The new group's leader derives the actions from the state, which has no ended spans.
            if let Some(mut applied) = member.write()? {
                applied.actions.retain(|it| matches!(it, Action::Spans(_)));
                self.applied
                    .shards
                    .extend((!applied.actions.is_empty()).then_some(applied));
            }
        }
        // Shared programs are under the first shard's prefix, which the new group does not get.
        self.share_programs_with(split.at)?;
        for (first, end) in [(self.first, split.at.0), (split.at, end)] {
            let key = self.layout.prefix(first).key(&keys::GROUP_END);
            self.store.put(&key, keys::encode_record(&end));
        }
        for member in &mut self.members {
            // From the next command on, parcels for the upper shards wait in their channels for the leader.
            member.shard.workers.routing.neighbours.shards.end = split.at.0;
        }
        self.applied.splits.push(split);
        Ok(Outcome::Done)
    }

    /// Like [`ShardGroup::apply`], but stops before the backup cut `number`, and returns whether the entry contains it.
    pub fn apply_until_cut(&mut self, entry: &Entry, number: u64) -> Result<bool, ShardError> {
        let before = self.each().next().map(|it| it.before_cut(entry, number));
        let Some((before, is_cut)) = before else {
            return Ok(false);
        };
        self.apply(&before)?;
        Ok(is_cut)
    }

    /// Returns the group's shards.
    #[must_use]
    pub fn shards(&self) -> Range<u32> {
        self.first.0..self.first.0 + self.members.len() as u32
    }

    /// Iterates over the shards, ascending.
    pub fn each(&self) -> impl Iterator<Item = &Shard> {
        self.members.iter().map(|member| &member.shard)
    }

    /// Iterates over the shards, ascending, to change their local settings.
    pub fn each_mut(&mut self) -> impl Iterator<Item = &mut Shard> {
        self.members.iter_mut().map(|member| &mut member.shard)
    }

    /// Checks the invariants of every shard, and that the shards agree on the group. Call it between entries.
    ///
    /// # Errors
    ///
    /// Returns the first invariant that does not hold.
    pub fn validate(&self) -> Result<(), Violation> {
        for shard in self.each() {
            let id = shard.identity().shard;
            require!(
                shard.workers.routing.neighbours.shards == self.shards(),
                "shard {id} must know the range of its group"
            );
            let in_shard = |Violation(reason)| Violation(format!("shard {id}: {reason}"));
            shard.validate().map_err(in_shard)?;
        }
        Ok(())
    }

    /// Returns the state hash, which is equal on all replicas that applied the same entries.
    #[must_use]
    pub fn state_hash(&self) -> StateHash {
        if let [only] = &self.members[..] {
            return only.shard.state_hash();
        }
        let mut hasher = blake3::Hasher::new();
        for shard in self.each() {
            hasher.update(&shard.state_hash().0);
        }
        StateHash(*hasher.finalize().as_bytes())
    }

    /// Returns the result of the last comparison of the replicas' state hashes.
    #[must_use]
    pub fn agreement(&self) -> &Agreement {
        static NONE: Agreement = Agreement::NONE;
        self.each().next().map_or(&NONE, Shard::agreement)
    }

    /// Returns the incarnation that the state is in, or `None` without shards.
    #[must_use]
    pub fn incarnation(&self) -> Option<Incarnation> {
        self.each().next().map(|it| it.identity().incarnation)
    }

    /// See [`Shard::awaits_incarnation`].
    #[must_use]
    pub fn awaits_incarnation(&self) -> bool {
        self.each().any(Shard::awaits_incarnation)
    }

    /// Returns the latest time of the shards, in milliseconds.
    #[must_use]
    pub fn time_ms(&self) -> u64 {
        self.each().map(Shard::time_ms).max().unwrap_or(0)
    }

    /// Returns the whole store, so that the raft adapter can write its own keys and commit changes.
    pub fn store_mut(&mut self) -> &mut SharedStore {
        &mut self.store
    }
}

impl Member {
    /// Prepares the shard for `work` more commands or parcels of the entry with this stamp.
    fn enter(&mut self, stamp: EntryStamp, work: u64) -> Result<&mut Shard, ShardError> {
        if self.work.is_none() {
            self.shard.begin_entry(stamp)?;
        }
        *self.work.get_or_insert(0) += work;
        Ok(&mut self.shard)
    }

    fn execute(&mut self, stamp: EntryStamp, command: &Command) -> Result<Outcome, ShardError> {
        let work = match command {
            Command::Deliver(deliver) => deliver.parcels.len() as u64,
            _ => 1,
        };
        self.enter(stamp, work)?.apply_command(command)
    }

    /// Writes the entry's changes, if it made any.
    fn write(&mut self) -> Result<Option<ShardApplied>, ShardError> {
        let Some(work) = self.work.take() else {
            return Ok(None);
        };
        Ok(Some(ShardApplied {
            shard: self.shard.identity().shard,
            work,
            actions: self.shard.end_entry()?,
        }))
    }
}
