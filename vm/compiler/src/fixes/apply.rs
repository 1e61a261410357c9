//! Applies non-overlapping fixes to source files.

use std::collections::BTreeMap;

use vm::codes::ErrorCode;
use vm::source::diagnostic::Diagnostic;
use vm::source::{Lookup, Position, Sources, Span};

use super::Edits;

/// A file with some fixes applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FixedFile {
    /// The file's path.
    pub path: String,
    /// The complete text after the fixes.
    pub text: String,
    /// The fixes that were applied.
    pub applied: Vec<AppliedFix>,
}

/// A fix that was applied to a script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AppliedFix {
    /// The code of the fixed diagnostic.
    pub code: ErrorCode,
    /// A description of the fix.
    pub title: String,
    /// The position in the original text.
    pub position: Position,
}

/// Applies the diagnostics' fixes and returns the changed files. A fix that overlaps or adjoins an earlier one is
/// skipped; compile the result and call this again to apply the rest.
#[must_use]
pub fn apply_fixes(sources: &Sources, diagnostics: &[Diagnostic]) -> Vec<FixedFile> {
    let mut edits: BTreeMap<u32, (Edits, Vec<AppliedFix>)> = BTreeMap::new();
    for diagnostic in diagnostics {
        let Some(fix) = &diagnostic.fix else { continue };
        let Some((_, base)) = sources.file_at(diagnostic.span.start) else {
            continue;
        };
        let (accepted, applied) = edits.entry(base).or_default();
        // Several diagnostics can carry the same fix, so the overlap check also removes duplicates.
        let touches = |(edit, _): &(Span, String)| {
            accepted.iter().any(|(other, _)| spans_touch(*edit, *other))
        };
        if fix.edits.is_empty() || fix.edits.iter().any(touches) {
            continue;
        }
        accepted.extend(fix.edits.iter().cloned());
        applied.push(AppliedFix {
            code: diagnostic.code,
            title: fix.title.clone(),
            position: diagnostic.position(sources),
        });
    }
    let changed = edits
        .into_iter()
        .filter(|(_, (edits, _))| !edits.is_empty());
    let changed = changed.filter_map(|(base, (edits, applied))| {
        let (source, _) = sources.file_at(base)?;
        Some(FixedFile {
            path: source.name.clone(),
            text: edited(&source.text, base, edits),
            applied,
        })
    });
    changed.collect()
}

fn spans_touch(one: Span, other: Span) -> bool {
    one.start <= other.end && other.start <= one.end
}

