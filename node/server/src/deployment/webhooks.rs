//! Checks and collects the incoming webhooks of the projects in a deploy.

use std::collections::BTreeMap;

use cluster::system::ProjectWebhooks;
use transport::Namespace;
use vm::Semantics;

use super::{Deployed, Deployment, Scripts};
use crate::access::webhooks::Webhook;
use crate::gateway::GatewayError;

impl Deployment {
    /// Fails if a rule is invalid, or would take the deliveries of another project's worker.
    pub(super) fn check_webhooks(
        &self,
        namespace: &Namespace,
        scripts: &Scripts,
        programs: &[Deployed],
    ) -> Result<(), GatewayError> {
        let system = self.gateway.system();
        let id = |name: &str| (namespace.clone(), name.to_owned());
        let compiled: Vec<&vm::Program> = programs.iter().map(|it| &it.program).collect();
        let is_partial = !scripts.is_whole_project && !scripts.prunes;
        let is_elsewhere = |name: &str| {
            is_partial || !scripts.is_whole_project && system.names.contains_key(&id(name))
        };
        for project in programs.iter().filter_map(|it| it.project.as_ref()) {
            let rules = Webhook::of_project(namespace, project, &compiled, &is_elsewhere);
            let rules = rules.map_err(|error| GatewayError::BadRequest(format!("{error:#}")))?;
            if !rules.is_empty() && !self.gateway.supports(Semantics::stores_webhooks) {
                return Err(self.gateway.needs_upgrade("a webhook in the manifest"));
            }
            for (name, rule) in rules {
                // The rule is stored as text, which the nodes of the previous release must be able to read.
                if let Some(text) = &rule.tolerance_text
                    && vm::duration_ms_under(text, system.semantics).is_none()
                {
                    return Err(self
                        .gateway
                        .needs_upgrade("this form of a webhook's `tolerance`"));
                }
                if let Some(other) = system.webhooks.get(&id(&name))
                    && Some(&other.project) != project.name.as_ref()
                    && let Ok(old) = Webhook::declared(namespace, &name, &other.rule)
                    && old.worker != rule.worker
                    && system.names.contains_key(&id(old.worker.name()))
                {
                    return Err(GatewayError::BadRequest(format!(
                        "the project {} already has a webhook `{name}`; choose another name, or remove it there first",
                        other.project
                    )));
                }
            }
        }
        Ok(())
    }

    /// Returns the rules in the manifest of each project that has or had webhooks.
    pub(super) fn declared_webhooks(
        &self,
        namespace: &Namespace,
        programs: &[Deployed],
    ) -> Vec<ProjectWebhooks> {
        let system = self.gateway.system();
        let projects = programs.iter().filter_map(|it| it.project.as_ref());
        let projects = BTreeMap::from_iter(
            projects.filter_map(|it| Some((it.name.clone()?, it.webhooks.clone()))),
        );
        let mut declared = Vec::new();
        for (project, rules) in projects {
            if !rules.is_empty() || system.webhooks.values().any(|it| it.project == project) {
                declared.push(ProjectWebhooks {
                    namespace: namespace.clone(),
                    project,
                    rules,
                });
            }
        }
        declared
    }
}
