//! Gives a name back to the program that served it before, and running instances with it.
//!
//! Before it: `POST …/programs/NAME/rollback`. After it: the name, then the instances (`migrate`). Guarantees: nothing is
//! compiled anew, so the program is the very one that served before. Leaves to others: which instances can move back.

use std::sync::Arc;

use transport::Address;
use vm::Program;

use super::migrate::{Migration, Wishes};
use crate::door::questions::ServedBefore;
use crate::door::{Consistency, Door, DoorError};

impl Door {
    /// Takes the last deploy of a name back. Gives the program that serves it from then on, or would.
    ///
    /// # Errors
    /// No other program is known to have served it, or a shard has no leader in time.
    pub async fn rollback(
        &self,
        name: &Address,
        wishes: &Wishes,
        dry_run: bool,
    ) -> Result<(Arc<Program>, Vec<Migration>), DoorError> {
        self.require_worker(name).await?;
        let asked = ServedBefore { name: name.clone() };
        let home = self.shard_of(name)?;
        let before = self.ask(home, asked, Consistency::Linearisable).await?;
        let before = before.ok_or_else(|| {
            let what =
                format!("no earlier program of {name} is known: deploy the script that you want");
            DoorError::BadRequest(what)
        })?;
        let program = self.program(before, name).await?;
        if !dry_run {
            self.await_one_release().await?;
            let names = vec![(name.name().to_owned(), before)];
            self.activate(name.namespace(), names, Vec::new()).await?;
        }
        let children = program.workers().filter(|worker| !worker.exported);
        let names = children.map(|child| Address::bare(name.namespace().clone(), &child.name));
        let mut names = names.collect::<Result<Vec<Address>, _>>()?;
        names.insert(0, name.without_key());
        let mut wishes = wishes.clone();
        wishes.accepted.back = true;
        let migrations = self
            .migrate_workers(&names, &program, &wishes, dry_run)
            .await?;
        Ok((program, migrations))
    }
}
