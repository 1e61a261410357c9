//! Tests of the time-based lifecycle of instances: schedules, idle timeouts and retention.

mod deletion;
mod erasure;
mod idle;
mod missed;
mod new_keys;
mod retention;

use vm::schedule::{Missed, Overlap, Schedule};

use super::calls::Pair;
use super::*;
use crate::entries::command::{ScheduleAction, ScheduleRequest};
use crate::record::{TurnInput, TurnOutcome};

const HOUR_MS: u64 = 3_600_000;

fn hourly(missed: Missed) -> ModelProgram {
    ModelProgram {
        workers: vec![ModelWorker {
            name: "Report".into(),
            schedule: Some(Schedule::parse("0 * * * *", missed).unwrap()),
            ..ModelWorker::default()
        }],
    }
}

/// Returns the keys of all runs of the scheduled worker.
fn runs(bench: &Bench) -> Vec<String> {
    let name = address("Report");
    let space = Namespace::default();
    let page = query::instances(bench.shard.store(), &space, Some(&name), None, 100).unwrap();
    let key = |view: query::InstanceView| view.address.key().unwrap().to_owned();
    page.into_iter().map(key).collect()
}

#[test]
fn each_time_of_a_schedule_starts_one_run_whose_key_is_the_time() {
    let mut bench = Bench::empty();
    bench.deploy(&hourly(Missed::Skip));
    assert_eq!(bench.timer(), Some(HOUR_MS));
    bench.advance(HOUR_MS - 1001);
    assert_eq!(runs(&bench), Vec::<String>::new());
    bench.advance(1);
    bench.advance(0);
    assert_eq!(runs(&bench), ["1970-01-01T01:00:00Z"]);
    assert_eq!(bench.timer(), Some(2 * HOUR_MS));
    bench.advance(HOUR_MS + 5);
    assert_eq!(runs(&bench).len(), 2);
}

#[test]
fn an_upgrade_moves_a_schedule_to_the_newer_time_zone_rules() {
    // 2027-01-15T00:00:00Z, when Vancouver is no longer at UTC-8.
    const DAY_MS: u64 = 1_799_971_200_000;
    let mut program = hourly(Missed::Skip);
    program.workers[0].schedule =
        Schedule::parse("TZ=America/Vancouver 0 9 * * *", Missed::Skip).ok();
    let mut bench = Bench::empty();
    (bench.now_ms, bench.shard.workers.routing.records.semantics) = (DAY_MS, vm::Semantics::new(5));
    bench.deploy(&program);
    assert_eq!(bench.timer(), Some(DAY_MS + 17 * HOUR_MS));
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    bench.advance(16 * HOUR_MS);
    bench.advance(HOUR_MS);
    assert_eq!(runs(&bench), ["2027-01-15T16:00:00Z"]);
    assert_eq!(bench.timer(), Some(DAY_MS + 40 * HOUR_MS));
}

#[test]
fn a_time_that_newer_rules_move_into_the_past_gets_its_run() {
    const DAY_MS: u64 = 1_799_971_200_000;
    let mut program = hourly(Missed::Skip);
    program.workers[0].schedule =
        Schedule::parse("TZ=America/Vancouver 0 9 * * *", Missed::Skip).ok();
    let mut bench = Bench::empty();
    bench.now_ms = DAY_MS + 16 * HOUR_MS + HOUR_MS / 2;
    bench.shard.workers.routing.records.semantics = vm::Semantics::new(5);
    bench.deploy(&program);
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    bench.advance(HOUR_MS);
    assert_eq!(runs(&bench), ["2027-01-15T16:00:00Z"]);
    assert_eq!(bench.timer(), Some(DAY_MS + 40 * HOUR_MS));
}

#[test]
fn a_time_is_skipped_while_an_earlier_run_is_active() {
    let mut program = hourly(Missed::Skip);
    let schedule = program.workers[0].schedule.as_mut().unwrap();
    schedule.overlap = Overlap::Skip;
    let mut bench = Bench::empty();
    bench.deploy(&program);
    bench.advance(HOUR_MS);
    let first = "Report/1970-01-01T01:00:00Z";
    assert_eq!(bench.status(first), "running");
    bench.advance(HOUR_MS);
    let skipped = Action::Skipped {
        run: address("Report/1970-01-01T02:00:00Z"),
        active: address(first),
    };
    assert!(bench.last.actions.contains(&skipped));
    let active = query::scheduled_run(bench.shard.store(), &address("Report"));
    assert_eq!(active.unwrap(), Some(address(first)));
    bench.deploy(&program);
    bench.advance(HOUR_MS);
    assert_eq!(runs(&bench).len(), 1, "even after a deploy");
    receipt(bench.kill(first));
    bench.advance(HOUR_MS);
    let fourth = "Report/1970-01-01T04:00:00Z";
    assert_eq!(bench.status(fourth), "running");
    receipt(bench.send(fourth, &[Do::Complete]));
    // A run for this time was started manually, so the schedule does not wait for it.
    receipt(bench.start("Report/1970-01-01T05:00:00Z", &[]));
    bench.advance(HOUR_MS);
    bench.advance(HOUR_MS);
    assert_eq!(bench.status("Report/1970-01-01T06:00:00Z"), "running");
    assert_eq!(runs(&bench).len(), 4);
}

