//! Sends one OTLP request over HTTP or gRPC, and classifies its failure as the specification does.
//!
//! The SDK's exporter allows one resource in a request, and each worker is a resource, so it would need a round trip for each.
//!
//! Source: <https://opentelemetry.io/docs/specs/otlp/>, the sections on failures and throttling.

use std::io::Write as _;
use std::time::Duration;

use axum::http::uri::PathAndQuery;
use axum::http::{HeaderMap, HeaderValue, Request, header};
use cluster_raft::ports::http::retry_after_ms;
use flate2::write::GzEncoder;
use opentelemetry_proto::tonic::collector::logs::v1 as logs;
use opentelemetry_proto::tonic::collector::trace::v1 as trace;
use prost::Message;
use serde::Serialize;
use serde_json::Value;
use tonic::Code;
use tonic::codec::CompressionEncoding;
use tonic::metadata::MetadataMap;
use tonic::transport::{Channel, ClientTlsConfig};
use tonic_prost::ProstCodec;
use tonic_types::StatusExt as _;

use super::endpoint::{Endpoint, Protocol};
use crate::https_client::{Identity, Trust, https_agent};

const USER_AGENT: &str = concat!("troupe/", env!("CARGO_PKG_VERSION"));

/// The request that exports one kind of record.
pub(super) trait ExportRequest: Message + Serialize + Clone + 'static {
    type Response: Message + Default + 'static;
    const GRPC_PATH: &'static str;
    /// The JSON pointer to the number of rejected records in a response.
    const REJECTED_POINTER: &'static str;

    /// Returns the number of records that the collector has rejected, although it has accepted the request.
    fn rejected(response: Self::Response) -> i64;
}

impl ExportRequest for trace::ExportTraceServiceRequest {
    type Response = trace::ExportTraceServiceResponse;
    const GRPC_PATH: &'static str = "/opentelemetry.proto.collector.trace.v1.TraceService/Export";
    const REJECTED_POINTER: &'static str = "/partialSuccess/rejectedSpans";

    fn rejected(response: Self::Response) -> i64 {
        response.partial_success.map_or(0, |it| it.rejected_spans)
    }
}

impl ExportRequest for logs::ExportLogsServiceRequest {
    type Response = logs::ExportLogsServiceResponse;
    const GRPC_PATH: &'static str = "/opentelemetry.proto.collector.logs.v1.LogsService/Export";
    const REJECTED_POINTER: &'static str = "/partialSuccess/rejectedLogRecords";

    fn rejected(response: Self::Response) -> i64 {
        let partial = response.partial_success;
        partial.map_or(0, |it| it.rejected_log_records)
    }
}

/// A failed attempt to export.
#[derive(Debug)]
pub(super) struct Failure {
    pub(super) reason: String,
    /// Present if the request may be repeated: the delay that the collector has asked for, or zero.
    pub(super) retry_after: Option<Duration>,
}

impl Failure {
    fn transient(reason: &dyn std::fmt::Display) -> Self {
        Self {
            reason: reason.to_string(),
            retry_after: Some(Duration::ZERO),
        }
    }

    fn of_grpc(status: &tonic::Status) -> Self {
        let requested = status
            .get_details_retry_info()
            .map(|info| info.retry_delay.unwrap_or_default());
        let retry_after = match status.code() {
            Code::Cancelled
            | Code::DeadlineExceeded
            | Code::Aborted
            | Code::OutOfRange
            | Code::Unavailable
            | Code::DataLoss => Some(requested.unwrap_or_default()),
            Code::ResourceExhausted => requested,
            // A status with a source comes from the connection, not from the collector.
            _ => std::error::Error::source(status).map(|_| Duration::ZERO),
        };
        Self {
            reason: format!("{}: {}", status.code(), status.message()),
            retry_after,
        }
    }

