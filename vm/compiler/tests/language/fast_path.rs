//! Tests that the interpreter's fast path for standard programs has the results and the costs of its general path.
//!
//! A function with more than 64 registers runs on the general path alone.

use compiler::compile;
use vm::{
    Address, BuildLimits, Data, Identity, Input, Limits, Outcome, Source, TurnContext, Worker, turn,
};

const VALUES: &str = r#"
    class Base { #hidden = 1; get getter() { return 2 } set setter(value) {} method() {} static read(it) { return it.#hidden } }
    class Derived extends Base { own = "own" }
    class Custom { static [Symbol.hasInstance](it) { return it === 1 } }
    const long = "x".repeat(70), symbol = Symbol(), object = Object.assign(new Derived(), { [long]: 3, [symbol]: 4, 0: 5 });
    const values = [undefined, null, true, 0, 1, NaN, "", "1", "undefined", long, long + "y", symbol, 1n, object, [1, , 3],
      Object.create([7]), Object.create(null), function named() {}, new String("ab"), new Uint8Array(1), new Proxy(object, {})];
    const keys = [0, 1, 9, "0", "length", "name", "own", "method", "getter", "missing", "NaN", long, symbol];"#;

const OPERATIONS: [&str; 21] = [
    "[a.own, a.method, a.getter, a.missing, a.length, a.name, a[0]]",
    "a.constructor.prototype.constructor",
    "a.own === 'own'",
    "keys.length && a[key]",
    "[a === b, a !== b, a == b, a != b]",
    "a === b ? 1 : a == b ? 2 : 3",
    "[typeof a, typeof a === 'undefined', a === 'undefined' ? 1 : 2]",
    "[Math, globalThis.missing, Base.read(a)]",
    "(a[key], [-a, +a])",
    "(() => long)() === a",
    "a.toString()",
    "Object.create(Object(a))[key] ??= b",
    "a instanceof b",
    "[a instanceof Base, a instanceof Object, a instanceof Base.bind(), a instanceof Custom]",
    "key in a",
    "(counter = a, [counter++, counter--])",
    "[a.method(), a.getter()]",
    "a.hasOwnProperty(key)",
    "Object.values({ a, aLongerName: b, list: [] })",
    "[new Derived().own, new a()]",
    "[]; for (const item of a) { let copy = item; results[at].push((() => copy ??= 0)()) }",
];

/// Applies an operation to many values `rounds` times. Returns the results, the instructions and the allocated bytes.
fn run(operation: &str, registers: usize, rounds: u32) -> (Data, [u64; 2]) {
    let unused: String = (0..registers)
        .map(|at| format!("unused{at} = 0, "))
        .collect();
    let text = format!(
        "{VALUES}
        function apply() {{
          let {unused} counter, results = [];
          for (let round = 0; round < {rounds}; round++) for (let at = 0; at < values.length ** 2; at++) {{
            const a = values[at % values.length], b = values[Math.floor(at / values.length)], key = keys[at % keys.length];
            try {{ results[at] = {operation} }} catch (error) {{ results[at] = error.message }}
          }}
          return results;
        }}
        const shown = value => Array.isArray(value) ? value.map(shown) : Object(value) === value ? typeof value : String(value);
        export const Test = act(async () => shown(apply()));"
    );
    run_script(&text)
}

/// Runs the worker `Test` for one turn.
fn run_script(text: &str) -> (Data, [u64; 2]) {
    let program = compile(&Source::new("test.js", text), &BuildLimits::default())
        .unwrap()
        .program;
    let identity = Identity {
        address: Address::keyed("Test", "a"),
        run: [1; 16],
    };
    let mut worker = Worker::new(&program, "Test", identity).unwrap();
    let context = TurnContext {
        now_ms: 0,
        seed: [0; 16],
        limits: &Limits::default(),
        input: None,
        cause: None,
        semantics: vm::semantics::LATEST,
    };
    let input = Input::Start {
        config: Data::Null,
        outbox: None,
    };
    let ended = turn(&program, &mut worker, input, &context);
    let Outcome::Completed { result: results } = ended.outcome else {
        panic!("{text}: {:?}", ended.outcome)
    };
    (
        results,
        [ended.used.instructions, ended.used.allocated_bytes],
    )
}

#[test]
fn a_round_has_the_same_results_and_costs_on_both_paths() {
    for operation in OPERATIONS {
        let [fast, general] = [0, 70].map(|registers| {
            let [(results, once), (_, twice)] =
                [1, 2].map(|rounds| run(operation, registers, rounds));
            (results, twice[0] - once[0], twice[1] - once[1])
        });
        assert_eq!(fast, general, "{operation}");
        assert!(fast.1 > 1_000, "{operation}");
    }
}

#[test]
fn a_repeated_lookup_sees_every_change_to_the_objects_of_a_module() {
    let changes = [
        ("root[key] = 'new'", "new"),
        ("middle[key] = 'shadowed'", "shadowed"),
        ("leaf[key] = 'own'", "own"),
        ("delete root[key]", "undefined"),
        ("Object.setPrototypeOf(middle, { [key]: 'other' })", "other"),
        (
            "Object.defineProperty(middle, key, { get: () => 'getter' })",
            "getter",
        ),
        (
            "root[key] = 'first'; read(); root[key] = 'second'",
            "second",
        ),
        (
            "delete root[key]; read(); Object.prototype[key] = 'added'",
            "added",
        ),
    ];
    for key in ["'short'", "'aLongerName'", "Symbol()", "7"] {
        for (change, expected) in changes {
            let (result, _) = run_script(&format!(
                "const key = {key}, root = {{ [key]: 'old' }}, middle = Object.create(root), leaf = Object.create(middle);
                function read() {{
                  const seen = new Set();
                  for (let round = 0; round < 300; round++) seen.add(leaf[key]).add(Object.create(leaf)[key]);
                  return [...seen].map(String).join();
                }}
                export const Test = act(async () => {{ const before = read(); {change}; return before + ' ' + read() }});"
            ));
            assert_eq!(
                result,
                Data::text(format!("old {expected}")),
                "{key}: {change}"
            );
        }
    }
}
