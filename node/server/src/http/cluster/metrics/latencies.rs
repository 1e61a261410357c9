//! The latency histograms of HTTP requests, and the encoding of all histograms.

use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use axum::extract::Request;
use axum::handler::Handler;
use axum::response::Response;
use cluster_raft::latencies::{HistogramFamily, Latencies, histogram};
use futures::future::BoxFuture;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::histogram::Histogram;

use crate::http::Context;

/// The latencies of HTTP requests, by method and route.
#[derive(Clone)]
pub struct RequestLatencies(HistogramFamily);

/// The histogram of one route. It is created by the first request, so that unused routes add no time series.
pub(in crate::http) struct RouteLatency {
    family: HistogramFamily,
    labels: [(&'static str, String); 2],
    histogram: OnceLock<Histogram>,
}

impl Default for RequestLatencies {
    fn default() -> RequestLatencies {
        RequestLatencies(HistogramFamily::new_with_constructor(histogram))
    }
}

impl RequestLatencies {
    pub(in crate::http) fn route(&self, method: &str, prefix: &str, path: &str) -> RouteLatency {
        RouteLatency {
            family: self.0.clone(),
            labels: [
                ("method", method.to_uppercase()),
                ("route", format!("{prefix}{path}")),
            ],
            histogram: OnceLock::new(),
        }
    }

    pub(super) fn encode(&self, out: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let help = "Time from authorizing an HTTP request to the head of its response, by `method` and `route`";
        metric(out, "troupe_http_request_duration_seconds", help, &self.0)
    }
}

type ResponseFuture = BoxFuture<'static, Response>;

/// A handler that records its latency. As a middleware layer, this would cost each request several more allocations.
///
/// It erases the handler's type. Otherwise the compiler instantiates axum's routing code for each of a hundred
/// handlers, and proves each time that the handler's future is `Send`.
#[derive(Clone)]
pub(in crate::http) struct Timed(Arc<TimedRoute>);

struct TimedRoute {
    handler: Box<dyn Fn(Request, Context) -> ResponseFuture + Send + Sync>,
    latency: RouteLatency,
}

impl Timed {
    pub(in crate::http) fn new<H, T>(handler: H, latency: RouteLatency) -> Timed
    where
        H: Handler<T, Context, Future = ResponseFuture>,
    {
        let handler = Box::new(move |request, context| handler.clone().call(request, context));
        Timed(Arc::new(TimedRoute { handler, latency }))
    }
}

impl Handler<(), Context> for Timed {
    type Future = ResponseFuture;

    fn call(self, request: Request, context: Context) -> ResponseFuture {
        let start = Instant::now();
        let response = (self.0.handler)(request, context);
        Box::pin(async move {
            let response = response.await;
            let route = &self.0.latency;
            let create = || route.family.get_or_create_owned(&route.labels);
            route
                .histogram
                .get_or_init(create)
                .observe(start.elapsed().as_secs_f64());
            response
        })
    }
}

/// Encodes the histograms of the raft groups.
pub(super) fn encode(out: &mut DescriptorEncoder<'_>, latencies: &Latencies) -> fmt::Result {
    let help = "Time from proposing a log entry until it is committed and applied";
    metric(
        out,
        "troupe_commit_duration_seconds",
        help,
        &latencies.commits,
    )?;
    let help = "Time to flush the log to disk";
    metric(
        out,
        "troupe_log_flush_duration_seconds",
        help,
        &latencies.flushes,
    )?;
    let help = "Share of a turn in the time to apply its log entry on the leader, in proportion to its instructions";
    metric(out, "troupe_turn_duration_seconds", help, &latencies.turns)?;
    let help = "Duration of one attempt of a service request, by `namespace` and `service`";
    metric(
        out,
        "troupe_service_call_duration_seconds",
        help,
        &latencies.service_calls,
    )
}

fn metric(
    out: &mut DescriptorEncoder<'_>,
    name: &str,
    help: &str,
    metric: &dyn EncodeMetric,
) -> fmt::Result {
    metric.encode(out.encode_descriptor(name, help, None, metric.metric_type())?)
}
