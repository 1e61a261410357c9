//! Tests that no request is sent after its call has ended, and that a slow host delays no other.

use super::*;
use crate::entries::command::RestartRequest;
use crate::limits::ShardLimits;

/// Starts a worker in whose `body` the word `CALLS` stands for 40 parallel calls, more than may be in flight.
fn mailing(service: &str, body: &str, options: &str) -> Bench {
    let calls = format!(
        "forEach(readState(m, () => [...Array(40).keys()]), n => call({service}, {{ url: 'http://a', n }}, \
         {{ timeout: readState(n, n => n === 0 ? 1000 : 9000) }}), {{ concurrency: 40 }})"
    );
    let body = body.replace("CALLS", &calls);
    let mut bench = with_scripts(&format!(
        "export const Mail = act((self, {{ complete, fail }}) => waitFor(m => m.go, m => {body}), {options});"
    ));
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    send_json(&mut bench, "Mail/a", r#"{ "go": 1 }"#);
    assert_eq!(bench.dispatched().len(), 16);
    // Each command runs one job, so the withdrawals are spread over many entries.
    bench.one(Command::Configure(Box::new(ShardLimits {
        command_instructions: 1,
        ..ShardLimits::default()
    })));
    bench
}

fn has_request_to_send(bench: &Bench) -> bool {
    let owed = bench.shard.rebuild_actions().unwrap();
    owed.iter()
        .any(|action| matches!(action, Action::Dispatch(_)))
}

/// Drains the run queue, restarting after each entry, and checks that no request is sent or remains.
fn assert_all_withdrawn(bench: &mut Bench, case: &str) {
    assert_eq!(bench.dispatched(), [], "{case}");
    while bench.last.actions.contains(&Action::Continue) {
        bench.reopen(Arc::new(ScriptEngine));
        assert!(
            !has_request_to_send(bench),
            "a new leader sends a request: {case}"
        );
        bench.one(Command::Continue);
        assert_eq!(bench.dispatched(), [], "{case}");
    }
    let store = bench.shard.store();
    assert_eq!(query::requests_waiting(store).unwrap(), [], "{case}");
    let (from, until) = ([keys::REQUEST_INDEX], [keys::REQUEST_INDEX + 1]);
    assert_eq!(store.scan(&from, Some(&until), 1).unwrap(), [], "{case}");
}

#[test]
fn an_operator_who_ends_a_run_releases_no_queued_request() {
    for service in ["Http", "Bus", "Log", "Mailer"] {
        for order in ["kill", "cancel", "restart"] {
            let mut bench = mailing(service, "CALLS", "{}");
            let (gateway, target) = (bench.gateway(), address("Mail/a"));
            receipt(bench.one(match order {
                "kill" => Command::Kill(KillRequest { gateway, target }),
                "cancel" => Command::Cancel(KillRequest { gateway, target }),
                _ => Command::Restart(RestartRequest { gateway, target }),
            }));
            assert_all_withdrawn(&mut bench, &format!("{order} {service}"));
        }
    }
}

#[test]
fn a_script_that_leaves_its_calls_releases_no_queued_request() {
    let from_start = "{ restart: { from: 'start', backoff: 60000 } }";
    for service in ["Http", "Mailer"] {
        for (body, options) in [
            ("CALLS", "{}"),
            ("CALLS", from_start),
            ("saga(CALLS)", "{}"),
            ("attempt(CALLS, { otherwise: delay('1h') })", "{}"),
            ("sequence([race([CALLS, delay(500)]), delay('1h')])", "{}"),
            ("sequence([race([CALLS, delay(500)]), fail('no')])", "{}"),
            (
                "parallel([CALLS, sequence([delay(500), complete(1)])])",
                "{}",
            ),
            (
                "parallel([CALLS, sequence([delay(500), fail('no')])])",
                "{}",
            ),
        ] {
            let mut bench = mailing(service, body, options);
            bench.advance(1000);
            assert_all_withdrawn(&mut bench, &format!("{service} {body} {options}"));
        }
    }
}

#[test]
fn the_sends_of_a_run_that_has_ended_are_still_delivered() {
    let mut bench = with_scripts(
        "export const Mail = act(() => waitFor(m => m.go, m => sequence([
           forEach(readState(m, () => [...Array(20).keys()]), n => send(Http, { url: 'http://a', body: n })), delay('1h')])));",
    );
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    send_json(&mut bench, "Mail/a", r#"{ "go": 1 }"#);
    let mut open = bench.dispatched();
    bench.kill("Mail/a");
    let mut delivered = 0;
    while let Some(request) = open.pop() {
        assert!(report(&mut bench, &request, RequestEvent::Answer(None)));
        delivered += 1;
        open.extend(bench.dispatched());
    }
    assert_eq!(delivered, 20);
}

#[test]
fn a_slow_host_delays_no_request_to_another() {
    let mut bench = with_scripts(
        "export const Get = act(() => waitFor(m => m.url, m => call(Http, m, { timeout: '5m' })));",
    );
    let mut get = |key: u32, url: &str| {
        let request = format!(r#"{{ "url": "{url}" }}"#);
        send_json(&mut bench, &format!("Get/{key}"), &request);
        bench.dispatched()
    };
    let slow: Vec<Dispatch> = (0..20).flat_map(|key| get(key, "http://slow/a")).collect();
    assert_eq!(slow.len(), 16);
    assert_eq!(slow[0].deadline_ms, Some(1000 + 300_000));
    assert_eq!(get(20, "http://quick/a").len(), 1);

    bench.reopen(Arc::new(ScriptEngine));
    let owed = bench.shard.rebuild_actions().unwrap();
    let is_request = |action: &&Action| matches!(action, Action::Dispatch(_));
    assert_eq!(owed.iter().filter(is_request).count(), 17);
    report(&mut bench, &slow[0], answer("1"));
    assert_eq!(bench.dispatched().len(), 1);
}
