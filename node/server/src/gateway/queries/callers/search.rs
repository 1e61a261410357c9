//! Searches the messages, runs and schedules of one shard for broken calls.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use cluster::message::{Message, ProgramId};
use cluster::query::callers::{candidates, waiting_messages};
use cluster::query::signatures::{Signatures, first_version};
use cluster::query::{self, InstanceView, QueryError};
use cluster::record::InstanceStatus;
use cluster::store::StateRead;
use compiler::CallSites;
use transport::Address;
use vm::Program;
use vm::future_calls::Calls;
use vm::methods::{Signature, call_in};

use super::{BrokenCall, Callers, Certainty, OldCallers};
use crate::gateway::Gateway;

/// The number of a worker's runs that are decoded, and their size.
const RUNS_MAX: usize = 500;
const RUN_BYTES_MAX: usize = 32 << 20;

/// A program, and its calls that the deploy breaks.
struct Analysis {
    program: Arc<Program>,
    sites: CallSites,
    broken: Vec<(u32, BrokenCall)>,
}

impl Analysis {
    /// Returns the broken ones among `calls` and among those of the children that they start.
    fn broken_among(&self, mut calls: Calls) -> BTreeSet<BrokenCall> {
        let mut started = BTreeSet::<String>::new();
        let children = &self.sites.children;
        while let Some((_, child)) = children
            .iter()
            .find(|(at, child)| calls.contains(at) && !started.contains(child))
        {
            started.insert(child.clone());
            calls.extend(self.program.possible_calls(child));
        }
        let broken = self.broken.iter().filter(|(at, _)| calls.contains(at));
        broken.map(|(_, call)| call.clone()).collect()
    }

    fn broken_in(&self, worker: &str) -> BTreeSet<BrokenCall> {
        self.broken_among(self.program.possible_calls(worker))
    }
}

fn uncertain(call: BrokenCall) -> BrokenCall {
    BrokenCall {
        certainty: call.certainty.max(Certainty::Possible),
        ..call
    }
}

struct Search<'a> {
    query: &'a OldCallers,
    gateway: &'a Gateway,
    reader: &'a dyn StateRead,
    analyses: BTreeMap<ProgramId, Rc<Analysis>>,
    found: Callers,
}

pub(super) fn find(
    request: &OldCallers,
    gateway: &Gateway,
    reader: &dyn StateRead,
) -> Result<Callers, QueryError> {
    let mut search = Search {
        query: request,
        gateway,
        reader,
        analyses: BTreeMap::new(),
        found: Callers::new(),
    };
    let workers = request.actors.iter().map(|it| &it.worker);
    if !waiting_messages(reader, workers, |message, is_delayed| {
        search.check_message(message, is_delayed)
    })? {
        for actor in 0..request.actors.len() {
            search.add_unchecked(actor, "messages beyond those that were checked")?;
        }
    }
    for (name, program) in &request.kept {
        for call in search
            .analysis(*program)?
            .iter()
            .flat_map(|it| it.broken_in(name))
        {
            search.add(
                call,
                "deployed code that stays as it is",
                Some(name.clone()),
            );
        }
    }
    let namespace = request.actors.first().map(|it| it.worker.namespace());
    let mut after: Option<Address> = None;
    while let Some(page) =
        query::instance_counts(reader, namespace, after.as_ref())?.filter(|it| !it.is_empty())
    {
        for (worker, counts) in page {
            if counts.running() > 0 {
                search.check_worker(&worker)?;
            }
            after = Some(worker);
        }
    }
    Ok(search.found)
}

impl<'a> Search<'a> {
    fn add(&mut self, call: BrokenCall, kind: &str, example: Option<String>) {
        let kinds = self.found.entry(call).or_default();
        kinds.entry(kind.to_owned()).or_default().extend(example);
    }

    /// Reports every broken method of an actor as one that some callers may use.
    fn add_unchecked(&mut self, actor: usize, kind: &str) -> Result<(), QueryError> {
        let request = self.query;
        let changed = &request.actors[actor];
        for method in changed.old.changed_in(&changed.new) {
            let mut history = self.signatures(actor).history(method, &changed.new)?;
            for written in history.remove(method).unwrap_or_default() {
                if let Some(call) = self.judge(actor, Some(written), None)? {
                    self.add(uncertain(call), kind, None);
                }
            }
        }
        Ok(())
    }

    fn actor_of(&self, address: &Address) -> Option<usize> {
        let worker = address.without_key();
        self.query.actors.iter().position(|it| it.worker == worker)
    }

