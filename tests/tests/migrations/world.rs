//! Runs the orders of one seed in a sandbox. Every wait takes one tick, and one order starts in each.

use std::collections::{BTreeMap, BTreeSet};

use cluster::Body;
use cluster::dispatch::{Dispatch, RequestEvent};
use cluster::query::{self, InstanceView};
use cluster::record::{DisplayStatus, InstanceStatus};
use sandbox::{Address, ExternalServices, InjectedMessage, Namespace, Sandbox, Settings};
use transport::MessageId;
use vm::migration::{AcceptedRisks, Plan};
use vm::{BuildLimits, Data, Intent, Limits, Program, StepKey};

use crate::migrations::random::Random;
use crate::migrations::reference::Ledger;
use crate::migrations::script::{PACKAGE, Script};

const TICK_MS: u64 = 10;
const TICKS_MAX: usize = 200;

/// Performs one request per idempotency key.
#[derive(Default)]
struct Bank {
    keys: BTreeSet<StepKey>,
    ledgers: BTreeMap<String, Ledger>,
    replies: Vec<(MessageId, Data)>,
}

impl ExternalServices for Bank {
    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent> {
        let message = request.body.data().unwrap();
        let name = message.property("type").unwrap().as_text().unwrap();
        let arguments = message.property("args").unwrap().as_array().unwrap();
        let (id, amount) = (
            arguments[1].to_json(),
            arguments.get(2).cloned().unwrap_or_default(),
        );
        let ledger = self.ledgers.entry(arguments[0].to_json()).or_default();
        match amount.as_array() {
            _ if !self.keys.insert(request.key) => {}
            Some(lines) => ledger.extend(
                lines
                    .iter()
                    .map(|line| format!("line {id} {}:1", line.to_json())),
            ),
            None => ledger.push(format!("{name} {id}:{}", amount.to_json())),
        }
        self.replies
            .extend(request.call.map(|_| (request.stamp.id, amount)));
        request.call.is_none().then_some(RequestEvent::Answer(None))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Move {
    Refused,
    Silent,
    Warned,
    /// The run was refused, and then moved with the flags that the refusal had named.
    Accepted,
}

#[derive(Debug, Default)]
pub(crate) struct Order {
    pub config: String,
    /// The scripts that it has run.
    pub versions: Vec<usize>,
    /// The result of each migration, with the kind of its edits.
    pub moves: Vec<(Move, &'static str)>,
    pub reports: Vec<String>,
    pub ledger: Ledger,
}

pub(crate) struct World {
    random: Random,
    sandbox: Sandbox<Bank>,
    now_ms: u64,
    pub scripts: Vec<Script>,
    programs: Vec<Program>,
    /// Scripts have the same number here if only refactorings lie between them.
    behaviours: Vec<usize>,
    pub orders: Vec<Order>,
}

fn json(text: &str) -> Data {
    Data::from_json(text, &Limits::default()).unwrap()
}

fn accepting(values: &str) -> AcceptedRisks {
    let [
        order,
        lost,
        shape,
        keys,
        undo,
        requests,
        history,
        recompute,
        values,
    ] = [
        "order",
        "lost",
        "shape",
        "keys",
        "undo",
        "requests",
        "history",
        "recompute",
        "values",
    ]
    .map(|name| values.contains(name));
    AcceptedRisks {
        order,
        lost,
        shape,
        keys,
        undo,
        requests,
        values,
        history,
        recompute,
        back: false,
    }
}

impl World {
    pub(crate) fn run(seed: u64) -> World {
        let mut world = World {
            random: Random(seed),
            sandbox: Sandbox::empty(
                Settings {
                    seed,
                    ..Settings::default()
                },
                Bank::default(),
            )
            .unwrap(),
            now_ms: 0,
            scripts: Vec::new(),
            programs: Vec::new(),
            behaviours: Vec::new(),
            orders: Vec::new(),
        };
        if seed.is_multiple_of(16) {
            world.sandbox.enable_validation();
        }
        let script = Script::generate(&mut world.random);
        world.deploy(script, 0);
        while world.running().len() == world.orders.len() {
            world.tick();
            world.start();
        }
        for version in [1, 2] {
            if world.random.one_in(8) {
                world.sandbox.prune_history().unwrap();
            }
            world.edit(version);
            world.migrate(version);
            if world.random.one_in(8) {
                world.sandbox = world.sandbox.fail_over().unwrap();
            }
            (0..world.random.below(4)).for_each(|_| world.tick());
        }
        world.finish();
        world
    }

    fn deploy(&mut self, script: Script, behaviour: usize) {
        let [parts, order] = script.files();
        let files = [
            ("order.ts", order),
            ("parts.ts", parts),
            ("node_modules/each/index.js", PACKAGE.to_owned()),
        ];
        let files = BTreeMap::from(files.map(|(name, text)| (name.to_owned(), text)));
        let compiled = compiler::compile_files("order.ts", &files, &BuildLimits::default());
        let program = compiled
            .unwrap_or_else(|error| panic!("{files:?}\n{:?}", error.diagnostics))
            .program;
        self.sandbox.deploy(&program, &["Order"]).unwrap();
        self.scripts.push(script);
        self.programs.push(program);
        self.behaviours.push(behaviour);
    }

    fn edit(&mut self, version: usize) {
        if version == 2 && self.random.one_in(4) {
            return self.deploy(self.scripts[0].clone(), 0);
        }
        let (mut script, mut behaviour) = (
            self.scripts[version - 1].clone(),
            self.behaviours[version - 1],
        );
        let odds = self.random.pick(&[1, 2, u64::MAX]);
        for edit in 0..=self.random.below(4) {
            if self.random.one_in(odds) {
                script.change(&mut self.random, 10 * version as u64 + edit);
                behaviour = version;
            } else {
                script.refactor(&mut self.random);
            }
        }
        self.deploy(script, behaviour);
    }

    fn start(&mut self) {
        let (id, rank, fails) = (
            self.orders.len(),
            2 + self.random.below(2),
            self.random.one_in(3),
        );
        let config =
            format!(r#"{{"id":{id},"rank":{rank},"fails":{fails},"lines":[10,20,30,40]}}"#);
        let address = Address::parse(Namespace::default(), &format!("Order/{id}")).unwrap();
        self.sandbox
            .start(&self.programs[0], &address, json(&config))
            .unwrap();
        self.sandbox.advance(self.now_ms).unwrap();
        self.orders.push(Order {
            config,
            versions: vec![0],
            ..Order::default()
        });
    }

    fn views(&self) -> Vec<(usize, InstanceView)> {
        let all = query::instances(
            self.sandbox.state(),
            &Namespace::default(),
            None,
            None,
            usize::MAX,
        )
        .unwrap();
        all.into_iter()
            .map(|view| (view.address.key().unwrap().parse().unwrap(), view))
            .collect()
    }

    fn running(&self) -> Vec<(usize, InstanceView)> {
        let mut views = self.views();
        views.retain(|(_, view)| {
            view.status == InstanceStatus::Running
                && view.display_status() != DisplayStatus::Suspended
        });
        views
    }

    fn tick(&mut self) {
        let (running, replies) = (
            self.running(),
            std::mem::take(&mut self.sandbox.services_mut().replies),
        );
        self.now_ms += TICK_MS;
        self.sandbox.advance(self.now_ms).unwrap();
        for (request, reply) in replies {
            self.sandbox
                .report(request, RequestEvent::Answer(Some(Body::from_data(reply))))
                .unwrap();
        }
        for (id, view) in running {
            let version = *self.orders[id].versions.last().unwrap();
            if query::run(&self.programs[version], &view)
                .unwrap()
                .unwrap()
                .accepts_messages()
            {
                let message = InjectedMessage {
                    to: view.address,
                    from: None,
                    body: json(r#"{"tip":7}"#),
                    intent: Intent::Send,
                };
                self.sandbox.inject(message).unwrap();
            }
        }
        self.sandbox.advance(self.now_ms).unwrap();
    }

    fn migrate(&mut self, version: usize) {
        let (new, mut plans) = (&self.programs[version], BTreeMap::new());
        for (id, view) in self
            .running()
            .into_iter()
            .filter(|(_, view)| view.program.0 != new.hash().0)
        {
            let order = &mut self.orders[id];
            let from = *order.versions.last().unwrap();
            let mut check = |flags: &str| {
                let plan = plans.entry((from, flags.to_owned()));
                let plan = plan.or_insert_with(|| {
                    Plan::new(&self.programs[from], new, "Order", accepting(flags)).unwrap()
                });
                let checked = self
                    .sandbox
                    .check_migration(&view, new, plan)
                    .unwrap()
                    .unwrap();
                assert_eq!(
                    self.sandbox.apply_migration(&view, plan, &checked).unwrap(),
                    checked.outcome.is_ok()
                );
                (checked.outcome.map(drop), checked.differences)
            };
            let (outcome, differences) = check("");
            let moved = match &outcome {
                Ok(()) if differences.is_empty() => Move::Silent,
                Ok(()) => Move::Warned,
                Err(vm::migration::Blocker::Differs { accept, .. }) if self.random.one_in(2) => {
                    assert_eq!(check(accept).0, Ok(()), "--accept {accept} must be enough");
                    Move::Accepted
                }
                Err(_) => Move::Refused,
            };
            let has_differed = order.moves.iter().any(|(moved, _)| *moved > Move::Silent);
            order.moves.push((
                moved,
                match (
                    self.behaviours[from] == self.behaviours[version],
                    view.history_first > 1,
                ) {
                    (true, false) if has_differed => "refactoring after a difference",
                    (true, false) => "refactoring",
                    (true, true) => "refactoring, pruned",
                    (false, false) => "change",
                    (false, true) => "change, pruned",
                },
            ));
            order
                .reports
                .push(format!("step {}: {outcome:?} {differences:?}", view.step));
            order
                .versions
                .extend((moved != Move::Refused).then_some(version));
        }
    }

    fn finish(&mut self) {
        for _ in 0..TICKS_MAX {
            if self.running().is_empty() {
                break;
            }
            self.tick();
        }
        for (id, view) in self.views() {
            let result = view.result.map(|result| result.data().unwrap().to_json());
            let result = result
                .or(view.error.map(|error| error.message))
                .expect("every run ends");
            let ledger = &mut self.orders[id].ledger;
            *ledger = self
                .sandbox
                .services_mut()
                .ledgers
                .remove(&id.to_string())
                .unwrap_or_default();
            ledger.push(format!("result:{result}"));
            ledger.sort();
        }
        self.orders.retain(|order| !order.moves.is_empty());
    }
}
