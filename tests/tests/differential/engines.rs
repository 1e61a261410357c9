//! Evaluates expressions in Troupe's VM and in QuickJS.
//!
//! A shared JavaScript prelude formats the results. Errors are compared by name only, because messages differ between
//! engines.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use compiler::functions::{Module, NoNames, compile_module, compile_standard};
use rquickjs::{CatchResultExt, Context, Runtime};
use vm::bytecode::standard::FileOrigin;
use vm::data::value::Value;
use vm::error::Trap;
use vm::machine::host::NoHost;
use vm::machine::memory::Memory;
use vm::machine::{Machine, Used};
use vm::{BuildLimits, Limits, Source};

/// The result of an expression.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The formatted value, or the name of the thrown error.
    Shown(String),
    /// The engine rejected the program, with this reason.
    Rejected(String),
    /// The program exceeded a limit.
    OverLimit,
}

/// Runs each of a batch of programs in one of the ways that Troupe has.
pub(crate) type Engine = fn(&[String]) -> Vec<Outcome>;

pub(crate) const PRELUDE: &str = r"
const show = (v, d = 0) => {
  if (v === undefined) return 'undefined'
  if (v === null) return 'null'
  if (typeof v === 'number') return Object.is(v, -0) ? '-0' : String(v)
  if (typeof v === 'string') return JSON.stringify(v)
  if (typeof v === 'boolean') return String(v)
  if (typeof v === 'function') return 'function'
  if (d > 6) return '…'
  const pair = k => JSON.stringify(k) + ':' + show(v[k], d + 1)
  if (Array.isArray(v)) {
    let s = ''
    for (let i = 0; i < v.length; i++) s += (i ? ',' : '') + show(v[i], d + 1)
    const named = ['index', 'input', 'groups', 'indices'].filter(k => k in v)
    return '[' + s + named.map(k => ';' + pair(k)).join('') + ']'
  }
  if (v instanceof Date) return 'Date(' + v.getTime() + ')'
  if (v instanceof RegExp) return show(String(v), d) + '@' + show(v.lastIndex, d)
  if (v instanceof Map) return 'Map{' + [...v].map(e => show(e, d + 1)).join() + '}'
  if (v instanceof Set) return 'Set{' + [...v].map(e => show(e, d + 1)).join() + '}'
  if (v instanceof Error) return v.name
  return '{' + Object.keys(v).map(pair).join() + '}'
}
const spread = v => typeof v === 'string' ? Object.assign({}, v) : v
const log = []
const t = (k, v) => {
  if (log.length < 60) log.push(k)
  return v
}
const run = f => {
  let shown
  log.length = 0
  try { shown = show(f()) } catch (e) { shown = 'threw ' + show(e) }
  return log.length ? shown + ' after ' + log.join() : shown
}
";

/// Makes QuickJS use UTC as local time, and print a built-in function on one line, as Troupe does.
const QUICKJS_PRELUDE: &str = r"
for (const name of Object.getOwnPropertyNames(Date.prototype)) {
  const utc = name.replace(/^(get|set)(?!UTC)/, '$1UTC')
  if (utc !== name && utc in Date.prototype) Date.prototype[name] = Date.prototype[utc]
}
Date.prototype.getTimezoneOffset = function () { return isNaN(this) ? NaN : 0 }
const part = choose => function () {
  const parts = /^(\w+), (\d+) (\w+) (-?\d+) (\S+)/.exec(this.toUTCString())
  return parts ? choose(parts) : 'Invalid Date'
}
const day = ([, day, date, month, year]) => `${day} ${month} ${date} ${year}`
const time = parts => `${parts[5]} GMT+0000 (Coordinated Universal Time)`
Date.prototype.toDateString = part(day)
Date.prototype.toTimeString = part(time)
Date.prototype.toString = part(parts => day(parts) + ' ' + time(parts))
Function.prototype.toString = new Proxy(Function.prototype.toString, {
  apply: (source, f) => source.call(f).replace(/\s+\[native code\]\s+/, ' [native code] '),
})
";

pub(crate) fn limits() -> Limits {
    Limits {
        turn_instructions: 3_000_000,
        turn_regex_steps: 300_000,
        call_depth: 400,
        ..Limits::default()
    }
}

pub(crate) fn module(programs: &[String], is_standard: bool) -> Result<Module, String> {
    let mut text = PRELUDE.to_owned();
    text.push_str("export default [run");
    for program in programs {
        text.push_str(",\n() => (");
        text.push_str(program);
        text.push(')');
    }
    text.push_str("]\n");
    let source = Source::new("module.js", text);
    let limits = BuildLimits {
        nesting_depth: 1_000,
        ..BuildLimits::default()
    };
    let compiled = if is_standard {
        compile_standard(&source, FileOrigin::Script, &limits)
    } else {
        compile_module(&source, &NoNames, &limits)
    };
    compiled.map_err(|diagnostics| {
        let first = &diagnostics[0];
        format!("{} {}", first.code.code, first.message)
    })
}

