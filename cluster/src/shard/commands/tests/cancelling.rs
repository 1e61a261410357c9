//! Tests that a cancelled run undoes its sagas and does not continue.

use super::next_runs::{emitted, replays, version_2_bench as bench};
use super::scripts::send_json;
use super::*;
use crate::entries::outcome::Outcome;
use vm::Semantics;

const TRIP: &str = "
export const Trip = act((self, { outbox }) => waitFor(m => m.go, () => saga(() => sequence(() => [
  compensate(send(outbox, 'hotel'), sequence(() => [delay(100), send(outbox, 'no hotel')])),
  compensate(send(outbox, 'car'), send(outbox, 'no car')),
  attempt(waitFor(m => m.paid), { retry: { attempts: 9 }, otherwise: () => send(outbox, 'caught') }),
  send(outbox, 'paid'),
]))), { key: m => 'a', restart: { attempts: 5 } });
";

fn cancel(bench: &mut Bench, target: &str) -> Outcome {
    let (gateway, target) = (bench.gateway(), address(target));
    bench.one(Command::Cancel(KillRequest { gateway, target }))
}

#[test]
fn a_cancelled_run_undoes_its_sagas_in_reverse_and_ends() {
    let mut bench = bench(TRIP);
    send_json(&mut bench, "Trip", r#"{ "go": 1 }"#);
    receipt(cancel(&mut bench, "Trip/a"));
    assert_eq!(bench.status("Trip/a"), "running", "an undo takes its time");
    receipt(cancel(&mut bench, "Trip/a"));
    bench.advance(100);
    let expected = [r#""hotel""#, r#""car""#, r#""no car""#, r#""no hotel""#];
    assert_eq!(
        emitted(&bench, "Trip/a"),
        expected,
        "undone once, despite two cancellations"
    );
    let view = bench.view("Trip/a").unwrap();
    assert_eq!(view.status.as_str(), "killed");
    assert_eq!(view.error.unwrap().code, vm::CANCELLED);
    replays(&bench, "Trip/a");
    assert!(matches!(cancel(&mut bench, "Trip/a"), Outcome::Rejected(_)));
}

#[test]
fn sagas_in_all_branches_are_undone() {
    let script = "
export const Both = act((self, { outbox }) => waitFor(m => m.go, () => parallel(() => [
  saga(() => sequence(() => [compensate(send(outbox, 1), send(outbox, -1)),
    parallel(() => [waitFor(m => m.a), delay(1000)])])),
  waitFor(m => m.b),
])), { key: m => 'a' });
";
    let mut bench = bench(script);
    send_json(&mut bench, "Both", r#"{ "go": 1 }"#);
    receipt(cancel(&mut bench, "Both/a"));
    assert_eq!(emitted(&bench, "Both/a"), ["1", "-1"]);
    assert_eq!(bench.status("Both/a"), "killed");
}

#[test]
fn a_paused_run_is_cancelled_immediately() {
    let mut bench = bench(TRIP);
    send_json(&mut bench, "Trip", r#"{ "go": 1 }"#);
    let (gateway, target) = (bench.gateway(), address("Trip/a"));
    let pause = crate::entries::command::PauseRequest {
        gateway,
        target,
        paused: true,
    };
    receipt(bench.one(Command::Pause(pause)));
    receipt(cancel(&mut bench, "Trip/a"));
    bench.advance(100);
    assert_eq!(bench.status("Trip/a"), "killed");
}

#[test]
fn the_message_that_started_a_cancelled_run_starts_no_other() {
    let script = "
export const Charge = act((self, { outbox }) => saga(() => sequence(() => [
  compensate(send(outbox, 'charged'), send(outbox, 'refunded')),
  race([waitFor(m => m.confirm), delay('1h')]) ])), { key: m => 'a' });
";
    let mut bench = bench(&script.replace("race([", "race(() => ["));
    send_json(&mut bench, "Charge", "{}");
    receipt(cancel(&mut bench, "Charge/a"));
    assert_eq!(
        emitted(&bench, "Charge/a"),
        [r#""charged""#, r#""refunded""#]
    );
    assert_eq!(bench.status("Charge/a"), "killed");
    assert_eq!(bench.dead(), [crate::codes::MAILBOX_LEFT]);
}

#[test]
fn cancelling_a_run_abandons_its_service_requests() {
    let script = "
export const Order = act((self, { complete }) => waitFor(m => m.go, () => call(Bank, { pay: 1 }, complete)), { key: m => 'a' });
";
    let mut bench = bench(script);
    bench.one(Command::SetSemantics(Semantics::new(3)));
    send_json(&mut bench, "Order", r#"{ "go": 1 }"#);
    let is_request = |action: &Action| matches!(action, Action::Dispatch(_));
    assert!(bench.last.actions.iter().any(is_request));
    receipt(cancel(&mut bench, "Order/a"));
    assert_eq!(bench.status("Order/a"), "killed");
    let is_abandoned = |action: &Action| matches!(action, Action::AbandonRequest(_));
    assert!(bench.last.actions.iter().any(is_abandoned));
}
