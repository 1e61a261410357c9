//! Tests migration with typical script edits: where a waiting worker resumes in the new script, and what it does next.

mod mappings;
mod object_models;

use vm::data::{Address, Data};
use vm::limits::{BuildLimits, Limits};
use vm::migration::{AcceptedRisks, Blocker, ManualPair, Plan, migrate};
use vm::program::Program;
use vm::source::Source;
use vm::turn::{Effect, Input, Outcome, TurnContext, turn};
use vm::worker::{Identity, Intent, StepKey, Target, Worker};

/// A run that a test drives with inputs.
pub(super) struct TestRun {
    pub(super) program: Program,
    worker: Worker,
    /// Messages sent since the last call to `sent`, as `Name message`.
    sent: Vec<String>,
    pub(super) timers: Vec<(u64, u64)>,
    /// The idempotency keys of the requests sent to services.
    pub(super) keys: Vec<StepKey>,
    pub(super) now_ms: u64,
}

/// Compiles the tree of a worker. Top-level code may follow it after a line `---`.
pub(super) fn program(script: &str) -> Program {
    let (script, top) = script.split_once("\n---").unwrap_or((script, ""));
    let source = Source::new(
        "test.js",
        format!("export const W = act((self, {{ outbox, complete, fail }}) => {script});{top}"),
    );
    let compiled = crate::compile(&source, &BuildLimits::default());
    match compiled {
        Ok(compiled) => compiled.program,
        Err(errors) => panic!("{script}: {errors:?}"),
    }
}

fn context(now_ms: u64, limits: &Limits) -> TurnContext<'_> {
    TurnContext {
        now_ms,
        seed: [7; 16],
        limits,
        input: Some([now_ms as u8; 16]),
        cause: None,
        semantics: vm::semantics::LATEST,
        rows: &vm::tables::NoRows,
    }
}

impl TestRun {
    pub(super) fn start(script: &str) -> TestRun {
        let program = program(script);
        let identity = Identity {
            address: Address::keyed("W", "1"),
            run: [1; 16],
        };
        let worker = Worker::new(&program, "W", identity).unwrap();
        let mut run = TestRun {
            program,
            worker,
            sent: Vec::new(),
            timers: Vec::new(),
            keys: Vec::new(),
            now_ms: 0,
        };
        run.deliver(Input::Start {
            config: Data::Undefined,
            outbox: None,
        });
        run
    }

    pub(super) fn deliver(&mut self, input: Input) -> Outcome {
        let limits = Limits::default();
        self.now_ms += 1;
        let context = context(self.now_ms, &limits);
        let turn = turn(&self.program, &mut self.worker, input, &context);
        assert_eq!(self.worker.validate(), Ok(()));
        self.perform(turn.effects);
        turn.outcome
    }

    fn perform(&mut self, effects: Vec<Effect>) {
        for effect in effects {
            match effect {
                Effect::Send {
                    to,
                    message,
                    intent,
                } => {
                    self.keys.extend(match intent {
                        Intent::Step(key) | Intent::Repeat(key) => Some(key),
                        Intent::Request(_, terms) => Some(terms.key),
                        _ => None,
                    });
                    let to = match to {
                        Target::Outbox => "outbox".to_owned(),
                        Target::Address(address) => address.name,
                    };
                    self.sent.push(format!("{to} {}", message.to_json()));
                }
                Effect::SetTimer { timer, at_ms } => self.timers.push((timer, at_ms)),
                Effect::CancelTimer { timer } => self.timers.retain(|(set, _)| *set != timer),
                _ => {}
            }
        }
    }

    /// Delivers JSON messages.
    pub(super) fn send_messages(mut self, messages: &[&str]) -> TestRun {
        for message in messages {
            let body = Data::from_json(message, &Limits::default()).unwrap();
            let outcome = self.deliver(Input::Message {
                body,
                sender: None,
                call: None,
            });
            assert_ne!(outcome, Outcome::Deferred, "{message}");
            if let Outcome::Trapped { error } | Outcome::Failed { error } = outcome {
                panic!("{message}: {error}");
            }
        }
        self
    }

