//! Formats unified diffs for `troupe check --fix --dry-run`.

use std::fmt::Write as _;
use std::ops::Range;

use similar::{Algorithm, capture_diff_slices, group_diff_ops};

/// The number of unchanged lines around each change.
const CONTEXT_LINES: usize = 3;

/// Returns the unified diff, or an empty string if nothing changed.
///
/// Unlike `similar`'s own formatter, it always includes line counts in hunk headers and splits lines only at `\n`.
pub(super) fn unified(name: &str, before: &str, after: &str) -> String {
    let old: Vec<&str> = before.split_inclusive('\n').collect();
    let new: Vec<&str> = after.split_inclusive('\n').collect();
    let mut out = String::new();
    for hunk in group_diff_ops(
        capture_diff_slices(Algorithm::Myers, &old, &new),
        CONTEXT_LINES,
    ) {
        let (Some(first), Some(last)) = (hunk.first(), hunk.last()) else {
            continue;
        };
        if out.is_empty() {
            out = format!("--- {name}\n+++ {name}\n");
        }
        let removed = header_range(first.old_range().start..last.old_range().end);
        let added = header_range(first.new_range().start..last.new_range().end);
        // Writing to a string cannot fail.
        let _ = writeln!(out, "@@ -{removed} +{added} @@");
        for change in hunk.iter().flat_map(|op| op.iter_changes(&old, &new)) {
            let _ = write!(out, "{}{}", change.tag(), change.value());
            if !out.ends_with('\n') {
                out.push_str("\n\\ No newline at end of file\n");
            }
        }
    }
    out
}

/// Formats `START,COUNT`. An empty range starts at the line before it.
fn header_range(lines: Range<usize>) -> String {
    format!(
        "{},{}",
        lines.start + usize::from(!lines.is_empty()),
        lines.len()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hunks_include_context_lines() {
        let before = "1\n2\n3\n4\n5\n6\n7\n8\n9\n10\n11\n12\n13\n";
        let after = "1\n2\n3\n4\n5\nsix\n7\n8\n9\n10\n11\n12\n13\nend";
        let expected = "--- a.js\n+++ a.js\n@@ -3,7 +3,7 @@\n 3\n 4\n 5\n-6\n+six\n 7\n 8\n 9\n@@ -11,3 +11,4 @@\n 11\n 12\n 13\n+end\n\\ No newline at end of file\n";
        assert_eq!(unified("a.js", before, after), expected);
        assert_eq!(unified("a.js", before, before), "");
        assert_eq!(
            unified("b", "", "x\n"),
            "--- b\n+++ b\n@@ -0,0 +1,1 @@\n+x\n"
        );
    }
}
