//! Applies `// troupe-ignore W0003: reason` comments, written at the end of a line or on the line before.
//!
//! A comment that suppresses nothing, has no reason or names a code that is not a lint is itself reported, so that
//! stale comments get removed.

use std::collections::BTreeSet;

use vm::codes;
use vm::source::diagnostic::{Diagnostic, Fix, Severity};
use vm::source::{Lookup, Source, Sources, Span};

use crate::syntax::IGNORE;

/// A parsed `troupe-ignore` comment.
struct Ignore {
    span: Span,
    codes: Vec<String>,
    has_reason: bool,
    /// The base offset of the file, and the line that the comment applies to.
    line: (u32, u32),
    used: BTreeSet<String>,
}

/// Removes suppressed lints and adds lints for invalid or unused comments. `comments` are the spans of the comments
/// that contain `troupe-ignore`.
pub(crate) fn apply(
    lints: Vec<Diagnostic>,
    comments: &[Span],
    sources: &Sources,
) -> Vec<Diagnostic> {
    let read = |span: &Span| ignore(*span, sources);
    let mut ignores: Vec<Ignore> = comments.iter().filter_map(read).collect();
    let mut remaining: Vec<Diagnostic> = Vec::new();
    for lint in lints {
        let line = sources.file_at(lint.span.start).map(|(source, base)| {
            let position = source.position(lint.span.start - base);
            (base, position.line)
        });
        let ignore = ignores.iter_mut().find(|ignore| {
            let named = ignore.codes.iter().any(|code| code == lint.code.code);
            let may_lift = ignore.has_reason || !super::is_refused(&lint);
            Some(ignore.line) == line && named && may_lift && lint.severity == Severity::Warning
        });
        match ignore {
            Some(ignore) => {
                ignore.used.insert(lint.code.code.to_owned());
            }
            None => remaining.push(lint),
        }
    }
    remaining.extend(ignores.iter().flat_map(comment_lints));
    remaining
}

fn ignore(span: Span, sources: &Sources) -> Option<Ignore> {
    let (source, base) = sources.file_at(span.start)?;
    let text = sources.slice(span);
    let text = text.trim_start_matches("//").trim_start_matches("/*");
    let text = text.trim_end_matches("*/").trim();
    let text = text.strip_prefix(IGNORE)?.trim();
    let (codes, reason) = text.split_once(':').unwrap_or((text, ""));
    let codes = codes
        .split([',', ' '])
        .filter(|code| !code.is_empty())
        .map(str::to_owned)
        .collect();
    Some(Ignore {
        span,
        codes,
        has_reason: !reason.trim().is_empty(),
        line: (base, target_line(source, span.start - base)),
        used: BTreeSet::new(),
    })
}

/// Returns the line that a comment applies to: its own, or the next line of code if the comment is alone on its line.
fn target_line(source: &Source, offset: u32) -> u32 {
    let own = source.position(offset).line;
    let before = &source.text[..offset as usize];
    let is_alone = before.rsplit('\n').next().unwrap_or("").trim().is_empty();
    if !is_alone {
        return own;
    }
    let rest = source.text.lines().enumerate().skip(own as usize);
    let is_code = |line: &str| {
        let line = line.trim();
        !line.is_empty() && !line.starts_with("//")
    };
    let next = rest.into_iter().find(|(_, line)| is_code(line));
    next.map_or(own, |(at, _)| at as u32 + 1)
}

fn comment_lints(ignore: &Ignore) -> Vec<Diagnostic> {
    let lint = |code, message: String| Diagnostic::lint(code, ignore.span, message);
    let mut found = Vec::new();
    if ignore.codes.is_empty() || !ignore.has_reason {
        let example = "use `// troupe-ignore W0003: the reason`";
        let message = "`troupe-ignore` requires a lint code and a reason".to_owned();
        found.push(lint(codes::BAD_IGNORE, message).with_hint(example));
    }
    for code in &ignore.codes {
        let is_lint = |known: &&codes::ErrorCode| known.code == code && known.code.starts_with('W');
        if !codes::ALL.iter().any(|known| is_lint(&known)) {
            let message = format!("cannot ignore `{code}` because it is not a lint code");
            found.push(lint(codes::BAD_IGNORE, message).with_hint("lint codes start with `W`"));
        } else if !ignore.used.contains(code) {
            let message = format!("unused `troupe-ignore`: {code} is not reported here");
            let unused = lint(codes::UNUSED_IGNORE, message).with_hint("remove the comment");
            // Offer no automatic fix if the comment lists other codes too.
            found.push(match ignore.codes.len() {
                1 => unused.with_fix(Fix::new(
                    "remove the comment",
                    vec![(ignore.span, String::new())],
                )),
                _ => unused,
            });
        }
    }
    found
}
