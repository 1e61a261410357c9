//! Tracks the key ranges of shared keyspaces that no group owns, and drops their keys during compactions.
//!
//! Ranges only shrink, so an unused range stays unused for as long as its keyspace exists. Views are not affected,
//! because each keeps the tables that were current when it was taken.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use cluster::store::KeyRange;
use fjall::compaction::filter::{CompactionFilter, Context, Factory, ItemAccessor, Verdict};

use super::encryption::RowEncryption;

/// The stored keys from `from` on and below `until`, including a former group's index key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Gap {
    from: Bytes,
    until: Option<Bytes>,
}

impl Gap {
    pub(super) fn bounds(&self) -> (Bound<&[u8]>, Bound<&[u8]>) {
        let from = match &*self.from {
            [] => Bound::Unbounded,
            from => Bound::Included(from),
        };
        let until = self.until.as_deref();
        (from, until.map_or(Bound::Unbounded, Bound::Excluded))
    }

    pub(super) fn contains(&self, key: &[u8]) -> bool {
        *key >= *self.from && self.until.as_ref().is_none_or(|until| *key < **until)
    }
}

/// The unused ranges of each keyspace that has any, by keyspace name. Clones share them.
#[derive(Clone, Default)]
pub(super) struct UnusedRanges {
    gaps: Arc<Mutex<BTreeMap<String, Vec<Gap>>>>,
    /// A seeded bug: only the lowest range of a keyspace counts as used, so clean-up deletes its siblings.
    #[cfg(test)]
    pub(super) ignores_siblings: Arc<std::sync::atomic::AtomicBool>,
}

impl UnusedRanges {
    fn gaps(&self) -> MutexGuard<'_, BTreeMap<String, Vec<Gap>>> {
        self.gaps.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Marks everything in a keyspace as unused, except for the disjoint ranges in `used`.
    pub(super) fn set(&self, keyspace: &str, mut used: Vec<&KeyRange>) {
        used.sort_by_key(|range| &range.after);
        #[cfg(test)]
        if (self.ignores_siblings).load(std::sync::atomic::Ordering::Relaxed) {
            used.truncate(1);
        }
        let mut gaps = Vec::new();
        let mut next = Some(Bytes::new());
        for range in used {
            if let Some(from) = next.filter(|from| *from < range.after) {
                let until = Some(range.after.clone());
                gaps.push(Gap { from, until });
            }
            next = range.until.clone();
        }
        gaps.extend(next.map(|from| Gap { from, until: None }));
        if !gaps.is_empty() {
            self.gaps().insert(keyspace.to_owned(), gaps);
        }
    }

    /// Forgets a keyspace that is about to be deleted, because its name can be used again.
    pub(super) fn forget(&self, keyspace: &str) {
        self.gaps().remove(keyspace);
    }

    pub(super) fn of(&self, keyspace: &str) -> Vec<Gap> {
        self.gaps().get(keyspace).cloned().unwrap_or_default()
    }

    /// Returns the source of compaction filters for a keyspace.
    pub(super) fn filters(
        &self,
        keyspace: &str,
        encryption: Option<RowEncryption>,
    ) -> Arc<dyn Factory> {
        Arc::new(FilterFactory {
            unused: self.clone(),
            keyspace: keyspace.to_owned(),
            encryption,
        })
    }
}

struct FilterFactory {
    unused: UnusedRanges,
    keyspace: String,
    encryption: Option<RowEncryption>,
}

impl Factory for FilterFactory {
    fn name(&self) -> &str {
        "unused ranges"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        Box::new(Filter {
            gaps: self.unused.of(&self.keyspace),
            encryption: self.encryption.clone().filter(RowEncryption::is_running),
        })
    }
}

/// fjall takes one filter for a keyspace, so it also encrypts.
struct Filter {
    gaps: Vec<Gap>,
    encryption: Option<RowEncryption>,
}

impl CompactionFilter for Filter {
    fn filter_item(
        &mut self,
        item: ItemAccessor<'_>,
        _: &Context,
    ) -> Result<Verdict, fjall::LsmError> {
        // No tombstone is needed: older values of the key are never read either.
        if self.gaps.iter().any(|gap| gap.contains(item.key())) {
            return Ok(Verdict::Destroy);
        }
        let Some(encryption) = &self.encryption else {
            return Ok(Verdict::Keep);
        };
        let replacement = encryption.replacement(&item.value()?);
        Ok(replacement.map_or(Verdict::Keep, |row| Verdict::ReplaceValue(row.into())))
    }
}
