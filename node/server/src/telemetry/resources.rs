//! The OpenTelemetry resources that describe a node, and the workers that it runs, to a collector.

use cluster_raft::state_machine::span_backlog::Leader;
use opentelemetry::KeyValue;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::EnvResourceDetector;
use transport::{Address, NodeId};

use super::endpoint::variable;

/// The namespace and name of a worker that a collector sees as a service, or `None` for the node.
pub(super) type Service = Option<(String, String)>;

/// Describes this node to a collector. Includes the id, because several nodes may share a host name.
pub(crate) fn resource(node: NodeId, name: &str) -> Resource {
    let service = variable("OTEL_SERVICE_NAME").map(|name| KeyValue::new("service.name", name));
    Resource::builder_empty()
        .with_attributes([
            KeyValue::new("service.name", "troupe"),
            KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
            // Decimal, as in `cluster status` and the HTTP API.
            KeyValue::new("service.instance.id", node.0.to_string()),
            KeyValue::new("troupe.node.name", name.to_owned()),
        ])
        .with_detector(Box::new(EnvResourceDetector::new()))
        .with_attributes(service)
        .build()
}

pub(super) fn service_of(node: &Resource, instance: &Address, worker: &str) -> Service {
    // An operator who has named the service gets that name on all records.
    let is_named = node.get(&"service.name".into()) != Some("troupe".into());
    (!is_named).then(|| (instance.namespace().to_string(), worker.to_owned()))
}

/// Describes a service on this node, or on the `leader` that has preceded it.
pub(super) fn resource_of(node: &Resource, service: Service, leader: Option<Leader>) -> Resource {
    let of_node = node
        .iter()
        .map(|(name, value)| KeyValue::new(name.clone(), value.clone()));
    let of_worker = service.into_iter().flat_map(|(namespace, name)| {
        [
            KeyValue::new("troupe.namespace", namespace),
            KeyValue::new("service.name", name),
        ]
    });
    let of_leader = leader.into_iter().flat_map(|Leader { node, name }| {
        [
            KeyValue::new("service.instance.id", node.to_string()),
            KeyValue::new("troupe.node.name", name),
        ]
    });
    Resource::builder_empty()
        .with_attributes(of_node)
        .with_attributes(of_leader)
        .with_attributes(of_worker)
        .build()
}
