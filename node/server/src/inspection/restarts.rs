//! Checks that a restart does not repeat the writes of a run that has to leave its stored program.

use cluster::outcome::Rejection;
use transport::Address;
use vm::Program;

use super::Inspection;
use crate::gateway::{Consistency, GatewayError, REPEATS_WRITES};
use crate::stored::porting;
use crate::terminal::shell_word;

impl Inspection {
    /// Checks the restart of an instance on its deployed program.
    ///
    /// # Errors
    /// `E-repeats-writes` if it needs the operator's consent.
    pub(crate) async fn check_restart(&self, instance: &Address) -> Result<(), GatewayError> {
        let Some(deployed) = self.gateway.serving(&instance.without_key()).await? else {
            return Ok(());
        };
        let deployed = self.gateway.program(deployed, instance).await?;
        let consent = format!(
            "run `troupe restart {} --renew-keys`",
            shell_word(&instance.to_string())
        );
        self.check_restart_on(instance, &deployed, &consent).await
    }

    /// Checks the restart of an instance on `new`. `consent` tells the operator how to restart it regardless.
    pub(crate) async fn check_restart_on(
        &self,
        instance: &Address,
        new: &Program,
        consent: &str,
    ) -> Result<(), GatewayError> {
        let gateway = &self.gateway;
        let Some(view) = gateway
            .latest_run(instance, Consistency::Linearisable)
            .await?
        else {
            return Ok(());
        };
        let old = gateway.program(view.program, instance).await?;
        if !porting::restarts_under_new_rules(&old, new, &view.worker) {
            return Ok(());
        }
        let calls = self.call_records(instance, None).await?;
        let Some(write) = porting::repeated_write(&calls) else {
            return Ok(());
        };
        let word = shell_word(&instance.to_string());
        let message = format!(
            "a restart of {instance} would repeat {write} with a new idempotency key; let the run finish on its stored \
             program (if it is suspended, with `troupe resume {word} --keep-program`), or undo it with `troupe cancel \
             {word}`; to repeat its writes, {consent}"
        );
        Err(GatewayError::Refused(Rejection::new(
            REPEATS_WRITES,
            message,
        )))
    }
}
