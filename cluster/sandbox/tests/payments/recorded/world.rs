//! Runs orders against the bank, through duplicates, cancellations, failovers, a deploy and a restore.
//!
//! The operator looks only after days, and decides about a request in doubt by reading the bank's records.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use cluster::query::{self, InstanceView};
use cluster::record::{DisplayStatus, InstanceStatus};
use sandbox::{Address, Backup, Event, Namespace, Sandbox, Settings};
use serde_json::{Value, json};
use vm::{BuildLimits, Data, Program};

use super::super::driver::{self, ACTIVE_MS};
use super::super::random::Random;
use super::bank::{Bank, HOUR_MS, data};
use super::generate::{self, BUG, Kind, MONTHS, Order};

const DAY_MS: u64 = 24 * HOUR_MS;

#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    Buy(usize),
    Cancel(usize),
    Stop(usize),
    FailOver,
    BackUp,
    Restore,
    Deploy,
    Operate,
}

pub(super) struct World {
    pub orders: Vec<Order>,
    pub sandbox: Sandbox<Bank>,
    /// The script, and a refactored one without its bug.
    programs: [Program; 2],
    backup: Option<(Backup, BTreeSet<u64>)>,
    /// The period that a restore has discarded.
    pub lost_ms: Range<u64>,
    /// The ids whose orders have said that they are paid.
    pub paid: BTreeSet<u64>,
    pub cancelled: BTreeSet<usize>,
    /// The code and the message of each suspension that the operator has seen, by worker.
    pub suspensions: BTreeMap<String, Vec<(String, String)>>,
    /// The numbers of instances that a deploy has moved, and that it has not.
    pub migrated: [u64; 2],
}

/// Turns the files of a script into a program.
pub(super) type Compile = fn(&BTreeMap<String, String>) -> Program;

/// How a test gets its programs.
#[derive(Clone, Copy)]
pub(super) struct Programs {
    /// The number of different scripts, which the seeds take in turn.
    pub scripts: u64,
    pub first: Compile,
    pub fixed: Compile,
}

pub(super) fn compile(files: &BTreeMap<String, String>) -> Program {
    let mut files = files.clone();
    let manifest = r#"{ "hosts": { "bank": { "idempotent": true } } }"#;
    files.insert("troupe.project.json".to_owned(), manifest.to_owned());
    compiler::compile_files(driver::ENTRY, &files, &BuildLimits::default())
        .unwrap_or_else(|error| panic!("{}\n{:?}", files[driver::ENTRY], error.diagnostics))
        .program
}

fn files(script: &str) -> BTreeMap<String, String> {
    let mut files = driver::files(script, include_str!("library.js"));
    files.insert("parts.js".to_owned(), include_str!("parts.js").to_owned());
    files
}

fn schedule(random: &mut Random, orders: &[Order]) -> Vec<(u64, Action)> {
    let mut actions = Vec::new();
    for (at, order) in orders.iter().enumerate() {
        let start_ms = random.below(ACTIVE_MS / 2);
        actions.push((start_ms, Action::Buy(at)));
        for _ in 0..random.below(3) {
            let delay_ms = random.pick(&[0, 200, 3_000, 2 * DAY_MS, 40 * DAY_MS]);
            actions.push((start_ms + delay_ms, Action::Buy(at)));
        }
        if order.kind == Kind::Subscription {
            actions.push(((30 * MONTHS + 20) * DAY_MS, Action::Stop(at)));
        } else if random.one_in(6) {
            actions.push((start_ms + random.below(ACTIVE_MS / 2), Action::Cancel(at)));
        }
    }
    for action in [Action::FailOver, Action::Deploy] {
        actions.extend(random.one_in(3).then(|| (random.below(ACTIVE_MS), action)));
    }
    if random.one_in(5) {
        driver::schedule_restore(&mut actions, random, Action::BackUp, Action::Restore);
    }
    actions.extend((1..=140).map(|visit| (visit * 3 * DAY_MS, Action::Operate)));
    actions.sort_by_key(|(at_ms, _)| *at_ms);
    actions
}

