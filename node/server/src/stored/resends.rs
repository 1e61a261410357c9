//! Finds the suspended requests that the runtime of a stored program may resend with a new idempotency key.

use cluster::record::Failure;
use vm::Program;

/// The property of a decision that forbids a new idempotency key.
pub(crate) const KEEP_KEY: &str = "keepKey";

/// Returns whether a resend may use a new key in spite of [`KEEP_KEY`]. A changed write always has a key of its own.
pub(crate) fn needs_new_key(program: &Program, error: &Failure) -> bool {
    error.code == vm::codes::CHANGED_RETRY.code
        || may_follow_rejection(error) && !can_keep_keys(program)
}

/// A program contains the runtime of the release that compiled it.
fn can_keep_keys(program: &Program) -> bool {
    let mut sources = program.sources().iter();
    sources.any(|source| source.is_runtime() && source.text.contains(KEEP_KEY))
}

/// Recognizes the suspensions at which the runtime of release 531bb650 may renew a key, which it does after a rejected
/// resend. Its messages are frozen with its programs.
fn may_follow_rejection(error: &Failure) -> bool {
    let message = &error.message;
    if error.code == vm::codes::IN_DOUBT.code {
        return message.contains("a resend got status");
    }
    let status = message
        .rsplit_once(" returned status ")
        .map(|(_, status)| status);
    // The second form does not tell how the request has ended.
    matches!(status, Some("400" | "409" | "422")) || message.contains(", and waits for ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_runtime_that_ignores_keep_key_needs_the_flag_after_a_rejection() {
        let compile = |text: &str| {
            let source = vm::Source::new("main.js", text);
            compiler::compile(&source, &vm::BuildLimits::default())
                .unwrap()
                .program
        };
        let earlier = compile("export const Main = act(() => waitFor(m => m.keepKey));");
        let current = compile(
            "import { workflow } from 'troupe'; export const Main = workflow(async url => fetch(url));",
        );
        for (code, message, expected) in [
            (
                "E0362",
                "POST /pay, and a resend got status 400, which says nothing",
                [true, false],
            ),
            (
                "E0362",
                "POST /pay, and its idempotency key may have expired",
                [false, false],
            ),
            (
                "E0361",
                "has failed 2 times: POST /pay returned status 422",
                [true, false],
            ),
            (
                "E0361",
                "has failed 2 times: POST /pay returned status 503",
                [false, false],
            ),
            ("E0364", "is about to send POST /pay", [true, true]),
        ] {
            let error = Failure::new(code, message);
            assert_eq!(
                [&earlier, &current].map(|it| needs_new_key(it, &error)),
                expected,
                "{message}"
            );
        }
    }
}
