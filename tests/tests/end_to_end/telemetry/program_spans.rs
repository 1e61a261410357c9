//! Tests the spans of programs in a real Jaeger: their names and nesting, through failover, migration and suspension.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use serde_json::json;
use tests::cluster::{Cluster, Options, troupe};
use tests::services::{HttpServer, Jaeger, RecordedRequest, Span, Trace, packages};
use tests::wait::{TIMEOUT, until};

const EXAMPLE: &str = include_str!("../../../../examples/tracing/trip.ts");
const TRACE: &str = "4bf92f3577b34da6a3ce929d0e0e4736";

fn options(jaeger: &Jaeger, settings: &str) -> Options {
    Options {
        otlp: Some(jaeger.otlp_url()),
        settings: settings.to_owned(),
        ..Options::default()
    }
}

fn cli(cluster: &Cluster, arguments: &[&str]) -> String {
    let output = troupe(&[arguments, &["--url", &cluster.any().url()]].concat());
    output.expect_code(0).stdout
}

/// Starts the instance `worker/1`, and returns the ids of its start and of its trace.
fn start(cluster: &Cluster, worker: &str) -> (String, String) {
    let http = cluster.any().http();
    let path = format!("/v1/workers/{worker}/instances");
    let started = http.post(&path, &json!({ "key": "1" })).body;
    let message = started["message"].as_str().unwrap();
    let story = http
        .get(&format!("/v1/messages/{message}/trace"))
        .expect(200)
        .body;
    (
        message.to_owned(),
        story["trace"].as_str().unwrap().to_owned(),
    )
}

fn draw(trace: &Trace, span: &Span, depth: usize, lines: &mut Vec<String>) {
    let mark = if span.tag("error") == Some("true") {
        " !"
    } else {
        ""
    };
    let outcome = span
        .tag("troupe.outcome")
        .map(|it| format!(" ({it})"))
        .unwrap_or_default();
    lines.push(format!(
        "{}{}{outcome}{mark}",
        "  ".repeat(depth),
        span.name
    ));
    for child in trace
        .spans
        .iter()
        // A busy machine can delay any input.
        .filter(|it| it.parent.as_ref() == Some(&span.id) && it.name != "delayed")
    {
        draw(trace, child, depth + 1, lines);
    }
}

/// Draws the trace as a viewer does. An orphan is not indented.
fn outline(trace: &Trace) -> String {
    let has_parent = |span: &&Span| {
        trace
            .spans
            .iter()
            .any(|it| span.parent.as_ref() == Some(&it.id))
    };
    let mut lines = Vec::new();
    for root in trace.spans.iter().filter(|span| !has_parent(span)) {
        draw(trace, root, 0, &mut lines);
    }
    lines.join("\n")
}

#[track_caller]
fn assert_outline(jaeger: &Jaeger, id: &str, expected: &str) -> Trace {
    let expected = expected.trim();
    tests::wait::try_until(TIMEOUT, || {
        jaeger.trace(id).filter(|it| outline(it) == expected)
    })
    .unwrap_or_else(|| {
        let found = jaeger.trace(id).as_ref().map(outline).unwrap_or_default();
        panic!("the trace is\n{found}\ninstead of\n{expected}")
    })
}

const TRIP_TRACE: &str = "
start Trip
  Trip !
    book flight
      Airline.book
        Airline.book
          sleep
    charge
      Bank.charge !
        Bank.charge !
          sleep
      retrying charge (waiting) !
      backoff
      try 2
        Bank.charge
          Bank.charge
            sleep
    confirm
      Traveller.ask
        Traveller.ask
          until
          waiting: until (waiting)
    book hotel !
      Hotel.book !
        Hotel.book !
          sleep
    undo charge
      Bank.refund
        Bank.refund
          sleep
    undo book flight
      Airline.release
        Airline.release
          sleep";

