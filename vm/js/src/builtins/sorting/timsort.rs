//! Timsort, with the parameters that Node.js uses.
//!
//! The standard leaves the result of an inconsistent comparator open, and such comparators are common: `a > b ? 1 : -1`,
//! or a subtraction of missing properties. Only the same comparisons in the same order give the same result, so none of
//! the choices here is free.

use std::ops::Range;

use crate::error::Trap;

/// The number of items in a row from one run after which a merge searches instead of stepping.
const GALLOP_AFTER: usize = 7;

/// Returns the indices `0..count` in sorted order. `is_less` compares the items at two indices.
pub(super) fn sorted_indices(
    count: usize,
    is_less: impl FnMut(usize, usize) -> Result<bool, Trap>,
) -> Result<Vec<usize>, Trap> {
    let mut sorter = Sorter {
        is_less,
        gallop_after: GALLOP_AFTER,
    };
    let mut order: Vec<usize> = (0..count).collect();
    let mut runs: Vec<Range<usize>> = Vec::new();
    let (run_min, mut start) = (shortest_run(count), 0);
    while start < count {
        let end = start + sorter.make_run(&mut order[start..], run_min)?;
        runs.push(start..end);
        while let Some(at) = next_merge(&runs, false) {
            sorter.merge_runs(&mut order, &mut runs, at)?;
        }
        start = end;
    }
    while let Some(at) = next_merge(&runs, true) {
        sorter.merge_runs(&mut order, &mut runs, at)?;
    }
    Ok(order)
}

/// Returns a run length of at most 64 that divides `count` into a power of two of runs, or slightly fewer.
fn shortest_run(count: usize) -> usize {
    let halvings = (count / 64).checked_ilog2().map_or(0, |log| log + 1);
    count.div_ceil(1 << halvings)
}

/// Returns the first of the two runs to merge next, unless each run is still longer than the next two together.
fn next_merge(runs: &[Range<usize>], is_final: bool) -> Option<usize> {
    let at = runs.len().checked_sub(2)?;
    let length = |at: usize| runs[at].len();
    let is_unbalanced = |at: usize| at >= 2 && length(at - 2) <= length(at - 1) + length(at);
    if is_final || is_unbalanced(at + 1) || is_unbalanced(at) {
        let is_lower_shorter = at > 0 && length(at - 1) < length(at + 1);
        return Some(at - usize::from(is_lower_shorter));
    }
    (length(at) <= length(at + 1)).then_some(at)
}

struct Sorter<F> {
    is_less: F,
    /// Falls while galloping succeeds, and rises when it does not.
    gallop_after: usize,
}

impl<F: FnMut(usize, usize) -> Result<bool, Trap>> Sorter<F> {
    /// Sorts the longest monotonic prefix of `rest`, or its first `run_min` items if those are more. Returns their count.
    fn make_run(&mut self, rest: &mut [usize], run_min: usize) -> Result<usize, Trap> {
        if rest.len() < 2 {
            return Ok(rest.len());
        }
        let descends = (self.is_less)(rest[1], rest[0])?;
        let mut length = 2;
        while length < rest.len() && (self.is_less)(rest[length], rest[length - 1])? == descends {
            length += 1;
        }
        if descends {
            rest[..length].reverse();
        }
        while length < run_min.min(rest.len()) {
            let item = rest[length];
            let at = bisect(0..length, |at| Ok(!(self.is_less)(item, rest[at])?))?;
            rest[at..=length].rotate_right(1);
            length += 1;
        }
        Ok(length)
    }

    fn merge_runs(
        &mut self,
        order: &mut [usize],
        runs: &mut Vec<Range<usize>>,
        at: usize,
    ) -> Result<(), Trap> {
        let second = runs.remove(at + 1);
        let (start, middle) = (runs[at].start, second.start);
        runs[at].end = second.end;
        // The start of the first run and the end of the second may already be in place.
        let start = start + self.count_not_above(&order[start..middle], order[middle], false)?;
        if start == middle {
            return Ok(());
        }
        let end = middle + self.count_below(&order[second], order[middle - 1], true)?;
        if end == middle {
            return Ok(());
        }
        let mut merge = Merge {
            runs: [&order[start..middle], &order[middle..end]],
            from_end: middle - start > end - middle,
            taken: Vec::with_capacity(end - start),
        };
        self.merge(&mut merge)?;
        let merged = merge.finish();
        order[start..end].copy_from_slice(&merged);
        Ok(())
    }

    fn merge(&mut self, merge: &mut Merge<'_>) -> Result<(), Trap> {
        // Trimming has shown which run has the item that comes next.
        let mut is_open = merge.take(if merge.from_end { FIRST } else { SECOND }, 1);
        while is_open {
            is_open = self.step(merge)? && self.gallop(merge)?;
        }
        Ok(())
    }

