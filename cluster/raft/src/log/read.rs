//! Reads entries from the cache or, blocking, from their segments.
//!
//! A read returns consecutive entries and verifies the checksum of those from disk. No lock is held during I/O, and a
//! segment that is reused meanwhile is detected.

use std::sync::Arc;

use bytes::Bytes;

use super::format::{Kind, parse, segment_name};
use super::handle::Log;
use super::index::Location;
use super::{GroupId, LogError};
use crate::ports::disk::DiskFile;

/// The maximum size of one disk read.
const SPAN_BYTES_MAX: u32 = 1 << 20;
/// The largest gap of unrelated records that one disk read spans.
const GAP_BYTES_MAX: u32 = 16 << 10;

/// An entry's position on disk, with the file needed to read it.
#[derive(Clone)]
pub(super) struct DiskEntry {
    pub(super) group: GroupId,
    pub(super) index: u64,
    pub(super) location: Location,
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) seed: u32,
}

enum Source {
    Memory(u64, Bytes),
    Disk(DiskEntry),
}

type Entries = Vec<(u64, Bytes)>;

impl Log {
    /// Returns a group's existing entries in `from..to`, up to `bytes_max` bytes but at least one entry.
    ///
    /// # Errors
    /// `Corrupt` if an entry fails its check, `Io` if the disk fails.
    pub fn read(
        &self,
        group: GroupId,
        from: u64,
        to: u64,
        bytes_max: u64,
    ) -> Result<Entries, LogError> {
        loop {
            let plan = self.plan_read(group, from, to, bytes_max);
            match fetch(&plan)? {
                Ok(entries) => return self.decrypt(entries),
                Err(stored) if self.is_still_at(&stored) => {
                    return Err(LogError::corrupt(
                        &segment_name(stored.location.segment),
                        stored.location.offset as usize,
                        format!("cannot read back entry {} of group {group}", stored.index),
                    ));
                }
                // The entry was purged or moved during the read. Retry.
                Err(_) => {}
            }
        }
    }

    fn decrypt(&self, entries: Entries) -> Result<Entries, LogError> {
        let failed = |cause| LogError::io("decrypting", "an entry", &cause);
        let decrypt =
            |(index, stored)| Ok((index, self.cipher().decrypt_shared(stored).map_err(failed)?));
        entries.into_iter().map(decrypt).collect()
    }

    fn plan_read(&self, group: GroupId, from: u64, to: u64, bytes_max: u64) -> Vec<Source> {
        let state = self.shared.lock();
        let Some(entry) = state.groups.get(&group) else {
            return Vec::new();
        };
        let mut plan = Vec::new();
        let mut bytes = 0;
        for index in from.max(entry.index.first())..to.min(entry.index.next()) {
            let Some(location) = entry.index.get(index) else {
                break;
            };
            bytes += u64::from(location.length);
            if bytes > bytes_max && !plan.is_empty() {
                break;
            }
            if let Some(cached) = state.cache.get(group, index) {
                plan.push(Source::Memory(index, cached));
            } else if let Some(segment) = state.segments.get(&location.segment) {
                plan.push(Source::Disk(DiskEntry {
                    group,
                    index,
                    location,
                    file: Arc::clone(&segment.file),
                    seed: segment.seed,
                }));
            } else {
                debug_assert!(false, "a live entry must be in memory or in a segment");
                break;
            }
        }
        plan
    }

    fn is_still_at(&self, stored: &DiskEntry) -> bool {
        let state = self.shared.lock();
        let entry = state.groups.get(&stored.group);
        entry.and_then(|entry| entry.index.get(stored.index)) == Some(stored.location)
    }
}

/// Reads one entry from disk. Returns `None` if the position no longer contains it.
pub(super) fn read_location(stored: &DiskEntry) -> Result<Option<Bytes>, LogError> {
    let span = read_span(stored, stored.location.length)?;
    Ok(entry_in(&span, stored.location.offset, stored))
}

/// Reads the planned entries. The inner error is the first entry that is no longer intact at its disk position.
fn fetch(plan: &[Source]) -> Result<Result<Entries, DiskEntry>, LogError> {
    let mut entries = Vec::with_capacity(plan.len());
    let mut span = Bytes::new();
    let mut span_at: Option<(u32, u32)> = None;
    for (number, source) in plan.iter().enumerate() {
        let stored = match source {
            Source::Memory(index, bytes) => {
                entries.push((*index, bytes.clone()));
                continue;
            }
            Source::Disk(stored) => stored,
        };
        let location = stored.location;
        let in_span = span_at.filter(|(segment, start)| {
            *segment == location.segment
                && *start <= location.offset
                && location.offset - start + location.length <= span.len() as u32
        });
        let start = match in_span {
            Some((_, start)) => start,
            None => {
                span = read_span(stored, span_bytes(&plan[number..]))?;
                span_at = Some((location.segment, location.offset));
                location.offset
            }
        };
        match entry_in(&span, start, stored) {
            Some(bytes) => entries.push((stored.index, bytes)),
            None => return Ok(Err(stored.clone())),
        }
    }
    Ok(Ok(entries))
}

/// Returns the size of a read that covers the first entry of `plan` and the nearby ones after it.
fn span_bytes(plan: &[Source]) -> u32 {
    let mut locations = plan.iter().map_while(|source| match source {
        Source::Disk(stored) => Some(stored.location),
        Source::Memory(..) => None,
    });
    let Some(first) = locations.next() else {
        return 0;
    };
    let mut end = first.offset + first.length;
    for next in locations {
        let follows = next.segment == first.segment
            && next.offset >= end
            && next.offset - end <= GAP_BYTES_MAX
            && next.offset + next.length - first.offset <= SPAN_BYTES_MAX;
        if !follows {
            break;
        }
        end = next.offset + next.length;
    }
    end - first.offset
}

fn read_span(stored: &DiskEntry, bytes: u32) -> Result<Bytes, LogError> {
    let mut buffer = vec![0; bytes as usize];
    stored
        .file
        .read_at(u64::from(stored.location.offset), &mut buffer)
        .map_err(|cause| LogError::io("reading", &segment_name(stored.location.segment), &cause))?;
    Ok(Bytes::from(buffer))
}

/// Extracts an entry from `span`, which starts at offset `start` of its segment.
fn entry_in(span: &Bytes, start: u32, stored: &DiskEntry) -> Option<Bytes> {
    let at = (stored.location.offset - start) as usize;
    let record = parse(span, at, stored.seed)?;
    let is_entry = matches!(record.kind, Kind::Entry | Kind::Moved);
    let is_this = record.group == stored.group && record.index == stored.index;
    (is_entry && is_this).then(|| span.slice(record.payload_start..record.end))
}
