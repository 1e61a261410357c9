//! Tests of the system group's commands, rejections and persistence.

mod releases;

use super::*;
use crate::entries::entry::EntryStamp;
use crate::placement::{Move, MoveReason, Placement, PlacementReason};
use crate::store::memory::{FlushMode, MemoryStores};
use crate::store::{GroupId, StoreProvider};
use transport::{ClusterId, Namespace, NodeId, ShardId};
use vm::Semantics;

struct Bench {
    stores: MemoryStores,
    system: System,
    index: u64,
}

fn range(oldest: u32, latest: u32) -> SemanticsRange {
    SemanticsRange {
        oldest: Semantics::new(oldest),
        latest: Semantics::new(latest),
    }
}

fn member(id: u64) -> Member {
    Member {
        id: NodeId(id),
        name: format!("n{id}"),
        http: String::new(),
        state: MemberState::Active,
        semantics: range(1, 1),
    }
}

impl Bench {
    fn empty() -> Bench {
        let stores = MemoryStores::new(FlushMode::EveryUnits(1));
        let system = System::open(stores.open(GroupId(0)).unwrap()).unwrap();
        Bench {
            stores,
            system,
            index: 0,
        }
    }

    fn new() -> Bench {
        let mut bench = Bench::empty();
        bench.done(SystemCommand::Initialise(Initialise {
            cluster: ClusterId([1; 16]),
            name: "test".into(),
            shard_count: 4,
            members: vec![member(1), member(2), member(3)],
            settings: SystemSettings::default(),
            semantics: Semantics::new(1),
        }));
        bench
    }

    fn apply(&mut self, command: SystemCommand) -> SystemOutcome {
        self.index += 1;
        let entry = SystemEntry {
            stamp: EntryStamp {
                time_ms: 1000 + self.index,
                entropy: [0; 16],
            },
            commands: vec![command],
        };
        assert_eq!(
            SystemEntry::decode(&entry.encode().unwrap()).unwrap(),
            entry
        );
        let outcomes = self.system.apply(&entry).unwrap();
        self.system.store_mut().commit(self.index).unwrap();
        self.system.state().validate().unwrap();
        outcomes[0].clone()
    }

    fn done(&mut self, command: SystemCommand) -> u64 {
        match self.apply(command) {
            SystemOutcome::Done { version } => version,
            SystemOutcome::Rejected(rejection) => panic!("{rejection:?}"),
        }
    }

    fn rejected(&mut self, command: SystemCommand) -> String {
        let before = self.system.state().clone();
        match self.apply(command) {
            SystemOutcome::Rejected(rejection) => {
                assert_eq!(self.system.state().version, before.version);
                assert_eq!(self.system.state().groups, before.groups);
                rejection.code
            }
            SystemOutcome::Done { .. } => panic!("it was not rejected"),
        }
    }

    /// Reopens the store, and checks that the state is unchanged.
    fn reopen(self) -> Bench {
        let (state, hash) = (self.system.state().clone(), self.system.state_hash());
        drop(self.system);
        let system = System::open(self.stores.open(GroupId(0)).unwrap()).unwrap();
        assert_eq!(*system.state(), state);
        assert_eq!(system.state_hash(), hash);
        Bench { system, ..self }
    }
}

#[test]
fn a_cluster_is_made_once_with_all_its_shards() {
    let mut bench = Bench::empty();
    assert_eq!(
        bench.rejected(SystemCommand::Join(member(1))),
        "E-cluster-missing"
    );
    let mut bench = Bench::new();
    let state = bench.system.state();
    assert_eq!(state.groups.len(), 4);
    assert!(state.groups.values().all(|shard| shard.replicas.len() == 3));
    let again = SystemCommand::Initialise(Initialise {
        cluster: ClusterId([2; 16]),
        name: "other".into(),
        shard_count: 4,
        members: vec![member(1)],
        settings: SystemSettings::default(),
        semantics: Semantics::new(1),
    });
    assert_eq!(bench.rejected(again), "E-cluster-exists");
    bench.reopen();
}

