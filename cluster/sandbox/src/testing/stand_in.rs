//! Stand-ins: stub instances that publish the values a test sets for other workers' states or for reactive functions.
//!
//! The shard treats stand-ins as ordinary instances, so subscriptions to them behave as in a cluster. A reactive
//! function whose result was set remains a stand-in when it restarts.

use std::any::Any;
use std::sync::Arc;

use bytes::Bytes;
use cluster::engine::{
    Context, Effect, Engine, MigratedRun, Migration, Program, Run, RunView, Target, Thrown,
    TurnResult, WorkerFacts, script,
};
use cluster::message::Body;
use cluster::record::{Failure, KeptState, LabelsRecord, TurnInput};
use transport::{Address, Namespace};
use vm::Semantics;
use vm::reactive::Part;
use vm::schedule::Schedule;
use vm::spans::{EndedSpan, Ending, SpanError};
use vm::{CallId, Data, Intent, Limits};

use super::overrides::SourceOverrides;
use crate::event::data;

/// The bytes that identify the program of stub instances. A stub's snapshot is these bytes followed by its address.
pub(super) const PROGRAM: &[u8] = b"stand-in of a test:";

/// A reserved subscription number that notifies an instance that the test has overridden it.
pub(super) const OVERRIDE_WATCH: u64 = u64::MAX;

/// Runs the program under test and stand-ins.
pub(super) struct TestEngine {
    pub(super) program: Arc<vm::Program>,
    pub(super) overrides: SourceOverrides,
}

impl Engine for TestEngine {
    /// Returns the stub program if `bytes` is `PROGRAM`. The program under test is already decoded, unlike a fix.
    fn load(&self, bytes: &[u8]) -> Result<Arc<dyn Program>, String> {
        let script = if bytes == PROGRAM {
            None
        } else if *blake3::hash(bytes).as_bytes() == self.program.hash().0 {
            Some(script::decoded(Arc::clone(&self.program)))
        } else {
            Some(script::ScriptEngine.load(bytes)?)
        };
        let overrides = self.overrides.clone();
        Ok(Arc::new(Tested { script, overrides }))
    }

    fn loaded(&self, _: cluster::ProgramId) -> Option<Arc<dyn Program>> {
        None
    }
}

/// The program under test, or that of the stand-ins if `script` is `None`.
struct Tested {
    script: Option<Arc<dyn Program>>,
    overrides: SourceOverrides,
}

impl Tested {
    fn run(&self, kind: Kind) -> Box<dyn Run> {
        let overrides = self.overrides.clone();
        Box::new(TestedRun { kind, overrides })
    }
}

impl Program for Tested {
    fn worker(&self, name: &str) -> Option<WorkerFacts> {
        match &self.script {
            Some(script) => script.worker(name),
            None => Some(WorkerFacts::default()),
        }
    }

    fn interface(&self, worker: &str) -> Option<&vm::methods::Interface> {
        self.script.as_ref()?.interface(worker)
    }

    fn is_standard(&self) -> bool {
        self.script
            .as_ref()
            .is_some_and(|script| script.is_standard())
    }

    fn is_limited(&self, worker: &str) -> bool {
        self.script
            .as_ref()
            .is_some_and(|script| script.is_limited(worker))
    }

    fn rules(&self) -> vm::stored::Rules {
        self.script
            .as_ref()
            .map(|script| script.rules())
            .unwrap_or_default()
    }

    fn migration(&self, plan: &[u8]) -> Result<Box<dyn Migration>, String> {
        let script = self.script.as_ref().ok_or("a stand-in cannot migrate")?;
        Ok(Box::new(TestedMigration(script.migration(plan)?)))
    }

    fn exported(&self) -> Vec<String> {
        let script = self.script.as_ref();
        script.map_or_else(Vec::new, |script| script.exported())
    }

    fn key_of(
        &self,
        worker: &str,
        body: &Body,
        limits: &Limits,
        semantics: Semantics,
        spent: &mut u64,
    ) -> Result<String, Failure> {
        match &self.script {
            Some(script) => script.key_of(worker, body, limits, semantics, spent),
            None => Err(Failure::new(
                cluster::codes::KEY_FAILED,
                "a stand-in has no keys",
            )),
        }
    }

