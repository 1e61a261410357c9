//! Exports the `console` output of workers to the node's log, or over OTLP.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::Context as _;
use cluster::action::TurnEvent;
use cluster_raft::leadership::ConsoleSink;
use opentelemetry::InstrumentationScope;
use opentelemetry::logs::{LogRecord, Logger, LoggerProvider, Severity};
use opentelemetry::trace::{SpanId, TraceId};
use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::transform::logs::tonic::group_logs_by_resource_and_scope;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::logs::{LogBatch, SdkLogRecord, SdkLogger, SdkLoggerProvider};
use serde::{Deserialize, Serialize};
use transport::{Address, HopKind};

use super::endpoint::{Endpoint, Signal, variable};
use super::otlp::Client;
use super::queue::{Encoder, Queue, SinkCounts};
use super::redaction::redact;
use super::resources::{Service, resource_of, service_of};

/// Where a node sends the `console` output of workers, which history keeps in any case.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ConsoleLogs {
    /// Only history, which `troupe logs` reads
    #[default]
    None,
    /// Also the node's log on standard error
    Log,
    /// Also the OTLP endpoint, as log records
    Otlp,
    /// Also the node's log and the OTLP endpoint
    Both,
}

#[derive(Debug)]
pub(crate) struct ConsoleExport {
    writes_log: bool,
    queue: Option<Queue<Line>>,
}

impl ConsoleExport {
    /// Returns `None` if the output goes nowhere. `otlp` is the setting of that name.
    pub(crate) fn start(to: ConsoleLogs, otlp: Option<&str>) -> anyhow::Result<Option<Self>> {
        let queue = match to {
            ConsoleLogs::None => return Ok(None),
            ConsoleLogs::Log => None,
            _ if Signal::Logs.is_disabled(&variable) => None,
            _ => Some(connect(otlp).context("cannot export console output")?),
        };
        let writes_log = to != ConsoleLogs::Otlp;
        Ok(Some(ConsoleExport { writes_log, queue }))
    }

    pub(crate) fn identify(&self, resource: Resource) {
        if let Some(queue) = &self.queue {
            queue.identify(resource);
        }
    }

    pub(crate) fn counts(&self) -> Option<Arc<SinkCounts>> {
        self.queue.as_ref().map(|queue| Arc::clone(&queue.counts))
    }

    pub(crate) async fn close(&self) {
        if let Some(queue) = &self.queue {
            queue.close().await;
        }
    }
}

impl ConsoleSink for ConsoleExport {
    fn record(&self, turn: &TurnEvent) {
        let (worker, run, step) = (&turn.instance, turn.run.to_string(), turn.step);
        let of_turn = transport::trace::span_id(turn.stamp.id, HopKind::Turn);
        let (trace_id, span_id) = (turn.span)
            .map_or((turn.stamp.trace.trace_id, of_turn), |span| {
                (span.trace.id, span.id)
            });
        for text in &turn.console {
            if self.writes_log {
                let trace = transport::hex(&trace_id);
                tracing::info!(target: "console", %worker, %run, step, %trace, "{text}");
            }
            if let Some(queue) = &self.queue {
                let line = Line {
                    instance: worker.clone(),
                    run: run.clone(),
                    step,
                    time_ms: turn.time_ms,
                    trace_id,
                    span_id,
                    text: text.clone(),
                };
                queue.push(line, text.len());
            }
        }
    }
}

fn connect(otlp: Option<&str>) -> anyhow::Result<Queue<Line>> {
    let endpoint = Endpoint::resolve(Signal::Logs, otlp, &variable)?
        .context("no endpoint is configured; set --otlp or OTEL_EXPORTER_OTLP_LOGS_ENDPOINT")?;
    let encoder = LineEncoder {
        logger: SdkLoggerProvider::builder().build().logger("troupe"),
    };
    Ok(Queue::start(encoder, Client::new(endpoint)?))
}

#[derive(Debug)]
struct Line {
    instance: Address,
    run: String,
    step: u64,
    time_ms: u64,
    trace_id: [u8; 16],
    span_id: [u8; 8],
    text: String,
}

struct LineEncoder {
    /// The only way to create a record.
    logger: SdkLogger,
}

impl LineEncoder {
    fn log_record(&self, line: Line) -> SdkLogRecord {
        let mut record = self.logger.create_log_record();
        record.set_timestamp(SystemTime::UNIX_EPOCH + Duration::from_millis(line.time_ms));
        record.set_observed_timestamp(SystemTime::now());
        record.set_severity_number(Severity::Info);
        record.set_severity_text("INFO");
        record.set_body(redact(&line.text).into_owned().into());
        let trace = TraceId::from_bytes(line.trace_id);
        record.set_trace_context(trace, SpanId::from_bytes(line.span_id), None);
        record.add_attribute("troupe.instance", line.instance.to_string());
        record.add_attribute("troupe.run", line.run);
        record.add_attribute("troupe.step", line.step as i64);
        record
    }
}

impl Encoder for LineEncoder {
    type Record = Line;
    type Request = ExportLogsServiceRequest;
    const SIGNAL: &'static str = "logs";

    fn encode(&self, node: &Resource, batch: Vec<Line>) -> Self::Request {
        let scope = InstrumentationScope::builder("troupe").build();
        let mut services = BTreeMap::<Service, Vec<SdkLogRecord>>::new();
        for line in batch {
            let service = service_of(node, &line.instance, line.instance.name());
            let records = services.entry(service).or_default();
            records.push(self.log_record(line));
        }
        let mut resource_logs = Vec::new();
        for (service, records) in services {
            let resource = resource_of(node, service, None);
            let scoped: Vec<_> = records.iter().map(|record| (record, &scope)).collect();
            let batch = LogBatch::new(&scoped);
            resource_logs.extend(group_logs_by_resource_and_scope(
                &batch,
                &(&resource).into(),
            ));
        }
        ExportLogsServiceRequest { resource_logs }
    }
}