#[test]
fn a_schedule_waits_for_runs_in_other_shards() {
    const REPORT: &str = "export const Report = act(() => waitFor(m => m.end), { schedule: '0 * * * *', overlap: 'skip' })";
    for again in [false, true] {
        let mut pair = Pair::new(&[("test.js", REPORT)]);
        let mut started = Vec::new();
        for hour in 1..=9 {
            let time = format!("1970-01-01T{hour:02}:00:00Z");
            let run = format!("Report/{time}");
            for bench in &mut pair.0 {
                bench.now_ms = hour * HOUR_MS;
                bench.advance(0);
            }
            pair.settle(again);
            let shard = crate::address::shard_of(&address(&run), 2).0 as usize;
            let active = pair.0[shard].status(&run) == "running";
            assert_eq!(active, hour % 2 == 1, "{run}");
            if active {
                started.push((shard, run));
            } else if let Some((shard, run)) = started.last() {
                receipt(pair.0[*shard].kill(run));
                pair.settle(again);
            }
        }
        let shards = started.iter().map(|(shard, _)| shard);
        assert_eq!(shards.collect::<std::collections::BTreeSet<_>>().len(), 2);
    }
}

#[test]
fn a_schedule_does_not_wait_for_a_run_after_a_recovery() {
    let mut program = hourly(Missed::Skip);
    let schedule = program.workers[0].schedule.as_mut().unwrap();
    schedule.overlap = Overlap::Skip;
    let mut bench = Bench::empty();
    bench.deploy(&program);
    bench.advance(HOUR_MS);
    bench.one(Command::BeginIncarnation(Incarnation(2)));
    bench.advance(HOUR_MS);
    assert_eq!(runs(&bench).len(), 2);
}

fn control_schedule(bench: &mut Bench, action: ScheduleAction) -> Outcome {
    let (gateway, name) = (bench.gateway(), address("Report"));
    bench.one(Command::Schedule(ScheduleRequest {
        gateway,
        name,
        action,
    }))
}

#[test]
fn a_paused_schedule_starts_no_runs_until_resumed() {
    let mut bench = Bench::empty();
    rejection(control_schedule(&mut bench, ScheduleAction::Pause));
    bench.deploy(&hourly(Missed::All));
    receipt(control_schedule(&mut bench, ScheduleAction::Pause));
    bench.deploy(&hourly(Missed::All));
    bench.advance(3 * HOUR_MS);
    assert_eq!(runs(&bench), Vec::<String>::new(), "even after a deploy");
    receipt(control_schedule(&mut bench, ScheduleAction::Resume));
    bench.advance(HOUR_MS);
    assert_eq!(runs(&bench), ["1970-01-01T04:00:00Z"]);
}

#[test]
fn a_time_that_has_a_run_gets_no_other() {
    let mut bench = Bench::empty();
    bench.deploy(&hourly(Missed::Skip));
    bench.advance(2 * HOUR_MS);
    let times = || ScheduleAction::Run(vec![HOUR_MS, 2 * HOUR_MS]);
    receipt(control_schedule(&mut bench, times()));
    let (first, second) = ("Report/1970-01-01T01:00:00Z", "Report/1970-01-01T02:00:00Z");
    assert_eq!([first, second].map(|run| bench.status(run)), ["running"; 2]);
    let run = |bench: &Bench, of| bench.view(of).unwrap().run;
    let before = [first, second].map(|of| run(&bench, of));
    receipt(bench.send(first, &[Do::Complete]));
    receipt(control_schedule(&mut bench, times()));
    assert_eq!(bench.status(first), "completed");
    assert_eq!([first, second].map(|of| run(&bench, of)), before);
}

