//! Translates the permissions in `access.toml` into subject permissions for a NATS server.
//!
//! A client can publish and subscribe only to the subjects that its permissions cover. Traffic between nodes requires
//! `node` or `admin`.
//!
//! Each client has an inbox for its replies that no other may read. A program must be configured to use it, so one that
//! got its key from an earlier release keeps the shared inbox too, until its entry has `own_inbox = true`.

use std::collections::BTreeSet;

use transport::{ClusterName, Family, Namespace, Subjects};

use super::grants::{Grant, Verb};
use super::rules::{Client, Rules};

/// The subjects on which NATS libraries receive replies by default.
const INBOXES: &str = "_INBOX.>";
/// The subjects of the JetStream API and its acknowledgements.
const STREAMS: [&str; 2] = ["$JS.API.>", "$JS.ACK.>"];

/// A user of the NATS server.
#[derive(Debug, PartialEq, Eq)]
pub struct BusUser {
    /// The client's name in `access.toml`.
    pub name: String,
    /// The user's public NKeys; two during a key rotation.
    pub keys: Vec<String>,
    /// The subjects that the user may publish to.
    pub publish: BTreeSet<String>,
    /// The subjects that the user may subscribe to.
    pub subscribe: BTreeSet<String>,
}

impl Rules {
    /// Returns a NATS user for each client that has an NKey.
    #[must_use]
    pub fn bus_users(&self, cluster: &ClusterName) -> Vec<BusUser> {
        let subjects = Subjects::new(cluster);
        let clients = self.clients.iter();
        let clients = clients.filter(|client| !client.nkeys.is_empty());
        let users = clients.map(|client| {
            let mut user = BusUser {
                name: client.name.clone(),
                keys: client.nkeys.clone(),
                publish: BTreeSet::new(),
                subscribe: BTreeSet::from([format!("{}.>", subjects.client_inbox(&client.name))]),
            };
            if client.shares_inbox() {
                user.subscribe.insert(INBOXES.to_owned());
            }
            for grant in &client.grants {
                user.allow(grant, &subjects, self);
            }
            user
        });
        users.collect()
    }

    /// Returns the names of the clients that may read each other's replies.
    #[must_use]
    pub fn clients_with_shared_inbox(&self) -> Vec<&str> {
        let sharing = self.clients.iter().filter(|client| client.shares_inbox());
        sharing.map(|client| client.name.as_str()).collect()
    }

    /// Returns the non-Troupe subjects that any workers may use; all subjects without `[namespace.NAME]` tables.
    fn external_subjects(&self) -> BTreeSet<String> {
        let mut tables = self.policies().peekable();
        if tables.peek().is_none() {
            return BTreeSet::from([">".to_owned()]);
        }
        let subjects = tables.flat_map(|reached| &reached.subjects);
        subjects
            .map(|subject| subject.as_str().to_owned())
            .collect()
    }
}

impl Client {
    /// A client that cannot publish awaits no replies. Nodes and administrators may read all of them in any case.
    fn shares_inbox(&self) -> bool {
        let sends_requests = |grant: &Grant| {
            matches!(
                grant,
                Grant::In {
                    verb: Verb::Serve | Verb::Send | Verb::Operate | Verb::Deploy,
                    ..
                }
            )
        };
        !self.nkeys.is_empty() && !self.has_own_inbox && self.grants.iter().any(sends_requests)
    }
}

impl BusUser {
    fn allow(&mut self, grant: &Grant, subjects: &Subjects, rules: &Rules) {
        match grant {
            Grant::Status => {}
            Grant::Admin => {
                self.publish.insert(">".to_owned());
                self.subscribe.insert(">".to_owned());
            }
            Grant::Node => {
                let own = [subjects.all().as_str().to_owned()];
                self.publish.extend(own.clone());
                self.publish.insert(INBOXES.to_owned());
                self.publish.extend(STREAMS.map(str::to_owned));
                self.subscribe.extend(own);
                self.subscribe.insert(INBOXES.to_owned());
                let reached = rules.external_subjects();
                self.publish.extend(reached.iter().cloned());
                self.subscribe.extend(reached);
            }
            Grant::In {
                verb,
                namespace,
                name,
            } => {
                let namespace = match namespace.as_str() {
                    "*" => None,
                    name => match Namespace::new(name) {
                        Ok(namespace) => Some(namespace),
                        // No such namespace can exist, so the permission covers nothing.
                        Err(_) => return,
                    },
                };
                let of = |family| {
                    let patterns = subjects.family(family, namespace.as_ref(), name.as_deref());
                    patterns
                        .into_iter()
                        .map(|pattern| pattern.as_str().to_owned())
                };
                if matches!(verb, Verb::Serve | Verb::Deploy) {
                    self.subscribe.extend(of(Family::Service));
                    self.publish
                        .insert(subjects.all_answers().as_str().to_owned());
                }
                if matches!(verb, Verb::Send | Verb::Operate | Verb::Deploy) {
                    self.publish.extend(of(Family::Worker));
                }
                if matches!(verb, Verb::Read | Verb::Operate | Verb::Deploy) {
                    self.subscribe.extend(of(Family::Outbox));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn users(text: &str) -> Vec<BusUser> {
        let cluster = ClusterName::new("shop").unwrap();
        Rules::read(text).unwrap().bus_users(&cluster)
    }

    #[test]
    fn a_permission_for_an_invalid_namespace_covers_no_subject() {
        let key = nkeys::KeyPair::new_user().public_key();
        let namespace = "n".repeat(65);
        let text = format!(
            "[who.ci]\nnkey = \"{key}\"\nown_inbox = true\nmay = [\"deploy {namespace}\"]\n"
        );
        let users = users(&text);
        assert_eq!(users[0].publish, BTreeSet::new());
        assert_eq!(
            users[0].subscribe,
            ["troupe.shop.inbox.client.ci.>".to_owned()].into()
        );
    }

    #[test]
    fn a_service_receives_only_its_requests() {
        let key = nkeys::KeyPair::new_user().public_key();
        let text = format!("[who.bank]\nnkey = \"{key}\"\nmay = [\"serve default/Bank\"]\n");
        let users = users(&text);
        assert_eq!(users.len(), 1);
        let expected = [
            "_INBOX.>",
            "troupe.shop.default.service.Bank",
            "troupe.shop.default.service.Bank.*",
            "troupe.shop.inbox.client.bank.>",
        ];
        assert_eq!(users[0].subscribe, expected.map(str::to_owned).into());
        assert_eq!(users[0].publish, ["troupe.shop.answer.>".to_owned()].into());
        assert_eq!(users[0].keys, [key]);
    }
}