fn edited(text: &str, base: u32, mut edits: Edits) -> String {
    edits.sort_by_key(|(span, _)| *span);
    let mut out = String::with_capacity(text.len() + 64);
    let mut at = 0;
    for (span, new) in edits {
        let start = span.start.saturating_sub(base) as usize;
        let end = span.end.saturating_sub(base) as usize;
        out.push_str(text.get(at..start).unwrap_or_default());
        out.push_str(&new);
        at = at.max(end);
    }
    out.push_str(text.get(at..).unwrap_or_default());
    out
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::compile_files;
    use vm::BuildLimits;

    /// Applies fixes until none is left. Panics if diagnostics remain.
    fn fixed(text: &str) -> String {
        let mut text = text.to_owned();
        for _ in 0..20 {
            let files = BTreeMap::from([("a.js".to_owned(), text.clone())]);
            let (sources, diagnostics) =
                match compile_files("a.js", &files, &BuildLimits::default()) {
                    Ok(compiled) => (compiled.sources, compiled.lints),
                    Err(rejected) => (rejected.sources, rejected.diagnostics),
                };
            match apply_fixes(&sources, &diagnostics).pop() {
                Some(changed) => text = changed.text,
                None => {
                    let left: Vec<String> = diagnostics
                        .iter()
                        .map(|d| d.render(&sources, false))
                        .collect();
                    assert!(left.is_empty(), "{}\n{text}", left.join("\n"));
                    return text;
                }
            }
        }
        panic!("the fixes do not converge: {text}");
    }

    #[test]
    fn helpers_are_taken_from_the_second_parameter() {
        for (before, after) in [
            (
                "() => complete(outbox)",
                "(self, { complete, outbox }) => complete(outbox)",
            ),
            ("me => complete(me)", "(me, { complete }) => complete(me)"),
            ("(me) => complete(me)", "(me, { complete }) => complete(me)"),
            (
                "(me, { fail }) => complete()",
                "(me, { fail, complete }) => complete()",
            ),
            ("(me, {}) => complete()", "(me, { complete }) => complete()"),
            (
                "(me, helpers) => complete()",
                "(me, helpers) => helpers.complete()",
            ),
            (
                "function (me) { return complete() }",
                "function (me, { complete }) { return complete() }",
            ),
        ] {
            let script = |factory: &str| format!("export const A = act({factory})");
            assert_eq!(fixed(&script(before)), script(after));
        }
    }

    #[test]
    fn functions_in_lists_are_called() {
        assert_eq!(
            fixed(
                "export const A = act(() => sequence(({ done }) => [noop, whileLoop(loop => sequence([delay(1), loop.break])), done]))"
            ),
            "export const A = act(() => sequence(({ done }) => [noop(), whileLoop(loop => sequence([delay(1), loop.break()])), done()]))"
        );
    }

    #[test]
    fn functions_that_factories_return_are_called() {
        assert_eq!(
            fixed(
                "export const A = act((self, { complete }) => waitFor(m => m, m => sequence(() => [whileLoop(loop => loop.break), withState(() => 0, s => complete)])))"
            ),
            "export const A = act((self, { complete }) => waitFor(m => m, m => sequence(() => [whileLoop(loop => loop.break()), withState(() => 0, s => complete())])))"
        );
    }

    #[test]
    fn properties_of_refs_are_read() {
        assert_eq!(
            fixed(
                "export const A = act((self, { config, outbox }) => waitFor(m => m, order => sequence(() => [\n  delay(config.wait.ms),\n  send(outbox, { id: order.id, all: [order.x] }),\n])))"
            ),
            "export const A = act((self, { config, outbox }) => waitFor(m => m, order => sequence(() => [\n  delay(readState(config, c => c.wait.ms)),\n  send(outbox, { id: readState(order, order => order.id), all: [readState(order, order => order.x)] }),\n])))"
        );
    }

    #[test]
    fn messages_of_shorthands_get_a_name() {
        assert_eq!(
            fixed(
                "export const A = act((self, { outbox, complete }) => sequence(() => [\n  waitFor(m => m.ok),\n  send(outbox, orderHandle),\n  send(outbox, { orderHandle }),\n  complete(),\n]))"
            ),
            "export const A = act((self, { outbox, complete }) => sequence(() => [\n  waitFor(m => m.ok, order => sequence(() => [\n  send(outbox, order),\n  send(outbox, { orderHandle: order }),\n  complete()])),\n]))"
        );
        assert_eq!(
            fixed(
                "const order = 1\nexport const A = act((self, { outbox }) => sequence(() => [waitFor(m => m.ok), send(outbox, [order, orderHandle]), waitFor(m => m.n), send(outbox, nextHandle)]))"
            ),
            "const order = 1\nexport const A = act((self, { outbox }) => sequence(() => [waitFor(m => m.ok, orderMessage => sequence(() => [ send(outbox, [order, orderMessage]), waitFor(m => m.n, next => sequence(() => [ send(outbox, next)]))]))]))"
        );
        assert_eq!(
            fixed(
                "export const A = act((self, { outbox }) => waitFor(m => m.ok, m => send(outbox, orderHandle)))"
            ),
            "export const A = act((self, { outbox }) => waitFor(m => m.ok, m => send(outbox, m)))"
        );
    }

    #[test]
    fn curried_updaters_become_refs() {
        assert_eq!(
            fixed(
                "export const A = act(() => withState(() => 0, sum => sequence(() => [\n  waitFor(m => m.ok),\n  modifyState(sum, add => sum => sum + add.n),\n])))"
            ),
            "export const A = act(() => withState(() => 0, sum => sequence(() => [\n  waitFor(m => m.ok, add => sequence(() => [\n  modifyState(sum, computeState([add], add => sum => sum + add.n))])),\n])))"
        );
        assert_eq!(
            fixed(
                "export const A = act(() => withState(() => 0, sum => waitFor(m => m.ok, m => modifyState(sum, add => sum => sum + add.n))))"
            ),
            "export const A = act(() => withState(() => 0, sum => waitFor(m => m.ok, m => modifyState(sum, computeState([m], add => sum => sum + add.n)))))"
        );
    }

    #[test]
    fn unused_ignore_comments_are_removed() {
        assert_eq!(
            fixed("export const A = act(() => noop()) // troupe-ignore W0003: none\n"),
            "export const A = act(() => noop()) \n"
        );
    }

    #[test]
    fn ambiguous_cases_have_no_fix() {
        for text in [
            "export const A = act((self, { config }) => config.ms > 1 ? noop() : noop())",
            "export const A = act((self, { config }) => { config.steps.map(s => s); return noop() })",
            "export const A = act((self, { config, outbox }) => send(outbox, `${config.a}`))",
            "export const A = act((self, { config }) => sequence([config]))",
            "export const A = act((self, { config }) => waitFor(m => m, m => config))",
            "const list = [noop]; export const A = act(() => sequence(list))",
            "const f = () => complete(); export const A = act(() => f())",
        ] {
            let files = BTreeMap::from([("a.js".to_owned(), text.to_owned())]);
            let rejected = compile_files("a.js", &files, &BuildLimits::default()).unwrap_err();
            assert!(
                rejected.diagnostics.iter().all(|found| found.fix.is_none()),
                "{text}"
            );
        }
    }
}
