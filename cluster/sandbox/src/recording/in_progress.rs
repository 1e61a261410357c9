//! The stored run with which the recording of an async or class worker begins midway.
//!
//! A restart cannot reproduce suspended calls, so the recording holds the run's snapshot. A snapshot fits only the
//! program that wrote it. To play it against a changed script, the run is migrated first, as a deploy would migrate it.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cluster::engine::{self, script};
use cluster::message::Body;
use serde::{Deserialize, Serialize};
use vm::migration::{AcceptedRisks, NoHistory, Plan};
use vm::{Limits, Program, TurnContext, Worker};

use super::replay::{address, track_timers};
use super::scripts::Script;
use super::{RecordedValue, RecordingError, Step, Subscription};

/// A run between two turns.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunInProgress {
    /// The hash of its program.
    program: String,
    /// The encoded run, in base64.
    snapshot: String,
    /// Its pending timers, as (timer number, due time in milliseconds since 1970).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    timers: Vec<(u64, u64)>,
    /// Its open subscriptions, as (number, source, request).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    sources: Vec<(u64, String, RecordedValue)>,
}

/// A run that is ready to continue in the program that a playback uses.
pub(super) struct ResumedRun {
    pub(super) worker: Worker,
    /// The due times of its timers, by timer number.
    pub(super) timers: BTreeMap<u64, u64>,
}

impl RunInProgress {
    /// Stores a run with its pending timers and open subscriptions.
    #[must_use]
    pub fn of(
        worker: &Worker,
        program: &Program,
        timers: &BTreeMap<u64, u64>,
        sources: &[Subscription],
    ) -> RunInProgress {
        let source = |source: &Subscription| {
            (
                source.watch,
                source.to.to_string(),
                RecordedValue::of(&source.request),
            )
        };
        RunInProgress {
            program: program.hash().to_string(),
            snapshot: STANDARD.encode(worker.encode(program)),
            timers: timers
                .iter()
                .map(|(timer, at_ms)| (*timer, *at_ms))
                .collect(),
            sources: sources.iter().map(source).collect(),
        }
    }

    /// Returns the encoded run, in which a search can find its strings. It is empty if the recording is damaged.
    #[must_use]
    pub fn heap(&self) -> Vec<u8> {
        STANDARD.decode(&self.snapshot).unwrap_or_default()
    }

    /// Decodes the run of `step` for `program`, and migrates it if the recorded program in `scripts` is another one.
    pub(super) fn resume(
        &self,
        step: &Step,
        program: &Program,
        scripts: &[Script],
        rows: &dyn vm::tables::Rows,
    ) -> Result<ResumedRun, RecordingError> {
        let mut timers: BTreeMap<u64, u64> = self.timers.iter().copied().collect();
        if program.hash().to_string() == self.program {
            let worker = self.decode(step, program)?;
            return Ok(ResumedRun { worker, timers });
        }
        let mut scripts = scripts.iter();
        let script = scripts.find(|script| script.runs.contains(&step.run));
        let instance = step.of.clone();
        let old = script
            .ok_or(RecordingError::NoScripts { instance })?
            .compile()?;
        let worker = self.decode(step, &old)?;
        // The recording has no earlier steps to check, and a playback sends nothing.
        let accepted = AcceptedRisks {
            history: true,
            keys: true,
            ..AcceptedRisks::default()
        };
        let plan = Plan::new(&old, program, worker.name(), accepted)?;
        let context = TurnContext {
            now_ms: step.time,
            seed: step.seed.0,
            limits: &Limits::default(),
            input: Some(step.id.0),
            cause: None,
            semantics: vm::semantics::LATEST,
            rows,
        };
        let history = &mut || Err(NoHistory::Pruned);
        let checked = super::rows::migrate([&old, program], &plan, &worker, history, &context);
        let (migrated, _) = checked.outcome.map_err(|reason| {
            RecordingError::LateStart(format!(
                "the recording begins in the middle of a run, and {} cannot be migrated to the changed script after \
                 step {}: {reason}; record it again, or from the start of the run",
                step.of, step.step
            ))
        })?;
        track_timers(&mut timers, &migrated.effects);
        Ok(ResumedRun {
            worker: migrated.worker,
            timers,
        })
    }

    fn decode(&self, step: &Step, program: &Program) -> Result<Worker, RecordingError> {
        let bytes = STANDARD
            .decode(&self.snapshot)
            .map_err(|error| error.to_string());
        bytes
            .and_then(|bytes| script::run(program, &bytes))
            .map_err(|reason| {
                RecordingError::Unreadable(format!(
                    "cannot read the recorded run of {}: {reason}",
                    step.of
                ))
            })
    }

    /// Returns the effects that give a shard the run's timers and subscriptions.
    pub(super) fn pending_effects(
        &self,
        timers: BTreeMap<u64, u64>,
    ) -> Result<Vec<engine::Effect>, RecordingError> {
        let timers = timers
            .into_iter()
            .map(|(timer, at_ms)| Ok(engine::Effect::SetTimer { timer, at_ms }));
        let sources = self.sources.iter().map(|(watch, to, request)| {
            let vm::Address { name, key } = address(to);
            Ok(engine::Effect::Subscribe {
                watch: *watch,
                to: engine::Target { name, key },
                request: Body::from_data(request.data().map_err(RecordingError::Unreadable)?),
            })
        });
        timers.chain(sources).collect()
    }
}