/// Evaluates expressions in a restricted program.
pub(crate) fn restricted(programs: &[String]) -> Vec<Outcome> {
    ours(programs, false)
}

/// Evaluates expressions in a standard program.
pub(crate) fn standard(programs: &[String]) -> Vec<Outcome> {
    ours(programs, true)
}

fn ours(programs: &[String], is_standard: bool) -> Vec<Outcome> {
    match module(programs, is_standard) {
        Ok(module) => (0..programs.len())
            .map(|at| evaluate(&module, at, &limits()).0)
            .collect(),
        Err(error) if programs.len() == 1 => vec![Outcome::Rejected(error)],
        // One invalid program fails the whole batch, so compile each program separately.
        Err(_) => programs
            .iter()
            .flat_map(|program| ours(std::slice::from_ref(program), is_standard))
            .collect(),
    }
}

fn item<'p>(machine: &mut Machine<'p>, array: &Value<'p>, at: usize) -> Result<Value<'p>, Trap> {
    match array.as_node() {
        Some(array) => machine.get(array, at as u64),
        None => Ok(machine.array_item(array, at).unwrap_or(Value::Undefined)),
    }
}

/// Evaluates one of the programs of a module.
pub(crate) fn evaluate(module: &Module, at: usize, limits: &Limits) -> (Outcome, Used) {
    let memory = Memory::default();
    let mut machine = Machine::new(&module.code, &NoHost, limits, &memory);
    let result = machine.run_modules().and_then(|exports| {
        let all = exports[0];
        let (run, function) = (
            item(&mut machine, &all, 0)?,
            item(&mut machine, &all, at + 1)?,
        );
        machine.call(&run, &[function])
    });
    let outcome = match result {
        Ok(shown) => match shown.as_text() {
            Some(text) => Outcome::Shown(text.to_string()),
            None => Outcome::Rejected("not a string".to_owned()),
        },
        Err(trap) => {
            let error = machine.script_error(trap);
            if error.code.starts_with("E04") {
                Outcome::OverLimit
            } else {
                Outcome::Rejected(format!("{} {}", error.code, error.message))
            }
        }
    };
    (outcome, machine.used())
}

/// A QuickJS context shared by many programs.
pub(crate) struct QuickJs {
    context: Context,
    /// The number of interrupt checks left before the running program is stopped.
    checks_left: Arc<AtomicU64>,
}

/// The number of interrupt checks after which a program is stopped.
const INTERRUPT_CHECKS: u64 = 400;

impl QuickJs {
    pub(crate) fn new() -> QuickJs {
        let runtime = Runtime::new().expect("QuickJS starts");
        runtime.set_memory_limit(512 << 20);
        runtime.set_max_stack_size(1 << 20);
        let checks_left = Arc::new(AtomicU64::new(INTERRUPT_CHECKS));
        let left = checks_left.clone();
        runtime.set_interrupt_handler(Some(Box::new(move || {
            left.fetch_sub(1, Ordering::Relaxed) <= 1
        })));
        let context = Context::full(&runtime).expect("QuickJS has its globals");
        let prelude = PRELUDE
            .replace("const show", "var show")
            .replace("const run", "var run")
            .replace("const t =", "var t =")
            .replace("const spread", "var spread")
            .replace("const log", "var log");
        let prelude = prelude + QUICKJS_PRELUDE;
        context.with(|ctx| {
            ctx.eval::<(), _>(prelude)
                .expect("the prelude is JavaScript");
        });
        QuickJs {
            context,
            checks_left,
        }
    }

    pub(crate) fn run(&self, program: &str) -> Outcome {
        self.checks_left.store(INTERRUPT_CHECKS, Ordering::Relaxed);
        let text = format!("'use strict'; run(() => ({program}))");
        self.context
            .with(|ctx| match ctx.eval::<String, _>(text).catch(&ctx) {
                Ok(shown) if shown.starts_with("threw InternalError") => Outcome::OverLimit,
                Ok(shown) => Outcome::Shown(shown),
                Err(error) => {
                    let message = error.to_string();
                    if message.contains("interrupted") || message.contains("out of memory") {
                        Outcome::OverLimit
                    } else {
                        Outcome::Rejected(message.lines().next().unwrap_or("").to_owned())
                    }
                }
            })
    }
}
