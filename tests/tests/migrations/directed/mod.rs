//! Tests the migration of workflows and actors: which edits move a run, what it does next, and why others do not.

mod changed_requests;
mod classes;
mod functions;
mod modules;
mod moved_writes;
mod random;
mod replays;
mod rollbacks;
mod routine;
mod stored;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use vm::migration::{
    AcceptedRisks, Blocker, Checker, ManualPair, NoHistory, PastStep, Plan, Verdict,
};
use vm::turn::Effect;
use vm::worker::{CallId, Intent, Target};
use vm::{
    Address, BuildLimits, Data, Identity, Input, Limits, Outcome, Program, TurnContext, Worker,
};

const ENTRY: &str = "test.ts";

/// Splits a script into files. The text after a line `//// PATH` is another file.
fn files(script: &str) -> BTreeMap<String, String> {
    let mut parts = script.split("//// ");
    let mut files = BTreeMap::from([(ENTRY.to_owned(), parts.next().unwrap().to_owned())]);
    for (path, text) in parts.filter_map(|part| part.split_once('\n')) {
        files.insert(path.to_owned(), text.to_owned());
    }
    files
}

fn compile(script: &str) -> Arc<Program> {
    match compiler::compile_files(ENTRY, &files(script), &BuildLimits::default()) {
        Ok(compiled) => Arc::new(compiled.program),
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
        keys: has("keys"),
        requests: has("requests"),
        values: has("values"),
        history: has("history"),
        recompute: has("recompute"),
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
    /// The open calls to the worker `Inbox`, which the log omits.
    inbox: VecDeque<CallId>,
    timers: VecDeque<u64>,
    /// Empty once it is pruned.
    history: Vec<PastStep>,
}

fn context(limits: &Limits) -> TurnContext<'_> {
    TurnContext {
        now_ms: 0,
        seed: [7; 16],
        limits,
        input: Some([1; 16]),
        cause: None,
        semantics: vm::semantics::LATEST,
        rows: &vm::tables::NoRows,
    }
}

/// Returns the error with which a service declines a request.
fn refusal() -> Data {
    let mut fields = vm::data::PropertyTable::default();
    fields.insert("message".into(), Data::text("declined"));
    fields.insert("code".into(), Data::text("E-service-error"));
    Data::error(vm::data::ErrorKind::Error, fields).unwrap()
}

