//! Expected failures: programs that Troupe does not yet run as their authors intend.
//!
//! Each test states the intent, and passes only while Troupe misses it in the known way. `docs/faults.md` lists them.

use std::collections::BTreeSet;
use std::fmt::Debug;

use cluster::Body;
use cluster::dispatch::{Dispatch, RequestEvent, ServiceError};
use cluster::query::{self, InstanceView};
use cluster::record::DisplayStatus;
use sandbox::{Address, ExternalServices, Namespace, Sandbox, Settings};
use serde_json::{Value, json};
use vm::migration::{AcceptedRisks, Plan};
use vm::{BuildLimits, Data, Limits, Program, Source};

const PRELUDE: &str = r#"
import { actor, remote, saga, service, sleep, step, until, workflow } from "troupe";
const bank = service("Bank");
"#;

/// Long enough for every sleep and retry of these programs.
const SETTLE_MS: u64 = 60_000;

/// Fails if the intent is met, or if `actual` is not the `known` symptom of the fault.
#[track_caller]
fn expect_fault<T: Debug + PartialEq>(is_as_intended: bool, actual: &T, known: &T) {
    assert!(
        !is_as_intended,
        "this fault is fixed: replace `expect_fault` with an assertion of the intent, remove `known_fault_` from the \
         test's name, and remove the fault from docs/faults.md and README.md"
    );
    assert_eq!(actual, known, "the test fails, but not in the known way");
}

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

fn deploy(sandbox: &mut Sandbox<Bank>, script: &str) -> Program {
    let source = Source::new("shop.js", [PRELUDE, script].concat());
    let compiled = compiler::compile(&source, &BuildLimits::default());
    let program = compiled.unwrap().program;
    let names = Vec::from_iter(program.workers().map(|worker| worker.name.as_str()));
    sandbox.deploy(&program, &names).unwrap();
    program
}

/// A sandbox in which `Order/1` has started.
struct Shop {
    sandbox: Sandbox<Bank>,
    program: Program,
}

impl Shop {
    fn start(script: &str) -> Shop {
        let mut sandbox = Sandbox::empty(Settings::default(), Bank::default()).unwrap();
        let program = deploy(&mut sandbox, script);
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

    /// Expects that the order, which should stay paid, was refunded and has failed with `cause` in its error.
    #[track_caller]
    fn expect_wrong_refund(&self, cause: &str) {
        let order = self.order();
        let status = order.display_status();
        let is_intact = matches!(status, DisplayStatus::Completed | DisplayStatus::Suspended);
        expect_fault(
            is_intact && self.ledger() == "charge",
            &(status, self.ledger().as_str()),
            &(DisplayStatus::Failed, "charge refund"),
        );
        let error = order.error.unwrap();
        assert!(error.message.contains(cause), "another cause: {error:?}");
    }
}

/// The payouts differ only in a header, and the client retries the first one after it has sent the others.
/// The script has no manifest, and so keeps the rules that guess.
#[test]
fn a_retried_function_reports_that_it_has_confused_similar_requests() {
    let shop = Shop::start(
        r#"
        async function post(account) {
          const response = await fetch("http://bank/payouts", { method: "POST", headers: { account }, body: '{"amount":500}' });
          if (!response.ok) throw new Error(`status ${response.status}`);
        }
        const payOut = account => post(account).catch(() => sleep("5s").then(() => post(account)));
        export const Order = workflow(async () => step("bonus", () =>
          Promise.all(["ann", "bob", "cy"].map((account, at) => sleep(at * 1500).then(() => payOut(account))))));
        "#,
    );
    assert!(shop.reports_a_problem(), "{}", shop.ledger());
}

#[test]
fn known_fault_the_end_of_a_run_drops_the_refund_of_a_method() {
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
    expect_fault(
        shop.ledger() == "charge refund" || shop.reports_a_problem(),
        &(shop.order().display_status(), shop.ledger().as_str()),
        &(DisplayStatus::Completed, "charge"),
    );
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
fn known_fault_a_renamed_method_fails_waiting_workflows() {
    let mut shop = Shop::start(REWARDED_ORDER);
    let renamed = deploy(
        &mut shop.sandbox,
        &REWARDED_ORDER.replace("reward(", "addPoints("),
    );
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
    shop.expect_wrong_refund("reward");
}

/// A bug should suspend the order with nothing undone, as it does in the order's own code.
#[test]
fn known_fault_a_bug_in_an_actor_refunds_its_caller() {
    let mut shop = Shop::start(&REWARDED_ORDER.replace("+= points", "+= points.bonus.factor"));
    shop.send("ship");
    shop.expect_wrong_refund("factor");
}
