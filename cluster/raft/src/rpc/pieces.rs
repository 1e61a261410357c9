//! Splits and reassembles requests and responses that exceed one bus message.
//!
//! A request is handled only once it is complete. Unfinished transfers are limited in total size and expire.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::limits::{PIECE_BYTES, PIECES_BYTES_MAX, PIECES_IDLE_MS, SLOWEST_BYTES_PER_MS};

/// The source of transfer ids.
static TRANSFERS: AtomicU64 = AtomicU64::new(1);

/// A piece of a large request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Piece {
    /// The sending node.
    pub from: u64,
    /// The sender's id for the transfer.
    pub transfer: u64,
    /// The size of the whole request.
    pub length: u64,
    /// The offset of the piece.
    pub offset: u64,
    /// Its bytes.
    pub bytes: Bytes,
}

/// The result of accepting a piece.
#[derive(Debug, PartialEq, Eq)]
pub enum Reassembly {
    /// More pieces are expected.
    Part,
    /// The request is complete.
    Whole(Bytes),
    /// Earlier pieces are missing or the buffer is full, so the transfer must restart.
    Lost,
}

struct Transfer {
    bytes: BytesMut,
    length: usize,
    touched: Instant,
}

/// The buffered transfers of a node: incoming requests, and responses waiting to be fetched.
#[derive(Default)]
pub struct Pieces {
    transfers: Mutex<BTreeMap<(u64, u64), Transfer>>,
}

/// Returns the extra time allowed for transferring `bytes`.
#[must_use]
pub fn extra_time(bytes: usize) -> Duration {
    if bytes <= PIECE_BYTES {
        Duration::ZERO
    } else {
        Duration::from_millis(bytes as u64 / SLOWEST_BYTES_PER_MS)
    }
}

/// Splits a request into the pieces of a new transfer.
pub fn split(from: u64, request: &Bytes) -> impl Iterator<Item = Piece> + '_ {
    let transfer = TRANSFERS.fetch_add(1, Ordering::Relaxed);
    (0..request.len())
        .step_by(PIECE_BYTES)
        .map(move |offset| Piece {
            from,
            transfer,
            length: request.len() as u64,
            offset: offset as u64,
            bytes: request.slice(offset..request.len().min(offset + PIECE_BYTES)),
        })
}

impl Pieces {
    /// Accepts a piece of a request. Offset 0 starts a transfer.
    pub fn accept(&self, piece: &Piece) -> Reassembly {
        let mut transfers = self.transfers.lock();
        let key = (piece.from, piece.transfer);
        let length = usize::try_from(piece.length).unwrap_or(usize::MAX);
        if piece.offset == 0 && !reserve(&mut transfers, key, length) {
            return Reassembly::Lost;
        }
        let Some(mut one) = transfers.remove(&key) else {
            return Reassembly::Lost;
        };
        let end = one.bytes.len() + piece.bytes.len();
        if one.bytes.len() as u64 != piece.offset || one.length != length || end > length {
            return Reassembly::Lost;
        }
        one.bytes.extend_from_slice(&piece.bytes);
        if end == length {
            return Reassembly::Whole(one.bytes.freeze());
        }
        one.touched = Instant::now();
        transfers.insert(key, one);
        Reassembly::Part
    }

    /// Buffers a response and returns its transfer id, or `None` if the buffer is full.
    pub fn offer(&self, local: u64, response: &Bytes) -> Option<u64> {
        let mut transfers = self.transfers.lock();
        let transfer = TRANSFERS.fetch_add(1, Ordering::Relaxed);
        let key = (local, transfer);
        if !reserve(&mut transfers, key, response.len()) {
            return None;
        }
        if let Some(one) = transfers.get_mut(&key) {
            one.bytes = BytesMut::from(response.as_ref());
        }
        Some(transfer)
    }

