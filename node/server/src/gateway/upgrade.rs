//! Guards features that require all nodes to run the current release.
//!
//! This node's compiler may produce programs that an earlier release cannot read, which would make replicas diverge. A
//! deploy therefore waits until the latest semantics version is active. While an operator holds the upgrade, it accepts
//! the programs that the previous release can run.

use std::time::Duration;

use cluster::outcome::Rejection;
use cluster::system::{Member, SystemCommand, SystemOutcome};
use cluster::{SystemState, codes};
use vm::Semantics;

use super::{Gateway, GatewayError, HANDOVER_DEADLINE};

/// How long a deploy waits for an upgrade to finish.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(5);

impl Gateway {
    /// Returns whether the active semantics version, and therefore every member, supports `feature`.
    pub(crate) fn supports(&self, feature: fn(Semantics) -> bool) -> bool {
        feature(self.system().semantics)
    }

    /// Waits until the cluster uses the semantics version that this node's compiler targets, or holds the one before. A
    /// single-node cluster does either shortly after an upgrade.
    ///
    /// # Errors
    /// `E-semantics` if nodes of an earlier release are still serving after the timeout.
    pub(crate) async fn await_upgrade(&self) -> Result<(), GatewayError> {
        let mut states = self.groups.system();
        let upgraded = states.wait_for(|state| {
            state.semantics >= vm::semantics::LATEST
                || state.is_upgrade_held() && state.semantics.runs_standard_programs()
        });
        let result = tokio::time::timeout(UPGRADE_TIMEOUT, upgraded).await;
        match result {
            Ok(Ok(_)) => Ok(()),
            _ => Err(self.upgrade_in_progress()),
        }
    }

    /// Like [`Gateway::await_upgrade`], for a deploy of newly compiled programs.
    pub(crate) async fn await_deployable(&self) -> Result<(), GatewayError> {
        let upgraded = self.await_upgrade().await;
        self.require_compiler_target().and(upgraded)
    }

    /// Fails below the oldest semantics version under which newly compiled programs can run.
    pub(crate) fn require_compiler_target(&self) -> Result<(), GatewayError> {
        if self.supports(Semantics::resends_requests) {
            Ok(())
        } else {
            Err(self.needs_upgrade("a deploy"))
        }
    }

    /// Returns the error for a request that nodes of an earlier release cannot process.
    pub(crate) fn upgrade_in_progress(&self) -> GatewayError {
        if self.system().is_upgrade_held() {
            return self.needs_upgrade("this request");
        }
        refused(
            "nodes of an earlier release are still serving and cannot process this request; send it to one of \
             them, or wait for the upgrade to finish"
                .to_owned(),
        )
    }

    /// Returns the error for a feature of a later semantics version. `subject` begins the sentence.
    pub(crate) fn needs_upgrade(&self, subject: &str) -> GatewayError {
        let system = self.system();
        let remedy = if system.is_upgrade_held() {
            "the upgrade is held, so upgrade all nodes, run `troupe cluster finalize` to finish the upgrade, and try again"
        } else {
            "finish the upgrade of all nodes and try again"
        };
        refused(format!(
            "{subject} needs a later semantics version, but version {} is active; {remedy}",
            system.semantics
        ))
    }

    /// Ends the hold and raises the semantics version in one proposal, so that no member can take up the hold between
    /// the two.
    ///
    /// # Errors
    /// `E-semantics` if a member lacks the version, or is silent and may therefore have returned to the previous release.
    pub(crate) async fn finalize_upgrade(&self, to: u32) -> Result<(), GatewayError> {
        let status = self.groups.status().await;
        let silent = status.nodes.iter().filter(|node| node.is_silent);
        let silent: Vec<&str> = silent.map(|node| node.member.name.as_str()).collect();
        if !silent.is_empty() {
            return Err(refused(format!(
                "cannot finalize the upgrade while members are silent: {}; start them, or drain and remove them",
                silent.join(", ")
            )));
        }
        let commands = finalizing(&self.system(), to)?;
        let unknown = |detail: String| GatewayError::Unavailable {
            detail: format!("{detail}; run `troupe cluster finalize` again"),
            unknown: true,
        };
        let outcomes = self
            .groups
            .propose_system(commands, HANDOVER_DEADLINE)
            .await;
        let mut outcomes = outcomes.map_err(|error| unknown(error.to_string()))?;
        if let Some(SystemOutcome::Rejected(refusal)) = outcomes.pop() {
            return Err(GatewayError::Refused(refusal));
        }
        let mut states = self.groups.system();
        let raised = states.wait_for(|state| state.semantics >= Semantics::new(to));
        let result = tokio::time::timeout(UPGRADE_TIMEOUT, raised).await;
        match result {
            Ok(Ok(_)) => Ok(()),
            _ => Err(unknown("this node lags behind the system group".to_owned())),
        }
    }
}

/// Returns the commands that record the versions that the members support, and then activate one.
fn finalizing(system: &SystemState, to: u32) -> Result<Vec<SystemCommand>, GatewayError> {
    let mut commands = Vec::new();
    let mut lacking = Vec::new();
    for member in system.members.values() {
        let semantics = system.supported_by(member);
        if !semantics.contains(Semantics::new(to)) {
            lacking.push(format!("{} supports {semantics}", member.name));
        } else if semantics != member.semantics {
            commands.push(SystemCommand::Join(Member {
                semantics,
                ..member.clone()
            }));
        }
    }
    if !lacking.is_empty() {
        return Err(refused(format!(
            "semantics version {to} is not supported by every member: {}",
            lacking.join(", ")
        )));
    }
    commands.push(SystemCommand::RaiseSemantics {
        to: Semantics::new(to),
    });
    Ok(commands)
}

fn refused(message: String) -> GatewayError {
    GatewayError::Refused(Rejection::new(codes::SEMANTICS, message))
}
