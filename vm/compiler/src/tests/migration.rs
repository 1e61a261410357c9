//! Tests migration with typical script edits: where a waiting worker resumes in the new script, and what it does next.

use vm::data::{Address, Data};
use vm::limits::{BuildLimits, Limits};
use vm::migration::{Accepted, Placed, Plan, Stays, migrate};
use vm::program::Program;
use vm::source::Source;
use vm::turn::{Effect, Input, Outcome, TurnContext, turn};
use vm::worker::{Identity, Intent, StepKey, Target, Worker};

/// A run that a test drives with inputs.
pub(super) struct Played {
    pub(super) program: Program,
    worker: Worker,
    /// Messages sent since the last call to `sent`, as `Name message`.
    sent: Vec<String>,
    pub(super) timers: Vec<(u64, u64)>,
    /// The step keys of the requests sent to services.
    pub(super) keys: Vec<StepKey>,
    pub(super) now_ms: u64,
}

pub(super) fn program(script: &str) -> Program {
    let source = Source::new(
        "test.js",
        format!("export const W = act((self, {{ outbox, complete, fail }}) => {script});"),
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
        semantics: vm::semantics::LATEST,
    }
}

impl Played {
    pub(super) fn start(script: &str) -> Played {
        let program = program(script);
        let identity = Identity {
            address: Address::keyed("W", "1"),
            run: [1; 16],
        };
        let worker = Worker::new(&program, "W", identity).unwrap();
        let mut played = Played {
            program,
            worker,
            sent: Vec::new(),
            timers: Vec::new(),
            keys: Vec::new(),
            now_ms: 0,
        };
        played.give(Input::Start {
            config: Data::Undefined,
            outbox: None,
        });
        played
    }

    pub(super) fn give(&mut self, input: Input) -> Outcome {
        let limits = Limits::default();
        self.now_ms += 1;
        let context = context(self.now_ms, &limits);
        let turn = turn(&self.program, &mut self.worker, input, &context);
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
    pub(super) fn say(mut self, messages: &[&str]) -> Played {
        for message in messages {
            let body = Data::from_json(message, &Limits::default()).unwrap();
            let outcome = self.give(Input::Message {
                body,
                sender: None,
                call: None,
            });
            assert_ne!(outcome, Outcome::Kept, "{message}");
            if let Outcome::Trapped { error } | Outcome::Failed { error } = outcome {
                panic!("{message}: {error}");
            }
        }
        self
    }

    pub(super) fn sent(&mut self) -> Vec<String> {
        std::mem::take(&mut self.sent)
    }

    pub(super) fn moved_by(self, script: &str, accepted: Accepted) -> Result<Played, Stays> {
        self.moved_as(script, accepted, &[])
    }

    /// Migrates with explicit `--place` mappings.
    pub(super) fn moved_as(
        mut self,
        script: &str,
        accepted: Accepted,
        placed: &[&str],
    ) -> Result<Played, Stays> {
        let new = program(script);
        let placed: Vec<Placed> = placed.iter().map(|pair| pair.parse().unwrap()).collect();
        let plan = Plan::placed(&self.program, &new, "W", accepted, &placed).unwrap();
        let plan = Plan::decode(&plan.encode()).unwrap();
        let limits = Limits::default();
        let now = context(self.now_ms, &limits);
        let moved = migrate((&self.program, &new), &plan, &self.worker, None, &now)?;
        let bytes = moved.worker.encode(&new);
        self.worker = Worker::decode(&bytes, &new, &limits).unwrap();
        self.program = new;
        self.perform(moved.effects);
        Ok(self)
    }

    pub(super) fn moved(self, script: &str) -> Result<Played, Stays> {
        self.moved_by(script, Accepted::default())
    }
}

pub(super) fn stays(played: Played, script: &str) -> Stays {
    match played.moved(script) {
        Ok(played) => panic!("unexpectedly migrated to {:?}", played.worker),
        Err(why) => why,
    }
}

const COUNTER: &str = r#"withState(() => 0, n => whileLoop(() => waitFor(m => m.add, m => sequence(() => [
    modifyState(n, readState(m, m => n => n + m.add)), send(outbox, n)]))))"#;

