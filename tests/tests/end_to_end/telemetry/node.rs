//! Spans of the node's own work, the `OTEL_*` variables and the latency histograms, against a real Jaeger.

use serde_json::json;
use tests::cluster::{Cluster, Node, Options, troupe};
use tests::services::{HttpServer, Jaeger, Span, Trace};
use tests::wait::{TIMEOUT, until};

const COUNTER: &str = r"
export const Counter = act(() => withState(() => 0, count => whileLoop(() =>
  waitFor(m => true, m => modifyState(count, n => n + 1)))), { daemon: true });
";

const FETCHER: &str = r"
export const Fetcher = act((self, { complete }) => waitFor(m => true, m =>
  call(Http, readState(m, m => ({ url: m.url })), response => complete(response), { timeout: '2s' })));
";

/// Waits for a span with this name among the traces of the service `troupe`, and returns it with its trace id.
fn operation(jaeger: &Jaeger, name: &str) -> (String, Span) {
    // Sending a large snapshot takes long between unoptimized nodes on a busy machine.
    until(&format!("a span `{name}`"), 4 * TIMEOUT, || {
        jaeger.find_named("troupe", name).iter().find_map(|trace| {
            let spans = trace.named(name);
            let span = spans.iter().find(|span| span.tag("error").is_none())?;
            Some((trace.id.clone(), (*span).clone()))
        })
    })
}

#[test]
fn the_nodes_own_work_is_traced() {
    let jaeger = Jaeger::start();
    let options = Options {
        otlp: Some(jaeger.otlp_url()),
        settings: "shards = 1\n".to_owned(),
        ..Options::default()
    };
    let mut cluster = Cluster::start(3, &options);
    let leader = cluster.leader_of_shard(0);
    let (http, url) = (cluster.nodes[leader].http(), cluster.nodes[leader].url());
    let deploy = |source: &str| {
        let files = [json!({ "name": "counter.js", "source": source })];
        http.post("/v1/programs", &json!({ "files": files, "migrate": {} }))
    };
    deploy(COUNTER).expect(200);
    let (trace, span) = operation(&jaeger, "deploy");
    assert_eq!(span.tag("troupe.namespace"), Some("default"));
    let log = cluster.nodes[leader].output();
    let record = log.lines().find(|line| line.contains("scripts deployed"));
    assert!(
        record.unwrap().ends_with(&format!(" trace={trace}")),
        "{log}"
    );

    http.post("/v1/workers/Counter/messages?wait=turn", &json!({}))
        .expect(200);
    deploy(&COUNTER.replace("n + 1", "n + 2")).expect(200);
    assert_eq!(
        operation(&jaeger, "migration").1.tag("troupe.worker"),
        Some("Counter")
    );

    assert!(deploy("export const =").status >= 400);
    until("the failed deploy", TIMEOUT, || {
        let failed = jaeger.find("troupe", &[("error", "true")]);
        failed
            .iter()
            .any(|trace| !trace.named("deploy").is_empty())
            .then_some(())
    });

    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("backup").display().to_string();
    troupe(&["backup", "--to", &file, "--url", &url]).expect_code(0);
    let bytes = std::fs::metadata(&file).unwrap().len().to_string();
    assert_eq!(
        operation(&jaeger, "backup.write").1.tag("troupe.bytes"),
        Some(&*bytes)
    );

    assert_snapshots_are_traced(&jaeger, &mut cluster, leader);

    // The large snapshot can cause an election, and a transfer to the current leader is no move.
    let leader = cluster.leader_of_shard(0);
    let target = json!({ "to": cluster.nodes[(leader + 2) % 3].name });
    http.post("/v1/cluster/shards/0/transfer", &target)
        .expect(200);
    let moved = operation(&jaeger, "shard.move").1;
    assert_eq!(moved.tag("troupe.shard"), Some("0"));
}

