//! Shards that share a group: delivery within a command, shared budgets, parallel entries, and splits.

use transport::ShardId;

use super::*;
use crate::entries::command::{Deliver, Split, Work};
use crate::placement::Layout;
use crate::shard::group::parallel::{Executor, Task, run_in_order};
use crate::shard::group::{GroupApplied, ShardGroup};
use crate::store::{KeyPrefix, SharedStore, StateRead, StateStore};

const SHARDS: u32 = 4;
const LAYOUT: Layout = Layout {
    shard_count: SHARDS,
    groups: Some(1),
};

struct GroupBench {
    group: ShardGroup,
    sequence: u64,
}

fn open(first: u32, store: SharedStore) -> ShardGroup {
    let engine: Arc<dyn crate::engine::Engine> = Arc::new(ModelEngine);
    let identity = ShardIdentity {
        shard: ShardId(first),
        ..identity(SHARDS)
    };
    ShardGroup::open(identity, LAYOUT, store, &engine).unwrap()
}

const STAMP: EntryStamp = EntryStamp {
    time_ms: 1000,
    entropy: [3; 16],
};

fn apply(group: &mut ShardGroup, commands: Vec<Command>) -> GroupApplied {
    apply_with(group, commands, &run_in_order)
}

fn apply_with(
    group: &mut ShardGroup,
    commands: Vec<Command>,
    executor: Executor<'_>,
) -> GroupApplied {
    let entry = Entry {
        stamp: STAMP,
        commands,
    };
    let applied = group.apply_with(&entry, executor).unwrap();
    group.validate().unwrap();
    let store = group.store_mut();
    store.commit(store.committed() + 1).unwrap();
    applied
}

fn counter_in(shard: u32) -> Address {
    let mut all = (0..).map(|key| address(&format!("Counter/{key}")));
    all.find(|it| crate::shard_of(it, SHARDS).0 == shard)
        .unwrap()
}

/// Returns a message that adds 1 to the counter of each shard in turn.
fn tour(shards: &[u32]) -> Vec<Do> {
    let mut list = vec![Do::Add(1)];
    if let [_, next, ..] = shards {
        let key = counter_in(*next).key().map(str::to_owned);
        list.push(Do::Send("Counter".into(), key, tour(&shards[1..])));
    }
    list
}

fn actions(applied: &GroupApplied) -> impl Iterator<Item = &Action> {
    applied.shards.iter().flat_map(|shard| &shard.actions)
}

/// Converts the parcels that an entry left to the leader into commands for their shards.
fn deliveries(applied: &GroupApplied) -> Vec<Command> {
    let mut commands = Vec::new();
    for shard in &applied.shards {
        for action in &shard.actions {
            if let Action::Send(batch) = action {
                commands.push(Command::Select(batch.target));
                commands.push(Command::Deliver(Deliver {
                    source: shard.shard,
                    source_incarnation: Incarnation(1),
                    target_incarnation: batch.target_incarnation,
                    first: batch.first,
                    parcels: batch.parcels.clone(),
                }));
            }
        }
    }
    commands
}

impl GroupBench {
    fn new(share: u64) -> GroupBench {
        let store = MemoryStores::new(FlushMode::EveryUnits(1)).open(GroupId(1));
        let mut group = open(0, SharedStore::new(store.unwrap()));
        let bytes = program().encode();
        let id = ProgramId(*blake3::hash(&bytes).as_bytes());
        for shard in (0..SHARDS).map(ShardId) {
            let commands = vec![
                Command::Select(shard),
                Command::SetSemantics(vm::semantics::LATEST),
                Command::Share(share),
                Command::Install(Install {
                    program: bytes.clone(),
                }),
                Command::Activate(Activate {
                    namespace: Namespace::default(),
                    version: 1,
                    names: vec![("Counter".to_owned(), id)],
                    removed: Vec::new(),
                }),
            ];
            assert!(
                apply(&mut group, commands)
                    .outcomes
                    .iter()
                    .all(|it| *it == Outcome::Done)
            );
        }
        GroupBench { group, sequence: 0 }
    }

    fn commands(&mut self, shards: &[u32]) -> Vec<Command> {
        self.sequence += 1;
        let send = Command::Send(SendRequest {
            gateway: gateway(self.sequence, 1000),
            to: counter_in(shards[0]),
            from: None,
            body: Do::body(&tour(shards)),
        });
        vec![Command::Select(ShardId(shards[0])), send]
    }

    /// Returns the commands of a parallel entry with one message for each tour.
    fn parallel(&mut self, tours: &[&[u32]]) -> Vec<Command> {
        let sends = tours.iter().flat_map(|shards| self.commands(shards));
        [Command::Parallel(2)].into_iter().chain(sends).collect()
    }

    fn send(&mut self, shards: &[u32]) -> GroupApplied {
        let commands = self.commands(shards);
        apply(&mut self.group, commands)
    }

