//! Queries for the details of an instance and the versions of a worker. They require `Semantics::exposes_details`.

use cluster::message::{Body, ProgramId};
use cluster::query::{self, InstanceLinks, QueryError, QueuedMessage};
use cluster::store::StateRead;
use serde::{Deserialize, Serialize};
use transport::{Address, MessageId};

use super::ShardQuery;
use crate::gateway::Gateway;

/// The maximum total size of the bodies in the response to [`RequestBodies`].
const BODIES_BYTES_MAX: usize = 1 << 20;

/// Queries an instance's latest run without its state, which is costly to decode.
#[derive(Debug, Serialize, Deserialize)]
pub struct LatestRun(pub Address);

impl ShardQuery for LatestRun {
    type Response = Option<query::InstanceView>;
    const QUERY_TAG: u32 = 95;
    const RESPONSE_TAG: u32 = 95;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::instance_without_snapshot(reader, &self.0)
    }
}

/// Queries a page of an instance's mailbox, and whether more messages follow.
#[derive(Debug, Serialize, Deserialize)]
pub struct Mailbox {
    /// The instance.
    pub address: Address,
    /// The first position.
    pub from: u64,
    /// The maximum number of rows.
    pub limit: usize,
}

impl ShardQuery for Mailbox {
    type Response = Option<(Vec<QueuedMessage>, bool)>;
    const QUERY_TAG: u32 = 90;
    const RESPONSE_TAG: u32 = 90;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::mailbox(reader, &self.address, self.from, self.limit)
    }
}

/// Queries the parent and timers of an instance.
#[derive(Debug, Serialize, Deserialize)]
pub struct Links(pub Address);

impl ShardQuery for Links {
    type Response = InstanceLinks;
    const QUERY_TAG: u32 = 91;
    const RESPONSE_TAG: u32 = 91;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::links(reader, &self.0)
    }
}

/// Queries the request body of each call. Bodies beyond a size limit are omitted.
#[derive(Debug, Serialize, Deserialize)]
pub struct RequestBodies(pub Vec<vm::CallId>);

impl ShardQuery for RequestBodies {
    type Response = Vec<Option<Body>>;
    const QUERY_TAG: u32 = 92;
    const RESPONSE_TAG: u32 = 92;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        let mut available = BODIES_BYTES_MAX;
        let mut bodies = Vec::new();
        for call in &self.0 {
            let body =
                query::calls::body(reader, call)?.filter(|body| body.bytes().len() <= available);
            available -= body.as_ref().map_or(0, |body| body.bytes().len());
            bodies.push(body);
        }
        Ok(bodies)
    }
}

/// Queries when an instance sent each of the given messages; `None` for a message that is unknown or has another sender.
#[derive(Debug, Serialize, Deserialize)]
pub struct SendTimes {
    /// The sender.
    pub from: Address,
    /// The messages.
    pub messages: Vec<MessageId>,
}

impl ShardQuery for SendTimes {
    type Response = Vec<Option<u64>>;
    const QUERY_TAG: u32 = 93;
    const RESPONSE_TAG: u32 = 93;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        let time = |id: &MessageId| {
            let record = query::message(reader, *id)?;
            let record = record.filter(|record| record.from.as_ref() == Some(&self.from));
            Ok(record.map(|record| record.stamp.time.millis()))
        };
        self.messages.iter().map(time).collect()
    }
}

/// Queries the latest deploys of a worker, newest first, with their times in milliseconds.
#[derive(Debug, Serialize, Deserialize)]
pub struct Deploys(pub Address);

impl ShardQuery for Deploys {
    type Response = Vec<(ProgramId, u64)>;
    const QUERY_TAG: u32 = 94;
    const RESPONSE_TAG: u32 = 94;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::deploys(reader, &self.0)
    }
}
