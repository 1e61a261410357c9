//! A Jaeger server with in-memory storage. Spans arrive asynchronously, so query it with a deadline.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use tempfile::TempDir;

use super::binary::jaeger_server;
use super::process::{Process, free_port};
use super::traces::{Trace, encode, from_json};
use crate::wait::{TIMEOUT, try_until, until};

/// The number of start attempts, because another process may take one of the ports first.
const STARTS: usize = 5;

/// A running Jaeger server, which is killed on drop.
#[derive(Debug)]
pub struct Jaeger {
    process: Process,
    ports: Ports,
    _directory: TempDir,
}

#[derive(Clone, Copy, Debug)]
struct Ports {
    otlp_grpc: u16,
    otlp_http: u16,
    query: u16,
    query_grpc: u16,
}

impl Jaeger {
    /// Starts a server on free loopback ports and waits for its query API.
    #[must_use]
    pub fn start() -> Self {
        let binary = jaeger_server();
        for _ in 0..STARTS {
            if let Some(server) = Self::try_start(&binary) {
                return server;
            }
        }
        panic!("jaeger exited at startup {STARTS} times");
    }

    fn try_start(binary: &Path) -> Option<Self> {
        let directory = tempfile::tempdir().unwrap();
        let ports = Ports {
            otlp_grpc: free_port(),
            otlp_http: free_port(),
            query: free_port(),
            query_grpc: free_port(),
        };
        let config = directory.path().join("jaeger.yaml");
        std::fs::write(&config, configuration(ports)).unwrap();
        let mut command = Command::new(binary);
        command.arg("--config").arg(&config);
        let process = Process::start(&mut command, &directory.path().join("log"));
        let mut server = Self {
            process,
            ports,
            _directory: directory,
        };
        let up = try_until(TIMEOUT, || {
            let responds = server.get("/api/services").is_ok();
            let ended = server.process.ended().is_some();
            (responds || ended).then_some(!ended)
        });
        match up {
            Some(true) => Some(server),
            Some(false) => {
                eprintln!(
                    "jaeger exited at startup:\n{}",
                    server.process.last_output()
                );
                None
            }
            None => panic!("jaeger does not respond:\n{}", server.process.last_output()),
        }
    }

    /// Returns the endpoint for OTLP over gRPC, `http://127.0.0.1:PORT`.
    pub fn otlp_url(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports.otlp_grpc)
    }

    /// Returns the endpoint for OTLP over HTTP, without the path `/v1/traces`.
    pub fn otlp_http_url(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports.otlp_http)
    }

    /// Returns the spans received so far for a trace id (32 hex digits).
    #[must_use]
    pub fn trace(&self, id: &str) -> Option<Trace> {
        let response = self.get(&format!("/api/traces/{id}")).ok()?;
        from_json(&response).into_iter().next()
    }

    /// Waits until the predicate `complete` is true for the trace. On timeout, panics with the spans received.
    pub fn wait_for_trace(
        &self,
        id: &str,
        timeout: Duration,
        complete: impl Fn(&Trace) -> bool,
    ) -> Trace {
        let found = try_until(timeout, || self.trace(id).filter(&complete));
        found.unwrap_or_else(|| {
            panic!(
                "trace {id} is incomplete after {timeout:?}: {:#?}",
                self.trace(id)
            )
        })
    }

    /// Returns up to 200 traces of the last hour in which a span of `service` has all of `tags`.
    #[must_use]
    pub fn find(&self, service: &str, tags: &[(&str, &str)]) -> Vec<Trace> {
        let tags: serde_json::Map<String, serde_json::Value> = tags
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).into()))
            .collect();
        let tags = serde_json::Value::Object(tags).to_string();
        self.search(service, &format!("tags={}", encode(&tags)))
    }

    /// Returns recent traces in which `service` has a span with this name.
    #[must_use]
    pub fn find_named(&self, service: &str, name: &str) -> Vec<Trace> {
        self.search(service, &format!("operation={}", encode(name)))
    }

    fn search(&self, service: &str, filter: &str) -> Vec<Trace> {
        let service = encode(service);
        let path = format!("/api/traces?service={service}&{filter}&lookback=1h&limit=200");
        let response = until("a response to a trace search", TIMEOUT, || {
            self.get(&path).ok()
        });
        from_json(&response)
    }

    /// Returns the names of the services that have sent spans.
    #[must_use]
    pub fn services(&self) -> Vec<String> {
        let response = until("the list of services", TIMEOUT, || {
            self.get("/api/services").ok()
        });
        let names = response["data"].as_array().cloned().unwrap_or_default();
        names
            .iter()
            .filter_map(|name| name.as_str().map(str::to_owned))
            .collect()
    }

    fn get(&self, path: &str) -> Result<serde_json::Value, ureq::Error> {
        let url = format!("http://127.0.0.1:{}{path}", self.ports.query);
        ureq::get(&url).call()?.body_mut().read_json()
    }
}

