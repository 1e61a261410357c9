//! The incoming webhooks that projects declare. Only gateways interpret the rules.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use transport::Namespace;

use crate::entries::outcome::Rejection;
use crate::keys;
use crate::store::StateStore;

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

/// A webhook in the system state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeployedWebhook {
    /// The project that declares it.
    pub project: String,
    /// The rule, as the JSON of the manifest.
    pub rule: String,
}

/// The webhooks by namespace and name.
pub(super) type Webhooks = BTreeMap<(Namespace, String), DeployedWebhook>;

/// Replaces the webhooks of a project.
pub(super) fn set(
    all: &mut Webhooks,
    store: &mut dyn StateStore,
    new: &ProjectWebhooks,
) -> Result<(), Rejection> {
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
