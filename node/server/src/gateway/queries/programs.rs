//! Queries about the programs that a shard stores and uses. They require semantics version 5.

use std::collections::BTreeSet;

use aho_corasick::AhoCorasick;
use cluster::message::ProgramId;
use cluster::query::{self, QueryError};
use cluster::store::StateRead;
use serde::{Deserialize, Serialize};

use super::ShardQuery;
use crate::gateway::Gateway;

/// Queries the version of the system state with which the shard's group has stored a program.
#[derive(Debug, Serialize, Deserialize)]
pub struct SharedProgram(pub ProgramId);

impl ShardQuery for SharedProgram {
    type Response = Option<u64>;
    const QUERY_TAG: u32 = 170;
    const RESPONSE_TAG: u32 = 170;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Option<u64>, QueryError> {
        query::shared_program_version(reader, self.0)
    }
}

/// Queries this many of the latest programs of every worker.
#[derive(Debug, Serialize, Deserialize)]
pub struct RecentPrograms(pub usize);

impl ShardQuery for RecentPrograms {
    type Response = BTreeSet<ProgramId>;
    const QUERY_TAG: u32 = 171;
    const RESPONSE_TAG: u32 = 171;
    const IS_LONG: bool = true;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::recent_programs(reader, self.0)
    }
}

/// Searches a page of a shard's records for the ids of programs.
#[derive(Debug, Serialize, Deserialize)]
pub struct ProgramsInUse {
    /// The programs.
    pub programs: Vec<ProgramId>,
    /// The first key of the page.
    pub from: Vec<u8>,
}

impl ShardQuery for ProgramsInUse {
    /// The programs that were found, and the first key of the next page.
    type Response = (BTreeSet<ProgramId>, Option<Vec<u8>>);
    const QUERY_TAG: u32 = 172;
    const RESPONSE_TAG: u32 = 172;
    const IS_LONG: bool = true;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        let Ok(ids) = AhoCorasick::new(self.programs.iter().map(|id| id.0)) else {
            return Ok((self.programs.iter().copied().collect(), None));
        };
        let mut found = BTreeSet::new();
        let next = query::scan_program_users(reader, &self.from, |record| {
            found.extend(ids.find_iter(record).map(|id| self.programs[id.pattern()]));
        })?;
        Ok((found, next))
    }
}
