//! Tests that the interpreter's shortcuts for standard programs have the results and the costs of its general methods.
//!
//! Only a debug build can disable the shortcuts.
#![cfg(debug_assertions)]

use compiler::compile;
use vm::{
    Address, BuildLimits, Data, Identity, Input, Limits, Outcome, Program, Source, Turn,
    TurnContext, Worker, turn,
};

const VALUES: &str = r#"
    class Base { #hidden = 1; get getter() { return 2 } set setter(value) {} method() {} static read(it) { return it.#hidden } }
    class Derived extends Base { own = "own" }
    class Custom { static [Symbol.hasInstance](it) { return it === 1 } }
    const long = "x".repeat(70), symbol = Symbol(), object = Object.assign(new Derived(), { [long]: 3, [symbol]: 4, 0: 5 });
    const values = [undefined, null, true, 0, 1, NaN, "", "1", "undefined", long, long + "y", symbol, 1n, object, [1, , 3],
      Object.create([7]), Object.create(null), function named() {}, new String("ab"), new Uint8Array(1), new Proxy(object, {})];
    const keys = [0, 1, 9, "0", "length", "name", "own", "method", "getter", "missing", "NaN", long, symbol];"#;

const OPERATIONS: [&str; 33] = [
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
    "((target) => (target[key] = b, target))(Object.create(Object(a)))",
    "((target) => (target.own = target.setter = target.added = b, target))(Object.create(Object(a)))",
    "(a[key] = at, a[key])",
    "(a.length = 2, a.own = b)",
    "Reflect.set(Object(a), key, at) && Reflect.get(Object(a), key)",
    "((it) => it.method)(a)",
    "[a[key](b), (0, a)(b), Math.max(at, 1), Math.floor(at / 2), Base.read.call(null, a)]",
    "a instanceof b",
    "[a instanceof Base, a instanceof Object, a instanceof Base.bind(), a instanceof Custom]",
    "key in a",
    "(counter = a, [counter++, counter--])",
    "[a.method(), a.getter()]",
    "a.hasOwnProperty(key)",
    "Object.values({ a, aLongerName: b, list: [] })",
    "[new Derived().own, new a()]",
    "[a.prototype, a['0'], a.NaN, a.own.length]",
    "(a.name = at, a.prototype = at, a['0'] = at, a.aLongerName = b, a.aLongerName)",
    "((it) => (it.own = a, delete it.method, it.own))({ method: 1, own: 2 })",
    "((first) => { const swap = () => [first, counter] = [counter, first]; return swap() })(a)",
    "[...function* () { yield a; yield b }()]",
    "[]; for (const item of a) { let copy = item; results[at].push((() => copy ??= 0)()) }",
];

/// Returns a program that applies an operation to many values, and keeps them and the results across a wait.
fn applying(operation: &str) -> Program {
    program(&format!(
        "{VALUES}
        function apply() {{
          let counter, results = [];
          for (let at = 0; at < values.length ** 2; at++) {{
            const a = values[at % values.length], b = values[Math.floor(at / values.length)], key = keys[at % keys.length];
            try {{ results[at] = {operation} }} catch (error) {{ results[at] = error.message }}
          }}
          return results;
        }}
        export const Test = workflow(async () => {{
          const results = apply();
          await sleep(1);
          return [results, values].length;
        }}, {{ budget: 37 }});"
    ))
}

fn program(text: &str) -> Program {
    let text = format!("import {{ sleep, workflow }} from 'troupe'; {text}");
    let compiled = compile(&Source::new("test.js", text), &BuildLimits::default());
    compiled.unwrap().program
}

/// Runs the first turn of the worker `Test`. Returns it with the stored worker.
fn first_turn(program: &Program, limits: &Limits) -> (Turn, Vec<u8>) {
    let identity = Identity {
        address: Address::keyed("Test", "a"),
        run: [1; 16],
    };
    let mut worker = Worker::new(program, "Test", identity).unwrap();
    let context = TurnContext {
        now_ms: 0,
        seed: [0; 16],
        limits,
        input: None,
        cause: None,
        semantics: vm::semantics::LATEST,
        rows: &vm::tables::NoRows,
    };
    let input = Input::Start {
        config: Data::Null,
        outbox: None,
    };
    let ended = turn(program, &mut worker, input, &context);
    (ended, worker.encode(program))
}

#[test]
fn every_operation_has_the_same_results_costs_and_heap_without_shortcuts() {
    for operation in OPERATIONS {
        let program = applying(operation);
        let (fast, fast_heap) = first_turn(&program, &Limits::default());
        let (general, heap) = first_turn(&program.without_shortcuts(), &Limits::default());
        assert_eq!(fast, general, "{operation}");
        assert!(fast_heap == heap, "{operation}: the stored heaps differ");
        assert_eq!(fast.outcome, Outcome::Waiting, "{operation}");
        assert!(heap.len() > 441, "{operation}: the results are not stored");
    }
}

#[test]
fn a_limit_ends_every_operation_at_the_same_point_without_shortcuts() {
    for operation in OPERATIONS {
        let program = applying(operation);
        let general = program.without_shortcuts();
        // The budget multiplies instructions by a prime, so these limits end the turn at each point of a round.
        for step in 0..100 {
            let instructions = Limits {
                turn_instructions: 19 + step,
                ..Limits::default()
            };
            let memory = Limits {
                turn_allocated_bytes: 375 + 2 * step,
                ..Limits::default()
            };
            for limits in [instructions, memory] {
                let (fast, _) = first_turn(&program, &limits);
                assert_eq!(fast, first_turn(&general, &limits).0, "{operation}");
                assert_ne!(fast.outcome, Outcome::Waiting, "{operation}");
            }
        }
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
            let program = program(&format!(
                "const key = {key}, root = {{ [key]: 'old' }}, middle = Object.create(root), leaf = Object.create(middle);
                function read() {{
                  const seen = new Set();
                  for (let round = 0; round < 300; round++) seen.add(leaf[key]).add(Object.create(leaf)[key]);
                  return [...seen].map(String).join();
                }}
                export const Test = workflow(async () => {{ const before = read(); {change}; return before + ' ' + read() }});"
            ));
            let result = Data::text(format!("old {expected}"));
            assert_eq!(
                first_turn(&program, &Limits::default()).0.outcome,
                Outcome::Completed { result },
                "{key}: {change}"
            );
        }
    }
}