#[test]
fn a_saga_is_one_tree_through_the_loss_of_its_leader() {
    let jaeger = Jaeger::start();
    let mut cluster = Cluster::start(3, &options(&jaeger, ""));
    cluster.deploy(&[("trip.ts", EXAMPLE)]);
    let (message, id) = start(&cluster, "Trip");
    until(
        "a search for the key finds the waiting method",
        TIMEOUT,
        || {
            jaeger
                .find(
                    "Traveller",
                    &[("troupe.key", "1"), ("troupe.outcome", "waiting")],
                )
                .pop()
        },
    );
    let story = cli(&cluster, &["trace", &message]);
    assert!(
        story.contains("(book flight: Airline.book)") && story.contains("(Trip)"),
        "{story}"
    );
    // A later span shows that the leader has logged its last export.
    cli(&cluster, &["call", "Airline/other", "release"]);
    until("a later export", TIMEOUT, || {
        jaeger.find_named("Airline", "Airline.release").pop()
    });

    let leader = cluster.leader_of("Trip", "1");
    cluster.nodes[leader].kill();
    cli(&cluster, &["send", "Traveller/1", "confirm"]);
    let trace = assert_outline(&jaeger, &id, TRIP_TRACE);
    let (flight, hotel) = (trace.named("book flight")[0], trace.named("book hotel")[0]);
    assert_ne!(flight.instance, hotel.instance);
    assert!(
        hotel
            .tag("otel.status_description")
            .unwrap()
            .contains("no room is free")
    );
    assert!(flight.duration_us >= 400_000);

    let (confirmation, _) = &trace.named("until")[0].links[0];
    assert_outline(&jaeger, confirmation, "send Traveller\n  Traveller.confirm");
    cluster.nodes[leader].restart();
    cluster.await_equal_replicas(TIMEOUT);
}

#[test]
fn spans_outlast_an_outage_of_the_collector_in_which_every_node_restarts() {
    let is_available = Arc::new(AtomicBool::new(false));
    let accepted = Arc::new(Mutex::new(String::new()));
    let (is_up, received) = (Arc::clone(&is_available), Arc::clone(&accepted));
    let collector = HttpServer::start(move |request| {
        let status = if is_up.load(Ordering::SeqCst) {
            received.lock().unwrap().push_str(&request.body);
            "200 OK"
        } else {
            "503 Service Unavailable"
        };
        Some(format!(
            "HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"
        ))
    });
    let options = Options {
        otlp: Some(format!("http://{}/v1/traces", collector.host())),
        ..Options::default()
    };
    let mut cluster = Cluster::start(3, &options);
    let source = r#"
        import { FinalError, workflow } from "troupe";
        export const Order = workflow(async () => { throw new FinalError("the shelf is empty"); });"#;
    cluster.deploy(&[("order.js", source)]);
    start(&cluster, "Order");
    cluster.await_equal_replicas(TIMEOUT);
    // A clean stop flushes the state, so no replica computes the span again.
    for node in &mut cluster.nodes {
        node.stop();
        node.start();
        node.await_ready();
    }
    is_available.store(true, Ordering::SeqCst);
    until("the span of the run", TIMEOUT, || {
        (accepted.lock().unwrap().contains("the shelf is empty")).then_some(())
    });
}

fn decline(_: &RecordedRequest) -> Option<String> {
    Some(
        "HTTP/1.1 402 Payment Required\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"
            .to_owned(),
    )
}

/// Creates a directory in which the packages of a list can be imported.
fn directory_with(list: &std::path::Path) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let modules = list.canonicalize().unwrap().with_file_name("node_modules");
    std::os::unix::fs::symlink(modules, directory.path().join("node_modules")).unwrap();
    directory
}