    fn signatures(&self, actor: usize) -> Signatures<'a> {
        let request = self.query;
        let actor = &request.actors[actor];
        Signatures {
            reader: self.reader,
            worker: &actor.worker,
            deployed: Some(&actor.old),
        }
    }

    /// Applies the rules by which the shard delivers a call. One that already fails must not block further deploys.
    fn judge(
        &self,
        actor: usize,
        written: Option<Signature>,
        count: Option<usize>,
    ) -> Result<Option<BrokenCall>, QueryError> {
        let Some(written) = written else {
            return Ok(None);
        };
        let changed = &self.query.actors[actor];
        let count = count.unwrap_or(written.count());
        let signatures = self.signatures(actor);
        let Some(before) = signatures.route(&changed.old, &written, count, false)? else {
            return Ok(None);
        };
        let certainty = match signatures.route(&changed.new, &written, count, true)? {
            None => Certainty::Certain,
            Some(after) if after.is_doubtful && !before.is_doubtful => Certainty::LacksArgument,
            Some(_) => return Ok(None),
        };
        Ok(Some(BrokenCall {
            actor,
            signature: written.text().to_string(),
            certainty,
        }))
    }

    fn check_message(&mut self, message: &Message, is_delayed: bool) -> Result<(), QueryError> {
        let is_reply = matches!(message.intent, vm::Intent::Reply(_));
        let Some(actor) = self.actor_of(&message.to).filter(|_| !is_reply) else {
            return Ok(());
        };
        let Some((method, count)) = call_in(&message.body.data().unwrap_or_default()) else {
            return Ok(());
        };
        let signatures = self.signatures(actor);
        let written = match signatures.of_message(message)? {
            Some(written) => Some(written),
            None => signatures.latest(&method)?,
        };
        if let Some(call) = self.judge(actor, written, count.or(Some(1)))? {
            let kind = if is_delayed {
                "delayed messages"
            } else {
                "queued messages"
            };
            self.add(call, kind, Some(format!("to {}", message.to)));
        }
        Ok(())
    }

    fn analysis(&mut self, id: ProgramId) -> Result<Option<Rc<Analysis>>, QueryError> {
        if let Some(known) = self.analyses.get(&id) {
            return Ok(Some(Rc::clone(known)));
        }
        let decode = || query::decoded_program(self.reader, id);
        let Some(program) = self
            .gateway
            .programs
            .get(id, decode)?
            .filter(|it| it.is_standard())
        else {
            return Ok(None);
        };
        let sites = compiler::call_sites(&program);
        let mut broken = Vec::new();
        for actor in 0..self.query.actors.len() {
            broken.extend(self.broken_sites(actor, &program, &sites)?);
        }
        let analysis = Rc::new(Analysis {
            program,
            sites,
            broken,
        });
        self.analyses.insert(id, Rc::clone(&analysis));
        Ok(Some(analysis))
    }

    fn broken_sites(
        &self,
        actor: usize,
        program: &Program,
        sites: &CallSites,
    ) -> Result<Vec<(u32, BrokenCall)>, QueryError> {
        let changed = &self.query.actors[actor];
        let is_meant =
            |name: &String| name == changed.worker.name() || changed.aliases.contains(name);
        let is_passed_on = sites
            .passed_on
            .iter()
            .any(|it| it.as_ref().is_none_or(is_meant));
        let exported = || {
            program
                .workers()
                .filter(|it| it.exported)
                .map(|it| it.name.clone())
                .collect()
        };
        let version = first_version(
            self.reader,
            &changed.worker,
            ProgramId(program.hash().0),
            exported,
        )?;
        let mut broken = Vec::new();
        let mut methods = BTreeSet::from_iter(changed.old.changed_in(&changed.new));
        // A name that a rollback has removed can lead to a method that changes.
        let direct = sites
            .methods
            .iter()
            .filter(|it| it.worker.as_ref().is_some_and(is_meant));
        let called = direct.filter_map(|it| it.method.as_deref());
        methods.extend(called.filter(|it| changed.old.method(it).is_none()));
        for method in methods {
            let written = match program.interface(changed.worker.name()) {
                Some(known) => known.method(method).cloned(),
                None => self
                    .signatures(actor)
                    .at_version(method, version.unwrap_or(0))?,
            };
            for site in &sites.methods {
                if site.method.as_deref().is_none_or(|it| it == method)
                    && site.worker.as_ref().map_or(is_passed_on, is_meant)
                    && let Some(call) = self.judge(actor, written.clone(), site.count)?
                {
                    let is_certain = site.method.is_some() && site.worker.is_some();
                    broken.push((site.end, if is_certain { call } else { uncertain(call) }));
                }
            }
        }
        Ok(broken)
    }

    /// Reads the instances of a worker only if one of their programs has a broken call or a schedule.
    fn check_worker(&mut self, worker: &Address) -> Result<(), QueryError> {
        let counts = query::running_by_program(self.reader, worker)?;
        let actor = self.actor_of(worker);
        let mut suspects = BTreeSet::new();
        let mut calls = BTreeSet::new();
        let mut has_schedules = false;
        let mut is_actor = true;
        for id in counts.iter().flat_map(|it| it.keys()) {
            let Some(analysis) = self.analysis(*id)? else {
                continue;
            };
            let broken = analysis.broken_in(worker.name());
            let may_schedule = actor.is_some() && analysis.sites.sets_schedules;
            // A schedule can outlive the code that has set it.
            if actor.is_some() || !broken.is_empty() {
                suspects.insert(*id);
            }
            has_schedules |= may_schedule;
            calls.extend(broken);
            let program = &analysis.program;
            is_actor &= program.rules_of(worker.name()).has_workflows()
                && program
                    .worker(worker.name())
                    .is_some_and(|it| !program.is_workflow(it));
        }
        if counts.is_some() && suspects.is_empty() {
            return Ok(());
        }
        let listed = candidates(self.reader, worker, is_actor && counts.is_some())?;
        let is_suspect = |view: &InstanceView| {
            view.status == InstanceStatus::Running
                && (counts.is_none() || suspects.contains(&view.program))
        };
        let checked = self.check_runs(&listed.instances, is_suspect)?;
        let expected: u64 = counts
            .iter()
            .flatten()
            .filter(|(id, _)| suspects.contains(*id))
            .map(|(_, count)| count)
            .sum();
        if !checked.is_cut && (listed.is_complete || checked.count as u64 >= expected) {
            return Ok(());
        }
        for call in calls {
            self.add(
                uncertain(call),
                "instances beyond those that were checked",
                Some(format!("of {worker}")),
            );
        }
        match actor.filter(|_| has_schedules && (checked.is_cut || !listed.has_all_timers)) {
            Some(actor) => self.add_unchecked(actor, "schedules beyond those that were checked"),
            None => Ok(()),
        }
    }

    fn check_runs(
        &mut self,
        instances: &[Address],
        is_suspect: impl Fn(&InstanceView) -> bool,
    ) -> Result<CheckedRuns, QueryError> {
        let mut count = 0;
        let mut bytes = 0;
        for address in instances {
            if count >= RUNS_MAX || bytes >= RUN_BYTES_MAX {
                return Ok(CheckedRuns {
                    count,
                    is_cut: true,
                });
            }
            if query::instance_without_snapshot(self.reader, address)?
                .is_some_and(|it| is_suspect(&it))
                && let Some(view) = query::instance(self.reader, address)?
            {
                count += 1;
                bytes += view.snapshot.as_ref().map_or(0, |it| it.len());
                self.check_run(&view)?;
            }
        }
        Ok(CheckedRuns {
            count,
            is_cut: false,
        })
    }

    fn check_run(&mut self, view: &InstanceView) -> Result<(), QueryError> {
        let Some(analysis) = self.analysis(view.program)? else {
            return Ok(());
        };
        let Some(run) = query::run(&analysis.program, view)? else {
            return Ok(());
        };
        let is_replaced = self.query.replaced.contains(view.address.name());
        let upgrades = if is_replaced {
            analysis.sites.upgrades.clone()
        } else {
            Calls::new()
        };
        let is_method = run.has_running_handler() && !run.is_workflow(&analysis.program);
        for call in analysis.broken_among(run.future_calls(&analysis.program, &upgrades)) {
            let example = Some(view.address.to_string());
            if is_method {
                self.add(call, "running methods", example);
            } else if is_replaced && self.query.migrates {
                self.add(uncertain(call), "runs, if they cannot migrate", example);
            } else {
                self.add(call, "waiting runs", example);
            }
        }
        let Some(actor) = self.actor_of(&view.address) else {
            return Ok(());
        };
        for message in run.scheduled_calls() {
            let written = self.signatures(actor).of_due_time(&message)?;
            if let Some(call) = self.judge(
                actor,
                written,
                call_in(&message).and_then(|(_, count)| count),
            )? {
                self.add(call, "schedules", Some(format!("of {}", view.address)));
            }
        }
        Ok(())
    }
}

struct CheckedRuns {
    count: usize,
    /// Whether a limit has ended the check.
    is_cut: bool,
}
