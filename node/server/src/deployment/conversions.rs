//! Converts the migration requests and results of the HTTP API.

use api::{Accept, ChangedStates, DifferenceView, MigrateRequest, MigratedView, WaitView};
use vm::migration::{AcceptedRisks, Blocker, Difference};

use super::migrate::{Migration, MigrationOptions, WaitGroup};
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
        let view = |wait: WaitGroup| {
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
                differences: preview
                    .differences
                    .into_iter()
                    .map(difference_view)
                    .collect(),
            }
        };
        MigratedView {
            name: migration.name,
            present_name: migration.present_name,
            moved: migration.moved,
            restarted: migration.restarted,
            waits: migration.waits.into_iter().map(view).collect(),
            warnings: migration.warnings.into_iter().map(view).collect(),
        }
    }
}

fn difference_view(difference: Difference) -> DifferenceView {
    DifferenceView {
        summary: difference.to_string(),
        accept: difference.kind.accept_value().map(str::to_owned),
        did: difference.did,
        would: difference.would,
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
        requests: checks.contains(&Accept::Requests),
        values: checks.contains(&Accept::Values),
        history: checks.contains(&Accept::History),
        recompute: checks.contains(&Accept::Recompute),
        back: false,
    }
}