    pub(super) fn sent(&mut self) -> Vec<String> {
        std::mem::take(&mut self.sent)
    }

    pub(super) fn migrated_accepting(
        self,
        script: &str,
        accepted: AcceptedRisks,
    ) -> Result<TestRun, Blocker> {
        self.migrated_with_mappings(script, accepted, &[])
    }

    /// Migrates to `script` with explicit mappings from old to new positions, in the format of `--place`.
    pub(super) fn migrated_with_mappings(
        mut self,
        script: &str,
        accepted: AcceptedRisks,
        mappings: &[&str],
    ) -> Result<TestRun, Blocker> {
        let new = program(script);
        let mappings: Vec<ManualPair> = mappings.iter().map(|pair| pair.parse().unwrap()).collect();
        let plan = Plan::with_pairs(&self.program, &new, "W", accepted, &mappings).unwrap();
        let plan = Plan::decode(&plan.encode()).unwrap();
        let limits = Limits::default();
        let now = context(self.now_ms, &limits);
        let migrated = migrate((&self.program, &new), &plan, &self.worker, None, &now)?;
        let bytes = migrated.worker.encode(&new);
        self.worker = Worker::decode(&bytes, &new, &limits).unwrap();
        self.program = new;
        self.perform(migrated.effects);
        Ok(self)
    }

    pub(super) fn migrated(self, script: &str) -> Result<TestRun, Blocker> {
        self.migrated_accepting(script, AcceptedRisks::default())
    }
}

pub(super) fn changed_requests() -> AcceptedRisks {
    AcceptedRisks {
        requests: true,
        ..AcceptedRisks::default()
    }
}

pub(super) fn rejection(run: TestRun, script: &str) -> Blocker {
    match run.migrated(script) {
        Ok(run) => panic!("unexpectedly migrated to {:?}", run.worker),
        Err(why) => why,
    }
}

const COUNTER: &str = r#"withState(() => 0, n => whileLoop(() => waitFor(m => m.add, m => sequence(() => [
    modifyState(n, readState(m, m => n => n + m.add)), send(outbox, n)]))))"#;

