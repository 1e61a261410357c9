//! Tests what a split writes, how the space of a removed half returns, and damage in a shared keyspace.

use cluster::store::conformance::Random;

use super::*;

const CHILD: GroupId = GroupId(2);

/// Returns the split key below the keys of one quarter.
fn quarter(number: u8) -> [u8; 2] {
    [1, number]
}

/// Writes four quarters of 500 keys each, with values that do not compress.
fn fill(store: &mut dyn StateStore) {
    let mut random = Random::new(1);
    for round in 0..5_u8 {
        for number in 0..400_u16 {
            let key = [1, (number % 4) as u8, (number / 4) as u8, round];
            store.put(&key, (0..100).map(|_| random.below(256) as u8).collect());
        }
        store.commit(store.committed() + 1).unwrap();
        store.flush().unwrap();
    }
}

/// Returns the size of the table files of the first keyspace that a group created.
fn table_bytes(directory: &Path) -> u64 {
    let tables = std::fs::read_dir(directory.join("keyspaces/2/tables")).unwrap();
    let sizes = tables.filter_map(|file| Some(file.ok()?.metadata().ok()?.len()));
    sizes.sum()
}

fn keyspaces(stores: &DiskStores) -> usize {
    stores.running.engine.database.list_keyspace_names().len() - 1
}

#[test]
fn a_split_writes_no_table_and_the_last_half_takes_the_keyspace_with_it() {
    let (directory, stores, mut parent) = opened(DiskSettings::default());
    fill(&mut *parent);
    let before = table_bytes(directory.path());
    assert!(parent.split(&quarter(2), Some((CHILD, 5))).unwrap());
    assert_eq!(
        (table_bytes(directory.path()), keyspaces(&stores)),
        (before, 1)
    );
    stores.remove(GROUP).unwrap();
    assert!(stores.set_aside(CHILD).unwrap());
    assert_eq!(keyspaces(&stores), 1);
    stores.remove(CHILD.aside()).unwrap();
    assert_eq!(keyspaces(&stores), 0);
}

#[test]
fn the_space_of_removed_ranges_returns_after_a_restart_and_the_others_stay() {
    let unmerged = DiskSettings {
        reclaim_interval: Duration::from_millis(2),
        ..DiskSettings::default()
    };
    for settings in [unmerged, DiskSettings::tiny()] {
        let (directory, stores, mut parent) = opened(DiskSettings {
            reclaim_interval: Duration::from_secs(3600),
            ..settings.clone()
        });
        fill(&mut *parent);
        let wanted = parent
            .scan(&quarter(1), Some(&quarter(2)), usize::MAX)
            .unwrap();
        assert!(!parent.split(&quarter(2), None).unwrap());
        assert!(parent.split(&quarter(1), Some((CHILD, 5))).unwrap());
        stores.remove(GROUP).unwrap();
        drop((parent, stores));
        let stores = DiskStores::open(directory.path(), settings).unwrap();
        let mut child = stores.open(CHILD).unwrap();
        let mut other = stores.open(GroupId(7)).unwrap();
        assert_eq!(child.committed(), 5);
        // fjall notices that no reader needs the old tables when any table is written.
        wait_until("less than half of the 200 KB remain", || {
            other.commit(other.committed() + 1).unwrap();
            other.flush().unwrap();
            table_bytes(directory.path()) < 100_000
        });
        child.commit(6).unwrap();
        assert_eq!(child.scan(b"", None, usize::MAX).unwrap(), wanted);
    }
}

/// Removes each of four groups that share a keyspace in turn, and waits for the clean-up. Returns the number of rounds
/// in which it changed another group.
fn clean_ups_that_change_a_sibling(ignores_siblings: bool) -> usize {
    let changes_sibling = |removed: &u8| {
        let (_directory, stores, mut parent) = opened(DiskSettings::tiny());
        let bug = &stores.running.engine.unused.ignores_siblings;
        bug.store(ignores_siblings, std::sync::atomic::Ordering::Relaxed);
        fill(&mut *parent);
        let whole = parent.scan(b"", None, usize::MAX).unwrap();
        let base = group(&stores).read().unwrap().base.clone().unwrap();
        let id = |number: u8| GroupId(GROUP.0 + u32::from(number));
        for number in [3, 2, 1] {
            let child = Some((id(number), 5));
            assert!(parent.split(&quarter(number), child).unwrap());
        }
        drop(parent);
        stores.remove(id(*removed)).unwrap();
        // The reclaimer leaves a small part of a keyspace to the next compaction.
        base.major_compact().unwrap();
        let left = base.range(quarter(*removed)..quarter(removed + 1));
        assert_eq!(left.count(), 0, "the removed keys are gone");
        let mut siblings = (0..4).filter(|number| number != removed);
        siblings.any(|number| {
            let sibling = stores.open(id(number));
            let content = sibling.and_then(|it| it.scan(b"", None, usize::MAX));
            content.ok().as_deref() != whole.chunks(500).nth(number.into())
        })
    };
    (0..4).filter(changes_sibling).count()
}

#[test]
fn clean_up_keeps_the_ranges_of_siblings() {
    assert_eq!(clean_ups_that_change_a_sibling(false), 0);
}

#[test]
fn a_seeded_clean_up_that_deletes_the_ranges_of_siblings_is_caught() {
    assert_eq!(clean_ups_that_change_a_sibling(true), 4);
}

#[test]
fn a_view_keeps_a_range_that_was_reclaimed() {
    let (_directory, stores, mut parent) = opened(DiskSettings::tiny());
    fill(&mut *parent);
    let wanted = parent.scan(b"", None, usize::MAX).unwrap();
    let view = parent.reader().view().unwrap();
    parent.split(&quarter(1), None).unwrap();
    let base = group(&stores).read().unwrap().base.clone().unwrap();
    wait_until("the upper keys are gone", || {
        parent.put(&[1, 0, 255], Bytes::new());
        parent.commit(parent.committed() + 1).unwrap();
        parent.flush().unwrap();
        base.range(quarter(1)..).count() < 100
    });
    assert_eq!(view.page(None, usize::MAX).unwrap(), wanted);
    assert_eq!(parent.scan(b"", None, 500).unwrap(), wanted[..500]);
}

#[test]
fn damage_in_a_shared_keyspace_is_reported_for_both_halves_until_each_is_replaced() {
    let (parent, table) = directory_with_a_table();
    flip_bit(&table, |length| length / 2);
    let stores = DiskStores::open(&parent.path().join("state"), DiskSettings::tiny()).unwrap();
    let mut lower = stores.open(GROUP).unwrap();
    assert!(lower.split(&quarter(0), Some((CHILD, 1))).unwrap());
    let mut upper = stores.open(CHILD).unwrap();
    let damaged = || [GROUP, CHILD].map(|group| stores.damage(group).is_some());
    wait_until("the scrubber finds the damage", || damaged() == [true; 2]);
    upper.replace(2, &mut std::iter::empty()).unwrap();
    assert_eq!(damaged(), [true, false]);
}
