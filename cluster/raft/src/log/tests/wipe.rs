//! Tests that a wipe leaves no dropped entry in any file, and loses no live one.

use super::*;
use crate::ports::disk::Disk;

const SECRET: [u8; 500] = [0xab; 500];

fn has_secret(disk: &MemoryDisk) -> bool {
    let names = disk.list().unwrap();
    names.iter().any(|name| {
        let bytes = crate::records::file::read(disk, name).unwrap();
        bytes.windows(16).any(|part| part == &SECRET[..16])
    })
}

/// Returns a log with `count` purged secrets, among which are the live entries of another group.
fn rig_with_secrets(count: u64) -> Rig {
    let mut rig = Rig::new(tiny());
    rig.vote(2, b"a vote");
    for index in 0..count {
        rig.append(1, index, &[&SECRET]);
        rig.append(2, index, &[b"live"]);
        rig.purge(1, index);
        rig.flush();
    }
    rig
}

#[test]
fn a_wipe_replaces_active_prepared_and_spare_files() {
    // The counts end at every position in a segment, before and after files are first reused.
    for count in 1..100 {
        let mut rig = rig_with_secrets(count);
        let live = rig.entries(2);
        assert!(has_secret(&rig.disk));
        rig.log.start_wipe().unwrap();
        rig.flush();
        assert!(!rig.log.is_wiping() && !has_secret(&rig.disk), "{count}");
        let rig = rig.crash(count).unwrap();
        assert_eq!(rig.entries(2), live);
        assert_eq!(rig.log.group_state(GroupId(2)).vote.unwrap(), "a vote");
    }
}

#[test]
fn a_crash_during_a_wipe_loses_nothing() {
    for steps in 0..10 {
        let mut rig = rig_with_secrets(90);
        rig.log.start_wipe().unwrap();
        for index in 90..90 + steps {
            let outcome = rig.append(2, index, &[b"later"]);
            rig.writer.step();
            assert!(outcome.is_flushed());
        }
        let live = rig.entries(2);
        let mut rig = rig.crash(steps).unwrap();
        rig.log.start_wipe().unwrap();
        rig.flush();
        assert!(!rig.log.is_wiping() && !has_secret(&rig.disk), "{steps}");
        assert_eq!(rig.entries(2), live);
    }
}

#[test]
fn an_empty_log_can_be_wiped() {
    let mut rig = Rig::new(tiny());
    rig.log.start_wipe().unwrap();
    rig.flush();
    assert!(!rig.log.is_wiping());
}
