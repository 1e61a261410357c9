//! Queries about the programs that a shard stores and uses. They require semantics version 5.

use std::collections::{BTreeMap, BTreeSet};

use aho_corasick::AhoCorasick;
use cluster::message::ProgramId;
use cluster::query;
use serde::{Deserialize, Serialize};
use transport::Address;

/// Queries the version of the system state with which the shard's group has stored a program.
#[derive(Debug, Serialize, Deserialize)]
pub struct SharedProgram(pub ProgramId);

query!(SharedProgram -> Option<u64>, tags(170, 170), |this, _, reader| {
    query::shared_program_version(reader, this.0)
});

/// Queries this many of the latest programs of every worker.
#[derive(Debug, Serialize, Deserialize)]
pub struct RecentPrograms(pub usize);

query!(RecentPrograms -> BTreeSet<ProgramId>, tags(171, 171), long, |this, _, reader| {
    query::recent_programs(reader, this.0)
});

/// Queries the number of a worker's running instances by program, if the shard has counted all. Requires semantics
/// version 6.
#[derive(Debug, Serialize, Deserialize)]
pub struct RunningByProgram(pub Address);

query!(RunningByProgram -> Option<BTreeMap<ProgramId, u64>>, tags(173, 173), |this, _, reader| {
    query::running_by_program(reader, &this.0)
});

/// Queries the data and the pending work of a worker. Requires semantics version 7.
#[derive(Debug, Serialize, Deserialize)]
pub struct ContentsOf(pub Address);

query!(ContentsOf -> query::WorkerContents, tags(242, 242), long, |this, _, reader| {
    query::worker_contents(reader, &this.0)
});

/// Searches a page of a shard's records for the ids of programs.
#[derive(Debug, Serialize, Deserialize)]
pub struct ProgramsInUse {
    /// The programs.
    pub programs: Vec<ProgramId>,
    /// The first key of the page.
    pub from: Vec<u8>,
}

// The response has the programs that were found, and the first key of the next page.
query!(ProgramsInUse -> (BTreeSet<ProgramId>, Option<Vec<u8>>), tags(172, 172), long, |this, _, reader| {
    let Ok(ids) = AhoCorasick::new(this.programs.iter().map(|id| id.0)) else {
        return Ok((this.programs.iter().copied().collect(), None));
    };
    let mut found = BTreeSet::new();
    let next = query::scan_program_users(reader, &this.from, |record| {
        found.extend(ids.find_iter(record).map(|id| this.programs[id.pattern()]));
    })?;
    Ok((found, next))
});

/// Queries the version of the responding node's copy of the system state. Earlier releases answer with an error.
#[derive(Debug, Serialize, Deserialize)]
pub struct SystemVersion;

query!(SystemVersion -> u64, tags(176, 176), |_, gateway, _| {
    Ok(gateway.system().version)
});
