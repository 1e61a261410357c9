//! The names that test files can import from `troupe`.

/// The import specifiers of the built-in API.
pub(super) const LANGUAGE: [&str; 2] = ["troupe", "troupe/testing"];

/// The script API functions that a script may refer to at its top level, outside the function that it passes to `act`.
pub(super) const COMMANDS: [&str; 41] = [
    "act",
    "attempt",
    "call",
    "cancel",
    "compensate",
    "complete",
    "computeState",
    "delay",
    "effect",
    "fail",
    "forEach",
    "kill",
    "modifyState",
    "noop",
    "now",
    "parallel",
    "race",
    "reactive",
    "readState",
    "receive",
    "remote",
    "reply",
    "saga",
    "send",
    "sender",
    "sequence",
    "sleep",
    "spawn",
    "state",
    "stateOf",
    "step",
    "until",
    "uuid",
    "waitFor",
    "waitForValue",
    "when",
    "whenState",
    "whileLoop",
    "withState",
    "worker",
    "clock",
];

/// The names that scripts must import. They are not global, so each import is a placeholder of its own.
pub(super) const IMPORTED: [&str; 15] = [
    "actor",
    "allMethodsFinished",
    "currentUser",
    "deleteSelf",
    "emit",
    "instanceKey",
    "matchesSecret",
    "queryOf",
    "resultOf",
    "schedule",
    "service",
    "start",
    "table",
    "upgrade",
    "workflow",
];

/// The names of the test API, which are available as globals and as imports.
const TEST_NAMES: [&str; 10] = [
    "test",
    "it",
    "describe",
    "expect",
    "play",
    "deployProject",
    "beforeAll",
    "beforeEach",
    "afterEach",
    "afterAll",
];

/// Returns the names that `troupe` exports to tests.
pub(super) fn language_names() -> impl Iterator<Item = &'static str> {
    COMMANDS
        .into_iter()
        .chain(IMPORTED)
        .chain(["FinalError"])
        .chain(TEST_NAMES)
}