fn configuration(ports: Ports) -> String {
    let Ports {
        otlp_grpc,
        otlp_http,
        query,
        query_grpc,
    } = ports;
    format!(
        r#"service:
  extensions: [jaeger_storage, jaeger_query]
  pipelines:
    traces: {{ receivers: [otlp], processors: [batch], exporters: [jaeger_storage_exporter] }}
  telemetry: {{ metrics: {{ level: none }} }}
extensions:
  jaeger_storage: {{ backends: {{ mem: {{ memory: {{ max_traces: 100000 }} }} }} }}
  jaeger_query:
    storage: {{ traces: mem }}
    http: {{ endpoint: "127.0.0.1:{query}" }}
    grpc: {{ endpoint: "127.0.0.1:{query_grpc}" }}
receivers:
  otlp:
    protocols:
      grpc: {{ endpoint: "127.0.0.1:{otlp_grpc}" }}
      http: {{ endpoint: "127.0.0.1:{otlp_http}" }}
processors: {{ batch: {{ timeout: 50ms }} }}
exporters: {{ jaeger_storage_exporter: {{ trace_storage: mem }} }}
"#
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::Jaeger;
    use crate::wait::{TIMEOUT, until};

    const TRACE: &str = "5b8efff798038103d269b633813fc60c";

    fn send_two_spans(jaeger: &Jaeger) {
        let span = |id: &str, parent: &str, name: &str| {
            json!({ "traceId": TRACE, "spanId": id, "parentSpanId": parent, "name": name, "kind": 1,
                "startTimeUnixNano": now_ns(), "endTimeUnixNano": now_ns() + 1_000_000,
                "attributes": [{ "key": "troupe.shard", "value": { "stringValue": "7 \"é\"" } }] })
        };
        let resource = json!({ "attributes": [
            { "key": "service.name", "value": { "stringValue": "starter" } },
            { "key": "service.instance.id", "value": { "stringValue": "n1" } } ] });
        let spans = [
            span("eee19b7ec3c1b174", "", "door"),
            span("eee19b7ec3c1b175", "eee19b7ec3c1b174", "turn"),
        ];
        let body = json!({ "resourceSpans": [{ "resource": resource, "scopeSpans": [{ "spans": spans }] }] });
        ureq::post(format!("{}/v1/traces", jaeger.otlp_http_url()))
            .send_json(&body)
            .unwrap();
    }

    fn now_ns() -> u64 {
        let now = std::time::SystemTime::now()
            .duration_since(std::time::UNIX_EPOCH)
            .unwrap();
        u64::try_from(now.as_nanos()).unwrap()
    }

    #[test]
    fn exported_spans_are_read_back() {
        let jaeger = Jaeger::start();
        assert!(jaeger.trace(TRACE).is_none());
        send_two_spans(&jaeger);
        let trace = jaeger.wait_for_trace(TRACE, TIMEOUT, |trace| trace.spans.len() == 2);
        let (gateway, turn) = (trace.named("door"), trace.named("turn"));
        assert_eq!((gateway.len(), turn.len()), (1, 1));
        assert_eq!(turn[0].parent.as_deref(), Some(gateway[0].id.as_str()));
        assert_eq!(
            (gateway[0].service.as_str(), gateway[0].instance.as_str()),
            ("starter", "n1")
        );
        assert_eq!(turn[0].tag("troupe.shard"), Some("7 \"é\""));
        assert_eq!(trace.instances(), ["n1"]);

        until("the service in the list", TIMEOUT, || {
            jaeger
                .services()
                .contains(&"starter".to_owned())
                .then_some(())
        });
        let found = jaeger.find("starter", &[("troupe.shard", "7 \"é\"")]);
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].id, TRACE);
        assert!(jaeger.find("starter", &[("troupe.shard", "8")]).is_empty());
    }
}
