//! Intentional deviations from ECMAScript, with the test262 failures that each one explains.
//!
//! A failure is expected if a pattern is a substring of `PATH: MESSAGE`. The runner counts failures by reason and fails
//! if one has no reason.

/// A reason and the patterns of the failures that it explains.
type Reason = (&'static str, &'static [&'static str]);

const REASONS: &[Reason] = &[
    (
        "the `Set` methods of ECMAScript 2025 are not supported",
        &["built-ins/Set/prototype/", "staging/set-methods/"],
    ),
    (
        "arrays have no named properties",
        &["arrays have items only"],
    ),
    (
        "arrays are dense, so 2 ** 32 elements exceed the memory limit",
        &["`limits.turn_allocated_bytes`"],
    ),
    (
        "testing every character exceeds the instruction limit",
        &["`limits.turn_instructions`"],
    ),
    (
        "the nesting of regular expression groups is limited",
        &["groups nest deeper"],
    ),
    ("assignment to a constant is a compile error", &["E0105 "]),
    (
        "a module cannot redeclare a name, even a function",
        &["E0106 "],
    ),
    (
        "scripts are modules and run in strict mode",
        &[
            "keyword 'yield' is reserved",
            "keyword 'await' is reserved",
            "Cannot use `await` as an identifier",
            "value-await-non-module",
            "language/global-code/",
            "using-not-allowed-at-top-level-of-script",
        ],
    ),
    (
        "a `/` that could start a regular expression or a division is a compile error",
        &["could be a division"],
    ),
    (
        "there are no wrapper objects for primitives",
        &["built-ins/Object/S15.2.2.1", "built-ins/Object/assign/"],
    ),
    (
        "functions have no properties or prototype and cannot be frozen",
        &[
            "on a function",
            "Object.isFrozen(funObj)",
            "!Date.UTC.hasOwnProperty",
            "!Date.parse.hasOwnProperty",
            "ArrowFunction_restricted-properties",
            "__func.prototype",
        ],
    ),
    (
        "there is no `this`, and so no `bind`, user-defined constructors or generic receivers",
        &[
            "`bind`",
            "built-ins/Array/of/",
            "needs an array, not an object",
            "includes/return-abrupt-tonumber-length",
            "call_with_regexp_not_same_constructor",
            "errors-absent-on-prototype",
        ],
    ),
    (
        "the setters of `Date` read its time after converting their arguments",
        &["date-value-read-before-tonumber"],
    ),
    (
        "built-ins after ECMAScript 2024 are absent",
        &[
            "built-ins/Map/prototype/getOrInsert",
            "built-ins/DisposableStack/",
            "built-ins/Date/prototype/toTemporalInstant/",
        ],
    ),
    ("accessors are not supported", &["key-invalid.js"]),
    (
        "`Date` parses only the ISO format",
        &["built-ins/Date/parse/zero.js"],
    ),
    (
        "an undeclared capitalized name is an address",
        &[
            "language/literals/numeric/S7.8.3_A4.1",
            "language/expressions/in/S11.8.7_A2.1",
        ],
    ),
    (
        "a frozen array cannot be reversed, whatever its length",
        &["reverse/array-has-one-entry"],
    ),
    (
        "a closure in a loop head sees the loop variable",
        &["scope-head-lex-open"],
    ),
    ("Annex B is for browsers", &["annexB/"]),
    (
        "an array hole is an `undefined` element",
        &[
            "copyWithin/coerced-values-start-change-target.js",
            "copyWithin/fill-holes.js",
            "every/15.4.4.16-7-5.js",
            "every/15.4.4.16-7-b-1.js",
            "filter/15.4.4.20-9-5.js",
            "filter/15.4.4.20-9-b-1.js",
            "forEach/15.4.4.18-7-2.js",
            "forEach/15.4.4.18-7-4.js",
            "forEach/15.4.4.18-7-b-1.js",
            "indexOf/15.4.4.14-9-b-1.js",
            "lastIndexOf/15.4.4.15-8-b-1.js",
            "map/15.4.4.19-8-3.js",
            "map/15.4.4.19-8-5.js",
            "map/15.4.4.19-8-b-1.js",
            "reduce/15.4.4.21-8-c-1.js",
            "reduce/15.4.4.21-8-c-2.js",
            "reduce/15.4.4.21-8-c-3.js",
            "reduce/15.4.4.21-9-3.js",
            "reduce/15.4.4.21-9-b-1.js",
            "reduce/15.4.4.21-9-c-1.js",
            "reduceRight/15.4.4.22-8-c-1.js",
            "reduceRight/15.4.4.22-8-c-2.js",
            "reduceRight/15.4.4.22-8-c-3.js",
            "reduceRight/15.4.4.22-9-3.js",
            "reduceRight/15.4.4.22-9-b-1.js",
            "reduceRight/15.4.4.22-9-c-1.js",
            "some/15.4.4.17-7-5.js",
            "some/15.4.4.17-7-b-1.js",
            "sort/bug_596_2.js",
            "built-ins/Object/getOwnPropertyNames/15.2.3.4-4-b-6.js",
        ],
    ),
];

/// Returns the reason for an expected failure, or `None` if it is unexpected.
pub(crate) fn reason(path: &str, why: &str) -> Option<&'static str> {
    let line = format!("{path}: {why}");
    let mut reasons = REASONS.iter();
    let found = reasons.find(|(_, patterns)| patterns.iter().any(|part| line.contains(part)));
    found.map(|(reason, _)| *reason)
}
