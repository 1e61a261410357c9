//! The known differences between standard programs and ECMAScript, with the test262 failures that each one explains.
//!
//! A failure is expected if a pattern is a substring of `PATH: MESSAGE`.

/// A reason and the patterns of the failures that it explains.
type Reason = (&'static str, &'static [&'static str]);

const REASONS: &[Reason] = &[
    ("tail calls use stack space", &["/tco"]),
    (
        "the nesting of regular expression groups is limited",
        &["groups nest deeper"],
    ),
    (
        "regular expressions have no Unicode properties of strings",
        &[
            "property-of-strings",
            "unicodeSets/generated/rgi-emoji-",
            "property-escapes/generated/strings/",
        ],
    ),
    (
        "`import(…)` needs a literal, and its module runs at deploy time",
        &["/dynamic-import", "module-code/verify-dfs"],
    ),
    (
        "top-level `await` does not let other modules run",
        &["/top-level-await/"],
    ),
    (
        "`Intl` lacks what its page in the manual lists, and follows Node.js where that differs from the standard",
        &["intl402/"],
    ),
    (
        "they call `eval` or the `Function` constructor indirectly",
        &["EvalError"],
    ),
    (
        "a `/` that could start a regular expression or a division is a compile error",
        &["could be a division"],
    ),
    (
        "there is no global code: a file is a module or the body of a CommonJS function",
        &[
            "language/global-code/",
            "using-not-allowed-at-top-level-of-script.js",
            "language/statements/variable/S12.2_A11.js",
            "language/statements/variable/S12.2_A9.js",
            "language/types/object/S8.6.2_A5_T3.js",
            "built-ins/Array/from/elements-deleted-after.js",
            "built-ins/Array/from/source-array-boundary.js",
            "built-ins/Object/defineProperty/15.2.3.6-4-625gs.js",
            "built-ins/String/S15.5.1.1_A1_T9.js",
            "built-ins/global/global-object.js",
            "language/statements/return/S12.9_A1_",
            "namespace-unambiguous-if-export-star-as-from-and-import",
        ],
    ),
    (
        "`with` is not supported even in sloppy mode",
        &["`with` is not supported"],
    ),
    (
        "the exports of a namespace are described as read-only, and throw on any access before they are initialised",
        &["language/module-code/namespace/internals/"],
    ),
    (
        "the built-ins that are written in TypeScript differ under reflection, or if other built-ins are replaced",
        &[
            "Array/fromAsync/asyncitems-uses-intrinsic-iterator-symbols.js",
            "Array/fromAsync/builtin.js",
            "Array/fromAsync/non-iterable-input-does-not-use-array-prototype.js",
            "DisposableStack/newtarget-prototype-is-not-object.js",
            "Error/isError/fake-errors.js",
            "SuppressedError/order-of-args-evaluation.js",
        ],
    ),
    (
        "`take` and `drop` accept counts beyond the safe integers",
        &[
            "/argument-effect-order.js: Test262Error: Expected a RangeError",
            "/argument-validation-failure-closes-underlying.js: Test262Error: Expected a RangeError",
            "/limit-rangeerror.js",
        ],
    ),
    (
        "they count jobs, and `--in=worker` adds waits",
        &[
            "await/async-await-interleaved.js: Test262Error: Test262Error: Actual",
            "await/async-generator-interleaved.js: Test262Error: Test262Error: Actual",
            "await/await-monkey-patched-promise.js: Test262Error: Test262Error: Actual",
            "await/await-non-promise",
            "for-await-of/ticks-with-",
        ],
    ),
    (
        "a worker is suspended if it waits while an error of the engine is uncaught",
        &[
            "Promise/race/invoke-resolve-error-close.js: E0301",
            "async-function/evaluation-body.js: E0301",
            "/named-strict-error-reassign-fn-name-in-body.js: E0301",
            "/named-strict-error-reassign-fn-name-in-body-in-arrow.js: E0301",
        ],
    ),
    (
        "they remove a built-in that the worker around them needs",
        &[
            "Promise/resolve/arg-uniq-ctor.js: E0301",
            "global/property-descriptor.js: E0301",
        ],
    ),
    (
        "an assignment to an undeclared name is checked after its value is evaluated",
        &["assign-to-global-undefined"],
    ),
];

/// Returns the reason for an expected failure, or `None` if it is unexpected.
pub(crate) fn reason(path: &str, why: &str) -> Option<&'static str> {
    let line = format!("{path}: {why}");
    let mut reasons = REASONS.iter();
    let found = reasons.find(|(_, patterns)| patterns.iter().any(|part| line.contains(part)));
    found.map(|(reason, _)| *reason)
}
