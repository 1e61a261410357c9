//! Queries for the details of history steps and the members of problem groups. They require semantics version 5.

use cluster::query::listing::{Search, SearchResult};
use cluster::query::{QueryError, overview};
use cluster::record::{HistoryRecord, StepDetails};
use cluster::store::StateRead;
use serde::{Deserialize, Serialize};

use super::{History, ShardQuery};
use crate::gateway::Gateway;

/// Like [`History`], with the details that the encoding of a step omits.
#[derive(Debug, Serialize, Deserialize)]
pub struct DetailedHistory(pub History);

impl ShardQuery for DetailedHistory {
    type Response = Vec<(StepDetails, u64, HistoryRecord)>;
    const QUERY_TAG: u32 = 150;
    const RESPONSE_TAG: u32 = 150;

    fn execute(
        &self,
        gateway: &Gateway,
        reader: &dyn StateRead,
    ) -> Result<Self::Response, QueryError> {
        let steps = self.0.execute(gateway, reader)?.into_iter();
        Ok(steps
            .map(|(number, mut step)| (std::mem::take(&mut step.details), number, step))
            .collect())
    }
}

/// Queries the positions of the next instances of a problem group.
#[derive(Debug, Serialize, Deserialize)]
pub struct ProblemMembers {
    /// The group's id.
    pub id: String,
    /// The page.
    pub search: Search,
}

impl ShardQuery for ProblemMembers {
    type Response = SearchResult;
    const QUERY_TAG: u32 = 151;
    const RESPONSE_TAG: u32 = 151;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        overview::problem_members(reader, &self.id, &self.search)
    }
}
