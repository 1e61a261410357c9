//! Samples spans and exports them over OTLP.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::Context as _;
use cluster::SystemState;
use cluster_raft::state_machine::span_backlog::Leader;
use opentelemetry::trace::{SpanKind, TraceContextExt, TraceId};
use opentelemetry::{Context, InstrumentationScope};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::transform::trace::tonic::group_spans_by_resource_and_scope;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{Config, SamplingDecision, ShouldSample, SpanData};
use transport::{Address, Attribute, Span, SpanSink, Stamp};

use super::endpoint::{Endpoint, Signal, variable};
use super::open_requests::OpenRequests;
use super::otlp::Client;
use super::queue::{Encoder, Queue, SinkCounts};
use super::redaction::redact_span;
use super::resources::{Service, resource_of, service_of};
use super::selection::SpanSelection;
use super::spans::{QueuedSpan, span_context, span_data};
use super::{operations, program_spans};

/// A span sink that exports over OTLP.
#[derive(Debug)]
pub struct OtlpSink {
    pub(super) queue: Arc<Queue<QueuedSpan>>,
    pub(super) open_requests: Arc<OpenRequests>,
    /// Without the setting, this is known only once the node has joined its cluster.
    selection: OnceLock<SpanSelection>,
    sampler: Box<dyn ShouldSample>,
}

impl OtlpSink {
    /// Starts the exporter if the `otlp` setting or the environment names an endpoint, which need not be reachable.
    /// Spans are queued until [`OtlpSink::identify`] is called.
    ///
    /// # Errors
    /// If the setting is invalid. The environment is often shared with other programs, so an error there is only logged.
    pub fn start(
        setting: Option<&str>,
        selection: Option<SpanSelection>,
    ) -> anyhow::Result<Option<OtlpSink>> {
        let connect = |endpoint| OtlpSink::connect(endpoint, selection);
        let started = Endpoint::resolve(Signal::Traces, setting, &variable)
            .and_then(|endpoint| endpoint.map(connect).transpose());
        match setting {
            Some(address) => started.with_context(|| format!("cannot send traces to `{address}`")),
            None => Ok(started.unwrap_or_else(|error| {
                tracing::warn!("traces are not exported; check OTEL_EXPORTER_OTLP_*: {error:#}");
                None
            })),
        }
    }

    fn connect(endpoint: Endpoint, selection: Option<SpanSelection>) -> anyhow::Result<OtlpSink> {
        let queue = Arc::new(Queue::start(SpanEncoder, Client::new(endpoint)?));
        operations::export_to(Arc::clone(&queue));
        Ok(OtlpSink {
            open_requests: OpenRequests::start(Arc::clone(&queue)),
            queue,
            selection: selection.map_or_else(OnceLock::new, OnceLock::from),
            // The SDK reads OTEL_TRACES_SAMPLER and its argument.
            sampler: Config::default().sampler,
        })
    }

    /// Sets the description of this node in exported spans.
    pub fn identify(&self, resource: Resource) {
        self.queue.identify(resource);
    }

    /// Returns which spans this node exports.
    pub fn select_for(&self, cluster: &SystemState) -> SpanSelection {
        let default = SpanSelection::default_for(cluster);
        match cluster.cluster {
            Some(_) => *self.selection.get_or_init(|| default),
            None => default,
        }
    }

    /// Returns whether this node exports the spans of programs.
    pub(crate) fn has_programs(&self) -> bool {
        self.selection
            .get()
            .is_some_and(|it| *it != SpanSelection::Runtime)
    }

    pub(super) fn samples_root(&self, trace: [u8; 16]) -> bool {
        self.samples_child(None, trace)
    }

    fn samples_child(&self, parent: Option<&Context>, trace: [u8; 16]) -> bool {
        let id = TraceId::from_bytes(trace);
        let result = self
            .sampler
            .should_sample(parent, id, "", &SpanKind::Server, &[], &[]);
        result.decision == SamplingDecision::RecordAndSample
    }

    /// Returns the export counters.
    #[must_use]
    pub fn counts(&self) -> Arc<SinkCounts> {
        Arc::clone(&self.queue.counts)
    }

    /// Exports the recorded spans without further retries, and waits for at most a few seconds.
    pub async fn close(&self) {
        // No other node has these notices.
        self.open_requests.export_older_than(Duration::ZERO);
        self.queue.close().await;
    }
}

impl SpanSink for OtlpSink {
    fn is_enabled(&self) -> bool {
        self.selection
            .get()
            .is_some_and(|it| *it != SpanSelection::Program)
    }

    fn samples(&self, stamp: &Stamp) -> bool {
        let trace = &stamp.trace;
        let parent = stamp
            .continues_trace()
            .then(|| Context::new().with_remote_span_context(span_context(trace)));
        self.samples_child(parent.as_ref(), trace.trace_id)
    }

    fn record(&self, span: Span) {
        let texts = span.attributes.iter().filter_map(|(_, value)| match value {
            Attribute::Text(text) => Some(text),
            Attribute::Integer(_) => None,
        });
        let text_bytes = texts.chain(&span.error).map(String::len).sum();
        let span = QueuedSpan::Message(Box::new(span));
        self.queue.push(span, text_bytes);
    }
}

struct SpanEncoder;

impl Encoder for SpanEncoder {
    type Record = QueuedSpan;
    type Request = ExportTraceServiceRequest;
    const SIGNAL: &'static str = "traces";

    fn encode(&self, node: &Resource, batch: Vec<QueuedSpan>) -> Self::Request {
        let scope = InstrumentationScope::builder("troupe").build();
        let service = |instance: &Address, worker: &str| service_of(node, instance, worker);
        let own_name = node.get(&"troupe.node.name".into());
        let is_other = |it: &Leader| {
            own_name
                .as_ref()
                .is_some_and(|own| own.as_str() != *it.name)
        };
        let mut services = BTreeMap::<(Service, Option<Leader>), Vec<SpanData>>::new();
        for span in batch {
            let predecessor = match &span {
                QueuedSpan::Program(_, run) => run.leader.clone().filter(is_other),
                _ => None,
            };
            let (service, mut span) = match span {
                QueuedSpan::Message(span) => (None, span_data(*span, &scope)),
                QueuedSpan::Program(span, run) => (
                    service(&run.batch.instance, &run.batch.worker),
                    program_spans::convert(&run.batch, &span),
                ),
                QueuedSpan::Converted(span, of) => {
                    (of.and_then(|it| service(&it, it.name())), *span)
                }
            };
            redact_span(&mut span);
            services
                .entry((service, predecessor))
                .or_default()
                .push(span);
        }
        let mut resource_spans = Vec::new();
        for ((service, predecessor), spans) in services {
            let resource = resource_of(node, service, predecessor);
            resource_spans.extend(group_spans_by_resource_and_scope(
                spans,
                &(&resource).into(),
            ));
        }
        ExportTraceServiceRequest { resource_spans }
    }
}
