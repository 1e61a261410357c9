//! Queries for lists and overviews.
//!
//! Those about instances require `Semantics::indexes_instances`, and those about services and dead letters require
//! `Semantics::exposes_backlogs`.

use std::collections::BTreeMap;

use cluster::engine::script;
use cluster::query::listing::{self, Filter, Search, SearchResult};
use cluster::query::{
    self, InstanceView, LetterCounts, LetterFilter, QueryError, RequestPage, ServiceBacklog,
    overview,
};
use cluster::record::{Activity, DisplayStatus, Failure, InstanceStatus};
use cluster::store::StateRead;
use sandbox::recording::SourceLine;
use serde::{Deserialize, Serialize};
use transport::{Address, Namespace};
use vm::waiting::WaitState;

use crate::gateway::Gateway;

/// The maximum length of an error's message or value, or of a source line, in a row, in bytes.
const TEXT_BYTES_MAX: usize = 1000;
/// The maximum number of stack frames in a row.
const FRAMES_MAX: usize = 5;

/// Queries the positions of the next instances of a list.
#[derive(Debug, Serialize, Deserialize)]
pub struct Find(pub Search);

query!(Find -> SearchResult, tags(70, 70), |this, _, reader| {
    listing::search(reader, &this.0)
});

/// Like [`Find`], for the instances in a wait state. Requires `Semantics::indexes_waits`.
#[derive(Debug, Serialize, Deserialize)]
pub struct FindWaiting(pub Search, pub WaitState);

query!(FindWaiting -> SearchResult, tags(233, 233), |this, _, reader| {
    let mut search = this.0.clone();
    search.filter.wait_state = Some(this.1);
    listing::search(reader, &search)
});

/// The waits of an instance whose status is `waiting`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RowWaits {
    /// Their kind, if the shard has indexed it.
    pub state: Option<WaitState>,
    /// Their description, unless the run is too large to decode.
    pub text: Option<String>,
}

/// An instance in a list.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ListRow {
    /// The instance without its snapshot and result, and with a shortened error.
    pub view: InstanceView,
    /// Its labels.
    pub labels: vm::Labels,
    /// The line at which its run waits.
    pub waits_at: Option<SourceLine>,
    /// Its waits. Earlier releases lack them, so [`WaitingRows`] carries them separately.
    #[serde(skip)]
    pub waits: RowWaits,
}

impl ListRow {
    /// Creates a row without labels and line.
    #[must_use]
    pub fn new(view: InstanceView) -> ListRow {
        let shortened = |mut error: Failure| {
            shorten(&mut error.message);
            error.stack.truncate(FRAMES_MAX);
            error.value.take_if(|value| value.len() > TEXT_BYTES_MAX);
            error
        };
        ListRow {
            view: InstanceView {
                snapshot: None,
                result: None,
                error: view.error.map(shortened),
                ..view
            },
            labels: vm::Labels::new(),
            waits_at: None,
            waits: RowWaits::default(),
        }
    }
}

fn shorten(text: &mut String) {
    if text.len() > TEXT_BYTES_MAX {
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
        text.push('…');
    }
}

/// Queries the rows of the instances that still exist and match the filter.
#[derive(Debug, Serialize, Deserialize)]
pub struct ListRows {
    /// The instances.
    pub addresses: Vec<Address>,
    /// The filter.
    pub filter: Filter,
    /// The size of the largest snapshot that is decoded to find its line.
    pub snapshot_bytes_max: usize,
}

query!(ListRows -> Vec<ListRow>, tags(71, 71), |this, gateway, reader| {
    let mut rows = Vec::with_capacity(this.addresses.len());
    for address in &this.addresses {
        let found = listing::labelled_instance(reader, address)?;
        if let Some((view, labels)) = found.filter(|(view, _)| this.filter.matches(view)) {
            let mut waits = RowWaits::default();
            if view.display_status() == DisplayStatus::Waiting {
                waits.state = query::waits::state(reader, address)?;
            }
            rows.push(ListRow {
                labels,
                waits_at: this.read_waits(gateway, reader, &view, &mut waits)?,
                waits,
                ..ListRow::new(view)
            });
        }
    }
    Ok(rows)
});

