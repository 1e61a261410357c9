//! Tests which rules a command tree follows in each kind of program, and its migration between them.

use std::collections::BTreeMap;

use sandbox::{Address, Event, InjectedMessage, Namespace, NoServices, Sandbox, Settings};
use vm::migration::{AcceptedRisks, Plan};
use vm::program::Content;
use vm::stored::Rules;
use vm::{BuildLimits, Data, Intent, Limits, Program, Semantics};

/// Removes each message that it receives from its list, and prints what is left.
const QUEUE: &str = "export const Queue = act(() => withState(() => [{ id: 1 }, { id: 2 }], queue =>
    whileLoop(() => waitFor(m => m.id, item => modifyState(queue, computeState([item], done => list => {
        const left = list.filter(it => it !== done);
        console.log(left.length);
        return left;
    })))), { as: 'queue' }), { daemon: true });";
const CLASS: &str = "class Unused {}";
const WORKFLOW: &str =
    "import { workflow } from 'troupe'; export const Flow = workflow(async () => 1);";

fn compile(addition: &str) -> Program {
    let files = BTreeMap::from([("main.js".to_owned(), format!("{QUEUE}{addition}"))]);
    let compiled = compiler::compile_files("main.js", &files, &BuildLimits::default());
    compiled.ok().unwrap().program
}

/// Returns a program as an earlier release stores it: without the rules of its trees, and in an earlier edition.
fn as_stored(program: &Program, edition: Rules) -> Program {
    let mut content = Content {
        code: program.code().clone(),
        workers: program.workers().cloned().collect(),
        names_used: Vec::new(),
    };
    let operands = &mut content.workers[0].code.operands;
    operands.truncate(operands.len() - 5);
    if let Some(standard) = &mut content.code.standard {
        standard.rules = edition;
    }
    Program::new(content, &Limits::default()).unwrap()
}

fn queue() -> Address {
    Address::parse(Namespace::default(), "Queue/default").unwrap()
}

fn sandbox_of(semantics: Semantics) -> Sandbox<NoServices> {
    let settings = Settings {
        semantics,
        ..Settings::default()
    };
    Sandbox::empty(settings, NoServices).unwrap()
}

fn deployed(program: &Program) -> Sandbox<NoServices> {
    let mut sandbox = sandbox_of(vm::semantics::LATEST);
    sandbox.deploy(program, &["Queue"]).unwrap();
    sandbox
}

/// Sends a message, and returns the printed lines and the codes of dead letters.
fn send(sandbox: &mut Sandbox<NoServices>, json: &str) -> Vec<String> {
    let message = InjectedMessage {
        to: queue(),
        from: None,
        body: Data::from_json(json, &Limits::default()).unwrap(),
        intent: Intent::Send,
    };
    sandbox.inject(message).unwrap();
    sandbox.advance(0).unwrap();
    let events = sandbox.take_events().into_iter();
    let lines = events.filter_map(|event| match event {
        Event::Console { line, .. } => Some(line),
        Event::DeadLetter { cause, .. } => Some(cause.code),
        _ => None,
    });
    lines.collect()
}

#[test]
fn a_tree_is_neither_a_workflow_nor_an_actor_and_accepts_no_guessable_placeholder() {
    for program in ["", CLASS, WORKFLOW].map(compile) {
        let tree = program.worker("Queue").unwrap();
        assert!(tree.is_tree() && !program.is_workflow(tree) && !program.is_actor("Queue"));
        assert_eq!(program.rules_of("Queue"), Rules::Edition1);
        assert!(!program.accepts_guessable_placeholders());
    }
}