#[test]
fn members_join_drain_and_leave() {
    let mut bench = Bench::new();
    bench.done(SystemCommand::Join(member(4)));
    bench.done(SystemCommand::SetMemberState {
        node: NodeId(4),
        state: MemberState::Draining,
    });
    let mut bench = bench.reopen();
    let draining = bench.system.state().members[&NodeId(4)].state;
    assert_eq!(draining, MemberState::Draining);
    bench.done(SystemCommand::Remove { node: NodeId(4) });
    let in_use = bench.rejected(SystemCommand::Remove { node: NodeId(1) });
    assert_eq!(in_use, "E-member-in-use");
    let unknown = bench.rejected(SystemCommand::Remove { node: NodeId(9) });
    assert_eq!(unknown, "E-member-unknown");
    bench.reopen();
}

#[test]
fn moves_change_the_map_when_they_are_done() {
    let mut bench = Bench::new();
    bench.done(SystemCommand::Join(member(4)));
    let shard = ShardId(0);
    bench.done(SystemCommand::ShardCreated { shard });
    let assign = SystemCommand::Assign {
        shard,
        replicas: vec![NodeId(1)],
    };
    assert_eq!(bench.rejected(assign), "E-shard-created");
    let add = Move::AddReplica {
        shard,
        node: NodeId(4),
    };
    bench.done(SystemCommand::BeginMove {
        step: add,
        reason: MoveReason::Unbalanced,
    });
    let other = Move::TransferLeadership {
        shard,
        to: NodeId(2),
    };
    let rejected = bench.rejected(SystemCommand::BeginMove {
        step: other,
        reason: MoveReason::Unbalanced,
    });
    assert_eq!(rejected, "E-move-under-way");
    let mut bench = bench.reopen();
    let added = SystemCommand::EndMove {
        step: add,
        done: true,
    };
    bench.done(added.clone());
    assert_eq!(bench.system.state().groups[&shard].replicas.len(), 4);
    let first = bench.system.state().groups[&shard].preferred_leader;
    let remove = Move::RemoveReplica { shard, node: first };
    bench.done(SystemCommand::BeginMove {
        step: remove,
        reason: MoveReason::Unbalanced,
    });
    // A late duplicate of the previous move's `EndMove` changes nothing.
    assert_eq!(bench.rejected(added), "E-move-unknown");
    let under_way = &bench.system.state().groups[&shard];
    assert_eq!(under_way.step, Some(remove));
    assert!(under_way.replicas.contains(&first));
    let removed = SystemCommand::EndMove {
        step: remove,
        done: true,
    };
    bench.done(removed.clone());
    let after = &bench.system.state().groups[&shard];
    assert!(after.replicas.contains(&after.preferred_leader));
    assert!(!after.replicas.contains(&first));
    let twice = bench.rejected(removed);
    assert_eq!(twice, "E-move-unknown");
}

#[test]
fn a_move_that_failed_changes_nothing() {
    let mut bench = Bench::new();
    let shard = ShardId(1);
    let before = bench.system.state().groups[&shard].replicas.clone();
    let remove = Move::RemoveReplica {
        shard,
        node: before[0],
    };
    bench.done(SystemCommand::BeginMove {
        step: remove,
        reason: MoveReason::Unbalanced,
    });
    bench.done(SystemCommand::EndMove {
        step: remove,
        done: false,
    });
    assert_eq!(bench.system.state().groups[&shard].replicas, before);
    let impossible = Move::AddReplica {
        shard,
        node: before[0],
    };
    let rejected = bench.rejected(SystemCommand::BeginMove {
        step: impossible,
        reason: MoveReason::Unbalanced,
    });
    assert_eq!(rejected, "E-move-impossible");
}

#[test]
fn a_node_that_is_given_a_shard_again_has_another_replica() {
    let shard = ShardId(1);
    let node = NodeId(3);
    let move_of = |bench: &mut Bench, step: Move, done: bool| {
        let reason = MoveReason::Unbalanced;
        for _ in 0..2 {
            // Repeating a move in progress does not start another.
            bench.done(SystemCommand::BeginMove { step, reason });
        }
        bench.done(SystemCommand::EndMove { step, done });
    };
    let number = |bench: &Bench| bench.system.state().replica_number(shard, node);
    let (away, back) = (
        Move::RemoveReplica { shard, node },
        Move::AddReplica { shard, node },
    );
    let mut bench = Bench::new();
    move_of(&mut bench, away, true);
    move_of(&mut bench, back, true);
    assert_eq!(number(&bench), 0, "not every member understands numbers");
    for id in 1..=3 {
        let semantics = range(1, 2);
        let member = Member {
            semantics,
            ..member(id)
        };
        bench.done(SystemCommand::Join(member));
    }
    bench.done(SystemCommand::RaiseSemantics {
        to: Semantics::new(2),
    });
    assert_eq!(number(&bench), 0, "a replica keeps its number");
    move_of(&mut bench, away, true);
    move_of(&mut bench, back, false);
    move_of(&mut bench, back, true);
    let mut bench = bench.reopen();
    assert_eq!(number(&bench), 2);
    for held in [5, 3] {
        let number = held;
        bench.done(SystemCommand::RecordReplica {
            shard,
            node,
            number,
        });
    }
    assert_eq!(number(&bench), 5, "the number never decreases");
    assert_eq!(bench.system.state().replica_number(ShardId(2), node), 0);
    move_of(&mut bench, away, true);
    for shard in [0, 2, 3].map(ShardId) {
        move_of(&mut bench, Move::RemoveReplica { shard, node }, true);
    }
    bench.done(SystemCommand::Remove { node });
    assert_eq!(number(&bench.reopen()), 0, "its id is not used again");
}