#[test]
fn own_spans_stay_open_through_a_suspension() {
    let jaeger = Jaeger::start();
    let list = packages();
    let (cluster, directory) = (
        Cluster::single(&options(&jaeger, "")),
        directory_with(&list),
    );
    let script = directory.path().join("parcel.js");
    let source = r#"
        import { trace } from "@opentelemetry/api";
        import { FinalError, sleep, workflow } from "troupe";
        const tracer = trace.getTracer("parcels");
        export const Parcel = workflow(async () => tracer.startActiveSpan("customs", async span => {
          const duty = await tracer.startActiveSpan("assess", async inner => {
            try {
              const rates = await tracer.startActiveSpan("load", it => sleep(5).then(() => it.end()));
              return rates.duty;
            } finally {
              inner.end();
            }
          });
          await sleep(5);
          span.setAttribute("duty", duty).end();
          throw new FinalError("too heavy", { cause: { limit: 30 } });
        }));"#;
    std::fs::write(&script, source).unwrap();
    cli(&cluster, &["deploy", script.to_str().unwrap()]);
    let (_, id) = start(&cluster, "Parcel");
    jaeger.wait_for_trace(&id, TIMEOUT, |it| {
        !it.named("suspended in assess").is_empty()
    });
    std::fs::write(&script, source.replace("rates.duty", "rates?.duty ?? 7")).unwrap();
    cli(&cluster, &["deploy", script.to_str().unwrap()]);
    cli(&cluster, &["resume", "Parcel/1"]);
    let expected = "
start Parcel
  Parcel !
    customs
      assess
        load
          sleep
        suspended in assess (suspended) !
      sleep";
    let trace = assert_outline(&jaeger, &id, expected);
    assert_eq!(trace.named("customs")[0].tag("duty"), Some("7"));
    let run = trace.named("Parcel")[0];
    assert_eq!(
        [run.tag("error.type"), run.tag("otel.status_description")],
        [Some("FinalError"), Some("too heavy; caused by: limit: 30")]
    );
}

#[test]
fn a_cancelled_span_is_no_error_and_a_suspension_names_the_step_of_its_try() {
    let jaeger = Jaeger::start();
    let list = packages();
    let (cluster, directory) = (
        Cluster::single(&options(&jaeger, "")),
        directory_with(&list),
    );
    let script = directory.path().join("sale.js");
    let source = r#"
        import { trace } from "@opentelemetry/api";
        import { race, sleep, step, workflow } from "troupe";
        export const Sale = workflow(async input => {
          await race([() => trace.getTracer("t").startActiveSpan("check", () => sleep("1h")), () => sleep(5)]);
          await step("charge", async () => { await sleep(5); return input.card.number; }, { retry: { attempts: 3 } });
        });"#;
    std::fs::write(&script, source).unwrap();
    cli(&cluster, &["deploy", script.to_str().unwrap()]);
    let (_, id) = start(&cluster, "Sale");
    let trace = jaeger.wait_for_trace(&id, TIMEOUT, |it| {
        !it.named("suspended in charge").is_empty()
    });
    let check = trace.named("check")[0];
    assert_eq!(
        (check.tag("troupe.outcome"), check.tag("error")),
        (Some("cancelled"), None)
    );
}

#[test]
fn own_spans_nest_with_steps_and_requests() {
    let jaeger = Jaeger::start();
    let list = packages();
    let (server, directory) = (HttpServer::start(decline), directory_with(&list));
    let settings = format!("http_allow = [\"{}\"]\n", server.host());
    let cluster = Cluster::single(&options(&jaeger, &settings));
    let script = directory.path().join("order.js");
    let source = r#"
        import { SpanStatusCode, trace } from "@opentelemetry/api";
        import { step, workflow } from "troupe";
        const tracer = trace.getTracer("shop");
        export const Order = workflow(async ({ url }) => tracer.startActiveSpan("checkout", async span => {
          await step("charge", async () => {
            const inner = tracer.startSpan("sign", { attributes: { "shop.api_key": "hunter2" } });
            inner.setStatus({ code: SpanStatusCode.ERROR, message: "expired" }).end();
            await fetch(url, { method: "POST" });
          });
          trace.getActiveSpan().setAttribute("shop.cents", 900);
          span.end();
        }));"#;
    std::fs::write(&script, source).unwrap();
    cli(&cluster, &["deploy", script.to_str().unwrap()]);
    let body = json!({ "input": { "url": format!("http://{}/pay?sig=abc", server.host()) } });
    let parent = format!("00-{TRACE}-00f067aa0ba902b7-01");
    let http = cluster.any().http();
    http.post_with(
        "/v1/workers/Order/instances",
        &[("traceparent", &parent)],
        &body.to_string(),
    );
    let expected = "start Order\n  Order\n    checkout\n      charge\n        sign !\n        POST !\n          connect";
    let trace = assert_outline(&jaeger, TRACE, expected);
    assert_eq!(trace.named("checkout")[0].tag("shop.cents"), Some("900"));
    assert_eq!(trace.named("sign")[0].tag("shop.api_key"), Some("REDACTED"));
    let request = trace.named("POST")[0];
    assert_eq!(request.tag("http.response.status_code"), Some("402"));
    assert_eq!(
        request.tag("url.full"),
        Some(&*format!("http://{}/pay", server.host()))
    );
    let sent = format!("00-{TRACE}-{}-01", request.id);
    assert_eq!(server.requests()[0].header("traceparent"), Some(&*sent));
}

