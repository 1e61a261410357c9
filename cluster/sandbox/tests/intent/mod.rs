//! Ordinary programs that must run as their authors intend, or else stop or report a problem.

mod stored;

use std::collections::{BTreeMap, BTreeSet};

use cluster::Body;
use cluster::dispatch::{Dispatch, RequestEvent, ServiceError};
use cluster::query::{self, InstanceView};
use cluster::record::DisplayStatus;
use sandbox::{Address, ExternalServices, Namespace, Sandbox, Settings};
use serde_json::{Value, json};
use vm::migration::{AcceptedRisks, Plan};
use vm::{BuildLimits, Data, Limits, Program};

const PRELUDE: &str = r#"
import { actor, remote, saga, service, sleep, step, until, workflow } from "troupe";
const bank = service("Bank");
"#;

/// Long enough for every sleep and retry of these programs.
const SETTLE_MS: u64 = 60_000;

/// Performs one request per account and idempotency key. Its first HTTP response is a gateway timeout.
#[derive(Default)]
struct Bank {
    keys: BTreeSet<String>,
    /// The method of each performed service call, and the account of each performed HTTP request.
    ledger: Vec<String>,
    has_timed_out: bool,
}

impl ExternalServices for Bank {
    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent> {
        let message: Value = serde_json::from_str(&request.body.data().unwrap().to_json()).unwrap();
        let account = message["headers"]["account"].as_str();
        let key = match message["headers"]["idempotency-key"].as_str() {
            Some(key) => key.to_owned(),
            None => transport::MessageId(request.key.0).to_string(),
        };
        if self.keys.insert(format!("{account:?} {key}")) {
            let entry = account.or(message["type"].as_str()).unwrap();
            self.ledger.push(entry.to_owned());
        }
        if account.is_none() || self.has_timed_out {
            return Some(RequestEvent::Answer(Some(response(200))));
        }
        self.has_timed_out = true;
        Some(RequestEvent::Error(ServiceError {
            status: Some(504),
            answer: Some(response(504)),
            ..ServiceError::new("E-service-error", "gateway timeout", true)
        }))
    }
}

fn response(status: u16) -> Body {
    let response = json!({ "type": "response", "status": status, "headers": {}, "body": "{}" });
    Body::from_data(data(&response))
}

fn data(value: &Value) -> Data {
    Data::from_json(&value.to_string(), &Limits::default()).unwrap()
}

fn address(text: &str) -> Address {
    Address::parse(Namespace::default(), text).unwrap()
}

fn compile(script: &str) -> Program {
    let manifest = r#"{ "hosts": { "bank": { "idempotent": true } } }"#;
    let files = BTreeMap::from([
        ("shop.js".to_owned(), [PRELUDE, script].concat()),
        ("troupe.project.json".to_owned(), manifest.to_owned()),
    ]);
    let compiled = compiler::compile_files("shop.js", &files, &BuildLimits::default());
    compiled.unwrap().program
}

fn deploy(sandbox: &mut Sandbox<Bank>, program: &Program) {
    let names = Vec::from_iter(program.workers().map(|worker| worker.name.as_str()));
    sandbox.deploy(program, &names).unwrap();
}

/// A sandbox in which `Order/1` has started.
struct Shop {
    sandbox: Sandbox<Bank>,
    program: Program,
}

impl Shop {
    fn start(script: &str) -> Shop {
        Shop::of(compile(script))
    }

    fn of(program: Program) -> Shop {
        let mut sandbox = Sandbox::empty(Settings::default(), Bank::default()).unwrap();
        deploy(&mut sandbox, &program);
        sandbox
            .start_once(&address("Order/1"), Data::Undefined)
            .unwrap();
        sandbox.advance(SETTLE_MS).unwrap();
        Shop { sandbox, program }
    }

    fn send(&mut self, method: &str) {
        let message = data(&json!({ "type": method, "args": [] }));
        self.sandbox
            .send_once(&address("Order/1"), message, method)
            .unwrap();
        self.sandbox.advance(2 * SETTLE_MS).unwrap();
    }