    fn of_http(status: u16, headers: &HeaderMap) -> Self {
        let now_ms = std::time::UNIX_EPOCH
            .elapsed()
            .unwrap_or_default()
            .as_millis() as u64;
        let requested = headers.get(header::RETRY_AFTER);
        let requested_ms = requested.and_then(|it| retry_after_ms(it.to_str().ok()?, now_ms));
        Self {
            reason: format!("the collector responded with the status {status}"),
            retry_after: matches!(status, 429 | 502..=504)
                .then(|| Duration::from_millis(requested_ms.unwrap_or(0))),
        }
    }
}

enum Transport {
    /// This reuses `ureq`, so that the binary needs no further HTTP library.
    Http(ureq::Agent),
    Grpc(Channel),
}

/// The client for one endpoint. It connects on demand.
pub(super) struct Client {
    endpoint: Endpoint,
    transport: Transport,
}

impl Client {
    pub(super) fn new(endpoint: Endpoint) -> anyhow::Result<Self> {
        let trust = &endpoint.trust;
        let transport = if endpoint.protocol != Protocol::Grpc {
            let identity = trust.identity.as_ref().map(Identity::parse).transpose()?;
            Transport::Http(https_agent(endpoint.timeout, &trust.authority, identity))
        } else {
            let mut channel =
                Channel::from_shared(endpoint.url.to_string())?.user_agent(USER_AGENT)?;
            if endpoint.url.scheme() == "https" {
                channel = channel.tls_config(grpc_tls(trust))?;
            }
            Transport::Grpc(channel.connect_timeout(endpoint.timeout).connect_lazy())
        };
        Ok(Self {
            endpoint,
            transport,
        })
    }

    /// Makes one attempt, and returns the number of rejected records.
    pub(super) async fn send<R: ExportRequest>(&self, request: &R) -> Result<u64, Failure> {
        let attempt = async {
            match &self.transport {
                Transport::Http(agent) => self.post(agent, request).await,
                Transport::Grpc(channel) => self.call(channel, request).await.map(R::rejected),
            }
        };
        let response = tokio::time::timeout(self.endpoint.timeout, attempt).await;
        let rejected = response.map_err(|_| Failure::transient(&"the export timed out"))??;
        Ok(u64::try_from(rejected).unwrap_or(0))
    }

    async fn call<R: ExportRequest>(
        &self,
        channel: &Channel,
        message: &R,
    ) -> Result<R::Response, Failure> {
        let mut client = tonic::client::Grpc::new(channel.clone());
        if self.endpoint.is_compressed {
            client = client
                .send_compressed(CompressionEncoding::Gzip)
                .accept_compressed(CompressionEncoding::Gzip);
        }
        let ready = client.ready().await;
        ready.map_err(|error| Failure::transient(&error))?;
        let mut request = tonic::Request::new(message.clone());
        *request.metadata_mut() = MetadataMap::from_headers(self.endpoint.headers.clone());
        let path = PathAndQuery::from_static(R::GRPC_PATH);
        match client.unary(request, path, ProstCodec::default()).await {
            Ok(response) => Ok(response.into_inner()),
            Err(status) => Err(Failure::of_grpc(&status)),
        }
    }

