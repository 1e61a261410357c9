//! Evaluates a query expression over a worker's instances, on a node that holds their shard.
//!
//! Only matching rows cross the network. A page takes milliseconds, so a query does not starve other requests.

mod members;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use cluster::ProgramId;
use cluster::engine::script;
use cluster::query::{self, InstanceView, PointInTime, QueryError};
use cluster::record::{InstanceStatus, TurnOutcome};
use cluster::replay::Replay;
use cluster::store::StateRead;
use cluster::tables::PastRows;
use serde::{Deserialize, Serialize};
use transport::{Address, HybridTime};
use vm::tables::{Cursor, Rows, Selection};
use vm::worker::Phase;
use vm::{Data, Program, QueryContext, QueryReader, Worker};

use crate::gateway::replaying::{ENGINE, program_of};
use crate::gateway::{Gateway, StateExpression};
use members::Words;
pub use members::with_members;

/// The maximum number of instances scanned per page.
const PAGE: usize = 256;
/// The time limit of a page. At least one instance is always scanned.
const PAGE_TIME: Duration = Duration::from_millis(20);
/// The number of history steps read per batch during a replay.
const STEPS: usize = 256;
/// The maximum number of groups per page.
const GROUPS_MAX: usize = 10_000;

/// A query over the instances of a worker.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Select {
    /// The name of the worker.
    pub name: Address,
    /// Whether that is the address of the only instance to read.
    pub is_single: bool,
    /// Where the previous page has ended.
    pub after: Option<Position>,
    /// A function of the state or the row, and of the instance. For a match, it returns `{ value, rank }` or `{ group, sum }`.
    pub expression: String,
    /// The table whose rows are evaluated instead of the state.
    pub table: Option<TableRange>,
    /// The time at which to evaluate the query, in Unix milliseconds; `None` for now.
    pub at_ms: Option<u64>,
    /// The maximum number of rows. Does not limit grouping.
    pub rows: usize,
}

/// A range of the rows in one table of each instance.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct TableRange {
    /// The field that holds the table.
    pub field: String,
    /// The rows and their order.
    pub selection: Selection,
}

/// The last thing that a page has read.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Position {
    /// The instance.
    pub instance: Address,
    /// The further rows of the instance, if it has any. They are of the same state as the earlier ones.
    pub row: Option<Cursor>,
}

/// A page of query results.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Selected {
    /// The number of instances scanned.
    pub scanned: u64,
    /// The number of rows scanned.
    pub scanned_rows: u64,
    /// The matching instances or rows.
    pub rows: Vec<Row>,
    /// The number of matches in each group, keyed by the group's JSON.
    pub groups: BTreeMap<String, u64>,
    /// The sum in each group.
    pub sums: BTreeMap<String, f64>,
    /// The number of instances or rows for which the expression threw, and the first error.
    pub threw: (u64, Option<String>),
    /// The reason why a table could not be read to its end.
    pub unreadable: Option<String>,
    /// The number of instances whose history at `at_ms` is no longer retained.
    pub gone: u64,
    /// The cursor of the next page; `None` on the last page.
    pub next: Option<Position>,
}

/// A matching instance.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Row {
    /// The instance.
    pub address: Address,
    /// The key of the row, as JSON.
    pub key: Option<String>,
    /// The selected value, as JSON.
    pub value: String,
    /// The value to rank by, if any.
    pub rank: Option<f64>,
}

/// The program, snapshot and status of a run at a past step.
type PastRun = (ProgramId, Option<Bytes>, InstanceStatus);

struct Present {
    view: InstanceView,
    program: Arc<Program>,
    run: Option<Worker>,
}

/// A page that is being filled.
struct Scan<'a> {
    select: &'a Select,
    expression: &'a StateExpression,
    words: Words<'a>,
    context: QueryContext<'a>,
    started: Instant,
    deadline: Instant,
    page: Selected,
}

/// The state of an instance at the time of a query.
enum InstanceAt {
    Present(Box<Present>),
    NotStarted,
    Pruned,
}

