//! An operator finds a step that waits for its next try, and retries, answers or fails its request.

use super::*;

const ORDER: &str = "import { actor, remote, saga, step, workflow } from 'troupe';
export const Seats = actor(class { held = 0; add(count) { return this.held += count; } });
const retry = { backoff: '1h', most: '1h' };
const charge = async () => (await fetch('http://BANK/', { method: 'POST' })).json();
export const Order = workflow(() => saga(async () => {
  await step('seat', () => remote(Seats, 1).add(1), { undo: () => remote(Seats, 1).add(-1) });
  const paid = await step('pay', charge, { retry, undo: () => remote(Seats, 'refunds').add(1) });
  return paid.id;
}));";

fn await_backoff(shop: &Shop, key: &str, attempts: u32) -> String {
    until("the backoff", TIMEOUT, || {
        let view = shop.troupe(&format!("get Order/{key} -o json")).json();
        let call = &view["calls"][0];
        (call["status"] == "backing-off" && call["attempts"] == attempts)
            .then(|| call["id"].as_str().unwrap().to_owned())
    })
}

fn retrying(shop: &Shop) -> u64 {
    let page = shop.troupe("problems -o json").json();
    let groups = page["problems"].as_array().unwrap().iter();
    groups
        .filter(|it| it["status"] == "retrying")
        .map(|it| {
            assert_eq!(it["line"], 7, "{it}");
            it["instances"].as_u64().unwrap()
        })
        .sum()
}

fn failing_bank() -> (HttpServer, Options) {
    bank_with(503)
}

/// Status 500 leaves a write in doubt, so a step without attempts is suspended instead of throwing.
fn bank_with(status: u16) -> (HttpServer, Options) {
    let bank = HttpServer::start(move |_| {
        Some(format!(
            "HTTP/1.1 {status} Failed\r\ncontent-length: 0\r\nconnection: close\r\n\r\n"
        ))
    });
    let options = Options {
        settings: format!("http_allow = [\"{}\"]\n", bank.host()),
        ..Options::default()
    };
    (bank, options)
}

