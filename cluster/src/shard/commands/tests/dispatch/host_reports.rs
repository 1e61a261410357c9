//! Tests of the reports of service hosts, and of their streams of chunks.

use super::*;
use crate::entries::dispatch::{HostEvent, HostReport};
use crate::shard::commands::tests::pauses::pause;

const READER: &str = "
export const Reader = act((self, { outbox, complete }) => waitFor(m => m.item, m =>
  call(Model, readState(m, m => m.item), r => complete(r), {
    progress: p => send(outbox, readState(p, p => p.chunks ? `${p.attempt}@${p.offset}:${p.chunks}` : `note ${p.n}`)),
  })));
";

fn started() -> (Bench, Dispatch) {
    let mut bench = bench(&[("a.js", READER)]);
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    let request = call(&mut bench, "Reader/a");
    (bench, request)
}

fn host(bench: &mut Bench, request: &Dispatch, stream: Option<u64>, event: HostEvent) -> Outcome {
    let (service, request) = (request.service.clone(), request.stamp.id);
    bench.one(Command::HostReport(HostReport {
        service,
        request,
        stream,
        event,
    }))
}

fn chunks(offset: u64, json: &str) -> HostEvent {
    HostEvent::Chunks {
        offset,
        chunks: body(json),
        for_ms: 30_000,
    }
}

fn received(bench: &Bench) -> String {
    output(bench, "Reader/a").join(" ").replace('"', "")
}

#[test]
fn chunks_arrive_once_and_in_order_across_a_restart() {
    let (mut bench, request) = started();
    let first = receipt(host(&mut bench, &request, Some(7), chunks(0, "[1,2]")));
    bench.reopen(Arc::new(ScriptEngine));
    let repeated = receipt(host(&mut bench, &request, Some(7), chunks(0, "[1,2]")));
    assert_eq!(repeated.message, first.message);
    assert_eq!(
        host(&mut bench, &request, Some(7), chunks(3, "[4]")),
        Outcome::Wanted(false),
        "a gap"
    );
    host(&mut bench, &request, Some(7), chunks(2, "[3]"));
    assert_eq!(received(&bench), "1@0:1,2 1@2:3");

    let key = keys::call_stream(&request.call.unwrap());
    assert!(bench.shard.store().get(&key).unwrap().is_some());
    host(
        &mut bench,
        &request,
        Some(7),
        HostEvent::Request(answer("3")),
    );
    assert_eq!(result(&bench, "Reader/a"), "3");
    assert_eq!(bench.shard.store().get(&key).unwrap(), None);
    assert_eq!(
        host(&mut bench, &request, Some(7), chunks(3, "[4]")),
        Outcome::Wanted(false)
    );
}

#[test]
fn a_replaced_stream_can_neither_continue_nor_answer() {
    let (mut bench, request) = started();
    host(&mut bench, &request, Some(7), chunks(0, "[1]"));
    host(&mut bench, &request, Some(8), chunks(0, "[5]"));
    for event in [
        chunks(1, "[2]"),
        HostEvent::Request(answer("7")),
        HostEvent::Request(error(400)),
    ] {
        assert_eq!(
            host(&mut bench, &request, Some(7), event),
            Outcome::Wanted(false)
        );
    }
    host(&mut bench, &request, Some(8), chunks(1, "[6]"));
    host(
        &mut bench,
        &request,
        Some(8),
        HostEvent::Request(answer("8")),
    );
    assert_eq!(received(&bench), "1@0:1 2@0:5 2@1:6");
    assert_eq!(result(&bench, "Reader/a"), "8");
}

#[test]
fn a_paused_caller_holds_all_chunks_but_only_the_newest_note() {
    let (mut bench, request) = started();
    let note = |n: u32| {
        HostEvent::Request(RequestEvent::Progress {
            for_ms: 30_000,
            body: body(&format!("{{\"n\":{n}}}")),
        })
    };
    pause(&mut bench, "Reader/a", true);
    for event in [
        note(1),
        chunks(0, "[1]"),
        note(2),
        chunks(1, "[2]"),
        note(3),
    ] {
        host(&mut bench, &request, Some(7), event);
    }
    assert_eq!(received(&bench), "");
    pause(&mut bench, "Reader/a", false);
    assert_eq!(received(&bench), "1@0:1 1@1:2 note 3");
}

#[test]
fn a_host_cannot_report_on_the_request_of_another_service() {
    let (mut bench, request) = started();
    let foreign = Dispatch {
        service: address("Other"),
        ..request.clone()
    };
    for event in [chunks(0, "[1]"), HostEvent::Request(answer("1"))] {
        assert_eq!(
            host(&mut bench, &foreign, Some(7), event),
            Outcome::Wanted(false)
        );
    }
    assert_eq!(
        (received(&bench).as_str(), bench.status("Reader/a")),
        ("", "running")
    );

    host(&mut bench, &request, None, HostEvent::Request(error(503)));
    let ended = Action::Reported {
        service: request.service.clone(),
        request: request.stamp.id,
        error: Some("it failed".to_owned()),
    };
    assert!(bench.last.actions.contains(&ended));
}

#[test]
fn a_final_error_is_not_retried_whatever_its_status() {
    let (mut bench, request) = started();
    let RequestEvent::Error(unavailable) = error(503) else {
        unreachable!()
    };
    let fail = |bench: &mut Bench| {
        host(
            bench,
            &request,
            None,
            HostEvent::FinalError(unavailable.clone()),
        )
    };
    assert_eq!(fail(&mut bench), Outcome::Wanted(true));
    assert_eq!(bench.status("Reader/a"), "failed");
    assert_eq!(fail(&mut bench), Outcome::Wanted(false));
}
