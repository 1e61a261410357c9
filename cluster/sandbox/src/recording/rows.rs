//! [`RecordedRows`]: the parts of tables that the steps of a recording have read.
//!
//! A playback keeps its writes in the heap, so it reads only the version with which an actor's recording begins. Any other
//! read fails, because an empty result would be a wrong one.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cluster::tables::ForeignRows;
use parking_lot::Mutex;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use vm::migration::{Blocker, Checked, Checker, NoHistory, PastStep, Plan};
use vm::tables::{Commit, Conversion, Entry, Row, Rows, Span, Table, TableId, Version};
use vm::{Program, TurnContext, Worker};

const NOT_RECORDED: &str = "a recording contains only those that its steps have read";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Excerpt {
    /// The first key of each known range, and the first key above it. They neither touch nor overlap.
    ranges: BTreeMap<Vec<u8>, Vec<u8>>,
    rows: BTreeMap<Bytes, Row>,
}

impl Excerpt {
    fn add_range(&mut self, mut from: Vec<u8>, mut until: Vec<u8>) {
        while let Some((start, end)) = self.ranges.range(..=until.clone()).next_back()
            && *end >= from
        {
            let start = start.clone();
            until = until.max(end.clone());
            self.ranges.remove(&start);
            from = from.min(start);
        }
        self.ranges.insert(from, until);
    }

    fn knows(&self, span: &Span) -> bool {
        let range = self.ranges.range(..=span.from.clone()).next_back();
        span.is_empty() || range.is_some_and(|(_, until)| *until >= span.until)
    }
}

/// Returns the part of a span that a page of it accounts for.
fn covered_by(page: &[Entry], span: &Span, limit: usize) -> Span {
    let mut covered = span.clone();
    match page.last() {
        Some(last) if page.len() >= limit && span.is_reversed => covered.from = last.key.to_vec(),
        Some(last) if page.len() >= limit => covered.until = Span::of_key(&last.key).until,
        _ => {}
    }
    covered
}

/// The recorded parts of tables. A file has them in base64.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RecordedRows(BTreeMap<(TableId, u64), Excerpt>);

impl RecordedRows {
    /// Returns whether no step has read a stored row.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns their encoding, in which a search can find their strings.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        postcard::to_allocvec(&self.0).unwrap_or_default()
    }
}

impl Serialize for RecordedRows {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        STANDARD.encode(self.encode()).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for RecordedRows {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<RecordedRows, D::Error> {
        use serde::de::Error;
        let bytes = STANDARD.decode(String::deserialize(deserializer)?);
        let excerpts = postcard::from_bytes(&bytes.map_err(Error::custom)?);
        excerpts.map(RecordedRows).map_err(Error::custom)
    }
}

fn get_by_scan(rows: &dyn Rows, version: Version, key: &[u8]) -> Result<Option<Row>, String> {
    let mut page = rows.scan(version, &Span::of_key(key), 1)?;
    Ok(page.pop().map(|it| it.row))
}

impl Rows for RecordedRows {
    fn get(&self, version: Version, key: &[u8]) -> Result<Option<Row>, String> {
        get_by_scan(self, version, key)
    }

    fn scan(&self, version: Version, span: &Span, limit: usize) -> Result<Vec<Entry>, String> {
        let excerpt = self.0.get(&(version.table, version.number));
        let excerpt = excerpt.ok_or(NOT_RECORDED)?;
        let entries = span.within(&excerpt.rows).take(limit);
        let page = Vec::from_iter(entries.map(|(key, row)| Entry {
            key: key.clone(),
            row: row.clone(),
        }));
        if !excerpt.knows(&covered_by(&page, span, limit)) {
            return Err(NOT_RECORDED.to_owned());
        }
        Ok(page)
    }

    fn accepts(&self, _: &Commit) -> Result<bool, String> {
        Ok(false)
    }

    fn convert(&self, _: &Conversion<'_>) -> Result<Table, String> {
        Err(
            "the recording has only some of its rows, so record the actor from its start"
                .to_owned(),
        )
    }
}

/// Migrates a run as a deploy does, with its tables.
pub(super) fn migrate(
    [old, new]: [&Program; 2],
    plan: &Plan,
    worker: &Worker,
    history: &mut dyn FnMut() -> Result<Vec<PastStep>, NoHistory>,
    context: &TurnContext<'_>,
) -> Checked {
    let unpacked = match worker.with_maps_of(new, old, context) {
        Ok(unpacked) => unpacked,
        Err(reason) => {
            return Checked {
                outcome: Err(Blocker::Table(reason)),
                differences: Vec::new(),
                instructions: 0,
            };
        }
    };
    let unpacked = unpacked.as_ref().unwrap_or(worker);
    let mut checked = Checker::new((old, new), plan).check(unpacked, None, history, context);
    if let Ok((moved, _)) = &mut checked.outcome
        && let Err(reason) = moved.worker.redeclare_tables(new, worker, old, context)
    {
        checked.outcome = Err(Blocker::Table(reason));
    }
    checked
}

/// A port that reads the rows of a cluster, and keeps them.
pub(super) struct Recorder {
    source: ForeignRows,
    read: Mutex<RecordedRows>,
}

impl Recorder {
    pub(super) fn new(source: ForeignRows) -> Recorder {
        Recorder {
            source,
            read: Mutex::default(),
        }
    }

    pub(super) fn take(&self) -> RecordedRows {
        std::mem::take(&mut self.read.lock())
    }
}

impl Rows for Recorder {
    fn get(&self, version: Version, key: &[u8]) -> Result<Option<Row>, String> {
        get_by_scan(self, version, key)
    }

    fn scan(&self, version: Version, span: &Span, limit: usize) -> Result<Vec<Entry>, String> {
        let page = self.source.scan(version, span, limit)?;
        let mut read = self.read.lock();
        let excerpt = read.0.entry((version.table, version.number)).or_default();
        let covered = covered_by(&page, span, limit);
        if !covered.is_empty() {
            excerpt.add_range(covered.from, covered.until);
        }
        let entries = page.iter().map(|it| (it.key.clone(), it.row.clone()));
        excerpt.rows.extend(entries);
        Ok(page)
    }

    fn accepts(&self, _: &Commit) -> Result<bool, String> {
        Ok(false)
    }
}