    fn counts(&mut self) -> [i64; SHARDS as usize] {
        std::array::from_fn(|shard| {
            let store = self
                .group
                .store_mut()
                .at(KeyPrefix::of(ShardId(shard as u32)));
            let view = query::instance(&store, &counter_in(shard as u32)).unwrap();
            view.map_or(0, |it| ModelRun::read(&it.snapshot.unwrap()).unwrap().count)
        })
    }

    fn content(&mut self) -> Vec<crate::store::Pair> {
        self.group.store_mut().scan(&[], None, usize::MAX).unwrap()
    }
}

#[test]
fn parcels_within_a_group_arrive_in_the_same_entry_and_are_numbered() {
    let mut bench = GroupBench::new(100_000);
    let applied = bench.send(&[0, 3, 1, 0, 3]);
    assert_eq!(bench.counts(), [2, 1, 0, 2]);
    assert!(deliveries(&applied).is_empty());
    assert_eq!(applied.crossings, 3);
    let changed: Vec<u32> = applied.shards.iter().map(|it| it.shard.0).collect();
    assert_eq!(changed, [0, 1, 3]);
    let shards: Vec<&Shard> = bench.group.each().collect();
    assert_eq!(query::sent(shards[0].store(), ShardId(3)).unwrap(), 2);
    assert_eq!(query::received(shards[3].store(), ShardId(0)).unwrap(), 2);
    assert!(
        shards[0]
            .rebuild_actions()
            .unwrap()
            .iter()
            .all(|it| !matches!(it, Action::Send(_)))
    );
}

#[test]
fn shards_share_a_budget_and_slices_finish_the_rest() {
    let mut bench = GroupBench::new(500);
    let shards: Vec<u32> = (0..SHARDS).cycle().take(24).collect();
    let mut applied = bench.send(&shards);
    assert!(bench.counts().iter().sum::<i64>() < 6);
    let mut slices = 0;
    while actions(&applied).any(|it| *it == Action::Continue) {
        let slice = Command::Slice(crate::command::Slice {
            instructions: 1_000,
            work: Work::Backlog,
        });
        applied = apply(&mut bench.group, vec![slice]);
        slices += 1;
    }
    assert_eq!(bench.counts(), [6; 4]);
    assert!((2..24).contains(&slices), "{slices}");
}

#[test]
fn a_slice_that_reaches_only_some_backlogs_asks_for_another() {
    let mut bench = GroupBench::new(1);
    bench.send(&[0, 1]);
    bench.send(&[2, 3]);
    assert_eq!(bench.counts(), [1, 0, 1, 0]);
    for (counts, has_more) in [([1, 1, 1, 0], true), ([1; 4], false)] {
        let slice = Command::Slice(crate::command::Slice {
            instructions: 1,
            work: Work::Backlog,
        });
        let applied = apply(&mut bench.group, vec![slice]);
        assert_eq!(bench.counts(), counts);
        assert_eq!(
            actions(&applied).any(|it| *it == Action::Continue),
            has_more
        );
    }
}

#[test]
fn results_do_not_depend_on_batching_or_restarts() {
    let (mut apart, mut together) = (GroupBench::new(700), GroupBench::new(700));
    let mut all = Vec::new();
    for shards in [&[0, 1, 2, 3, 0, 1][..], &[3, 2], &[1, 0, 1, 0, 1], &[2, 3]] {
        apart.send(shards);
        apart.group = open(0, apart.group.store_mut().clone());
        all.extend(together.commands(shards));
    }
    apply(&mut together.group, all);
    assert_eq!(apart.group.state_hash(), together.group.state_hash());
    assert_eq!(apart.content(), together.content());
}

#[test]
fn a_parallel_entry_does_not_depend_on_the_order_of_its_tasks() {
    let backwards = |tasks: Vec<Task<'_>>| run_in_order(tasks.into_iter().rev().collect());
    for share in [1, 700, 100_000] {
        let [first, second] = [&run_in_order as Executor<'_>, &backwards].map(|executor| {
            let mut bench = GroupBench::new(share);
            let commands = bench.parallel(&[&[0, 1, 2, 3, 0, 1], &[3, 2], &[1, 0, 1], &[3, 0]]);
            let mut applied = apply_with(&mut bench.group, commands, executor);
            let outcomes = applied.outcomes.clone();
            while actions(&applied).any(|it| *it == Action::Continue) {
                let commands = vec![Command::Parallel(3), Command::slice(Work::Backlog)];
                applied = apply_with(&mut bench.group, commands, executor);
            }
            assert_eq!(bench.counts(), [4, 4, 2, 3]);
            (outcomes, bench.group.state_hash(), bench.content())
        });
        assert_eq!(first, second);
    }
}

#[test]
fn shards_that_do_not_communicate_get_the_same_results_in_parallel() {
    let [serial, parallel] = [1, 0].map(|skipped| {
        let mut bench = GroupBench::new(100_000);
        let commands = bench.parallel(&[&[2, 2], &[0], &[2], &[3, 3, 3], &[0]]);
        let applied = apply(&mut bench.group, commands[skipped..].to_vec());
        assert_eq!(bench.counts(), [2, 0, 3, 3]);
        (applied.outcomes[1 - skipped..].to_vec(), bench.content())
    });
    assert_eq!(serial, parallel);
}

