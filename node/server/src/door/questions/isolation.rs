//! Queries for backlogs and quotas, available from semantics version 4.

use std::collections::BTreeMap;

use cluster::query::{self, Backlog, QueryError, Usage, UsageCursor};
use cluster::record::QuotaRecord;
use cluster::store::StateRead;
use serde::{Deserialize, Serialize};
use transport::{Address, Namespace};

use super::Question;
use crate::door::Door;

/// The backlogs of a shard by name, and the quotas that may throttle them.
#[derive(Debug, Serialize, Deserialize)]
pub struct Backlogs;

impl Question for Backlogs {
    type Answer = (BTreeMap<Address, Backlog>, Vec<(Namespace, QuotaRecord)>);
    const ASKED: u32 = 60;
    const ANSWERED: u32 = 60;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        Ok((query::backlogs(reader)?, query::quotas(reader)?))
    }
}

/// The quota of a namespace and its usage in a shard.
#[derive(Debug, Serialize, Deserialize)]
pub struct QuotaUsage(pub Namespace);

impl Question for QuotaUsage {
    type Answer = Usage;
    const ASKED: u32 = 61;
    const ANSWERED: u32 = 61;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::usage(reader, &self.0)
    }
}

/// One page of a scan of a namespace's stored bytes in a shard.
#[derive(Debug, Serialize, Deserialize)]
pub struct StoredBytes {
    /// The namespace.
    pub namespace: Namespace,
    /// Where the previous page ended.
    pub cursor: Option<UsageCursor>,
}

impl Question for StoredBytes {
    type Answer = (u64, Option<UsageCursor>);
    const ASKED: u32 = 62;
    const ANSWERED: u32 = 62;
    const IS_LONG: bool = true;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::stored_bytes(reader, &self.namespace, self.cursor.as_ref())
    }
}
