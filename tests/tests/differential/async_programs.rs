//! Runs random async programs in QuickJS, in the VM, and as workers that are stored between all turns.
//!
//! A program's result is its log, which shows the order of all jobs. Outside a worker, `sleep` adds a callback to a
//! queue, and the oldest one runs whenever no job is left. QuickJS has bugs in async generators that the grammar cannot
//! avoid, so Node decides when the two engines differ.

use std::collections::BTreeSet;
use std::process::Command;

use compiler::Compiled;
use compiler::functions::compile_standard;
use rquickjs::{CatchResultExt, Context, Runtime};
use vm::bytecode::standard::FileOrigin;
use vm::data::Address;
use vm::error::{ScriptError, Trap};
use vm::image::Intrinsic;
use vm::machine::host::NoHost;
use vm::machine::memory::Memory;
use vm::machine::{Machine, is_truthy};
use vm::program::Program;
use vm::source::diagnostic::Diagnostic;
use vm::turn::{self, Effect, Input, TurnContext, turn};
use vm::worker::{Identity, Worker};
use vm::{BuildLimits, Data, Limits, Source};

use crate::differential::engines::{Engine, Outcome, limits};
use crate::differential::generate::{Node, async_program};
use crate::differential::{BATCH, DIFFERENCES_MAX, batches, shrink};

/// The default number of programs of each test.
const PROGRAMS: u64 = 240;

const PRELUDE: &str = r"
const log = [];
const show = (v, d = 0) => {
  if (typeof v === 'function' || d > 3) return '…';
  if (typeof v !== 'object' || v === null) return String(v);
  if (v instanceof Promise) return 'promise';
  if (v instanceof Error) return v.name + (v.errors ? show(v.errors, d + 1) : '');
  return '{' + Object.keys(v).map(k => k + ':' + show(v[k], d + 1)).join() + '}';
};
const t = (k, v) => (log.push(v === undefined ? k : k + '=' + show(v)), v);
const n = v => typeof v === 'number' ? v : 0;
const watch = (k, v) => v instanceof Promise ? v.then(x => t(k + '+', x), x => t(k + '-', x)) : t(k, v);
const ticks = async k => { for (let i = 0; i < 6; i++) await t(k, i); };
const later = async k => (await sleep(1), k);
const counter = k => ({
  i: 0,
  [Symbol.iterator]() { return this; },
  next(v) { return t(k + '.next', v), { done: this.i++ > 1, value: this.i }; },
  return(v) { return t(k + '.return', v), { done: true, value: v }; },
  throw(v) { return t(k + '.throw', v), { done: false, value: 9 }; },
});
const asyncCounter = (k, inner = counter(k)) => ({
  [Symbol.asyncIterator]() { return this; },
  async next(v) { return await sleep(1), inner.next(v); },
  async return(v) { return inner.return(v); },
});
class Base {
  constructor(a) { this.a = n(a); }
  read() { return this.a; }
  run(x) { return t('run', x); }
  get value() { return this.a; }
  set value(x) { this.a = n(x); }
}
class Derived extends Promise {}
const start = main => { watch('main', main()); ticks('tick'); };
";

const TIMERS: &str = r"
const timers = [];
const sleep = () => new Promise(resolve => timers.push(resolve));
globalThis.fire = () => timers.length > 0 && (timers.shift()(), true);
globalThis.result = () => log.join(' ');
";

fn quickjs(program: &str) -> Outcome {
    let runtime = Runtime::new().unwrap();
    let context = Context::full(&runtime).unwrap();
    let text = format!("'use strict'; {PRELUDE}{TIMERS}start({program});");
    context.with(|context| {
        if let Err(error) = context.eval::<(), _>(text).catch(&context) {
            return Outcome::Rejected(error.to_string());
        }
        while context.execute_pending_job() || context.eval("fire()").unwrap() {}
        Outcome::Shown(context.eval("result()").unwrap())
    })
}

fn node(program: &str) -> Outcome {
    let driver =
        "const idle = () => setImmediate(() => fire() ? idle() : console.log(result())); idle();";
    let text = format!("{PRELUDE}{TIMERS}start({program}); {driver}");
    let mut command = Command::new("node");
    command.args([
        "--input-type=module",
        "--unhandled-rejections=none",
        "--eval",
        &text,
    ]);
    let output = command.output().expect("Node decides between the engines");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim_end().to_owned();
    if output.status.success() {
        Outcome::Shown(text(&output.stdout))
    } else {
        Outcome::Rejected(text(&output.stderr))
    }
}