    fn backoff_after_ms(&self, worker: &str, failures: u32) -> Option<u64> {
        self.script.as_ref()?.backoff_after_ms(worker, failures)
    }

    fn is_fatal(
        &self,
        worker: &str,
        thrown: &Thrown,
        limits: &Limits,
        semantics: Semantics,
    ) -> bool {
        let script = self.script.as_ref();
        script.is_some_and(|script| script.is_fatal(worker, thrown, limits, semantics))
    }

    fn later_names(&self, worker: &str) -> &[String] {
        let script = self.script.as_ref();
        script.map(|it| it.later_names(worker)).unwrap_or_default()
    }

    fn schedule(&self, worker: &str) -> Option<&Schedule> {
        self.script.as_ref()?.schedule(worker)
    }

    fn start(&self, worker: &str, address: &Address, run: [u8; 16]) -> Option<Box<dyn Run>> {
        let script = self
            .script
            .as_ref()
            .filter(|_| !self.overrides.has(address));
        let kind = match script {
            Some(script) => Kind::Script(script.start(worker, address, run)?),
            None => Kind::StandIn(address.clone()),
        };
        Some(self.run(kind))
    }

    fn resume(&self, snapshot: &[u8]) -> Result<Box<dyn Run>, String> {
        let kind = match (snapshot.strip_prefix(PROGRAM), &self.script) {
            (Some(address), _) => {
                let text = str::from_utf8(address).map_err(|error| error.to_string())?;
                let address = Address::parse(Namespace::default(), text);
                Kind::StandIn(address.map_err(|error| error.to_string())?)
            }
            (None, Some(script)) => Kind::Script(script.resume(snapshot)?),
            (None, None) => return Err("not the snapshot of a stand-in".to_owned()),
        };
        Ok(self.run(kind))
    }
}

struct TestedMigration(Box<dyn Migration>);

impl Migration for TestedMigration {
    fn migrate(
        &self,
        run: &dyn Run,
        unconverted: Option<&[u8]>,
        verdict: Option<&[u8]>,
        context: &Context<'_>,
    ) -> Result<MigratedRun, String> {
        let Some(TestedRun {
            kind: Kind::Script(run),
            overrides,
        }) = run.as_any().downcast_ref()
        else {
            return Err("a stand-in cannot migrate".to_owned());
        };
        let mut moved = self.0.migrate(&**run, unconverted, verdict, context)?;
        moved.run = Box::new(TestedRun {
            kind: Kind::Script(moved.run),
            overrides: overrides.clone(),
        });
        Ok(moved)
    }

    fn is_reversal(&self) -> bool {
        self.0.is_reversal()
    }

    fn needs_unconverted(&self) -> bool {
        self.0.needs_unconverted()
    }

    fn unconverted_after_reads(
        &self,
        run: &dyn Run,
        converted: &[u8],
        earlier: &[u8],
    ) -> Option<Bytes> {
        let Kind::Script(run) = &run.as_any().downcast_ref::<TestedRun>()?.kind else {
            return None;
        };
        self.0.unconverted_after_reads(&**run, converted, earlier)
    }
}

/// A run that executes its script until the test overrides its value, and then acts as a stub.
struct TestedRun {
    kind: Kind,
    overrides: SourceOverrides,
}

enum Kind {
    Script(Box<dyn Run>),
    StandIn(Address),
}

impl TestedRun {
    /// Turns the run into a stub, and closes the subscriptions whose numbers are listed in `reads`.
    fn become_stand_in(&mut self, address: &Address, reads: &Data) -> TurnResult {
        let mut ran = TurnResult::waiting();
        if let Kind::Script(_) = self.kind {
            let reads = reads.as_array().unwrap_or_default().iter();
            let numbers = reads.filter_map(|read| match read {
                Data::Number(number) => Some(*number as u64),
                _ => None,
            });
            ran.effects = numbers.map(|watch| Effect::Unsubscribe { watch }).collect();
            self.kind = Kind::StandIn(address.clone());
        }
        ran
    }