#[test]
fn one_site_reads_and_writes_objects_of_every_size_and_order() {
    let program = program(
        "const read = it => it.aLongerName + it.own, write = (it, value) => { it.own = value };
        export const Test = workflow(async () => {
          const wrong = [];
          for (let round = 0; round < 600; round++) {
            const object = {}, size = round % 20 + (round % 7 ? 0 : 120), place = round % (size + 1);
            for (let at = 0; at <= size; at++) {
              if (at === place) Object.assign(object, { own: 1, ['aLonger' + 'Name']: round });
              object[`other ${at}`] = at;
            }
            for (let at = 0; at < round % 5; at++) delete object[`other ${at}`];
            write(object, 2);
            const heir = Object.create(object);
            if (read(object) !== round + 2 || read(heir) !== round + 2) wrong.push(round);
            write(heir, 3);
            delete object.own;
            if (read(heir) !== round + 3 || !Number.isNaN(read(object))) wrong.push(-round);
          }
          return wrong.join();
        });",
    );
    let (fast, _) = first_turn(&program, &Limits::default());
    let result = Data::text("");
    assert_eq!(fast.outcome, Outcome::Completed { result });
    // The caches of the program have now used up their updates.
    assert_eq!(fast, first_turn(&program, &Limits::default()).0);
    let (general, _) = first_turn(&program.without_shortcuts(), &Limits::default());
    assert_eq!(fast, general);
}

#[test]
fn a_function_with_many_variables_has_the_same_results_and_costs_without_shortcuts() {
    for count in [50u32, 100, 245, 300] {
        let variables = (1..count).map(|at| format!("v{at} = {{ own: v{}.own + 1 }}", at - 1));
        let program = program(&format!(
            "export const Test = workflow(async () => {{ const v0 = {{ own: 1 }}, {}; return v{}.own }});",
            variables.collect::<Vec<_>>().join(", "),
            count - 1
        ));
        let (fast, _) = first_turn(&program, &Limits::default());
        let result = Data::Number(count.into());
        assert_eq!(fast.outcome, Outcome::Completed { result });
        let (general, _) = first_turn(&program.without_shortcuts(), &Limits::default());
        assert_eq!(fast, general);
    }
}

#[test]
fn a_loop_over_a_typed_array_sees_every_change_to_its_length_and_bytes() {
    let changes = [
        ("bytes[1] = 9", "2 1,9"),
        ("new DataView(buffer).setUint8(2, 9)", "2 1,9"),
        ("buffer.resize(5)", "4 1,2,0,0"),
        ("buffer.resize(2)", "1 1"),
        ("buffer.resize(0)", "0 "),
        ("buffer.transfer()", "0 "),
        (
            "Object.defineProperty(bytes, 'length', { value: 1 })",
            "1 1",
        ),
        (
            "Object.defineProperty(Uint8Array.prototype, 'length', { get: () => 1 })",
            "1 1",
        ),
        ("bytes = new Int8Array([-1])", "1 -1"),
    ];
    for (change, expected) in changes {
        let program = program(&format!(
            "export const Test = workflow(async () => {{
              const buffer = new ArrayBuffer(3, {{ maxByteLength: 8 }});
              new Uint8Array(buffer).set([0, 1, 2]);
              let bytes = new Uint8Array(buffer, 1), before = '', after = '';
              for (let at = 0; at < bytes.length; at++) before += bytes[at];
              {change};
              const length = bytes.length;
              for (let at = 0; at < bytes.length; at++) after += (at ? ',' : '') + bytes[at];
              return `${{before}} ${{length}} ${{after}}`;
            }});"
        ));
        let (fast, _) = first_turn(&program, &Limits::default());
        let result = Data::text(format!("12 {expected}"));
        assert_eq!(fast.outcome, Outcome::Completed { result }, "{change}");
        let (general, _) = first_turn(&program.without_shortcuts(), &Limits::default());
        assert_eq!(fast, general, "{change}");
    }
}
