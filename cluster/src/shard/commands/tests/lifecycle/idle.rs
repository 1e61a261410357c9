//! Tests of the work that postpones an `idle` timeout, or turns it into a cancellation.

use super::super::calls::last;
use super::super::next_runs::{emitted, replays};
use super::super::scripts::{bench, send_json};
use super::*;
use vm::Semantics;

const RUN: &str = "Job/a";

/// Returns a shard in which `Job/a` has received one message and runs `commands`, with an idle time of three seconds.
fn started(version: u32, commands: &str, options: &str) -> Bench {
    let script = format!(
        "const Child = act(() => delay('8s'));
         export const Slow = act(() => waitFor(m => true, m => sequence([delay('8s'), reply(m, 1)])));
         export const Mute = act(() => waitFor(m => true, delay('1d')));
         export const Job = act((self, {{ outbox, complete, fail }}) => waitFor(m => true, () => {commands}),
           {{ idle: '3s', {options} }});"
    );
    let mut bench = bench(&[("test.js", &script)]);
    assert_eq!(
        bench.one(Command::SetSemantics(Semantics::new(version))),
        Outcome::Done
    );
    send_json(&mut bench, RUN, "1");
    bench
}

fn pass_seconds(bench: &mut Bench, seconds: u32) {
    (0..seconds).for_each(|_| bench.advance(1000));
}

#[test]
fn work_in_progress_postpones_the_end() {
    for work in [
        "call(Slow, 1, noop(), { timeout: '1m' })",
        "spawn(Child, 1, { result: noop() })",
        "sequence([delay('4s'), delay('4s')])",
        "race([waitFor(m => m.never), delay('8s')])",
        "sequence([send(self, 2), waitFor(m => true, noop(), { debounce: '8s' })])",
        "attempt(fail('no'), { retry: { attempts: 2, backoff: '8s' }, otherwise: () => noop() })",
        "attempt(saga(() => sequence([compensate(noop(), call(Slow, 1, noop())), fail('no')])), { otherwise: () => noop() })",
        "whileLoop(loop => sequence([delay('8s'), loop.break()]))",
    ] {
        let mut bench = started(4, &format!("sequence([{work}, send(outbox, 'done')])"), "");
        pass_seconds(&mut bench, 7);
        assert_eq!(bench.status(RUN), "running", "{work}");
        pass_seconds(&mut bench, 5);
        assert_eq!(emitted(&bench, RUN), [r#""done""#], "{work}");
    }
}

#[test]
fn runs_that_wait_for_a_slot_all_get_to_work() {
    let work = "sequence([delay('2s'), send(outbox, 'done')])";
    let mut bench = started(4, work, "limit: { runs: 1 }");
    // These runs receive no messages, so that only their work in progress can postpone the idle timeout.
    let others = ["Job/b", "Job/c", "Job/d"];
    for run in others {
        let (gateway, to) = (bench.gateway(), address(run));
        let (config, message) = (None, None);
        receipt(bench.one(Command::Start(StartRequest {
            gateway,
            to,
            config,
            message,
        })));
    }
    pass_seconds(&mut bench, 4);
    assert_eq!(others.map(|run| bench.status(run)), ["running"; 3]);
    pass_seconds(&mut bench, 1);
    assert_eq!(
        bench.status("Job/b"),
        "completed",
        "idle since it got its slot"
    );
    assert_eq!(bench.status("Job/c"), "running");
}

#[test]
fn the_backoff_after_a_failure_is_not_idle_time() {
    let mut bench = started(4, "fail('no')", "restart: { attempts: 3, backoff: '8s' }");
    pass_seconds(&mut bench, 7);
    assert_eq!(bench.status(RUN), "running");
    pass_seconds(&mut bench, 4);
    assert_eq!(last(&bench, RUN).input, TurnInput::Idle);
}

#[test]
fn a_run_with_unfinished_work_is_cancelled() {
    for (work, reason) in [
        ("call(Mute, 1, noop())", "a call had no reply"),
        ("whileLoop(() => delay('1s'))", "a loop had not ended"),
        ("whileLoop(() => delay('4s'))", "a loop had not ended"),
    ] {
        let mut bench = started(4, work, "");
        pass_seconds(&mut bench, 7);
        let error = bench.view(RUN).unwrap().error.expect(work);
        assert_eq!(error.code, vm::CANCELLED);
        assert!(error.message.contains(reason), "{}", error.message);
        let from = Some(address("Job/~idle"));
        assert_eq!(last(&bench, RUN).input, TurnInput::Cancel { from });
        replays(&bench, RUN);
    }
}

#[test]
fn an_open_saga_is_undone_however_long_that_takes() {
    let saga = "saga(() => sequence([
      compensate(send(outbox, 'book'), sequence([delay('8s'), send(outbox, 'refund')])), waitFor(m => m.paid)]))";
    let mut bench = started(4, saga, "");
    pass_seconds(&mut bench, 11);
    assert_eq!(emitted(&bench, RUN), [r#""book""#, r#""refund""#]);
    assert_eq!(bench.view(RUN).unwrap().error.unwrap().code, vm::CANCELLED);
}

#[test]
fn a_heartbeat_or_the_timeout_of_a_wait_does_not_postpone_the_end() {
    for wait in [
        "parallel([whileLoop(() => delay('1s')), waitFor(m => m.never)])",
        "waitFor(m => m.never, noop(), { timeout: '1h' })",
    ] {
        let mut bench = started(4, wait, "");
        pass_seconds(&mut bench, 3);
        assert_eq!(bench.status(RUN), "completed", "{wait}");
    }
}

#[test]
fn version_3_completes_a_run_inside_a_call() {
    let mut bench = started(3, "call(Slow, 1, noop(), { timeout: '1m' })", "");
    pass_seconds(&mut bench, 3);
    assert_eq!(bench.status(RUN), "completed");
}