#[test]
fn each_thread_of_a_parallel_slice_has_the_whole_budget() {
    let mut bench = GroupBench::new(1);
    for shards in [[0, 1], [2, 3], [0, 2]] {
        bench.send(&shards);
    }
    let total = |bench: &mut GroupBench| bench.counts().iter().sum::<i64>();
    let before = total(&mut bench);
    let slice = Command::Slice(crate::command::Slice {
        instructions: 1,
        work: Work::Backlog,
    });
    let applied = apply(&mut bench.group, vec![Command::Parallel(2), slice]);
    assert_eq!(total(&mut bench), before + 2);
    assert!(actions(&applied).any(|it| *it == Action::Continue));
}

#[test]
fn cuts_and_splits_divide_a_parallel_entry() {
    let (mut restored, mut bench) = (GroupBench::new(100_000), GroupBench::new(100_000));
    let mut commands = bench.parallel(&[&[0, 3], &[1]]);
    commands.push(Command::Cut(7));
    commands.extend(bench.commands(&[3, 0]));
    commands.push(Command::Split(Split::at(ShardId(2))));
    commands.extend([bench.commands(&[3]), bench.commands(&[1])].concat());
    let entry = Entry {
        stamp: STAMP,
        commands,
    };
    assert!(restored.group.apply_until_cut(&entry, 7).unwrap());
    assert_eq!(restored.counts(), [1, 1, 0, 1]);
    let applied = apply(&mut bench.group, entry.commands);
    assert_eq!(bench.counts(), [2, 2, 0, 2]);
    assert_eq!(applied.outcomes[5], Outcome::Cut(7));
    assert_eq!(
        rejection(applied.outcomes[10].clone()).code,
        crate::codes::WRONG_SHARD
    );
}

#[test]
fn channels_continue_across_a_split() {
    let mut bench = GroupBench::new(100_000);
    bench.send(&[0, 3]);
    // The upper half has changes in the entry that splits, and the parent rejects what follows.
    let mut commands = bench.commands(&[2]);
    commands.push(Command::Split(Split::at(ShardId(2))));
    commands.extend(bench.commands(&[3]));
    let applied = apply(&mut bench.group, commands);
    assert_eq!(applied.splits, [Split::at(ShardId(2))]);
    for outcome in &applied.outcomes[3..] {
        assert_eq!(rejection(outcome.clone()).code, crate::codes::WRONG_SHARD);
    }
    assert_eq!(bench.counts(), [1, 0, 1, 1]);
    let again = vec![Command::Split(Split::at(ShardId(2)))];
    assert!(apply(&mut bench.group, again).splits.is_empty());

    let store = bench.group.store_mut().clone();
    let mut child = open(2, store.clone());
    assert_eq!((open(0, store).shards(), child.shards()), (0..2, 2..4));
    let sent = deliveries(&bench.send(&[0, 3, 2]));
    assert_eq!(bench.counts(), [2, 0, 1, 1]);
    for _ in 0..2 {
        let applied = apply(&mut child, sent.clone());
        assert_eq!(applied.outcomes[1], Outcome::ChannelExpects(3));
        assert_eq!(bench.counts(), [2, 0, 2, 2]);
    }
}

#[test]
fn a_parcel_does_not_overtake_those_in_its_channel() {
    let mut bench = GroupBench::new(100_000);
    let store = bench.group.store_mut().clone();
    let engine: Arc<dyn crate::engine::Engine> = Arc::new(ModelEngine);
    // As after a restore that merges groups: a parcel to another group is now one to a neighbour.
    let narrow = ShardGroup::open_until(1, identity(SHARDS), LAYOUT, store.clone(), &engine);
    bench.group = narrow.unwrap();
    let first = deliveries(&bench.send(&[0, 1]));
    bench.group = open(0, store);
    let second = deliveries(&bench.send(&[0, 1]));
    assert_eq!(bench.counts(), [2, 0, 0, 0]);
    apply(&mut bench.group, [first, second].concat());
    assert!(deliveries(&bench.send(&[0, 1])).is_empty());
    assert_eq!(bench.counts(), [3, 3, 0, 0]);
}

#[test]
fn all_shards_cut_and_checkpoint_together() {
    let mut bench = GroupBench::new(100_000);
    let cut = || vec![Command::Select(ShardId(2)), Command::Cut(7)];
    assert_eq!(apply(&mut bench.group, cut()).outcomes[1], Outcome::Cut(7));
    assert!(bench.group.each().all(|shard| shard.last_cut() == 7));
    assert!(apply(&mut bench.group, cut()).shards.is_empty());
    let before = apply(&mut bench.group, vec![Command::Checkpoint]).outcomes;
    bench.send(&[3]);
    let after = apply(&mut bench.group, vec![Command::Checkpoint]).outcomes;
    assert_ne!(before, after);
    assert_eq!(after, [Outcome::Checkpoint(bench.group.state_hash())]);
}