    /// Merges single items until one run keeps winning. Returns false if the merge is complete.
    fn step(&mut self, merge: &mut Merge<'_>) -> Result<bool, Trap> {
        let (mut winner, mut wins) = (FIRST, 0);
        while wins < self.gallop_after {
            let is_less = (self.is_less)(merge.next(SECOND), merge.next(FIRST))?;
            let run = if is_less == merge.from_end {
                FIRST
            } else {
                SECOND
            };
            (winner, wins) = (run, if run == winner { wins + 1 } else { 1 });
            if !merge.take(run, 1) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Merges whole stretches while they are long. Returns false if the merge is complete.
    fn gallop(&mut self, merge: &mut Merge<'_>) -> Result<bool, Trap> {
        self.gallop_after += 1;
        let mut longest = GALLOP_AFTER;
        while longest >= GALLOP_AFTER {
            self.gallop_after = (self.gallop_after - 1).max(1);
            longest = 0;
            for (run, other) in [(FIRST, SECOND), (SECOND, FIRST)] {
                let (items, key) = (merge.runs[run], merge.next(other));
                let before = match run {
                    FIRST => self.count_not_above(items, key, merge.from_end)?,
                    _ => self.count_below(items, key, merge.from_end)?,
                };
                let count = if merge.from_end {
                    items.len() - before
                } else {
                    before
                };
                longest = longest.max(count);
                if !(merge.take(run, count) && merge.take(other, 1)) {
                    return Ok(false);
                }
            }
        }
        self.gallop_after += 1;
        Ok(true)
    }

    fn count_below(&mut self, run: &[usize], key: usize, from_end: bool) -> Result<usize, Trap> {
        search(run.len(), from_end, |at| (self.is_less)(run[at], key))
    }

    fn count_not_above(
        &mut self,
        run: &[usize],
        key: usize,
        from_end: bool,
    ) -> Result<usize, Trap> {
        search(run.len(), from_end, |at| Ok(!(self.is_less)(key, run[at])?))
    }
}

const FIRST: usize = 0;
const SECOND: usize = 1;

/// Two adjacent runs that are being merged, starting at the side of the shorter one.
struct Merge<'o> {
    runs: [&'o [usize]; 2],
    from_end: bool,
    taken: Vec<usize>,
}

impl Merge<'_> {
    fn next(&self, run: usize) -> usize {
        let items = self.runs[run];
        items[if self.from_end { items.len() - 1 } else { 0 }]
    }

    /// Takes the next items of a run, and returns whether the rest still needs comparisons. It does not if only the
    /// far item of the shorter run is left, because trimming has shown that it comes last.
    fn take(&mut self, run: usize, count: usize) -> bool {
        let items = self.runs[run];
        if self.from_end {
            let (rest, taken) = items.split_at(items.len() - count);
            self.taken.extend(taken.iter().rev());
            self.runs[run] = rest;
        } else {
            let (taken, rest) = items.split_at(count);
            self.taken.extend(taken);
            self.runs[run] = rest;
        }
        let [first, second] = self.runs;
        let (shorter, longer) = if self.from_end {
            (second, first)
        } else {
            (first, second)
        };
        shorter.len() > 1 && !longer.is_empty()
    }

    fn finish(mut self) -> Vec<usize> {
        let [first, second] = self.runs;
        if self.from_end {
            self.taken.reverse();
            [second, first, &self.taken].concat()
        } else {
            [&self.taken, second, first].concat()
        }
    }
}

/// Returns the first index of `0..length` that is not before a key. It probes at doubling distances from one end.
fn search(
    length: usize,
    from_end: bool,
    mut is_before: impl FnMut(usize) -> Result<bool, Trap>,
) -> Result<usize, Trap> {
    let (mut passed, mut distance) = (0, 0);
    while distance < length {
        let at = if from_end {
            length - 1 - distance
        } else {
            distance
        };
        if is_before(at)? == from_end {
            break;
        }
        (passed, distance) = (distance + 1, distance * 2 + 1);
    }
    let reached = distance.min(length);
    if from_end {
        bisect(length - reached..length - passed, is_before)
    } else {
        bisect(passed..reached, is_before)
    }
}

/// Returns the first index of a range that is not before a key, or the end of the range.
fn bisect(
    mut range: Range<usize>,
    mut is_before: impl FnMut(usize) -> Result<bool, Trap>,
) -> Result<usize, Trap> {
    while !range.is_empty() {
        let middle = range.start.midpoint(range.end);
        if is_before(middle)? {
            range.start = middle + 1;
        } else {
            range.end = middle;
        }
    }
    Ok(range.end)
}
