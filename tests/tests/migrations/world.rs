//! Runs the orders of one seed in a sandbox. Every wait takes one tick, and one order starts in each.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster::Body;
use cluster::dispatch::{Dispatch, RequestEvent, ServiceError};
use cluster::query::{self, InstanceView, MigrationCheck};
use cluster::record::{DisplayStatus, InstanceStatus};
use sandbox::{Address, ExternalServices, InjectedMessage, Namespace, Sandbox, Settings};
use stored_programs::Sources;
use transport::MessageId;
use vm::migration::{AcceptedRisks, Checked, Checker, Plan};
use vm::{BuildLimits, Data, Intent, Limits, Program, StepKey};

use crate::migrations::random::Random;
use crate::migrations::reference::Ledger;
use crate::migrations::script::{Form, Kind, PACKAGE, Script};

const TICK_MS: u64 = 10;
const TICKS_MAX: usize = 200;
/// The id of the order that an actor takes after the deploys is this much above that of its first.
const NEXT_ID: usize = 1_000;

/// Performs one request per idempotency key. It loses its first answer to each `verify`.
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
        let is_new = self.keys.insert(request.key);
        match amount.as_array() {
            _ if !is_new => {}
            Some(lines) => ledger.extend(
                lines
                    .iter()
                    .map(|line| format!("line {id} {}:1", line.to_json())),
            ),
            None => ledger.push(format!("{name} {id}:{}", amount.to_json())),
        }
        if is_new && *name == *"verify" {
            let error = ServiceError::new(cluster::codes::SERVICE_ERROR, "no answer", true);
            return Some(RequestEvent::Error(error));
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
    /// Whether it is suspended before a retry whose request has changed.
    pub has_stopped: bool,
    /// The ledger of the order that an actor has taken after the deploys.
    pub next_ledger: Option<Ledger>,
}

/// Where the programs of a seed come from.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Origin {
    Compiler,
    Archive,
    /// The first program is the stored one of this seed, and later ones are compiled.
    FirstFromArchive {
        script_seed: u64,
    },
}