/// Makes a workflow that is a function wait for a message.
const INBOX: &str = r#"
import { FinalError, actor, race, remote, saga, sleep, spawn, step, until, workflow } from "troupe";
export const Inbox = actor(class {
  async take() { await until(() => this.message); return this.message; }
  put(message) { this.message = message; }
}, { concurrent: ["put"] });
"#;

const SIGNUP: &str = r#"
export const Signup = workflow(async () => {
  await step("greet", () => sleep(5));
  const { user } = await remote(Inbox, "1").take();
  await step("welcome", () => sleep(user.delay));
});
"#;

#[test]
fn a_run_keeps_its_trace_through_a_suspension_and_a_migration() {
    let jaeger = Jaeger::start();
    let (cluster, directory) = (
        Cluster::single(&options(&jaeger, "")),
        tempfile::tempdir().unwrap(),
    );
    let source = [INBOX, SIGNUP].concat();
    cluster.deploy(&[("signup.js", &source)]);
    let (_, id) = start(&cluster, "Signup");
    let has = |name: &'static str| move |trace: &Trace| !trace.named(name).is_empty();
    jaeger.wait_for_trace(&id, TIMEOUT, has("waiting: until"));
    cli(&cluster, &["send", "Inbox/1", "put", "{}"]);
    let trace = jaeger.wait_for_trace(&id, TIMEOUT, has("welcome"));
    assert!(
        outline(&trace).contains("welcome (suspended) !"),
        "{}",
        outline(&trace)
    );

    let script = directory.path().join("signup.js");
    std::fs::write(&script, source.replace("user.delay", "user?.delay ?? 5")).unwrap();
    cli(&cluster, &["deploy", script.to_str().unwrap()]);
    cli(&cluster, &["resume", "Signup/1"]);
    let trace = jaeger.wait_for_trace(&id, TIMEOUT, has("Signup"));
    let drawn = outline(&trace);
    assert_eq!(
        drawn.lines().filter(|line| !line.starts_with(' ')).count(),
        1,
        "{drawn}"
    );
    assert!(
        drawn.contains("\n  Signup\n") && drawn.ends_with("    welcome\n      sleep"),
        "{drawn}"
    );
}

const CLAIM: &str = r#"
export const Claim = workflow(async () => {
  /* new step */
  await step("review", async () => {
    await remote(Inbox, "1").take();
    await sleep(5);
    throw new FinalError("no payout", { cause: new Error("the account is closed") });
  });
});
"#;

/// The span `review` should stay open and end with the step's error, but a replay does not adopt the spans of steps.
#[test]
fn known_fault_a_migration_that_replays_a_run_ends_the_span_of_its_step() {
    let jaeger = Jaeger::start();
    let (cluster, directory) = (
        Cluster::single(&options(&jaeger, "")),
        tempfile::tempdir().unwrap(),
    );
    let source = [INBOX, CLAIM].concat();
    cluster.deploy(&[("claim.js", &source)]);
    let (_, id) = start(&cluster, "Claim");
    let script = directory.path().join("claim.js");
    let changed = source.replace("/* new step */", "await step('archive', () => 1);");
    std::fs::write(&script, changed).unwrap();
    let deployed = cli(&cluster, &["deploy", script.to_str().unwrap(), "--migrate"]);
    assert!(deployed.contains("migrated 1 running"), "{deployed}");
    cli(&cluster, &["send", "Inbox/1", "put", "{}"]);
    let expected = "
start Claim
  Claim !
    review (migrated)
      Inbox.take
        Inbox.take
          until
          waiting: until (waiting)
    sleep";
    let trace = assert_outline(&jaeger, &id, expected);
    assert_eq!(
        trace.named("Claim")[0].tag("otel.status_description"),
        Some("no payout; caused by: the account is closed")
    );
}