#[test]
fn a_request_between_two_tries_is_a_call_like_any_other() {
    let (bank, options) = failing_bank();
    let source = ORDER.replace("BANK", &bank.host());
    let mut shop = Shop::with_options(&source, &options);
    let [id, ..] = ["answered", "cancelled", "killed"].map(|key| {
        shop.troupe(&format!("start Order --key {key}"))
            .expect_code(0);
        await_backoff(&shop, key, 1)
    });
    assert_eq!(retrying(&shop), 3);

    shop.troupe("calls retry Order/answered").expect_code(0);
    assert_eq!(await_backoff(&shop, "answered", 2), id);
    shop.deploy(
        &source
            .replace("add(1), {", "add(2 - 1), {")
            .replace("paid.id", "paid.id + 1"),
    )
    .expect_code(0);
    shop.troupe("migrate Order").expect_code(0);
    shop.0.nodes[0].kill();
    shop.0.nodes[0].start();
    assert_eq!(await_backoff(&shop, "answered", 2), id);

    shop.troupe(&format!("calls fail Order/killed --call {id}"))
        .expect_code(1);
    shop.troupe("pause Order/answered").expect_code(0);
    shop.troupe("calls fail Order/answered")
        .expect_code(1)
        .reports(&["resume it first"]);
    shop.troupe("resume Order/answered").expect_code(0);
    shop.troupe(r#"calls answer Order/answered {"status":200,"body":{"id":7}}"#)
        .expect_code(0);
    assert_eq!(shop.troupe("result Order/answered --wait").json(), 8);
    assert_eq!((retrying(&shop), bank.requests().len()), (2, 4));

    // The undo first has to learn whether the payment was made.
    shop.troupe("cancel Order/cancelled").expect_code(0);
    await_backoff(&shop, "cancelled", 1);
    shop.troupe("calls fail Order/cancelled declined")
        .expect_code(0);
    until("the undo", TIMEOUT, || {
        (shop.call("Seats/1 add 0") == 2).then_some(())
    });
    assert_eq!(shop.call("Seats/refunds add 0"), 0);

    shop.troupe("kill Order/killed").expect_code(0);
    assert_eq!(retrying(&shop), 0);
    let requests = bank.requests();
    let keys: BTreeSet<_> = requests
        .iter()
        .map(|it| it.header("idempotency-key").unwrap())
        .collect();
    assert_eq!(keys.len(), 3);
}

#[test]
fn an_answer_survives_a_bug_after_its_step() {
    let (bank, options) = bank_with(500);
    let source = ORDER
        .replace("'POST'", "'PUT'")
        .replace("BANK", &bank.host())
        .replace("most: '1h'", "most: '1h', attempts: 3");
    let shop = Shop::with_options(&source.replace("paid.id", "paid.no.id"), &options);
    for key in ["early", "late"] {
        shop.troupe(&format!("start Order --key {key}"))
            .expect_code(0);
        await_backoff(&shop, key, 1);
    }
    shop.troupe("batch retry Order/early Order/late")
        .expect_code(0);
    await_backoff(&shop, "early", 2);
    await_backoff(&shop, "late", 2);
    shop.troupe(r#"calls answer Order/early {"id":7}"#)
        .expect_code(1)
        .reports(&["status"]);
    shop.troupe(r#"calls answer Order/early {"status":200,"body":{"id":7}}"#)
        .expect_code(0);
    shop.troupe("calls retry Order/late").expect_code(0);
    shop.await_status("Order/late", "suspended");
    let _suspended_again = shop.troupe(r#"resume Order/late --answer {"id":7}"#);
    for key in ["early", "late"] {
        shop.await_status(&format!("Order/{key}"), "suspended");
    }
    assert_eq!(retrying(&shop), 0);

    shop.deploy(&source).expect_code(0);
    for key in ["early", "late"] {
        shop.troupe(&format!("resume Order/{key}")).expect_code(0);
        assert_eq!(
            shop.await_status(&format!("Order/{key}"), "completed")["result"],
            7
        );
    }
    assert_eq!(bank.requests().len(), 5);
}

#[test]
fn a_script_sees_the_failure_as_a_refusal_of_the_server() {
    let (bank, options) = failing_bank();
    let source = "import { step, workflow } from 'troupe';
async function charge() {
  const response = await fetch('http://BANK/', { method: 'POST' });
  return [response.status, await response.json()];
}
export const Order = workflow(() => step('pay', charge, { retry: { backoff: '1h', most: '1h' } }));"
        .replace("BANK", &bank.host());
    let shop = Shop::with_options(&source, &options);
    shop.troupe("start Order --key a").expect_code(0);
    await_backoff(&shop, "a", 1);
    shop.troupe("calls fail Order/a declined").expect_code(0);
    assert_eq!(
        shop.await_status("Order/a", "completed")["result"],
        serde_json::json!([400, { "error": { "message": "declined" } }])
    );
}

#[test]
fn a_failing_undo_is_found_at_its_line() {
    let (bank, options) = failing_bank();
    let source = ORDER
        .replace("BANK", &bank.host())
        .replace("'pay', charge", "'pay', () => 1")
        .replace("remote(Seats, 'refunds').add(1)", "charge()")
        .replace("{ actor,", "{ FinalError, actor,")
        .replace("return paid.id", "throw new FinalError('sold out')");
    let shop = Shop::with_options(&source, &options);
    shop.troupe("start Order --key a").expect_code(0);
    await_backoff(&shop, "a", 1);
    assert_eq!(retrying(&shop), 1);
}

const TILL: &str = "import { actor, step } from 'troupe';
const post = async () => (await fetch('http://BANK/', { method: 'PUT' })).json();
export const Till = actor(class {
  sum = 0;
  read() { return this.sum; }
  async plain() { await post(); }
  async stepped() { await step('pay', post, { retry: { backoff: '1h', most: '1h' } }); }
  async spent() { await step('book', post, { retry: { attempts: 2, backoff: 1 } }); }
}, {});";

/// Lets each of the methods of [`TILL`] fail in an instance of its own. Returns the output of a dry run that removes
/// them, and that of a deploy that renames them.
fn remove_and_rename() -> [CommandOutput; 2] {
    let methods = ["plain", "stepped", "spent"];
    let (bank, options) = bank_with(500);
    let source = TILL.replace("BANK", &bank.host());
    let shop = Shop::with_options(&source, &options);
    for method in methods {
        shop.troupe(&format!("send Till/{method} {method}"))
            .expect_code(0);
    }
    until("the failures", TIMEOUT, || {
        let page = shop.troupe("problems -o json").json();
        let groups = page["problems"].as_array().unwrap().iter();
        let count: u64 = groups.map(|it| it["instances"].as_u64().unwrap()).sum();
        (count == methods.len() as u64).then_some(())
    });
    shop.await_status("Till/spent", "suspended");
    let lines = source.lines().filter(|it| !it.starts_with("  async"));
    std::fs::write(
        shop.1.path().join("shop.js"),
        Vec::from_iter(lines).join("\n"),
    )
    .unwrap();
    let removal = shop.troupe("deploy shop.js --dry-run");
    let renamed = source
        .replace("async plain", "async a")
        .replace("async stepped", "async b")
        .replace("async spent", "async c")
        .replace(
            "{});",
            "{ formerly: { a: 'plain', b: 'stepped', c: 'spent' } });",
        );
    [removal, shop.deploy(&renamed)]
}

#[test]
fn a_method_that_retries_or_has_no_attempts_left_can_be_renamed_or_removed() {
    for deploy in remove_and_rename() {
        deploy.expect_code(0);
    }
}
