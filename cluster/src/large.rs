//! Stores large records, such as instances with large state, in several values.
//!
//! From semantics version 4, a large instance is [`segmented`]. Earlier versions write a record whole, in pieces of a
//! fixed size if it exceeds the store's value size.

mod digest;
mod segmented;

use bytes::{BufMut, Bytes, BytesMut};

use crate::keys::{self, QueryError};
use crate::store::{StateRead, StateStore};
use segmented::Head;
pub(crate) use segmented::{Segments, is_segmented};

/// The first byte of a value that holds only a piece count. Records start with a version byte instead.
const IN_PIECES: u8 = 0xff;

/// The size of one piece: half of the store's value limit.
pub(crate) const PIECE_BYTES: usize = crate::store::VALUE_BYTES_MAX / 2;

/// The values other than its own in which a record is stored.
pub(crate) enum Layout {
    /// This many pieces; 0 for a single value.
    Pieces(u32),
    Segments(Segments),
}

impl Layout {
    /// Deletes these values, but not the one under `key`.
    pub(crate) fn delete(&self, store: &mut dyn StateStore, key: &[u8]) {
        match self {
            Layout::Pieces(pieces) => {
                (0..*pieces).for_each(|piece| store.delete(&keys::piece(key, piece)));
            }
            Layout::Segments(segments) => segments.delete(store),
        }
    }
}

/// Writes a record that previously had `pieces_before` pieces (0 for a single value), and returns the new piece count.
pub(crate) fn put(
    store: &mut dyn StateStore,
    key: &[u8],
    record: Bytes,
    pieces_before: u32,
    piece_bytes: usize,
) -> u32 {
    let pieces = if record.len() <= piece_bytes {
        0
    } else {
        record.len().div_ceil(piece_bytes) as u32
    };
    for piece in pieces..pieces_before {
        store.delete(&keys::piece(key, piece));
    }
    if pieces == 0 {
        store.put(key, record);
        return 0;
    }
    let mut head = BytesMut::with_capacity(5);
    head.put_u8(IN_PIECES);
    head.put_u32(pieces);
    store.put(key, head.freeze());
    for piece in 0..pieces {
        let from = piece as usize * piece_bytes;
        let until = record.len().min(from + piece_bytes);
        store.put(&keys::piece(key, piece), record.slice(from..until));
    }
    pieces
}

/// Reads a record and its layout.
pub(crate) fn get_with_layout(
    store: &dyn StateRead,
    key: &[u8],
) -> Result<Option<(Bytes, Layout)>, QueryError> {
    let Some(value) = store.get(key)? else {
        return Ok(None);
    };
    let Some(head) = Head::of(key, &value)? else {
        let (record, pieces) = join_pieces(store, key, value)?;
        return Ok(Some((record, Layout::Pieces(pieces))));
    };
    let rows = head.rows(store)?.ok_or_else(|| without_segments(key))?;
    let record = join_rows(&rows);
    Ok(Some((record, Layout::Segments(head.into_segments(rows)))))
}

/// Reads a record.
pub(crate) fn get(store: &dyn StateRead, key: &[u8]) -> Result<Option<Bytes>, QueryError> {
    match store.get(key)? {
        Some(value) => assemble_latest(store, key, value),
        None => Ok(None),
    }
}

/// Like [`get`], but an instance may lack its snapshot and `config`, in which case no segment is read.
pub(crate) fn get_summary(store: &dyn StateRead, key: &[u8]) -> Result<Option<Bytes>, QueryError> {
    match store.get(key)? {
        Some(value) => summary(store, key, value),
        None => Ok(None),
    }
}

/// Like [`get_summary`], given the value stored under the key.
pub(crate) fn summary(
    store: &dyn StateRead,
    key: &[u8],
    value: Bytes,
) -> Result<Option<Bytes>, QueryError> {
    match Head::of(key, &value)?.and_then(|head| head.summary) {
        Some(summary) => Ok(Some(summary)),
        None => assemble_latest(store, key, value),
    }
}

/// Reassembles a record from the value stored under its key, in a store that does not change meanwhile.
pub(crate) fn assemble(
    store: &dyn StateRead,
    key: &[u8],
    value: Bytes,
) -> Result<Bytes, QueryError> {
    assemble_latest(store, key, value)?.ok_or_else(|| without_segments(key))
}

/// Like [`assemble`], for a reader outside the shard. It may return a later version of the record, or `None` if the
/// record has been deleted since.
pub(crate) fn assemble_latest(
    store: &dyn StateRead,
    key: &[u8],
    mut value: Bytes,
) -> Result<Option<Bytes>, QueryError> {
    while let Some(head) = Head::of(key, &value)? {
        if let Some(rows) = head.rows(store)? {
            return Ok(Some(join_rows(&rows)));
        }
        value = match store.get(key)? {
            Some(later) if later == value => return Err(without_segments(key)),
            Some(later) => later,
            None => return Ok(None),
        };
    }
    Ok(Some(join_pieces(store, key, value)?.0))
}

fn without_segments(key: &[u8]) -> QueryError {
    QueryError::Corrupt {
        key: key.to_vec(),
        reason: "its segments are missing".to_owned(),
    }
}

fn join_rows(rows: &[(u32, Bytes)]) -> Bytes {
    let rows: Vec<&[u8]> = rows.iter().map(|(_, bytes)| &bytes[..]).collect();
    rows.concat().into()
}

fn join_pieces(
    store: &dyn StateRead,
    key: &[u8],
    value: Bytes,
) -> Result<(Bytes, u32), QueryError> {
    let pieces = match value.split_first() {
        Some((&IN_PIECES, count)) => count
            .iter()
            .fold(0, |sum, byte| sum << 8 | u32::from(*byte)),
        _ => return Ok((value, 0)),
    };
    let mut record = BytesMut::new();
    for piece in 0..pieces {
        let part = store.get(&keys::piece(key, piece))?;
        let part = part.ok_or_else(|| QueryError::Corrupt {
            key: key.to_vec(),
            reason: format!("piece {piece} of {pieces} is missing"),
        })?;
        record.extend_from_slice(&part);
    }
    Ok((record.freeze(), pieces))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::memory::{FlushMode, MemoryStores};
    use crate::store::{GroupId, StoreProvider};

    #[test]
    fn records_of_any_size_are_read_back_and_leave_nothing() {
        let stores = MemoryStores::new(FlushMode::EveryUnits(1));
        let mut store = stores.open(GroupId(1)).unwrap();
        let mut pieces = 0;
        for length in [0, 1, 10, 11, 35, 20, 10, 95, 3] {
            let record: Bytes = (0..length).map(|at| at as u8).collect::<Vec<u8>>().into();
            pieces = put(&mut *store, b"key", record.clone(), pieces, 10);
            let read = get(&*store, b"key").unwrap();
            assert_eq!(read, Some(record), "{length}");
            let rows = store.scan(&[], None, 100).unwrap().len();
            assert_eq!(rows, 1 + pieces as usize);
        }
        Layout::Pieces(pieces).delete(&mut *store, b"key");
        store.delete(b"key");
        assert!(store.scan(&[], None, 100).unwrap().is_empty());
    }
}