    fn order(&self) -> InstanceView {
        let order = query::instance(self.sandbox.state(), &address("Order/1"));
        order.unwrap().unwrap()
    }

    fn ledger(&self) -> String {
        self.sandbox.services().ledger.join(" ")
    }

    fn reports_a_problem(&self) -> bool {
        let state = self.sandbox.state();
        !query::overview::problem_sizes(state).unwrap().is_empty()
            || !query::dead_letters(state, 0, 1).unwrap().is_empty()
    }
}

/// The payouts differ only in a header, and the client retries the first one after it has sent the others.
const PAYOUTS: &str = r#"
async function post(account) {
  const response = await fetch("http://bank/payouts", { method: "POST", headers: { account }, body: '{"amount":500}' });
  if (!response.ok) throw new Error(`status ${response.status}`);
}
const payOut = account => post(account).catch(() => sleep("5s").then(() => post(account)));
export const Order = workflow(async () => step("bonus", () =>
  Promise.all(["ann", "bob", "cy"].map((account, at) => sleep(at * 1500).then(() => payOut(account))))));
"#;

#[test]
fn similar_requests_are_not_confused() {
    let shop = Shop::start(PAYOUTS);
    let mut paid = shop.sandbox.services().ledger.clone();
    paid.sort();
    assert_eq!(paid, ["ann", "bob", "cy"]);
    assert!(!shop.reports_a_problem());
}

#[test]
fn the_end_of_a_run_lets_a_refund_finish() {
    let mut shop = Shop::start(
        r#"
        const post = account => fetch("http://bank/", { method: "POST", headers: { account } }).then(response => response.json());
        export const Order = workflow(class {
          isOpen = true;
          async run() {
            await step("charge", () => bank.charge());
            await until(() => !this.isOpen);
          }
          async withdraw() {
            this.isOpen = false;
            await step("refund", () => post("refund"));
          }
        });
        "#,
    );
    shop.send("withdraw");
    assert_eq!(shop.order().display_status(), DisplayStatus::Completed);
    assert_eq!(shop.ledger(), "charge refund");
    assert!(!shop.reports_a_problem());
}

const REWARDED_ORDER: &str = r#"
export const Customer = actor(class {
  points = 0;
  reward(points) { this.points += points; }
});
export const Order = workflow(class {
  isShipped = false;
  async run() {
    await saga(async () => {
      await step("charge", () => bank.charge(), { undo: () => bank.refund() });
      await until(() => this.isShipped);
      await step("points", () => remote(Customer, "ann").reward(5));
    });
  }
  ship() { this.isShipped = true; }
});
"#;

/// The deploy renames the method together with its caller, but the waiting order keeps the old name.
#[test]
fn a_renamed_method_suspends_waiting_workflows_with_nothing_undone() {
    let mut shop = Shop::start(REWARDED_ORDER);
    let renamed = compile(&REWARDED_ORDER.replace("reward(", "addPoints("));
    deploy(&mut shop.sandbox, &renamed);
    let plan = Plan::new(
        &shop.program,
        &renamed,
        "Customer",
        AcceptedRisks::default(),
    )
    .unwrap();
    shop.sandbox
        .migrate(&address("Customer"), &shop.program, &plan)
        .unwrap();
    shop.send("ship");
    assert_eq!(shop.order().display_status(), DisplayStatus::Suspended);
    assert_eq!(shop.ledger(), "charge");
    let error = shop.order().error.unwrap();
    assert!(error.message.contains("reward"), "{error:?}");
}

#[test]
fn a_bug_in_an_actor_suspends_its_caller_with_nothing_undone() {
    let script = REWARDED_ORDER.replace("+= points", "+= points.bonus.factor");
    let mut shop = Shop::start(&script);
    shop.send("ship");
    assert_eq!(shop.order().display_status(), DisplayStatus::Suspended);
    assert_eq!(shop.ledger(), "charge");
    let error = shop.order().error.unwrap();
    assert!(error.message.contains("factor"), "{error:?}");
}
