//! `troupe secrets nats`: generates the `authorization` section of a NATS server's configuration from `access.toml`.
//!
//! Every user gets both a publish and a subscribe list, because the server treats a missing list as allowing all
//! subjects.

use std::collections::BTreeSet;

use anyhow::ensure;
use server::access::{BusUser, Rules};
use transport::ClusterName;

/// Returns the configuration. Fails if no client has a bus key.
pub(super) fn configuration(rules: &Rules, cluster: &str) -> anyhow::Result<String> {
    let users = rules.bus_users(&ClusterName::new(cluster)?);
    ensure!(
        !users.is_empty(),
        "no client has a bus key; create one for the nodes with `troupe secrets key DIR nodes --may node`"
    );
    let users: String = users.iter().map(user).collect();
    Ok(format!(
        "# Bus permissions for the cluster `{cluster}`. After changing access.toml, regenerate this file with\n\
         # `troupe secrets nats DIR --cluster {cluster}`, then run `nats-server --signal reload`.\n\
         authorization {{\n  users: [\n{users}  ]\n}}\n"
    ))
}

/// Returns one NATS user for each key of a client.
fn user(user: &BusUser) -> String {
    let (publish, subscribe) = (permission(&user.publish), permission(&user.subscribe));
    let users = user.keys.iter().map(|key| {
        format!(
            "    # {}\n    {{ nkey: {key}, permissions: {{\n      publish: {publish}\n      subscribe: {subscribe}\n    }} }}\n",
            user.name
        )
    });
    users.collect()
}

/// Formats a subject list. An empty one becomes a deny rule, because an empty allow list would allow everything.
fn permission(subjects: &BTreeSet<String>) -> String {
    if subjects.is_empty() {
        return "{ deny: [\">\"] }".to_owned();
    }
    let subjects: Vec<String> = subjects
        .iter()
        .map(|subject| format!("{subject:?}"))
        .collect();
    format!("{{ allow: [{}] }}", subjects.join(", "))
}
