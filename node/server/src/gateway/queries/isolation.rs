//! Queries for backlogs and quotas, available from semantics version 4.

use std::collections::BTreeMap;

use cluster::outcome::Rejection;
use cluster::query::{self, Backlog, Usage, UsageCursor};
use cluster::record::{GateRecord, QuotaRecord};
use serde::{Deserialize, Serialize};
use transport::{Address, Namespace};

/// Queries a shard's backlog for each worker and service, and the quotas that may throttle them.
#[derive(Debug, Serialize, Deserialize)]
pub struct Backlogs;

query!(Backlogs -> (BTreeMap<Address, Backlog>, Vec<(Namespace, QuotaRecord)>), tags(60, 60), |_, _, reader| {
    Ok((query::backlogs(reader)?, query::quotas(reader)?))
});

/// Queries the quota of a namespace and its usage in one shard.
#[derive(Debug, Serialize, Deserialize)]
pub struct QuotaUsage(pub Namespace);

query!(QuotaUsage -> Usage, tags(61, 61), |this, _, reader| {
    query::usage(reader, &this.0)
});

/// Queries the number of bytes that a namespace stores in a shard, one page of the scan at a time.
#[derive(Debug, Serialize, Deserialize)]
pub struct StoredBytes {
    /// The namespace.
    pub namespace: Namespace,
    /// Where the previous page ended.
    pub cursor: Option<UsageCursor>,
}

query!(StoredBytes -> (u64, Option<UsageCursor>), tags(62, 62), long, |this, _, reader| {
    query::stored_bytes(reader, &this.namespace, this.cursor.as_ref())
});

/// Queries a shard's records of the limits of a namespace's services and hosts. Requires semantics version 6.
#[derive(Debug, Serialize, Deserialize)]
pub struct Gates(pub Namespace);

query!(Gates -> Vec<(Address, GateRecord)>, tags(200, 200), |this, _, reader| {
    query::gates(reader, &this.0)
});

/// Queries whether an instance has too many unprocessed messages for a client to add one. Requires semantics version 8.
#[derive(Debug, Serialize, Deserialize)]
pub struct MailboxBusy(pub Address);

query!(MailboxBusy -> Option<Rejection>, tags(270, 270), |this, _, reader| {
    query::mailbox_busy(reader, &this.0)
});

/// Queries whether a shard remembers a request to this address with this idempotency key. Requires semantics version 8.
#[derive(Debug, Serialize, Deserialize)]
pub struct HasReceipt(pub Address, pub String);

query!(HasReceipt -> bool, tags(271, 271), |this, gateway, reader| {
    query::has_receipt(reader, &this.0, &this.1, gateway.now_ms())
});