const TROUBLE: &str = r#"
import { actor, remote, saga, sleep, step, workflow } from "troupe";
export const Slow = actor(class { async work() { await sleep("1h"); } async price() { await sleep(5); } });
export const Trouble = workflow(async () => saga(async () => {
  await step("late", () => remote(Slow, "a").work(), { timeout: 50, retry: false, otherwise: () => null });
  await Promise.race([step("loser", () => remote(Slow, "b").work()), sleep(50)]);
  await step("charge", () => remote(Slow, "c").price(), { undo: () => remote(Slow, "c").price() });
  await step("price", async () => (await remote(Slow, "d").price()).cents);
}));
"#;

#[test]
fn timeouts_races_and_bugs_are_shown_where_they_happen() {
    let jaeger = Jaeger::start();
    let cluster = Cluster::single(&options(&jaeger, ""));
    cluster.deploy(&[("trouble.js", TROUBLE)]);
    let (_, id) = start(&cluster, "Trouble");
    let trace = jaeger.wait_for_trace(&id, TIMEOUT, |it| {
        !it.named("suspended in price").is_empty()
    });
    let outcomes = |name: &str| {
        let spans = trace
            .named(name)
            .into_iter()
            .filter(|it| it.service == "Trouble");
        spans
            .map(|it| (it.tag("troupe.outcome"), it.tag("error").is_some()))
            .collect::<Vec<_>>()
    };
    assert_eq!(outcomes("late"), [(Some("timed out"), true)]);
    // Neither call has failed: each is still open.
    assert_eq!(outcomes("Slow.work"), []);
    // The second call has ended although its run is suspended.
    assert_eq!(outcomes("Slow.price"), [(None, false); 2]);
    assert_eq!(outcomes("undo charge"), []);
}

#[test]
fn the_timeout_of_a_step_is_not_a_sleep() {
    let jaeger = Jaeger::start();
    let cluster = Cluster::single(&options(&jaeger, ""));
    let source = r#"import { race, sleep, step, workflow } from "troupe";
        export const Lab = workflow(async () => {
          await step("rest", () => sleep(50), { timeout: "1m" });
          await race([() => step("collect", () => new Promise(done => setTimeout(done, 60_000)), { timeout: "1h" }), () => sleep(50)]);
        });"#;
    cluster.deploy(&[("lab.js", source)]);
    let (_, id) = start(&cluster, "Lab");
    let trace = jaeger.wait_for_trace(&id, TIMEOUT, |it| !it.named("Lab").is_empty());
    let outline = outline(&trace);
    assert_eq!(outline.matches("sleep").count(), 2, "{outline}");
    assert!(!outline.contains("timeout"), "{outline}");
}

#[test]
fn each_attempt_of_a_request_that_times_out_has_one_span_which_the_server_continues() {
    let jaeger = Jaeger::start();
    let (_release, released) = std::sync::mpsc::channel::<()>();
    let released = std::sync::Mutex::new(released);
    let server = HttpServer::start(move |_| released.lock().unwrap().recv().ok().and(None));
    let settings = format!("http_allow = [\"{}\"]\n", server.host());
    let cluster = Cluster::single(&options(&jaeger, &settings));
    let source = format!(
        r#"import {{ step, workflow }} from "troupe";
        export const Lab = workflow(async () => {{
          const read = () => fetch("http://{}/", {{ timeout: "1s" }});
          await step("read", read, {{ retry: {{ attempts: 2, backoff: 10 }}, otherwise: () => null }});
        }});"#,
        server.host()
    );
    cluster.deploy(&[("lab.js", &source)]);
    let (_, id) = start(&cluster, "Lab");
    let trace = jaeger.wait_for_trace(&id, TIMEOUT, |it| !it.named("Lab").is_empty());
    let (attempts, requests) = (trace.named("GET"), server.requests());
    assert_eq!((attempts.len(), requests.len()), (2, 2));
    for (attempt, request) in attempts.iter().zip(&requests) {
        assert!(request.header("traceparent").unwrap().contains(&attempt.id));
    }
    assert!(trace.named("failed attempt").is_empty());
}

