//! Takes backups at random times during faults, then restores and checks each one.
//!
//! As in a real restore, a shard is rebuilt from a replica's earlier state plus its log up to the cut, the log position
//! that the backup captures. The backup file format is not covered.

use std::collections::BTreeSet;

use cluster::action::Action;
use cluster::cut::expected;
use cluster::store::memory::{FlushMode, MemoryStores};
use cluster::store::{Pair, StoreProvider};
use cluster::{Command, Entry, EntryStamp, Outcome, Shard, ShardIdentity};
use transport::{ClusterId, Incarnation, ShardId};

use crate::simulation::bus::{Packet, ReplyTo};
use crate::simulation::client::Verdict;
use crate::simulation::driver::{self, Driver};
use crate::simulation::group::group_id;
use crate::simulation::random::Random;
use crate::simulation::scripts::engine;
use crate::simulation::services::Services;
use crate::simulation::world::World;
use crate::simulation::{NODES, checks};

const BACKUPS_MAX: usize = 3;
const RESTORED: ClusterId = ClusterId([8; 16]);
const NEW_INCARNATION: Incarnation = Incarnation(2);
/// The maximum number of rounds for a restored cluster to become idle.
const ROUNDS: usize = 10_000;

pub(crate) struct Backup {
    number: u64,
    /// Each shard's applied log index and store contents when the backup started.
    views: Vec<(usize, Vec<Pair>)>,
    /// The tags of the transfers that were acknowledged before the backup started.
    done: BTreeSet<String>,
}

impl World {
    pub(crate) fn begin_backup(&mut self) {
        if self.backups.len() == BACKUPS_MAX {
            return;
        }
        let mut views = Vec::new();
        for group in &self.groups {
            let alive: Vec<usize> = (0..NODES)
                .filter(|node| group.replicas[*node].is_alive())
                .collect();
            let replica = &group.replicas[self.random.pick(&alive)];
            let Some(shard) = &replica.shard else { return };
            let content = shard.store().scan(&[1], None, usize::MAX).unwrap();
            views.push((replica.applied, content));
        }
        let finished = self.clients.iter().flat_map(|client| &client.finished);
        let done = finished.filter(|(_, verdict)| *verdict == Verdict::Done);
        self.backups.push(Backup {
            // Never reuse a number: an earlier backup's cut (its log position) may miss transfers in `done`.
            number: self.backups.len() as u64 + 1,
            views,
            done: done.map(|(transfer, _)| transfer.tag.clone()).collect(),
        });
        self.record("begin a backup");
        self.request_cuts();
    }

    /// Asks a random subset of shards to mark the latest backup's cut. The rest learn of it from shard-to-shard
    /// traffic.
    pub(crate) fn request_cuts(&mut self) {
        let Some(number) = self.backups.last().map(|backup| backup.number) else {
            return;
        };
        for shard in 0..self.groups.len() {
            if !self.is_cut(shard, number) && self.random.percent(50) {
                let packet = Packet::Request {
                    shard: shard as u32,
                    node: self.random.below(NODES as u64) as usize,
                    commands: vec![Command::Cut(number)],
                    reply_to: ReplyTo::None,
                };
                self.bus.send(&mut self.random, self.now_ms, &packet);
            }
        }
    }

    fn is_cut(&self, shard: usize, number: u64) -> bool {
        let group = &self.groups[shard];
        let leader = group.leader().map(|leader| &group.replicas[leader]);
        let core = leader.and_then(|leader| leader.shard.as_ref());
        core.is_some_and(|core| core.last_cut() >= number)
    }

    pub(crate) fn is_cut_everywhere(&self) -> bool {
        let number = self.backups.last().map_or(0, |backup| backup.number);
        (0..self.groups.len()).all(|shard| self.is_cut(shard, number))
    }
}

impl Backup {
    /// Restores the backup, runs the new cluster until it is idle, and checks it.
    pub(crate) fn check(&self, world: &World) {
        let shards = (0..world.groups.len()).map(|at| self.restored(world, at));
        let mut restored = Restored {
            shards: shards.collect(),
            now_ms: world.now_ms,
            random: Random::new(self.number),
        };
        restored.begin();
        restored.settle();
        let shards: Vec<&Shard> = restored.shards.iter().map(|(shard, _)| shard).collect();
        let seen = checks::consistent(world, &shards);
        for tag in &self.done {
            let taken = checks::count(&seen, tag);
            assert_eq!(taken, 1, "{tag} was acknowledged before the backup began");
        }
    }

