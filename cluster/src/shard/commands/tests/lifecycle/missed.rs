//! Tests of how missed schedule times are reported, and of the order in which they are caught up.

use super::super::next_runs::emitted;
use super::*;
use crate::record::{MissReason, MissedTimes};

/// Returns the first and last hour, count and reason of each range of missed times.
fn missed(bench: &Bench) -> Vec<(u64, u64, u64, MissReason)> {
    let missed = MissedTimes::of(bench.shard.store(), &address("Report")).unwrap();
    let hours = missed.iter().map(|times| {
        (
            times.first_ms / HOUR_MS,
            times.last_ms / HOUR_MS,
            times.count,
            times.reason,
        )
    });
    hours.collect()
}

#[test]
fn an_outage_is_logged_and_reported_until_it_is_backfilled() {
    for (policy, last) in [(Missed::Skip, 3), (Missed::One, 2)] {
        let mut bench = Bench::empty();
        bench.deploy(&hourly(policy));
        bench.advance(3 * HOUR_MS + HOUR_MS / 2);
        assert!(bench.last.actions.contains(&Action::Missed {
            first: address("Report/1970-01-01T01:00:00Z"),
            last: address(&format!("Report/1970-01-01T0{last}:00:00Z")),
            count: last,
        }));
        bench.advance(HOUR_MS / 2);
        bench.reopen(Arc::new(ModelEngine));
        assert_eq!(missed(&bench), [(1, last, last, MissReason::Unavailable)]);
        let times = (1..=3).map(|hour| hour * HOUR_MS).collect();
        receipt(control_schedule(&mut bench, ScheduleAction::Run(times)));
        assert_eq!(missed(&bench), []);
    }
}

#[test]
fn a_backfill_of_some_missed_times_leaves_the_others() {
    let mut bench = Bench::empty();
    bench.deploy(&hourly(Missed::Skip));
    bench.advance(5 * HOUR_MS + HOUR_MS / 2);
    let times = vec![2 * HOUR_MS, 3 * HOUR_MS];
    receipt(control_schedule(&mut bench, ScheduleAction::Run(times)));
    let reason = MissReason::Unavailable;
    assert_eq!(missed(&bench), [(1, 1, 1, reason), (4, 5, 2, reason)]);
}

#[test]
fn skipped_and_paused_times_are_reported_in_ranges() {
    let mut program = hourly(Missed::Skip);
    program.workers[0].schedule.as_mut().unwrap().overlap = Overlap::Skip;
    let mut bench = Bench::empty();
    bench.deploy(&program);
    (0..3).for_each(|_| bench.advance(HOUR_MS));
    receipt(control_schedule(&mut bench, ScheduleAction::Pause));
    bench.advance(HOUR_MS);
    assert_eq!(
        missed(&bench),
        [
            (2, 3, 2, MissReason::Overlap),
            (4, 4, 1, MissReason::Paused)
        ]
    );
}

#[test]
fn a_deploy_that_comes_before_the_timer_loses_no_time() {
    for (policy, started, reported) in [(Missed::Skip, 0, 1), (Missed::All, 2, 0)] {
        let mut bench = Bench::empty();
        bench.deploy(&hourly(policy));
        bench.now_ms += 2 * HOUR_MS + HOUR_MS / 2;
        bench.deploy(&hourly(policy));
        bench.advance(10_000);
        assert_eq!(
            (runs(&bench).len(), missed(&bench).len()),
            (started, reported)
        );
    }
}

#[test]
fn past_times_pass_a_limit_oldest_first_whatever_their_shards() {
    const SCRIPT: &str = "
export const Report = act((self, { outbox }) => sequence([send(outbox, 1), waitFor(m => true)]),
  { schedule: '0 * * * *', missed: 'all', limit: { runs: 1 } });";
    let shard = |of: &str| crate::shard_of(&address(of), 2).0 as usize;
    for is_backfill in [true, false] {
        let mut pair = Pair::new(&[("test.js", SCRIPT)]);
        pair.0
            .iter_mut()
            .for_each(|bench| bench.now_ms = 12 * HOUR_MS);
        let home = &mut pair.0[shard("Report")];
        if is_backfill {
            // A time that already has a run must not block the others.
            receipt(control_schedule(home, ScheduleAction::Run(vec![HOUR_MS])));
            let times = (1..=12).map(|hour| hour * HOUR_MS).collect();
            receipt(control_schedule(home, ScheduleAction::Run(times)));
        } else {
            home.advance(0);
        }
        home.reopen(Arc::new(crate::engine::script::ScriptEngine));
        for hour in 1..=12 {
            pair.settle(true);
            let run = format!("Report/1970-01-01T{hour:02}:00:00Z");
            assert_eq!(emitted(&pair.0[shard(&run)], &run), ["1"], "{run}");
            receipt(pair.0[shard(&run)].kill(&run));
        }
        let due =
            crate::shard::scan_all(pair.0[shard("Report")].shard.store(), crate::keys::DUE_RUN);
        assert!(due.unwrap().is_empty());
    }
}

