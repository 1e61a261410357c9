//! Tests how much of an instance's state its regular expressions count for.

use compiler::compile;
use vm::Semantics;
use vm::{
    Address, BuildLimits, Data, Identity, Input, Limits, Outcome, Program, Source, TurnContext,
    Worker, turn,
};

/// Creates five patterns of 21,000 units, which consist of Unicode ranges like those of a link detector.
const PATTERNS: &str = r"[1, 2, 3, 4, 5].map(n =>
    new RegExp(n + '|' + '\\uD804[\\uDC47-\\uDC4D\\uDCBB\\uDCBE-\\uDCC1\\uDD40-\\uDD43]|'.repeat(400) + 'x', 'gi'))";

/// Compiles a worker that has `patterns` from its module or its body, uses them, and waits.
fn program(module: &str, body: &str) -> Program {
    let text = format!(
        "import {{ sleep, workflow }} from 'troupe'; {module}; export const Test = workflow(async () => {{ {body}; await sleep(1); return patterns.length }});"
    );
    let compiled = compile(&Source::new("test.js", text), &BuildLimits::default());
    compiled.unwrap().program
}

/// Runs the first turn. Returns the size of the state, or the code of the error.
fn state_bytes(program: &Program, semantics: Semantics) -> Result<u64, String> {
    let identity = Identity {
        address: Address::keyed("Test", "a"),
        run: [1; 16],
    };
    let (mut worker, limits) = (
        Worker::new(program, "Test", identity).unwrap(),
        Limits::default(),
    );
    let context = TurnContext {
        now_ms: 0,
        seed: [0; 16],
        limits: &limits,
        input: None,
        cause: None,
        semantics,
        rows: &vm::tables::NoRows,
    };
    let input = Input::Start {
        config: Data::Null,
        outbox: None,
    };
    if let Outcome::Failed { error } | Outcome::Trapped { error } =
        turn(program, &mut worker, input, &context).outcome
    {
        return Err(error.code);
    }
    let decoded = Worker::decode(&worker.encode(program), program, &limits).unwrap();
    let [bytes, decoded_bytes] =
        [worker, decoded].map(|worker| worker.heap_size(program).unwrap().bytes);
    if bytes != decoded_bytes {
        return Err(format!("{bytes} bytes, but {decoded_bytes} after decoding"));
    }
    Ok(bytes)
}

#[test]
fn long_patterns_count_in_proportion_from_version_6() {
    let (create, search) = (
        format!("const patterns = {PATTERNS}"),
        "patterns.forEach(it => it.test('x'))",
    );
    for program in [program("", &create), program(&create, search)] {
        assert_eq!(
            state_bytes(&program, Semantics::new(5)),
            Err("E0408".to_owned())
        );
        let bytes = state_bytes(&program, Semantics::new(6)).unwrap();
        assert!((500_000..1_000_000).contains(&bytes), "{bytes}");
    }
}

#[test]
fn a_pattern_of_a_module_is_not_stored_once_its_index_is_reset() {
    let program = program(
        "const patterns = [/x/g]",
        "patterns[0].test('x'); patterns[0].lastIndex = 0",
    );
    let [before, after] =
        [5, 6].map(|semantics| state_bytes(&program, Semantics::new(semantics)).unwrap());
    assert_eq!(before, after);
}