fn rejected(diagnostics: &[Diagnostic]) -> Outcome {
    Outcome::Rejected(format!(
        "{} {}",
        diagnostics[0].code.code, diagnostics[0].message
    ))
}

fn failed(error: &ScriptError) -> Outcome {
    if error.code.starts_with("E04") {
        Outcome::OverLimit
    } else {
        Outcome::Shown(format!("{} {}", error.code, error.message))
    }
}

fn source(programs: &[String], rest: &str) -> Source {
    Source::new(
        "module.js",
        format!(
            "{PRELUDE}const programs = [\n{}];\n{rest}",
            programs.join(",\n")
        ),
    )
}

/// Compiles each program of a rejected batch separately.
fn separately(programs: &[String], diagnostics: &[Diagnostic], engine: Engine) -> Vec<Outcome> {
    match programs {
        [_] => vec![rejected(diagnostics)],
        _ => programs.chunks(1).flat_map(engine).collect(),
    }
}

fn in_machine(programs: &[String]) -> Vec<Outcome> {
    let source = source(
        programs,
        &format!("{TIMERS}globalThis.begin = at => start(programs[at]); export {{}};"),
    );
    let module = match compile_standard(&source, FileOrigin::Package, &BuildLimits::default()) {
        Ok(module) => module,
        Err(diagnostics) => return separately(programs, &diagnostics, in_machine),
    };
    let outcomes = (0..programs.len()).map(|at| {
        let (limits, memory) = (limits(), Memory::default());
        let mut machine = Machine::new(&module.code, &NoHost, &limits, &memory);
        evaluate(&mut machine, at)
            .map_or_else(|trap| failed(&machine.script_error(trap)), Outcome::Shown)
    });
    outcomes.collect()
}

fn evaluate(machine: &mut Machine<'_>, at: usize) -> Result<String, Trap> {
    let global = Intrinsic::GlobalObject.value();
    machine.run_modules()?;
    machine.invoke(&global, "begin", &[machine.value(Data::from(at as f64))])?;
    while machine.run_job()? || is_truthy(&machine.invoke(&global, "fire", &[])?) {}
    let log = machine.invoke(&global, "result", &[])?;
    Ok(machine.to_text(&log)?.to_string())
}

/// Compiles the worker `Run`, whose configuration selects one of the programs.
pub(crate) fn workers(programs: &[String]) -> Result<Compiled, Vec<Diagnostic>> {
    let worker = "import { sleep, workflow } from 'troupe';
    export const Run = workflow(async config => {
        start(programs[config]);
        await sleep('1h');
        return log.join(' ');
    });";
    compiler::compile(&source(programs, worker), &BuildLimits::default())
}

fn in_workers(programs: &[String]) -> Vec<Outcome> {
    match workers(programs) {
        Ok(compiled) => (0..programs.len())
            .map(
                |at| match run_worker([&compiled.program; 2], at, &limits()) {
                    // An engine error suspends a workflow unless its own turn catches it, so there is no log to compare.
                    Outcome::Shown(log)
                        if log.starts_with("E0301 ") && programs[at].contains("finally") =>
                    {
                        Outcome::OverLimit
                    }
                    outcome => outcome,
                },
            )
            .collect(),
        Err(diagnostics) => separately(programs, &diagnostics, in_workers),
    }
}

/// The start of the outcome of a worker whose copy has behaved differently.
pub(crate) const DIVERGED: &str = "the decoded worker differs";

