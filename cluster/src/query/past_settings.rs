//! Reads which turn limits and programs were in effect in the past, for replays, forks and rollbacks.
//!
//! Nothing is known about the time before the shard started to record them, in semantics version 3.

use transport::clock::MILLIS_MAX;
use transport::{Address, HybridTime};
use vm::time_zones::Release;

use crate::keys::{self, QueryError, decode};
use crate::limits::PAGE_ROWS_MAX;
use crate::message::ProgramId;
use crate::store::{StateRead, successor};

/// Returns the turn limits, each with the time at which it took effect, in milliseconds.
pub fn limits_since(reader: &dyn StateRead) -> Result<Vec<(u64, vm::limits::Limits)>, QueryError> {
    let (from, until) = ([keys::LIMITS_SINCE], [keys::LIMITS_SINCE + 1]);
    let page = reader.scan_back(&from, Some(&until), PAGE_ROWS_MAX)?;
    let oldest_first = page.iter().rev();
    oldest_first
        .map(|(key, bytes)| Ok((crate::keys::number_of(key)?, decode(key, bytes)?)))
        .collect()
}

/// Returns up to `count` of the latest loaded time zone rules, newest first, each with the time at which they took effect.
pub fn time_zones_since(
    reader: &dyn StateRead,
    count: usize,
) -> Result<Vec<(u64, Release)>, QueryError> {
    let until = [keys::TIME_ZONES[0], keys::TIME_ZONES[1] + 1];
    let page = reader.scan_back(&keys::TIME_ZONES, Some(&until), count.min(PAGE_ROWS_MAX))?;
    page.iter()
        .map(|(key, bytes)| Ok((keys::number_of(key)?, decode(key, bytes)?)))
        .collect()
}

/// Returns the time zone rules that the shard has loaded last.
pub fn time_zones(reader: &dyn StateRead) -> Result<Option<Release>, QueryError> {
    Ok(time_zones_since(reader, 1)?
        .pop()
        .map(|(_, release)| release))
}

/// Returns the program that served a name before the current one, if known. Deploys that were rolled back are skipped,
/// so each rollback goes one deploy further back.
pub fn served_before(
    reader: &dyn StateRead,
    name: &Address,
) -> Result<Option<ProgramId>, QueryError> {
    let mut from = keys::serving_since(name, HybridTime::default());
    let until = successor(&keys::serving_since(
        name,
        HybridTime::new(MILLIS_MAX, u16::MAX),
    ));
    let mut served: Vec<ProgramId> = Vec::new();
    loop {
        let page = reader.scan(&from, Some(&until), PAGE_ROWS_MAX)?;
        let Some((last, _)) = page.last() else { break };
        from = successor(last);
        for (key, bytes) in &page {
            let Some(program) = decode::<Option<ProgramId>>(key, bytes)? else {
                continue;
            };
            match served.as_slice() {
                [.., before, _] if *before == program => drop(served.pop()),
                [.., last] if *last == program => {}
                _ => served.push(program),
            }
        }
    }
    served.pop();
    Ok(served.pop())
}

/// Returns the program that served a name at a time: `None` if that is unknown, and `Some(None)` if no program did.
pub fn served_at(
    reader: &dyn StateRead,
    name: &Address,
    at: HybridTime,
) -> Result<Option<Option<ProgramId>>, QueryError> {
    let from = keys::serving_since(name, HybridTime::default());
    let until = successor(&keys::serving_since(name, at));
    let last = reader.scan_back(&from, Some(&until), 1)?;
    let last = last.first().map(|(key, bytes)| decode(key, bytes));
    last.transpose()
}

/// Returns the latest programs that began to serve a name, newest first, each with that time in milliseconds.
pub fn deploys(
    reader: &dyn StateRead,
    name: &Address,
) -> Result<Vec<(ProgramId, u64)>, QueryError> {
    let from = keys::serving_since(name, HybridTime::default());
    let until = successor(&keys::serving_since(
        name,
        HybridTime::new(MILLIS_MAX, u16::MAX),
    ));
    let mut deploys = Vec::new();
    for (key, bytes) in reader.scan_back(&from, Some(&until), PAGE_ROWS_MAX)? {
        let at = HybridTime::from_packed(keys::number_of(&key)?);
        let program: Option<ProgramId> = decode(&key, &bytes)?;
        deploys.extend(program.map(|program| (program, at.millis())));
    }
    Ok(deploys)
}