#[test]
fn the_time_of_a_suspension_is_not_charged_to_the_step_before_it() {
    let jaeger = Jaeger::start();
    let cluster = Cluster::single(&options(&jaeger, ""));
    let source = r#"import { sleep, step, workflow } from "troupe";
        export const Report = workflow(async () => {
          const profile = await step("load", () => sleep(5));
          return step("format", () => profile.name);
        });"#;
    cluster.deploy(&[("report.js", source)]);
    let (_, id) = start(&cluster, "Report");
    jaeger.wait_for_trace(&id, TIMEOUT, |it| !it.named("format").is_empty());
    cli(&cluster, &["kill", "Report/1"]);
    let expected =
        "start Report\n  Report (killed)\n    load\n      sleep\n    format (suspended) !";
    assert_outline(&jaeger, &id, expected);
}

#[test]
fn a_suspension_in_the_first_turn_leaves_the_run_open() {
    let jaeger = Jaeger::start();
    let (cluster, directory) = (
        Cluster::single(&options(&jaeger, "")),
        tempfile::tempdir().unwrap(),
    );
    let source = r#"import { sleep, workflow } from "troupe";
        const pay = async input => sleep(input.month.days);
        export const Fixed = workflow(input => pay(input)), Cancelled = workflow(input => pay(input));"#;
    cluster.deploy(&[("payroll.js", source)]);
    let ids = ["Fixed", "Cancelled"].map(|worker| start(&cluster, worker).1);
    for id in &ids {
        jaeger.wait_for_trace(id, TIMEOUT, |it| !it.named("suspended").is_empty());
    }
    cli(&cluster, &["cancel", "Cancelled/1"]);
    let script = directory.path().join("payroll.js");
    std::fs::write(&script, source.replace("input.month.days", "5")).unwrap();
    cli(&cluster, &["deploy", script.to_str().unwrap()]);
    cli(&cluster, &["resume", "Fixed/1"]);
    let suspension = "\n    suspended (suspended) !";
    assert_outline(
        &jaeger,
        &ids[0],
        &format!("start Fixed\n  Fixed{suspension}\n    sleep"),
    );
    assert_outline(
        &jaeger,
        &ids[1],
        &format!("start Cancelled\n  Cancelled (cancelled){suspension}"),
    );
}

#[test]
fn the_start_of_a_cancelled_child_lasts_until_its_undos_have_ended() {
    let jaeger = Jaeger::start();
    let cluster = Cluster::single(&options(&jaeger, ""));
    let payroll = r#"
        const Slip = workflow(async () => saga(async () => {
          await step("book", () => remote(Inbox, "1").put("booked"), { undo: () => sleep(5) });
          await sleep("1h");
        }));
        export const Payroll = workflow(async () => race([() => spawn(Slip), () => remote(Inbox, "1").take()]));"#;
    cluster.deploy(&[("payroll.js", &[INBOX, payroll].concat())]);
    let (_, id) = start(&cluster, "Payroll");
    let trace = jaeger.wait_for_trace(&id, TIMEOUT, |it| !it.named("Payroll").is_empty());
    assert_eq!(
        trace.named("start Slip")[0].tag("troupe.outcome"),
        Some("cancelled")
    );
}

