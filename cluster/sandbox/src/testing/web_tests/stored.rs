//! Tests the options, retries and keys that `fetch` has in stored programs of edition 1.

use serde_json::json;
use stored_programs::Sources;

use super::{keys, result};
use crate::testing::{MockError, Script, TestWorker};

fn start(body: &str) -> TestWorker {
    let text = format!(
        "const url = 'https://a.example/';
         export const Client = act(async () => {{ {body} }});"
    );
    let program = Sources::script("client.js", &text).program("fetch");
    Script::of(program.into()).start().unwrap()
}

fn refuse(worker: &mut TestWorker, status: u16) {
    let error = MockError {
        status,
        message: "no".to_owned(),
        body: Some(vm::Data::text("busy")),
    };
    let call = worker.open_calls()[0].call;
    assert!(worker.fail_call(call, &error).unwrap());
}

#[test]
fn a_failed_request_rejects_with_a_coded_type_error() {
    let mut worker = start(
        "const failure = (...request) => fetch(...request).catch(error => `${error.name} ${error.code}`);
         return [await failure(url), await failure(url, { redirect: 'error' }), await failure('/relative'),
           await failure(url, { timeout: 50 }), await fetch(url, { timeout: 50, otherwise: 'late' })]",
    );
    let error = json!({ "type": "error", "code": "E-http-connection", "message": "refused", "passing": true });
    worker.reply("Http", error).unwrap();
    worker.reply("Http", json!({ "status": 302 })).unwrap();
    worker.advance(100).unwrap();
    assert_eq!(
        result(&worker),
        json!([
            "TypeError E-http-connection",
            "TypeError E-http-redirect",
            "TypeError undefined",
            "TypeError E0317",
            "late"
        ])
    );
}

#[test]
fn a_loop_keeps_its_key_until_the_outcome_is_known() {
    let mut worker = start(
        "const charge = options => fetch(url, { method: 'POST', body: '5', ...options });
         await Promise.race([charge(), sleep(10)]);
         await charge({ signal: AbortSignal.timeout(10) }).catch(() => {});
         const seen = [];
         for (let n = 0; n < 4; n++) seen.push((await charge()).status);
         return seen",
    );
    worker.advance(20).unwrap();
    for status in [503, 500, 200, 200] {
        let call = worker.open_calls().last().unwrap().call;
        match status {
            500 => {
                let error = MockError {
                    status,
                    message: String::new(),
                    body: None,
                };
                worker.fail_call(call, &error).unwrap()
            }
            _ => {
                let reply = vm::Data::object_from([("status", f64::from(status).into())]).unwrap();
                worker.reply_to(call, reply).unwrap()
            }
        };
    }
    assert_eq!(result(&worker), json!([503, 500, 200, 200]));
    let keys = keys(&worker);
    assert_eq!(keys[..5], [keys[0]; 5]);
    assert_ne!(keys[5], keys[0]);
}

#[test]
fn retry_returns_the_last_response() {
    for (unless, attempts) in [("", 3), (", unless: error => error.status === 502", 2)] {
        let mut worker = start(&format!(
            "const response = await fetch(url, {{ retry: {{ attempts: 3, backoff: 10{unless} }} }});
             return [response.status, await response.text()]"
        ));
        let statuses = &[503, 502, 500][..attempts];
        for status in statuses {
            refuse(&mut worker, *status);
            worker.advance(100).unwrap();
        }
        assert_eq!(result(&worker), json!([statuses.last(), "busy"]));
    }
}

#[test]
fn a_mocked_status_is_retried_and_checked_as_on_a_node() {
    let mut worker = start(
        "const { status } = await fetch(url, { retry: { attempts: 3, backoff: 10 } });
         return [status, await call(Http, { url, ok: true }).catch(error => error.code)]",
    );
    worker
        .reply(
            "Http",
            json!({ "status": 503, "headers": { "retry-after": "2" } }),
        )
        .unwrap();
    worker.advance(1000).unwrap();
    assert_eq!(worker.open_calls()[0].attempt, 1);
    worker.advance(1500).unwrap();
    worker.reply("Http", json!({ "status": 200 })).unwrap();
    worker.reply("Http", json!({ "status": 404 })).unwrap();
    assert_eq!(result(&worker), json!([200, "E-http-status"]));
}
