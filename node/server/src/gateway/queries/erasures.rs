//! Queries for erasures. They require `Semantics::erases_everywhere`.

use std::collections::BTreeSet;

use cluster::query::{self, ContactPage, RecipientPage};
use cluster::record::{AddressHash, ErasureRecord};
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

/// Queries the instances whose own history has data from these senders, from a cursor on.
#[derive(Debug, Serialize, Deserialize)]
pub struct Recipients(pub BTreeSet<AddressHash>, pub Vec<u8>);

query!(Recipients -> RecipientPage, tags(292, 292), long, |this, _, reader| {
    query::recipients(reader, &this.0, &this.1)
});
