//! Queries for erasures. They require `Semantics::erases_everywhere`.

use cluster::query::{self, ContactPage};
use cluster::record::ErasureRecord;
use serde::{Deserialize, Serialize};
use transport::Address;

/// Queries the children and recipients that an instance's history names, from a step on.
#[derive(Debug, Serialize, Deserialize)]
pub struct Contacts(pub Address, pub u64);

query!(Contacts -> ContactPage, tags(290, 290), long, |this, _, reader| {
    query::contacts(reader, &this.0, this.1)
});

/// Queries the page of a shard's erasures that follows this one.
#[derive(Debug, Serialize, Deserialize)]
pub struct Erasures(pub Option<ErasureRecord>);

query!(Erasures -> Vec<ErasureRecord>, tags(291, 291), |this, _, reader| {
    query::erasures(reader, this.0.as_ref())
});