/// Runs a worker to its end. A copy that is decoded before each turn, and runs on `other`, must have the same turns,
/// including their costs, and the same bytes.
pub(crate) fn run_worker([program, other]: [&Program; 2], at: usize, limits: &Limits) -> Outcome {
    let identity = Identity {
        address: Address::keyed("Run", "default"),
        run: [7; 16],
    };
    let mut hot = Worker::new(program, "Run", identity).unwrap();
    let (mut input, mut now_ms) = (
        Input::Start {
            config: Data::from(at as f64),
            outbox: None,
        },
        0,
    );
    let (mut bytes, mut timers) = (hot.encode(program), BTreeSet::new());
    loop {
        let context = TurnContext {
            now_ms,
            seed: [3; 16],
            limits,
            input: Some([4; 16]),
            cause: None,
            semantics: vm::semantics::LATEST,
            rows: &vm::tables::NoRows,
        };
        let mut stored = Worker::decode(&bytes, other, limits).unwrap();
        let done = turn(program, &mut hot, input.clone(), &context);
        let copied = turn(other, &mut stored, input, &context);
        bytes = stored.encode(other);
        if copied != done || bytes != hot.encode(program) {
            return Outcome::Shown(format!("{DIVERGED} at {now_ms} ms: {done:?}, {copied:?}"));
        }
        for effect in done.effects {
            match effect {
                Effect::SetTimer { timer, at_ms } => drop(timers.insert((at_ms, timer))),
                Effect::CancelTimer { timer } => timers.retain(|(_, set)| *set != timer),
                _ => {}
            }
        }
        match (done.outcome, timers.pop_first()) {
            (turn::Outcome::Waiting, Some((at_ms, timer))) => {
                (input, now_ms) = (Input::Timer { timer }, at_ms);
            }
            (
                turn::Outcome::Completed {
                    result: Data::Text(log),
                },
                _,
            ) => return Outcome::Shown(log.to_string()),
            (turn::Outcome::Failed { error } | turn::Outcome::Trapped { error }, _) => {
                return failed(&error);
            }
            (other, _) => return Outcome::Shown(format!("{other:?}")),
        }
    }
}

/// Returns whether a valid program has different logs. Minimising can leave a name undeclared, which a script must not.
fn differs(ours: &Outcome, program: &str) -> bool {
    match ours {
        Outcome::OverLimit => false,
        Outcome::Rejected(why) if why.starts_with("E0104") => false,
        _ => {
            matches!(quickjs(program), theirs @ Outcome::Shown(_) if theirs != *ours)
                && node(program) != *ours
        }
    }
}

fn compare(engine: Engine) {
    let first = tests::budget::first_seed().max(1);
    let (mut tried, mut ran, mut differences) = (0, 0, Vec::new());
    for seed in batches(first, PROGRAMS) {
        if differences.len() >= DIFFERENCES_MAX {
            break;
        }
        let programs: Vec<Node> = (seed..seed + BATCH).map(async_program).collect();
        let texts: Vec<String> = programs.iter().map(Node::render).collect();
        for (at, ours) in engine(&texts).iter().enumerate() {
            tried += 1;
            ran += u64::from(matches!(ours, Outcome::Shown(_)));
            if differs(ours, &texts[at]) {
                let run = |text: &str| engine(&[text.to_owned()]).remove(0);
                let text = shrink(&programs[at], |text| differs(&run(text), text)).render();
                differences.push(format!(
                    "seed {}: {text}\n  ours    {:?}\n  QuickJS {:?}",
                    seed + at as u64,
                    run(&text),
                    quickjs(&text)
                ));
            }
        }
    }
    println!("{ran} of {tried} async programs from seed {first} ran");
    assert!(differences.is_empty(), "\n{}", differences.join("\n"));
    assert!(ran * 10 > tried * 9, "only {ran} of {tried} programs ran");
}

#[test]
fn async_programs_agree_with_quickjs() {
    compare(in_machine);
}

#[test]
fn stored_workers_agree_with_quickjs() {
    compare(in_workers);
}

#[test]
fn node_overrules_quickjs_only_in_favour_of_the_right_log() {
    let programs = [
        // QuickJS never settles the third request to a generator that has finished.
        "async () => { const g = (async function* () { return 0; })(); for (const k of 'abc') watch(k, g.next()); }",
        // QuickJS takes a job too many to return through `yield*`.
        "async () => { for await (const x of (async function* () {
            yield* (async function* () { try { yield 1; } finally { ticks('k'); } })();
        })()) break; }",
    ];
    for program in programs {
        let ours = in_machine(&[program.to_owned()]).remove(0);
        assert_ne!(quickjs(program), ours, "{program}");
        assert!(!differs(&ours, program), "{program}");
        assert!(differs(&Outcome::Shown("tick=0".to_owned()), program));
    }
}
