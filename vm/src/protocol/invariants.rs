//! Building blocks for the checks of [`crate::Worker::validate`].

/// Fails with the text of an invariant unless it holds.
pub(crate) fn require(holds: bool, invariant: &str) -> Result<(), String> {
    if holds {
        Ok(())
    } else {
        Err(invariant.to_owned())
    }
}

pub(crate) fn are_distinct<T: Ord>(items: impl Iterator<Item = T>) -> bool {
    let mut items: Vec<T> = items.collect();
    items.sort_unstable();
    items.is_sorted_by(|a, b| a < b)
}
