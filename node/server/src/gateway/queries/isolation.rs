//! Queries for backlogs and quotas, available from semantics version 4.

use std::collections::BTreeMap;

use cluster::query::{self, Backlog, QueryError, Usage, UsageCursor};
use cluster::record::QuotaRecord;
use cluster::store::StateRead;
use serde::{Deserialize, Serialize};
use transport::{Address, Namespace};

use super::ShardQuery;
use crate::gateway::Gateway;

/// Queries a shard's backlog for each worker and service, and the quotas that may throttle them.
#[derive(Debug, Serialize, Deserialize)]
pub struct Backlogs;

impl ShardQuery for Backlogs {
    type Response = (BTreeMap<Address, Backlog>, Vec<(Namespace, QuotaRecord)>);
    const QUERY_TAG: u32 = 60;
    const RESPONSE_TAG: u32 = 60;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        Ok((query::backlogs(reader)?, query::quotas(reader)?))
    }
}

/// Queries the quota of a namespace and its usage in one shard.
#[derive(Debug, Serialize, Deserialize)]
pub struct QuotaUsage(pub Namespace);

impl ShardQuery for QuotaUsage {
    type Response = Usage;
    const QUERY_TAG: u32 = 61;
    const RESPONSE_TAG: u32 = 61;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::usage(reader, &self.0)
    }
}

/// Queries the number of bytes that a namespace stores in a shard, one page of the scan at a time.
#[derive(Debug, Serialize, Deserialize)]
pub struct StoredBytes {
    /// The namespace.
    pub namespace: Namespace,
    /// Where the previous page ended.
    pub cursor: Option<UsageCursor>,
}

impl ShardQuery for StoredBytes {
    type Response = (u64, Option<UsageCursor>);
    const QUERY_TAG: u32 = 62;
    const RESPONSE_TAG: u32 = 62;
    const IS_LONG: bool = true;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::stored_bytes(reader, &self.namespace, self.cursor.as_ref())
    }
}