#[test]
fn missed_times_are_skipped_or_caught_up() {
    for (missed, expected) in [(Missed::Skip, 0), (Missed::One, 1), (Missed::All, 250)] {
        let mut bench = Bench::empty();
        bench.deploy(&hourly(missed));
        bench.advance(250 * HOUR_MS + HOUR_MS / 4);
        bench.advance(0);
        // The runs never end, so each missed time waits for ten seconds.
        (0..250).for_each(|_| bench.advance(10_000));
        let name = address("Report");
        let mut count = 0;
        let mut after = None;
        loop {
            let space = Namespace::default();
            let store = bench.shard.store();
            let page = query::instances(store, &space, Some(&name), after.as_ref(), 100).unwrap();
            count += page.len();
            match page.last() {
                Some(last) => after = Some(last.address.clone()),
                None => break,
            }
        }
        assert_eq!(count, expected, "{missed:?}");
        assert_eq!(bench.timer(), Some(251 * HOUR_MS), "{missed:?}");
    }
}

#[test]
fn a_deploy_changes_a_schedule_and_an_undeploy_ends_it() {
    let mut bench = Bench::empty();
    bench.deploy(&hourly(Missed::Skip));
    bench.deploy(&hourly(Missed::All));
    bench.advance(HOUR_MS);
    assert_eq!(runs(&bench).len(), 1);
    let removed = Activate {
        namespace: Namespace::default(),
        version: bench.index + 1,
        names: Vec::new(),
        removed: vec!["Report".into()],
    };
    bench.one(Command::Activate(removed));
    bench.advance(5 * HOUR_MS);
    assert_eq!(runs(&bench).len(), 1);
}

#[test]
fn a_schedule_is_part_of_the_state() {
    let mut bench = Bench::empty();
    bench.deploy(&hourly(Missed::Skip));
    let Bench { shard, .. } = bench;
    let store = shard.into_store();
    let shard = Shard::open_with(identity(1), store, Arc::new(ModelEngine)).unwrap();
    assert_eq!(
        shard.rebuild_actions().unwrap(),
        [Action::Timer { at_ms: HOUR_MS }]
    );
}

fn session() -> ModelProgram {
    ModelProgram {
        workers: vec![ModelWorker {
            name: "Session".into(),
            daemon: true,
            keyed: true,
            restarts: 3,
            idle_ms: Some(1000),
            ..ModelWorker::default()
        }],
    }
}

#[test]
fn an_instance_that_receives_nothing_ends() {
    let mut bench = Bench::empty();
    bench.deploy(&session());
    bench.send("Session/a", &[Do::Add(1)]);
    bench.advance(600);
    bench.send("Session/a", &[Do::Add(1)]);
    bench.advance(999);
    assert_eq!(bench.status("Session/a"), "running");
    bench.advance(1);
    assert_eq!(bench.status("Session/a"), "completed");
    let history = query::history(bench.shard.store(), &address("Session/a"), 0, 10).unwrap();
    let (_, last) = history.last().unwrap();
    assert_eq!(last.input, TurnInput::Idle);
    assert_eq!(last.outcome, TurnOutcome::Completed);
    // The next message starts a new run with its own id and idle timer.
    let first = bench.view("Session/a").unwrap().run;
    bench.send("Session/a", &[Do::Add(5)]);
    assert_ne!(bench.view("Session/a").unwrap().run, first);
    assert_eq!(bench.count("Session/a"), 5);
    bench.advance(1000);
    assert_eq!(bench.status("Session/a"), "completed");
}

#[test]
fn an_instance_with_mailbox_messages_is_not_idle() {
    let mut bench = Bench::empty();
    bench.deploy(&session());
    bench.send("Session/a", &[Do::Delay(5000, vec![])]);
    bench.send("Session/a", &[Do::Add(1)]);
    bench.advance(4000);
    assert_eq!(bench.status("Session/a"), "running");
    bench.advance(1000);
    assert_eq!(bench.count("Session/a"), 1);
    bench.advance(2000);
    assert_eq!(bench.status("Session/a"), "completed");
    assert_eq!(bench.dead(), Vec::<String>::new());
}

#[test]
fn the_history_of_a_run_expires_even_if_the_instance_runs_again() {
    let mut bench = Bench::new();
    let kept_ms = crate::limits::ShardLimits::default().ended_ms;
    bench.send("Counter/a", &[Do::Add(1), Do::Complete]);
    bench.advance(10);
    bench.send("Counter/a", &[Do::Add(1)]);
    let steps = |bench: &Bench| {
        let history = query::history(bench.shard.store(), &address("Counter/a"), 0, 10);
        let steps = history.unwrap().into_iter().map(|(step, _)| step);
        steps.collect::<Vec<u64>>()
    };
    assert_eq!(steps(&bench), [1, 2, 3, 4]);
    bench.advance(kept_ms - 11);
    assert_eq!(steps(&bench), [1, 2, 3, 4]);
    bench.advance(1);
    assert_eq!(steps(&bench), [3, 4]);
    assert_eq!(bench.count("Counter/a"), 1);
}