    async fn post<R: ExportRequest>(
        &self,
        agent: &ureq::Agent,
        message: &R,
    ) -> Result<i64, Failure> {
        let url = self.endpoint.url.as_str();
        let is_json = self.endpoint.protocol == Protocol::HttpJson;
        let (content_type, body) = if is_json {
            let json = serde_json::to_vec(message).map_err(|error| Failure::transient(&error))?;
            ("application/json", json)
        } else {
            ("application/x-protobuf", message.encode_to_vec())
        };
        let mut request = Request::post(url)
            .header(header::USER_AGENT, USER_AGENT)
            .header(header::CONTENT_TYPE, content_type)
            .body(body)
            .map_err(|error| Failure::transient(&error))?;
        request.headers_mut().extend(self.endpoint.headers.clone());
        let agent = agent.clone();
        let is_compressed = self.endpoint.is_compressed;
        let exchange = tokio::task::spawn_blocking(move || {
            if is_compressed {
                compress(&mut request)?;
            }
            let proxy = crate::proxy::for_url(&request.uri().to_string());
            let request = agent.configure_request(request).proxy(proxy);
            // A redirect would pass the collector's key on to another server.
            let request = request.http_status_as_error(false).max_redirects(0).build();
            let (head, mut body) = agent.run(request)?.into_parts();
            // The status decides. A body that breaks off must not cause a second export.
            Ok::<_, ureq::Error>((head, body.read_to_vec().unwrap_or_default()))
        });
        let response = exchange.await.map_err(|error| Failure::transient(&error))?;
        let (head, body) = response.map_err(|error| Failure::transient(&error))?;
        if !head.status.is_success() {
            Err(Failure::of_http(head.status.as_u16(), &head.headers))
        } else if is_json {
            Ok(rejected_in_json::<R>(&body).unwrap_or(0))
        } else {
            Ok(R::rejected(R::Response::decode(&*body).unwrap_or_default()))
        }
    }
}

/// OTLP writes a 64-bit integer as a string or as a number, and the library's response types accept only the latter.
fn rejected_in_json<R: ExportRequest>(body: &[u8]) -> Option<i64> {
    let response: Value = serde_json::from_slice(body).ok()?;
    match response.pointer(R::REJECTED_POINTER)? {
        Value::String(digits) => digits.parse().ok(),
        number => number.as_i64(),
    }
}

fn grpc_tls(trust: &Trust) -> ClientTlsConfig {
    let authority = tonic::transport::Certificate::from_pem(&trust.authority);
    let tls = ClientTlsConfig::new()
        .with_native_roots()
        .ca_certificate(authority);
    match &trust.identity {
        Some(Identity { certificate, key }) => {
            tls.identity(tonic::transport::Identity::from_pem(certificate, key))
        }
        None => tls,
    }
}

fn compress(request: &mut Request<Vec<u8>>) -> std::io::Result<()> {
    let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(request.body())?;
    *request.body_mut() = encoder.finish()?;
    let gzip = HeaderValue::from_static("gzip");
    request.headers_mut().insert(header::CONTENT_ENCODING, gzip);
    Ok(())
}

#[cfg(test)]
mod tests {
    use tonic_types::ErrorDetails;

    use super::*;

    #[test]
    fn a_json_response_counts_rejected_spans_in_both_notations() {
        let rejected =
            |body: &str| rejected_in_json::<trace::ExportTraceServiceRequest>(body.as_bytes());
        assert_eq!(
            rejected(r#"{"partialSuccess":{"rejectedSpans":"3"}}"#),
            Some(3)
        );
        assert_eq!(
            rejected(r#"{"partialSuccess":{"rejectedSpans":3}}"#),
            Some(3)
        );
        assert_eq!(rejected("{}"), None);
    }

    #[test]
    fn only_the_failures_that_the_specification_lists_are_retried() {
        let mut headers = HeaderMap::new();
        let retried = |status: &u16| Failure::of_http(*status, &headers).retry_after.is_some();
        assert!((400..600).filter(retried).eq([429, 502, 503, 504]));
        headers.insert(header::RETRY_AFTER, HeaderValue::from(7));
        let delay = Some(Duration::from_secs(7));
        assert_eq!(Failure::of_http(503, &headers).retry_after, delay);

        let after = |status| Failure::of_grpc(&status).retry_after;
        assert_eq!(after(tonic::Status::unavailable("")), Some(Duration::ZERO));
        assert_eq!(after(tonic::Status::invalid_argument("")), None);
        assert_eq!(after(tonic::Status::resource_exhausted("")), None);
        let details = ErrorDetails::with_retry_info(delay);
        let throttled = tonic::Status::with_error_details(Code::ResourceExhausted, "", details);
        assert_eq!(after(throttled), delay);
    }
}
