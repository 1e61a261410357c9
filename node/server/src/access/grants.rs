//! The permissions that routes require, and that a client's `may` list in `access.toml` grants.
//!
//! A permission for one worker never covers namespace-wide resources, such as instance lists and message traces.

/// The permission that a route requires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permission {
    /// No permission or authentication, as for health probes, the OpenAPI document and callbacks.
    Nothing,
    /// Any authenticated client.
    Authenticated,
    /// Reading cluster status and metrics.
    Status,
    /// Reading instances and their history.
    Read,
    /// Sending messages and starting runs.
    Send,
    /// Reading the outcome of a message by its id, which senders may do too.
    Outcome,
    /// Receiving and answering the requests to a service.
    Serve,
    /// Pausing, restarting and killing instances, and handling dead letters.
    Operate,
    /// Erasing instances.
    Erase,
    /// Deploying and undeploying programs.
    Deploy,
    /// Changing and backing up the cluster.
    Admin,
}

/// A permission on a worker, a namespace or the cluster.
#[derive(Clone, Copy, Debug)]
pub struct AccessRequest<'a> {
    /// The required permission.
    pub need: Permission,
    /// The namespace in the request's path.
    pub namespace: &'a str,
    /// The worker in the request's path, if any.
    pub name: Option<&'a str>,
}

impl AccessRequest<'_> {
    /// Returns whether the request concerns a namespace rather than the cluster.
    #[must_use]
    pub fn is_of_namespace(&self) -> bool {
        matches!(
            self.need,
            Permission::Read
                | Permission::Send
                | Permission::Outcome
                | Permission::Serve
                | Permission::Operate
                | Permission::Erase
                | Permission::Deploy
        )
    }
}

impl std::fmt::Display for AccessRequest<'_> {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let verb = match self.need {
            Permission::Nothing | Permission::Authenticated => return out.write_str("nothing"),
            Permission::Status => return out.write_str("status"),
            Permission::Admin => return out.write_str("admin"),
            Permission::Read => "read",
            Permission::Send | Permission::Outcome => "send",
            Permission::Serve => "serve",
            Permission::Operate => "operate",
            Permission::Erase => "erase",
            Permission::Deploy => "deploy",
        };
        match self.name.filter(|_| self.need != Permission::Deploy) {
            Some(name) => write!(out, "{verb} {}/{name}", self.namespace),
            None => write!(out, "{verb} {}", self.namespace),
        }
    }
}

/// One permission from a client's `may` list in `access.toml`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Grant {
    Admin,
    Status,
    /// The bus permissions of a cluster node. Grants nothing over HTTP.
    Node,
    /// A permission on one or all workers of a namespace (`*` for any namespace).
    In {
        verb: Verb,
        namespace: String,
        name: Option<String>,
    },
}

/// The action that a grant allows in a namespace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verb {
    /// Serving requests as a service, on the bus or over the service socket.
    Serve,
    Read,
    Send,
    Operate,
    Erase,
    Deploy,
}

impl Grant {
    /// Parses a permission such as `admin`, `read shop/Order` or `deploy shop`.
    pub(super) fn read(text: &str) -> Result<Grant, String> {
        let wrong = || {
            format!(
                "invalid permission `{text}`; expected \"admin\", \"status\", \"node\", \"read \
                 NAMESPACE/WORKER\", \"send …\", \"operate …\", \"erase …\", \"serve …\" or \"deploy NAMESPACE\""
            )
        };
        let (verb, scope) = match text.split_once(' ') {
            Some((verb, scope)) => (verb, scope.trim()),
            None => {
                return match text {
                    "admin" => Ok(Grant::Admin),
                    "status" => Ok(Grant::Status),
                    "node" => Ok(Grant::Node),
                    _ => Err(wrong()),
                };
            }
        };
        let (namespace, name) = match scope.split_once('/') {
            Some((namespace, name)) => (namespace, Some(name.to_owned())),
            None => (scope, None),
        };
        let verb = match verb {
            "read" => Verb::Read,
            "send" => Verb::Send,
            "operate" => Verb::Operate,
            "erase" => Verb::Erase,
            "deploy" if name.is_none() => Verb::Deploy,
            "serve" => Verb::Serve,
            _ => return Err(wrong()),
        };
        if namespace.is_empty() || name.as_deref() == Some("") {
            return Err(wrong());
        }
        Ok(Grant::In {
            verb,
            namespace: namespace.to_owned(),
            name: name.filter(|name| name != "*"),
        })
    }

