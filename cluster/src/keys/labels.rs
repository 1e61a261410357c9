//! Encodes the labels of an instance. The names of its numeric strings and numbers follow the record, if there are any.

use bytes::Bytes;
use transport::{DecodeError, codec};

use super::encode_record;
use super::reading::{QueryError, corrupt};
use crate::record::LabelsRecord;

pub(crate) fn encode_labels(record: &LabelsRecord) -> Bytes {
    if record.numeric_strings.is_empty() && record.numbers.is_empty() {
        encode_record(record)
    } else {
        encode_record(&(record, &record.numeric_strings, &record.numbers))
    }
}

pub(crate) fn decode_labels(key: &[u8], bytes: &[u8]) -> Result<LabelsRecord, QueryError> {
    let (mut record, rest) = codec::decode_first::<LabelsRecord>(bytes, usize::MAX)
        .map_err(|error| corrupt(key, &error))?;
    if !rest.is_empty() {
        (record.numeric_strings, record.numbers) = postcard::from_bytes(rest).map_err(|error| {
            let reason = error.to_string();
            corrupt(key, &DecodeError::Malformed { reason })
        })?;
    }
    Ok(record)
}
