//! Runs random programs with and without the interpreter's shortcuts, and compares results, costs and stored heaps.
//!
//! Each program also runs under a low instruction limit, which must end it at the same point.

use vm::{BuildLimits, Limits, Program, Source};

use crate::differential::async_programs::{DIVERGED, run_worker, workers};
use crate::differential::engines::{self, Outcome, PRELUDE, limits};
use crate::differential::generate::{self, Node, Random};
use crate::differential::{BATCH, batches};

/// The default number of programs of each test.
const PROGRAMS: u64 = 280;

/// Calls `compare` with batches of programs and their first seed. It returns how many of them have run to their end.
fn for_batches(generate: fn(u64) -> Node, compare: impl Fn(&[String], u64) -> usize) {
    let first = tests::budget::first_seed().max(1);
    let (mut tried, mut ran) = (0, 0);
    for seed in batches(first, PROGRAMS) {
        let programs = (seed..seed + BATCH).map(|seed| generate(seed).render());
        let texts: Vec<String> = programs.collect();
        ran += compare(&texts, seed);
        tried += texts.len();
    }
    println!("{ran} of {tried} programs from seed {first} ran with and without shortcuts");
    assert!(ran * 10 > tried * 8, "only {ran} of {tried} programs ran");
}

/// Returns the usual limits, after a random instruction limit that most programs exceed.
fn limits_of(seed: u64) -> [Limits; 2] {
    let low = Limits {
        turn_instructions: 20 + Random::new(seed).below(400) as u64,
        ..limits()
    };
    [low, limits()]
}

/// Compares the workers that `compile` makes of a batch. If it rejects the batch, compares each program by itself.
fn compare_workers(
    texts: &[String],
    first: u64,
    compile: fn(&[String]) -> Option<Program>,
) -> usize {
    let Some(program) = compile(texts) else {
        let single = texts.chunks(1).zip(first..).filter(|_| texts.len() > 1);
        return single
            .map(|(text, seed)| compare_workers(text, seed, compile))
            .sum();
    };
    let (general, mut ran) = (program.without_shortcuts(), 0);
    for ((at, text), seed) in texts.iter().enumerate().zip(first..) {
        let outcomes = limits_of(seed).map(|limits| run_worker([&program, &general], at, &limits));
        for outcome in &outcomes {
            let has_diverged =
                matches!(outcome, Outcome::Shown(shown) if shown.starts_with(DIVERGED));
            assert!(!has_diverged, "seed {seed}: {text}\n{outcome:?}");
        }
        ran += usize::from(matches!(outcomes[1], Outcome::Shown(_)));
    }
    ran
}

fn compare_restricted(texts: &[String], first: u64) -> usize {
    let [Ok(fast), Ok(mut general)] = [(); 2].map(|()| engines::module(texts, false)) else {
        let single = texts.chunks(1).zip(first..).filter(|_| texts.len() > 1);
        return single
            .map(|(text, seed)| compare_restricted(text, seed))
            .sum();
    };
    general.code.disable_shortcuts();
    let mut ran = 0;
    for ((at, text), seed) in texts.iter().enumerate().zip(first..) {
        let [_, outcome] = limits_of(seed).map(|limits| {
            let result = engines::evaluate(&fast, at, &limits);
            let expected = engines::evaluate(&general, at, &limits);
            assert_eq!(result, expected, "seed {seed}: {text}");
            result.0
        });
        ran += usize::from(matches!(outcome, Outcome::Shown(_)));
    }
    ran
}

/// Compiles a worker that keeps the value of an expression across a wait.
fn expression_workers(texts: &[String]) -> Option<Program> {
    let functions: String = texts
        .iter()
        .map(|text| format!("() => ({text}),\n"))
        .collect();
    let text = format!(
        "{PRELUDE}const programs = [{functions}];
        import {{ sleep, workflow }} from 'troupe';
        export const Run = workflow(async config => {{
          let value;
          const shown = run(() => value = programs[config]());
          await sleep(1);
          return shown + run(() => value);
        }});"
    );
    let limits = BuildLimits {
        nesting_depth: 1_000,
        ..BuildLimits::default()
    };
    let compiled = compiler::compile(&Source::new("module.js", text), &limits);
    Some(compiled.ok()?.program)
}

#[test]
fn shortcuts_do_not_change_restricted_expressions() {
    for_batches(generate::program, compare_restricted);
}

#[test]
fn shortcuts_do_not_change_standard_expressions() {
    for_batches(generate::program, |texts, seed| {
        compare_workers(texts, seed, expression_workers)
    });
}

#[test]
fn shortcuts_do_not_change_typed_arrays() {
    let arrays = [
        "Uint8Array.of(1, 2, 255)",
        "Float64Array.of(0.5, NaN, -0).subarray(1)",
        "new Uint8ClampedArray(new ArrayBuffer(4, { maxByteLength: 8 }))",
        "BigInt64Array.of(1n, -2n)",
        "Object.defineProperty(new Int16Array(3), 'length', { value: 2 })",
        "Object.create(new Int8Array(2))",
    ];
    let changes = [
        "0",
        "a.buffer.transfer()",
        "a.buffer.resize(2)",
        "a[1] = 300.5",
        "a[9] = a[-1] = 1",
    ];
    let read = "const seen = []; for (let i = -1; i <= a.length; i++) seen.push(String(a[i])); return seen";
    let texts = arrays.iter().flat_map(|array| {
        changes.map(|change| format!("(a => {{ try {{ {change} }} catch {{}} {read} }})({array})"))
    });
    let texts: Vec<String> = texts.collect();
    assert_eq!(compare_workers(&texts, 1, expression_workers), texts.len());
}

#[test]
fn shortcuts_do_not_change_copies_and_private_members() {
    let values = [
        "[1, 'two', {}, 4n]",
        "[1, , 3]",
        "Object.assign([1, 2], { length: 4 })",
        "new (class extends Array {})(1, 2)",
        "Object.assign([1], { constructor: { [Symbol.species]: Object } })",
        "({ a: 1, b: 'a longer string', c: [] })",
        "({ b: 1, 2: 1, 1: 1, [Symbol.iterator]: undefined })",
        "({ get a() { delete this.b }, b: 2 })",
        "Object.create({ inherited: 1, a: 2 }, { a: { value: 1 }, b: { value: 1, enumerable: true } })",
        "Object.fromEntries([...'abcdefghijkl'].entries().map(([at, key]) => [key, at]))",
        "Uint8Array.of(1, 2, 3)",
    ];
    let uses = [
        "[0, ...a]",
        "Array.from(a)",
        "[a.slice(1), a.concat(a, 1), a.subarray?.(1)]",
        "(([, ...rest]) => rest)(a)",
        "[{ ...a }, { c: 0, ...a }]",
        "(({ a, ...rest }) => rest)(a)",
        "(keys => { for (const key in a) keys.push(key); return keys })([])",
        "new (class { #own = a; #get() { return this.#own } run(other) { this.#own = [a]; return [this.#get(), other.#get()] } })().run(a)",
    ];
    let texts = values
        .iter()
        .flat_map(|value| uses.map(|used| format!("(a => {used})({value})")));
    let texts: Vec<String> = texts.collect();
    for first in [1, 1000, 2000] {
        assert_eq!(
            compare_workers(&texts, first, expression_workers),
            texts.len()
        );
    }
}

#[test]
fn shortcuts_do_not_change_async_workers() {
    let compile = |texts: &[String]| Some(workers(texts).ok()?.program);
    for_batches(generate::async_program, |texts, seed| {
        compare_workers(texts, seed, compile)
    });
}
