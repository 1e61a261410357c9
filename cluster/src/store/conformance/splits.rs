//! Tests that a split is atomic and durable, and that its halves are independent afterwards.

use super::*;

const CHILD: GroupId = GroupId(9);
const AT: &[u8] = b"mm";

fn lower() -> Vec<Pair> {
    vec![pair("\0", "0"), pair("a", "1"), pair("m", "2")]
}

fn upper() -> Vec<Pair> {
    vec![pair("mm\0", "3"), pair("p", "4"), pair("z", "5")]
}

/// Returns a store at index 7 that has both halves and was never flushed.
fn whole(subject: &impl Subject) -> Box<dyn StateStore> {
    let mut store = subject.stores().open(GROUP).unwrap();
    for (key, value) in lower().into_iter().chain(upper()) {
        store.put(&key, value);
    }
    store.commit(7).unwrap();
    store
}

/// Returns the parent at index 7 and the child at index 5.
fn halves(subject: &impl Subject) -> [Box<dyn StateStore>; 2] {
    let mut parent = whole(subject);
    assert_eq!(parent.split(AT, Some((CHILD, 5))), Ok(true));
    [parent, subject.stores().open(CHILD).unwrap()]
}

/// Checks a flushed store through every kind of read.
#[track_caller]
fn check(store: &dyn StateStore, index: u64, pairs: &[Pair]) {
    let reader = store.reader();
    let view = reader.view().unwrap();
    let indexes = [store.committed(), store.flushed(), view.index()];
    assert_eq!(indexes, [index; 3]);
    assert_eq!(view.page(None, usize::MAX).unwrap(), pairs);
    let keys = lower().into_iter().chain(upper()).map(|(key, _)| key);
    let keys: Vec<Bytes> = keys.chain([AT.into()]).collect();
    for read in [store as &dyn StateRead, &*reader, &*view] {
        assert_eq!(content(read), pairs);
        for key in &keys {
            let (below, from) = pairs.split_at(pairs.partition_point(|pair| pair.0 < key));
            let value = from.first().filter(|pair| pair.0 == key);
            assert_eq!(read.get(key).unwrap(), value.map(|pair| pair.1.clone()));
            assert_eq!(read.scan(key, None, usize::MAX).unwrap(), from);
            assert_eq!(read.scan(b"", Some(key), usize::MAX).unwrap(), below);
        }
    }
}

#[track_caller]
fn check_group(subject: &impl Subject, group: GroupId, index: u64, pairs: &[Pair]) {
    check(&*subject.stores().open(group).unwrap(), index, pairs);
}

/// The halves are durable on return, and each then has its own index.
pub fn a_split_moves_the_upper_keys_to_the_child(subject: &mut impl Subject) {
    let [parent, child] = halves(subject);
    check(&*parent, 7, &lower());
    check(&*child, 5, &upper());
    assert_eq!(subject.stores().groups().unwrap(), [GROUP, CHILD]);
    subject.crash(vec![parent, child], 0);
    check_group(subject, GROUP, 7, &lower());
    check_group(subject, CHILD, 5, &upper());
    let mut stores = [GROUP, CHILD].map(|group| subject.stores().open(group).unwrap());
    for (store, (key, index)) in stores.iter_mut().zip([("m", 8), ("z", 20)]) {
        store.delete(key.as_bytes());
        store.commit(index).unwrap();
        store.flush().unwrap();
    }
    subject.crash(stores.into(), 0);
    check_group(subject, GROUP, 8, &lower()[..2]);
    check_group(subject, CHILD, 20, &upper()[..2]);
}

/// A split is immediately visible to existing readers. Views keep both halves.
pub fn a_split_narrows_readers_but_not_views(subject: &mut impl Subject) {
    let mut parent = whole(subject);
    parent.flush().unwrap();
    let reader = parent.reader();
    let view = reader.view().unwrap();
    parent.split(AT, Some((CHILD, 7))).unwrap();
    let mut child = subject.stores().open(CHILD).unwrap();
    put(&mut *child, "p", "changed");
    child.commit(8).unwrap();
    child.flush().unwrap();
    subject.stores().remove(CHILD).unwrap();
    assert_eq!(content(&*reader), lower());
    assert_eq!(content(&*view), [lower(), upper()].concat());
}

