//! Runs one test case: two instances of a generated script run under random service replies, timeouts, operator
//! actions, leader changes and migrations, and then without faults until they end.

use std::collections::{BTreeMap, BTreeSet};

use cluster::ProgramId;
use cluster::query::{self, InstanceView};
use cluster::record::{InstanceStatus, TurnInput};
use sandbox::{Address, Event, InjectedMessage, Namespace, Sandbox, SandboxError, Settings};
use stored_programs::Sources;
use tests::random::Random;
use vm::Semantics;
use vm::migration::{AcceptedRisks, Plan};
use vm::{BuildLimits, CallId, Data, Intent, Program, Source, Worker};

use crate::side_effects::bank::Bank;
use crate::side_effects::generate::Generator;
use crate::side_effects::script::{Form, Id, Script};
use crate::side_effects::trace::{Action, Entry, Trace, Violation, Violations};

const FAULT_STEPS_MAX: usize = 50;
const DRAIN_STEPS_MAX: usize = 3_000;
const VERSIONS_MAX: usize = 3;

/// The semantics version of a test case, the migration risks that it accepts, and the form of its script.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rules {
    pub semantics: Semantics,
    pub accepted: AcceptedRisks,
    pub form: Form,
}

pub(crate) struct World {
    sandbox: Sandbox<Bank>,
    rules: Rules,
    random: Random,
    generator: Generator,
    script: Script,
    programs: Vec<Program>,
    roots: Vec<Address>,
    restarts: BTreeMap<Address, u32>,
    /// The calls that started before the current simulation step.
    calls: BTreeSet<CallId>,
    now_ms: u64,
    pub trace: Trace,
    pub violations: Violations,
    pub moved: u64,
}

/// Returns whether an error code stands for a cancellation, a timeout, a refusal or a `throw` of the script.
fn is_expected(code: &str) -> bool {
    use vm::codes::{CHILD_FAILED, SERVICE_REFUSED, TIMED_OUT};
    code.starts_with("E-")
        || [
            CHILD_FAILED.code,
            SERVICE_REFUSED.code,
            TIMED_OUT.code,
            "E0301",
        ]
        .contains(&code)
}

impl World {
    pub(crate) fn run(script_seed: u64, seed: u64, rules: Rules) -> World {
        let mut generator = Generator::new(script_seed, rules.form);
        let settings = Settings {
            seed,
            semantics: rules.semantics,
            ..Settings::default()
        };
        let root = |key| {
            Address::bare(Namespace::default(), "Root")
                .unwrap()
                .with_key(key)
                .unwrap()
        };
        let mut world = World {
            sandbox: Sandbox::empty(settings, Bank::new(seed)).unwrap(),
            rules,
            random: Random::new(seed.rotate_left(32)),
            script: generator.script(),
            generator,
            programs: Vec::new(),
            roots: vec![root("a"), root("b")],
            restarts: BTreeMap::new(),
            calls: BTreeSet::new(),
            now_ms: 0,
            trace: Trace::default(),
            violations: Vec::new(),
            moved: 0,
        };
        world.sandbox.enable_validation();
        world.deploy();
        for root in &world.roots {
            world
                .sandbox
                .start(&world.programs[0], root, Data::Undefined)
                .unwrap();
        }
        world.pass(0);
        for _ in 0..world.random.below(FAULT_STEPS_MAX) {
            world = world.step();
        }
        if rules.form != Form::Tree {
            world.sandbox.disable_cache();
        }
        world.drain();
        world.finish();
        world
    }

    fn deploy(&mut self) {
        let text = self.script.text();
        let source = Source::new(format!("v{}.js", self.programs.len()), text.source.clone());
        let program = if self.rules.form == Form::Tree {
            compiler::compile(&source, &BuildLimits::default())
                .unwrap_or_else(|errors| panic!("{}\n{errors:?}", text.source))
                .program
        } else {
            Sources::script(&source.name, &source.text).program("generated-side-effects")
        };
        let names: &[&str] = match self.rules.form {
            Form::Tree => &["Root"],
            _ => &["Root", "Teller"],
        };
        self.sandbox.deploy(&program, names).unwrap();
        self.programs.push(program);
        self.trace.versions.push(text);
    }

    fn step(mut self) -> World {
        if self.rules.form != Form::Tree {
            self.sandbox.disable_cache();
        }
        let root = self.roots[self.random.below(self.roots.len())].clone();
        match self.random.below(100) {
            0..50 => {
                let open = self.sandbox.services().answers.len();
                let at = self.random.below(open.max(1));
                self.answer(at);
            }
            50..68 => {
                let ms = [50, 300, 1100][self.random.below(3)];
                self.pass(ms);
            }
            68..82 => self.send_messages(&root),
            82..84 => self.operate(&root, None, |sandbox| sandbox.stop(&root, true)),
            84 => self.operate(&root, Some(0), |sandbox| sandbox.stop(&root, false)),
            85 => self.operate(&root, Some(1), |sandbox| sandbox.restart(&root)),
            86..90 => {
                self.sandbox.services_mut().answers.clear();
                self.sandbox = self.sandbox.fail_over().unwrap();
                self.observe();
            }
            90..94 if self.rules.form != Form::Tree => self.repeat_or_lose_reply(),
            _ if self.rules.form != Form::Tree => {}
            _ if self.programs.len() < VERSIONS_MAX => self.migrate(),
            _ => {}
        }
        self
    }

