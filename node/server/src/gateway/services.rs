//! Lists the services that scripts use, with their subscribers on the bus and their open requests.
//!
//! Nothing is sent to the services. A service is reported as missing only if the bus confirms it has no subscriber.

use std::collections::BTreeSet;
use std::time::Duration;

use api::ServiceView;
use cluster::BuiltIn;
use cluster::query::{OpenRequest, ServiceBacklog};
use futures::future::{join_all, try_join_all};
use transport::{Address, Listeners, Namespace, ShardId};
use vm::Semantics;

use super::queries::{BacklogOf, OpenRequests};
use super::{Gateway, GatewayError, outcomes};

/// How long a list of services waits for their backlogs. A shard without a quorum must not hide the subscribers.
const BACKLOG_DEADLINE: Duration = Duration::from_secs(2);

/// An upper bound for the position of a request, which may contain the address of its sender.
const POSITION_BYTES_MAX: usize = 2048;

impl Gateway {
    /// Returns the services that the workers of a namespace use, ordered by name.
    pub async fn services(
        &self,
        namespace: &Namespace,
        has_built_in: bool,
    ) -> Result<Vec<ServiceView>, GatewayError> {
        let workers = self.names(namespace);
        let mut used = BTreeSet::new();
        for (name, id) in &workers {
            let address = Address::bare(namespace.clone(), name.as_str())?;
            let program = self.program(*id, &address).await?;
            used.extend(program.names_used().map(str::to_owned));
        }
        let is_served = |name: &str| workers.iter().any(|(worker, _)| worker == name);
        let external = used
            .iter()
            .filter(|name| BuiltIn::of(name).is_none() && !is_served(name));
        let external: Vec<String> = external.cloned().collect();
        let mut services = self.listening(namespace, external).await;
        for name in BuiltIn::ALL.map(BuiltIn::name) {
            if has_built_in && !is_served(name) {
                services.push(ServiceView {
                    name: name.to_owned(),
                    served: Some(true),
                    listening: "built in".to_owned(),
                    built_in: true,
                    ..ServiceView::default()
                });
            }
        }
        let mut services = join_all(
            services
                .into_iter()
                .map(|view| self.with_backlog(namespace, view)),
        )
        .await;
        services.retain(|view| used.contains(&view.name) || view.backlog > Some(0));
        services.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(services)
    }

    async fn with_backlog(&self, namespace: &Namespace, view: ServiceView) -> ServiceView {
        let read = tokio::time::timeout(
            BACKLOG_DEADLINE,
            self.service_backlog(namespace, &view.name),
        )
        .await;
        let Ok(Ok(backlog)) = read else {
            return view;
        };
        ServiceView {
            backlog: Some(backlog.requests),
            oldest_ms: backlog.oldest_ms,
            last_error: backlog.last_error.map(outcomes::attempt_error),
            ..view
        }
    }

    async fn service_backlog(
        &self,
        namespace: &Namespace,
        name: &str,
    ) -> Result<ServiceBacklog, GatewayError> {
        let service = Address::bare(namespace.clone(), name)?;
        let read = |shard| self.read(shard, BacklogOf(service.clone()));
        let mut sum = ServiceBacklog::default();
        for backlog in try_join_all(self.request_shards(&service)?.into_iter().map(read)).await? {
            sum.add(backlog);
        }
        Ok(sum)
    }

    /// Returns a page of the open requests to a service, and the cursor of the next page.
    ///
    /// # Errors
    /// If the cursor is invalid, a shard cannot be read, or a node runs an earlier release.
    pub async fn open_requests(
        &self,
        service: &Address,
        cursor: Option<&str>,
        limit: usize,
    ) -> Result<(Vec<OpenRequest>, Option<String>), GatewayError> {
        let (first, mut from) = cursor.map_or(Ok((ShardId(0), Vec::new())), parse_cursor)?;
        let mut requests = Vec::new();
        for shard in self
            .request_shards(service)?
            .into_iter()
            .filter(|shard| *shard >= first)
        {
            // With a limit of 0, the shard only reports whether it has more.
            let query = OpenRequests {
                service: service.clone(),
                from: std::mem::take(&mut from),
                limit: limit - requests.len(),
            };
            let page = self.read(shard, query).await?;
            requests.extend(page.requests);
            if let Some(next) = page.next {
                return Ok((
                    requests,
                    Some(format!("{}:{}", shard.0, transport::hex(&next))),
                ));
            }
        }
        Ok((requests, None))
    }

    /// Returns the shards that store the requests to a service, provided that all nodes can read them.
    fn request_shards(&self, service: &Address) -> Result<Vec<ShardId>, GatewayError> {
        if !self.supports(Semantics::exposes_backlogs) {
            return Err(self.upgrade_in_progress());
        }
        Ok(match BuiltIn::of(service.name()) {
            Some(_) => self.shards(),
            None => vec![self.shard_of(service)?],
        })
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
            ..ServiceView::default()
        }
    }
}

/// Parses `SHARD:POSITION`, with the position in hexadecimal.
fn parse_cursor(cursor: &str) -> Result<(ShardId, Vec<u8>), GatewayError> {
    let parsed = cursor.split_once(':').and_then(|(shard, digits)| {
        let byte = |at: usize| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok();
        let position: Option<Vec<u8>> = (0..digits.len()).step_by(2).map(byte).collect();
        Some((
            ShardId(shard.parse().ok()?),
            position.filter(|bytes| bytes.len() <= POSITION_BYTES_MAX)?,
        ))
    });
    parsed
        .ok_or_else(|| GatewayError::BadRequest(format!("invalid cursor `{cursor}` for this list")))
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
    if all.is_empty() {
        "nobody".to_owned()
    } else {
        all.join(", ")
    }
}
