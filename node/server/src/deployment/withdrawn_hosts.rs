//! Finds the running workflows that would keep resending writes to a host which a deploy declares not to be idempotent.

use tokio::time::Instant;
use transport::{Address, Namespace};

use super::replaced::COUNT_WITHIN;
use super::{Deployed, Deployment};
use crate::gateway::GatewayError;

impl Deployment {
    /// Returns a problem for each such workflow. A run keeps the declarations of its own program.
    pub(super) async fn withdrawn_declarations(
        &self,
        namespace: &Namespace,
        programs: &[Deployed],
    ) -> Result<Vec<String>, GatewayError> {
        let mut problems = Vec::new();
        for (name, id) in self.gateway.names(namespace) {
            let Some(new) = programs.iter().find(|it| it.deploys(&name)) else {
                continue;
            };
            let mut hosts = compiler::declared_hosts(&new.program);
            hosts.retain(|_, it| !it.idempotent);
            let worker = new.program.worker(&name);
            if hosts.is_empty() || !worker.is_some_and(|it| new.program.is_workflow(it)) {
                continue;
            }
            let address = Address::bare(namespace.clone(), &name)?;
            let earlier = compiler::declared_hosts(&*self.gateway.program(id, &address).await?);
            let was_idempotent = |it: &&String| earlier.get(*it).is_some_and(|it| it.idempotent);
            let Some(host) = hosts.keys().find(was_idempotent) else {
                continue;
            };
            let counted = self.count(&address, Instant::now() + COUNT_WITHIN).await;
            if counted.is_more || counted.by_program.values().any(|it| *it > 0) {
                problems.push(format!(
                    "the running instances of {name} would still resend writes to {host}, which is no longer declared \
                     idempotent; pass --migrate"
                ));
            }
        }
        Ok(problems)
    }
}
