//! Tests that the reader detects and locates every truncation and bit flip in a small file.

use super::*;

fn head() -> Header {
    Header {
        cluster: ClusterId([7; 16]),
        name: "test".to_owned(),
        shard_count: 2,
        cut: 9,
        unix_ms: 1_700_000_000_000,
        program: "0.1.0".to_owned(),
    }
}

fn records() -> Vec<Record> {
    let mut records = vec![Record::Header(head())];
    for group in 0..3 {
        records.push(Record::Group {
            group,
            incarnation: Incarnation(1),
            unit: 5,
        });
        let pair = |at: u8| (Bytes::from(vec![at]), Bytes::from(vec![at; 20]));
        records.push(Record::Pairs(vec![pair(1), pair(2)]));
        records.push(Record::Pairs(vec![pair(3)]));
        if group > 0 {
            records.push(Record::Entries(vec![(6, Bytes::from_static(b"entry"))]));
        }
        records.push(Record::GroupEnd {
            pairs: 3,
            entries: u64::from(group > 0),
        });
    }
    records
}

fn file_of(records: &[Record]) -> Vec<u8> {
    let mut bytes = preamble(VERSION_OF_SHARDS).to_vec();
    for record in records {
        bytes.extend_from_slice(&frame(record));
    }
    let hash = *blake3::hash(&bytes).as_bytes();
    bytes.extend_from_slice(&frame(&Record::End { hash }));
    bytes
}

fn check(bytes: &[u8]) -> Result<Summary, FormatError> {
    Reader::new(bytes)?.finish(|_| {})
}

#[test]
fn records_round_trip() {
    let bytes = file_of(&records());
    let mut reader = Reader::new(&bytes[..]).unwrap();
    for record in records() {
        assert_eq!(reader.read().unwrap(), Some(record));
    }
    assert!(matches!(reader.read().unwrap(), Some(Record::End { .. })));
    assert_eq!(reader.read().unwrap(), None);
    let summary = check(&bytes).unwrap();
    let counted = (summary.pairs, summary.entries, summary.bytes);
    assert_eq!(counted, (9, 2, bytes.len() as u64));
    assert_eq!(summary.head, head());
}

#[test]
fn truncation_is_reported_with_its_offset() {
    let bytes = file_of(&records());
    assert!(matches!(check(&[]), Err(FormatError::Foreign)));
    for length in 1..bytes.len() {
        match check(&bytes[..length]) {
            Err(FormatError::Incomplete { offset }) => assert_eq!(offset, length as u64),
            other => panic!("cut after {length}: {other:?}"),
        }
    }
}

#[test]
fn every_bit_flip_is_detected() {
    let bytes = file_of(&records());
    for at in 0..bytes.len() * 8 {
        let mut flipped = bytes.clone();
        flipped[at / 8] ^= 1 << (at % 8);
        let found = check(&flipped);
        match found {
            Err(FormatError::Foreign) => assert!(at < MAGIC.len() * 8),
            Err(FormatError::Version { .. } | FormatError::Incremental) => {
                assert_eq!(at / 8, MAGIC.len());
            }
            // A corrupt length that points past the end of the file.
            Err(FormatError::Incomplete { .. }) => {}
            Err(FormatError::Damaged { offset, .. }) => assert!(offset <= at as u64 / 8),
            other => panic!("bit {at}: {other:?}"),
        }
    }
}

#[test]
fn missing_duplicate_or_trailing_frames_are_rejected() {
    let all = records();
    for at in 0..all.len() {
        let mut missing = all.clone();
        missing.remove(at);
        assert!(check(&file_of(&missing)).is_err(), "without {:?}", all[at]);
        let mut doubled = all.clone();
        doubled.insert(at, all[at].clone());
        assert!(check(&file_of(&doubled)).is_err(), "twice {:?}", all[at]);
    }
    let mut longer = file_of(&all);
    longer.push(0);
    assert!(matches!(check(&longer), Err(FormatError::Damaged { .. })));
}

#[test]
fn other_files_and_versions_are_rejected() {
    for other in [&b"#!/bin/sh"[..], b"TROUPE", b"{}", &[0; 64]] {
        match check(other) {
            Err(FormatError::Foreign) => {}
            Err(FormatError::Incomplete { .. }) => assert_eq!(other, b"TROUPE"),
            found => panic!("{other:?}: {found:?}"),
        }
    }
    let mut newer = file_of(&records());
    newer[MAGIC.len()] = VERSION + 2;
    assert!(matches!(
        check(&newer),
        Err(FormatError::Version { found }) if found == VERSION + 2
    ));
}
