//! Tests that the log tracks payload references through appends, truncations, purges, removals and crashes.

use super::*;
use crate::log::encode_entry;
use crate::types::{Entry, EntryData, LeaderId, LogId, Payload, Reference};

fn reference(number: u64) -> Reference {
    Reference::of(&number.to_le_bytes())
}

/// Returns an entry that refers to the payload of its index if `names` is set, or else has inline commands.
fn entry(index: u64, names: bool) -> Vec<u8> {
    let data = if names {
        reference(index).entry(b"stamp")
    } else {
        Bytes::from_static(b"\x02commands of its own, longer than any reference is")
    };
    let leader_id = LeaderId {
        term: 1,
        node_id: 1.into(),
    };
    let payload = Payload::Normal(EntryData(data));
    let log_id = LogId { leader_id, index };
    encode_entry(&Entry { log_id, payload }).to_vec()
}

fn append(rig: &mut Rig, group: u64, indexes: std::ops::Range<u64>, names: bool) {
    for index in indexes {
        rig.append(group, index, &[&entry(index, names)]);
    }
    rig.flush();
}

fn referenced(rig: &Rig, group: u64) -> Vec<u64> {
    let found = rig.log.payloads_of(GroupId(group));
    (0..200)
        .filter(|number| found.contains(&reference(*number)))
        .collect()
}

#[test]
fn payload_references_survive_a_crash() {
    let mut rig = Rig::new(tiny());
    append(&mut rig, 1, 0..4, true);
    append(&mut rig, 1, 4..8, false);
    append(&mut rig, 2, 0..2, true);
    append(&mut rig, 1, 8..10, true);
    assert_eq!(referenced(&rig, 1), [0, 1, 2, 3, 8, 9]);
    rig.truncate(1, 9);
    append(&mut rig, 1, 9..10, false);
    rig.purge(1, 1);
    rig.flush();
    for seed in 0..4 {
        assert_eq!(referenced(&rig, 1), [2, 3, 8]);
        assert_eq!(referenced(&rig, 2), [0, 1]);
        rig = rig.crash(seed).unwrap();
    }
    let all = rig.log.payloads();
    assert_eq!(all.len(), 5, "0 to 3 of both groups, and 8");
}

#[test]
fn references_follow_compaction_and_group_removal() {
    let mut rig = Rig::new(tiny());
    append(&mut rig, 3, 0..2, true);
    // Another group fills segments until compaction moves the first group's entries.
    for round in 0..200 {
        append(&mut rig, 4, round * 8..round * 8 + 8, false);
        rig.purge(4, round * 8 + 6);
        rig.flush();
    }
    assert!(rig.log.statistics().entries_moved > 0);
    rig = rig.crash(9).unwrap();
    assert_eq!(referenced(&rig, 3), [0, 1]);
    rig.log
        .remove_group(GroupId(3), Outcome::default().done())
        .unwrap();
    rig.flush();
    rig = rig.crash(10).unwrap();
    assert_eq!(referenced(&rig, 3), [0; 0]);
    assert!(rig.log.payloads().is_empty());
}