    fn answer(&mut self, at: usize) {
        if at < self.sandbox.services().answers.len() {
            let (request, event) = self.sandbox.services_mut().answers.remove(at);
            self.sandbox.report(request, event).unwrap();
            // A reply releases queued requests before the worker sees it, so they are not late even if it ends their
            // calls.
            self.sandbox.services_mut().first_dispatches.clear();
            self.observe();
        }
    }

    /// Delivers a reply again, or replaces one with the report of an attempt that got no response.
    fn repeat_or_lose_reply(&mut self) {
        let bank = self.sandbox.services_mut();
        let at = self.random.below(bank.answers.len().max(1));
        match (self.random.below(2), bank.answers.get(at).cloned()) {
            (_, None) => return,
            (0, Some(reply)) => bank.answers.push(reply),
            (_, Some((request, _))) => bank.lose_reply(at, request),
        }
        self.answer(at);
    }

    /// Advances the clock from timer to timer.
    fn pass(&mut self, ms: u64) {
        let until_ms = self.now_ms + ms;
        loop {
            self.now_ms = self
                .sandbox
                .next_due_ms()
                .map_or(until_ms, |due_ms| due_ms.min(until_ms));
            self.sandbox.advance(self.now_ms).unwrap();
            self.observe();
            if self.now_ms == until_ms {
                return;
            }
        }
    }

    fn send_messages(&mut self, root: &Address) {
        for wait in self.trace.versions[0].waits.clone() {
            let view = self
                .view(root)
                .filter(|view| view.status == InstanceStatus::Running);
            if view.is_some_and(|view| view.mailbox < 4 || self.worker(&view).accepts_messages()) {
                let message = InjectedMessage {
                    to: root.clone(),
                    from: None,
                    body: Data::text(format!("w{wait}")),
                    intent: Intent::Existing,
                };
                self.sandbox.inject(message).unwrap();
                self.observe();
            }
        }
    }

    /// Applies an operator command to a running instance. `new_runs` is `Some(0)` for a kill and `Some(1)` for a
    /// restart.
    fn operate(
        &mut self,
        root: &Address,
        new_runs: Option<u32>,
        command: impl FnOnce(&mut Sandbox<Bank>) -> Result<(), SandboxError>,
    ) {
        if self
            .view(root)
            .is_none_or(|view| view.status != InstanceStatus::Running)
        {
            return;
        }
        if let Some(new_runs) = new_runs {
            self.record(root, Vec::new(), Action::Kill);
            *self.restarts.entry(root.clone()).or_default() += new_runs;
        }
        command(&mut self.sandbox).unwrap();
        self.observe();
    }

    fn migrate(&mut self) {
        self.script = self.generator.edited(&self.script);
        self.deploy();
        for view in self.running() {
            let (old, new) = (
                &self.programs[self.version(&view)],
                self.programs.last().unwrap(),
            );
            let Ok(plan) = Plan::new(old, new, &view.worker, self.rules.accepted) else {
                continue;
            };
            self.moved += self.sandbox.migrate(&view.address, old, &plan).unwrap();
            let now = self.view(&view.address).unwrap();
            if now.program != view.program {
                let line = self.worker(&now).waits_at(new).map_or(0, |(_, at)| at.line);
                self.record(&view.address, Vec::new(), Action::Move(line as usize));
            }
            self.observe();
        }
    }

    fn drain(&mut self) {
        for _ in 0..DRAIN_STEPS_MAX {
            if !self.sandbox.services().answers.is_empty() {
                self.answer(0);
            } else if self.running().is_empty() {
                return;
            } else {
                // Wait longer than the scripts' `debounce`, or repeated messages would postpone it forever.
                self.pass(250);
                for root in self.roots.clone() {
                    self.send_messages(&root);
                }
            }
        }
    }

    /// Adds the events of the last step to the trace, and checks the requests that it dispatched.
    fn observe(&mut self) {
        for request in std::mem::take(&mut self.sandbox.services_mut().first_dispatches) {
            let (Some(call), Some(from)) = (request.call, &request.from) else {
                continue;
            };
            let view = self
                .view(from)
                .filter(|view| view.status == InstanceStatus::Running);
            let is_open =
                view.is_some_and(|view| self.worker(&view).calls().any(|open| open == call));
            // A leader does not send a request whose deadline has passed.
            let now_ms = Settings::default().now_ms + self.now_ms;
            let is_sent = request
                .deadline_ms
                .is_none_or(|deadline_ms| deadline_ms > now_ms);
            if is_sent && !is_open && self.calls.contains(&call) {
                let description = format!("{} of {from}", request.body.data().unwrap().to_json());
                self.violations.push((Violation::SentAfterEnd, description));
            }
        }
        for event in self.sandbox.take_events() {
            match event {
                Event::Sent {
                    from,
                    message,
                    intent,
                    ..
                } => self.sent(&from, &message, intent),
                Event::Spawned { parent, child, .. } => {
                    let id = child.name().trim_start_matches("Child").parse().unwrap();
                    self.record(&parent, Vec::new(), Action::Spawn(id, child));
                }
                _ => {}
            }
        }
    }

