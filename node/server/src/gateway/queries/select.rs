//! Evaluates a query expression over a worker's instances, on a node that holds their shard.
//!
//! Only matching rows cross the network. A page takes milliseconds, so a query does not starve other requests.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use bytes::Bytes;
use cluster::ProgramId;
use cluster::engine::script;
use cluster::query::{self, InstanceView, PointInTime, QueryError};
use cluster::record::{InstanceStatus, TurnOutcome};
use cluster::replay::Replay;
use cluster::store::StateRead;
use serde::{Deserialize, Serialize};
use transport::{Address, HybridTime};
use vm::Data;
use vm::worker::Phase;

use crate::gateway::replaying::{ENGINE, program_of};
use crate::gateway::{Gateway, StateExpression};

/// The maximum number of instances scanned per page.
const PAGE: usize = 256;
/// The time limit of a page. At least one instance is always scanned.
const PAGE_TIME: Duration = Duration::from_millis(20);
/// The number of history steps read per batch during a replay.
const STEPS: usize = 256;
/// The maximum number of groups per page.
const GROUPS_MAX: usize = 10_000;

/// A query over the instances of a worker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Select {
    /// The name of the worker.
    pub name: Address,
    /// The last instance of the previous page.
    pub after: Option<Address>,
    /// A function of the state and the instance. For a match, it returns `[value, rank]` or `[group]`.
    pub expression: String,
    /// The time at which to evaluate the query, in Unix milliseconds; `None` for now.
    pub at_ms: Option<u64>,
    /// The maximum number of rows. Does not limit grouping.
    pub rows: usize,
}

/// A page of query results.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Selected {
    /// The number of instances scanned.
    pub scanned: u64,
    /// The matching instances.
    pub rows: Vec<Row>,
    /// The number of matches in each group, keyed by the group's JSON.
    pub groups: BTreeMap<String, u64>,
    /// The number of instances for which the expression threw, and the first error.
    pub threw: (u64, Option<String>),
    /// The number of instances whose history at `at_ms` is no longer retained.
    pub gone: u64,
    /// The cursor of the next page; `None` on the last page.
    pub next: Option<Address>,
}

/// A matching instance.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Row {
    /// The instance.
    pub address: Address,
    /// The selected value, as JSON.
    pub value: String,
    /// The value to rank by, if any.
    pub rank: Option<f64>,
}

/// The program, snapshot and status of a run at a past step.
type PastRun = (ProgramId, Option<Bytes>, InstanceStatus);

/// The state of an instance at the time of a query.
enum InstanceAt {
    Present(Box<InstanceView>, Vec<Data>),
    NotStarted,
    Pruned,
}

impl Gateway {
    /// Executes one page of a query on a local replica.
    pub(super) fn select_local(
        &self,
        reader: &dyn StateRead,
        select: &Select,
    ) -> Result<Selected, QueryError> {
        let mut page = Selected::default();
        let expression = match self.expressions.get(&select.expression) {
            Ok(expression) => expression,
            Err(error) => {
                page.threw = (1, Some(error.to_string()));
                return Ok(page);
            }
        };
        let started = Instant::now();
        let name = &select.name;
        let found = query::instances(
            reader,
            name.namespace(),
            Some(name),
            select.after.as_ref(),
            PAGE,
        )?;
        let is_last = found.len() < PAGE;
        let all = found.len();
        for (at, view) in found.into_iter().enumerate() {
            let address = view.address.clone();
            page.scanned += 1;
            match self.instance_at(reader, view, select.at_ms)? {
                InstanceAt::Present(view, states) => page.evaluate(&expression, &view, &states),
                InstanceAt::NotStarted => {}
                InstanceAt::Pruned => page.gone += 1,
            }
            let is_full = page.rows.len() >= select.rows.max(1) || page.groups.len() >= GROUPS_MAX;
            if at + 1 < all && (is_full || started.elapsed() > PAGE_TIME)
                || at + 1 == all && !is_last
            {
                page.next = Some(address);
                break;
            }
        }
        Ok(page)
    }

