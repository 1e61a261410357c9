//! Tests suspended runs and problem groups with real scripts.

mod stored;

use cluster::dispatch::{Dispatch, RequestEvent};
use cluster::engine::script::ScriptEngine;
use cluster::query::{self, overview};
use cluster::record::{DisplayStatus, Fact, HistoryRecord, TurnInput, TurnOutcome};
use cluster::replay::Replay;
use sandbox::testing::Script;
use sandbox::{
    Address, ExternalServices, InjectedMessage, Namespace, Sandbox, SandboxError, Settings, Status,
};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use vm::Semantics;
use vm::migration::{AcceptedRisks, Plan};
use vm::{Data, Intent, Limits, Program};

/// Answers each request with its own body, except for `"slow"`.
#[derive(Default)]
struct Bank(Vec<Dispatch>);

impl ExternalServices for Bank {
    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent> {
        if !self.0.iter().any(|known| known.key == request.key) {
            self.0.push(request.clone());
        }
        (request.body.data().unwrap() != Data::from("slow"))
            .then(|| RequestEvent::Answer(Some(request.body.clone())))
    }
}

/// A run of `W/1`. In its script, `BUG` stands for an expression that fails until it is fixed.
struct Case {
    sandbox: Sandbox<Bank>,
    source: String,
    compile: Compile,
    at: Address,
}

/// Returns the program of a script in which `BUG` is replaced by an expression.
type Compile = fn(&str, &str) -> Arc<Program>;

fn compile(source: &str, bug: &str) -> Arc<Program> {
    let imports = "import { FinalError, actor, call, saga, sleep, spawn, step, until, workflow } from 'troupe';";
    let text = format!("{imports} {}", source.replace("BUG", bug));
    // A test asks for each of its programs many times.
    static PROGRAMS: Mutex<BTreeMap<String, Arc<Program>>> = Mutex::new(BTreeMap::new());
    let mut programs = PROGRAMS.lock().unwrap();
    let program = programs
        .entry(text)
        .or_insert_with_key(|text| Script::compile("w.js", text).unwrap().program().clone());
    Arc::clone(program)
}

const BUG: &str = "[][0].length";
const FIX: &str = "[].length";

impl Case {
    fn new(worker: &str) -> Case {
        let source = format!("export const W = {worker};");
        Case::under(vm::semantics::LATEST, source, compile)
    }

    fn under(semantics: Semantics, source: String, compile: Compile) -> Case {
        let mut sandbox = Sandbox::empty(
            Settings {
                semantics,
                ..Settings::default()
            },
            Bank::default(),
        )
        .unwrap();
        sandbox.enable_validation();
        sandbox.disable_cache();
        let (program, at) = (
            compile(&source, BUG),
            Address::parse(Namespace::default(), "W/1").unwrap(),
        );
        sandbox.deploy(&program, &["W"]).unwrap();
        sandbox.start(&program, &at, Data::Undefined).unwrap();
        sandbox.advance(0).unwrap();
        Case {
            sandbox,
            source,
            compile,
            at,
        }
    }

    fn program(&self, bug: &str) -> Arc<Program> {
        (self.compile)(&self.source, bug)
    }

    fn send(&mut self, at_ms: u64, json: &str) {
        self.sandbox.advance(at_ms).unwrap();
        let body = Data::from_json(json, &Limits::default()).unwrap();
        self.sandbox
            .inject(InjectedMessage {
                to: self.at.clone(),
                from: None,
                body,
                intent: Intent::Send,
            })
            .unwrap();
    }

    fn report(&mut self, at_ms: u64, event: RequestEvent) {
        self.sandbox.advance(at_ms).unwrap();
        let request = self.sandbox.services().0[0].stamp.id;
        assert!(
            self.sandbox.report(request, event).unwrap(),
            "the call is still open"
        );
    }

    fn deploy(&mut self, new: &Program) -> Plan {
        self.sandbox.deploy(new, &["W"]).unwrap();
        Plan::new(&self.program(BUG), new, "W", AcceptedRisks::default()).unwrap()
    }

    fn fix(&mut self) {
        assert_eq!(self.status(), DisplayStatus::Suspended);
        let plan = self.deploy(&self.program(FIX));
        self.sandbox.resume(&self.at, Some(&plan)).unwrap();
        self.verify();
    }

    fn view(&self) -> query::InstanceView {
        query::instance(self.sandbox.state(), &self.at)
            .unwrap()
            .unwrap()
    }

    fn status(&self) -> DisplayStatus {
        self.view().display_status()
    }

    fn result(&self) -> String {
        self.view().result.unwrap().data().unwrap().to_json()
    }

