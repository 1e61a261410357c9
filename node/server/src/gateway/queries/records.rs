//! Queries for the details of history steps and the members of problem groups. They require semantics version 5.

use cluster::query::listing::{Search, SearchResult};
use cluster::query::overview;
use cluster::record::{HistoryRecord, StepDetails};
use serde::{Deserialize, Serialize};

use super::History;

/// Like [`History`], with the details that the encoding of a step omits.
#[derive(Debug, Serialize, Deserialize)]
pub struct DetailedHistory(pub History);

query!(DetailedHistory -> Vec<(StepDetails, u64, HistoryRecord)>, tags(150, 150), |this, gateway, reader| {
    let steps = this.0.execute(gateway, reader)?.into_iter();
    Ok(steps
        .map(|(number, mut step)| (std::mem::take(&mut step.details), number, step))
        .collect())
});

/// Queries the positions of the next instances of a problem group.
#[derive(Debug, Serialize, Deserialize)]
pub struct ProblemMembers {
    /// The group's id.
    pub id: String,
    /// The page.
    pub search: Search,
}

query!(ProblemMembers -> SearchResult, tags(151, 151), |this, _, reader| {
    overview::problem_members(reader, &this.id, &this.search)
});
