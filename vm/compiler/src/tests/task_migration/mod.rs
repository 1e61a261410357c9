//! Tests the migration of async and class workers: which edits move a run, what it does next, and why others do not.

mod classes;
mod functions;
mod modules;
mod random;

use std::collections::{BTreeMap, VecDeque};

use vm::migration::{AcceptedRisks, Blocker, ManualPair, Plan, migrate};
use vm::turn::Effect;
use vm::worker::{CallId, Intent, Target};
use vm::{
    Address, BuildLimits, Data, Identity, Input, Limits, Outcome, Program, TurnContext, Worker,
};

/// Compiles a script. The text after a line `//// PATH` is another file.
fn compile(script: &str) -> Program {
    let mut parts = script.split("//// ");
    let mut files = BTreeMap::from([("test.ts".to_owned(), parts.next().unwrap().to_owned())]);
    for (path, text) in parts.filter_map(|part| part.split_once('\n')) {
        files.insert(path.to_owned(), text.to_owned());
    }
    match crate::compile_files("test.ts", &files, &BuildLimits::default()) {
        Ok(compiled) => compiled.program,
        Err(rejected) => panic!("{}", rejected.rendered(false).collect::<String>()),
    }
}

/// Creates a plan from flags such as `order` or `n=total`, and passes it through its encoding.
fn plan(old: &Program, new: &Program, flags: &str) -> Plan {
    let has = |flag: &str| flags.split(' ').any(|other| other == flag);
    let accepted = AcceptedRisks {
        order: has("order"),
        lost: has("lost"),
        shape: has("shape"),
        back: has("back"),
        undo: has("undo"),
        keys: false,
    };
    let pairs: Vec<ManualPair> = flags
        .split(' ')
        .filter_map(|flag| flag.parse().ok())
        .collect();
    let plan = Plan::with_pairs(old, new, "W", accepted, &pairs).unwrap();
    assert_eq!(Plan::decode(&plan.encode()).unwrap(), plan);
    plan
}

/// A run of the worker `W`, which is stored and decoded after every step.
#[derive(Clone)]
struct Run {
    worker: Worker,
    /// The messages that the run has sent, and its outcome.
    log: Vec<String>,
    calls: VecDeque<CallId>,
    timers: VecDeque<u64>,
}

fn context(limits: &Limits) -> TurnContext<'_> {
    TurnContext {
        now_ms: 0,
        seed: [7; 16],
        limits,
        input: Some([1; 16]),
        cause: None,
        semantics: vm::semantics::LATEST,
    }
}

