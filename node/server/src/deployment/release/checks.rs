//! Checks a change against the running instances and their callers.

use api::{Accept, DeadLetterFilter};
use cluster::{Rejection, codes};
use futures::future::{try_join, try_join3};
use transport::Address;

use super::Deploy;
use crate::deployment::{Deployment, Moves, Scripts};
use crate::gateway::GatewayError;
use crate::stored::porting;

fn refusal(problems: &[String]) -> GatewayError {
    let lines = problems.join("\n  ");
    let message = format!("nothing was deployed, because the source lacks a decision:\n  {lines}");
    GatewayError::Refused(Rejection::new(codes::UNDECIDED, message))
}

/// Refuses a strict deploy for the findings of its rehearsal. Otherwise returns those that a strict one would be refused for.
fn judge_findings(
    deploy: &mut Deploy,
    findings: Vec<String>,
    is_strict: bool,
    is_return: bool,
) -> Result<Vec<String>, GatewayError> {
    let lines = findings.join("\n  ");
    // Earlier code cannot be edited to accept both forms, and an operator who returns to it is in a hurry.
    if !findings.is_empty() && is_return {
        let warning = format!("the earlier code misreads values of the later release:\n  {lines}");
        deploy.warnings.push(warning);
        return Ok(Vec::new());
    }
    if !findings.is_empty() && is_strict {
        let message = format!(
            "nothing was deployed, because the new code has failed its rehearsal:\n  {lines}"
        );
        return Err(GatewayError::Refused(Rejection::new(
            codes::UNDECIDED,
            message,
        )));
    }
    Ok(findings)
}

impl Deployment {
    /// Refuses a deploy that replaces the explicit keys of a stored program, or those of its dead letters, unless it
    /// accepts that.
    pub(super) async fn check_replaced_keys(
        &self,
        deploy: &mut Deploy,
        scripts: &Scripts,
    ) -> Result<(), GatewayError> {
        let mut problems = Vec::new();
        for (name, id) in self.gateway.names(&deploy.namespace) {
            if let Some(new) = deploy.programs.iter().find(|it| it.deploys(&name)) {
                let address = Address::bare(deploy.namespace.clone(), &name)?;
                let old = self.gateway.program(id, &address).await?;
                problems.extend(porting::replaced_keys(&old, &new.program, &name));
                if porting::replaces_async_act(&old, &new.program, &name) {
                    let filter = DeadLetterFilter {
                        to: Some(name.clone()),
                        ..DeadLetterFilter::default()
                    };
                    let letters =
                        self.administration
                            .dead_letters(&deploy.namespace, &filter, (None, 0), 1);
                    problems.extend(
                        (!letters.await?.is_empty()).then(|| porting::stranded_letters(&name)),
                    );
                }
            }
        }
        if problems.is_empty() {
            return Ok(());
        }
        match &mut deploy.migrate {
            // The operator had no other way to deploy, so this is no consent to new keys for the open requests of runs.
            Some(migrate) if migrate.accept.contains(&Accept::Keys) => {
                migrate.accept.retain(|it| *it != Accept::Keys);
                deploy.notes.push(
                    "`--accept keys` has applied to the explicit keys of stored programs; to apply it to running \
                     instances too, use `troupe migrate`"
                        .to_owned(),
                );
            }
            _ if scripts.requires_decisions => return Err(refusal(&problems)),
            _ => deploy.warnings.extend(problems),
        }
        Ok(())
    }

    /// Returns the missing decisions about the names and the omissions of scripts, and adds the warnings.
    async fn check_scripts(
        &self,
        deploy: &mut Deploy,
        scripts: &Scripts,
    ) -> Result<Vec<String>, GatewayError> {
        let (namespace, programs) = (&deploy.namespace, &deploy.programs);
        let renames = self.check_renames(namespace, scripts, programs, &deploy.obsolete);
        let (conflicts, warnings) = Box::pin(renames).await?;
        let mut problems = Vec::from_iter(conflicts);
        deploy.warnings.extend(warnings);
        let omissions =
            Box::pin(self.omissions(namespace, scripts, programs, deploy.migrates())).await?;
        deploy.warnings.extend(omissions.warnings);
        if scripts.requires_decisions {
            problems.extend(omissions.problems);
        } else {
            deploy.warnings.extend(omissions.problems);
        }
        Ok(problems)
    }

