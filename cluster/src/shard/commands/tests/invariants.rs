//! Tests that `validate` detects a damaged state. `Bench::apply` shows that it accepts every correct one.

use super::*;
use crate::keys;

fn violation(bench: &Bench) -> String {
    bench.shard.validate().unwrap_err().0
}

#[test]
fn a_lost_or_orphaned_parcel_is_detected() {
    let (mut bench, batch) = channels::source();
    let key = keys::parcel(batch.target, batch.target_incarnation, 2);
    bench.shard.store_mut().delete(&key);
    assert!(violation(&bench).contains("unacknowledged parcels"));

    let (mut bench, batch) = channels::source();
    let key = keys::parcel(batch.target, batch.target_incarnation, 4);
    bench.shard.store_mut().put(&key, batch.parcels[0].clone());
    assert!(violation(&bench).contains("unacknowledged parcels"));
}

#[test]
fn a_request_without_its_record_or_index_entry_is_detected() {
    let mut bench = dispatch::with_scripts(dispatch::CALLER);
    let request = dispatch::call(&mut bench, "Caller/a");
    let key = keys::request(request.stamp.id);
    bench.shard.store_mut().delete(&key);
    assert!(violation(&bench).contains("must be stored"));

    let mut bench = dispatch::with_scripts(dispatch::CALLER);
    dispatch::call(&mut bench, "Caller/a");
    let index = crate::shard::scan_all(bench.shard.store(), keys::REQUEST_INDEX).unwrap();
    for (key, _) in index {
        bench.shard.store_mut().delete(&key);
    }
    assert!(violation(&bench).contains("must count its requests"));
}