    fn ledger(&self) -> String {
        let requests = self.sandbox.services().0.iter();
        requests
            .map(|request| request.body.data().unwrap().to_json().replace('"', ""))
            .collect::<Vec<_>>()
            .join(" ")
    }

    fn history(&self) -> Vec<(u64, HistoryRecord)> {
        query::history(self.sandbox.state(), &self.at, 1, 1000).unwrap()
    }

    fn problems(&self) -> Vec<&'static str> {
        let problems =
            overview::problems(self.sandbox.state(), &Namespace::default(), None).unwrap();
        problems
            .groups
            .iter()
            .map(|group| group.key.kind.as_str())
            .collect()
    }

    fn verify(&self) {
        let mut replay = Replay::new(&ScriptEngine, self.at.clone(), Limits::default());
        for (number, step) in self.history() {
            if let TurnInput::Start { program, .. } | TurnInput::Migrated { program, .. } =
                step.input
            {
                let bytes = query::installed_program(self.sandbox.state(), program)
                    .unwrap()
                    .unwrap();
                replay.add_program(program, &bytes).unwrap();
            }
            replay.step(number, &step, &vm::tables::NoRows).unwrap();
        }
        assert_eq!(replay.replayed().first_difference, None);
        assert_eq!(replay.snapshot(), self.view().snapshot);
    }
}

const SAGA: &str = "workflow(async () => saga(async () => {
    await step('charge', () => call('Bank', 'charge'), { undo: () => call('Bank', 'refund') });
    const total = BUG;
    await call('Bank', 'ship');
    return total;
}))";

const WAKE: &str = r#"{ "type": "wake" }"#;

#[test]
fn each_kind_of_input_is_kept_through_a_failover_and_delivered_again() {
    for (wait, ledger) in [
        ("", "ship"),
        ("await sleep(5);", "ship"),
        ("await until(() => this.isAwake);", "ship"),
        ("await call('Bank', 'charge');", "charge ship"),
    ] {
        let mut case = Case::new(&format!(
            "workflow(class {{
                async run() {{ {wait} const n = BUG; await call('Bank', 'ship'); return n; }}
                wake() {{ this.isAwake = true; }}
            }})"
        ));
        if wait.contains("until") {
            case.send(1, WAKE);
        }
        assert_input_is_kept(case, ledger);
    }
}

#[track_caller]
fn assert_input_is_kept(mut case: Case, ledger: &str) {
    case.sandbox.advance(60_000).unwrap();
    case.sandbox = case.sandbox.fail_over().unwrap();
    case.sandbox.resume(&case.at, None).unwrap();
    assert_eq!(case.problems(), ["suspended"], "{}", case.source);
    let counts = query::instance_counts(case.sandbox.state(), None, None)
        .unwrap()
        .unwrap();
    assert!(
        counts[0]
            .1
            .all()
            .all(|(status, count)| count == u64::from(status == DisplayStatus::Suspended))
    );
    let kept = case.history().pop().unwrap().1.stamp.id;
    case.fix();
    assert_eq!(
        (case.result().as_str(), case.ledger().as_str()),
        ("0", ledger)
    );
    assert!(
        case.history()
            .iter()
            .any(|(_, step)| step.stamp.id == kept && step.outcome == TurnOutcome::Waiting)
    );
    assert!(case.problems().is_empty());
    assert!(
        query::dead_letters(case.sandbox.state(), 0, 9)
            .unwrap()
            .is_empty()
    );
}

#[test]
fn held_inputs_keep_their_order() {
    let worker = "workflow(class {
        seen = [];
        wake() { this.seen.push('message'); }
        async run() {
            const { seen } = this;
            const all = Promise.all([
                call('Bank', 'slow').then(() => seen.push('reply')),
                sleep(50).then(() => seen.push('timer')),
                until(() => seen.includes('message')),
            ]);
            await sleep(1);
            seen.push(BUG);
            await all;
            return seen.join();
        }
    })";
    for (message_ms, reply_ms, order) in [
        (10, 20, "message,reply,timer"),
        (10, 60, "message,timer,reply"),
        (20, 10, "reply,message,timer"),
        (60, 10, "reply,timer,message"),
        (60, 70, "timer,message,reply"),
        (70, 60, "timer,reply,message"),
    ] {
        let mut case = Case::new(worker);
        for ms in (10..100).step_by(10) {
            if ms == message_ms {
                case.send(ms, WAKE);
            }
            if ms == reply_ms {
                case.report(ms, RequestEvent::Answer(None));
            }
        }
        case.sandbox.advance(100).unwrap();
        case.fix();
        assert_eq!(case.result(), format!("\"0,{order}\""));
    }
}

