//! Spelling suggestions for unknown names.

/// Returns the candidate closest to a misspelt name, if one is close enough. Ties are broken alphabetically.
#[must_use]
pub fn closest<'n>(name: &str, candidates: impl Iterator<Item = &'n str>) -> Option<&'n str> {
    let allowed = (name.chars().count() / 3).clamp(1, 3);
    let near = candidates.filter(|candidate| candidate.len().abs_diff(name.len()) <= allowed);
    let measured = near.map(|candidate| (distance(name, candidate), candidate));
    let best = measured.min_by(|left, right| left.cmp(right))?;
    (best.0 <= allowed && best.1 != name).then_some(best.1)
}

/// Returns the case-insensitive edit distance: substitutions, insertions, deletions and adjacent transpositions
/// (optimal string alignment).
pub fn distance(left: &str, right: &str) -> usize {
    let (left, right): (Vec<char>, Vec<char>) = (left.chars().collect(), right.chars().collect());
    let same = |row: usize, column: usize| left[row].eq_ignore_ascii_case(&right[column]);
    // The two previous rows and the current one.
    let mut rows = [
        vec![0; right.len() + 1],
        (0..=right.len()).collect(),
        Vec::new(),
    ];
    for row in 0..left.len() {
        let mut current = vec![row + 1];
        for column in 0..right.len() {
            let changed = rows[1][column] + usize::from(!same(row, column));
            let moved = rows[1][column + 1].min(current[column]) + 1;
            let is_swap = row > 0 && column > 0 && same(row, column - 1) && same(row - 1, column);
            let swapped = if is_swap {
                rows[0][column - 1] + 1
            } else {
                usize::MAX
            };
            current.push(changed.min(moved).min(swapped));
        }
        rows[2] = current;
        rows.rotate_left(1);
    }
    rows[1][right.len()]
}
