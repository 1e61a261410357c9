//! Lists the external services that scripts use, and their subscribers on the bus.
//!
//! Nothing is sent to the services. A service is reported as missing only if the bus confirms it has no subscriber.

use std::collections::BTreeSet;

use api::ServiceView;
use cluster::BuiltIn;
use futures::future::join_all;
use transport::{Address, Listeners, Namespace};

use super::{Gateway, GatewayError};

impl Gateway {
    /// Returns the services that the workers of a namespace use.
    pub async fn services(&self, namespace: &Namespace) -> Result<Vec<ServiceView>, GatewayError> {
        let workers = self.names(namespace);
        let mut used = BTreeSet::new();
        for (name, id) in &workers {
            let address = Address::bare(namespace.clone(), name.as_str())?;
            let program = self.program(*id, &address).await?;
            used.extend(program.names_used().map(str::to_owned));
        }
        let is_served = |name: &String| workers.iter().any(|(worker, _)| worker == name);
        let external = |name: &String| BuiltIn::of(name).is_none() && !is_served(name);
        let services = used.into_iter().filter(external);
        Ok(self.listening(namespace, services).await)
    }

    /// Returns the subscribers of each service. Names that are not valid addresses are skipped.
    pub async fn listening(
        &self,
        namespace: &Namespace,
        names: impl IntoIterator<Item = String>,
    ) -> Vec<ServiceView> {
        let names = names.into_iter();
        let services = names.filter_map(|name| Address::bare(namespace.clone(), name).ok());
        join_all(services.map(|service| self.listening_to(service))).await
    }

    async fn listening_to(&self, service: Address) -> ServiceView {
        let subject = self.groups.subjects().service(&service);
        // A bus error means that the subscribers are unknown.
        let listeners = self.bus.listeners(subject.clone()).await.unwrap_or(None);
        ServiceView {
            name: service.name().to_owned(),
            subject: subject.to_string(),
            served: listeners.as_ref().map(|listeners| !listeners.is_empty()),
            listening: describe_listeners(listeners.as_ref()),
        }
    }
}

fn describe_listeners(listeners: Option<&Listeners>) -> String {
    let Some(listeners) = listeners else {
        return "unknown".to_owned();
    };
    let alone = (listeners.ungrouped > 0).then(|| listeners.ungrouped.to_string());
    let groups = listeners
        .groups
        .iter()
        .map(|group| format!("group {group}"));
    let all: Vec<String> = alone.into_iter().chain(groups).collect();
    match all.is_empty() {
        true => "nobody".to_owned(),
        false => all.join(", "),
    }
}