#[test]
fn a_counter_keeps_its_state_and_counts_as_the_new_script_says() {
    let played = Played::start(COUNTER).say(&[r#"{"add":3}"#]);
    let mut played = played
        .moved(&COUNTER.replace("n + m.add", "n + 2 * m.add"))
        .unwrap();
    played.sent();
    let mut played = played.say(&[r#"{"add":2}"#]);
    assert_eq!(played.sent(), ["outbox 7"]);
}

#[test]
fn blanks_and_comments_change_nothing() {
    let played = Played::start(COUNTER).say(&[r#"{"add":3}"#]);
    let script = COUNTER
        .replace("=>", " => // as before\n ")
        .replace("[", "[ /* steps */ ");
    let before = played.worker.open_states();
    let moved = played.moved(&script).unwrap();
    assert_eq!(moved.worker.open_states(), before);
}

const ORDER: &str = r#"waitFor(m => m.type === "ORDER", order => sequence(() => [
    send(worker("Stock"), "reserve"),
    waitFor(m => m.type === "PAID", () => send(worker("Stock"), "ship")),
    waitFor(m => m.type === "RECEIVED", () => complete("done")),
]))"#;

fn ordered() -> Played {
    let mut played = Played::start(ORDER).say(&[r#"{"type":"ORDER"}"#]);
    assert_eq!(played.sent(), [r#"Stock "reserve""#]);
    played
}

#[test]
fn what_comes_later_may_change() {
    let script = ORDER.replace(
        r#"() => send(worker("Stock"), "ship")"#,
        r#"() => sequence(() => [
        send(worker("Stock"), "pack"), send(worker("Mail"), "thanks")])"#,
    );
    let mut played = ordered()
        .moved(&script)
        .unwrap()
        .say(&[r#"{"type":"PAID"}"#]);
    assert_eq!(played.sent(), [r#"Stock "pack""#, r#"Mail "thanks""#]);
}

#[test]
fn a_wait_added_before_the_place_is_skipped() {
    let script = ORDER.replace(
        r#"send(worker("Stock"), "reserve"),"#,
        r#"waitFor(m => m.type === "CHECKED", () => send(worker("Log"), "checked")),
           send(worker("Stock"), "reserve"),"#,
    );
    let mut played = ordered()
        .moved(&script)
        .unwrap()
        .say(&[r#"{"type":"PAID"}"#]);
    assert_eq!(played.sent(), [r#"Stock "ship""#]);
}

#[test]
fn another_predicate_before_the_same_work_is_the_same_wait() {
    let script = ORDER.replace(
        r#"m.type === "PAID""#,
        r#"m.type === "PAID" || m.type === "FREE""#,
    );
    let mut played = ordered()
        .moved(&script)
        .unwrap()
        .say(&[r#"{"type":"FREE"}"#]);
    assert_eq!(played.sent(), [r#"Stock "ship""#]);
}

#[test]
fn a_wait_that_is_another_one_or_gone_is_not_guessed() {
    let other = ORDER
        .replace(r#"m.type === "PAID""#, "m.paid")
        .replace(r#""ship""#, r#""send it""#);
    assert_eq!(stays(ordered(), &other), Stays::Gone);
    let gone = ORDER.replace(
        r#"waitFor(m => m.type === "PAID", () => send(worker("Stock"), "ship")),"#,
        "",
    );
    assert_eq!(stays(ordered(), &gone), Stays::Gone);
}

#[test]
fn swapped_steps_are_not_guessed() {
    let steps = |first: &str, second: &str| {
        format!(
            r#"sequence(() => [send(worker("A"), 1),
            waitFor(m => m === "{first}", () => send(worker("{first}"), 1)),
            waitFor(m => m === "{second}", () => send(worker("{second}"), 1)), complete()])"#
        )
    };
    let (old, new) = (steps("PAID", "SHIPPED"), steps("SHIPPED", "PAID"));
    assert_eq!(stays(Played::start(&old), &new), Stays::Gone);
    assert_eq!(
        stays(Played::start(&old).say(&[r#""PAID""#]), &new),
        Stays::Gone
    );
}

#[test]
fn what_was_sent_is_not_sent_again_unless_that_is_accepted() {
    let script = r#"waitFor(m => m.type === "ORDER", order => sequence(() => [
        waitFor(m => m.type === "PAID", () => send(worker("Stock"), "ship")),
        send(worker("Stock"), "reserve now"),
        waitFor(m => m.type === "RECEIVED", () => complete("done")),
    ]))"#;
    let why = stays(ordered(), script);
    assert!(
        matches!(&why, Stays::Ambiguous { step, .. } if step == "the message to Stock"),
        "{why}"
    );
    assert_eq!(why.word(), Some("order"));
    let accepted = Accepted {
        order: true,
        ..Accepted::default()
    };
    assert!(ordered().moved_by(script, accepted).is_ok());
}

#[test]
fn a_state_is_not_changed_a_second_time() {
    let order = |before: &str, behind: &str| {
        format!(
            r#"withState(() => 100, balance => sequence(() => [{before}
                waitFor(m => m.type === "DELIVERED"),
                send(outbox, "thanks"),{behind}
                complete(balance)]))"#
        )
    };
    let charge = "modifyState(balance, b => b - 30),";
    let (first, last) = (order(charge, ""), order("", charge));
    let again = Stays::Again("a change of the state `balance`".to_owned());
    assert_eq!(stays(Played::start(&first), &last), again);
    let never = stays(Played::start(&last), &first);
    assert!(matches!(never, Stays::Never(_)), "{never}");
    let other = last.replace("b - 30", "b - 31");
    let why = stays(Played::start(&first), &other);
    assert!(matches!(why, Stays::Ambiguous { .. }), "{why}");
}

#[test]
fn a_wait_is_neither_passed_twice_nor_skipped_where_waits_changed_places() {
    let order = |first: &str, second: &str| {
        format!("sequence(() => [{first},\n{second},\nsend(outbox, 'ship'), complete()])")
    };
    let address = "waitFor(m => m === 'address', () => send(outbox, 'label'))";
    let paid = "waitFor(m => m === 'paid')";
    let (old, new) = (order(address, paid), order(paid, address));
    let never = stays(Played::start(&old), &new);
    assert!(matches!(never, Stays::Never(_)), "{never}");
    let again = stays(Played::start(&new).say(&[r#""paid""#]), &old);
    assert!(matches!(again, Stays::Again(_)), "{again}");
}

#[test]
fn a_new_state_does_not_go_on_with_the_value_of_a_removed_one() {
    let counts = |name: &str, by: &str| {
        format!(
            "withState(() => 0, {name} => whileLoop(() => waitFor(m => m.n, m => sequence(() => [
                modifyState({name}, readState(m, m => n => n + {by})), send(outbox, {name})]))))"
        )
    };
    let start = || Played::start(&counts("clicks", "1")).say(&[r#"{"n":5}"#]);
    assert!(matches!(
        stays(start(), &counts("cents", "m.n")),
        Stays::Unclear(_)
    ));
    let mut renamed = start().moved(&counts("count", "1")).unwrap();
    renamed.sent();
    assert_eq!(renamed.say(&[r#"{"n":5}"#]).sent(), ["outbox 2"]);
    let accepted = Accepted {
        lost: true,
        ..Accepted::default()
    };
    let mut anew = start().moved_by(&counts("cents", "m.n"), accepted).unwrap();
    anew.sent();
    assert_eq!(anew.say(&[r#"{"n":5}"#]).sent(), ["outbox 5"]);
}

#[test]
fn a_wait_may_get_a_condition_more_or_less() {
    let ship = |when: &str| {
        format!("sequence(() => [send(outbox, 1), waitFor(m => {when}), send(outbox, 'ship')])")
    };
    let (paid, more) = (ship("m.paid"), ship("m.paid && m.cents > 0"));
    let mut moved = Played::start(&paid).moved(&more).unwrap();
    moved.sent();
    let mut moved = moved.say(&[r#"{"paid":1}"#, r#"{"paid":1,"cents":5}"#]);
    assert_eq!(moved.sent(), [r#"outbox "ship""#]);
    assert!(Played::start(&more).moved(&paid).is_ok());
    assert_eq!(stays(Played::start(&paid), &ship("m.packed")), Stays::Gone);
}

#[test]
fn what_only_changed_places_is_not_taken_for_what_was_changed() {
    let waits = |first: &str, second: &str| {
        format!(
            "sequence(() => [waitFor(m => m === '{first}'), send(outbox, 'form'),
               waitFor(m => m === '{second}', () => send(outbox, 'ship')), complete()])"
        )
    };
    let (old, new) = (waits("signed", "paid"), waits("paid", "signed"));
    stays(Played::start(&old).say(&[r#""signed""#]), &new);
    let asks = |first: &str, second: &str, then: &str| {
        format!(
            "call(worker('Shop'), '{first}', {first} => call(worker('Shop'), '{second}', {second} =>
               waitFor(m => m.go, () => send(outbox, {then}))))"
        )
    };
    let (old, new) = (
        asks("price", "stock", "price"),
        asks("stock", "price", "price"),
    );
    let mut asked = Played::start(&old);
    for reply in ["7", "true"] {
        let call = asked.worker.calls().next().unwrap();
        let body = Data::from_json(reply, &Limits::default()).unwrap();
        asked.give(Input::Reply {
            call,
            body,
            sender: None,
        });
    }
    stays(asked, &new);
}

#[test]
fn new_blocks_around_a_place_begin_as_if_entered() {
    let script = format!(
        "withState(() => ({{ tries: 5 }}), s => attempt({ORDER}, {{ retry: {{ attempts: 3 }} }}))"
    );
    let played = ordered().moved(&script).unwrap();
    let states: Vec<String> = played
        .worker
        .open_states()
        .iter()
        .map(Data::to_json)
        .collect();
    assert_eq!(states, [r#"{"tries":5}"#]);
    let mut played = played.say(&[r#"{"type":"PAID"}"#, r#"{"type":"RECEIVED"}"#]);
    assert_eq!(played.sent(), [r#"Stock "ship""#]);
}

#[test]
fn a_state_is_neither_dropped_nor_used_with_other_properties_unless_that_is_accepted() {
    let page = |initial: &str| {
        format!(
            "withState(() => ({initial}), s => whileLoop(() => waitFor(m => true, m => send(outbox, s))))"
        )
    };
    let start = || Played::start(&page("{ paid: 0 }"));
    assert!(start().moved(&page("{ paid: 1 }")).is_ok());
    for changed in ["{ paid: '0' }", "{ paid: { euros: 0 } }"] {
        assert!(matches!(stays(start(), &page(changed)), Stays::Shape(_)));
    }
    let other = page("{ paid: 0, limit: 5 }");
    let why = stays(start(), &other);
    assert!(
        matches!(why, Stays::Shape(_)) && why.word() == Some("shape"),
        "{why}"
    );
    let without = "whileLoop(() => waitFor(m => true, m => send(outbox, 1)))";
    let why = stays(start(), without);
    assert!(
        matches!(why, Stays::Lost(_)) && why.word() == Some("lost"),
        "{why}"
    );
    let accepted = Accepted {
        lost: true,
        shape: true,
        ..Accepted::default()
    };
    assert!(start().moved_by(&other, accepted).is_ok());
    assert!(start().moved_by(without, accepted).is_ok());
}

#[test]
fn timers_go_on_and_new_times_count_from_the_move() {
    let wait = |time: &str| format!("sequence(() => [delay({time}), complete('late')])");
    let played = Played::start(&wait("3600000"));
    let set = played.timers.clone();
    let played = played.moved(&wait("7200000")).unwrap();
    assert_eq!(played.timers, set, "the running timer stays");
    let listens = |options: &str| format!("waitFor(m => m.paid, () => complete('paid'){options})");
    let played = Played::start(&listens(""))
        .moved(&listens(", { timeout: 1000, otherwise: complete('late') }"));
    let played = played.unwrap();
    assert_eq!(played.timers, [(0, played.now_ms + 1000)]);
    assert!(played.moved(&listens("")).unwrap().timers.is_empty());
}

#[test]
fn an_open_call_takes_its_reply_in_the_new_script() {
    let call = |then: &str| {
        format!("call(worker('Bank'), 'charge', r => sequence(() => [{then}, complete(r)]))")
    };
    let mut played = Played::start(&call("send(outbox, 1)"));
    assert_eq!(played.sent(), [r#"Bank "charge""#]);
    let mut played = played.moved(&call("send(outbox, 2)")).unwrap();
    let id = played.worker.calls().next().unwrap();
    let outcome = played.give(Input::Reply {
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
        played.sent(),
        ["outbox 2"],
        "the request to the bank is not repeated"
    );
    let other = call("send(outbox, 1)").replace("Bank", "Safe");
    assert_eq!(
        stays(Played::start(&call("send(outbox, 1)")), &other),
        Stays::Gone
    );
}

#[test]
fn branches_move_together() {
    let both = |text: &str, more: &str| {
        format!(
            r#"parallel(() => [waitFor(m => m === "A", () => send(outbox, "{text}")),
                sequence(() => [waitFor(m => m === "B", () => send(outbox, "b")), delay(5)]){more}])"#
        )
    };
    let start = || Played::start(&both("a", "")).say(&[r#""B""#]);
    let mut played = start().moved(&both("new a", "")).unwrap();
    played.sent();
    assert_eq!(played.say(&[r#""A""#]).sent(), [r#"outbox "new a""#]);
    let more = both("a", r#", waitFor(m => m === "C", () => send(outbox, "c"))"#);
    assert_eq!(stays(start(), &more), Stays::Branches);
}

#[test]
fn undos_go_with_their_saga() {
    let trip = |undo: &str, end: &str| {
        format!(
            r#"saga(() => sequence(() => [compensate(send(worker("Hotel"), "book"), send(worker("Hotel"), "{undo}")),
                waitFor(m => m.go, () => {end})]))"#
        )
    };
    let start = || Played::start(&trip("cancel", "complete()"));
    let other = trip("cancel the train", "complete()").replace("\"book\"", "\"book a train\"");
    assert_eq!(stays(start(), &other), Stays::Undo);
    let mut played = start().moved(&trip("cancel it", "fail('no')")).unwrap();
    played.sent();
    let body = Data::from_json(r#"{"go":1}"#, &Limits::default()).unwrap();
    let outcome = played.give(Input::Message {
        body,
        sender: None,
        call: None,
    });
    assert!(matches!(outcome, Outcome::Failed { .. }), "{outcome:?}");
    assert_eq!(played.sent(), [r#"Hotel "cancel it""#]);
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
    let moved = Played::start(&page("{ paid: 7 }", ""))
        .moved(&second)
        .unwrap();
    let again = moved
        .moved(&second.replace("send(outbox, s)", "send(outbox, [s])"))
        .unwrap();
    let mut again = again.say(&["1"]);
    assert_eq!(again.sent(), [r#"outbox [{"paid":7,"limit":5,"from":1}]"#]);
    let fails = second
        .replace("...old, limit: 5, from", "limit: old.no.thing")
        .replace("version: 2", "version: 3");
    let again = || {
        Played::start(&page("{ paid: 7 }", ""))
            .moved(&second)
            .unwrap()
    };
    assert!(matches!(stays(again(), &fails), Stays::Failed(_)));
    let nothing = second
        .replace("({ ...old, limit: 5, from })", "{ old.limit; }")
        .replace("version: 2", "version: 3");
    let Stays::Failed(why) = stays(again(), &nothing) else {
        panic!("expected the migration to fail")
    };
    assert!(why.contains("`migrate` returned nothing"), "{why}");
}

/// Builds a sequence in which `?a` waits for `"a"` and any other step is sent.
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
fn exchanged_steps_are_not_taken_for_changed_ones() {
    let old = steps(&["?order", "reserve", "?packed", "capture"]);
    let start = || Played::start(&old).say(&[r#""order""#]);
    stays(
        start(),
        &steps(&["?order", "capture", "?packed", "reserve"]),
    );
    let old = steps(&["?ok", "debit", "?ok", "credit"]);
    let start = || Played::start(&old).say(&[r#""ok""#]);
    stays(start(), &steps(&["?ok", "credit", "?ok", "debit"]));
    stays(start(), &steps(&["?ok", "debit", "?ok", "?ok", "credit"]));
    let old = steps(&["?a", "s0", "s1", "?b", "s2", "?c", "s3", "?d", "s4"]);
    let start = || Played::start(&old).say(&[r#""a""#, r#""b""#, r#""c""#]);
    stays(
        start(),
        &steps(&["?a", "s1", "s4", "?b", "s2", "?c", "s3", "?d"]),
    );
    let call = |what: &str| format!("call(worker('Bank'), '{what}', r => send(outbox, '{what}'))");
    let both = |one: &str, other: &str| format!("sequence(() => [{}, {}])", call(one), call(other));
    stays(
        Played::start(&both("reserve", "charge")),
        &both("charge", "reserve"),
    );
}

#[test]
fn exchanged_branches_are_not_taken_for_each_other() {
    let ship = |condition: &str, one: &str, other: &str| {
        format!(
            "waitFor(m => m.order, m => whenState(readState(m, m => {condition}),
              sequence(() => [waitFor(m => m.packed), send(outbox, '{one}')]),
              sequence(() => [waitFor(m => m.packed), send(outbox, '{other}')])))"
        )
    };
    let old = ship("m.prepaid", "ship", "cash");
    let start = Played::start(&old).say(&[r#"{"order":1,"prepaid":true}"#]);
    if let Ok(moved) = start.moved(&ship("!m.prepaid", "cash", "ship")) {
        assert_eq!(moved.say(&[r#"{"packed":1}"#]).sent(), [r#"outbox "ship""#]);
    }
    let pay = |one: &str, other: &str| {
        let branch = |what: &str| {
            format!(
                "sequence(() => [waitFor(m => m === 'ok'), send(outbox, 'pay {what}'), waitFor(m => m === 'ok'), send(outbox, '{what} done')])"
            )
        };
        format!("parallel(() => [{}, {}])", branch(one), branch(other))
    };
    let start = Played::start(&pay("rent", "wages")).say(&[r#""ok""#]);
    stays(start, &pay("wages", "rent"));
}

#[test]
fn states_are_known_by_the_names_of_their_handles() {
    let body = "whileLoop(() => waitFor(m => m.add, m => sequence(() => [
        modifyState(balance, readState(m, m => n => n + m.add)), send(outbox, balance)])))";
    let one = format!("withState(() => 0, balance => {body})");
    let start = || Played::start(&one).say(&[r#"{"add":100}"#]);
    for two in [
        format!("withState(() => 0, balance => withState(() => 0, count => {body}))"),
        format!("withState(() => 0, (count) => withState(() => 0, (balance) => {body}))"),
    ] {
        let mut moved = start().moved(&two).unwrap();
        moved.sent();
        assert_eq!(moved.say(&[r#"{"add":1}"#]).sent(), ["outbox 101"], "{two}");
    }
    let both = format!("withState(() => 0, balance => withState(() => 7, debt => {body}))");
    let turned = format!("withState(() => 7, debt => withState(() => 0, balance => {body}))");
    let mut moved = Played::start(&both)
        .say(&[r#"{"add":100}"#])
        .moved(&turned)
        .unwrap();
    moved.sent();
    assert_eq!(moved.say(&[r#"{"add":1}"#]).sent(), ["outbox 101"]);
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
    assert!(matches!(stays(start(), &states(&one)), Stays::Unclear(_)));
    let why = stays(start(), &renamed);
    assert!(
        matches!(why, Stays::Unclear(_)) && why.word() == Some("lost"),
        "{why}"
    );
}

#[test]
fn the_author_says_which_wait_stands_for_one_that_is_gone() {
    let script = r#"waitFor(m => m.type === "ORDER", order => sequence(() => [
    send(worker("Stock"), "reserve"),
    waitFor(m => m.type === "CHECKED", () => send(worker("Stock"), "wrap")),
    waitFor(m => m.type === "SETTLED", () => send(worker("Stock"), "ship fast")),
]))"#;
    let line = |text: &str, of: &str| {
        let source = program(text);
        let at = source.source().text.find(of).unwrap();
        source.source().text[..at].lines().count()
    };
    let pair = format!(
        "{}={}",
        line(ORDER, r#"m.type === "PAID""#),
        line(script, r#"m.type === "SETTLED""#)
    );
    assert_eq!(stays(ordered(), script), Stays::Gone);
    let accepted = Accepted {
        order: true,
        ..Accepted::default()
    };
    let mut moved = ordered().moved_as(script, accepted, &[&pair]).unwrap();
    moved.sent();
    let mut moved = moved.say(&[r#"{"type":"SETTLED"}"#]);
    assert_eq!(moved.sent(), [r#"Stock "ship fast""#]);
}

#[test]
fn the_author_says_under_which_name_a_state_goes_on() {
    let page =
        "withState(() => ({ n: 1 }), page => waitFor(m => m.show, () => send(outbox, page)))";
    let account = "withState(() => ({ n: 2 }), account => withState(() => ({ n: 3 }), log => \
                   waitFor(m => m.show, () => send(outbox, account))))";
    let start = || Played::start(page);
    assert!(matches!(stays(start(), account), Stays::Unclear(_)));
    let moved = start().moved_as(account, Accepted::default(), &["page=account"]);
    let mut moved = moved.unwrap().say(&[r#"{"show":true}"#]);
    assert_eq!(moved.sent(), [r#"outbox {"n":1}"#]);
}

#[test]
fn a_loop_whose_items_wait_is_a_wait_that_can_be_paired() {
    let script = program(
        "forEach([1, 2],
           item => waitFor(m => m.end, () => send(outbox, item)),
           { concurrency: 2 })",
    );
    let at = script.source().text.find("forEach").unwrap();
    let line = script.source().text[..at].lines().count();
    let pair: Placed = format!("{line}=99").parse().unwrap();
    assert!(pair.is_in(&script, "W"));
}

#[test]
fn pairs_that_mean_nothing_are_refused() {
    let (old, new) = (program(ORDER), program(ORDER));
    let plan = |pair: &str| {
        let pair: Placed = pair.parse().unwrap();
        assert!(pair.is_in(&old, "W") || pair.to_string().starts_with("99="));
        Plan::placed(&old, &new, "W", Accepted::default(), &[pair])
    };
    let here = old.source().text[..old.source().text.find("PAID").unwrap()]
        .lines()
        .count();
    assert!(plan(&format!("{here}=99")).is_err());
    assert!(
        plan("99=1").is_ok(),
        "the mapping applies to instances of another program"
    );
    assert!("14".parse::<Placed>().is_err() && "=2".parse::<Placed>().is_err());
}

#[test]
fn an_older_script_does_not_take_a_state_that_was_converted() {
    let of = |options: &str| {
        format!(
            "withState(() => ({{ n: 1 }}), page => waitFor(m => m.show, () => send(outbox, page)){options})"
        )
    };
    let new = of(", { version: 2, migrate: old => ({ ...old, m: old.n }) }");
    let converted = || Played::start(&of("")).moved(&new).unwrap();
    assert!(matches!(stays(converted(), &of("")), Stays::Later(_)));
    let back = of(", { version: 1, migrate: (old, from) => ({ n: from }) }");
    let rollback = Accepted {
        back: true,
        ..Accepted::default()
    };
    let why = converted().moved_by(&back, rollback).map(|_| ());
    assert!(matches!(why, Err(Stays::Later(_))), "{why:?}");
    let mut moved = converted().moved(&back).unwrap().say(&[r#"{"show":true}"#]);
    assert_eq!(moved.sent(), [r#"outbox {"n":2}"#]);
}

#[test]
fn each_reason_to_stay_has_a_remedy() {
    let remedy = |old: &str, new: &str| {
        let (old, new) = (program(old), program(new));
        let plan = Plan::new(&old, &new, "W", Accepted::default()).unwrap();
        let mut waits = plan.waits(&old, &new).into_iter();
        let (at, why) = waits.find_map(|(at, to)| Some((at, to.err()?))).unwrap();
        (why.to_string(), plan.remedy(&old, &new, &at, &why).unwrap())
    };
    let both =
        "sequence(() => [waitFor(m => m.ok),\nsend(outbox, 1),\nwaitFor(m => m.ok), complete()])";
    let (_, which) = remedy("sequence(() => [waitFor(m => m.ok), complete()])", both);
    assert!(
        which.contains("look alike: test.js:1, test.js:3"),
        "{which}"
    );
    assert!(which.ends_with("--place 1=1 or --place 1=3"), "{which}");

    let page = |initial: &str| format!("withState(() => ({initial}), page => waitFor(m => m.ok))");
    let (why, version) = remedy(&page("{ n: 1 }"), &page("{ n: 1, m: 1 }"));
    assert!(why.starts_with("the state `page` begins"), "{why}");
    assert!(
        version.contains("`version`") && version.contains("--accept shape"),
        "{version}"
    );
    let (_, lost) = remedy(&page("{ n: 1 }"), "waitFor(m => m.ok)");
    assert!(lost.contains("--accept lost"), "{lost}");
}