#[test]
fn a_counter_keeps_its_state_and_uses_the_new_updater() {
    let run = TestRun::start(COUNTER).send_messages(&[r#"{"add":3}"#]);
    let mut run = run
        .migrated(&COUNTER.replace("n + m.add", "n + 2 * m.add"))
        .unwrap();
    run.sent();
    let mut run = run.send_messages(&[r#"{"add":2}"#]);
    assert_eq!(run.sent(), ["outbox 7"]);
}

#[test]
fn whitespace_and_comments_change_nothing() {
    let run = TestRun::start(COUNTER).send_messages(&[r#"{"add":3}"#]);
    let script = COUNTER
        .replace("=>", " => // as before\n ")
        .replace("[", "[ /* steps */ ");
    let before = run.worker.open_states();
    let migrated = run.migrated(&script).unwrap();
    assert_eq!(migrated.worker.open_states(), before);
}

const ORDER: &str = r#"waitFor(m => m.type === "ORDER", order => sequence(() => [
    send(worker("Stock"), "reserve"),
    waitFor(m => m.type === "PAID", () => send(worker("Stock"), "ship")),
    waitFor(m => m.type === "RECEIVED", () => complete("done")),
]))"#;

fn ordered() -> TestRun {
    let mut run = TestRun::start(ORDER).send_messages(&[r#"{"type":"ORDER"}"#]);
    assert_eq!(run.sent(), [r#"Stock "reserve""#]);
    run
}

#[test]
fn later_steps_may_change() {
    let script = ORDER.replace(
        r#"() => send(worker("Stock"), "ship")"#,
        r#"() => sequence(() => [
        send(worker("Stock"), "pack"), send(worker("Mail"), "thanks")])"#,
    );
    let mut run = ordered()
        .migrated(&script)
        .unwrap()
        .send_messages(&[r#"{"type":"PAID"}"#]);
    assert_eq!(run.sent(), [r#"Stock "pack""#, r#"Mail "thanks""#]);
}

#[test]
fn a_wait_added_before_the_current_position_is_skipped() {
    let script = ORDER.replace(
        r#"send(worker("Stock"), "reserve"),"#,
        r#"waitFor(m => m.type === "CHECKED", () => send(worker("Log"), "checked")),
           send(worker("Stock"), "reserve"),"#,
    );
    assert_eq!(
        rejection(ordered(), &script).accept_value(),
        Some("requests")
    );
    let mut run = ordered()
        .migrated_accepting(&script, changed_requests())
        .unwrap()
        .send_messages(&[r#"{"type":"PAID"}"#]);
    assert_eq!(run.sent(), [r#"Stock "ship""#]);
}

#[test]
fn a_wait_with_a_new_predicate_and_the_same_continuation_matches() {
    let script = ORDER.replace(
        r#"m.type === "PAID""#,
        r#"m.type === "PAID" || m.type === "FREE""#,
    );
    let mut run = ordered()
        .migrated(&script)
        .unwrap()
        .send_messages(&[r#"{"type":"FREE"}"#]);
    assert_eq!(run.sent(), [r#"Stock "ship""#]);
}

#[test]
fn a_replaced_or_removed_wait_is_rejected() {
    let other = ORDER
        .replace(r#"m.type === "PAID""#, "m.paid")
        .replace(r#""ship""#, r#""send it""#);
    assert_eq!(rejection(ordered(), &other), Blocker::NoMatch);
    let gone = ORDER.replace(
        r#"waitFor(m => m.type === "PAID", () => send(worker("Stock"), "ship")),"#,
        "",
    );
    assert_eq!(rejection(ordered(), &gone), Blocker::NoMatch);
}

#[test]
fn swapped_steps_are_rejected() {
    let steps = |first: &str, second: &str| {
        format!(
            r#"sequence(() => [send(worker("A"), 1),
            waitFor(m => m === "{first}", () => send(worker("{first}"), 1)),
            waitFor(m => m === "{second}", () => send(worker("{second}"), 1)), complete()])"#
        )
    };
    let (old, new) = (steps("PAID", "SHIPPED"), steps("SHIPPED", "PAID"));
    assert_eq!(rejection(TestRun::start(&old), &new), Blocker::NoMatch);
    assert_eq!(
        rejection(TestRun::start(&old).send_messages(&[r#""PAID""#]), &new),
        Blocker::NoMatch
    );
}

#[test]
fn repeating_a_send_requires_acceptance() {
    let script = r#"waitFor(m => m.type === "ORDER", order => sequence(() => [
        waitFor(m => m.type === "PAID", () => send(worker("Stock"), "ship")),
        send(worker("Stock"), "reserve now"),
        waitFor(m => m.type === "RECEIVED", () => complete("done")),
    ]))"#;
    let why = rejection(ordered(), script);
    assert!(
        matches!(&why, Blocker::Ambiguous { step, .. } if step == "the message to Stock"),
        "{why}"
    );
    assert_eq!(why.accept_value(), Some("order"));
    let accepted = AcceptedRisks {
        order: true,
        requests: true,
        ..AcceptedRisks::default()
    };
    assert!(ordered().migrated_accepting(script, accepted).is_ok());
}

#[test]
fn a_state_is_not_changed_a_second_time() {
    let order = |before: &str, after: &str| {
        format!(
            r#"withState(() => 100, balance => sequence(() => [{before}
                waitFor(m => m.type === "DELIVERED"),
                send(outbox, "thanks"),{after}
                complete(balance)]))"#
        )
    };
    let charge = "modifyState(balance, b => b - 30),";
    let (first, last) = (order(charge, ""), order("", charge));
    let again = Blocker::Repeated("an update of the state `balance`".to_owned());
    assert_eq!(rejection(TestRun::start(&first), &last), again);
    let never = rejection(TestRun::start(&last), &first);
    assert!(matches!(never, Blocker::Skipped(_)), "{never}");
    let other = last.replace("b - 30", "b - 31");
    let why = rejection(TestRun::start(&first), &other);
    assert!(matches!(why, Blocker::Ambiguous { .. }), "{why}");
}

#[test]
fn reordered_waits_are_neither_repeated_nor_skipped() {
    let order = |first: &str, second: &str| {
        format!("sequence(() => [{first},\n{second},\nsend(outbox, 'ship'), complete()])")
    };
    let address = "waitFor(m => m === 'address', () => send(outbox, 'label'))";
    let paid = "waitFor(m => m === 'paid')";
    let (old, new) = (order(address, paid), order(paid, address));
    let never = rejection(TestRun::start(&old), &new);
    assert!(matches!(never, Blocker::Skipped(_)), "{never}");
    let again = rejection(TestRun::start(&new).send_messages(&[r#""paid""#]), &old);
    assert!(matches!(again, Blocker::Repeated(_)), "{again}");
}

#[test]
fn a_new_state_does_not_inherit_a_removed_value() {
    let counts = |name: &str, by: &str| {
        format!(
            "withState(() => 0, {name} => whileLoop(() => waitFor(m => m.n, m => sequence(() => [
                modifyState({name}, readState(m, m => n => n + {by})), send(outbox, {name})]))))"
        )
    };
    let start = || TestRun::start(&counts("clicks", "1")).send_messages(&[r#"{"n":5}"#]);
    assert!(matches!(
        rejection(start(), &counts("cents", "m.n")),
        Blocker::AmbiguousState(_)
    ));
    let mut renamed = start().migrated(&counts("count", "1")).unwrap();
    renamed.sent();
    assert_eq!(renamed.send_messages(&[r#"{"n":5}"#]).sent(), ["outbox 2"]);
    let accepted = AcceptedRisks {
        lost: true,
        ..AcceptedRisks::default()
    };
    let mut reset = start()
        .migrated_accepting(&counts("cents", "m.n"), accepted)
        .unwrap();
    reset.sent();
    assert_eq!(reset.send_messages(&[r#"{"n":5}"#]).sent(), ["outbox 5"]);
}

#[test]
fn a_wait_may_gain_or_lose_a_condition() {
    let ship = |when: &str| {
        format!("sequence(() => [send(outbox, 1), waitFor(m => {when}), send(outbox, 'ship')])")
    };
    let (paid, more) = (ship("m.paid"), ship("m.paid && m.cents > 0"));
    let mut migrated = TestRun::start(&paid).migrated(&more).unwrap();
    migrated.sent();
    let mut migrated = migrated.send_messages(&[r#"{"paid":1}"#, r#"{"paid":1,"cents":5}"#]);
    assert_eq!(migrated.sent(), [r#"outbox "ship""#]);
    assert!(TestRun::start(&more).migrated(&paid).is_ok());
    assert_eq!(
        rejection(TestRun::start(&paid), &ship("m.packed")),
        Blocker::NoMatch
    );
}

#[test]
fn reordered_waits_are_not_mistaken_for_edited_ones() {
    let waits = |first: &str, second: &str| {
        format!(
            "sequence(() => [waitFor(m => m === '{first}'), send(outbox, 'form'),
               waitFor(m => m === '{second}', () => send(outbox, 'ship')), complete()])"
        )
    };
    let (old, new) = (waits("signed", "paid"), waits("paid", "signed"));
    rejection(TestRun::start(&old).send_messages(&[r#""signed""#]), &new);
    let calls = |first: &str, second: &str, then: &str| {
        format!(
            "call(worker('Shop'), '{first}', {first} => call(worker('Shop'), '{second}', {second} =>
               waitFor(m => m.go, () => send(outbox, {then}))))"
        )
    };
    let (old, new) = (
        calls("price", "stock", "price"),
        calls("stock", "price", "price"),
    );
    let mut caller = TestRun::start(&old);
    for reply in ["7", "true"] {
        let call = caller.worker.calls().next().unwrap();
        let body = Data::from_json(reply, &Limits::default()).unwrap();
        caller.deliver(Input::Reply {
            call,
            body,
            sender: None,
        });
    }
    rejection(caller, &new);
}

#[test]
fn new_enclosing_blocks_are_initialized() {
    let script = format!(
        "withState(() => ({{ tries: 5 }}), s => attempt({ORDER}, {{ retry: {{ attempts: 3 }} }}))"
    );
    let run = ordered().migrated(&script).unwrap();
    let states: Vec<String> = run.worker.open_states().iter().map(Data::to_json).collect();
    assert_eq!(states, [r#"{"tries":5}"#]);
    let mut run = run.send_messages(&[r#"{"type":"PAID"}"#, r#"{"type":"RECEIVED"}"#]);
    assert_eq!(run.sent(), [r#"Stock "ship""#]);
}

#[test]
fn dropping_or_reshaping_a_state_requires_acceptance() {
    let page = |initial: &str| {
        format!(
            "withState(() => ({initial}), s => whileLoop(() => waitFor(m => true, m => send(outbox, s))))"
        )
    };
    let start = || TestRun::start(&page("{ paid: 0 }"));
    assert!(start().migrated(&page("{ paid: 1 }")).is_ok());
    for changed in ["{ paid: '0' }", "{ paid: { euros: 0 } }"] {
        assert!(matches!(
            rejection(start(), &page(changed)),
            Blocker::Shape(_)
        ));
    }
    let other = page("{ paid: 0, limit: 5 }");
    let why = rejection(start(), &other);
    assert!(
        matches!(why, Blocker::Shape(_)) && why.accept_value() == Some("shape"),
        "{why}"
    );
    let without = "whileLoop(() => waitFor(m => true, m => send(outbox, 1)))";
    let why = rejection(start(), without);
    assert!(
        matches!(why, Blocker::Lost(_)) && why.accept_value() == Some("lost"),
        "{why}"
    );
    let accepted = AcceptedRisks {
        lost: true,
        shape: true,
        ..AcceptedRisks::default()
    };
    assert!(start().migrated_accepting(&other, accepted).is_ok());
    assert!(start().migrated_accepting(without, accepted).is_ok());
}

#[test]
fn timers_continue_and_new_timeouts_start_at_migration() {
    let wait = |time: &str| format!("sequence(() => [delay({time}), complete('late')])");
    let run = TestRun::start(&wait("3600000"));
    let set = run.timers.clone();
    let run = run.migrated(&wait("7200000")).unwrap();
    assert_eq!(run.timers, set, "the running timer stays");
    let listens = |options: &str| format!("waitFor(m => m.paid, () => complete('paid'){options})");
    let run = TestRun::start(&listens(""))
        .migrated(&listens(", { timeout: 1000, otherwise: complete('late') }"));
    let run = run.unwrap();
    assert_eq!(run.timers, [(0, run.now_ms + 1000)]);
    assert!(run.migrated(&listens("")).unwrap().timers.is_empty());
}

#[test]
fn a_pending_call_receives_its_reply_in_the_new_script() {
    let call = |then: &str| {
        format!("call(worker('Bank'), 'charge', r => sequence(() => [{then}, complete(r)]))")
    };
    let mut run = TestRun::start(&call("send(outbox, 1)"));
    assert_eq!(run.sent(), [r#"Bank "charge""#]);
    let mut run = run.migrated(&call("send(outbox, 2)")).unwrap();
    let id = run.worker.calls().next().unwrap();
    let outcome = run.deliver(Input::Reply {
        call: id,
        body: Data::text("ok"),
        sender: Some(Address::keyed("Bank", "1")),
    });
    assert_eq!(
        outcome,
        Outcome::Completed {
            result: Data::text("ok")
        }
    );
    assert_eq!(
        run.sent(),
        ["outbox 2"],
        "the request to the bank is not repeated"
    );
    let other = call("send(outbox, 1)").replace("Bank", "Safe");
    assert_eq!(
        rejection(TestRun::start(&call("send(outbox, 1)")), &other),
        Blocker::NoMatch
    );
}

#[test]
fn branches_migrate_together() {
    let both = |text: &str, more: &str| {
        format!(
            r#"parallel(() => [waitFor(m => m === "A", () => send(outbox, "{text}")),
                sequence(() => [waitFor(m => m === "B", () => send(outbox, "b")), delay(5)]){more}])"#
        )
    };
    let start = || TestRun::start(&both("a", "")).send_messages(&[r#""B""#]);
    let mut run = start().migrated(&both("new a", "")).unwrap();
    run.sent();
    assert_eq!(run.send_messages(&[r#""A""#]).sent(), [r#"outbox "new a""#]);
    let more = both("a", r#", waitFor(m => m === "C", () => send(outbox, "c"))"#);
    assert_eq!(rejection(start(), &more), Blocker::Branches);
}

#[test]
fn undos_migrate_with_their_saga() {
    let trip = |undo: &str, end: &str| {
        format!(
            r#"saga(() => sequence(() => [compensate(send(worker("Hotel"), "book"), send(worker("Hotel"), "{undo}")),
                waitFor(m => m.go, () => {end})]))"#
        )
    };
    let start = || TestRun::start(&trip("cancel", "complete()"));
    let other = trip("cancel the train", "complete()").replace("\"book\"", "\"book a train\"");
    let migrated = start().migrated_accepting(&other, changed_requests());
    assert_eq!(migrated.err(), Some(Blocker::Undo));
    let mut run = start().migrated(&trip("cancel it", "fail('no')")).unwrap();
    run.sent();
    let body = Data::from_json(r#"{"go":1}"#, &Limits::default()).unwrap();
    let outcome = run.deliver(Input::Message {
        body,
        sender: None,
        call: None,
    });
    assert!(matches!(outcome, Outcome::Failed { .. }), "{outcome:?}");
    assert_eq!(run.sent(), [r#"Hotel "cancel it""#]);
}

#[test]
fn a_state_of_another_version_is_converted_once() {
    let page = |initial: &str, options: &str| {
        format!(
            "withState(() => ({initial}), s => whileLoop(() => waitFor(m => true, m => send(outbox, s))){options})"
        )
    };
    let second = page(
        "{ paid: 0, limit: 5 }",
        ", { version: 2, migrate: (old, from) => ({ ...old, limit: 5, from }) }",
    );
    let migrated = TestRun::start(&page("{ paid: 7 }", ""))
        .migrated(&second)
        .unwrap();
    let again = migrated
        .migrated(&second.replace("send(outbox, s)", "send(outbox, [s])"))
        .unwrap();
    let mut again = again.send_messages(&["1"]);
    assert_eq!(again.sent(), [r#"outbox [{"paid":7,"limit":5,"from":1}]"#]);
    let fails = second
        .replace("...old, limit: 5, from", "limit: old.no.thing")
        .replace("version: 2", "version: 3");
    let again = || {
        TestRun::start(&page("{ paid: 7 }", ""))
            .migrated(&second)
            .unwrap()
    };
    assert!(matches!(rejection(again(), &fails), Blocker::Failed(_)));
    let nothing = second
        .replace("({ ...old, limit: 5, from })", "{ old.limit; }")
        .replace("version: 2", "version: 3");
    let Blocker::Failed(why) = rejection(again(), &nothing) else {
        panic!("expected the migration to fail")
    };
    assert!(why.contains("`migrate` returned `undefined`"), "{why}");
}

/// Builds a `sequence` script. The step `?a` waits for the message `"a"`; any other step sends its own text.
fn steps(steps: &[&str]) -> String {
    let steps = steps.iter().map(|step| match step.strip_prefix('?') {
        Some(message) => format!("waitFor(m => m === \"{message}\")"),
        None => format!("send(outbox, \"{step}\")"),
    });
    let steps: Vec<String> = steps.collect();
    format!(
        "sequence(() => [{}, waitFor(m => m === 'end')])",
        steps.join(", ")
    )
}

#[test]
fn swapped_steps_are_not_mistaken_for_edited_ones() {
    let old = steps(&["?order", "reserve", "?packed", "capture"]);
    let start = || TestRun::start(&old).send_messages(&[r#""order""#]);
    rejection(
        start(),
        &steps(&["?order", "capture", "?packed", "reserve"]),
    );
    let old = steps(&["?ok", "debit", "?ok", "credit"]);
    let start = || TestRun::start(&old).send_messages(&[r#""ok""#]);
    rejection(start(), &steps(&["?ok", "credit", "?ok", "debit"]));
    rejection(start(), &steps(&["?ok", "debit", "?ok", "?ok", "credit"]));
    let old = steps(&["?a", "s0", "s1", "?b", "s2", "?c", "s3", "?d", "s4"]);
    let start = || TestRun::start(&old).send_messages(&[r#""a""#, r#""b""#, r#""c""#]);
    rejection(
        start(),
        &steps(&["?a", "s1", "s4", "?b", "s2", "?c", "s3", "?d"]),
    );
    let call = |operation: &str| {
        format!("call(worker('Bank'), '{operation}', r => send(outbox, '{operation}'))")
    };
    let both = |one: &str, other: &str| format!("sequence(() => [{}, {}])", call(one), call(other));
    rejection(
        TestRun::start(&both("reserve", "charge")),
        &both("charge", "reserve"),
    );
}

#[test]
fn swapped_branches_are_not_confused() {
    let ship = |condition: &str, one: &str, other: &str| {
        format!(
            "waitFor(m => m.order, m => whenState(readState(m, m => {condition}),
              sequence(() => [waitFor(m => m.packed), send(outbox, '{one}')]),
              sequence(() => [waitFor(m => m.packed), send(outbox, '{other}')])))"
        )
    };
    let old = ship("m.prepaid", "ship", "cash");
    let start = TestRun::start(&old).send_messages(&[r#"{"order":1,"prepaid":true}"#]);
    if let Ok(migrated) = start.migrated(&ship("!m.prepaid", "cash", "ship")) {
        assert_eq!(
            migrated.send_messages(&[r#"{"packed":1}"#]).sent(),
            [r#"outbox "ship""#]
        );
    }
    let pay = |one: &str, other: &str| {
        let branch = |operation: &str| {
            format!(
                "sequence(() => [waitFor(m => m === 'ok'), send(outbox, 'pay {operation}'), waitFor(m => m === 'ok'), send(outbox, '{operation} done')])"
            )
        };
        format!("parallel(() => [{}, {}])", branch(one), branch(other))
    };
    let start = TestRun::start(&pay("rent", "wages")).send_messages(&[r#""ok""#]);
    rejection(start, &pay("wages", "rent"));
}

#[test]
fn states_are_matched_by_handle_name() {
    let body = "whileLoop(() => waitFor(m => m.add, m => sequence(() => [
        modifyState(balance, readState(m, m => n => n + m.add)), send(outbox, balance)])))";
    let one = format!("withState(() => 0, balance => {body})");
    let start = || TestRun::start(&one).send_messages(&[r#"{"add":100}"#]);
    for two in [
        format!("withState(() => 0, balance => withState(() => 0, count => {body}))"),
        format!("withState(() => 0, (count) => withState(() => 0, (balance) => {body}))"),
    ] {
        let mut migrated = start().migrated(&two).unwrap();
        migrated.sent();
        assert_eq!(
            migrated.send_messages(&[r#"{"add":1}"#]).sent(),
            ["outbox 101"],
            "{two}"
        );
    }
    let both = format!("withState(() => 0, balance => withState(() => 7, debt => {body}))");
    let turned = format!("withState(() => 7, debt => withState(() => 0, balance => {body}))");
    let mut migrated = TestRun::start(&both)
        .send_messages(&[r#"{"add":100}"#])
        .migrated(&turned)
        .unwrap();
    migrated.sent();
    assert_eq!(
        migrated.send_messages(&[r#"{"add":1}"#]).sent(),
        ["outbox 101"]
    );
    let renamed = format!(
        "withState(() => 0, sum => withState(() => 0, count => {}))",
        body.replace("balance", "sum")
    );
    let states = |script: &str| {
        script
            .replace("balance => ", "hits => withState(() => 0, errors => ")
            .replace("balance", "hits")
            + ")"
    };
    assert!(matches!(
        rejection(start(), &states(&one)),
        Blocker::AmbiguousState(_)
    ));
    let why = rejection(start(), &renamed);
    assert!(
        matches!(why, Blocker::AmbiguousState(_)) && why.accept_value() == Some("lost"),
        "{why}"
    );
}
