//! Publishes the outputs of root instances on the bus, in order within a shard.
//!
//! Delivery is best effort. A subscriber that missed an output can read it from the instance.

use std::sync::Arc;

use cluster::action::OutputEvent;
use tokio::sync::mpsc;
use transport::{BusError, Headers};

use super::DriverParts;
use super::requests::to_json;

/// Publishes outputs while this node is the leader.
pub(super) async fn run(
    parts: Arc<DriverParts>,
    mut emitted: mpsc::UnboundedReceiver<OutputEvent>,
) {
    let endpoint = &parts.router.endpoint;
    while let Some(output) = emitted.recv().await {
        let payload = match to_json(&output.body) {
            Ok(payload) => payload,
            Err(reason) => {
                tracing::warn!(instance = %output.instance, reason, "failed to publish an output");
                continue;
            }
        };
        let subject = endpoint.subjects.outbox(&output.instance);
        let headers = super::program_spans::headers_of(&parts, &output.stamp, &output.body)
            .unwrap_or_else(|_| Headers::of_stamp(&output.stamp));
        let bus = &endpoint.buses.traffic;
        match bus.publish(subject, headers, payload).await {
            Ok(()) => {}
            Err(error @ BusError::TooLarge { .. }) => tracing::warn!(
                instance = %output.instance, %error,
                "an output is too large for the bus; it can be read over HTTP"
            ),
            Err(error) => {
                tracing::debug!(instance = %output.instance, %error, "failed to publish an output");
            }
        }
    }
}