/// The upper keys are discarded if there is no child, or if it is open or has content.
pub fn a_split_never_overwrites_a_group(subject: &mut impl Subject) {
    let open = subject.stores().open(GroupId(2)).unwrap();
    let mut written = subject.stores().open(CHILD).unwrap();
    written.replace(3, &mut source(&[pair("q", "q")])).unwrap();
    drop(written);
    for child in [None, Some((GroupId(2), 7)), Some((CHILD, 7))] {
        let mut parent = whole(subject);
        assert_eq!(parent.split(AT, child), Ok(false));
        drop(parent);
        check_group(subject, GROUP, 7, &lower());
        subject.stores().remove(GROUP).unwrap();
    }
    check(&*open, 0, &[]);
    check_group(subject, CHILD, 3, &[pair("q", "q")]);
}

/// Repeating a split neither changes the child nor brings a removed child back.
pub fn a_repeated_split_changes_nothing(subject: &mut impl Subject) {
    let stores = halves(subject);
    subject.crash(stores.into(), 0);
    let mut parent = subject.stores().open(GROUP).unwrap();
    assert_eq!(parent.split(AT, Some((CHILD, 7))), Ok(false));
    check_group(subject, CHILD, 5, &upper());
    subject.stores().remove(CHILD).unwrap();
    assert_eq!(parent.split(AT, Some((CHILD, 7))), Ok(false));
    assert_eq!(subject.stores().groups().unwrap(), [GROUP]);
    check(&*parent, 7, &lower());
}

/// Both halves can split again, and so can a store without commits.
pub fn halves_and_empty_stores_can_split(subject: &mut impl Subject) {
    let [mut parent, mut child] = halves(subject);
    assert_eq!(parent.split(b"bb", Some((GroupId(3), 7))), Ok(true));
    assert_eq!(child.split(b"qq", Some((GroupId(12), 6))), Ok(true));
    let mut empty = subject.stores().open(GroupId(20)).unwrap();
    assert_eq!(empty.split(AT, Some((GroupId(21), 4))), Ok(true));
    subject.crash(vec![parent, child, empty], 0);
    check_group(subject, GROUP, 7, &lower()[..2]);
    check_group(subject, GroupId(3), 7, &lower()[2..]);
    check_group(subject, CHILD, 5, &upper()[..2]);
    check_group(subject, GroupId(12), 6, &upper()[2..]);
    check_group(subject, GroupId(20), 0, &[]);
    check_group(subject, GroupId(21), 4, &[]);
}

/// Replacing, removing or setting aside one half, and then writing that group again, leaves the other half intact.
pub fn the_halves_of_a_split_are_independent(subject: &mut impl Subject) {
    let sides = [(GROUP, 7, lower()), (CHILD, 5, upper())];
    for round in 0..6 {
        let (changed, index, old) = &sides[round % 2];
        let (kept, kept_index, kept_pairs) = &sides[1 - round % 2];
        drop(halves(subject));
        match round / 2 {
            0 => {
                let mut store = subject.stores().open(*changed).unwrap();
                store.replace(1, &mut source(&[])).unwrap();
            }
            1 => subject.stores().remove(*changed).unwrap(),
            _ => assert!(subject.stores().set_aside(*changed).unwrap()),
        }
        let new = [pair("b", "new"), pair("y", "new")];
        let mut store = subject.stores().open(*changed).unwrap();
        for (key, value) in &new {
            store.put(key, value.clone());
        }
        store.commit(2).unwrap();
        store.flush().unwrap();
        subject.crash(vec![store], 0);
        check_group(subject, *changed, 2, &new);
        check_group(subject, *kept, *kept_index, kept_pairs);
        subject.stores().remove(GROUP).unwrap();
        subject.stores().remove(CHILD).unwrap();
        if round / 2 == 2 {
            check_group(subject, changed.aside(), *index, old);
        }
    }
}

/// Invalid splits and writes to the other half fail and change nothing.
pub fn invalid_splits_and_foreign_keys_are_rejected(subject: &mut impl Subject) {
    let [mut parent, mut child] = halves(subject);
    for at in ["", "b", "\0\0"] {
        assert!(parent.split(at.as_bytes(), None).is_err(), "{at:?}");
    }
    for at in ["bb", "mm", "mm\0"] {
        assert!(child.split(at.as_bytes(), None).is_err(), "{at:?}");
    }
    put(&mut *parent, "b", "uncommitted");
    assert!(parent.split(b"cc", None).is_err());
    for (store, keys) in [(&mut parent, ["mm", "p"]), (&mut child, ["mm", "a"])] {
        for key in keys {
            store.delete(key.as_bytes());
            assert!(store.commit(30).is_err(), "{key}");
            store.rollback();
        }
    }
    check(&*parent, 7, &lower());
    check(&*child, 5, &upper());
}
