//! Tests that an incremental backup and its base give the full backup, and nothing else.

use std::collections::BTreeMap;

use transport::{ClusterId, Incarnation};

use super::super::blocks::{decode_signatures, signatures};
use super::*;

type State = BTreeMap<Bytes, Bytes>;

fn state() -> State {
    let pair = |at: usize| {
        let width = if at.is_multiple_of(50) { 5_000 } else { 100 };
        (format!("key-{at:05}").into(), format!("{at:width$}").into())
    };
    (0..5_000).map(pair).collect()
}

fn backup(cut: u64, state: &State) -> Vec<u8> {
    let mut records = vec![Record::Header(Header {
        cluster: ClusterId([1; 16]),
        name: "test".to_owned(),
        shard_count: 1,
        cut,
        unix_ms: cut,
        program: String::new(),
    })];
    for (group, count) in [(0, 3), (1, state.len())] {
        let pairs = Vec::from_iter(state.clone().into_iter().take(count));
        records.push(Record::Group {
            group,
            incarnation: Incarnation(1),
            unit: cut,
        });
        records.extend(pairs.chunks(300).map(|page| Record::Pairs(page.to_vec())));
        records.push(Record::Entries(vec![(cut, Bytes::from_static(b"entry"))]));
        let pairs = pairs.len() as u64;
        records.push(Record::GroupEnd { pairs, entries: 1 });
    }
    let mut file = format::preamble(format::VERSION).to_vec();
    file.extend(records.iter().flat_map(format::frame));
    let hash = blake3::hash(&file).into();
    file.extend(format::frame(&Record::End { hash }));
    file
}

fn difference(base: &[u8], full: &[u8]) -> Result<Vec<u8>, FormatError> {
    let mut reader = Reader::new(base)?;
    let base = Base {
        name: "base.backup".to_owned(),
        head: reader.header()?,
    };
    let encoded = signatures(&mut reader).map(|signature| Ok(signature?.encode()));
    let encoded = encoded.collect::<Result<Vec<_>, FormatError>>()?.concat();
    let mut file = Vec::new();
    let summary = write(
        Reader::new(full)?,
        (base, decode_signatures(&encoded[..])),
        &mut file,
    )?;
    file.truncate(summary.bytes as usize);
    Ok(file)
}

fn combined<'a>(base: &'a [u8], file: &'a [u8]) -> Result<Box<dyn Read + 'a>, FormatError> {
    match open(file)? {
        Opened::Incremental(incremental) => Ok(Box::new(incremental.combine(base)?)),
        Opened::Full(full) => Ok(Box::new(full)),
    }
}

fn verify(base: &[u8], file: &[u8]) -> Result<Summary, FormatError> {
    Reader::new(combined(base, file)?)?.finish(|_| {})
}

/// Checks that the change is restored exactly, and returns the incremental backup's size in percent of a full one.
fn percent(change: impl Fn(&mut State)) -> usize {
    let mut changed = state();
    change(&mut changed);
    let (base, full) = (backup(1, &state()), backup(2, &changed));
    let file = difference(&base, &full).unwrap();
    let mut restored = Vec::new();
    combined(&base, &file)
        .unwrap()
        .read_to_end(&mut restored)
        .unwrap();
    assert!(restored == full);
    100 * file.len() / backup(2, &state()).len()
}

#[test]
fn an_incremental_backup_has_only_the_changes_and_restores_the_same_bytes() {
    let new = || Bytes::from_static(b"new");
    assert_eq!(percent(|_| {}), 0);
    assert_eq!(percent(State::clear), 0);
    assert_eq!(percent(|state| drop(state.pop_first())), 0);
    assert_eq!(percent(|state| drop(state.split_off(&b"key-025"[..]))), 0);
    assert_eq!(percent(|state| drop(state.insert("a".into(), new()))), 0);
    let some = |state: &mut State| state.values_mut().step_by(499).for_each(|it| *it = new());
    assert!(percent(some) <= 4);
    let all = |state: &mut State| state.values_mut().for_each(|it| *it = it.slice(1..));
    assert!((98..=101).contains(&percent(all)));
}

#[test]
fn a_wrong_or_damaged_file_is_never_restored() {
    let mut changed = state();
    changed.insert("key-00007".into(), "changed".into());
    let (base, full) = (backup(1, &state()), backup(2, &changed));
    let file = difference(&base, &full).unwrap();
    assert_eq!(verify(&base, &file).unwrap().head.cut, 2);

    assert!(matches!(
        verify(&full, &file),
        Err(FormatError::OtherBase(_))
    ));
    let mut other = state();
    other.insert("key-04000".into(), "other".into());
    assert!(
        verify(&backup(1, &other), &file).is_err(),
        "a base with the same header"
    );
    let short = verify(&base[..base.len() / 2], &file)
        .unwrap_err()
        .to_string();
    assert!(
        short.starts_with("E-backup-incomplete") && short.contains("base.backup"),
        "{short}"
    );
    assert!(difference(&base[..base.len() - 1], &full).is_err());
    for at in (0..file.len())
        .step_by(file.len() / 20)
        .chain([file.len() - 1])
    {
        let mut flipped = file.clone();
        flipped[at] ^= 1;
        assert!(
            verify(&base, &flipped).is_err() && verify(&base, &file[..at]).is_err(),
            "{at}"
        );
    }
}