/// Like [`ListRows`], with the waits of each row. Requires `Semantics::indexes_waits`.
#[derive(Debug, Serialize, Deserialize)]
pub struct WaitingRows(pub ListRows);

query!(WaitingRows -> Vec<(RowWaits, ListRow)>, tags(234, 234), |this, gateway, reader| {
    let rows = super::ShardQuery::execute(&this.0, gateway, reader)?.into_iter();
    Ok(rows.map(|row| (row.waits.clone(), row)).collect())
});

impl ListRows {
    /// Describes the waits of a run in `waits`, and returns their line.
    fn read_waits(
        &self,
        gateway: &Gateway,
        reader: &dyn StateRead,
        view: &InstanceView,
        waits: &mut RowWaits,
    ) -> Result<Option<SourceLine>, QueryError> {
        let snapshot = view
            .snapshot
            .as_ref()
            .filter(|_| view.status == InstanceStatus::Running);
        let Some(snapshot) = snapshot.filter(|snapshot| snapshot.len() <= self.snapshot_bytes_max)
        else {
            return Ok(None);
        };
        let decode = || query::decoded_program(reader, view.program);
        let Some(program) = gateway.programs.get(view.program, decode)? else {
            return Ok(None);
        };
        let run = script::run(&program, snapshot).ok();
        waits.text = run.as_ref().map(|run| run.describe_waits(&program));
        let started = run.filter(|run| !run.waits_for_slot(&program));
        let line = started.and_then(|run| run.waits_at(&program));
        Ok(line.map(|(source, position)| {
            let mut line = SourceLine::of(source, position);
            shorten(&mut line.text);
            line
        }))
    }
}

/// Queries the groups of failed and backing-off instances of a namespace or worker.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Problems {
    /// The namespace.
    pub namespace: Namespace,
    /// The worker's name.
    pub worker: Option<String>,
}

query!(Problems -> overview::Problems, tags(72, 72), |this, _, reader| {
    overview::problems(reader, &this.namespace, this.worker.as_deref())
});

/// Queries the activity per minute of a namespace or worker.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Minutes {
    /// The namespace.
    pub namespace: Namespace,
    /// The worker's name.
    pub worker: Option<String>,
    /// The first minute, counted from 1970.
    pub first: u64,
}

query!(Minutes -> BTreeMap<u64, Activity>, tags(73, 73), |this, _, reader| {
    overview::activity(reader, &this.namespace, this.worker.as_deref(), this.first)
});

/// Counts dead letters by worker and error code.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CountLetters(pub LetterFilter);

query!(CountLetters -> LetterCounts, tags(74, 74), long, |this, _, reader| {
    query::count_dead_letters(reader, &this.0)
});

/// Queries a summary of the open requests to a service.
#[derive(Debug, Serialize, Deserialize)]
pub struct BacklogOf(pub Address);

query!(BacklogOf -> ServiceBacklog, tags(75, 75), |this, _, reader| {
    query::service_backlog(reader, &this.0)
});

/// Queries the number of open requests to each service. Requires `Semantics::pauses_restores`.
#[derive(Debug, Serialize, Deserialize)]
pub struct RequestCounts;

query!(RequestCounts -> Vec<(Address, u64)>, tags(184, 184), |_, _, reader| {
    query::requests_waiting(reader)
});

/// Queries a page of the open requests to a service.
#[derive(Debug, Serialize, Deserialize)]
pub struct OpenRequests {
    /// The service.
    pub service: Address,
    /// The position of the first request; empty for the start.
    pub from: Vec<u8>,
    /// The maximum number of rows.
    pub limit: usize,
}

query!(OpenRequests -> RequestPage, tags(76, 76), |this, _, reader| {
    query::open_requests(reader, &this.service, &this.from, this.limit)
});
