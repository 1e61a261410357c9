//! `troupe types`: prints the TypeScript declarations of the script API or the test API.

pub(in crate::commands) fn run(testing: bool) {
    let text = if testing {
        compiler::TESTING_TYPES
    } else {
        compiler::TYPES
    };
    crate::output::lines(text.trim_end());
}