#[test]
fn names_are_given_to_programs_that_export_them() {
    let mut bench = Bench::new();
    let source = vm::Source::new("hello.js", "export const Hello = act(() => noop());");
    let compiled = compiler::compile(&source, &vm::BuildLimits::default()).unwrap();
    let program = bytes::Bytes::from(compiled.program.encode());
    let id = ProgramId(compiled.program.hash().0);
    let name = |name: &str, id: ProgramId| {
        SystemCommand::ActivateNames(ActivateNames {
            namespace: Namespace::default(),
            names: vec![(name.to_owned(), id)],
            removed: Vec::new(),
        })
    };
    assert_eq!(bench.rejected(name("Hello", id)), "E-unknown-program");
    let install = SystemCommand::InstallProgram {
        program: program.clone(),
    };
    bench.done(install.clone());
    bench.done(install);
    assert_eq!(bench.rejected(name("Other", id)), "E-unknown-worker");
    let version = bench.done(name("Hello", id));
    let mut bench = bench.reopen();
    let key = (Namespace::default(), "Hello".to_owned());
    assert_eq!(bench.system.state().names[&key].version, version);
    assert_eq!(bench.system.program(id).unwrap(), Some(program));
    bench.done(SystemCommand::ActivateNames(ActivateNames {
        namespace: Namespace::default(),
        names: Vec::new(),
        removed: vec!["Hello".to_owned()],
    }));
    assert!(bench.reopen().system.state().names.is_empty());
}

#[test]
fn an_invalid_program_is_rejected() {
    let mut bench = Bench::new();
    let install = SystemCommand::InstallProgram {
        program: bytes::Bytes::from_static(b"nonsense"),
    };
    assert_eq!(bench.rejected(install), "E-bad-program");
}

#[test]
fn settings_are_checked() {
    let mut bench = Bench::new();
    let settings = |replicas: u32| {
        SystemCommand::Configure(SystemSettings {
            replicas,
            ..SystemSettings::default()
        })
    };
    assert_eq!(bench.rejected(settings(0)), "E-setting");
    bench.done(settings(5));
    assert_eq!(bench.reopen().system.state().settings.replicas, 5);
}

#[test]
fn placements_are_set_atomically_and_end_with_their_node() {
    let mut bench = Bench::new();
    bench.done(SystemCommand::Join(member(4)));
    let shard = ShardId(2);
    let placement = |leader: u64, replicas: &[u64]| Placement {
        leader: Some(NodeId(leader)),
        replicas: replicas.iter().map(|node| NodeId(*node)).collect(),
        reason: PlacementReason::Rebalance,
    };
    let mut rejected = |placement: Placement| {
        let fine = (
            ShardId(1),
            Some(Placement {
                leader: None,
                ..placement.clone()
            }),
        );
        bench.rejected(SystemCommand::SetPlacements(vec![
            fine,
            (shard, Some(placement)),
        ]))
    };
    assert_eq!(rejected(placement(4, &[])), "E-move-impossible");
    assert_eq!(rejected(placement(9, &[1, 9])), "E-member-unknown");
    assert!(bench.system.state().groups[&ShardId(1)].placement.is_none());
    let with_fourth = placement(4, &[1, 2, 4]);
    bench.done(SystemCommand::SetPlacements(vec![(
        shard,
        Some(with_fourth.clone()),
    )]));
    let mut bench = bench.reopen();
    assert_eq!(
        bench.system.state().groups[&shard].placement,
        Some(with_fourth)
    );
    bench.done(SystemCommand::Remove { node: NodeId(4) });
    assert_eq!(bench.system.state().groups[&shard].placement, None);
    bench.reopen();
}