fn assert_snapshots_are_traced(jaeger: &Jaeger, cluster: &mut Cluster, leader: usize) {
    let http = cluster.nodes[leader].http();
    // More than 64 MiB of payloads make the leader purge its log, so the stopped follower needs a snapshot.
    let follower = (leader + 1) % 3;
    cluster.nodes[follower].kill();
    let large = json!({ "padding": "x".repeat(900 << 10) }).to_string();
    for _ in 0..80 {
        http.post_with("/v1/workers/Counter/messages", &[], &large)
            .expect(202);
    }
    until("the first attempt to send a snapshot", TIMEOUT, || {
        jaeger.find_named("troupe", "snapshot.send").pop()
    });
    assert_eq!(
        operation(jaeger, "snapshot.build").1.tag("troupe.shard"),
        Some("0")
    );
    cluster.nodes[follower].start();
    let sent = operation(jaeger, "snapshot.send").1;
    let installed = operation(jaeger, "snapshot.install").1;
    assert_ne!(sent.instance, installed.instance);
    assert_eq!(sent.tag("troupe.to"), installed.tag("troupe.to"));
}

/// Returns the value of one time series in the Prometheus text format.
fn sample(metrics: &str, series: &str) -> Option<f64> {
    let mut values = metrics
        .lines()
        .filter_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
    values.next()?.parse().ok()
}

/// Sends a message to `Fetcher` and returns its trace id.
fn fetch(node: &Node, url: &str, traceparent: Option<&str>) -> String {
    let headers: Vec<_> = traceparent
        .map(|value| ("traceparent", value))
        .into_iter()
        .collect();
    let body = json!({ "url": url }).to_string();
    let path = "/v1/workers/Fetcher/messages?wait=outcome";
    node.http()
        .post_with(path, &headers, &body)
        .expect(200)
        .text_of("trace")
}

fn start_fetcher(
    directory: &std::path::Path,
    server: &HttpServer,
    variables: &[(&str, &str)],
) -> Node {
    let mut node = Node::new(
        "node-1",
        directory,
        &["--http-allow".to_owned(), server.host()],
    );
    node.variables = variables
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
        .collect();
    node.start();
    node.await_ready();
    let files = json!({ "files": [{ "name": "fetcher.js", "source": FETCHER }] });
    node.http().post("/v1/programs", &files).expect(200);
    node
}

fn ok(_: &tests::services::RecordedRequest) -> Option<String> {
    Some("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok".to_owned())
}

#[test]
fn the_standard_variables_select_endpoint_name_and_sampler() {
    let jaeger = Jaeger::start();
    let (directory, server) = (tempfile::tempdir().unwrap(), HttpServer::start(ok));
    let variables = [
        ("OTEL_EXPORTER_OTLP_ENDPOINT", &*jaeger.otlp_http_url()),
        ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf"),
        ("OTEL_SERVICE_NAME", "checkout"),
        ("TROUPE_SPANS", "both"),
        ("OTEL_RESOURCE_ATTRIBUTES", "service.instance.id=pod-7"),
        ("OTEL_TRACES_SAMPLER", "parentbased_always_off"),
    ];
    let node = start_fetcher(directory.path(), &server, &variables);
    let url = format!("http://{}/", server.host());
    let unsampled = fetch(&node, &url, None);
    let sampled = fetch(
        &node,
        &url,
        Some("00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"),
    );
    let is_child = |trace: &Trace, name: &str| {
        let requests = trace.named("GET");
        let below = |span: &&Span| {
            requests
                .iter()
                .any(|request| span.parent.as_ref() == Some(&request.id))
        };
        trace.named(name).iter().any(below)
    };
    let trace = jaeger.wait_for_trace(&sampled, TIMEOUT, |trace| is_child(trace, "connect"));
    assert_eq!(jaeger.services(), ["checkout"]);
    assert_eq!(trace.instances(), ["pod-7"]);
    // Spans are exported in order, so those of the first request would have arrived.
    assert!(jaeger.trace(&unsampled).is_none());
    let flags = |request: &tests::services::RecordedRequest| {
        request.header("traceparent").unwrap()[53..].to_owned()
    };
    assert_eq!(
        server.requests().iter().map(flags).collect::<Vec<_>>(),
        ["00", "01"]
    );

    // Jaeger's port speaks no TLS, so the handshake fails.
    let mut node = node;
    node.stop();
    let plain = jaeger.otlp_http_url().replace("http://", "");
    node.start_with(&["--http-allow", &plain]);
    node.await_ready();
    let parent = Some("00-5bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01");
    let id = fetch(&node, &format!("https://{plain}/"), parent);
    let trace = jaeger.wait_for_trace(&id, TIMEOUT, |trace| is_child(trace, "tls"));
    assert_eq!(trace.named("tls")[0].tag("error"), Some("true"));
}

