//! Converts the spans of programs to the types of the OpenTelemetry SDK, by its semantic conventions.
//!
//! Sources: <https://opentelemetry.io/docs/specs/semconv/>, the pages on HTTP, RPC and messaging spans.

use std::time::{Duration, SystemTime};

use cluster::action::SpanBatch;
use opentelemetry::trace::{
    Event, Link, SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceId, TraceState,
};
use opentelemetry::{Array, InstrumentationScope, KeyValue, StringValue, Value};
use opentelemetry_sdk::trace::{SpanData, SpanEvents, SpanLinks};
use transport::Address;
use vm::Data;
use vm::spans::{self, EndedSpan, Ending, Operation, Request, SpanError, Wait};

use super::names;

const SYSTEM: &str = "troupe";

fn time(unix_us: u64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_micros(unix_us)
}

fn context(span: &spans::SpanContext) -> SpanContext {
    let (trace, id) = (
        TraceId::from_bytes(span.trace.id),
        SpanId::from_bytes(span.id),
    );
    SpanContext::new(trace, id, TraceFlags::SAMPLED, false, TraceState::NONE)
}

/// Creates an internal span without attributes.
pub(super) fn plain(
    name: String,
    span: &spans::SpanContext,
    parent: Option<[u8; 8]>,
    end_us: u64,
) -> SpanData {
    SpanData {
        span_context: context(span),
        parent_span_id: parent.map_or(SpanId::INVALID, SpanId::from_bytes),
        parent_span_is_remote: false,
        span_kind: SpanKind::Internal,
        name: name.into(),
        start_time: time(span.time_us),
        end_time: time(end_us.max(span.time_us)),
        attributes: Vec::new(),
        dropped_attributes_count: 0,
        events: SpanEvents::default(),
        links: SpanLinks::default(),
        status: Status::Unset,
        instrumentation_scope: InstrumentationScope::builder(SYSTEM).build(),
    }
}

pub(super) fn set(span: &mut SpanData, name: &'static str, value: impl Into<Value>) {
    span.attributes.push(KeyValue::new(name, value));
}

pub(super) fn set_instance(span: &mut SpanData, instance: &Address) {
    set(span, "troupe.instance", instance.to_string());
    if let Some(key) = instance.key() {
        set(span, "troupe.key", key.to_owned());
    }
}

pub(super) fn set_rpc(span: &mut SpanData, kind: SpanKind, service: &str, method: Option<&str>) {
    span.span_kind = kind;
    set(span, "rpc.system.name", SYSTEM);
    set(
        span,
        "rpc.method",
        format!("{service}/{}", method.unwrap_or("call")),
    );
}

fn set_messaging(span: &mut SpanData, kind: SpanKind, destination: &str) {
    let operation = if kind == SpanKind::Producer {
        "send"
    } else {
        "process"
    };
    span.span_kind = kind;
    set(span, "messaging.system", SYSTEM);
    set(span, "messaging.operation.name", operation);
    set(span, "messaging.operation.type", operation);
    set(span, "messaging.destination.name", destination.to_owned());
}

pub(super) fn set_error(span: &mut SpanData, error: &SpanError) {
    set(span, "error.type", error.kind.clone());
    span.status = Status::error(error.message.clone());
    // An HTTP status has no message, and is not an exception.
    if !error.message.is_empty() {
        let mut attributes = vec![
            KeyValue::new("exception.type", error.kind.clone()),
            KeyValue::new("exception.message", error.message.clone()),
        ];
        if !error.stack.is_empty() {
            attributes.push(KeyValue::new("exception.stacktrace", error.stack.clone()));
        }
        span.events
            .events
            .push(Event::new("exception", span.end_time, attributes, 0));
    }
}

pub(super) fn convert(batch: &SpanBatch, ended: &EndedSpan) -> SpanData {
    let (worker, begun) = (batch.worker.as_str(), &ended.span);
    let mut span = plain(
        names::of(ended, worker),
        &begun.context,
        begun.parent,
        ended.end_us,
    );
    span.links
        .links
        .extend(begun.link.map(|link| Link::with_context(context(&link))));
    set_instance(&mut span, &batch.instance);
    set(&mut span, "troupe.run", batch.run.to_string());
    match &begun.operation {
        Operation::Handler {
            name,
            is_call: true,
        } => set_rpc(&mut span, SpanKind::Server, worker, name.as_deref()),
        Operation::Run | Operation::Rest | Operation::Schedule(_) | Operation::Handler { .. } => {
            set_messaging(&mut span, SpanKind::Consumer, worker);
        }
        Operation::Try(number) => set(&mut span, "troupe.try", i64::from(*number)),
        Operation::Request(request) => set_request(&mut span, request, worker),
        Operation::Wait(wait) => set_wait(&mut span, wait),
        Operation::Custom(_) => {
            set_custom(&mut span, ended.record.as_ref().unwrap_or(&Data::Undefined));
        }
        Operation::Step(_)
        | Operation::Undo(_)
        | Operation::FailedTurn(_)
        | Operation::Retry(_)
        | Operation::OpenRequest { .. }
        | Operation::Delay
        | Operation::Pause
        | Operation::Resume => {}
    }
    if let Some(outcome) = outcome(ended.ending) {
        set(&mut span, "troupe.outcome", outcome);
    }
    if let Some(error) = &ended.error {
        set_error(&mut span, error);
    }
    span
}

fn outcome(ending: Ending) -> Option<&'static str> {
    Some(match ending {
        Ending::Finished => return None,
        Ending::Abandoned => "abandoned",
        Ending::Cancelled => "cancelled",
        Ending::TimedOut => "timed out",
        Ending::Killed => "killed",
        Ending::Restarted => "restarted",
        Ending::RolledBack => "rolled back",
        Ending::Suspended => "suspended",
        Ending::Migrated => "migrated",
        Ending::Continued => "continued",
        Ending::Waiting => "waiting",
    })
}

