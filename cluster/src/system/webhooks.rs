//! The incoming webhooks that projects declare. Only gateways interpret the rules.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use transport::Namespace;

use super::state::{DeployedWebhook, SystemState};
use crate::entries::outcome::Rejection;
use crate::store::StateStore;
use crate::{codes, keys};

/// All webhooks of one project.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProjectWebhooks {
    /// The namespace to which the project is deployed.
    pub namespace: Namespace,
    /// The project's name.
    pub project: String,
    /// The rules by name, as the JSON of the manifest.
    pub rules: BTreeMap<String, String>,
}

/// Replaces the webhooks of a project.
pub(super) fn set(
    state: &mut SystemState,
    store: &mut dyn StateStore,
    new: &ProjectWebhooks,
) -> Result<(), Rejection> {
    if !state.semantics.stores_webhooks() {
        return Err(Rejection::new(
            codes::SEMANTICS,
            "declared webhooks need semantics version 6",
        ));
    }
    let all = &mut state.webhooks;
    let replaced = all.extract_if(.., |id, old| {
        id.0 == new.namespace && old.project == new.project
    });
    for ((namespace, name), _) in replaced {
        store.delete(&keys::system_webhook(&namespace, &name));
    }
    for (name, rule) in &new.rules {
        let id = (new.namespace.clone(), name.clone());
        let webhook = DeployedWebhook {
            project: new.project.clone(),
            rule: rule.clone(),
        };
        store.put(
            &keys::system_webhook(&new.namespace, name),
            keys::encode_record(&(&id, &webhook)),
        );
        all.insert(id, webhook);
    }
    Ok(())
}
