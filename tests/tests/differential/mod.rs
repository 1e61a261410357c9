//! Runs random pure functions and async programs in Troupe's VM and in QuickJS, and compares the results.
//!
//! `TROUPE_TEST_SEED` sets the first seed, and `TROUPE_DIFFERENTIAL_PROGRAMS` the number of programs.
//! A mismatch is minimised and printed with its seed. `intended.rs` lists deliberate differences.

#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

mod async_grammar;
mod async_programs;
mod engines;
mod generate;
mod grammar;
mod intended;
mod patterns;
#[cfg(debug_assertions)]
mod shortcuts;
mod strings;

use std::collections::BTreeMap;

use engines::{Engine, Outcome, QuickJs};
use generate::{Node, program};
use tests::budget::{rounds, setting};

/// The default number of programs.
const PROGRAMS: u64 = 7_000;
/// The number of programs compiled together into one module.
const BATCH: u64 = 40;
/// The maximum number of candidates to try when minimising a failing program.
const TRIES: usize = 3_000;
/// The test stops after finding this many differences.
const DIFFERENCES_MAX: usize = 25;

/// Returns the first seed of each batch, for the configured number of programs or else for `count`.
fn batches(first: u64, count: u64) -> Box<dyn Iterator<Item = u64>> {
    let start = move |batch: u64| first + batch * BATCH;
    match setting("TROUPE_DIFFERENTIAL_PROGRAMS") {
        Some(count) => Box::new((0..count.div_ceil(BATCH)).map(start)),
        None => Box::new(rounds(count.div_ceil(BATCH)).map(start)),
    }
}

#[derive(Default)]
struct Statistics {
    equal: u64,
    threw: u64,
    over_limit: u64,
    rejected: BTreeMap<String, u64>,
    intended: BTreeMap<&'static str, u64>,
    differences: Vec<String>,
}

#[test]
fn the_vm_and_quickjs_agree() {
    compare_expressions(engines::restricted, PROGRAMS);
}

#[test]
fn standard_programs_agree_with_quickjs() {
    compare_expressions(engines::standard, PROGRAMS / 5);
}

fn compare_expressions(ours: Engine, count: u64) {
    let first = tests::budget::first_seed().max(1);
    let quickjs = QuickJs::new();
    let mut seen = Statistics::default();
    let mut tried = 0;
    for seed in batches(first, count) {
        if seen.differences.len() >= DIFFERENCES_MAX {
            break;
        }
        let programs: Vec<Node> = (seed..seed + BATCH).map(program).collect();
        let texts: Vec<String> = programs.iter().map(Node::render).collect();
        for (at, mine) in ours(&texts).into_iter().enumerate() {
            let theirs = quickjs.run(&texts[at]);
            compare(
                &mut seen,
                (ours, &quickjs),
                (seed + at as u64, &programs[at]),
                (mine, theirs),
            );
        }
        tried += BATCH;
    }
    println!(
        "{} programs from seed {first}: {} equal ({} threw), {} over a limit, rejected: {:?}, intended \
         differences: {:?}",
        tried, seen.equal, seen.threw, seen.over_limit, seen.rejected, seen.intended
    );
    assert!(
        seen.differences.is_empty(),
        "\n{}",
        seen.differences.join("\n")
    );
    // Guards against a generator whose programs do not run.
    assert!(
        seen.equal * 10 > tried * 8,
        "only {} programs ran in both",
        seen.equal
    );
}

fn compare(
    seen: &mut Statistics,
    (ours, quickjs): (Engine, &QuickJs),
    (seed, program): (u64, &Node),
    outcomes: (Outcome, Outcome),
) {
    match outcomes {
        (Outcome::Shown(mine), Outcome::Shown(theirs)) if mine == theirs => {
            seen.equal += 1;
            seen.threw += u64::from(mine.starts_with("threw "));
        }
        (Outcome::OverLimit, _) | (_, Outcome::OverLimit) => seen.over_limit += 1,
        (Outcome::Rejected(why), Outcome::Rejected(_)) => {
            *seen.rejected.entry(format!("both: {why}")).or_default() += 1;
        }
        _ => {
            let whole = difference(&program.render(), ours, quickjs);
            let small = shrink(program, |text| difference(text, ours, quickjs) == whole);
            let text = small.render();
            if let Some(reason) = intended::reason(&text) {
                *seen.intended.entry(reason).or_default() += 1;
                return;
            }
            let mine = ours(std::slice::from_ref(&text)).remove(0);
            let theirs = quickjs.run(&text);
            seen.differences.push(format!(
                "seed {seed}: {text}\n  ours    {mine:?}\n  QuickJS {theirs:?}"
            ));
        }
    }
}

/// How two results differ. Minimising a program must preserve this, or it could arrive at an unrelated difference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Difference {
    Value,
    /// Only the evaluation order differs.
    Order,
}

fn difference(text: &str, ours: Engine, quickjs: &QuickJs) -> Option<Difference> {
    let mine = ours(&[text.to_owned()]).remove(0);
    let theirs = quickjs.run(text);
    let value = |shown: &str| shown.split(" after ").next().map(str::to_owned);
    match (&mine, &theirs) {
        (Outcome::OverLimit, _) | (_, Outcome::OverLimit) => None,
        (Outcome::Rejected(_), Outcome::Rejected(_)) => None,
        // Minimising can remove a declaration and leave its variable undefined (E0104), which is not a real difference.
        (Outcome::Rejected(why), _) if why.starts_with("E0104") => None,
        _ if mine == theirs => None,
        (Outcome::Shown(mine), Outcome::Shown(theirs)) if value(mine) == value(theirs) => {
            Some(Difference::Order)
        }
        _ => Some(Difference::Value),
    }
}

/// Returns a smaller program for which `differs` still holds.
fn shrink(program: &Node, differs: impl Fn(&str) -> bool) -> Node {
    let mut best = program.clone();
    let mut tries = 0;
    'again: loop {
        let mut smaller = best.smaller();
        smaller.sort_by_key(|node| node.render().len());
        let length = best.render().len();
        for candidate in smaller {
            let text = candidate.render();
            tries += 1;
            if tries > TRIES {
                return best;
            }
            if text.len() < length && differs(&text) {
                best = candidate;
                continue 'again;
            }
        }
        return best;
    }
}

/// Built-ins that random programs do not use.
const LEFT_OUT: &[&str] = &[
    // These depend on time or randomness, or have side effects.
    "Date.now",
    "now",
    "uuid",
    "Math.random",
    "console.log",
    // Not part of QuickJS.
    "structuredClone",
    // Troupe ignores the locale; QuickJS does not.
    "toLocaleString",
    "toLocaleDateString",
    "toLocaleTimeString",
    "toLocaleLowerCase",
    "toLocaleUpperCase",
];

#[test]
fn every_built_in_is_in_the_grammar() {
    let missing: Vec<&str> = vm::builtins::NATIVES
        .names()
        .filter(|name| {
            let last = name.rsplit(['.', ' ']).next().unwrap_or(name);
            let is_left_out = LEFT_OUT.contains(name) || LEFT_OUT.contains(&last);
            let mut rules = grammar::RULES.iter();
            !is_left_out && !rules.any(|(_, text)| text.contains(last))
        })
        .collect();
    assert!(missing.is_empty(), "no rule has {missing:?}");
}

#[test]
fn shrinking_keeps_only_the_relevant_part() {
    let found = (1..).map(program).find(|program| {
        let text = program.render();
        text.contains("toFixed") && text.len() > 200
    });
    let small = shrink(&found.unwrap(), |text| text.contains(".toFixed(")).render();
    assert!(small.len() < 30, "{small}");
}
