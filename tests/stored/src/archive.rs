//! Reads archives. An archive is one xz stream of records, because programs share most of their bytes.
//!
//! A record has the key of its sources, the length of its program in four little-endian bytes, and the program.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};

/// The length of a key, which consists of hexadecimal digits.
pub(crate) const KEY_BYTES: usize = 24;

type Programs = BTreeMap<&'static [u8], &'static [u8]>;

/// The archives that this process has read, by name.
static ARCHIVES: Mutex<BTreeMap<String, Programs>> = Mutex::new(BTreeMap::new());

pub(crate) fn find(archive: &str, key: &str) -> Option<&'static [u8]> {
    let mut archives = ARCHIVES.lock().unwrap_or_else(PoisonError::into_inner);
    let programs = archives
        .entry(archive.to_owned())
        .or_insert_with(|| read(archive));
    programs.get(key.as_bytes()).copied()
}

pub(crate) fn record(key: &str, program: &[u8]) -> Vec<u8> {
    let length = (program.len() as u32).to_le_bytes();
    [key.as_bytes(), &length, program].concat()
}

fn read(archive: &str) -> Programs {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("{archive}.xz"));
    let mut programs = Programs::new();
    if !path.exists() {
        return programs;
    }
    // Unlike a library, the tool is optimized in a debug build.
    let output = Command::new("xz")
        .args(["--decompress", "--stdout"])
        .arg(&path)
        .output()
        .expect("these tests need `xz`");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    let mut rest: &'static [u8] = output.stdout.leak();
    while !rest.is_empty() {
        let (key, after_key) = rest.split_at(KEY_BYTES);
        let (length, after_length) = after_key.split_first_chunk().expect("records are whole");
        let (program, next) = after_length.split_at(u32::from_le_bytes(*length) as usize);
        programs.insert(key, program);
        rest = next;
    }
    programs
}
