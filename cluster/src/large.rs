//! Splits records that exceed the store's value size, such as instances with large state, into pieces.

use bytes::{BufMut, Bytes, BytesMut};

use crate::keys::{self, QueryError};
use crate::store::{StateRead, StateStore};

/// The first byte of a value that holds only a piece count. Records start with a version byte instead.
const IN_PIECES: u8 = 0xff;

/// The size of one piece: half of the store's value limit.
pub(crate) const PIECE_BYTES: usize = crate::store::VALUE_BYTES_MAX / 2;

/// Writes a record that previously had `pieces_before` pieces (0 for a single value), and returns the new piece count.
pub(crate) fn put(
    store: &mut dyn StateStore,
    key: &[u8],
    record: Bytes,
    pieces_before: u32,
    piece_bytes: usize,
) -> u32 {
    let pieces = match record.len() <= piece_bytes {
        true => 0,
        false => record.len().div_ceil(piece_bytes) as u32,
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

/// Reads a record and its piece count.
pub(crate) fn get(store: &dyn StateRead, key: &[u8]) -> Result<Option<(Bytes, u32)>, QueryError> {
    match store.get(key)? {
        Some(value) => assemble(store, key, value).map(Some),
        None => Ok(None),
    }
}

/// Reassembles a record from the value stored under its key.
pub(crate) fn assemble(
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

/// Deletes a record and its pieces.
pub(crate) fn delete(store: &mut dyn StateStore, key: &[u8], pieces: u32) {
    store.delete(key);
    for piece in 0..pieces {
        store.delete(&keys::piece(key, piece));
    }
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
            assert_eq!(read, Some((record, pieces)), "{length}");
            let rows = store.scan(&[], None, 100).unwrap().len();
            assert_eq!(rows, 1 + pieces as usize);
        }
        delete(&mut *store, b"key", pieces);
        assert!(store.scan(&[], None, 100).unwrap().is_empty());
    }
}
