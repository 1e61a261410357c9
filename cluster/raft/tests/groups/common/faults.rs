//! An engine that computes one wrong result on demand, as a bit flip in memory would.

use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use bytes::Bytes;
use cluster::Body;
use cluster::engine::model::{Do, ModelEngine};
use cluster::engine::{
    Context, Engine, Migration, Program, Run, RunView, Thrown, TurnResult, WorkerFacts,
};
use cluster::record::{Failure, KeptState, LabelsRecord, TurnInput};
use transport::Address;
use vm::Limits;
use vm::Semantics;
use vm::spans::{EndedSpan, Ending, SpanError};

/// The amount to add wrongly to the count of the next worker that handles a message, or 0 for no fault.
#[derive(Clone, Default)]
pub struct Fault(Arc<AtomicI64>);

impl Fault {
    /// Makes the next turn add `amount` to its worker's count.
    pub fn arm(&self, amount: i64) {
        self.0.store(amount, Ordering::SeqCst);
    }

    /// Returns whether the fault has been injected.
    pub fn is_injected(&self) -> bool {
        self.0.load(Ordering::SeqCst) == 0
    }

    fn take(&self) -> i64 {
        self.0.swap(0, Ordering::SeqCst)
    }

    /// Returns an engine that injects this fault.
    pub fn engine(&self) -> Arc<dyn Engine> {
        Arc::new(Faulty(self.clone()))
    }
}

struct Faulty(Fault);

impl Engine for Faulty {
    fn load(&self, bytes: &[u8]) -> Result<Arc<dyn Program>, String> {
        let inner = ModelEngine.load(bytes)?;
        let fault = self.0.clone();
        Ok(Arc::new(FaultyProgram { inner, fault }))
    }

    fn loaded(&self, _: cluster::ProgramId) -> Option<Arc<dyn Program>> {
        None
    }
}

struct FaultyProgram {
    inner: Arc<dyn Program>,
    fault: Fault,
}

impl FaultyProgram {
    fn wrap(&self, inner: Box<dyn Run>) -> Box<dyn Run> {
        let fault = self.fault.clone();
        Box::new(FaultyRun { inner, fault })
    }
}

impl Program for FaultyProgram {
    fn worker(&self, name: &str) -> Option<WorkerFacts> {
        self.inner.worker(name)
    }

    fn interface(&self, worker: &str) -> Option<&vm::methods::Interface> {
        self.inner.interface(worker)
    }

    fn is_standard(&self) -> bool {
        self.inner.is_standard()
    }

    fn rules(&self) -> vm::stored::Rules {
        self.inner.rules()
    }

    fn is_fatal(
        &self,
        worker: &str,
        thrown: &Thrown,
        limits: &Limits,
        semantics: Semantics,
    ) -> bool {
        self.inner.is_fatal(worker, thrown, limits, semantics)
    }

    fn is_limited(&self, worker: &str) -> bool {
        self.inner.is_limited(worker)
    }

    fn migration(&self, plan: &[u8]) -> Result<Box<dyn Migration>, String> {
        self.inner.migration(plan)
    }

    fn exported(&self) -> Vec<String> {
        self.inner.exported()
    }

    fn key_of(
        &self,
        worker: &str,
        body: &Body,
        limits: &Limits,
        semantics: Semantics,
        spent: &mut u64,
    ) -> Result<String, Failure> {
        self.inner.key_of(worker, body, limits, semantics, spent)
    }

    fn backoff_after_ms(&self, worker: &str, failures: u32) -> Option<u64> {
        self.inner.backoff_after_ms(worker, failures)
    }

    fn schedule(&self, worker: &str) -> Option<&vm::schedule::Schedule> {
        self.inner.schedule(worker)
    }

    fn start(&self, worker: &str, address: &Address, run: [u8; 16]) -> Option<Box<dyn Run>> {
        let started = self.inner.start(worker, address, run)?;
        Some(self.wrap(started))
    }

    fn resume(&self, snapshot: &[u8]) -> Result<Box<dyn Run>, String> {
        Ok(self.wrap(self.inner.resume(snapshot)?))
    }
}

struct FaultyRun {
    inner: Box<dyn Run>,
    fault: Fault,
}

impl Run for FaultyRun {
    fn turn(&mut self, input: &TurnInput, context: &Context<'_>) -> TurnResult {
        let amount = self.fault.take();
        if amount != 0 {
            let body = Do::body(&[Do::Add(amount)]);
            let wrong = TurnInput::Message {
                body,
                from: None,
                call: None,
            };
            self.inner.turn(&wrong, context);
        }
        self.inner.turn(input, context)
    }

    fn accepts_messages(&self) -> bool {
        self.inner.accepts_messages()
    }

    fn view(&self) -> RunView<'_> {
        self.inner.view()
    }

    fn end_spans(
        &mut self,
        now_ms: u64,
        ending: Ending,
        error: Option<&SpanError>,
    ) -> Vec<EndedSpan> {
        self.inner.end_spans(now_ms, ending, error)
    }

    fn read_part(
        &self,
        part: &vm::reactive::Part,
        context: &vm::QueryContext<'_>,
        spent: &mut u64,
    ) -> Option<Body> {
        self.inner.read_part(part, context, spent)
    }

    fn snapshot(&self) -> Bytes {
        self.inner.snapshot()
    }

    fn copy(&self) -> Box<dyn Run> {
        Box::new(Self {
            inner: self.inner.copy(),
            fault: self.fault.clone(),
        })
    }

    fn roll_back_to(&mut self, before: &dyn Run) {
        self.inner.roll_back_to(before);
    }

    fn kept_states(&self) -> Vec<KeptState> {
        self.inner.kept_states()
    }

    fn labels(
        &mut self,
        limits: &Limits,
        semantics: Semantics,
        spent: &mut u64,
    ) -> Option<LabelsRecord> {
        self.inner.labels(limits, semantics, spent)
    }

    fn as_any(&self) -> &dyn Any {
        self.inner.as_any()
    }
}