#[test]
fn a_backfill_leaves_out_the_times_whose_runs_have_expired() {
    let mut bench = Bench::empty();
    bench.deploy(&hourly(Missed::Skip));
    for hours in [1, 1, 2, 1] {
        bench.advance(hours * HOUR_MS);
    }
    receipt(control_schedule(&mut bench, ScheduleAction::Pause));
    for key in runs(&bench) {
        receipt(bench.kill(&format!("Report/{key}")));
    }
    bench.advance(8 * 24 * HOUR_MS);
    assert_eq!(runs(&bench), Vec::<String>::new());
    let times = (1..=5).map(|hour| hour * HOUR_MS).collect();
    receipt(control_schedule(&mut bench, ScheduleAction::Run(times)));
    assert_eq!(runs(&bench), ["1970-01-01T03:00:00Z"]);
}

#[test]
fn a_missed_time_waits_for_the_end_of_the_previous_run_or_ten_seconds() {
    let mut bench = Bench::empty();
    bench.deploy(&hourly(Missed::All));
    bench.advance(3 * HOUR_MS);
    assert_eq!(runs(&bench), ["1970-01-01T01:00:00Z"]);
    receipt(bench.kill("Report/1970-01-01T01:00:00Z"));
    bench.advance(9_999);
    assert_eq!(runs(&bench).len(), 2);
    bench.advance(1);
    assert_eq!(runs(&bench).len(), 3);
}

#[test]
fn the_times_between_a_backup_and_its_restore_need_a_backfill() {
    let mut bench = Bench::empty();
    bench.deploy(&hourly(Missed::All));
    bench.now_ms += 2 * HOUR_MS;
    bench.one(Command::BeginIncarnation(transport::Incarnation(2)));
    bench.advance(HOUR_MS);
    assert_eq!(runs(&bench), ["1970-01-01T03:00:00Z"]);
    assert_eq!(missed(&bench), [(1, 2, 2, MissReason::Unavailable)]);
}

#[test]
fn a_backfill_runs_the_times_that_a_changed_schedule_has_gained() {
    let mut sparse = hourly(Missed::All);
    sparse.workers[0].schedule = Some(Schedule::parse("0 */2 * * *", Missed::All).unwrap());
    let mut bench = Bench::empty();
    bench.deploy(&sparse);
    (0..3).for_each(|_| bench.advance(2 * HOUR_MS));
    bench.deploy(&hourly(Missed::All));
    receipt(control_schedule(&mut bench, ScheduleAction::Pause));
    for expected in [vec![3, 5], vec![]] {
        for key in runs(&bench) {
            receipt(bench.kill(&format!("Report/{key}")));
        }
        bench.advance(8 * 24 * HOUR_MS);
        let times = (2..=6).map(|hour| hour * HOUR_MS).collect();
        receipt(control_schedule(&mut bench, ScheduleAction::Run(times)));
        let keys = expected
            .iter()
            .map(|hour| format!("1970-01-01T0{hour}:00:00Z"));
        assert_eq!(runs(&bench), Vec::from_iter(keys));
    }
}

#[test]
fn a_pause_ends_the_catching_up_and_leaves_the_rest_to_a_backfill() {
    let mut bench = Bench::empty();
    bench.deploy(&hourly(Missed::All));
    bench.advance(3 * HOUR_MS);
    receipt(control_schedule(&mut bench, ScheduleAction::Pause));
    (0..3).for_each(|_| bench.advance(10_000));
    assert_eq!(runs(&bench), ["1970-01-01T01:00:00Z"]);
    assert_eq!(missed(&bench), [(2, 3, 2, MissReason::Paused)]);
    let times = (1..=3).map(|hour| hour * HOUR_MS).collect();
    receipt(control_schedule(&mut bench, ScheduleAction::Run(times)));
    assert_eq!(runs(&bench).len(), 3);
}
