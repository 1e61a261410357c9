//! The deliberate differences between Troupe's VM and QuickJS. A test checks that each example still differs.

use crate::differential::engines::{Outcome, QuickJs, restricted};

/// A difference, with its reason, an example, and the result in each engine.
struct Difference {
    reason: &'static str,
    /// Returns whether a minimised random program hits this difference. `NEVER` if the grammar cannot produce it.
    shows: fn(&str) -> bool,
    program: &'static str,
    ours: &'static str,
    quickjs: &'static str,
}

const NEVER: fn(&str) -> bool = |_| false;

const DIFFERENCES: &[Difference] = &[
    Difference {
        reason: "QuickJS: an empty class ends at the next bracket for `source`",
        shows: |program| {
            program.contains("RegExp(") && (program.contains("[]") || program.contains("[^]"))
        },
        program: "RegExp('[]/').source",
        ours: r#""[]\\/""#,
        quickjs: r#""[]/""#,
    },
    Difference {
        reason: "QuickJS: `source` does not escape line separators",
        shows: |program| program.contains("RegExp(") && program.contains("\\u2028"),
        program: "RegExp('\\u2028').source",
        ours: r#""\\u2028""#,
        quickjs: "\u{2028}",
    },
    Difference {
        reason: "QuickJS: a bare `-` outside of a class is refused with the flag v",
        shows: NEVER,
        program: "/-/v.test('-')",
        ours: "true",
        quickjs: "invalid character in class",
    },
    Difference {
        reason: "QuickJS: template parts are converted to strings only after all are evaluated",
        shows: |program| program.contains("`${") && program.contains("toString"),
        program: "`${{ toString: () => t('text', '') }}${t('next', '')}`",
        ours: r#""" after text,next"#,
        quickjs: r#""" after next,text"#,
    },
    Difference {
        reason: "QuickJS: a computed key is converted only after its value is evaluated",
        shows: |program| program.contains("[({") && program.contains("toString"),
        program: "({ [{ toString: () => t('key', 'a') }]: t('value', 1) })",
        ours: r#"{"a":1} after key,value"#,
        quickjs: r#"{"a":1} after value,key"#,
    },
    Difference {
        reason: "QuickJS: `Object.groupBy` converts the key of a new group twice",
        shows: |program| program.contains("Object.groupBy(") && program.contains("toString"),
        program: "({ ...Object.groupBy([1], () => ({ toString: () => t('key', 'a') })) })",
        ours: r#"{"a":[1]} after key"#,
        quickjs: r#"{"a":[1]} after key,key"#,
    },
    Difference {
        reason: "QuickJS: groups of one name may both take part in a match",
        shows: |program| program.contains("RegExp(") && program.contains("(?<n>"),
        program: "RegExp('(?:(?<n>a)|)(?:(?<n>b)|)').source",
        ours: "threw SyntaxError",
        quickjs: "(?:(?<n>a)|)",
    },
    Difference {
        reason: "QuickJS: the empty string of a class with `\\q` matches nothing in a lookbehind",
        shows: |program| {
            program.contains("\\q{") && (program.contains("(?<=") || program.contains("(?<!"))
        },
        program: "(m => m && [m.index, m.input, { ...m.groups }, m.indices])(/[\\q{ab|b|}c](?:(?<=(?<n>[a-c]??[\\q{ab|b|}c])(?:\\1)*(?:[a-c]))|)/iv.exec('B\u{130}'))",
        ours: "[0,\"B\u{130}\",{\"n\":\"\"}",
        quickjs: "{\"n\":undefined}",
    },
    Difference {
        reason: "QuickJS: integers above 2 ** 53 lose digits in another radix",
        shows: NEVER,
        program: "(2 ** 53).toString(3)",
        ours: r#""1121202011211211122211100012101112""#,
        quickjs: r#""1121202011211211122211100012101120""#,
    },
    Difference {
        reason: "a hole of an array is `undefined`",
        shows: NEVER,
        program: "Object.keys([, 1])",
        ours: r#"["0","1"]"#,
        quickjs: r#"["1"]"#,
    },
    Difference {
        reason: "freezing a function has no effect in a restricted program",
        shows: |program| {
            program.contains("isSealed(Object.freeze(") && program.matches("=>").count() > 1
        },
        program: "Object.isSealed(Object.freeze(x => x))",
        ours: "false",
        quickjs: "true",
    },
    Difference {
        reason: "`__proto__` is an ordinary key in a restricted program",
        shows: |program| program.contains("Object.assign(") && program.contains("__proto__"),
        program: r#"Object.assign({}, JSON.parse('{"__proto__":1}'))"#,
        ours: r#"{"__proto__":1}"#,
        quickjs: "{}",
    },
    Difference {
        reason: "an inconsistent comparator sorts by one specified algorithm",
        shows: NEVER,
        program: "[5, NaN, 0].sort((a, b) => a - b)",
        ours: "[0,5,NaN]",
        quickjs: "",
    },
    Difference {
        reason: "a computed `localeCompare` is by code units in a restricted program",
        shows: NEVER,
        program: "'\\ufb01'['localeCompare']('\\u{1f600}')",
        ours: "1",
        quickjs: "-1",
    },
];

/// Returns the explanation if the program hits one of the deliberate differences between the engines.
pub(crate) fn reason(program: &str) -> Option<&'static str> {
    let mut shown = DIFFERENCES
        .iter()
        .filter(|difference| (difference.shows)(program));
    shown.next().map(|difference| difference.reason)
}

#[test]
fn intended_differences_still_hold() {
    let quickjs = QuickJs::new();
    for case in DIFFERENCES {
        let text_of = |outcome: &Outcome| match outcome {
            Outcome::Shown(text) | Outcome::Rejected(text) => text.clone(),
            Outcome::OverLimit => "over a limit".to_owned(),
        };
        let mine = text_of(&restricted(&[case.program.to_owned()])[0]);
        let theirs = text_of(&quickjs.run(case.program));
        assert!(
            mine.starts_with(case.ours),
            "{}: ours gives {mine}",
            case.reason
        );
        assert!(
            theirs.contains(case.quickjs) && mine != theirs,
            "{}: QuickJS gives {theirs}",
            case.reason
        );
    }
}
