//! Tests the web APIs that need a running worker: `fetch` against a mock of `Http`, timed signals and random values.

mod stored;

use serde_json::{Value, json};
use vm::{Intent, StepKey};

use super::{Emitted, Script, TestWorker};

fn start(body: &str) -> TestWorker {
    let text = format!(
        "import {{ call, step, until, workflow }} from 'troupe';
         const url = 'https://a.example/';
         export const Client = workflow(class {{
           async run() {{ {body} }}
           wake() {{ this.isAwake = true; }}
         }});"
    );
    Script::compile("client.js", &text)
        .unwrap()
        .start()
        .unwrap()
}

#[track_caller]
fn result(worker: &TestWorker) -> Value {
    let result = worker.result();
    result.unwrap_or_else(|| panic!("{:?} {:?}", worker.status(), worker.error()))
}

fn keys(worker: &TestWorker) -> Vec<StepKey> {
    let key = |each: &Emitted| match each.intent {
        Intent::Request(_, terms) => Some(terms.key),
        _ => None,
    };
    worker.emitted().iter().filter_map(key).collect()
}

fn stored(worker: &TestWorker) -> vm::Worker {
    let running = worker.running.as_ref().unwrap();
    running.worker(&running.root).unwrap()
}

#[test]
fn a_request_becomes_a_message_to_http() {
    let worker = start(
        "await Promise.all([
           fetch(url + '#part', { headers: { Authorization: { secret: 's' }, 'Content-Length': 1 } }),
           fetch(new URL(url), { method: 'post', body: new URLSearchParams({ a: 'b c' }), redirect: 'manual' }),
           fetch(new Request(url, { method: 'PUT', body: Uint8Array.of(255, 0) })),
         ])",
    );
    let url = "https://a.example/";
    let form = json!({ "content-type": "application/x-www-form-urlencoded;charset=UTF-8" });
    let mut expected = [
        json!({ "url": url, "method": "GET", "headers": { "authorization": { "secret": "s" } } }),
        json!({ "url": url, "method": "POST", "headers": form, "body": "a=b+c", "redirect": "manual" }),
        json!({ "url": url, "method": "PUT", "headers": {}, "base64": "/wA=" }),
    ];
    for message in &mut expected {
        message["raw"] = true.into();
        message["standard"] = true.into();
        message["idleTimeout"] = 600_000.into();
    }
    assert_eq!(worker.emitted_messages(), expected);
}

#[test]
fn a_reply_becomes_a_response() {
    let mut worker = start(
        "const [a, b, c] = [await fetch(url), await fetch(url), await fetch(url)];
         return [a.ok, await a.json(), b.status, b.redirected, b.headers.getSetCookie(), await b.text(),
           [...await c.bytes()]]",
    );
    let cookie = "a=1; Expires=Wed, 21 Oct 2026 07:28:00 GMT";
    let headers = json!({ "set-cookie": format!("{cookie}, b=2") });
    for reply in [
        json!({ "status": 200, "body": { "ok": true } }),
        json!({ "status": 404, "url": "https://b.example/", "headers": headers, "body": "é" }),
        json!({ "status": 200, "base64": "/wA=" }),
    ] {
        worker.reply("Http", reply).unwrap();
    }
    assert_eq!(
        result(&worker),
        json!([true, { "ok": true }, 404, true, [cookie, "b=2"], "é", [255, 0]])
    );
}

#[test]
fn a_failed_request_rejects_with_a_coded_type_error() {
    let mut worker = start(
        "const failure = (...request) => fetch(...request).catch(error => `${error.name} ${error.code}`);
         return step('all', async () => [await failure(url), await failure(url, { redirect: 'error' }),
           await failure('/relative')], { rerun: true })",
    );
    let error = json!({ "type": "error", "code": "E-http-connection", "message": "refused", "passing": true });
    worker.reply("Http", error).unwrap();
    worker.reply("Http", json!({ "status": 302 })).unwrap();
    assert_eq!(
        result(&worker),
        json!([
            "TypeError E-http-connection",
            "TypeError E-http-redirect",
            "TypeError undefined"
        ])
    );
}