    /// Rebuilds shard `at` as of the backup's cut, as part of a new cluster. Also returns its applied log index.
    fn restored(&self, world: &World, at: usize) -> (Shard, u64) {
        let group = &world.groups[at];
        let (held, content) = &self.views[at];
        let stores = MemoryStores::new(FlushMode::EveryUnits(1));
        let id = group_id(&group.identity);
        let mut store = stores.open(id).unwrap();
        let mut pairs = content.clone().into_iter().map(Ok);
        store.replace(*held as u64, &mut pairs).unwrap();
        let mut shard = Shard::open_with(group.identity, store, engine()).unwrap();
        let mut index = *held as u64;
        let is_cut = group.replicas[0].log[*held..].iter().any(|logged| {
            let entry = Entry::decode(&logged.entry).unwrap();
            index += 1;
            let is_cut = shard.apply_until_cut(index, &entry, self.number).unwrap();
            shard.store_mut().commit(index).unwrap();
            is_cut
        });
        assert!(is_cut, "every shard makes the cut");
        shard.adopt(RESTORED);
        index += 1;
        shard.store_mut().commit(index).unwrap();
        drop(shard);
        let identity = ShardIdentity {
            cluster: RESTORED,
            incarnation: NEW_INCARNATION,
            ..group.identity
        };
        let store = stores.open(id).unwrap();
        (Shard::open_with(identity, store, engine()).unwrap(), index)
    }
}

/// A single-node cluster on a reliable bus.
struct Restored {
    shards: Vec<(Shard, u64)>,
    now_ms: u64,
    random: Random,
}

impl Restored {
    fn begin(&mut self) {
        for at in 0..self.shards.len() {
            assert!(self.shards[at].0.awaits_incarnation());
            self.apply(at, vec![Command::BeginIncarnation(NEW_INCARNATION)]);
        }
    }

    fn apply(&mut self, at: usize, commands: Vec<Command>) -> Vec<Outcome> {
        let stamp = EntryStamp {
            time_ms: self.now_ms,
            entropy: self.random.bytes(),
        };
        let (shard, index) = &mut self.shards[at];
        *index += 1;
        let applied = shard.apply(*index, &Entry { stamp, commands }).unwrap();
        shard.store_mut().commit(*index).unwrap();
        applied.outcomes
    }

    fn settle(&mut self) {
        for _ in 0..ROUNDS {
            let (mut is_quiet, mut wake_ups) = (true, Vec::new());
            for at in 0..self.shards.len() {
                for action in self.shards[at].0.rebuild_actions().unwrap() {
                    match action {
                        action if driver::is_distant(&action, self.now_ms) => {}
                        Action::Timer { at_ms } if at_ms > self.now_ms => wake_ups.push(at_ms),
                        action => {
                            is_quiet = false;
                            self.perform(at, action);
                        }
                    }
                }
            }
            // Time advances only if no shard has other work, so that no request expires unanswered.
            match wake_ups.into_iter().min() {
                _ if !is_quiet => {}
                Some(at_ms) => self.now_ms = at_ms,
                None => return,
            }
        }
        panic!("the restored cluster never became idle");
    }

    fn perform(&mut self, at: usize, action: Action) {
        match action {
            Action::Handshake(other) => self.handshake(at, other),
            Action::Send(batch) => {
                let target = batch.target.0;
                let incarnations = (NEW_INCARNATION, batch.target_incarnation);
                let deliver = driver::deliver(at as u32, incarnations.0, batch);
                let outcomes = self.apply(target as usize, vec![deliver]);
                if let Some((next, _)) = expected(&outcomes) {
                    self.apply(at, vec![driver::acked(target, incarnations.1, next)]);
                }
            }
            other => {
                let mut pending_actions = Driver::default();
                pending_actions.take(vec![other]);
                let mut commands = pending_actions.due(self.now_ms);
                commands.extend(pending_actions.answers(&mut self.random, 0, &Services::default()));
                self.apply(at, commands);
            }
        }
    }

    fn handshake(&mut self, at: usize, other: ShardId) {
        let own = (ShardId(at as u32), NEW_INCARNATION);
        let store = self.shards[at].0.store();
        let Some(handshake) =
            cluster::shard::pending_handshake(store, own, (other, NEW_INCARNATION)).unwrap()
        else {
            return;
        };
        let outcomes = self.apply(other.0 as usize, vec![Command::Handshake(handshake)]);
        match outcomes.into_iter().next() {
            Some(Outcome::HandshakeAck(ack)) => {
                assert_eq!(ack.lost, 0, "nothing that was acknowledged is missing");
                self.apply(at, vec![Command::HandshakeAck(ack)]);
            }
            other => panic!("{other:?}"),
        }
    }
}