    /// Returns whether a change only returns to earlier code, as in a rollback or after `git revert`.
    fn only_returns(&self, deploy: &Deploy) -> bool {
        let mut programs = deploy.programs.iter();
        programs.clone().any(|it| it.is_return)
            && programs.all(|it| it.is_return || self.is_deployed(&deploy.namespace, it))
    }

    /// Adds warnings and the preview to a change, or refuses it with all missing decisions. A rollback has no `scripts`,
    /// and is never refused.
    pub(super) async fn check_change(
        &self,
        deploy: &mut Deploy,
        moves: &Moves,
        scripts: Option<&Scripts>,
    ) -> Result<(), GatewayError> {
        let options = deploy.options()?;
        let requires_decisions =
            !options.restart && scripts.is_some_and(|it| it.requires_decisions);
        let mut problems = match scripts {
            Some(scripts) => Box::pin(self.check_scripts(deploy, scripts)).await?,
            None => Vec::new(),
        };
        let (namespace, programs) = (&deploy.namespace, &deploy.programs);
        // A doubtful name also stops `--restart`, and one that would hide the data of another worker `troupe dev`.
        let is_strict = requires_decisions || !problems.is_empty();
        // `troupe dev` migrates, but reports what a plain deploy would ask.
        let migrates = deploy.migrates() && (requires_decisions || options.restart);
        let callers = Box::pin(self.check_callers(namespace, programs, &deploy.removed, migrates));
        let callers = if options.restart {
            Box::pin(self.check_restarts(moves, &options)).await?;
            callers.await?
        } else {
            let checks = Box::pin(self.check_moves(moves, deploy.is_dry_run()));
            let inputs = Box::pin(self.check_inputs(moves));
            let ((previews, undecided), inputs, callers) =
                try_join3(checks, inputs, callers).await?;
            deploy.migrations = previews;
            problems.extend(undecided);
            problems.extend(inputs.problems);
            deploy.warnings.extend(inputs.warnings);
            deploy.left_behind = inputs.stranded;
            // This follows the check of the moves, so that it finds their plans in the cache.
            let outdated = Box::pin(self.outdated_constants(moves));
            let returning = Box::pin(self.returning_variables(moves));
            let (outdated, returning) = try_join(outdated, returning).await?;
            deploy.warnings.extend(outdated);
            deploy.warnings.extend(returning);
            callers
        };
        if scripts.is_some() && !deploy.migrates() {
            let withdrawn = self.withdrawn_declarations(namespace, programs);
            problems.extend(Box::pin(withdrawn).await?);
        }
        problems.extend(callers.problems);
        deploy.warnings.extend(callers.warnings);
        if is_strict && !problems.is_empty() {
            return Err(refusal(&problems));
        }
        if problems.is_empty() && !options.restart {
            let migration = migrates.then_some(&options);
            let rehearsed = Box::pin(self.rehearse(namespace, moves, migration)).await?;
            let is_return = self.only_returns(deploy);
            deploy.notes.extend(rehearsed.gaps);
            problems = judge_findings(deploy, rehearsed.findings, is_strict, is_return)?;
        }
        if !problems.is_empty() {
            let lines = problems.join("\n  ");
            let warning = format!("`troupe deploy` would refuse this change:\n  {lines}");
            deploy.warnings.push(warning);
        }
        if deploy.is_dry_run() && (scripts.is_none() || deploy.migrates() || options.restart) {
            let preview = self.preview_moves(moves, deploy.reach(&options));
            deploy.migrations = Box::pin(preview).await?;
        }
        Ok(())
    }
}