#[test]
fn a_requested_leader_ends_with_its_replica() {
    let mut bench = Bench::new();
    let shard = ShardId(0);
    let node = bench.system.state().groups[&shard].replicas[1];
    let placement = Placement {
        leader: Some(node),
        replicas: Vec::new(),
        reason: PlacementReason::Transfer,
    };
    bench.done(SystemCommand::SetPlacements(vec![(shard, Some(placement))]));
    let step = Move::RemoveReplica { shard, node };
    let reason = MoveReason::NodeLeaving;
    bench.done(SystemCommand::BeginMove { step, reason });
    assert_eq!(bench.system.state().groups[&shard].reason, Some(reason));
    bench.done(SystemCommand::EndMove { step, done: true });
    let after = &bench.system.state().groups[&shard];
    assert_eq!((after.reason, after.placement.clone()), (None, None));
}

#[test]
fn the_semantics_version_rises_once_all_members_support_it() {
    let mut bench = Bench::new();
    let raise = |to| SystemCommand::RaiseSemantics { to };
    let rejected = |outcome: SystemOutcome| match outcome {
        SystemOutcome::Rejected(rejection) => (rejection.code, rejection.message),
        done => panic!("{done:?}"),
    };
    let upgraded = |id: u64| {
        let mut member = member(id);
        member.semantics = range(1, 2);
        SystemCommand::Join(member)
    };
    bench.done(upgraded(1));
    bench.done(upgraded(2));
    let (code, message) = rejected(bench.apply(raise(Semantics::new(2))));
    assert_eq!(code, "E-semantics");
    assert!(
        message.contains("n3 supports 1") && !message.contains("n1"),
        "{message}"
    );
    bench.done(upgraded(3));
    bench.done(raise(Semantics::new(2)));
    bench.done(raise(Semantics::new(2)));
    assert_eq!(bench.system.state().semantics, Semantics::new(2));
    assert_eq!(
        rejected(bench.apply(raise(Semantics::new(1)))).0,
        "E-semantics"
    );
    let (code, message) = rejected(bench.apply(SystemCommand::Join(member(4))));
    assert_eq!(code, "E-semantics");
    assert!(message.contains("n4"), "{message}");
    bench.done(upgraded(4));
}

#[test]
fn validation_detects_a_damaged_shard_map() {
    let violation = |damage: fn(&mut SystemState)| {
        let mut state = Bench::new().system.state().clone();
        damage(&mut state);
        state.validate().unwrap_err().0
    };
    fn first(state: &mut SystemState) -> &mut ShardAssignment {
        state.groups.get_mut(&ShardId(0)).unwrap()
    }
    assert!(violation(|state| drop(state.groups.pop_first())).contains("founding group"));
    assert!(violation(|state| first(state).replicas.reverse()).contains("ascending"));
    assert!(violation(|state| first(state).replicas.clear()).contains("preferred leader"));
}

#[test]
fn the_pause_of_a_restored_cluster_is_stored_and_ends_once() {
    let restore = |bench: &mut Bench, is_paused| {
        let member = Member {
            semantics: SemanticsRange::default(),
            ..member(9)
        };
        let restored = Restored {
            cluster: ClusterId([2; 16]),
            name: "restored".into(),
            member,
            groups: 1,
            is_paused,
            cut: 0,
        };
        bench.system.restore(&restored).unwrap();
        bench.done(SystemCommand::Configure(SystemSettings::default()));
    };
    let mut bench = Bench::new();
    bench.done(SystemCommand::EndPause { grace_ms: 50 });
    restore(&mut bench, false);
    assert_eq!(bench.system.state().pause, None);
    restore(&mut bench, true);
    restore(&mut bench, false);
    let mut bench = bench.reopen();
    assert!(bench.system.state().is_paused());

    bench.done(SystemCommand::EndPause { grace_ms: 50 });
    let timers_from_ms = bench.system.state().time_ms + 50;
    bench.done(SystemCommand::EndPause { grace_ms: 900 });
    let ended = bench.reopen().system.state().pause;
    assert_eq!(ended, Some(Pause::Ended { timers_from_ms }));
}
