//! Gives one run of a previewed group the operator's decision, if it is still in the previewed suspension.

use api::{ResumeDecision, UndecidedRequest};
use cluster::command::{Command, Idempotency, MigrateChecked, ResumeRequest, Suspension};
use cluster::outcome::Rejection;
use cluster::query::InstanceView;
use cluster::record::{DisplayStatus, Failure};
use cluster::{Body, codes};
use serde::{Deserialize, Serialize};
use transport::Address;
use vm::Program;

use super::{ResumePlans, awaits_decision};
use crate::gateway::{Consistency, Delivery, Gateway, GatewayError};

/// The property of a decision that forbids a new idempotency key.
const KEEP_KEY: &str = "keepKey";

/// The decision of a batch, as its job stores it.
#[derive(Serialize, Deserialize)]
pub(crate) struct GroupDecision {
    pub(crate) decision: ResumeDecision,
    pub(crate) renew_keys: bool,
    pub(crate) keep_program: bool,
}

impl GroupDecision {
    fn must_keep_keys(&self) -> bool {
        matches!(self.decision, ResumeDecision::Resend) && !self.renew_keys
    }
}

/// Returns the suspension of a run that waits for a decision.
pub(crate) fn undecided_suspension(view: &InstanceView) -> Option<Suspension> {
    let is_waiting = view.display_status() == DisplayStatus::Suspended
        && view.error.as_ref().is_some_and(awaits_decision);
    is_waiting.then_some(Suspension {
        run: view.run,
        step: view.step,
    })
}

impl Gateway {
    /// Describes the request of a suspension. Returns `None` if the run has changed.
    pub(crate) async fn undecided_request(
        &self,
        target: &Address,
        suspension: Suspension,
    ) -> Result<Option<UndecidedRequest>, GatewayError> {
        let Some(InstanceView {
            program,
            error: Some(error),
            ..
        }) = self.run_in(target, suspension).await?
        else {
            return Ok(None);
        };
        let program = self.program(program, target).await?;
        Ok(Some(UndecidedRequest {
            needs_new_key: needs_new_key(&program, &error),
            code: error.code,
            message: error.message,
        }))
    }

    /// Resumes a run with a decision. A repetition with the same idempotency key succeeds without an effect.
    pub(crate) async fn decide_at(
        &self,
        target: &Address,
        suspension: Suspension,
        group: &GroupDecision,
        plans: &ResumePlans,
        delivery: &Delivery,
    ) -> Result<(), GatewayError> {
        // A run that has changed gets the command too: only its shard knows whether this batch has changed it, from the
        // node that ran the job before. That node's command can even arrive while the migration is checked.
        let mut migration = None;
        if let Some(view) = self.run_in(target, suspension).await? {
            match self.check_decision(&view, group, plans).await {
                Ok(checked) => migration = checked,
                Err(_) if self.run_in(target, suspension).await?.is_none() => {}
                Err(error) => return Err(error),
            }
        }
        let body = self.group_body(group)?;
        let idempotency = delivery.idempotency_key.clone().map(|key| Idempotency {
            digest: *blake3::hash(key.as_bytes()).as_bytes(),
            key,
        });
        let request = ResumeRequest {
            gateway: self.header(delivery.trace.as_ref(), idempotency)?,
            target: target.clone(),
            migration,
        };
        let stamp = request.gateway.stamp.clone();
        let command = Command::DecideAt(request, body, suspension);
        self.admit(target, delivery, stamp, command).await.map(drop)
    }

    /// Returns the message that each step of the group receives.
    pub(crate) fn group_body(&self, group: &GroupDecision) -> Result<Body, GatewayError> {
        if group.must_keep_keys() {
            self.decision_body(&serde_json::json!({ "action": "resend", KEEP_KEY: true }))
        } else {
            self.decision_body(&group.decision)
        }
    }

    async fn run_in(
        &self,
        target: &Address,
        suspension: Suspension,
    ) -> Result<Option<InstanceView>, GatewayError> {
        let view = self.latest_run(target, Consistency::Linearisable).await?;
        Ok(view.filter(|view| undecided_suspension(view) == Some(suspension)))
    }

    /// Fails if the run cannot follow the decision. Returns the migration that it must make first.
    async fn check_decision(
        &self,
        view: &InstanceView,
        group: &GroupDecision,
        plans: &ResumePlans,
    ) -> Result<Option<MigrateChecked>, GatewayError> {
        let fix = if group.keep_program {
            None
        } else {
            self.fix_for(view, plans).await?
        };
        if let Some(error) = view.error.as_ref().filter(|_| group.must_keep_keys()) {
            let own = self.program(view.program, &view.address).await?;
            // After a rollback, the deployed program can have the older runtime.
            if needs_new_key(&own, error)
                || fix
                    .as_ref()
                    .is_some_and(|fix| needs_new_key(&fix.new, error))
            {
                let message = "a resend could use a new idempotency key; if the request has had no effect, pass `--renew-keys`";
                return Err(GatewayError::Refused(Rejection::new(
                    codes::NOT_RESUMED,
                    message,
                )));
            }
        }
        match fix {
            Some(fix) => self.check_fix(&view.address, &fix).await,
            None => Ok(None),
        }
    }
}

/// Returns whether a resend may use a new key in spite of [`KEEP_KEY`]. A changed write always has a key of its own.
fn needs_new_key(program: &Program, error: &Failure) -> bool {
    error.code == vm::codes::CHANGED_RETRY.code
        || may_follow_rejection(error) && !can_keep_keys(program)
}

/// A program contains the runtime of the release that compiled it.
fn can_keep_keys(program: &Program) -> bool {
    let mut sources = program.sources().iter();
    sources.any(|source| source.is_runtime() && source.text.contains(KEEP_KEY))
}

/// Recognizes the suspensions at which the runtime of release 531bb650 may renew a key, which it does after a rejected
/// resend. Its messages are frozen with its programs.
fn may_follow_rejection(error: &Failure) -> bool {
    let message = &error.message;
    if error.code == vm::codes::IN_DOUBT.code {
        return message.contains("a resend got status");
    }
    let status = message
        .rsplit_once(" returned status ")
        .map(|(_, status)| status);
    // The second form does not tell how the request has ended.
    matches!(status, Some("400" | "409" | "422")) || message.contains(", and waits for ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_runtime_that_ignores_keep_key_needs_the_flag_after_a_rejection() {
        let compile = |text: &str| {
            let source = vm::Source::new("main.js", text);
            compiler::compile(&source, &vm::BuildLimits::default())
                .unwrap()
                .program
        };
        let earlier = compile("export const Main = act(async () => 'keepKey');");
        let current = compile(
            "import { workflow } from 'troupe'; export const Main = workflow(async url => fetch(url));",
        );
        for (code, message, expected) in [
            (
                "E0362",
                "POST /pay, and a resend got status 400, which says nothing",
                [true, false],
            ),
            (
                "E0362",
                "POST /pay, and its idempotency key may have expired",
                [false, false],
            ),
            (
                "E0361",
                "has failed 2 times: POST /pay returned status 422",
                [true, false],
            ),
            (
                "E0361",
                "has failed 2 times: POST /pay returned status 503",
                [false, false],
            ),
            ("E0364", "is about to send POST /pay", [true, true]),
        ] {
            let error = Failure::new(code, message);
            assert_eq!(
                [&earlier, &current].map(|it| needs_new_key(it, &error)),
                expected,
                "{message}"
            );
        }
    }
}
