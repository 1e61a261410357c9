//! Operator actions and leader changes in the sandbox. Each applies the command that a gateway would propose, then runs
//! all work that is due.

use cluster::Shard;
use cluster::command::{
    Command, DeadLetterRequest, GatewayHeader, GatewaySequence, KillRequest, RestartRequest,
    ResumeRequest,
};
use transport::{Address, GatewayOrigin, HybridTime, Incarnation, MessageId, NodeId, Stamp};
use vm::migration::Plan;

use crate::driver::SHARD;
use crate::{ExternalServices, Sandbox, SandboxError};

impl<O: ExternalServices> Sandbox<O> {
    /// Cancels a running instance if `undoes` is set, and kills it otherwise.
    ///
    /// # Errors
    /// Fails if the instance is not running.
    pub fn stop(&mut self, target: &Address, undoes: bool) -> Result<(), SandboxError> {
        let request = KillRequest {
            gateway: self.header(),
            target: target.clone(),
        };
        self.apply_entry(vec![if undoes {
            Command::Cancel(request)
        } else {
            Command::Kill(request)
        }])?;
        self.settle()
    }

    /// Starts a new run of an instance with the state of its last run.
    ///
    /// # Errors
    /// Fails if the instance does not exist or has completed.
    pub fn restart(&mut self, target: &Address) -> Result<(), SandboxError> {
        let request = RestartRequest {
            gateway: self.header(),
            target: target.clone(),
        };
        self.apply_entry(vec![Command::Restart(request)])?;
        self.settle()
    }

    /// Resumes a suspended run. With a plan, the run first migrates to the plan's target program, which must be deployed.
    ///
    /// # Errors
    /// Fails if the instance is not running, or the migration is refused.
    pub fn resume(&mut self, target: &Address, plan: Option<&Plan>) -> Result<(), SandboxError> {
        self.decide(target, plan, None)
    }

    /// Like [`Sandbox::resume`], with a decision such as `{ "action": "resend" }` about the request in doubt.
    ///
    /// # Errors
    /// As for [`Sandbox::resume`].
    pub fn decide(
        &mut self,
        target: &Address,
        plan: Option<&Plan>,
        decision: Option<vm::Data>,
    ) -> Result<(), SandboxError> {
        let view =
            cluster::query::instance(self.state(), target).map_err(cluster::ShardError::from)?;
        let plan = plan.filter(|plan| view.is_some_and(|view| view.program.0 != plan.to().0));
        let migration = plan
            .map(|plan| self.checked_migration(target, plan))
            .transpose()?;
        let request = ResumeRequest {
            gateway: self.header(),
            target: target.clone(),
            migration,
        };
        self.turns = 0;
        let Some(decision) = decision.map(cluster::Body::from_data) else {
            self.apply_entry(vec![Command::Resume(request)])?;
            return self.settle();
        };
        self.apply_entry(vec![Command::Decide(request, decision)])?;
        // The step continues from a timer without delay, once the decision is committed.
        self.advance(self.clock_ms)
    }

    /// Sends the message of a dead letter again.
    ///
    /// # Errors
    /// Fails if there is no such letter.
    pub fn retry_dead_letter(&mut self, number: u64) -> Result<(), SandboxError> {
        let gateway = self.header();
        self.apply_entry(vec![Command::RetryDeadLetter(DeadLetterRequest {
            gateway,
            number,
        })])?;
        self.settle()
    }

    /// Makes the shard decode a worker from its stored bytes for every entry, until the next failover.
    pub fn disable_cache(&mut self) {
        self.shard.set_cache_budget(1);
    }

    /// Checks the invariants of the state after every further entry. For tests of Troupe itself: a violation panics.
    pub fn enable_validation(&mut self) {
        self.validate_state = true;
    }

    /// Replaces the leader with a replica that has only the stored state. Open requests are sent again.
    pub fn fail_over(mut self) -> Result<Sandbox<O>, SandboxError> {
        self.shard = Shard::open(self.identity, self.shard.into_store())?;
        self.take_leadership()?;
        Ok(self)
    }

    pub(crate) fn take_leadership(&mut self) -> Result<(), SandboxError> {
        self.shard.observe(true);
        self.shard.collect_events();
        self.shard.use_test_seeds();
        self.pending_requests.clear();
        self.open_requests.clear();
        self.timer_ms = None;
        for action in self.shard.rebuild_actions()? {
            self.perform(action);
        }
        self.settle()
    }

    pub(crate) fn header(&self) -> GatewayHeader {
        let origin = GatewaySequence {
            node: NodeId(2),
            incarnation: Incarnation(1),
            sequence: self.index + 1,
        };
        let id = MessageId::root(&GatewayOrigin {
            cluster: SHARD.cluster,
            node: origin.node,
            node_incarnation: origin.incarnation,
            sequence: origin.sequence,
        });
        GatewayHeader {
            origin,
            stamp: Stamp::root(id, HybridTime::new(self.shard_ms(), 0), None),
            idempotency: None,
        }
    }
}
