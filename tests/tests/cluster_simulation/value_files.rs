//! The value files of a simulated store, which a fault can delete or truncate.
//!
//! As on disk, the large values of one flush share a file. A read of a lost value fails and marks its group as damaged, and a
//! scrubber finds the loss if nothing reads it. The values themselves stay in the memory store.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use cluster::store::memory::MemoryStores;
use cluster::store::{
    GroupId, Pair, Range, StateRead, StateReader, StoreError, StoreProvider, StoreView,
};
use tests::random::Random;

use crate::trace::Trace;

/// Far less than on disk, so that the records of ordinary workers are in files.
const VALUE_BYTES_MIN: usize = 48;
const SCRUB_DELAY_MS_MAX: usize = 4_000;
const REASON: &str = "a value file is missing or truncated";

/// The files of one machine. Clones share them.
#[derive(Clone)]
pub(crate) struct ValueFiles {
    groups: Arc<Mutex<BTreeMap<GroupId, GroupFiles>>>,
    trace: Trace,
    /// The seeded bug: a lost value reads as absent, and nothing reports it.
    hides_losses: bool,
}

#[derive(Clone, Default)]
struct GroupFiles {
    /// The content of each file, by the log index of the flush before it.
    files: BTreeMap<u64, Vec<Pair>>,
    lost: BTreeSet<Pair>,
    /// When the scrubber or a read notices the loss.
    noticed_ms: Option<u64>,
}

impl ValueFiles {
    pub(crate) fn new(trace: Trace, hides_losses: bool) -> Self {
        Self {
            groups: Arc::default(),
            trace,
            hides_losses,
        }
    }

    pub(crate) fn is_large(value: &[u8]) -> bool {
        value.len() >= VALUE_BYTES_MIN
    }

    /// Adds values to the file that follows the flush at index `flushed`.
    pub(crate) fn append(&self, group: GroupId, flushed: u64, values: Vec<Pair>) {
        let mut groups = self.groups.lock().unwrap();
        let files = &mut groups.entry(group).or_default().files;
        files.entry(flushed).or_default().extend(values);
    }

    /// Lets the child of a split refer to the files of its parent.
    pub(crate) fn share(&self, parent: GroupId, child: GroupId) {
        let mut groups = self.groups.lock().unwrap();
        let files = groups.get(&parent).cloned().unwrap_or_default();
        groups.insert(child, files);
    }

    pub(crate) fn remove(&self, group: GroupId) {
        self.groups.lock().unwrap().remove(&group);
    }

    pub(crate) fn clear(&self) {
        self.groups.lock().unwrap().clear();
    }

    /// Deletes or truncates a file of a machine that is down. Returns the number of lost values that `stores` refers to.
    pub(crate) fn damage_one(&self, stores: &MemoryStores, random: &mut Random) -> usize {
        let (durable, mut groups) = (stores.durable_copy(), self.groups.lock().unwrap());
        let mut candidates: Vec<(GroupId, Vec<Pair>)> = Vec::new();
        for group in durable.groups().unwrap() {
            let store = durable.open(group).unwrap();
            let is_live = |(key, value): &&Pair| store.get(key).unwrap().as_ref() == Some(value);
            for file in groups.get(&group).iter().flat_map(|it| it.files.values()) {
                candidates.push((group, file.iter().filter(is_live).cloned().collect()));
            }
        }
        candidates.retain(|(_, live)| !live.is_empty());
        if candidates.is_empty() {
            return 0;
        }
        let (group, mut live) = candidates.swap_remove(random.below(candidates.len()));
        let is_truncated = random.below(2) == 0;
        let kept = if is_truncated {
            random.below(live.len())
        } else {
            0
        };
        let lost = live.split_off(kept);
        let count = lost.len();
        self.trace
            .record(format_args!("lose {count} values of {group}, keep {kept}"));
        let files = groups.entry(group).or_default();
        files.lost.extend(lost);
        files.noticed_ms = Some(self.trace.now_ms() + random.below(SCRUB_DELAY_MS_MAX) as u64);
        count
    }

    /// Returns the damage of a group, once it has been noticed.
    pub(crate) fn damage(&self, group: GroupId) -> Option<Arc<str>> {
        let noticed_ms = self.groups.lock().unwrap().get(&group)?.noticed_ms?;
        (noticed_ms <= self.trace.now_ms() && !self.hides_losses).then(|| REASON.into())
    }

    /// Returns whether every group that had lost values has been replaced.
    pub(crate) fn is_intact(&self) -> bool {
        let groups = self.groups.lock().unwrap();
        groups.values().all(|it| it.lost.is_empty())
    }

    /// Passes on the result of a read, unless it has a lost value.
    pub(crate) fn check(
        &self,
        group: GroupId,
        mut pairs: Vec<Pair>,
    ) -> Result<Vec<Pair>, StoreError> {
        let mut groups = self.groups.lock().unwrap();
        let Some(files) = groups.get_mut(&group) else {
            return Ok(pairs);
        };
        let count = pairs.len();
        pairs.retain(|pair| !files.lost.contains(pair));
        if pairs.len() == count || self.hides_losses {
            return Ok(pairs);
        }
        files.noticed_ms = Some(self.trace.now_ms());
        let reason = REASON.into();
        Err(StoreError::Corrupt { group, reason })
    }

    pub(crate) fn get(
        &self,
        group: GroupId,
        from: &(impl StateRead + ?Sized),
        key: &[u8],
    ) -> Result<Option<Bytes>, StoreError> {
        let found = from
            .get(key)?
            .map(|value| (Bytes::copy_from_slice(key), value));
        let mut intact = self.check(group, Vec::from_iter(found))?;
        Ok(intact.pop().map(|(_, value)| value))
    }
}

/// A reader or a view whose values come from the files.
pub(crate) struct ThroughFiles<R> {
    pub(crate) inner: R,
    pub(crate) group: GroupId,
    pub(crate) files: ValueFiles,
}

impl<R: std::ops::Deref<Target: StateRead>> StateRead for ThroughFiles<R> {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.files.get(self.group, &*self.inner, key)
    }

    fn scan_range(&self, range: &Range<'_>) -> Result<Vec<Pair>, StoreError> {
        self.files.check(self.group, self.inner.scan_range(range)?)
    }
}

impl StateReader for ThroughFiles<Arc<dyn StateReader>> {
    fn committed(&self) -> u64 {
        self.inner.committed()
    }

    fn view(&self) -> Result<Box<dyn StoreView>, StoreError> {
        Ok(Box::new(ThroughFiles {
            inner: self.inner.view()?,
            group: self.group,
            files: self.files.clone(),
        }))
    }
}

impl StoreView for ThroughFiles<Box<dyn StoreView>> {
    fn index(&self) -> u64 {
        self.inner.index()
    }

    fn page(&self, after: Option<&[u8]>, bytes_max: usize) -> Result<Vec<Pair>, StoreError> {
        self.files
            .check(self.group, self.inner.page(after, bytes_max)?)
    }
}