impl World {
    pub(super) fn run(seed: u64, count: u64, programs: Programs) -> World {
        let mut random = Random(seed % programs.scripts);
        let orders: Vec<Order> = (1..=count)
            .map(|number| generate::order(&mut random, number))
            .collect();
        if seed >= programs.scripts {
            random = Random(seed);
        }
        let (script, settings) = (
            generate::script(&orders),
            Settings {
                seed,
                ..Settings::default()
            },
        );
        let fixed = script
            .replace(BUG[0], BUG[1])
            .replace("emit(", "console.log('paid'); emit(");
        let (actions, bank) = (
            schedule(&mut random, &orders),
            Bank::new(seed, settings.now_ms),
        );
        let mut world = World {
            sandbox: Sandbox::empty(settings, bank).unwrap(),
            programs: [
                (programs.first)(&files(&script)),
                (programs.fixed)(&files(&fixed.replace("=> {", "=> { String();"))),
            ],
            orders,
            backup: None,
            lost_ms: 0..0,
            paid: BTreeSet::new(),
            cancelled: BTreeSet::new(),
            suspensions: BTreeMap::new(),
            migrated: [0; 2],
        };
        // Both are slow.
        if seed % 64 == 1 {
            world.sandbox.enable_validation();
            world.sandbox.disable_cache();
        }
        driver::deploy(&mut world.sandbox, &world.programs[0]);
        for (at_ms, action) in actions {
            world.advance(at_ms);
            world = world.act(action, at_ms);
        }
        world
    }

    pub(super) fn view(&self, address: &str) -> Option<InstanceView> {
        let address = Address::parse(Namespace::default(), address).unwrap();
        query::instance(self.sandbox.state(), &address).unwrap()
    }

    fn send(&mut self, order: usize, method: &str, at_ms: u64) {
        let to = Address::parse(
            Namespace::default(),
            &format!("{}/1", self.orders[order].name),
        )
        .unwrap();
        if self.orders[order].kind != Kind::Workflow {
            let message = data(&json!({ "type": method, "args": ["event-1"] }));
            self.sandbox
                .send_once(&to, message, &format!("{method} {at_ms}"))
                .unwrap();
        } else if at_ms < DAY_MS {
            self.sandbox.start_once(&to, Data::Undefined).unwrap();
        }
    }

    fn act(mut self, action: Action, at_ms: u64) -> World {
        match action {
            Action::Buy(order) => self.send(order, "buy", at_ms),
            Action::Stop(order) => self.send(order, "stop", at_ms),
            Action::Cancel(order) => self.cancel(order),
            Action::FailOver => {
                self.sandbox.services_mut().drop_connections();
                self.sandbox = self.sandbox.fail_over().unwrap();
            }
            Action::BackUp => {
                self.backup = Some((self.sandbox.back_up().unwrap(), self.paid.clone()));
                self.lost_ms.start = at_ms;
            }
            Action::Restore => {
                let (backup, paid) = self.backup.take().unwrap();
                (self.paid, self.lost_ms.end) = (paid, at_ms + 1);
                self.sandbox.services_mut().drop_connections();
                self.sandbox.restore(&backup).unwrap();
            }
            Action::Deploy => self.migrate(),
            Action::Operate => (0..self.orders.len()).for_each(|order| self.operate(order)),
        }
        self
    }

    fn cancel(&mut self, order: usize) {
        let view = self.view(&format!("{}/1", self.orders[order].name));
        if let Some(view) = view.filter(|view| view.status == InstanceStatus::Running) {
            self.cancelled.insert(order);
            self.sandbox.stop(&view.address, true).unwrap();
        }
    }

    fn migrate(&mut self) {
        driver::deploy(&mut self.sandbox, &self.programs[1]);
        for order in 0..self.orders.len() {
            let view = self.view(&format!("{}/1", self.orders[order].name));
            let is_old = |view: &InstanceView| {
                view.status == InstanceStatus::Running
                    && view.program.0 == self.programs[0].hash().0
            };
            if let Some(view) = view.filter(is_old) {
                let has_moved = driver::migrate(&mut self.sandbox, &self.programs, &view);
                self.migrated[usize::from(!has_moved)] += 1;
            }
        }
    }