#[test]
fn a_stored_tree_keeps_its_rules() {
    let program = as_stored(&compile(CLASS), Rules::Edition1);
    assert!(program.accepts_guessable_placeholders());
    let mut sandbox = deployed(&program);
    assert_eq!(send(&mut sandbox, r#"{"id":1}"#), ["2"]);
    assert_eq!(send(&mut sandbox, r#"{"other":1}"#), [""; 0]);
}

#[test]
fn a_held_upgrade_runs_a_restricted_tree_as_the_last_release_does_and_refuses_a_standard_one() {
    let mut sandbox = sandbox_of(Semantics::new(7));
    for addition in [CLASS, WORKFLOW] {
        let refusal = sandbox.deploy(&compile(addition), &["Queue"]).unwrap_err();
        assert!(
            refusal.to_string().contains("needs semantics version 8"),
            "{refusal}"
        );
    }
    sandbox.deploy(&compile(""), &["Queue"]).unwrap();
    assert_eq!(send(&mut sandbox, r#"{"other":1}"#), [""; 0]);
}

#[test]
fn a_running_tree_migrates_from_any_program_to_any_new_one() {
    let new = ["", CLASS, WORKFLOW].map(compile);
    let stored = [
        as_stored(&new[0], Rules::Edition1),
        as_stored(&new[1], Rules::Edition1),
        as_stored(&new[1], Rules::Edition2),
    ];
    for old in stored.iter().chain(&new) {
        for new in new.iter().filter(|it| it.hash() != old.hash()) {
            let mut sandbox = deployed(old);
            assert_eq!(send(&mut sandbox, r#"{"id":3}"#), ["2"]);
            sandbox.deploy(new, &["Queue"]).unwrap();
            let plan = Plan::new(old, new, "Queue", AcceptedRisks::default()).unwrap();
            assert_eq!(sandbox.migrate(&queue(), old, &plan).unwrap(), 1);
            assert_eq!(send(&mut sandbox, r#"{"id":1}"#), ["1"]);
            assert_eq!(send(&mut sandbox, r#"{"other":1}"#), ["E-unaccepted"]);
        }
    }
}

#[test]
fn a_run_does_not_combine_the_requests_of_two_programs() {
    let order = |(deposit, rest): (u32, u32)| {
        compile(&format!(
            "export const Order = act(() => withState(() => {deposit}, cents => sequence(() => [
                send(Bank, readState(cents, deposit => ({{ deposit }}))),
                waitFor(m => m.shipped),
                send(Bank, {{ rest: {rest} }}),
            ])));"
        ))
    };
    let old = order((30, 70));
    let moves = |amounts, requests| {
        let (new, accepted) = (
            order(amounts),
            AcceptedRisks {
                requests,
                ..AcceptedRisks::default()
            },
        );
        let plan = Plan::new(&old, &new, "Order", accepted).unwrap();
        plan.waits(&old, &new).iter().all(|(_, to)| to.is_ok())
    };
    assert!(moves((30, 80), false) && !moves((20, 70), false));
    assert!(!moves((20, 80), false) && moves((20, 80), true));
}

#[test]
fn a_getter_in_its_file_cannot_change_the_rules_of_a_reactive_function() {
    let same = "export const Same = reactive(get => get(stateOf(worker('A', 1), 'a')) === get(stateOf(worker('A', 2), 'a')));";
    let getter = "import { queryOf } from 'troupe'; export const Sum = reactive(get => get(queryOf('Cart', 1, 'sum')));";
    let compiles = |parts: &[&str]| {
        let files = BTreeMap::from([("main.js".to_owned(), parts.concat())]);
        compiler::compile_files("main.js", &files, &BuildLimits::default()).is_ok()
    };
    assert!(compiles(&[QUEUE, same, WORKFLOW]) && compiles(&[QUEUE, getter]));
    assert!(!compiles(&[QUEUE, same, getter]));
    assert!(!compiles(&[
        "import { stateOf } from 'troupe';",
        QUEUE,
        same,
        getter
    ]));
}

/// Each script pays `FIRST`, waits, and pays `REST`.
#[test]
fn the_past_of_a_run_includes_its_branches_descendants_and_rounds() {
    let order = |first: &str| {
        format!(
            "export const Order = act(() => sequence(() => [{first}, waitFor(m => m.shipped), send(Bank, REST)]));"
        )
    };
    let daemon = |round: &str| {
        format!(
            "export const Order = act(() => whileLoop(() => sequence(() => [{round}])), {{ daemon: true }});"
        )
    };
    let child = "spawn(Child, {}, { result: () => noop() })";
    let scripts = [
        "export const Order = act(() => sequence(() => [
            call(Bank, FIRST, { as: 'deposit' }), waitFor(m => m.shipped), call(Bank, REST, { as: 'rest' })]));".to_owned(),
        order("waitFor(m => m.go, m => whenState(readState(m, m => m.vip), send(Bank, FIRST), send(Bank, REST)))")
            .replace("send(Bank, REST)]", "send(Bank, 0)]"),
        "import { service, workflow } from 'troupe'; const Child = workflow(() => service('Bank').pay(FIRST));".to_owned() + &order(child),
        "const Inner = act(() => send(Bank, FIRST)); const Child = act(() => spawn(Inner));".to_owned() + &order(child),
        "const Child = act(() => withState(() => FIRST, due => send(Bank, due)));".to_owned() + &order(child),
        daemon("withState(() => FIRST, due => send(Bank, due)), waitFor(m => m.shipped), send(Bank, REST)"),
        daemon("waitFor(m => m.go), whileLoop(() => waitFor(m => m.shipped, () => send(Bank, FIRST)))"),
        "const Order = act((self, { outbox }) => sequence(() => [send(outbox, FIRST), waitFor(m => m.shipped), send(outbox, REST)]));
         export const Parent = act(() => spawn(Order));".to_owned(),
    ];
    for script in scripts {
        let [old, same, swapped] = [
            ("30", "70", ""),
            ("30", "70", "const unused = 1;"),
            ("70", "30", ""),
        ]
        .map(|(first, rest, other)| {
            compile(&(script.replace("FIRST", first).replace("REST", rest) + other))
        });
        let moves = |new: &Program| {
            let plan = Plan::new(&old, new, "Order", AcceptedRisks::default()).unwrap();
            plan.waits(&old, new).iter().all(|(_, to)| to.is_ok())
        };
        assert!(moves(&same) && !moves(&swapped), "{script}");
    }
}