#[test]
fn a_run_shows_its_first_wait_and_a_suspension_by_another_trace() {
    let jaeger = Jaeger::start();
    let cluster = Cluster::single(&options(&jaeger, ""));
    let source = r#"import { step, until, workflow } from "troupe";
        export const Rental = workflow(class {
          async run() { await step("return", () => until(() => this.car)); return this.car.odometer.km; }
          returned() { this.car = {}; }
        });"#;
    cluster.deploy(&[("rental.js", source)]);
    let (_, id) = start(&cluster, "Rental");
    assert_outline(&jaeger, &id, "start Rental\nwaiting: until (waiting)");
    cli(&cluster, &["send", "Rental/1", r#"{"type":"returned"}"#]);
    let trace = jaeger.wait_for_trace(&id, TIMEOUT, |it| !it.named("suspended").is_empty());
    let error = trace.named("suspended")[0].tag("otel.status_description");
    assert!(error.unwrap().contains("'km'"), "{error:?}");
}

#[test]
fn a_run_that_a_method_has_woken_fails_in_its_own_trace() {
    let jaeger = Jaeger::start();
    let cluster = Cluster::single(&options(&jaeger, ""));
    let source = r#"import { FinalError, step, until, workflow } from "troupe";
        const ship = () => step("ship", () => { throw new FinalError("no carrier"); });
        export const Order = workflow(class {
          async run() { await until(() => this.isApproved); await ship(); }
          approve() { this.isApproved = true; }
        });
        export const Gift = workflow(class {
          async run() { await new Promise(resolve => { this.wake = resolve; }); await ship(); }
          approve() { this.wake(); }
        });"#;
    cluster.deploy(&[("order.js", source)]);
    let by_until = "start Order\n  Order !\n    until\n    waiting: until (waiting)\n    ship !";
    let by_promise = "start Gift\n  Gift !\n    ship !";
    let cases = [
        ("Order", by_until, "until", "a"),
        ("Gift", by_promise, "ship", "b"),
    ];
    for (worker, expected, woken, digit) in cases {
        let ((_, id), approval) = (start(&cluster, worker), digit.repeat(32));
        let parent = format!("00-{approval}-00f067aa0ba902b7-01");
        let (http, body) = (cluster.any().http(), r#"{"type":"approve"}"#);
        let path = format!("/v1/workers/{worker}/instances/1/messages");
        http.post_with(&path, &[("traceparent", &parent)], body)
            .expect(202);
        let own = assert_outline(&jaeger, &id, expected);
        assert_eq!(own.named(woken)[0].links[0].0, approval);
        let method = format!("{worker}.approve");
        let other = assert_outline(&jaeger, &approval, &format!("send {worker}\n  {method}"));
        let run = own.named(worker)[0].id.clone();
        assert_eq!(other.named(&method)[0].links, [(id, run)]);
    }
}

#[test]
fn the_time_of_a_pause_is_not_charged_to_the_open_call() {
    let jaeger = Jaeger::start();
    let cluster = Cluster::single(&options(&jaeger, ""));
    let source = r#"import { actor, remote, sleep, step, workflow } from "troupe";
        export const Bank = actor(class { charge() {} async wait() { await sleep(1200); } });
        export const Pay = workflow(async () => step("pay", () => remote(Bank, "1").charge()));"#;
    cluster.deploy(&[("pay.js", source)]);
    cli(&cluster, &["call", "Bank/1", "charge"]);
    cli(&cluster, &["pause", "Bank/1"]);
    let (_, id) = start(&cluster, "Pay");
    cli(&cluster, &["pause", "Pay/1"]);
    cli(&cluster, &["resume", "Bank/1"]);
    cli(&cluster, &["call", "Bank/1", "wait"]);
    cli(&cluster, &["resume", "Pay/1"]);
    let trace = jaeger.wait_for_trace(&id, TIMEOUT, |it| !it.named("Pay").is_empty());
    let own = |name| {
        let mut spans = trace.named(name).into_iter();
        spans.find(|it| it.service == "Pay").expect(name)
    };
    let (call, delay) = (own("Bank.charge"), own("delayed"));
    assert_eq!(call.parent, delay.parent);
    assert!(call.duration_us + delay.duration_us <= own("pay").duration_us);
    for mark in ["paused", "resumed"] {
        assert_eq!(own(mark).parent.as_ref(), Some(&own("Pay").id));
    }
}

#[test]
fn a_failed_step_is_shown_among_more_steps_than_have_spans() {
    let jaeger = Jaeger::start();
    let cluster = Cluster::single(&options(&jaeger, ""));
    let source = r#"import { FinalError, sleep, step, workflow } from "troupe";
        const check = async n => { await sleep(5); if (n === 599) throw new FinalError("row 599"); };
        export const Import = workflow(async () => {
          await Promise.allSettled(Array.from({ length: 600 }, (_, n) => step("row", () => check(n), { repeat: true })));
        });"#;
    cluster.deploy(&[("import.js", source)]);
    let (_, id) = start(&cluster, "Import");
    jaeger.wait_for_trace(&id, TIMEOUT, |trace| {
        let mut rows = trace.named("row").into_iter();
        rows.any(|it| it.tag("otel.status_description") == Some("row 599"))
    });
}

#[test]
fn a_span_names_the_node_on_which_it_ended_although_another_exports_it() {
    let jaeger = Jaeger::start();
    let mut cluster = Cluster::start(3, &options(&jaeger, ""));
    let source =
        r#"import { actor } from "troupe"; export const Clock = actor(class { tick() {} });"#;
    cluster.deploy(&[("clock.js", source)]);
    let ticks = || jaeger.find_named("Clock", "Clock.tick");
    cli(&cluster, &["call", "Clock/1", "tick"]);
    let first = until("the first tick", TIMEOUT, || ticks().pop());
    let leader = cluster.leader_of("Clock", "1");
    // The leader has just exported, so it is usually killed before it exports this one.
    cli(&cluster, &["call", "Clock/1", "tick"]);
    cluster.nodes[leader].kill();
    let both = until("both ticks", TIMEOUT, || {
        Some(ticks()).filter(|it| it.len() == 2)
    });
    for trace in both {
        let tick = trace.named("Clock.tick")[0];
        assert_eq!(tick.instance, first.named("Clock.tick")[0].instance);
    }
}

/// Starts `Loan/1` without sampling, and sends it `approve` in the sampled trace [`TRACE`].
fn approve_unsampled_loan(cluster: &Cluster) {
    let post = |path: &str, flags: &str, body: &str| {
        let parent = format!("00-{TRACE}-00f067aa0ba902b7-{flags}");
        let path = format!("/v1/workers/Loan/{path}");
        let http = cluster.any().http();
        http.post_with(&path, &[("traceparent", &parent)], body)
            .expect(202);
    };
    post("instances", "00", r#"{"key":"1"}"#);
    post("instances/1/messages", "01", r#"{"type":"approve"}"#);
}

#[test]
fn a_tree_whose_start_was_not_sampled_shows_its_rest() {
    let jaeger = Jaeger::start();
    let cluster = Cluster::single(&options(&jaeger, ""));
    let source = "export const Loan = act(() => waitFor(() => true, () => delay(5)));";
    cluster.deploy(&[("loan.js", source)]);
    approve_unsampled_loan(&cluster);
    let trace = jaeger.wait_for_trace(TRACE, TIMEOUT, |it| {
        !it.named("Loan (already running)").is_empty()
    });
    assert!(trace.named("Loan").is_empty(), "{}", outline(&trace));
}

#[test]
fn a_workflow_whose_start_was_not_sampled_shows_its_rest_with_queues_and_timeouts() {
    let jaeger = Jaeger::start();
    let cluster = Cluster::single(&options(&jaeger, ""));
    let source = r#"import { actor, remote, sleep, step, until, workflow } from "troupe";
        export const Desk = actor(class { async slow() { await sleep(1200); } quick() {} });
        export const Loan = workflow(class {
          async run() {
            await until(() => this.isApproved);
            await step("pay out", async () => {
              await Promise.all([remote(Desk, "1").slow(), remote(Desk, "1").quick()]);
              await until(() => false, { timeout: 5, otherwise: null });
              await until(() => false, { timeout: 5 }).catch(() => {});
            });
          }
          approve() { this.isApproved = true; }
        });"#;
    cluster.deploy(&[("loan.js", source)]);
    approve_unsampled_loan(&cluster);
    let trace = jaeger.wait_for_trace(TRACE, TIMEOUT, |it| {
        !it.named("pay out").is_empty() && it.named("Desk.quick").len() == 2
    });
    let waits = trace.named("until").into_iter();
    let errors: Vec<bool> = waits.map(|it| it.tag("error").is_some()).collect();
    assert_eq!(errors, [false, true]);
    let call = trace
        .named("Desk.quick")
        .into_iter()
        .find(|it| it.service == "Loan");
    let mut delays = trace.named("delayed").into_iter();
    assert!(delays.any(|it| it.service == "Desk" && it.parent.as_ref() == Some(&call.unwrap().id)));
}
