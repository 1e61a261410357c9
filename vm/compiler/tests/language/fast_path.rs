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
    const long = "x".repeat(70), symbol = Symbol(), object = Object.assign(new Derived(), { [long]: 3, [symbol]: 4, 0: 5 });
    const values = [undefined, null, true, 0, 1, NaN, "", "1", "undefined", long, long + "y", symbol, 1n, object, [1, , 3],
      Object.create([7]), Object.create(null), function named() {}, new String("ab"), new Uint8Array(1), new Proxy(object, {})];
    const keys = [0, 1, 9, "0", "length", "name", "own", "method", "getter", "missing", "NaN", long, symbol];"#;

const OPERATIONS: [&str; 12] = [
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
];

/// Applies an operation to many values `rounds` times. Returns the results, the instructions and the allocated bytes.
fn run(operation: &str, registers: usize, rounds: u32) -> (Data, [u64; 2]) {
    let unused: String = (0..registers)
        .map(|at| format!("unused{at} = 0, "))
        .collect();
    let text = format!(
        "{VALUES}
        function apply() {{
          let {unused} results = [];
          for (let round = 0; round < {rounds}; round++) for (let at = 0; at < values.length ** 2; at++) {{
            const a = values[at % values.length], b = values[Math.floor(at / values.length)], key = keys[at % keys.length];
            try {{ results[at] = {operation} }} catch (error) {{ results[at] = error.message }}
          }}
          return results;
        }}
        const shown = value => Array.isArray(value) ? value.map(shown) : Object(value) === value ? typeof value : String(value);
        export const Test = act(async () => shown(apply()));"
    );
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
        panic!("{operation}: {:?}", ended.outcome)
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