pub(crate) struct World {
    origin: Origin,
    pub form: Form,
    random: Random,
    sandbox: Sandbox<Bank>,
    now_ms: u64,
    pub scripts: Vec<Script>,
    programs: Vec<Arc<Program>>,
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

/// Like [`Sandbox::check_migration`], but without decoding the programs again for every run.
fn check_move(
    sandbox: &Sandbox<Bank>,
    programs: &[Arc<Program>],
    view: &InstanceView,
    plan: &Plan,
    now_ms: u64,
) -> Checked {
    let program = |hash| programs.iter().find(|program| program.hash().0 == hash);
    let old = program(view.program.0).unwrap();
    let new = program(plan.to().0).unwrap();
    let settings = Settings::default();
    let check = MigrationCheck {
        reader: sandbox.state(),
        programs: &|id| Ok(program(id.0).cloned()),
        new,
        now_ms: settings.now_ms + now_ms,
        limits: &settings.limits,
        is_busy: false,
    };
    let run = query::run(old, view).unwrap().unwrap();
    check
        .check(&mut Checker::new((old, new), plan), view, &run)
        .unwrap()
}

impl World {
    pub(crate) fn run(seed: u64, form: Form, origin: Origin) -> World {
        let mut world = World {
            origin,
            form,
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
        let script = match origin {
            Origin::FirstFromArchive { script_seed } => {
                Script::generate(&mut Random(script_seed), form)
            }
            Origin::Compiler | Origin::Archive => Script::generate(&mut world.random, form),
        };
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
        let is_stored = match self.origin {
            Origin::Compiler => false,
            Origin::Archive => true,
            Origin::FirstFromArchive { .. } => self.programs.is_empty(),
        };
        let program = if is_stored {
            Sources::files("order.ts", files).program("generated-migrations")
        } else {
            compiler::compile_files("order.ts", &files, &BuildLimits::default())
                .unwrap_or_else(|error| panic!("{files:?}\n{:?}", error.diagnostics))
                .program
        };
        self.sandbox.deploy(&program, &["Order"]).unwrap();
        self.scripts.push(script);
        self.programs.push(Arc::new(program));
        self.behaviours.push(behaviour);
    }

    fn edit(&mut self, version: usize) {
        if version == 2 && self.random.one_in(4) {
            // A deploy that removes a field would be refused.
            let first = Script {
                has_new_fields: self.scripts[1].has_new_fields,
                ..self.scripts[0].clone()
            };
            return self.deploy(first, 0);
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
        match self.form {
            Form::Act => self
                .sandbox
                .start(&self.programs[0], &address, json(&config))
                .unwrap(),
            Form::Workflow | Form::WorkflowClass => {
                self.sandbox.start_once(&address, json(&config)).unwrap();
            }
            Form::Actor => self.place(address, &config),
        }
        self.sandbox.advance(self.now_ms).unwrap();
        self.orders.push(Order {
            config,
            versions: vec![0],
            ..Order::default()
        });
    }

    fn send(&mut self, to: Address, body: &str) {
        let message = InjectedMessage {
            to,
            from: None,
            body: json(body),
            intent: Intent::Send,
        };
        self.sandbox.inject(message).unwrap();
    }

    fn place(&mut self, actor: Address, config: &str) {
        self.send(actor, &format!(r#"{{"type":"place","args":[{config}]}}"#));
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
        views.retain(|(id, view)| {
            // Only an actor emits, after each of its orders.
            let placed = 1 + u64::from(self.orders[*id].next_ledger.is_some());
            view.emitted < placed
                && view.status == InstanceStatus::Running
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
        for (_, view) in running {
            if let Some(tip) = self.tip_for(&view) {
                self.send(view.address, tip);
            }
        }
        self.sandbox.advance(self.now_ms).unwrap();
    }

    fn version_of(&self, view: &InstanceView) -> usize {
        let mut programs = self.programs.iter();
        programs
            .position(|program| program.hash().0 == view.program.0)
            .unwrap()
    }

    /// Returns the message for which a run may be waiting.
    fn tip_for(&self, view: &InstanceView) -> Option<&'static str> {
        match self.form {
            Form::Act => {
                let run = query::run(&self.programs[self.version_of(view)], view)
                    .unwrap()
                    .unwrap();
                run.accepts_messages().then_some(r#"{"tip":7}"#)
            }
            Form::Workflow => None,
            Form::WorkflowClass | Form::Actor => {
                let mut parts = self.scripts.iter().flat_map(|script| &script.parts);
                parts
                    .any(|part| part.kind == Kind::Receive)
                    .then_some(r#"{"type":"tip","args":[]}"#)
            }
        }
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
                let checked = check_move(&self.sandbox, &self.programs, &view, plan, self.now_ms);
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
                // Actors are deployed without flags, so this method finishes in the old code.
                Err(_) if self.form == Form::Actor => Move::Refused,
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

    fn run_to_end(&mut self) {
        for _ in 0..TICKS_MAX {
            if self.running().is_empty() {
                break;
            }
            self.tick();
        }
    }

    /// Lets the idle actors follow the last deploy, and repeats the order of each under another id.
    fn place_next_orders(&mut self) {
        let name = Address::bare(Namespace::default(), "Order").unwrap();
        let (new, olds) = self.programs.split_last().unwrap();
        for old in olds.iter().filter(|old| old.hash() != new.hash()) {
            let plan = Plan::new(old, new, "Order", AcceptedRisks::default()).unwrap();
            self.sandbox.migrate(&name, old, &plan).unwrap();
        }
        for (id, view) in self.views() {
            let order = &mut self.orders[id];
            let mut config: serde_json::Value = serde_json::from_str(&order.config).unwrap();
            config["id"] = (NEXT_ID + id).into();
            order.next_ledger = Some(Ledger::new());
            self.place(view.address, &config.to_string());
        }
    }

    /// Returns the result or the error of an instance's order. `number` counts the orders of an actor.
    fn result(&self, view: &InstanceView, number: usize) -> String {
        if let Some(error) = &view.error {
            return error.message.clone();
        }
        if self.form != Form::Actor {
            let result = view.result.as_ref().expect("every run ends");
            return result.data().unwrap().to_json();
        }
        let version = self.version_of(view);
        let states = query::open_states(&self.programs[version], view).unwrap();
        let results = states[0].property(self.scripts[version].results_field());
        let results: Vec<String> = serde_json::from_str(&results.unwrap().to_json()).unwrap();
        results.get(number).expect("every method ends").clone()
    }

    fn take_ledger(&mut self, id: usize, result: &str) -> Ledger {
        let ledgers = &mut self.sandbox.services_mut().ledgers;
        let mut ledger = ledgers.remove(&id.to_string()).unwrap_or_default();
        ledger.push(format!("result:{result}"));
        ledger.sort();
        ledger
    }

    fn finish(&mut self) {
        self.run_to_end();
        if self.form == Form::Actor {
            self.place_next_orders();
            self.run_to_end();
        }
        for (id, view) in self.views() {
            self.orders[id].ledger = self.take_ledger(id, &self.result(&view, 0));
            if self.form == Form::Actor {
                let next = self.take_ledger(NEXT_ID + id, &self.result(&view, 1));
                self.orders[id].next_ledger = Some(next);
            } else {
                self.orders[id].has_stopped = view.error.is_some_and(|error| error.code == "E0364");
            }
        }
        self.orders.retain(|order| !order.moves.is_empty());
    }
}