/// Returns the instances that one page of a query may examine.
fn candidates(reader: &dyn StateRead, select: &Select) -> Result<Vec<InstanceView>, QueryError> {
    let (name, after) = (&select.name, select.after.as_ref());
    Ok(match after {
        Some(after) if after.row.is_some() => {
            Vec::from_iter(query::instance(reader, &after.instance)?)
        }
        _ if select.is_single => Vec::from_iter(query::instance(reader, name)?),
        _ => query::instances(
            reader,
            name.namespace(),
            Some(name),
            after.map(|it| &it.instance),
            PAGE,
        )?,
    })
}

impl Gateway {
    /// Executes one page of a query on a local replica.
    pub(super) fn select_local(
        &self,
        reader: &dyn StateRead,
        select: &Select,
    ) -> Result<Selected, QueryError> {
        let expression = match self.expressions.get(&select.expression) {
            Ok(expression) => expression,
            Err(error) => {
                let threw = (1, Some(error.to_string()));
                return Ok(Selected {
                    threw,
                    ..Selected::default()
                });
            }
        };
        let rows = PastRows::new(reader);
        let mut scan = Scan {
            select,
            expression: &expression,
            words: Words::of(&select.expression),
            context: QueryContext {
                reader: QueryReader::Client,
                now_ms: select.at_ms.unwrap_or_else(|| self.now_ms()),
                limits: &self.limits,
                semantics: vm::semantics::LATEST,
                rows: &rows,
            },
            started: Instant::now(),
            deadline: Instant::now() + PAGE_TIME,
            page: Selected::default(),
        };
        let after = select.after.as_ref();
        let mut last_row = after.and_then(|it| it.row.clone());
        let is_one = select.is_single || last_row.is_some();
        let found = candidates(reader, select)?;
        let is_last = select.is_single || !is_one && found.len() < PAGE;
        let mut position = after.map(|it| Position {
            row: None,
            ..it.clone()
        });
        let mut remaining = found.len();
        for mut view in found {
            let (instance, last_row) = (view.address.clone(), last_row.take());
            scan.page.scanned += u64::from(last_row.is_none());
            let cursor = match last_row {
                Some(cursor) => scan.resume(reader, &view, cursor)?,
                None => match self.instance_at(reader, view.clone(), select.at_ms, &rows)? {
                    InstanceAt::Present(present) => {
                        let cursor = scan.add(&present);
                        view = present.view;
                        cursor
                    }
                    InstanceAt::NotStarted => None,
                    InstanceAt::Pruned => {
                        scan.page.gone += 1;
                        None
                    }
                },
            };
            let row = cursor.and_then(|it| scan.add_rows(&view, it));
            remaining -= usize::from(row.is_none());
            let is_within = row.is_some();
            position = Some(Position { instance, row });
            if is_within || scan.is_over() {
                break;
            }
        }
        scan.page.next = position.filter(|_| remaining > 0 || !is_last);
        Ok(scan.page)
    }