    /// Returns the state of an instance at `at_ms`, or now.
    fn instance_at(
        &self,
        reader: &dyn StateRead,
        mut view: InstanceView,
        at_ms: Option<u64>,
    ) -> Result<InstanceAt, QueryError> {
        let step = match at_ms {
            // Hybrid logical time ensures that no instance shows an effect without its cause in another shard.
            Some(at_ms) => {
                let until = PointInTime::Turn(HybridTime::new(at_ms, u16::MAX));
                query::last_step_at(reader, &view.address, until)?.unwrap_or(0)
            }
            None => view.step,
        };
        if step == 0 {
            return Ok(match view.history_first {
                1 => InstanceAt::NotStarted,
                _ => InstanceAt::Pruned,
            });
        }
        let is_past = step < view.step;
        if is_past {
            let Some(then) = self.run_until(reader, &view, step)? else {
                return Ok(InstanceAt::Pruned);
            };
            (view.program, view.snapshot, view.status) = then;
            (view.step, view.is_paused, view.backoff_until_ms) = (step, false, None);
        }
        let decode = || query::decoded_program(reader, view.program);
        let Some(program) = self.programs.get(view.program, decode)? else {
            return Ok(InstanceAt::Pruned);
        };
        let run = query::run(&program, &view)?;
        if is_past && run.as_ref().is_some_and(|run| run.phase() != Phase::Ended) {
            view.status = InstanceStatus::Running;
        }
        let states = run.map(|run| run.open_states());
        Ok(InstanceAt::Present(
            Box::new(view),
            states.unwrap_or_default(),
        ))
    }

    /// Replays an instance up to `step`. Returns `None` if the required history was pruned or the replay differs.
    fn run_until(
        &self,
        reader: &dyn StateRead,
        view: &InstanceView,
        step: u64,
    ) -> Result<Option<PastRun>, QueryError> {
        let mut replay = Replay::new(&ENGINE, view.address.clone(), self.limits.clone());
        replay.set_past_limits(query::limits_since(reader)?);
        replay.set_past_time_zones(query::time_zones_since(reader, usize::MAX)?);
        let (mut program, mut status) = (None, InstanceStatus::Running);
        let mut next = view.history_first;
        let load = |replay: &mut Replay<'static>, id| -> Result<(), QueryError> {
            let decode = || query::decoded_program(reader, id);
            if let Some(known) = self.programs.get(id, decode)? {
                replay.add_decoded(id, script::decoded(known));
            }
            Ok(())
        };
        if let Some((at, frame)) = query::frame(reader, &view.address, step)? {
            load(&mut replay, frame.program)?;
            if replay.resume(at, &frame).is_err() {
                return Ok(None);
            }
            (program, next) = (Some(frame.program), at + 1);
        }
        while next <= step {
            let limit = STEPS.min((step - next + 1) as usize);
            let steps = query::history(reader, &view.address, next, limit)?;
            let Some((last, _)) = steps.last() else {
                return Ok(None);
            };
            next = last + 1;
            for (number, record) in &steps {
                if let Some(id) = program_of(record) {
                    load(&mut replay, id)?;
                    program = Some(id);
                }
                if replay.step(*number, record).is_err() {
                    return Ok(None);
                }
                status = match record.outcome {
                    TurnOutcome::Completed => InstanceStatus::Completed,
                    TurnOutcome::Killed => InstanceStatus::Killed,
                    _ => InstanceStatus::Failed,
                };
            }
        }
        let is_same = replay.replayed().first_difference.is_none();
        let program = program.filter(|_| is_same);
        Ok(program.map(|program| (program, replay.snapshot(), status)))
    }
}

impl Selected {
    fn evaluate(&mut self, expression: &StateExpression, view: &InstanceView, states: &[Data]) {
        let seen = match expression.eval_instance(view, states) {
            Ok(seen) => seen,
            Err(why) => {
                self.threw.0 += 1;
                self.threw
                    .1
                    .get_or_insert_with(|| format!("{}: {why}", view.address));
                return;
            }
        };
        match seen.as_array() {
            Some([value, rank]) => self.rows.push(Row {
                address: view.address.clone(),
                value: value.to_json(),
                rank: match rank {
                    Data::Number(rank) => Some(*rank),
                    _ => None,
                },
            }),
            Some([group]) => *self.groups.entry(group.to_json()).or_default() += 1,
            _ => {}
        }
    }
}
