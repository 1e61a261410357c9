//! Tests of releases and rollouts.

use std::collections::BTreeMap;

use transport::MessageId;

use super::*;
use crate::system::releases::RELEASES_MAX;

/// Returns a cluster with three programs, each of which exports the workers `A` and `B`.
fn prepared(semantics: u32) -> (Bench, [ProgramId; 3]) {
    let mut bench = Bench::empty();
    bench.done(SystemCommand::Initialise(Initialise {
        cluster: ClusterId([1; 16]),
        name: "test".into(),
        shard_count: 1,
        members: vec![Member {
            semantics: SemanticsRange::default(),
            ..member(1)
        }],
        settings: SystemSettings::default(),
        semantics: Semantics::new(semantics),
    }));
    let programs = [1, 2, 3].map(|ms| {
        let text =
            format!("export const A = act(() => delay({ms})); export const B = act(() => noop());");
        let source = vm::Source::new("shop.js", text.as_str());
        let compiled = compiler::compile(&source, &vm::BuildLimits::default()).unwrap();
        let program = compiled.program.encode().into();
        bench.done(SystemCommand::InstallProgram { program });
        ProgramId(compiled.program.hash().0)
    });
    (bench, programs)
}

impl Bench {
    fn change(&self, kind: RolloutKind, names: &[&str], program: ProgramId) -> NewRollout {
        let origin = WorkerOrigin {
            project: Some("shop".to_owned()),
            environment: None,
            file: "shop.js".to_owned(),
        };
        let names = names.iter().map(|name| (*name).to_owned());
        NewRollout {
            rollout: Rollout {
                id: MessageId(u128::from(self.index).to_be_bytes()),
                namespace: Namespace::default(),
                node: NodeId(1),
                kind,
                names: names.clone().map(|name| (name, program)).collect(),
                removed: Vec::new(),
                moves: bytes::Bytes::new(),
            },
            checked_at: self.system.state().version,
            origins: names.map(|name| (name, Some(origin.clone()))).collect(),
            webhooks: Vec::new(),
            client: None,
        }
    }

    /// Returns the number of the resulting release, and the target of its rollback.
    fn roll_out(&mut self, kind: RolloutKind, names: &[&str], id: ProgramId) -> (u64, Option<u64>) {
        self.done(start(&self.change(kind, names, id)));
        let mut releases = self
            .system
            .state()
            .releases_of(&Namespace::default(), "shop");
        let (number, release) = releases.next().unwrap();
        (number, release.previous)
    }
}

fn start(change: &NewRollout) -> SystemCommand {
    SystemCommand::StartRollout(Box::new(change.clone()))
}

#[test]
fn a_rollback_never_leads_to_code_that_was_rolled_back() {
    use RolloutKind::{Deploy, ProjectRollback, WorkerRollback};
    let (mut bench, [one, two, three]) = prepared(7);
    let both = &["A", "B"];
    assert_eq!(bench.roll_out(Deploy, both, one), (1, None));
    assert_eq!(bench.roll_out(Deploy, both, two), (2, Some(1)));
    assert_eq!(bench.roll_out(Deploy, both, two), (2, Some(1)));
    assert_eq!(bench.roll_out(Deploy, both, three), (3, Some(2)));
    assert_eq!(bench.roll_out(ProjectRollback(2), both, two), (4, Some(1)));
    assert_eq!(bench.roll_out(Deploy, both, three), (5, Some(4)));
    assert_eq!(bench.roll_out(WorkerRollback, &["A"], two), (6, Some(4)));
    assert_eq!(bench.roll_out(WorkerRollback, &["B"], two), (7, Some(1)));
    assert_eq!(bench.roll_out(Deploy, &["B"], three), (8, Some(7)));
    assert_eq!(bench.roll_out(WorkerRollback, &["A"], one), (9, None));
    for program in [two, one].repeat(RELEASES_MAX as usize / 2) {
        bench.roll_out(Deploy, both, program);
    }
    let kept = bench.reopen().system.state().releases.len();
    assert_eq!(kept as u64, RELEASES_MAX);
}

#[test]
fn an_outdated_invalid_or_repeated_change_has_no_effect() {
    let (mut bench, [one, two, _]) = prepared(7);
    let first = bench.change(RolloutKind::Deploy, &["A"], one);
    let mut late = bench.change(RolloutKind::Deploy, &["B", "Unknown"], two);
    late.rollout.id = MessageId([9; 16]);
    late.webhooks.push(ProjectWebhooks {
        namespace: Namespace::default(),
        project: "shop".to_owned(),
        rules: BTreeMap::from([("paid".to_owned(), "{}".to_owned())]),
    });
    bench.done(start(&first));
    bench.roll_out(RolloutKind::Deploy, &["A"], two);
    let mut expected = bench.system.state().clone();
    assert_eq!(bench.rejected(start(&late)), "E-superseded");
    late.checked_at = expected.version;
    assert_eq!(bench.rejected(start(&late)), "E-unknown-worker");
    expected.version = bench.done(start(&first));
    expected.time_ms = bench.system.state().time_ms;
    assert_eq!(*bench.reopen().system.state(), expected);
}

#[test]
fn workers_from_before_the_upgrade_become_the_first_release() {
    let (mut bench, [one, two, _]) = prepared(6);
    let old = bench.change(RolloutKind::Deploy, &["A", "B"], one);
    assert_eq!(bench.rejected(start(&old)), "E-semantics");
    let namespace = Namespace::default();
    bench.done(SystemCommand::ActivateNames(ActivateNames {
        namespace: namespace.clone(),
        names: old.rollout.names,
        removed: Vec::new(),
    }));
    // `B` has no origin, and joins the project with the next deploy.
    let origins = old.origins[..1].to_vec();
    bench.done(SystemCommand::SetOrigins(namespace.clone(), origins));
    let to = Semantics::new(7);
    bench.done(SystemCommand::RaiseSemantics { to });
    assert_eq!(
        bench.roll_out(RolloutKind::Deploy, &["B"], two),
        (2, Some(1))
    );
    let first = bench.system.state().release(&namespace, "shop", 1).unwrap();
    assert_eq!(Vec::from_iter(first.content.programs()), [one, one]);
}

#[test]
fn a_restore_reopens_the_rollouts_that_finished_after_the_cut() {
    let (mut bench, programs) = prepared(7);
    let [_, cut, _] = programs.map(|program| {
        let change = bench.change(RolloutKind::Deploy, &["A"], program);
        bench.done(start(&change));
        bench.done(SystemCommand::FinishRollout(change.rollout.id))
    });
    let restored = Restored {
        cluster: ClusterId([2; 16]),
        name: "copy".to_owned(),
        member: member(2),
        groups: 1,
        is_paused: false,
        cut,
    };
    bench.system.restore(&restored).unwrap();
    let state = bench.system.state();
    let open = state.unfinished_rollouts().map(|(_, it)| it.names[0].1);
    assert_eq!(Vec::from_iter(open), [programs[2]]);
    assert_eq!(state.releases.len(), 3);
}
