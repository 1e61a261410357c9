//! Tests of fair scheduling, commands for all instances of a worker, and quotas.

use super::next_runs::emitted;
use super::scripts::{self, body, deploy, send_json, states};
use super::*;
use crate::codes;
use crate::engine::script::ScriptEngine;
use crate::entries::command::{
    Control, ControlChange, DeadLetterRequest, Deliver, PauseRequest, QuotaChange, Slice, Sweep,
    Work, WorkerAction,
};
use crate::entries::outcome::Controlled;
use crate::message::{Message, Parcel};
use crate::record::{Allowance, DisplayStatus, Quota};
use vm::Semantics;

const SCRIPT: &str = "
export const Loop = act(self => whileLoop(() => waitFor(() => true, m => send(self, m))), { key: m => m.key });
export const Tree = act(() => sequence(() => [spawn(Tree, {}), spawn(Tree, {})]));
export const Ping = act(() => whileLoop(() => waitFor(() => true, m => send(worker('Pong', 'a'), m))), { key: m => 'a' });
export const Pong = act(() => whileLoop(() => waitFor(() => true, m => send(worker('Ping', 'a'), m))), { key: m => 'a' });
export const Log = act(() => withState(() => [], seen => whileLoop(() => waitFor(() => true, m =>
  modifyState(seen, readState(m, m => all => [...all, m.n]))))), { key: m => m.key });
export const Slow = act(() => withState(() => 0, n => whileLoop(() => waitFor(() => true, () =>
  modifyState(n, n => { for (let i = 0; i < 10000; i++) {} return n + 1; })))), { key: m => m.key });
export const Charge = act((self, { outbox }) => sequence(() => [send(outbox, 'charged'), delay(1000000)]),
  { limit: { runs: 1 } });
export const Booking = act((self, { outbox }) => saga(() => sequence(() => [
  compensate(noop(), sequence(() => [delay(10), send(outbox, 'undone')])), delay(1000000)])));
export const Payer = act(() => call(worker('Bank'), {}, () => noop()));
export const Parent = act((self, { complete }) => sequence(() => [
  spawn(Log, {}, () => noop(), { watch: true }),
  waitFor(m => m.type === 'exit', m => complete(readState(m, m => m.status))),
]));
";

/// An instruction budget that covers about ten jobs per command.
const SHARE: u64 = 2_000;

fn bench() -> Bench {
    let mut bench = scripts::bench(&[("test.js", SCRIPT)]);
    bench.apply(vec![
        Command::SetSemantics(vm::semantics::LATEST),
        Command::Share(SHARE),
    ]);
    bench
}

fn slice(bench: &mut Bench, work: Work) -> Outcome {
    let instructions = SHARE;
    bench.one(Command::Slice(Slice { instructions, work }))
}

/// Runs at most `slices` background commands, and returns whether no runnable job is left.
fn drain(bench: &mut Bench, slices: usize) -> bool {
    let is_busy = |bench: &Bench| {
        bench
            .shard
            .rebuild_actions()
            .unwrap()
            .contains(&Action::Continue)
    };
    for _ in 0..slices {
        if is_busy(bench) {
            slice(bench, Work::Backlog);
        }
    }
    !is_busy(bench)
}

fn controlled(outcome: Outcome) -> Controlled {
    match outcome {
        Outcome::Controlled(controlled) => controlled,
        other => panic!("{other:?}"),
    }
}

fn control(
    bench: &mut Bench,
    name: &str,
    operation: MessageId,
    change: ControlChange,
) -> Controlled {
    let names = vec![address(name)];
    controlled(bench.one(Command::Control(Control {
        names,
        operation,
        change,
    })))
}

