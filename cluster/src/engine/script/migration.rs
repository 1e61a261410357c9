//! Implements the engine's `Migration` trait with `vm::migration`.

use std::sync::Arc;

use bytes::Bytes;
use vm::migration::{PastStep, Verdict};

use super::{ScriptRun, effect, script_input};
use crate::engine::{Context, MigratedRun, Migration, Run};
use crate::record::{HistoryRecord, TurnOutcome};

struct ScriptMigration {
    program: Arc<vm::Program>,
    plan: vm::migration::Plan,
}

/// Decodes a plan for a migration to `program`.
pub(super) fn to(program: &Arc<vm::Program>, plan: &[u8]) -> Result<Box<dyn Migration>, String> {
    let plan = vm::migration::Plan::decode(plan).map_err(|error| error.to_string())?;
    let program = Arc::clone(program);
    Ok(Box::new(ScriptMigration { program, plan }))
}

impl Migration for ScriptMigration {
    fn migrate(
        &self,
        run: &dyn Run,
        unconverted: Option<&[u8]>,
        verdict: Option<&[u8]>,
        context: &Context<'_>,
    ) -> Result<MigratedRun, String> {
        let run = run.as_any().downcast_ref::<ScriptRun>();
        let run = run.ok_or("the run does not belong to the script engine")?;
        let context = vm::TurnContext {
            now_ms: context.now_ms,
            seed: context.seed,
            limits: context.limits,
            input: context.input,
            cause: None,
            semantics: context.semantics,
            rows: context.rows,
        };
        let programs = (&*run.program, &*self.program);
        let unconverted = unconverted.map(|snapshot| super::run(&self.program, snapshot));
        let unconverted = unconverted.transpose()?;
        let unconverted = unconverted.as_ref();
        let verdict = verdict.map_or(Ok(Verdict::Planned), Verdict::decode);
        let unpacked = run
            .worker
            .with_maps_of(&self.program, &run.program, &context)?;
        let worker = unpacked.as_ref().unwrap_or(&run.worker);
        let moved = verdict
            .and_then(|verdict| verdict.apply(programs, &self.plan, worker, unconverted, &context));
        let mut moved = moved.map_err(|error| error.to_string())?;
        let tables =
            (moved.worker).redeclare_tables(&self.program, &run.worker, &run.program, &context)?;
        Ok(MigratedRun {
            commits: tables.commits,
            spans: moved.worker.inherit_spans(&run.worker, context.now_ms),
            run: Box::new(ScriptRun::new(&self.program, moved.worker)),
            effects: moved.effects.into_iter().map(effect).collect(),
            is_converted: moved.is_converted,
            notes: moved
                .fields
                .iter()
                .map(ToString::to_string)
                .chain(tables.notes)
                .collect(),
            instructions: moved.used.instructions + tables.instructions,
        })
    }

    fn is_reversal(&self) -> bool {
        self.plan.is_reversal()
    }

    fn needs_unconverted(&self) -> bool {
        self.plan.needs_unconverted()
    }

    fn unconverted_after_reads(
        &self,
        run: &dyn Run,
        converted: &[u8],
        earlier: &[u8],
    ) -> Option<Bytes> {
        let run = run.as_any().downcast_ref::<ScriptRun>()?;
        let converted = super::run(&run.program, converted).ok()?;
        let earlier = super::run(&self.program, earlier).ok()?;
        let restored = run.worker.with_heap_before(&converted, &earlier)?;
        Some(restored.encode(&self.program).into())
    }
}

/// Converts a step of history for a replay, unless it ran no turn or was rolled back.
pub(crate) fn past_turn(step: &HistoryRecord) -> Option<PastStep> {
    let input = Some(&step.input).filter(|input| {
        input.runs_script()
            && !matches!(
                step.outcome,
                TurnOutcome::Trapped(_) | TurnOutcome::Suspended(_)
            )
    })?;
    Some(PastStep::Turn {
        cause: super::cause_of(input),
        input: script_input(input).ok()?,
        now_ms: step.time_ms,
        seed: step.seed,
        id: step.stamp.id.0,
        // Async code has run under only one version that history does not record, which is the last of them.
        semantics: *step.details.semantics.end(),
    })
}

/// Converts a step of history for a replay, if the run has failed or was suspended in its turn.
pub(crate) fn rolled_back_turn(step: &HistoryRecord) -> Option<PastStep> {
    let has_stopped = matches!(
        step.outcome,
        TurnOutcome::Failed(_) | TurnOutcome::Trapped(_) | TurnOutcome::Suspended(_)
    );
    let input = Some(&step.input).filter(|input| has_stopped && input.runs_script())?;
    script_input(input).ok().map(PastStep::RolledBack)
}
