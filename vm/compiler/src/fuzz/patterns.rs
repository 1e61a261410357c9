//! Fuzzes regular expressions assembled from random fragments.
//!
//! Each pattern must be rejected or finish within the step limit, however much it backtracks, and every match must lie
//! within the input.

use vm::codes;
use vm::data::{Data, FunctionIndex};
use vm::limits::Limits;
use vm::machine::Machine;
use vm::machine::host::NoHost;

use super::rounds;
use crate::test_support::{Random, compile};

#[rustfmt::skip]
const PIECES: &[&str] = &[
    "a", "b", ".", "\\d", "\\w+", "\\b", "\\B", "^", "$", "(", ")", "(?:", "(?=", "(?!", "(?<=", "(?<!", "(?<n>", "(?<m>", "|", "*", "+", "?", "{2}", "{1,}", "{0,3}",
    "{", "}", "*?", "+?", "??", "[a-z]", "[^b]", "[", "]", "[]", "[^]", "-", "\\1", "\\2", "\\k<n>", "\\u{1f600}", "\\ud83d", "\\p{L}", "\\P{Lu}", "\\p{Script=Greek}", "😀",
    "é", "\\c", "\\cA", "\\0", "\\x41", "\\", "/", "(a+)+", "(a|a)*", "[a&&b]", "[\\w--\\d]", "\\q{ab}", "(?i:", "\\s*", "(.*)*", "{999999}", "\\-", "\\/",
];

const FLAGS: &[&str] = &[
    "", "g", "i", "m", "s", "u", "v", "y", "d", "gi", "iu", "iv", "gy", "dgimsuy", "imsvy", "uv",
    "gg",
];

const TEXTS: &[&str] = &[
    "a",
    "b",
    "aaaaaaaaaaaaaaaaaaaaaaaa",
    "😀",
    "Éé",
    "\n",
    "ab1_ -",
    "Σσς",
    "/",
    "\\",
];

#[test]
fn patterns_are_rejected_or_run_within_the_step_limit() {
    let module = compile(
        "export default (pattern, flags, text) => {
            let expression
            try { expression = RegExp(pattern, flags) } catch (error) { return error.name }
            const found = expression.exec(text)
            if (found) for (const [start, end] of (found.indices ?? []).filter(Boolean))
                if (!(0 <= start && start <= end && end <= text.length)) return 'outside'
            return [found && found.index + found[0].length <= text.length, text.replace(expression, '<$&>').length > 0, text.split(expression, 3).length]
        }",
    )
    .unwrap();
    let mut random = Random::from_environment();
    let limits = Limits {
        turn_instructions: 100_000,
        turn_regex_steps: 20_000,
        turn_allocated_bytes: 8 << 20,
        ..Limits::default()
    };
    let (mut matched, mut rejected, mut over_limit) = (0, 0, 0);
    let mut put = |pieces: &[&str], most: usize| -> String {
        (0..random.below(most))
            .map(|_| pieces[random.below(pieces.len())])
            .collect()
    };
    for _ in 0..rounds(6_000) {
        let (pattern, text) = (put(PIECES, 9), put(TEXTS, 6));
        let flags = put(FLAGS, 2);
        let memory = vm::machine::memory::Memory::default();
        let mut machine = Machine::new(&module.code, &NoHost, &limits, &memory);
        let main = machine.value(Data::function(FunctionIndex(0), Vec::new()).unwrap());
        let exports = machine.call(&main, &[]).unwrap();
        let function = machine.array_item(&exports, 0).unwrap();
        let arguments = [&pattern, &flags, &text].map(|text| machine.text(text.clone()));
        match machine.call(&function, &arguments) {
            Ok(value) => match value.as_text() {
                Some(name) => {
                    assert_eq!(
                        name.to_string(),
                        "SyntaxError",
                        "/{pattern}/{flags} on {text:?}"
                    );
                    rejected += 1;
                }
                None => matched += 1,
            },
            Err(trap) => {
                let error = machine.script_error(trap);
                let allowed = [
                    codes::LIMIT_REGEX,
                    codes::LIMIT_INSTRUCTIONS,
                    codes::LIMIT_MEMORY,
                ];
                assert!(
                    allowed.iter().any(|code| code.code == error.code),
                    "/{pattern}/{flags} on {text:?}: {error:?}"
                );
                over_limit += 1;
            }
        }
    }
    println!("{matched} patterns ran, {rejected} were invalid, {over_limit} exceeded a limit");
    assert!(matched > 500 && rejected > 500 && over_limit > 0);
}
