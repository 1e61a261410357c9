//! The stored form of a span backlog. Snapshots contain it, and backups do not.

use std::collections::VecDeque;

use cluster::keys::ADAPTER_PREFIX;
use cluster::store::{StateRead, StateStore, StoreError, VALUE_BYTES_MAX, prefix_end};
use transport::codec;

use super::LedBatch;

const PREFIX: [u8; 2] = [ADAPTER_PREFIX, b't'];

/// Identifies a part of the encoded spans of a log entry.
#[derive(Clone, Copy, Debug)]
struct Piece {
    unit: u64,
    number: u32,
}

impl Piece {
    fn key(self) -> Vec<u8> {
        [
            &PREFIX[..],
            &self.unit.to_be_bytes(),
            &self.number.to_be_bytes(),
        ]
        .concat()
    }

    fn parse(key: &[u8]) -> Option<Piece> {
        let (unit, number) = key.strip_prefix(&PREFIX)?.split_first_chunk()?;
        Some(Piece {
            unit: u64::from_be_bytes(*unit),
            number: u32::from_be_bytes(number.try_into().ok()?),
        })
    }
}

/// The pieces that are in the store, oldest first.
#[derive(Debug, Default)]
pub(super) struct Records(VecDeque<Piece>);

impl Records {
    /// Passes the stored spans of each entry to `receive`, oldest first.
    pub(super) fn load(
        store: &dyn StateRead,
        mut receive: impl FnMut(u64, Vec<LedBatch>),
    ) -> Result<Records, StoreError> {
        let pairs = store.scan(&PREFIX, prefix_end(&PREFIX).as_deref(), usize::MAX)?;
        let pieces: Vec<_> = pairs
            .iter()
            .filter_map(|(key, bytes)| Some((Piece::parse(key)?, &bytes[..])))
            .collect();
        for entry in pieces.chunk_by(|(left, _), (right, _)| left.unit == right.unit) {
            let unit = entry[0].0.unit;
            let parts: Vec<&[u8]> = entry.iter().map(|(_, bytes)| *bytes).collect();
            // Telemetry must not stop a replica.
            let batches = codec::decode(&parts.concat(), usize::MAX).unwrap_or_else(|error| {
                tracing::error!(unit, %error, "cannot read stored spans; they are not exported");
                Vec::new()
            });
            receive(unit, batches);
        }
        Ok(Records(pieces.iter().map(|(piece, _)| *piece).collect()))
    }

    pub(super) fn first_unit(&self) -> Option<u64> {
        self.0.front().map(|piece| piece.unit)
    }

    /// Stores the spans of the entry that is being applied.
    pub(super) fn insert(&mut self, store: &mut dyn StateStore, unit: u64, batches: &[LedBatch]) {
        let bytes = match codec::encode(batches, usize::MAX) {
            Ok(bytes) => bytes,
            Err(error) => {
                tracing::error!(unit, %error, "cannot store spans; a restart may lose them");
                return;
            }
        };
        for (number, part) in (0..).zip(bytes.chunks(VALUE_BYTES_MAX)) {
            let piece = Piece { unit, number };
            store.put_new(&piece.key(), bytes.slice_ref(part));
            self.0.push_back(piece);
        }
    }

    pub(super) fn remove_through(&mut self, store: &mut dyn StateStore, unit: u64) {
        while let Some(piece) = self.0.pop_front_if(|piece| piece.unit <= unit) {
            store.delete(&piece.key());
        }
    }
}
