//! Tests the `key` option of `send` and `call`: an idempotency key by which a service recognizes a repeated request.

use vm::{Intent, StepKey};

use super::{Emitted, Script, TestWorker};

fn start(body: &str, options: &str) -> TestWorker {
    let text = format!(
        "const order = ({{ config, fail }}) => {body};
         export const Shop = act((self, helpers) => order(helpers), {options});"
    );
    Script::compile("shop.js", &text).unwrap().start().unwrap()
}

fn keys(worker: &TestWorker) -> Vec<StepKey> {
    let key = |each: &Emitted| match each.intent {
        Intent::Step(key) | Intent::Repeat(key) => key,
        Intent::Request(_, terms) => terms.key,
        _ => panic!("the message to {} has no step key", each.to),
    };
    worker.emitted().iter().map(key).collect()
}

#[test]
fn a_step_has_the_key_that_the_script_gives_it() {
    let order = "sequence(() => {
        const fresh = readState(config, () => ({ id: uuid() }));
        return [
          send(Bank, fresh, { key: 'order 7' }),
          send(Bank, fresh, { key: readState(config, () => 'order 7') }),
          send(Bank, fresh, { key: 7 }),
          send(Bank, fresh),
          call(Bank, fresh, { key: 'order 7' }),
        ];
      })";
    let worker = start(order, "{}");
    let sent = worker.emitted_messages();
    assert_ne!(sent[0], sent[1], "the messages differ");
    let keys = keys(&worker);
    assert_eq!(keys.len(), 5);
    assert_eq!((keys[0], keys[0]), (keys[1], keys[4]));
    assert!(keys[0] != keys[2] && keys[0] != keys[3] && keys[2] != keys[3]);
}

#[test]
fn a_restarted_run_reuses_the_key() {
    let order = "sequence(() => [
        send(Bank, 1, { key: 'a' }),
        send(Bank, 2),
        waitFor(m => true, m => send(Bank, readState(m, m => m.a.b))),
      ])";
    let mut worker = start(order, "{ daemon: true, restart: { from: 'start' } }");
    worker.process_message(1).unwrap();
    worker.advance(1000).unwrap();
    let keys = keys(&worker);
    assert_eq!(keys.len(), 4);
    assert_eq!(keys[0], keys[2]);
    assert_ne!(keys[1], keys[3]);
}

#[test]
fn messages_to_workers_have_no_step_key() {
    let text = "export const Shop = act(() => send(Bank, 1));
        export const Bank = act(() => waitFor(m => true));";
    let script = Script::compile("shop.js", text).unwrap();
    let worker = script.worker("Shop").start().unwrap();
    assert_eq!(worker.emitted()[0].intent, Intent::Send);
}