#[test]
fn a_mocked_status_is_retried_and_checked_as_on_a_node() {
    let mut worker = start(
        "const { status } = await fetch(url);
         return [status, await call('Http', { url, ok: true }).catch(error => error.code)]",
    );
    let busy = json!({ "status": 503, "headers": { "retry-after": "2" } });
    worker.reply("Http", busy).unwrap();
    worker.advance(1999).unwrap();
    assert!(worker.open_calls().is_empty());
    worker.advance(501).unwrap();
    worker.reply("Http", json!({ "status": 200 })).unwrap();
    worker.reply("Http", json!({ "status": 404 })).unwrap();
    assert_eq!(result(&worker), json!([200, "E-http-status"]));
}

#[test]
fn a_signal_withdraws_the_request() {
    let mut worker = start(
        "const controller = new AbortController(), { signal } = controller;
         setTimeout(() => controller.abort('enough'), 5);
         const reasons = [await fetch(url, { signal }).catch(String), await fetch(url, { signal }).catch(String)];
         const either = AbortSignal.any([new AbortController().signal, AbortSignal.timeout(5)]);
         reasons.push(await fetch(url, { signal: either }).catch(error => error.name));
         await until(() => this.isAwake);
         return reasons",
    );
    worker.advance(10).unwrap();
    assert_eq!((keys(&worker).len(), worker.open_calls().len()), (2, 0));
    worker.process_message(json!({ "type": "wake" })).unwrap();
    assert_eq!(result(&worker), json!(["enough", "enough", "TimeoutError"]));
}

#[test]
fn a_finished_request_leaves_no_timer_for_its_signal() {
    let mut worker = start(
        "const signal = AbortSignal.any([AbortSignal.timeout(50)]);
         await fetch(url, { signal });
         const before = signal.aborted;
         await until(() => this.isAwake);
         return [before, signal.reason.name]",
    );
    assert_eq!(stored(&worker).timers().count(), 1);
    worker.reply("Http", json!({ "status": 204 })).unwrap();
    assert_eq!(stored(&worker).timers().count(), 0);
    worker.advance(50).unwrap();
    worker.process_message(json!({ "type": "wake" })).unwrap();
    assert_eq!(result(&worker), json!([false, "TimeoutError"]));
}

#[test]
fn requests_with_signals_derived_from_one_do_not_accumulate() {
    let mut worker = start(
        "const { signal } = new AbortController();
         for (;;) await fetch(url, { signal: AbortSignal.any([signal, AbortSignal.timeout(50)]) })",
    );
    let mut largest_of = |rounds: usize| {
        let sizes = (0..rounds).map(|_| {
            worker.reply("Http", json!({ "status": 204 })).unwrap();
            stored(&worker).encode(worker.program()).len()
        });
        sizes.max().unwrap()
    };
    let (early, late) = (largest_of(20), largest_of(100));
    assert!(late < early + early / 4, "{early} bytes, then {late}");
}

#[test]
fn cancellation_is_not_a_failed_request() {
    let mut worker = start("await fetch(url).catch(error => console.log(error.name, error.code))");
    worker.cancel(None).unwrap();
    assert!(worker.open_calls().is_empty());
    assert!(
        format!("{:?}", worker.log()).contains("Error E-cancelled"),
        "{:?}",
        worker.log()
    );
    assert!(!format!("{:?}", worker.log()).contains("TypeError"));
}

#[test]
fn random_values_differ_between_calls() {
    let worker = start(
        r"const ids = [crypto.randomUUID(), crypto.randomUUID()], array = new Uint32Array(4);
          crypto.getRandomValues(array.subarray(1, 3));
          const format = /^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/;
          return [new Set(ids).size, ids.every(id => format.test(id)), [...array].map(number => number > 0)]",
    );
    assert_eq!(
        result(&worker),
        json!([2, true, [false, true, true, false]])
    );
}
