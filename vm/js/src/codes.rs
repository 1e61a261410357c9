//! The error codes of the script language. Each has a title and a page in `docs/errors`.
//!
//! `E01xx` are compile errors, `E02xx` build-stage errors, `E03xx` run-time errors, `E04xx` limits and `W0xxx` lints.
//! Codes are never reused.

/// A stable code with its title.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ErrorCode {
    /// For example `E0203`.
    pub code: &'static str,
    /// A one-line description.
    pub title: &'static str,
}

macro_rules! codes {
    ($($name:ident = $code:literal $title:literal;)*) => {
        $(#[doc = $title] pub const $name: ErrorCode = ErrorCode { code: $code, title: $title };)*
        /// All codes.
        pub const ALL: &[ErrorCode] = &[$($name),*];
    };
}

codes! {
    SYNTAX = "E0101" "syntax error";
    REFUSED = "E0102" "unsupported language construct";
    UNSUPPORTED_BUILT_IN = "E0103" "unsupported built-in";
    UNKNOWN_NAME = "E0104" "unknown name";
    CONSTANT_ASSIGNED = "E0105" "assignment to a constant";
    DUPLICATE_NAME = "E0106" "duplicate declaration";
    BAD_JUMP = "E0107" "`break` or `continue` without a target";
    MISPLACED = "E0108" "statement not allowed here";
    IMPORT = "E0109" "unresolved import";

    INTERNAL = "E0110" "internal compiler error";

    IMPORT_MISSING = "E0120" "imported file not found";
    EXPORT_MISSING = "E0121" "export not found";
    IMPORT_CYCLE = "E0122" "import cycle";
    IMPORT_OUTSIDE = "E0123" "import outside the root directory";
    IMPORT_NOT_TEXT = "E0124" "file is not valid UTF-8";
    EXPORT_AMBIGUOUS = "E0125" "ambiguous export";
    CHANGING_NAMESPACE = "E0126" "module namespace with mutable exports used as a value";
    NOT_A_TREE = "E0127" "`act` is given an async function or a class";
    BAD_MANIFEST = "E0128" "invalid project manifest";
    VARIABLE_MISSING = "E0129" "environment variable is not defined";
    SECRET_USED = "E0130" "code needs the value of a secret";

    HOST_MISUSE = "E0201" "command, ref or handle used as a value";
    CAPTURE_ASSIGNED = "E0202" "assignment to a captured variable at run time";
    NOT_A_COMMAND = "E0203" "expected a command";
    OUTSIDE_BLOCK = "E0204" "handle or jump used outside its block";
    REF_CAPTURED = "E0205" "ref captured by a run-time function";
    BAD_ARGUMENT = "E0206" "invalid argument to a command";
    BAD_OPTION = "E0207" "unknown or invalid option";
    NOT_AVAILABLE = "E0208" "feature not available in this release";
    NO_WORKERS = "E0209" "module has no workers";
    WORKER_NAME = "E0210" "duplicate or invalid worker name";
    BUILD_THREW = "E0211" "uncaught error while evaluating the module";
    CHANGES_GIVEN = "E0212" "function modifies a frozen argument";

    REACTIVE_MISUSED = "E0230" "reactive function used as a worker, or the reverse";

    THROWN = "E0301" "uncaught error";
    FROZEN = "E0302" "modification of a frozen value";
    NOT_A_MESSAGE = "E0303" "value cannot be sent or stored";
    STAGE = "E0304" "command or ref used in a run-time function";
    FAILED_BY_SCRIPT = "E0305" "script called `fail`";
    NOT_AN_ADDRESS = "E0306" "target is not an address";
    NOT_A_FUNCTION = "E0307" "predicate, updater or initialiser is not a function";
    DELAY_TIME = "E0308" "invalid delay or timeout";
    CLOSED_BLOCK = "E0309" "address used outside its block";
    BAD_KEY = "E0310" "key is not a string or integer";
    NO_KEY = "E0311" "worker has no `key` option";
    ENDED = "E0312" "input to an ended run";
    NOT_STARTED = "E0313" "input to a run that has not started";
    NOT_LISTENING = "E0314" "message delivered during a delay or call";
    CORRUPT_WORKER = "E0315" "stored worker does not match its program";
    NO_SENDER = "E0316" "message has no sender address";
    TIMED_OUT = "E0317" "wait or call timed out";
    NOT_AN_ARRAY = "E0318" "`forEach` over a value that is not an array";
    BAD_LABELS = "E0319" "invalid labels";
    SERVICE_REFUSED = "E0330" "call failed";
    CHILD_FAILED = "E0331" "awaited child failed";

    NOT_A_SOURCE = "E0340" "invalid reactive source";
    IMPURE = "E0341" "reactive function uses time or randomness";
    CYCLE = "E0342" "cycle of reactive functions";
    SOURCE_FAILED = "E0343" "source of `waitForValue` has an error";
    UNREADABLE = "E0344" "source is not a reactive function";

    STUCK = "E0350" "worker can never continue";
    NO_HANDLER = "E0351" "unknown handler";
    NOT_RESTORED = "E0352" "state of the previous run cannot be restored";
    AMBIGUOUS_KEY = "E0360" "cannot tell whether a request is a retry";
    RETRIES_EXHAUSTED = "E0361" "a step has no attempts left";
    IN_DOUBT = "E0362" "the outcome of a request is unknown";
    REPEATED_STEP = "E0363" "a step name is used twice";
    CHANGED_RETRY = "E0364" "a retry makes another request";
    BAD_TABLE = "E0370" "invalid use of a table";
    UNREADABLE_ROWS = "E0371" "the rows of a table are not available";
    CYCLE_OF_CALLS = "E0380" "runs wait for each other";

    LIMIT_INSTRUCTIONS = "E0401" "instruction limit exceeded";
    LIMIT_MEMORY = "E0402" "memory limit exceeded";
    LIMIT_CALL_DEPTH = "E0403" "call depth limit exceeded";
    LIMIT_VALUE_DEPTH = "E0404" "value nested too deeply";
    LIMIT_VALUE_SIZE = "E0405" "value too large";
    LIMIT_NESTING = "E0406" "source nested too deeply";
    LIMIT_PROGRAM = "E0407" "program too large";
    LIMIT_STATE = "E0408" "worker state too large";
    LIMIT_MESSAGE = "E0409" "message too large";
    LIMIT_SENDS = "E0410" "too many messages, spawns and kills in one turn";
    LIMIT_COMMANDS = "E0411" "command tree too large or too deep";
    LIMIT_REGEX = "E0412" "regular expression step limit exceeded";
    LIMIT_WAITS = "E0413" "too many open waits";
    LIMIT_TABLE = "E0414" "table, row or key too large";
    LIMIT_MODULES = "E0420" "too many files in one program";
    LIMIT_ALL_SOURCES = "E0421" "program source too large";

    LIMIT_SOURCES = "E0430" "reactive function reads too many sources";

    HANDLE_SHORTHAND = "W0001" "implicit message handle";
    UPDATER_SHORTHAND = "W0002" "curried updater implicitly applied to a message";
    COMMAND_UNUSED = "W0003" "unused command";
    FIXED_ZONE = "W0004" "time zone without daylight saving time";
    UNREACHABLE = "W0010" "unreachable command";
    ENDLESS_TURN = "W0011" "endless loop that never waits";
    NEVER_TAKEN = "W0012" "message is never accepted";
    GROWING_STATE = "W0013" "state grows without bound";
    UNUSED_IGNORE = "W0014" "unused `troupe-ignore` comment";
    BAD_IGNORE = "W0015" "malformed `troupe-ignore` comment";
    UNKNOWN_STATE = "W0016" "unknown state name";
    INEXACT_NUMBER = "W0017" "integer literal loses precision";
    NEVER_AT_ONCE = "W0019" "`concurrency` has no effect";
    NO_STATE = "W0020" "`query` or `labels` without state";
    STARTS_AGAIN = "W0021" "late message restarts the worker";
    DEADLOCK = "W0022" "possible deadlock";
    UNAWAITED = "W0023" "promise is not awaited";
    INVALID_API_USE = "W0031" "invalid duration, option or global";
    VARIABLE_UNSET = "W0033" "environment variable may be missing";
    KEY_IN_SOURCE = "W0034" "API key in source code";
    UNDECLARED_VALUE = "W0035" "undeclared name used as a value";
    SHARED_RANDOM_VALUE = "W0036" "random value shared by all runs";
    BROWSER_BUILD = "W0037" "browser build lacks a feature";
    LOCALE_MISSING = "W0038" "locale may be missing";
    GENERATED_CODE = "W0039" "package prefers generated code to its fallback";
    NEEDS_SERVICE = "W0040" "code needs sockets, files or processes";
    BUILT_IN_DIFFERS = "W0041" "built-in differs from Node.js";
    DEPLOY_TIME_CLOCK = "W0043" "time read at deploy time";
    RANDOM_KEY = "W0045" "random idempotency key";
    MODULE_STATE = "W0049" "module state that a deploy resets";
    SECRET_MAY_BE_USED = "W0052" "placeholder used as the value of a secret";
    LATE_CATCH = "W0053" "`catch` waits for all attempts of a request";
    UNFINISHED_METHOD = "W0055" "`run` can return while a method waits";
    TIMESTAMP_AS_DURATION = "W0057" "timestamp used as a duration";
    LOST_ERROR_CLASS = "W0058" "`instanceof` on the error of another worker";
    DROPPED_WAIT = "W0059" "wait is not awaited";
}

/// The code of the error with which a cancelled run ends.
pub const CANCELLED: &str = "E-cancelled";

/// The code of the error that a call gets if the called worker will never reply.
pub const NO_REPLY: &str = "E-no-reply";

/// The code of the error that ends a call whose request the runtime has recalled.
pub const RECALLED: &str = "E-recalled";

/// Returns whether a code is that of a limit.
#[must_use]
pub fn is_limit(code: &str) -> bool {
    (LIMIT_INSTRUCTIONS.code..=LIMIT_SOURCES.code).contains(&code)
}

#[cfg(test)]
mod tests {
    use super::ALL;

    #[test]
    fn codes_are_unique_and_well_formed() {
        let mut codes: Vec<&str> = ALL.iter().map(|code| code.code).collect();
        codes.sort_unstable();
        codes.dedup();
        assert_eq!(codes.len(), ALL.len());
        assert!(
            ALL.iter().all(|code| code.code.len() == 5
                && code.code[1..].bytes().all(|byte| byte.is_ascii_digit()))
        );
    }

    #[test]
    #[expect(
        clippy::disallowed_methods,
        reason = "the test reads the pages of the manual"
    )]
    fn every_code_has_a_page_and_every_page_a_code() {
        let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/errors");
        for code in ALL {
            let page = std::fs::read_to_string(format!("{directory}/{}.md", code.code))
                .unwrap_or_default();
            assert!(
                page.starts_with(&format!("# {}: {}", code.code, code.title)),
                "docs/errors/{}.md",
                code.code
            );
        }
        for entry in std::fs::read_dir(directory).unwrap() {
            let name = entry.unwrap().file_name().to_string_lossy().into_owned();
            let language_page = name.len() == 8 && (name.starts_with('E') || name.starts_with('W'));
            if language_page
                && name.ends_with(".md")
                && name[1..5].bytes().all(|byte| byte.is_ascii_digit())
            {
                assert!(
                    ALL.iter().any(|code| name.starts_with(code.code)),
                    "docs/errors/{name} has no code"
                );
            }
        }
    }
}
