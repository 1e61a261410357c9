//! Reads the semantics version and the settings of a shard.

use crate::keys::{self, QueryError, decode};
use crate::limits::ShardLimits;
use crate::store::StateRead;
use vm::Semantics;

/// Returns the active semantics version (`vm::semantics`); the oldest one if none was set.
pub fn semantics(reader: &dyn StateRead) -> Result<Semantics, QueryError> {
    match reader.get(&[keys::SEMANTICS])? {
        Some(bytes) => decode(&[keys::SEMANTICS], &bytes),
        None => Ok(vm::semantics::OLDEST),
    }
}

/// Returns whether turns record the spans of their programs.
pub fn is_tracing(reader: &dyn StateRead) -> Result<bool, QueryError> {
    Ok(reader.get(&keys::TRACING)?.is_some())
}

/// Returns the time until which new requests are withheld.
pub(crate) fn withholds_until_ms(reader: &dyn StateRead) -> Result<u64, QueryError> {
    let stored = reader.get(&keys::WITHHOLDING)?;
    stored.map_or(Ok(0), |bytes| decode(&keys::WITHHOLDING, &bytes))
}

/// Returns the active limits; the defaults if none were set.
pub fn limits(reader: &dyn StateRead) -> Result<ShardLimits, QueryError> {
    match reader.get(&[keys::LIMITS])? {
        Some(bytes) => decode(&[keys::LIMITS], &bytes),
        None => Ok(ShardLimits::default()),
    }
}
