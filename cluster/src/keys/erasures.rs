//! The keys of the records that erasures write and need. They name an erased instance only by its hash.

use super::{Key, META};
use crate::record::{AddressHash, ErasureRecord};

/// The mark of the latest erasure, in each shard and in the system group.
pub(crate) const MARK: [u8; 2] = [META, b'e'];
/// The prefix of the list of erasures.
pub(crate) const LIST: [u8; 2] = [META, b'E'];
const FUNCTIONS: [u8; 2] = [META, b'd'];
const SOURCES: [u8; 2] = [META, b'D'];
const DELIVERIES: [u8; 2] = [META, b'r'];

pub(crate) fn listed(erasure: &ErasureRecord) -> Vec<u8> {
    let key = Key(LIST.to_vec()).number(erasure.at_ms);
    key.bytes(&erasure.instance.0)
        .bytes(&[erasure.scope as u8])
        .0
}

/// The prefix of the reactive functions that have read a source.
pub(crate) fn functions_of(source: AddressHash) -> Vec<u8> {
    Key(FUNCTIONS.to_vec()).bytes(&source.0).0
}

pub(crate) fn function(source: AddressHash, slot: u64) -> Vec<u8> {
    Key(functions_of(source)).number(slot).0
}

/// The prefix of the sources that a reactive function has read.
pub(crate) fn sources_of(slot: u64) -> Vec<u8> {
    Key(SOURCES.to_vec()).number(slot).0
}

pub(crate) fn source(slot: u64, source: AddressHash) -> Vec<u8> {
    Key(sources_of(slot)).bytes(&source.0).0
}

/// The prefix of the history steps that have a value from a sender.
pub(crate) fn deliveries_from(sender: AddressHash) -> Vec<u8> {
    Key(DELIVERIES.to_vec()).bytes(&sender.0).0
}

pub(crate) fn delivery(sender: AddressHash, slot: u64, step: u64) -> Vec<u8> {
    Key(deliveries_from(sender)).number(slot).number(step).0
}

/// Returns the slot in a key of [`delivery`].
pub(crate) fn recipient_slot(key: &[u8]) -> Result<u64, super::QueryError> {
    super::number_of(&key[..key.len().saturating_sub(size_of::<u64>())])
}
