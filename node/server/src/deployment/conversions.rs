//! Converts the migration requests and results of the HTTP API.

use api::{Accept, ChangedStates, MigrateRequest, MigratedView, WaitView};
use vm::migration::{AcceptedRisks, Blocker};

use super::migrate::{Migration, MigrationOptions};
use crate::gateway::GatewayError;

impl MigrationOptions {
    /// Converts the options of a request.
    ///
    /// # Errors
    /// If a manual mapping is malformed.
    pub fn parse(request: &MigrateRequest) -> Result<MigrationOptions, GatewayError> {
        let pairs = request.place.iter().map(|pair| pair.parse());
        Ok(MigrationOptions {
            accepted: accepted_risks(&request.accept),
            pairs: pairs
                .collect::<Result<_, _>>()
                .map_err(GatewayError::BadRequest)?,
            restart: request.restart,
            ..MigrationOptions::default()
        })
    }
}

impl From<Migration> for MigratedView {
    fn from(migration: Migration) -> MigratedView {
        let waits = migration.waits.into_iter().map(|wait| {
            let preview = wait.preview;
            let (to, stays) = match preview.to {
                Ok(to) => (Some(to), None),
                Err(stays) => (None, Some(stays)),
            };
            WaitView {
                at: preview.at,
                text: wait.text,
                to,
                accept: stays
                    .as_ref()
                    .and_then(Blocker::accept_value)
                    .map(str::to_owned),
                why: stays.map(|stays| stays.to_string()),
                remedy: wait.remedy,
                instances: preview.instances,
                examples: preview.examples,
                states: preview
                    .states
                    .map(|(before, after)| ChangedStates { before, after }),
            }
        });
        MigratedView {
            name: migration.name,
            moved: migration.moved,
            restarted: migration.restarted,
            waits: waits.collect(),
        }
    }
}

/// Converts the `accept` values of a migration request to the VM's flags.
#[must_use]
pub fn accepted_risks(checks: &[Accept]) -> AcceptedRisks {
    AcceptedRisks {
        order: checks.contains(&Accept::Order),
        lost: checks.contains(&Accept::Lost),
        shape: checks.contains(&Accept::Shape),
        keys: checks.contains(&Accept::Keys),
        undo: checks.contains(&Accept::Undo),
        back: false,
    }
}