impl Run {
    fn start(program: &Program) -> Run {
        let identity = Identity {
            address: Address::keyed("W", "1"),
            run: [1; 16],
        };
        let worker = Worker::new(program, "W", identity).unwrap();
        let mut run = Run {
            worker,
            log: Vec::new(),
            calls: VecDeque::new(),
            timers: VecDeque::new(),
        };
        let config = Data::from_json(r#"{"id":7}"#, &Limits::default()).unwrap();
        run.deliver(
            program,
            Input::Start {
                config,
                outbox: None,
            },
        );
        run
    }

    /// Delivers an input: `timer`, `cancel`, `reply`, a call such as `add(2)`, or a JSON message.
    fn step(&mut self, program: &Program, input: &str) {
        let json = |text: &str| Data::from_json(text, &Limits::default()).unwrap();
        let input = match (input, input.split_once('(')) {
            ("timer", _) => Input::Timer {
                timer: self.timers.pop_front().expect("a timer is set"),
            },
            ("cancel", _) => Input::Cancel,
            ("reply", _) => Input::Reply {
                call: self.calls.pop_front().expect("a call is open"),
                body: json("5"),
                sender: None,
            },
            (_, Some((name, arguments))) => Input::Message {
                body: json(&format!(
                    r#"{{"type":"{name}","args":[{}]}}"#,
                    arguments.trim_end_matches(')')
                )),
                sender: Some(Address::keyed("Caller", "1")),
                call: Some(CallId {
                    run: [2; 16],
                    number: self.log.len() as u64,
                }),
            },
            _ => Input::Message {
                body: json(input),
                sender: None,
                call: None,
            },
        };
        self.deliver(program, input);
    }

    fn deliver(&mut self, program: &Program, input: Input) {
        let limits = Limits::default();
        let turn = vm::turn(program, &mut self.worker, input, &context(&limits));
        assert_eq!(self.worker.validate(), Ok(()));
        for effect in turn.effects {
            match effect {
                Effect::Send {
                    to,
                    message,
                    intent,
                } => {
                    if let Intent::Ask(call) | Intent::Request(call, _) = intent {
                        self.calls.push_back(call);
                    }
                    self.log.push(
                        match to {
                            Target::Address(address) if address.name != "Caller" => format!(
                                "{}:{}",
                                address.name,
                                message.property("type").unwrap_or(&message).to_json()
                            ),
                            _ => message.to_json(),
                        }
                        .replace('"', ""),
                    );
                }
                Effect::SetTimer { timer, .. } => self.timers.push_back(timer),
                Effect::CancelTimer { timer } => self.timers.retain(|other| *other != timer),
                _ => {}
            }
        }
        match turn.outcome {
            Outcome::Waiting => {
                self.worker =
                    Worker::decode(&self.worker.encode(program), program, &limits).unwrap();
            }
            Outcome::Completed { result } => self
                .log
                .push(format!("={}", result.to_json().replace('"', ""))),
            Outcome::Failed { error } | Outcome::Trapped { error } => {
                self.log.push(format!("!{}", error.message));
            }
            other => self.log.push(format!("{other:?}")),
        }
    }

    #[allow(
        clippy::panic_in_result_fn,
        reason = "the error is an expected outcome"
    )]
    fn migrate(
        &mut self,
        programs: (&Program, &Program),
        plan: &Plan,
    ) -> Result<Vec<String>, Blocker> {
        let limits = Limits::default();
        migrate(programs, plan, &self.worker, None, &context(&limits)).map(|moved| {
            assert!(moved.effects.is_empty());
            self.worker =
                Worker::decode(&moved.worker.encode(programs.1), programs.1, &limits).unwrap();
            assert_eq!(self.worker, moved.worker);
            moved.reset
        })
    }
}

/// Runs `old`, migrates at the input `|` to `new`, and returns what happens afterwards or why the run stays. The input
/// `state` shows the states.
fn outcome(old: &str, new: &str, flags: &str, inputs: &str) -> String {
    let (old, new) = (compile(old), compile(new));
    let (before, after) = inputs.split_once('|').unwrap();
    let mut run = Run::start(&old);
    before
        .split_whitespace()
        .for_each(|input| run.step(&old, input));
    assert!(
        run.log.iter().all(|line| !line.starts_with(['!', '='])),
        "{:?}",
        run.log
    );
    run.log = match run.migrate((&old, &new), &plan(&old, &new, flags)) {
        Ok(reset) => reset
            .iter()
            .map(|value| format!("(reset {value})"))
            .collect(),
        Err(blocker) => return format!("stays: {blocker}"),
    };
    for input in after.split_whitespace() {
        match input {
            "state" => run.log.extend(
                run.worker
                    .open_states()
                    .iter()
                    .map(|state| state.to_json().replace('"', "")),
            ),
            input => run.step(&new, input),
        }
    }
    run.log.join(" ")
}

/// An old script, its new version, the flags, the inputs, and the outcome. Of a refusal, only a part is given.
type Case<'a> = [&'a str; 5];

/// Checks cases whose scripts `wrap` completes.
#[track_caller]
fn check(wrap: impl Fn(&str) -> String, cases: &[Case<'_>]) {
    let failures = cases
        .iter()
        .filter_map(|[old, new, flags, inputs, expected]| {
            let actual = outcome(&wrap(old), &wrap(new), flags, inputs);
            let is_expected = match expected.strip_prefix("stays: ") {
                Some(part) => actual.starts_with("stays: ") && actual.contains(part),
                None => actual == *expected,
            };
            (!is_expected)
                .then(|| format!("{old}\n{new}\n  expected {expected}\n  actual   {actual}\n"))
        });
    let failures: String = failures.collect();
    assert!(failures.is_empty(), "{failures}");
}

/// Completes the body of an async worker. The text before `@@` precedes the worker.
fn function(script: &str) -> String {
    let (module, body) = script.split_once("@@").unwrap_or(("", script));
    format!(
        "const bank = remote('Bank'), shop = remote('Shop'); {module} export const W = act(async (self, {{ outbox }}) => {{ const out = x => send(outbox, x); {body} }});"
    )
}