    /// Handles an input of a stub instance: forwards a call to the test's mock services, and forwards the mock's reply
    /// to the original caller.
    fn forward(&self, address: &Address, input: &TurnInput) -> TurnResult {
        let mut ran = TurnResult::waiting();
        let (to, body, intent) = match input {
            TurnInput::Message {
                body,
                from: Some(from),
                call: Some(call),
            } => {
                self.overrides.store_caller(*call, from);
                (Some(address.without_key()), body, Intent::Call(*call))
            }
            TurnInput::Reply { call, body, .. } => (
                self.overrides.take_caller(*call),
                body,
                Intent::Reply(*call),
            ),
            _ => return ran,
        };
        ran.effects.extend(to.map(|to| Effect::Send {
            to: Some(Target {
                name: to.name().to_owned(),
                key: to.key().map(str::to_owned),
            }),
            body: body.clone(),
            intent,
        }));
        ran
    }
}

impl Run for TestedRun {
    fn turn(&mut self, input: &TurnInput, context: &Context<'_>) -> TurnResult {
        if let TurnInput::SourceUpdate {
            watch: CallId {
                number: OVERRIDE_WATCH,
                ..
            },
            body,
            from: Some(address),
            ..
        } = input
        {
            return self.become_stand_in(address, &data(body));
        }
        // The shard reports a source without an instance as version 0. If the test has yet to set it, its value is unknown.
        if let TurnInput::SourceUpdate {
            from: Some(source),
            version: 0,
            ..
        } = input
            && self.overrides.is_unset(source)
        {
            return TurnResult::waiting();
        }
        match &mut self.kind {
            Kind::Script(run) => run.turn(input, context),
            Kind::StandIn(address) => {
                let address = address.clone();
                self.forward(&address, input)
            }
        }
    }

    fn accepts_messages(&self) -> bool {
        match &self.kind {
            Kind::Script(run) => run.accepts_messages(),
            Kind::StandIn(address) => !self.overrides.is_function(address),
        }
    }

    fn view(&self) -> RunView<'_> {
        match &self.kind {
            Kind::Script(run) => run.view(),
            Kind::StandIn(_) => RunView::default(),
        }
    }

    fn end_spans(
        &mut self,
        now_ms: u64,
        ending: Ending,
        error: Option<&SpanError>,
    ) -> Vec<EndedSpan> {
        match &mut self.kind {
            Kind::Script(run) => run.end_spans(now_ms, ending, error),
            Kind::StandIn(_) => Vec::new(),
        }
    }

    fn snapshot(&self) -> Bytes {
        match &self.kind {
            Kind::Script(run) => run.snapshot(),
            Kind::StandIn(address) => {
                let address = address.to_string();
                Bytes::from([PROGRAM, address.as_bytes()].concat())
            }
        }
    }

    fn copy(&self) -> Box<dyn Run> {
        let kind = match &self.kind {
            Kind::Script(run) => Kind::Script(run.copy()),
            Kind::StandIn(address) => Kind::StandIn(address.clone()),
        };
        let overrides = self.overrides.clone();
        Box::new(TestedRun { kind, overrides })
    }

    fn roll_back_to(&mut self, before: &dyn Run) {
        let before = before.as_any().downcast_ref::<TestedRun>();
        if let (Kind::Script(run), Some(Kind::Script(before))) =
            (&mut self.kind, before.map(|before| &before.kind))
        {
            run.roll_back_to(&**before);
        }
    }

    fn kept_states(&self) -> Vec<KeptState> {
        match &self.kind {
            Kind::Script(run) => run.kept_states(),
            Kind::StandIn(_) => Vec::new(),
        }
    }

    fn read_part(
        &self,
        part: &Part,
        context: &vm::QueryContext<'_>,
        spent: &mut u64,
    ) -> Option<Body> {
        match &self.kind {
            Kind::Script(run) => run.read_part(part, context, spent),
            Kind::StandIn(address) => Some(Body::from_data(self.overrides.value(address, part))),
        }
    }

    fn labels(
        &mut self,
        limits: &Limits,
        semantics: Semantics,
        spent: &mut u64,
    ) -> Option<LabelsRecord> {
        match &mut self.kind {
            Kind::Script(run) => run.labels(limits, semantics, spent),
            Kind::StandIn(_) => None,
        }
    }

    fn as_any(&self) -> &dyn Any {
        self
    }
}