#[test]
fn the_protocol_http_json_exports_json() {
    let (directory, server) = (tempfile::tempdir().unwrap(), HttpServer::start(ok));
    let (jaeger, collector) = (Jaeger::start(), HttpServer::start(ok));
    let variables = [
        (
            "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT",
            &*format!("{}/v1/traces", jaeger.otlp_http_url()),
        ),
        ("OTEL_EXPORTER_OTLP_PROTOCOL", "http/json"),
    ];
    let mut node = start_fetcher(directory.path(), &server, &variables);
    let url = format!("http://{}/", server.host());
    jaeger.wait_for_trace(&fetch(&node, &url, None), TIMEOUT, |it| {
        !it.named("GET").is_empty()
    });

    // Jaeger would also have accepted protobuf.
    node.stop();
    let otlp = format!("http://{}", collector.host());
    node.start_with(&["--otlp", &otlp]);
    node.await_ready();
    fetch(&node, &url, None);
    let export = tests::wait::until("an export", TIMEOUT, || collector.requests().pop());
    assert_eq!(export.header("content-type"), Some("application/json"));
}

#[test]
fn histograms_count_requests_commits_flushes_turns_and_service_calls() {
    let (directory, server) = (tempfile::tempdir().unwrap(), HttpServer::start(ok));
    // An invalid endpoint in the environment must not stop the node.
    let node = start_fetcher(
        directory.path(),
        &server,
        &[("OTEL_EXPORTER_OTLP_ENDPOINT", "ftp://a")],
    );
    assert!(node.output().contains("traces are not exported"));
    for _ in 0..3 {
        fetch(&node, &format!("http://{}/", server.host()), None);
    }
    // The counter of turns is updated after their results are sent.
    let turns = r#"troupe_worker_turns_total{namespace="default",worker="Fetcher"}"#;
    let metrics = tests::wait::until(
        "the same number of turns in both metrics",
        tests::wait::TIMEOUT,
        || {
            let metrics = node.http().get("/metrics").text;
            let timed = sample(&metrics, "troupe_turn_duration_seconds_count")?;
            (sample(&metrics, turns) == Some(timed)).then_some(metrics)
        },
    );
    let value = |name: &str, part: &str, labels: &str| {
        let series = format!("troupe_{name}_duration_seconds_{part}{labels}");
        sample(&metrics, &series).unwrap_or_else(|| panic!("no {series} in {metrics}"))
    };
    let route = r#"{method="POST",route="/v1/workers/{name}/messages"}"#;
    let service = r#"{namespace="default",service="Http"}"#;
    assert_eq!(value("http_request", "count", route), 3.0);
    assert_eq!(value("service_call", "count", service), 3.0);
    for name in ["commit", "log_flush"] {
        assert!(value(name, "count", "") >= 6.0, "{name}");
    }
    for (name, labels) in [
        ("http_request", route),
        ("service_call", service),
        ("commit", ""),
        ("log_flush", ""),
        ("turn", ""),
    ] {
        assert!(value(name, "sum", labels) > 0.0, "{name}");
    }
}