/// Applies an action to all of a worker's instances, as a gateway would. Returns the `Sweep` and the number changed.
fn act(bench: &mut Bench, name: &str, action: WorkerAction) -> (Sweep, u64) {
    let stamp = bench.gateway().stamp;
    let operation = stamp.id;
    let mut sweep = Sweep {
        name: address(name),
        stamp,
        action,
        after: None,
    };
    control(bench, name, operation, action.change());
    let mut instances = 0;
    loop {
        let page = controlled(slice(bench, Work::Sweep(Box::new(sweep.clone()))));
        (instances, sweep.after) = (instances + page.instances, page.next);
        if sweep.after.is_none() {
            control(bench, name, operation, ControlChange::Close(page.time));
            return (sweep, instances);
        }
    }
}

fn try_send(bench: &mut Bench, to: &str, json: &str) -> Outcome {
    let (gateway, to, body) = (bench.gateway(), address(to), body(json));
    bench.one(Command::Send(SendRequest {
        gateway,
        to,
        from: None,
        body,
    }))
}

fn try_start(bench: &mut Bench, to: &str) -> Outcome {
    bench.start_with(to, None)
}

/// Builds another shard's first delivery, for `Log/a`.
fn delivery(bench: &mut Bench, source: u32, n: u32) -> Command {
    let parcel = Parcel::Message(Message {
        stamp: bench.gateway().stamp,
        from: Some(address("Other/x")),
        to: address("Log/a"),
        program: None,
        hops: 1,
        body: body(&format!(r#"{{"n":{n}}}"#)),
        intent: vm::Intent::Send,
    });
    Command::Deliver(Deliver {
        source: ShardId(source),
        source_incarnation: Incarnation(1),
        target_incarnation: Incarnation(1),
        first: 1,
        parcels: vec![parcel.encode().unwrap()],
    })
}

fn steps(bench: &Bench, of: &str) -> u64 {
    bench.view(of).unwrap().step
}

fn set_quota(bench: &mut Bench, quota: Quota) {
    bench.one(Command::Quota(QuotaChange::Set(
        Namespace::default(),
        quota,
    )));
}

#[test]
fn a_neighbour_runs_at_once_beside_every_kind_of_runaway() {
    let mut bench = bench();
    for runaway in ["Loop", "Tree", "Ping"] {
        send_json(&mut bench, runaway, r#"{"key":"a"}"#);
    }
    for n in 0..20 {
        assert!(!drain(&mut bench, 3));
        let receipt = send_json(&mut bench, "Log", &format!(r#"{{"key":"a","n":{n}}}"#));
        assert!(matches!(receipt.progress, Progress::Applied { .. }));
        assert!(bench.shard.spent() < 500, "it ran no job of a runaway");
    }
}

#[test]
fn lanes_take_turns_however_long_they_are() {
    let mut bench = bench();
    receipt(try_start(&mut bench, "Tree"));
    drain(&mut bench, 50);
    send_json(&mut bench, "Loop", r#"{"key":"a"}"#);
    for _ in 0..5 {
        let before = steps(&bench, "Loop/a");
        drain(&mut bench, 1);
        assert!(steps(&bench, "Loop/a") >= before + 3);
    }
}

#[test]
fn long_turns_of_one_entry_are_spread_over_slices() {
    let mut bench = bench();
    let mut send = |to: &str| {
        let (gateway, to, body) = (bench.gateway(), address(to), body("{}"));
        Command::Send(SendRequest {
            gateway,
            to,
            from: None,
            body,
        })
    };
    let commands = (0..5).map(|_| send("Slow/a")).collect();
    bench.apply(commands);
    assert_eq!(states(&bench, "Slow/a"), ["1"]);
    assert!(drain(&mut bench, 10));
    assert_eq!(states(&bench, "Slow/a"), ["5"]);
}

#[test]
fn a_job_shortly_after_a_long_turn_runs_in_the_background() {
    let mut bench = bench();
    send_json(&mut bench, "Slow/a", "{}");
    assert!(drain(&mut bench, 10));
    assert!(query::backlogs(bench.shard.store()).unwrap().is_empty());
    send_json(&mut bench, "Slow/a", "{}");
    assert_eq!(states(&bench, "Slow/a"), ["1"]);
    assert!(drain(&mut bench, 10));
    assert_eq!(states(&bench, "Slow/a"), ["2"]);
    bench.advance(2_000);
    assert!(drain(&mut bench, 10));
    send_json(&mut bench, "Slow/a", "{}");
    assert_eq!(states(&bench, "Slow/a"), ["3"]);
}

#[test]
fn batches_from_several_shards_share_one_budget() {
    let mut bench = bench();
    let batches = (1..=6)
        .map(|source| delivery(&mut bench, source, source))
        .collect();
    bench.apply(batches);
    assert_eq!(states(&bench, "Log/a"), ["[1]"]);
    assert!(drain(&mut bench, 5));
    assert_eq!(states(&bench, "Log/a"), ["[1,2,3,4,5,6]"]);
}

#[test]
fn a_backlog_slows_only_the_clients_of_its_worker() {
    let mut bench = bench();
    let mut limits = bench.shard.limits().clone();
    limits.queue_soft = 20;
    bench.one(Command::Configure(Box::new(limits)));
    receipt(try_start(&mut bench, "Tree"));
    drain(&mut bench, 10);
    assert_eq!(rejection(try_start(&mut bench, "Tree")).code, codes::BUSY);
    send_json(&mut bench, "Log/a", r#"{"n":1}"#);
}

#[test]
fn a_loop_does_not_survive_the_kill_or_cancel_of_its_instance() {
    for command in [Command::Kill, Command::Cancel] {
        let mut bench = bench();
        send_json(&mut bench, "Loop", r#"{"key":"a"}"#);
        let (gateway, target) = (bench.gateway(), address("Loop/a"));
        receipt(bench.one(command(KillRequest { gateway, target })));
        assert!(drain(&mut bench, 5));
        assert_eq!(bench.status("Loop/a"), "killed");
        assert_eq!(bench.dead(), [codes::KILLED]);
    }
}

#[test]
fn before_version_4_a_loop_revives_its_instance() {
    let mut bench = scripts::bench(&[("test.js", SCRIPT)]);
    let mut limits = bench.shard.limits().clone();
    limits.command_instructions = SHARE;
    bench.apply(vec![
        Command::SetSemantics(Semantics::new(3)),
        Command::Configure(Box::new(limits)),
    ]);
    send_json(&mut bench, "Loop", r#"{"key":"a"}"#);
    receipt(bench.kill("Loop/a"));
    assert_eq!(bench.status("Loop/a"), "running");
}

#[test]
fn stopping_all_instances_ends_every_kind_of_runaway() {
    for action in [WorkerAction::Kill, WorkerAction::Cancel { within_ms: None }] {
        for (name, running) in [("Loop", 5), ("Tree", 0), ("Ping", 1)] {
            let mut bench = bench();
            for key in 0..5 {
                send_json(&mut bench, name, &format!(r#"{{"key":"{key}"}}"#));
            }
            assert!(!drain(&mut bench, 10));
            assert_eq!(act(&mut bench, name, action).1, running, "{name}");
            bench.reopen(Arc::new(ScriptEngine));
            assert!(drain(&mut bench, 100), "{name} survives {action:?}");
            let counts = query::instance_counts(bench.shard.store(), None, None)
                .unwrap()
                .unwrap();
            assert!(
                counts
                    .iter()
                    .all(|(of, it)| of.name() != name || it.running() == 0)
            );
        }
    }
}

#[test]
fn stopping_all_instances_gives_no_waiting_run_its_slot() {
    for action in [WorkerAction::Kill, WorkerAction::Cancel { within_ms: None }] {
        let mut bench = bench();
        let keys = (0..6).map(|key| format!("Charge/{key}"));
        for key in keys.clone() {
            receipt(try_start(&mut bench, &key));
        }
        assert_eq!(act(&mut bench, "Charge", action).1, 6);
        assert!(drain(&mut bench, 20));
        assert_eq!(
            keys.map(|key| emitted(&bench, &key).len()).sum::<usize>(),
            1
        );
    }
}

#[test]
fn no_queued_request_is_sent_while_all_instances_are_being_killed() {
    let mut bench = bench();
    for key in 10..50 {
        receipt(try_start(&mut bench, &format!("Payer/{key}")));
    }
    let (name, stamp) = (address("Payer"), bench.gateway().stamp);
    let sweep = Sweep {
        name,
        stamp,
        action: WorkerAction::Kill,
        after: None,
    };
    let page = controlled(slice(&mut bench, Work::Sweep(Box::new(sweep))));
    assert!(page.instances > 0 && page.next.is_some());
    assert!(
        !bench
            .last
            .actions
            .iter()
            .any(|action| matches!(action, Action::Dispatch(_)))
    );
    assert!(
        drain(&mut bench, 0),
        "the withdrawals wait for the end of the sweep"
    );
    act(&mut bench, "Payer", WorkerAction::Kill);
    assert!(drain(&mut bench, 20));
    assert!(
        query::requests_waiting(bench.shard.store())
            .unwrap()
            .iter()
            .all(|(_, open)| *open == 0)
    );
}

#[test]
fn cancelling_all_instances_of_a_paused_worker_undoes_their_sagas() {
    let mut bench = bench();
    let keys = ["Booking/a", "Booking/b", "Booking/c"];
    for key in keys {
        receipt(try_start(&mut bench, key));
    }
    act(&mut bench, "Booking", WorkerAction::Pause);
    act(
        &mut bench,
        "Booking",
        WorkerAction::Cancel { within_ms: None },
    );
    bench.advance(10);
    assert!(drain(&mut bench, 5));
    for key in keys {
        assert_eq!(
            (bench.status(key), emitted(&bench, key).len()),
            ("killed", 1)
        );
    }
}

#[test]
fn a_message_in_flight_is_a_dead_letter_but_new_work_and_retries_run() {
    let mut bench = bench();
    send_json(&mut bench, "Log/a", r#"{"n":1}"#);
    let in_flight = delivery(&mut bench, 1, 2);
    let (sweep, _) = act(&mut bench, "Log", WorkerAction::Kill);
    // This gateway's clock lags, so its message is stamped earlier than the end of the kill.
    send_json(&mut bench, "Log/a", r#"{"n":3}"#);
    bench.one(in_flight);
    assert_eq!(bench.dead(), [codes::KILLED]);
    let late_repeat = controlled(slice(&mut bench, Work::Sweep(Box::new(sweep))));
    assert_eq!(late_repeat.instances, 1);
    assert_eq!(bench.status("Log/a"), "running");
    let number = query::dead_letters(bench.shard.store(), 0, 1).unwrap()[0].0;
    let gateway = bench.gateway();
    receipt(bench.one(Command::RetryDeadLetter(DeadLetterRequest {
        gateway,
        number,
    })));
    assert_eq!(states(&bench, "Log/a"), ["[3,2]"]);
}

#[test]
fn counts_are_exact_if_every_first_outcome_is_lost() {
    for ending in [WorkerAction::Kill, WorkerAction::Cancel { within_ms: None }] {
        let mut bench = bench();
        for key in 0..53 {
            send_json(&mut bench, &format!("Log/{key}"), "{}");
        }
        for action in [WorkerAction::Pause, WorkerAction::Resume, ending] {
            let stamp = bench.gateway().stamp;
            let mut sweep = Sweep {
                name: address("Log"),
                stamp,
                action,
                after: None,
            };
            let mut instances = 0;
            loop {
                slice(&mut bench, Work::Sweep(Box::new(sweep.clone())));
                bench.reopen(Arc::new(crate::engine::script::ScriptEngine));
                let page = controlled(slice(&mut bench, Work::Sweep(Box::new(sweep.clone()))));
                instances += page.instances;
                sweep.after = page.next;
                if sweep.after.is_none() {
                    break;
                }
            }
            assert_eq!(instances, 53, "{action:?}");
        }
    }
}

#[test]
fn a_repeated_control_counts_the_jobs_that_the_first_has_released() {
    for action in [WorkerAction::Resume, WorkerAction::Kill] {
        let mut bench = bench();
        act(&mut bench, "Log", WorkerAction::Pause);
        send_json(&mut bench, "Log/a", "{}");
        let operation = bench.gateway().stamp.id;
        for _ in 0..2 {
            assert_eq!(
                control(&mut bench, "Log", operation, action.change()).queued,
                1
            );
            assert!(drain(&mut bench, 5));
        }
    }
}

#[test]
fn the_fence_of_a_gateway_that_failed_expires() {
    let mut bench = bench();
    let operation = bench.gateway().stamp.id;
    control(&mut bench, "Log", operation, WorkerAction::Kill.change());
    assert_eq!(
        rejection(try_send(&mut bench, "Log/a", "{}")).code,
        codes::BUSY
    );
    bench.advance(61_000);
    send_json(&mut bench, "Log/a", r#"{"n":1}"#);
    assert_eq!(states(&bench, "Log/a"), ["[1]"]);
}

#[test]
fn a_watching_parent_learns_that_its_queued_child_was_killed() {
    let mut bench = bench();
    act(&mut bench, "Log", WorkerAction::Pause);
    receipt(try_start(&mut bench, "Parent/p"));
    act(&mut bench, "Log", WorkerAction::Kill);
    assert!(drain(&mut bench, 5));
    assert_eq!(
        bench.view("Parent/p").unwrap().result,
        Some(body(r#""killed""#))
    );
}

#[test]
fn a_paused_worker_keeps_its_work_in_order_across_a_restart() {
    let mut bench = bench();
    send_json(&mut bench, "Log/a", r#"{"n":0}"#);
    assert_eq!(act(&mut bench, "Log", WorkerAction::Pause).1, 1);
    assert_eq!(
        bench.view("Log/a").unwrap().display_status(),
        DisplayStatus::Paused
    );
    for (n, to) in [(1, "Log"), (2, "Log/a"), (3, "Log"), (4, "Log/new")] {
        let receipt = send_json(&mut bench, to, &format!(r#"{{"key":"a","n":{n}}}"#));
        assert!(receipt.instance.is_some() && receipt.progress == Progress::Queued);
    }
    assert_eq!(
        rejection(try_start(&mut bench, "Log/b")).code,
        codes::WORKER_PAUSED
    );
    let (gateway, target) = (bench.gateway(), address("Log/a"));
    let resume_one = Command::Pause(PauseRequest {
        gateway,
        target,
        paused: false,
    });
    assert_eq!(rejection(bench.one(resume_one)).code, codes::WORKER_PAUSED);
    bench.reopen(Arc::new(ScriptEngine));
    assert!(drain(&mut bench, 0), "a paused lane needs no slices");
    assert_eq!(bench.status("Log/new"), "none");
    act(&mut bench, "Log", WorkerAction::Resume);
    assert!(drain(&mut bench, 5));
    assert_eq!(states(&bench, "Log/a"), ["[0,1,2,3]"]);
    assert_eq!(states(&bench, "Log/new"), ["[4]"]);
}

/// Migrates a worker that spawns without end to a program that spawns nothing, while its starts are queued.
fn migrated_tree() -> Bench {
    let mut bench = bench();
    receipt(try_start(&mut bench, "Tree"));
    deploy(
        &mut bench,
        "test.js",
        "export const Tree = act(() => noop());",
    );
    assert!(
        !drain(&mut bench, 10),
        "a deploy alone changes no queued start"
    );
    let to = query::active_program(bench.shard.store(), &Namespace::default(), "Tree");
    let operation = bench.gateway().stamp.id;
    let open = control(
        &mut bench,
        "Tree",
        operation,
        ControlChange::Redirect(to.unwrap().unwrap()),
    );
    control(
        &mut bench,
        "Tree",
        operation,
        ControlChange::Close(open.time),
    );
    bench
}

#[test]
fn queued_starts_take_the_program_of_a_migration() {
    assert!(drain(&mut migrated_tree(), 100));
}

#[test]
fn queued_starts_stay_migrated_after_another_deploy_or_an_undeploy() {
    let mut bench = migrated_tree();
    deploy(
        &mut bench,
        "test.js",
        "export const Tree = act(() => sequence([noop()]));",
    );
    assert!(drain(&mut bench, 100));

    let mut bench = migrated_tree();
    bench.one(Command::Activate(crate::command::Activate {
        namespace: Namespace::default(),
        version: 99,
        names: Vec::new(),
        removed: vec!["Tree".into()],
    }));
    assert!(drain(&mut bench, 100));
}

#[test]
fn the_quota_of_instances_counts_all_shards_and_refuses_only_new_runs() {
    let mut bench = bench();
    set_quota(
        &mut bench,
        Quota {
            instances: Some(3),
            ..Quota::default()
        },
    );
    let allowance = Allowance {
        other_instances: 1,
        ..Allowance::default()
    };
    bench.one(Command::Quota(QuotaChange::Allow(
        Namespace::default(),
        allowance,
    )));
    send_json(&mut bench, "Log/a", r#"{"n":1}"#);
    receipt(try_start(&mut bench, "Parent/p"));
    assert_eq!(
        bench.view("Parent/p").unwrap().result,
        Some(body(r#""failed""#))
    );
    assert_eq!(bench.dead(), [codes::QUOTA]);
    send_json(&mut bench, "Log/b", r#"{"n":1}"#);
    assert_eq!(
        rejection(try_send(&mut bench, "Log/c", "{}")).code,
        codes::QUOTA
    );
    assert_eq!(rejection(try_start(&mut bench, "Log/c")).code, codes::QUOTA);
    send_json(&mut bench, "Log/a", r#"{"n":2}"#);
    receipt(bench.kill("Log/b"));
    receipt(try_start(&mut bench, "Log/c"));
}

#[test]
fn the_quota_of_turns_delays_work_to_the_next_second() {
    let mut bench = bench();
    set_quota(
        &mut bench,
        Quota {
            turns_per_second: Some(30),
            ..Quota::default()
        },
    );
    send_json(&mut bench, "Loop", r#"{"key":"a"}"#);
    for second in 1..=3 {
        assert!(drain(&mut bench, 10));
        assert_eq!(steps(&bench, "Loop/a"), 30 * second);
        let timer = Action::Timer {
            at_ms: bench.now_ms + 1000,
        };
        assert!(bench.shard.rebuild_actions().unwrap().contains(&timer));
        let rejected = rejection(try_send(&mut bench, "Log/a", "{}"));
        assert_eq!(
            (rejected.code.as_str(), rejected.retry_after_ms),
            (codes::QUOTA, Some(1000))
        );
        bench.advance(1000);
        assert!(bench.last.actions.contains(&Action::Continue));
    }
}

#[test]
fn the_quota_of_bytes_holds_a_runaway_and_a_kill_still_drains_it() {
    let mut bench = bench();
    set_quota(
        &mut bench,
        Quota {
            stored_bytes: Some(50_000),
            ..Quota::default()
        },
    );
    receipt(try_start(&mut bench, "Tree"));
    assert!(drain(&mut bench, 100));
    assert_eq!(
        rejection(try_send(&mut bench, "Log/a", "{}")).code,
        codes::QUOTA
    );
    let (mut stored, mut cursor) = (0, None);
    loop {
        let page = query::stored_bytes(bench.shard.store(), &Namespace::default(), cursor.as_ref());
        let (bytes, next) = page.unwrap();
        (stored, cursor) = (stored + bytes, next);
        if cursor.is_none() {
            break;
        }
    }
    assert!((25_000..100_000).contains(&stored), "{stored}");
    act(&mut bench, "Tree", WorkerAction::Kill);
    assert!(drain(&mut bench, 100));
    assert!(query::backlogs(bench.shard.store()).unwrap().is_empty());
    set_quota(&mut bench, Quota::default());
    send_json(&mut bench, "Log/a", r#"{"n":1}"#);
}
