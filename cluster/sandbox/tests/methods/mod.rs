//! Methods that fail, are cut off, or are retried. The oracle is the ledger of a bank that ignores idempotency keys.

mod called_bugs;
mod dead_letters;
mod doubles;
mod ends;
mod stored;

use cluster::Body;
use cluster::dispatch::{Dispatch, RequestEvent, ServiceError};
use cluster::query;
use sandbox::{Address, ExternalServices, Namespace, Sandbox, Settings};
use serde_json::{Value, json};
use vm::{BuildLimits, Data, Limits, Source};

const PRELUDE: &str = r#"
import { FinalError, actor, allMethodsFinished, cancel, forEach, remote, saga, schedule, service, sleep, step, until, workflow } from "troupe";
const bank = service("Bank");
"#;
const RULES: [Rules; 2] = [Rules::Current, Rules::Stored];
const MINUTE_MS: u64 = 60_000;

#[derive(Clone, Copy, Debug)]
enum Rules {
    Current,
    /// Those of a stored program that retries the functions of its steps.
    Stored,
}

/// Performs every request of the form `bank.pay(NAME)`, except the `refused` names.
#[derive(Default)]
struct Bank {
    ledger: Vec<String>,
    refused: Vec<&'static str>,
}

impl ExternalServices for Bank {
    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent> {
        let message: Value = serde_json::from_str(&request.body.data().unwrap().to_json()).unwrap();
        let name = message["args"][0].as_str().unwrap();
        if self.refused.contains(&name) || name == "never" {
            return Some(RequestEvent::Error(ServiceError {
                status: Some(402),
                ..ServiceError::new("E-service-error", "declined", false)
            }));
        }
        self.ledger.push(name.to_owned());
        let is_lost = name == "lost";
        (!is_lost).then(|| RequestEvent::Answer(Some(Body::from_data(Data::text(name)))))
    }
}

fn data(value: &Value) -> Data {
    Data::from_json(&value.to_string(), &Limits::default()).unwrap()
}

fn address(text: &str) -> Address {
    Address::parse(Namespace::default(), text).unwrap()
}

struct Shop {
    sandbox: Sandbox<Bank>,
    now_ms: u64,
}

impl Shop {
    fn new(rules: Rules, script: &str) -> Shop {
        let prelude = match rules {
            Rules::Current => PRELUDE,
            Rules::Stored => stored::PRELUDE,
        };
        let source = Source::new("shop.js", [prelude, script].concat());
        let program = match rules {
            Rules::Current => {
                let compiled = compiler::compile(&source, &BuildLimits::default());
                compiled.unwrap().program
            }
            Rules::Stored => stored::program(&source),
        };
        Shop::of(&program)
    }

    fn with_package(script: &str, name: &str, package: &str) -> Shop {
        let manifest = json!({ "name": name, "type": "module" }).to_string();
        let files = std::collections::BTreeMap::from([
            ("shop.js".to_owned(), script.to_owned()),
            (format!("node_modules/{name}/package.json"), manifest),
            (format!("node_modules/{name}/index.js"), package.to_owned()),
        ]);
        let compiled = compiler::compile_files("shop.js", &files, &BuildLimits::default());
        Shop::of(&compiled.unwrap().program)
    }

    fn of(program: &vm::Program) -> Shop {
        let mut sandbox = Sandbox::empty(Settings::default(), Bank::default()).unwrap();
        let names = Vec::from_iter(program.workers().map(|worker| worker.name.as_str()));
        sandbox.deploy(program, &names).unwrap();
        sandbox.disable_cache();
        Shop { sandbox, now_ms: 0 }
    }

    fn wait(&mut self, duration_ms: u64) {
        self.now_ms += duration_ms;
        self.sandbox.advance(self.now_ms).unwrap();
    }

    fn start(&mut self, instance: &str, input: &str) {
        self.sandbox
            .start_once(&address(instance), Data::text(input))
            .unwrap();
        self.wait(MINUTE_MS);
    }

    fn send(&mut self, instance: &str, method: &str) {
        let message = data(&json!({ "type": method, "args": [] }));
        self.sandbox
            .send_once(&address(instance), message, &self.now_ms.to_string())
            .unwrap();
        self.wait(MINUTE_MS);
    }

    fn resume(&mut self, instance: &str, decision: Option<Value>) {
        self.sandbox
            .decide(&address(instance), None, decision.map(|it| data(&it)))
            .unwrap();
        self.wait(MINUTE_MS);
    }

    /// Returns what the bank has performed since the last call.
    fn performed(&mut self) -> String {
        std::mem::take(&mut self.sandbox.services_mut().ledger).join(" ")
    }

    fn view(&self, instance: &str) -> query::InstanceView {
        query::instance(self.sandbox.state(), &address(instance))
            .unwrap()
            .unwrap()
    }

    fn notes(&self, instance: &str) -> String {
        let steps = query::history(self.sandbox.state(), &address(instance), 0, 100).unwrap();
        steps
            .into_iter()
            .flat_map(|(_, step)| step.console)
            .collect()
    }

    /// Returns the status, followed by the code of a suspension.
    fn status(&self, instance: &str) -> String {
        let view = self.view(instance);
        match (view.display_status().as_str(), view.error) {
            ("suspended", Some(error)) => format!("suspended {}", error.code),
            (status, _) => status.to_owned(),
        }
    }
}
