//! Compares the lints for the options of workflows and actors with the runtime, which is the oracle.

use std::collections::{BTreeMap, BTreeSet};

use compiler::compile_files;
use sandbox::run::{Run, RunOptions};
use vm::BuildLimits;

/// The calls that validate their values at once. `$` stands for an option.
const EAGER_CALLS: [&str; 7] = [
    "cancel('Other', 1, { $ })",
    "forEach([], () => 1, { $ })",
    "schedule.set('tick', { cron: '@daily', $ })",
    "state({}, { $ })",
    "step(name(), () => 1, { $ })",
    "step(name(), () => 1, { retry: { $ } })",
    "until(() => true, { timeout: 1, $ })",
];
/// The calls whose values only a request validates.
const LAZY_CALLS: [&str; 4] = [
    "call('Bank', 1, { $ })",
    "remote('Other', 1, { $ })",
    "service('Bank', { $ })",
    "spawn('Other', 1, { $ })",
];
const VALUES: [&str; 9] = [
    "0", "3", "1001", "Infinity", "false", "null", "''", "'2h'", "'tick'",
];

struct Verdict {
    /// The hint of the call's lint.
    hint: Option<String>,
    /// The message of the call's error, or an empty string.
    error: String,
}

/// Compiles and runs all calls in one script, each on its own line.
fn judge(calls: &[String]) -> Vec<Verdict> {
    let script = format!(
        "export const Main = workflow(class {{ #calls() {{ return [() => {}] }}
            async run() {{
                let errors = '§';
                for (const one of this.#calls()) {{
                    try {{ await one() }} catch (error) {{ errors += error.message }}
                    errors += '§';
                }}
                return errors;
            }}
            tick() {{}}
        }});
        import {{ call, cancel, forEach, remote, schedule, service, sleep, spawn, state, step, until, workflow }} from 'troupe';
        const name = () => String(Math.random());",
        calls.join(",\n() => ")
    );
    let compile = |script: &str| {
        let files = BTreeMap::from([("main.js".to_owned(), script.to_owned())]);
        compile_files("main.js", &files, &BuildLimits::default())
    };
    let mut hints: BTreeMap<usize, String> = BTreeMap::new();
    if let Err(rejected) = compile(&script) {
        for lint in (rejected.diagnostics.iter()).filter(|lint| lint.code.code == "W0031") {
            let line = lint.position(&rejected.sources).line as usize;
            hints.insert(line, lint.hint.clone().unwrap());
        }
    }
    let suppressed = script.replace('\n', " // troupe-ignore W0031, W0057: the run decides\n");
    let compiled = compile(&suppressed)
        .unwrap_or_else(|rejected| panic!("{}", rejected.rendered(false).collect::<String>()));
    let end = Run::new(&compiled.program, RunOptions::default())
        .unwrap()
        .execute(&[])
        .unwrap()
        .1
        .to_line();
    let errors: Vec<&str> = end.split('§').collect();
    assert_eq!(errors.len(), calls.len() + 2, "{end}");
    (1..=calls.len())
        .map(|line| Verdict {
            hint: hints.remove(&line),
            error: errors[line].to_owned(),
        })
        .collect()
}

fn valid_names(text: &str) -> BTreeSet<&str> {
    let (_, list) = text.split_once("valid options").unwrap();
    list.split('`').skip(1).step_by(2).collect()
}

/// Returns a call for each value of an option.
fn variants(call: &str, name: &str) -> Vec<String> {
    let special: &[&str] = match name {
        "overlap" | "missed" => &["'allow'", "'queue'", "'skip'", "'one'", "'all'"],
        "cron" => &[
            "'0 9 * * 1-5'",
            "'0 0 30 2 *'",
            "'* * * * * *'",
            "'TZ=Mars 0 9 * * *'",
        ],
        "timeZone" => &["'Asia/Tokyo'", "'America/New York'"],
        "args" => &["[]"],
        "at" => &["new Date(Date.now() + 1000)"],
        "classify" | "migrate" | "otherwise" => &["() => {}"],
        _ => &[],
    };
    let call = match name {
        "cron" | "every" | "at" | "after" => call.replace("cron: '@daily', ", ""),
        _ => call.to_owned(),
    };
    VALUES
        .iter()
        .chain(special)
        .map(|value| call.replace('$', &format!("{name}: {value}")))
        .collect()
}

#[test]
fn the_lints_and_the_runtime_accept_the_same_options() {
    let all = EAGER_CALLS.iter().chain(&LAZY_CALLS);
    let unknown: Vec<String> = all
        .clone()
        .map(|call| call.replace('$', "zzzzzz: 1"))
        .collect();
    let mut calls = Vec::new();
    for (call, verdict) in all.zip(judge(&unknown)) {
        let names = valid_names(&verdict.error);
        assert_eq!(
            valid_names(verdict.hint.as_deref().unwrap()),
            names,
            "{call}"
        );
        if EAGER_CALLS.contains(call) {
            calls.extend(names.into_iter().flat_map(|name| variants(call, name)));
        }
    }
    let mut mismatches = Vec::new();
    for (call, Verdict { hint, error }) in calls.iter().zip(judge(&calls)) {
        if hint.is_none() != error.is_empty() {
            mismatches.push(format!("{call}: lint {hint:?}, error {error:?}"));
        }
    }
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
}

#[test]
fn the_lints_and_the_runtime_accept_the_same_durations() {
    let times = [
        "'1h30m'",
        "'30m1h'",
        "'5'",
        "'.5s'",
        "-1",
        "Infinity",
        "null",
        "`${name().length} months`",
        "`${name().length}s`",
        "new Date()",
    ];
    let calls = times.map(|time| format!("Promise.race([sleep({time}), 0])"));
    for (call, Verdict { hint, error }) in calls.iter().zip(judge(&calls)) {
        assert_eq!(
            hint.is_none(),
            error.is_empty(),
            "{call}: {hint:?}, {error}"
        );
    }
}
