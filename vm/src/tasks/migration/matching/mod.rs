//! Recognises what an edit has only renamed or moved. Every rule is symmetric, so a rollback finds the same pairs.

mod declarations;
mod locals;
mod versions;
mod words;

use std::collections::BTreeMap;

pub(super) use declarations::Declarations;
pub(super) use locals::renamed_locals;
pub(super) use versions::{
    converts_from, is_same_code, repeated_conversion, takes_version, unknown_version,
};

/// Returns the old and new items whose key occurs once on each side.
fn unique_pairs<K: Ord, T: Copy>(sides: [Vec<(K, T)>; 2]) -> Vec<(T, T)> {
    let mut groups = BTreeMap::<K, [Vec<T>; 2]>::new();
    for (side, items) in sides.into_iter().enumerate() {
        for (key, item) in items {
            groups.entry(key).or_default()[side].push(item);
        }
    }
    let unique = groups
        .values()
        .filter(|[olds, news]| olds.len() == 1 && news.len() == 1);
    unique.map(|[olds, news]| (olds[0], news[0])).collect()
}