    /// Looks up the request that an error quotes in the bank's records.
    fn decision(&self, message: &str) -> Value {
        let after = |marker: &str| message.split_once(marker).map(|(_, rest)| rest);
        let number = |marker| {
            after(marker)?
                .split(|it: char| !it.is_ascii_digit())
                .next()?
                .parse::<u64>()
                .ok()
        };
        if let Some(id) = number("performed Balance/") {
            let is_performed = (self.credit(id) > 0.0) != message.contains("[-1]");
            return json!({ "action": if is_performed { "answer" } else { "resend" } });
        }
        let path = after("http://bank/").map_or("charges", |rest| rest.split(' ').next().unwrap());
        let done = number("\"done\":").map_or(Value::Null, Value::from);
        let account = number("\"id\":").and_then(|id| self.sandbox.services().accounts.get(&id));
        let answer = account.and_then(|account| {
            let is_charge =
                |name: &String| name.ends_with("charges null") && path.ends_with("charges");
            let mut all = account.performed.iter();
            let (_, answer) =
                all.rfind(|(name, _)| **name == format!("{path} {done}") || is_charge(name))?;
            let is_charged = answer["charge"]
                .as_u64()
                .map(|it| account.charges.contains(&it));
            let is_refunded = (path == "refunds")
                .then(|| number("\"charge\":").is_some_and(|it| !account.charges.contains(&it)));
            (is_charged.or(is_refunded) != Some(false) && !path.starts_with("intents/")
                || is_charged == Some(true))
            .then_some(answer)
        });
        answer.map_or_else(
            || json!({ "action": "resend" }),
            |value| json!({ "action": "answer", "value": value }),
        )
    }

    fn operate(&mut self, order: usize) {
        let name = self.orders[order].name.clone();
        for _ in 0..12 {
            let view = self.view(&format!("{name}/1"));
            let Some(view) = view.filter(|view| view.display_status() == DisplayStatus::Suspended)
            else {
                return;
            };
            // The bank's records do not show a request that is still in progress.
            if self.sandbox.services().is_working_for(order as u64 + 1) {
                self.advance(self.sandbox.services().now_ms + 30_000);
                continue;
            }
            let error = view.error.clone().unwrap();
            self.suspensions
                .entry(name.clone())
                .or_default()
                .push((error.code.clone(), error.message.clone()));
            let (plan, decision) = match error.code.as_str() {
                "E0361" => (None, None),
                "E0362" | "E0364" => (None, Some(data(&self.decision(&error.message)))),
                "E0301" if view.program.0 == self.programs[0].hash().0 => {
                    driver::deploy(&mut self.sandbox, &self.programs[1]);
                    (Some(driver::plan(&self.programs, &view)), None)
                }
                _ => return self.cancel(order),
            };
            if let Err(refusal) = self.sandbox.decide(&view.address, plan.as_ref(), decision) {
                self.suspensions
                    .entry(name)
                    .or_default()
                    .push(("refused".to_owned(), refusal.to_string()));
                return self.cancel(order);
            }
        }
    }

    fn advance(&mut self, until_ms: u64) {
        driver::advance(&mut self.sandbox, until_ms);
        for event in self.sandbox.take_events() {
            if let Event::Sent { message, .. } = event {
                self.paid.extend(
                    serde_json::from_str::<Vec<u64>>(&message.to_json()).unwrap_or_default(),
                );
            }
        }
    }

    /// Returns the money that has moved to the worker `Balance/ID`.
    pub(super) fn credit(&self, id: u64) -> f64 {
        let view = self.view(&format!("Balance/{id}"));
        view.map_or(0.0, |view| {
            match self.worker(&view).open_states()[0].property("cents") {
                Some(Data::Number(cents)) => *cents,
                other => panic!("{other:?}"),
            }
        })
    }

    pub(super) fn worker(&self, view: &InstanceView) -> vm::Worker {
        driver::worker(&self.programs, view)
    }
}