#[test]
fn a_migration_alone_or_a_refused_one_leaves_the_run_suspended() {
    let mut case = Case::new(SAGA);
    let other = case.deploy(&compile("export const W = workflow(async () => 1);", FIX));
    let before = case.view();
    let refused = case.sandbox.resume(&case.at, Some(&other));
    assert!(
        matches!(refused, Err(SandboxError::Refused(refusal)) if refusal.code == "E-not-resumed")
    );
    assert_eq!(case.view(), before);

    let plan = case.deploy(&case.program(FIX));
    assert_eq!(
        case.sandbox
            .migrate(&case.at, &case.program(BUG), &plan)
            .unwrap(),
        1
    );
    assert_eq!(case.ledger(), "charge");
    case.fix();
    assert_eq!(case.ledger(), "charge ship");
}

#[test]
fn a_cancel_undoes_the_steps_and_a_kill_or_restart_reports_them() {
    check_stops(|| Case::new(SAGA));

    let mut unstarted = Case::new("workflow(async () => BUG)");
    unstarted.sandbox.stop(&unstarted.at, true).unwrap();
    assert_eq!(unstarted.view().error.unwrap().code, vm::CANCELLED);
}

/// `start` gives a run that has charged in a saga, and is suspended before it ships.
fn check_stops(start: fn() -> Case) {
    let mut cancelled = start();
    cancelled.sandbox.stop(&cancelled.at, true).unwrap();
    assert_eq!(
        (cancelled.status(), cancelled.ledger().as_str()),
        (DisplayStatus::Killed, "charge refund")
    );
    assert!(cancelled.problems().is_empty());
    cancelled.verify();

    let mut killed = start();
    killed.sandbox.stop(&killed.at, false).unwrap();
    assert_eq!(
        (killed.ledger().as_str(), killed.problems()[0]),
        ("charge", "unresolved")
    );
    killed.sandbox.advance(365 * 86_400_000).unwrap();
    assert!(
        killed.problems().is_empty(),
        "problems expire with their instance"
    );

    let mut restarted = start();
    restarted.deploy(&restarted.program(FIX));
    restarted.sandbox.restart(&restarted.at).unwrap();
    assert_eq!(
        (restarted.ledger().as_str(), restarted.problems()[0]),
        ("charge charge ship", "unresolved")
    );
}

#[test]
fn an_actor_continues_its_method_and_then_its_mailbox() {
    let mut case = Case::new(
        "actor(class { async pay(n) { await call('Bank', n); const more = BUG; await call('Bank', n * 10 + more); } })",
    );
    case.send(1, r#"{ "type": "pay", "args": [1] }"#);
    case.send(2, r#"{ "type": "pay", "args": [2] }"#);
    case.sandbox.advance(600_000).unwrap();
    case.fix();
    assert_eq!(
        (case.status(), case.ledger().as_str()),
        (DisplayStatus::Waiting, "1 10 2 20")
    );
}

#[test]
fn a_failed_handler_is_a_fact_a_problem_and_a_dead_letter() {
    let mut case = Case::new(
        "actor(class { async pay() { await call('Bank', 1); throw new FinalError('no'); } })",
    );
    case.send(1, r#"{ "type": "pay" }"#);
    let facts: Vec<Fact> = case
        .history()
        .into_iter()
        .flat_map(|(_, step)| step.details.facts)
        .collect();
    let [Fact::Call(call), Fact::HandlerFailed(failed)] = &facts[..] else {
        panic!("{facts:?}")
    };
    assert_eq!(
        (call.key, failed.handler.as_str()),
        (Some(case.sandbox.services().0[0].key), "pay")
    );
    assert_eq!(case.problems(), ["handler-failed"]);
    assert_eq!(
        query::dead_letters(case.sandbox.state(), 0, 9)
            .unwrap()
            .len(),
        1
    );
}

#[test]
fn a_test_fixes_a_child_while_its_parent_waits() {
    let source = "
        const Child = workflow(async () => { await sleep(1); return BUG; });
        export const W = workflow(async () => 1 + await spawn(Child));";
    let mut worker = Script::of(compile(source, BUG)).start().unwrap();
    worker.advance(1000).unwrap();
    assert_eq!(
        (worker.status(), worker.failures().len()),
        (Status::Waiting, 1)
    );
    worker
        .resume(Some(&Script::of(compile(source, FIX))))
        .unwrap();
    assert_eq!(worker.result(), Some(1.into()));
    assert!(worker.resume(None).is_err());
}