fn set_request(span: &mut SpanData, request: &Request, worker: &str) {
    let target = &request.target;
    if target.name == names::HTTP {
        return set_http(span, request);
    }
    // A viewer would draw the runtime's own bookkeeping as services.
    if request.is_for_limit() || request.is_for_runtime() {
        return;
    }
    match request.call {
        Some(_) => set_rpc(
            span,
            SpanKind::Client,
            &target.name,
            request.method.as_deref(),
        ),
        None => set_messaging(span, SpanKind::Producer, &target.name),
    }
    // Jaeger shows this name for a receiver that exports no spans.
    if target.name != worker {
        set(span, "peer.service", target.name.clone());
    }
    if let Some(key) = &target.key {
        set(span, "troupe.target", format!("{}/{key}", target.name));
    }
    if request.attempt > 1 {
        set(span, "troupe.try", i64::from(request.attempt));
    }
}

fn set_http(span: &mut SpanData, request: &Request) {
    span.span_kind = SpanKind::Client;
    let method = names::http_method(request.method.as_deref());
    set(span, "http.request.method", method.unwrap_or("_OTHER"));
    if let Some(url) = request
        .url
        .as_deref()
        .and_then(|url| url::Url::parse(url).ok())
    {
        let host = url.host_str().unwrap_or_default().to_owned();
        set(span, "peer.service", host.clone());
        set(span, "server.address", host);
        if let Some(port) = url.port_or_known_default() {
            set(span, "server.port", i64::from(port));
        }
        set(span, "url.full", String::from(url));
    }
    if let Some(status) = request.status {
        set(span, "http.response.status_code", i64::from(status));
    }
    if request.attempt > 1 {
        set(
            span,
            "http.request.resend_count",
            i64::from(request.attempt - 1),
        );
    }
}

fn set_wait(span: &mut SpanData, wait: &Wait) {
    if let Some(condition) = &wait.condition {
        set(span, "troupe.wait.condition", condition.clone());
    }
    let deadline = wait
        .deadline_ms
        .and_then(|ms| chrono::DateTime::from_timestamp_millis(ms.try_into().ok()?));
    if let Some(deadline) = deadline {
        let text = deadline.to_rfc3339_opts(chrono::SecondsFormat::Millis, true);
        set(span, "troupe.wait.deadline", text);
    }
}

fn text_of(record: &Data, name: &str) -> Option<String> {
    Some(record.property(name)?.as_text()?.to_string_lossy())
}

fn number_of(record: &Data, name: &str) -> Option<f64> {
    match record.property(name)? {
        Data::Number(number) => Some(*number),
        _ => None,
    }
}

fn items_of<'a>(record: &'a Data, name: &str) -> &'a [Data] {
    record
        .property(name)
        .and_then(Data::as_array)
        .unwrap_or_default()
}

fn value_of(value: &Data) -> Option<Value> {
    Some(match value {
        Data::Boolean(value) => Value::Bool(*value),
        Data::Number(number) if (*number as i64) as f64 == *number => Value::I64(*number as i64),
        Data::Number(number) => Value::F64(*number),
        Data::Text(text) => text.to_string_lossy().into(),
        _ => Value::Array(array_of(value.as_array()?)),
    })
}

/// An array of an attribute has one type, which its first item decides.
fn array_of(items: &[Data]) -> Array {
    let all = items.iter();
    match items.first() {
        Some(Data::Boolean(_)) => Array::Bool(all.map(Data::is_truthy).collect()),
        Some(Data::Number(_)) => {
            let number = |item: &Data| {
                if let Data::Number(it) = item {
                    Some(*it)
                } else {
                    None
                }
            };
            Array::F64(all.filter_map(number).collect())
        }
        _ => {
            let texts = all.filter_map(Data::as_text);
            Array::String(
                texts
                    .map(|text| StringValue::from(text.to_string_lossy()))
                    .collect(),
            )
        }
    }
}

fn attributes_of(record: &Data) -> impl Iterator<Item = KeyValue> {
    items_of(record, "attributes").iter().filter_map(|pair| {
        let [name, value] = pair.as_array()? else {
            return None;
        };
        Some(KeyValue::new(
            name.as_text()?.to_string_lossy(),
            value_of(value)?,
        ))
    })
}

/// Applies the `SpanRecord` of the runtime's `telemetry/opentelemetry.ts`, whose numbers are those of the API.
fn set_custom(span: &mut SpanData, record: &Data) {
    if let Some(name) = text_of(record, "name") {
        span.name = name.into();
    }
    if let Some(scope) = text_of(record, "scope") {
        span.instrumentation_scope = InstrumentationScope::builder(scope).build();
    }
    span.span_kind = match number_of(record, "kind").map(|kind| kind as u8) {
        Some(1) => SpanKind::Server,
        Some(2) => SpanKind::Client,
        Some(3) => SpanKind::Producer,
        Some(4) => SpanKind::Consumer,
        _ => SpanKind::Internal,
    };
    span.status = match number_of(record, "status").map(|code| code as u8) {
        Some(1) => Status::Ok,
        Some(2) => Status::error(text_of(record, "message").unwrap_or_default()),
        _ => Status::Unset,
    };
    span.attributes.extend(attributes_of(record));
    for event in items_of(record, "events") {
        let at = time((number_of(event, "time").unwrap_or_default() * 1000.0) as u64);
        let (name, attributes) = (
            text_of(event, "name").unwrap_or_default(),
            attributes_of(event),
        );
        let at = at.clamp(span.start_time, span.end_time);
        span.events
            .events
            .push(Event::new(name, at, attributes.collect(), 0));
    }
}