impl Run {
    fn start(program: &Arc<Program>) -> Run {
        let identity = Identity {
            address: Address::keyed("W", "1"),
            run: [1; 16],
        };
        let worker = Worker::new(program, "W", identity).unwrap();
        let mut run = Run {
            history: vec![PastStep::State(
                Arc::clone(program),
                Box::new(worker.clone()),
            )],
            worker,
            log: Vec::new(),
            calls: VecDeque::new(),
            inbox: VecDeque::new(),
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

    /// Delivers an input: `timer`, `last-timer`, `cancel`, `prune`, a call such as `add(2)`, or JSON, which answers `Inbox` or else is a message.
    ///
    /// The oldest open call ends with `reply`, `refuse`, or an HTTP response such as `status=200`.
    fn step(&mut self, program: &Program, input: &str) {
        let json = |text: &str| Data::from_json(text, &Limits::default()).unwrap();
        let input = match (input, input.split_once('(')) {
            ("timer", _) => Input::Timer {
                timer: self.timers.pop_front().expect("a timer is set"),
            },
            ("last-timer", _) => Input::Timer {
                timer: self.timers.pop_back().expect("a timer is set"),
            },
            ("prune", _) => return self.history.clear(),
            ("cancel", _) => Input::Cancel,
            ("reply", _) => self.reply(json("5")),
            ("refuse", _) => self.reply(refusal()),
            _ if let Some(status) = input.strip_prefix("status=") => self.reply(json(&format!(
                r#"{{"status":{status},"headers":{{}},"body":""}}"#
            ))),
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
            _ if let Some(call) = self.inbox.pop_front() => Input::Reply {
                call,
                body: json(input),
                sender: None,
            },
            _ => Input::Message {
                body: json(input),
                sender: None,
                call: None,
            },
        };
        self.deliver(program, input);
    }

    fn reply(&mut self, body: Data) -> Input {
        Input::Reply {
            call: self.calls.pop_front().expect("a call is open"),
            body,
            sender: None,
        }
    }

    fn deliver(&mut self, program: &Program, input: Input) {
        let limits = Limits::default();
        self.history.push(PastStep::Turn {
            input: input.clone(),
            now_ms: 0,
            seed: [7; 16],
            id: [1; 16],
            cause: None,
            semantics: vm::semantics::LATEST,
        });
        let turn = vm::turn(program, &mut self.worker, input, &context(&limits));
        assert_eq!(self.worker.validate(), Ok(()));
        for effect in turn.effects {
            match effect {
                Effect::Send {
                    to,
                    message,
                    intent,
                } => {
                    if let Intent::Call(call) | Intent::Request(call, _) = intent {
                        if matches!(&to, Target::Address(address) if address.name == "Inbox") {
                            self.inbox.push_back(call);
                            continue;
                        }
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

    /// Returns the warnings and the module values that are reset.
    #[allow(
        clippy::panic_in_result_fn,
        reason = "the error is an expected outcome"
    )]
    fn migrate(
        &mut self,
        (old, new): (&Program, &Arc<Program>),
        plan: &Plan,
    ) -> Result<Vec<String>, Blocker> {
        let limits = Limits::default();
        let mut history = || {
            Some(self.history.clone())
                .filter(|steps| !steps.is_empty())
                .ok_or(NoHistory::Pruned)
        };
        let checked = Checker::new((old, new), plan).check(
            &self.worker,
            None,
            &mut history,
            &context(&limits),
        );
        let (preview, verdict) = checked.outcome?;
        let moved = Verdict::decode(&verdict.encode())?.apply(
            (old, new),
            plan,
            &self.worker,
            None,
            &context(&limits),
        )?;
        self.worker = Worker::decode(&moved.worker.encode(new), new, &limits).unwrap();
        assert_eq!(self.worker, preview.worker);
        assert_eq!(self.worker.validate(), Ok(()));
        for effect in moved.effects {
            match effect {
                Effect::SetTimer { timer, .. } => self.timers.push_back(timer),
                Effect::CancelTimer { timer } => self.timers.retain(|other| *other != timer),
                other => panic!("{other:?}"),
            }
        }
        self.history
            .push(PastStep::State(Arc::clone(new), Box::new(moved.worker)));
        let warnings = checked
            .differences
            .iter()
            .map(|difference| format!("({:?})", difference.kind));
        Ok(warnings
            .chain(preview.reset.iter().map(|value| format!("(reset {value})")))
            .collect())
    }
}

/// Runs the first program, migrates at each input `|` to the next, and returns what happens from then on or why the run
/// stays. The input `state` shows the states.
fn outcome(programs: &[Arc<Program>], flags: &str, inputs: &str) -> String {
    let (mut run, mut at, mut flags) = (Run::start(&programs[0]), 0, flags.split(">>>"));
    for input in inputs.split_whitespace() {
        match input {
            "|" => {
                assert!(
                    run.log.iter().all(|line| !line.starts_with(['!', '='])),
                    "{:?}",
                    run.log
                );
                run.log.retain(|_| at > 0);
                let (old, new) = (&programs[at], &programs[at + 1]);
                match run.migrate(
                    (old, new),
                    &plan(old, new, flags.next().unwrap_or_default()),
                ) {
                    Ok(notes) => run.log.extend(notes),
                    Err(blocker) => {
                        return format!(
                            "stays: {blocker} [{}]",
                            blocker.accept_value().unwrap_or_default()
                        );
                    }
                }
                at += 1;
            }
            "state" => run.log.extend(
                run.worker
                    .open_states()
                    .iter()
                    .map(|state| state.to_json().replace('"', "")),
            ),
            input => run.step(&programs[at], input),
        }
    }
    run.log.join(" ")
}

/// An old script, its new version, the flags, the inputs, and the outcome. Of a refusal, only a part is given. `>>>`
/// separates several new versions, and their flags.
type Case<'a> = [&'a str; 5];

/// Checks cases whose scripts `wrap` completes.
#[track_caller]
fn check(wrap: impl Fn(&str) -> String, cases: &[Case<'_>]) {
    check_programs(|script| compile(&wrap(script)), cases);
}

/// Checks cases whose scripts `program_of` turns into programs.
#[track_caller]
fn check_programs(program_of: impl Fn(&str) -> Arc<Program>, cases: &[Case<'_>]) {
    // Most cases share their old script with others.
    let mut known = BTreeMap::new();
    let failures = cases
        .iter()
        .filter_map(|[old, new, flags, inputs, expected]| {
            let scripts = [*old].into_iter().chain(new.split(">>>"));
            let programs = Vec::from_iter(scripts.map(|script| {
                Arc::clone(known.entry(script).or_insert_with(|| program_of(script)))
            }));
            let actual = outcome(&programs, flags, inputs);
            let is_expected = match expected.strip_prefix("stays: ") {
                Some(part) => actual.starts_with("stays: ") && actual.contains(part),
                None => actual == *expected,
            };
            (!is_expected).then(|| {
                format!(
                    "{old}\n{new}\n  {flags} {inputs}\n  expected {expected}\n  actual   {actual}\n"
                )
            })
        });
    let failures: String = failures.collect();
    assert!(failures.is_empty(), "{failures}");
}

/// Completes the body of a workflow, which gets each JSON input from `inbox.next()`. The text before `@@` precedes it.
fn function(script: &str) -> String {
    let (module, body) = script.split_once("@@").unwrap_or(("", script));
    format!(
        "import {{ FinalError, call, emit as out, forEach, race, remote, saga, send, service, sleep, state, step, workflow }} from 'troupe'; \
         const bank = service('Bank'), shop = service('Shop'), inbox = remote('Inbox', 1); {module} export const W = workflow(async () => {{ {body} }});"
    )
}

/// Completes the members of an actor. The text before `@@` precedes it, and that after `%%` gives its options.
fn actor(script: &str) -> String {
    let (module, rest) = script.split_once("@@").unwrap_or(("", script));
    let (members, options) = rest.split_once("%%").unwrap_or((rest, ""));
    format!(
        "import {{ actor, call, sleep }} from 'troupe'; {module} export const W = actor(class {{ {members} }}, {{ {options} }});"
    )
}