    /// Returns a piece of a buffered response. The last piece ends the transfer.
    pub fn fetch(&self, local: u64, transfer: u64, offset: u64) -> Option<Bytes> {
        let mut transfers = self.transfers.lock();
        let key = (local, transfer);
        let one = transfers.get_mut(&key)?;
        let offset = usize::try_from(offset).ok()?;
        let end = one.length.min(offset.checked_add(PIECE_BYTES)?);
        let piece = Bytes::copy_from_slice(one.bytes.get(offset..end)?);
        one.touched = Instant::now();
        if end == one.length {
            transfers.remove(&key);
        }
        Some(piece)
    }
}

/// Reserves a buffer of `length` bytes after dropping idle transfers. Returns false if it does not fit.
fn reserve(transfers: &mut BTreeMap<(u64, u64), Transfer>, key: (u64, u64), length: usize) -> bool {
    let idle = Duration::from_millis(PIECES_IDLE_MS);
    transfers.retain(|known, one| *known != key && one.touched.elapsed() < idle);
    let taken: usize = transfers.values().map(|one| one.length).sum();
    if length.saturating_add(taken) > PIECES_BYTES_MAX {
        return false;
    }
    let one = Transfer {
        bytes: BytesMut::with_capacity(length.min(PIECE_BYTES)),
        length,
        touched: Instant::now(),
    };
    transfers.insert(key, one);
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(length: usize) -> Bytes {
        (0..length)
            .map(|at| (at % 251) as u8)
            .collect::<Vec<_>>()
            .into()
    }

    #[tokio::test]
    async fn a_request_is_put_together_again() {
        for length in [1, PIECE_BYTES, PIECE_BYTES + 1, 5 * PIECE_BYTES, 9 << 20] {
            let (pieces, whole) = (Pieces::default(), request(length));
            let mut taken = Reassembly::Lost;
            for piece in split(7, &whole) {
                assert!(piece.bytes.len() <= PIECE_BYTES);
                taken = pieces.accept(&piece);
            }
            assert_eq!(taken, Reassembly::Whole(whole));
        }
    }

    #[tokio::test]
    async fn a_lost_or_foreign_piece_ends_the_transfer() {
        let (pieces, whole) = (Pieces::default(), request(4 * PIECE_BYTES));
        let mut cut = split(7, &whole);
        let (first, second, third) = (cut.next(), cut.next(), cut.next());
        assert_eq!(pieces.accept(&first.unwrap()), Reassembly::Part);
        assert_eq!(pieces.accept(&third.unwrap()), Reassembly::Lost);
        assert_eq!(pieces.accept(&second.unwrap()), Reassembly::Lost);
        let beyond = Piece {
            from: 1,
            transfer: 1,
            length: 3,
            offset: 0,
            bytes: request(4),
        };
        assert_eq!(pieces.accept(&beyond), Reassembly::Lost);
    }

    #[tokio::test(start_paused = true)]
    async fn buffers_are_bounded_and_idle_transfers_expire() {
        let (pieces, whole) = (Pieces::default(), request(20 << 20));
        let reserve = || pieces.accept(&split(7, &whole).next().unwrap());
        let fit = PIECES_BYTES_MAX / whole.len();
        for _ in 0..fit {
            assert_eq!(reserve(), Reassembly::Part);
        }
        assert_eq!(reserve(), Reassembly::Lost);
        tokio::time::advance(Duration::from_millis(PIECES_IDLE_MS)).await;
        assert_eq!(reserve(), Reassembly::Part);
    }

    #[tokio::test]
    async fn a_response_is_fetched_once() {
        let (pieces, whole) = (Pieces::default(), request(3 * PIECE_BYTES - 5));
        let transfer = pieces.offer(7, &whole).unwrap();
        let mut fetched = BytesMut::new();
        while fetched.len() < whole.len() {
            let piece = pieces.fetch(7, transfer, fetched.len() as u64).unwrap();
            fetched.extend_from_slice(&piece);
        }
        assert_eq!(fetched.freeze(), whole);
        assert_eq!(pieces.fetch(7, transfer, 0), None);
    }
}
