//! Computes migration plans on a blocking thread, and keeps the latest. A dry run, a deploy and its job need the same.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use cluster::message::ProgramId;
use parking_lot::Mutex;
use transport::Address;
use vm::Program;
use vm::migration::{AcceptedRisks, ManualPair, Plan, RenamedInputs};

use super::{Gateway, GatewayError};

const COUNT_MAX: usize = 512;
const BYTES_MAX: usize = 16 << 20;

/// The encoded plans and their findings by the hash of everything that determines them, oldest first.
#[derive(Default)]
pub(super) struct PlanCache(Mutex<VecDeque<(blake3::Hash, Bytes)>>);

impl PlanCache {
    fn get(&self, key: blake3::Hash) -> Option<Bytes> {
        let plans = self.0.lock();
        plans
            .iter()
            .find(|entry| entry.0 == key)
            .map(|entry| entry.1.clone())
    }

    fn insert(&self, key: blake3::Hash, plan: Bytes) {
        let mut plans = self.0.lock();
        plans.push_back((key, plan));
        while plans.len() > COUNT_MAX
            || plans.iter().map(|entry| entry.1.len()).sum::<usize>() > BYTES_MAX
        {
            plans.pop_front();
        }
    }
}

/// A plan from one program.
pub(crate) struct MigrationPath {
    pub(crate) old: Arc<Program>,
    pub(crate) plan: Plan,
    pub(crate) encoded: Bytes,
    /// Whether the plan reverses a deploy.
    pub(crate) is_back: bool,
}

fn invalid(error: &dyn std::fmt::Display) -> GatewayError {
    GatewayError::BadRequest(error.to_string())
}

fn may_skip_version(old: &Program, new: &Program, worker: &str) -> bool {
    let version = |program: &Program| Some(program.worker(worker)?.class()?.version);
    let both = version(old).zip(version(new));
    both.is_some_and(|(was, is)| is.saturating_sub(was) > 1)
}

fn renamed_inputs(old: &Program, new: &Program, worker: &str) -> Option<RenamedInputs> {
    // The comparison parses both programs, which the many actors of a project need not wait for.
    old.worker(worker)
        .filter(|it| it.is_async() && (it.class().is_none() || old.is_workflow(it)))?;
    let renamed = compiler::input_change(old, new, worker)?.renamed;
    (!renamed.required.is_empty()).then_some(renamed)
}

impl Gateway {
    /// Returns the findings of `inspect`, which may depend only on the plan and its programs. `topic` identifies it.
    pub(crate) async fn inspect_plan(
        &self,
        topic: &str,
        path: MigrationPath,
        inspect: impl FnOnce(&MigrationPath) -> Vec<String> + Send + 'static,
    ) -> Result<Vec<String>, GatewayError> {
        let key = format!("{topic} {}", blake3::hash(&path.encoded));
        let key = blake3::hash(key.as_bytes());
        if let Some(encoded) = self.plans.get(key) {
            return serde_json::from_slice(&encoded).map_err(|error| invalid(&error));
        }
        let inspection = tokio::task::spawn_blocking(move || inspect(&path));
        let findings = inspection.await.map_err(|error| invalid(&error))?;
        let encoded = serde_json::to_vec(&findings).map_err(|error| invalid(&error))?;
        self.plans.insert(key, encoded.into());
        Ok(findings)
    }

    /// Plans the migration of a worker. If a rollback has undone `old`, the plan also reverses that deploy.
    pub(crate) async fn plan_migration(
        &self,
        name: &Address,
        old: &Arc<Program>,
        new: &Arc<Program>,
        mut accepted: AcceptedRisks,
        pairs: &[ManualPair],
    ) -> Result<MigrationPath, GatewayError> {
        let lineage = self.lineage(name, new).await?;
        let way = lineage.way_back(ProgramId(old.hash().0));
        // Other workers reverse a deploy only in `troupe rollback`.
        let way = way.filter(|_| accepted.back || new.rules_of(name.name()).has_workflows());
        accepted.back |= way.is_some();
        let system = self.system();
        let semantics = system.semantics;
        let mut way = way.unwrap_or_default();
        if !accepted.back && may_skip_version(old, new, name.name()) {
            way = lineage.since(ProgramId(old.hash().0));
        }
        way.retain(|id| system.programs.contains_key(id));
        let hashes: Vec<[u8; 32]> = way
            .iter()
            .map(|id| id.0)
            .chain([old.hash().0, new.hash().0])
            .collect();
        let worker = name.name().to_owned();
        let key = format!("{hashes:?} {worker:?} {accepted:?} {pairs:?} {semantics}");
        let key = blake3::hash(key.as_bytes());
        let encoded = if let Some(encoded) = self.plans.get(key) {
            encoded
        } else {
            let mut via = Vec::new();
            for id in way {
                via.push(self.program(id, name).await?);
            }
            let old = Arc::clone(old);
            let new = Arc::clone(new);
            let pairs = pairs.to_vec();
            let planning = tokio::task::spawn_blocking(move || {
                let via: Vec<&Program> = via.iter().map(Arc::as_ref).collect();
                let plan = Plan::through(&old, &via, &new, &worker, accepted, &pairs);
                let inputs = renamed_inputs(&old, &new, &worker).filter(|_| !accepted.shape);
                let plan = plan.map(|plan| plan.with_renamed_inputs(inputs));
                plan.map(|plan| Bytes::from(plan.for_semantics(semantics).encode()))
            });
            let planned = planning.await.map_err(|error| invalid(&error))?;
            let encoded = planned.map_err(|error| invalid(&error))?;
            self.plans.insert(key, encoded.clone());
            encoded
        };
        Ok(MigrationPath {
            old: Arc::clone(old),
            plan: Plan::decode(&encoded).map_err(|error| invalid(&error))?,
            encoded,
            is_back: accepted.back,
        })
    }
}
