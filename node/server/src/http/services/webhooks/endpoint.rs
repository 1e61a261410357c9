//! Finds the rule of a webhook and its signing keys, in `access.toml` or among those that projects have deployed.

use api::Problem;
use ring::hmac;
use transport::Namespace;

use super::signature;
use crate::access::webhooks::Webhook;
use crate::gateway::GatewayError;
use crate::http::Context;

pub(super) struct Endpoint {
    pub(super) rule: Webhook,
    /// Whether a project declares the rule. It can then use only the secrets of its namespace.
    is_declared: bool,
}

impl Endpoint {
    /// Finds a webhook. The rules of `access.toml` come first, and have their URLs in the default namespace.
    pub(super) fn find(
        context: &Context,
        namespace: &str,
        name: &str,
    ) -> Result<Endpoint, Box<Problem>> {
        let access = context.access.as_ref().filter(|_| namespace == "default");
        if let Some(rule) = access.and_then(|access| access.rules().webhooks.get(name).cloned()) {
            return Ok(Endpoint {
                rule,
                is_declared: false,
            });
        }
        let system = context.gateway().map_err(|error| error.problem())?.system();
        let rule = Namespace::new(namespace).ok().and_then(|namespace| {
            let stored = system.webhooks.get(&(namespace.clone(), name.to_owned()))?;
            Webhook::declared(&namespace, name, &stored.rule).ok()
        });
        let rule = rule.ok_or_else(|| {
            let problem = GatewayError::NotFound(format!("there is no webhook named `{name}`")).problem();
            problem.with_hint("add it to `webhooks` in troupe.project.json and deploy, or add a [webhook.NAME] table to access.toml")
        })?;
        Ok(Endpoint {
            rule,
            is_declared: true,
        })
    }

    /// Reads the rule's secrets, one per line. One may be missing during a rotation, as long as another remains.
    pub(super) fn keys(&self, context: &Context) -> Result<Vec<hmac::Key>, Box<Problem>> {
        let rule = &self.rule;
        let read = |name: &String| {
            if self.is_declared {
                context.egress.signing_secret(rule.worker.namespace(), name)
            } else {
                context.access.as_ref()?.secret(name)
            }
        };
        let texts: Vec<String> = rule.secrets.iter().filter_map(read).collect();
        let lines = texts
            .iter()
            .flat_map(|text| text.split(['\r', '\n']))
            .filter(|line| !line.is_empty());
        let keys =
            Vec::from_iter(lines.filter_map(|line| signature::key(rule.scheme, line.trim())));
        if !keys.is_empty() {
            return Ok(keys);
        }
        // The name is omitted, because an operator may have written the secret in its place.
        let detail = if !texts.is_empty() {
            "the value of `secret` is not valid for the scheme"
        } else if self.is_declared {
            "`secret` has no value on this node; `troupe dev` needs it in .env, and any other node needs a file in its \
             secrets directory and an entry under [namespace.NAME.secrets] in access.toml"
        } else {
            "the file that `secret` names is missing from this node's secrets directory, or cannot be read"
        };
        Err(Box::new(Problem::new(
            503,
            "E-webhook-secret",
            "webhook secret unavailable",
            detail,
        )))
    }
}