    /// Returns the state of an instance at `at_ms`, or now.
    fn instance_at(
        &self,
        reader: &dyn StateRead,
        mut view: InstanceView,
        at_ms: Option<u64>,
        rows: &dyn Rows,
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
            let Some(then) = self.run_until(reader, &view, step, rows)? else {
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
        Ok(InstanceAt::Present(Box::new(Present {
            view,
            program,
            run,
        })))
    }

    /// Replays an instance up to `step`. Returns `None` if the required history was pruned or the replay differs.
    fn run_until(
        &self,
        reader: &dyn StateRead,
        view: &InstanceView,
        step: u64,
        rows: &dyn Rows,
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
                if replay.step(*number, record, rows).is_err() {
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

impl Scan<'_> {
    fn is_over(&self) -> bool {
        self.page.rows.len() >= self.select.rows.max(1)
            || self.page.groups.len() >= GROUPS_MAX
            || Instant::now() > self.deadline
    }

    /// Evaluates the state of an instance, or returns the rows to evaluate instead.
    fn add(&mut self, present: &Present) -> Option<Cursor> {
        let result = match (&self.select.table, &present.run) {
            (None, _) => self.add_state(present).map(|()| None),
            // An actor that has deleted itself has no rows.
            (Some(range), Some(run)) if !run.is_deleted() => {
                run.cursor_of_table(&range.field, &range.selection)
            }
            (Some(_), _) => Ok(None),
        };
        result.unwrap_or_else(|why| {
            self.page.add_error(&present.view, &why);
            None
        })
    }

    fn add_state(&mut self, present: &Present) -> Result<(), String> {
        let Present { view, program, run } = present;
        let states = run.as_ref().map(Worker::open_states).unwrap_or_default();
        let state = states.first().cloned().unwrap_or_default();
        let members = run
            .as_ref()
            .map(|run| self.words.members(run, program, &state, &self.context));
        let steps = run
            .iter()
            .filter(|_| self.words.contains("steps"))
            .flat_map(|run| run.waiting_steps(program));
        let more = [
            ("states", Data::array(states)),
            ("members", members.unwrap_or(Ok(Data::Undefined))),
            ("steps", Data::array(steps.map(Data::text).collect())),
        ];
        let more = more
            .into_iter()
            .map(|(name, value)| value.map(|it| (name, it)));
        let more = more
            .collect::<Result<_, _>>()
            .map_err(|error| error.to_string())?;
        let seen = self.expression.eval_instance(view, state, more)?;
        self.page.add_match(view, None, &seen)
    }

    /// Returns the cursor of an earlier page if it is for a table of the instance. A client can have changed it.
    fn resume(
        &mut self,
        reader: &dyn StateRead,
        view: &InstanceView,
        cursor: Cursor,
    ) -> Result<Option<Cursor>, QueryError> {
        if query::has_table(reader, &view.address, cursor.version.table)? {
            return Ok(Some(cursor));
        }
        self.page.set_unreadable(view, "they have been removed");
        Ok(None)
    }

    /// Evaluates rows, and returns the rest if the page ends before them.
    fn add_rows(&mut self, view: &InstanceView, mut cursor: Cursor) -> Option<Cursor> {
        let mut is_first = self.page.scanned_rows == 0;
        loop {
            let entries = cursor.page(self.context.rows);
            let entries = entries.inspect_err(|why| self.page.set_unreadable(view, why));
            let entries = entries.ok().filter(|it| !it.is_empty())?;
            // Each page must first undo the later changes of the table, so it runs at least as long as that has taken.
            if std::mem::take(&mut is_first) {
                self.deadline = self.deadline.max(Instant::now() + self.started.elapsed());
            }
            for entry in entries {
                let key = entry.own_key();
                self.page.scanned_rows += 1;
                let seen = entry.row.value().and_then(|row| {
                    self.expression
                        .eval_instance(view, row.to_plain(), vec![("row", key.clone())])
                });
                if let Err(why) = seen.and_then(|it| self.page.add_match(view, Some(&key), &it)) {
                    self.page
                        .add_error(view, &format!("the row {}: {why}", key.to_json()));
                }
                cursor.pass(&entry);
                if self.is_over() {
                    return Some(cursor);
                }
            }
        }
    }
}

impl Selected {
    fn set_unreadable(&mut self, view: &InstanceView, why: &str) {
        self.unreadable = Some(format!(
            "the rows of {} cannot be read: {why}",
            view.address
        ));
    }

    fn add_error(&mut self, view: &InstanceView, why: &str) {
        self.threw.0 += 1;
        self.threw
            .1
            .get_or_insert_with(|| format!("{}: {why}", view.address));
    }

    fn add_match(
        &mut self,
        view: &InstanceView,
        key: Option<&Data>,
        seen: &Data,
    ) -> Result<(), String> {
        let part = |name| seen.property(name).cloned().unwrap_or_default();
        let number = |name| match part(name) {
            Data::Number(number) => Some(number),
            _ => None,
        };
        if !seen.is_truthy() {
            return Ok(());
        }
        if seen.property("sum").is_none() {
            self.rows.push(Row {
                address: view.address.clone(),
                key: key.map(Data::to_json),
                value: part("value").to_json(),
                rank: number("rank"),
            });
            return Ok(());
        }
        let sum = number("sum").ok_or("the value to sum is no number")?;
        let group = part("group").to_json();
        *self.sums.entry(group.clone()).or_default() += sum;
        *self.groups.entry(group).or_default() += 1;
        Ok(())
    }
}