    /// Returns the namespace in which the grant gives access to workers; `*` stands for all.
    pub(super) fn namespace(&self) -> Option<&str> {
        match self {
            Grant::Admin => Some("*"),
            Grant::In {
                verb, namespace, ..
            } if *verb != Verb::Serve => Some(namespace),
            Grant::In { .. } | Grant::Status | Grant::Node => None,
        }
    }

    pub(super) fn allows(&self, wanted: &AccessRequest<'_>) -> bool {
        match self {
            Grant::Admin => true,
            Grant::Status => wanted.need == Permission::Status,
            Grant::Node => false,
            Grant::In {
                verb,
                namespace,
                name,
            } => {
                let is_here = namespace == "*" || namespace == wanted.namespace;
                let is_named = name.is_none()
                    || name.as_deref() == wanted.name
                    // The path has only a message id. The handler checks again once it knows the receiving worker.
                    || wanted.need == Permission::Outcome && wanted.name.is_none();
                is_here && is_named && verb.covers(wanted.need)
            }
        }
    }
}

impl Verb {
    fn covers(self, need: Permission) -> bool {
        match self {
            Verb::Serve => need == Permission::Serve,
            Verb::Read => matches!(need, Permission::Read | Permission::Outcome),
            Verb::Send => matches!(need, Permission::Send | Permission::Outcome),
            Verb::Operate => {
                matches!(
                    need,
                    Permission::Read | Permission::Send | Permission::Outcome | Permission::Operate
                )
            }
            Verb::Erase => need == Permission::Erase,
            Verb::Deploy => !matches!(
                need,
                Permission::Status | Permission::Erase | Permission::Admin
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allows(grant: &str, need: Permission, namespace: &str, name: Option<&str>) -> bool {
        let wanted = AccessRequest {
            need,
            namespace,
            name,
        };
        Grant::read(grant).unwrap().allows(&wanted)
    }

    #[test]
    fn a_permission_covers_its_worker_or_namespace() {
        let order = Some("Order");
        assert!(allows("send shop/Order", Permission::Send, "shop", order));
        assert!(!allows(
            "send shop/Order",
            Permission::Send,
            "shop",
            Some("Stock")
        ));
        assert!(!allows("send shop/Order", Permission::Read, "shop", order));
        assert!(!allows("send shop/Order", Permission::Send, "other", order));
        assert!(
            !allows("read shop/Order", Permission::Read, "shop", None),
            "a list is of the whole namespace"
        );
        assert!(allows("read shop", Permission::Read, "shop", None));
        assert!(allows("send shop/Order", Permission::Outcome, "shop", None));
        assert!(!allows(
            "send shop/Order",
            Permission::Outcome,
            "other",
            None
        ));
        assert!(allows(
            "send shop/Order",
            Permission::Outcome,
            "shop",
            order
        ));
        assert!(!allows(
            "read shop/Stock",
            Permission::Outcome,
            "shop",
            order
        ));
        assert!(allows("read */*", Permission::Read, "any", order));
        assert!(allows(
            "operate shop/Order",
            Permission::Read,
            "shop",
            order
        ));
        assert!(!allows("operate shop", Permission::Deploy, "shop", None));
        assert!(allows("deploy shop", Permission::Operate, "shop", None));
        assert!(!allows("deploy shop", Permission::Status, "", None));
        assert!(!allows("deploy *", Permission::Admin, "", None));
        assert!(allows("status", Permission::Status, "", None));
        assert!(allows("admin", Permission::Admin, "", None));
        assert!(!allows(
            "serve shop/Mail",
            Permission::Read,
            "shop",
            Some("Mail")
        ));
    }

    #[test]
    fn only_erase_and_admin_allow_an_erasure() {
        let erases = |grant| allows(grant, Permission::Erase, "shop", Some("Order"));
        assert!(
            ["erase shop/Order", "erase shop", "admin"]
                .into_iter()
                .all(erases)
        );
        assert!(
            !["erase shop/Stock", "operate shop", "deploy shop"]
                .into_iter()
                .any(erases)
        );
        assert!(!allows("erase shop", Permission::Read, "shop", None));
    }

    #[test]
    fn invalid_permissions_are_rejected() {
        for wrong in [
            "",
            "reed shop",
            "read",
            "read ",
            "send shop/",
            "deploy shop/Order",
            "admin shop",
        ] {
            assert!(Grant::read(wrong).is_err(), "{wrong}");
        }
    }
}