    fn sent(&mut self, from: &Address, message: &Data, intent: Intent) {
        let id = |name: &str| {
            let text = message.property(name)?.as_text()?.to_string();
            text[1..].parse::<Id>().ok()
        };
        let key = match intent {
            Intent::Step(key) | Intent::Repeat(key) => Some(key),
            Intent::Request(call, terms) => {
                self.calls.insert(call);
                Some(terms.key)
            }
            _ => None,
        };
        let action = match (id("step").zip(key), id("undo").zip(key), id("committed")) {
            (Some((step, key)), ..) => Action::Do(step, key),
            (_, Some((step, key)), _) => Action::Undo(step, key),
            (.., Some(saga)) => Action::Commit(saga),
            _ => match id("succeeded") {
                Some(step) => Action::Success(step),
                None => return,
            },
        };
        let items = message.property("items").and_then(Data::as_array).unwrap();
        self.record(from, items.to_vec(), action);
    }

    fn record(&mut self, instance: &Address, items: Vec<Data>, action: Action) {
        let entry = Entry {
            run: (
                instance.clone(),
                self.restarts.get(instance).copied().unwrap_or(0),
            ),
            version: self.version(&self.view(instance).unwrap()),
            items,
            action,
        };
        self.trace.entries.push(entry);
    }

    /// Adds each instance's console lines and final status to the trace.
    fn finish(&mut self) {
        self.trace.performed = std::mem::take(&mut self.sandbox.services_mut().performed);
        for view in self.instances() {
            let address = view.address.clone();
            let crash = view.error.iter().filter(|error| !is_expected(&error.code));
            let crash = crash.filter(|_| self.rules.form != Form::Tree);
            self.violations
                .extend(crash.map(|error| (Violation::Crashed, format!("{address}: {error:?}"))));
            let history = query::history(self.sandbox.state(), &address, 0, usize::MAX).unwrap();
            let notes = history.iter().flat_map(|(_, step)| step.console.clone());
            self.trace.notes.insert(address.clone(), notes.collect());
            let versions = history.iter().filter_map(|(_, step)| match step.input {
                TurnInput::Start { program, .. }
                | TurnInput::Restart { program, .. }
                | TurnInput::Migrated { program, .. } => Some(self.version_of(program)),
                _ => None,
            });
            let versions: BTreeSet<usize> = versions.collect();
            let is_idle = history
                .last()
                .is_some_and(|(_, step)| step.input == TurnInput::Idle);
            match view.status {
                InstanceStatus::Running if !self.is_busy(&view) => {}
                InstanceStatus::Running => drop(self.trace.unfinished.insert(address)),
                InstanceStatus::Completed
                    if is_idle && self.worker(&view).calls().next().is_some() =>
                {
                    self.violations
                        .push((Violation::CompletedWhileBusy, address.to_string()));
                }
                InstanceStatus::Completed if !is_idle && self.roots.contains(&address) => {
                    let restarts = self.restarts.get(&address).copied().unwrap_or(0);
                    self.trace.completed.insert((address, restarts), versions);
                }
                _ => {}
            }
        }
    }

    fn instances(&self) -> Vec<InstanceView> {
        query::instances(
            self.sandbox.state(),
            &Namespace::default(),
            None,
            None,
            usize::MAX,
        )
        .unwrap()
    }

    fn running(&self) -> Vec<InstanceView> {
        let mut instances = self.instances();
        instances.retain(|view| view.status == InstanceStatus::Running && self.is_busy(view));
        instances
    }

    /// A class worker never ends, so it counts as finished between handlers.
    fn is_busy(&self, view: &InstanceView) -> bool {
        view.worker != "Teller" || !self.worker(view).accepts_messages()
    }

    fn view(&self, instance: &Address) -> Option<InstanceView> {
        query::instance(self.sandbox.state(), instance).unwrap()
    }

    fn version(&self, view: &InstanceView) -> usize {
        self.version_of(view.program)
    }

    fn version_of(&self, program: ProgramId) -> usize {
        self.programs
            .iter()
            .position(|known| known.hash().0 == program.0)
            .unwrap()
    }

    fn worker(&self, view: &InstanceView) -> Worker {
        let program = &self.programs[self.version(view)];
        cluster::engine::script::run(program, view.snapshot.as_ref().unwrap()).unwrap()
    }
}
