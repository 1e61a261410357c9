//! Aligns the commands of two programs in source order, maximising their total similarity.
//!
//! A pair is returned only if every optimal alignment contains it, so an ambiguous command stays unpaired.

/// The maximum size of the score table. Larger programs get no pairs.
const CELLS_MAX: usize = 16 << 20;

/// A dynamic programming table of the best alignment scores for all prefixes, or all suffixes, of the two programs.
struct Sums {
    width: usize,
    sums: Vec<u32>,
}

impl Sums {
    fn new(rows: usize, columns: usize) -> Sums {
        let width = columns + 1;
        Sums {
            width,
            sums: vec![0; width * (rows + 1)],
        }
    }

    fn at(&self, row: usize, column: usize) -> u32 {
        self.sums[row * self.width + column]
    }

    fn set(&mut self, row: usize, column: usize, sum: u32) {
        self.sums[row * self.width + column] = sum;
    }
}

/// Returns for each old command (row) the new command (column) that every optimal alignment pairs it with, if any.
/// `similarity` returns 0 for an impossible pair.
pub(crate) fn align(
    rows: usize,
    columns: usize,
    similarity: impl Fn(usize, usize) -> u32,
) -> Vec<Option<usize>> {
    if rows.saturating_mul(columns) > CELLS_MAX {
        return vec![None; rows];
    }
    let mut before = Sums::new(rows, columns);
    for row in 0..rows {
        for column in 0..columns {
            let paired = match similarity(row, column) {
                0 => 0,
                alike => before.at(row, column) + alike,
            };
            let best = before.at(row, column + 1).max(before.at(row + 1, column));
            before.set(row + 1, column + 1, best.max(paired));
        }
    }
    let mut after = Sums::new(rows, columns);
    for row in (0..rows).rev() {
        for column in (0..columns).rev() {
            let paired = match similarity(row, column) {
                0 => 0,
                alike => after.at(row + 1, column + 1) + alike,
            };
            let best = after.at(row, column + 1).max(after.at(row + 1, column));
            after.set(row, column, best.max(paired));
        }
    }
    let best = before.at(rows, columns);
    let certain = |row: usize| {
        let is_left_out =
            (0..=columns).any(|cut| before.at(row, cut) + after.at(row + 1, cut) == best);
        let mut partners = (0..columns).filter(|column| {
            let alike = similarity(row, *column);
            alike > 0 && before.at(row, *column) + alike + after.at(row + 1, column + 1) == best
        });
        let first = partners.next();
        first.filter(|_| !is_left_out && partners.next().is_none())
    };
    (0..rows).map(certain).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(old: &str, new: &str) -> Vec<Option<usize>> {
        let (old, new) = (old.as_bytes(), new.as_bytes());
        align(old.len(), new.len(), |row, column| {
            u32::from(old[row] == new[column])
        })
    }

    #[test]
    fn only_unambiguous_commands_are_paired() {
        assert_eq!(pairs("abc", "abc"), [Some(0), Some(1), Some(2)]);
        assert_eq!(pairs("abc", "xabyc"), [Some(1), Some(2), Some(4)]);
        assert_eq!(pairs("ab", "ba"), [None, None], "either could have moved");
        assert_eq!(pairs("aa", "a"), [None, None]);
        assert_eq!(pairs("abc", "ac"), [Some(0), None, Some(1)]);
        assert_eq!(pairs("", "a"), []);
        assert_eq!(pairs("a", ""), [None]);
    }
}
