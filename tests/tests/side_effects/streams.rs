//! Work of a workflow that needs several turns. Requests appear as `name:key`, with a letter for each key.

use cluster::record::InstanceStatus;
use vm::{BuildLimits, Program, Source};

use crate::side_effects::case::Case;

const PRELUDE: &str = "import { call, saga, send, sleep, step, until, workflow } from 'troupe'; \
    const ask = (name, options) => call('Bank', name, { timeout: 50, ...options }), \
    pay = () => step('pay', () => ask('pay'), { undo: r => ask(`refund${r.status}`) });";

/// `burn` takes about a fifth of a turn's memory, with little time. `busy` needs several turns.
pub(super) const WORK: &str = "const text = 'a'.repeat(1e6), burn = () => { for (let n = 0; n < 4; n++) text.toUpperCase(); }, \
    busy = async () => { for (let n = 0; n < 60; n++) { burn(); await null; } }, \
    stream = progress => ask('stream', { timeout: 500, progress });";

fn compile(text: &str) -> Program {
    let compiled = compiler::compile(&Source::new("s.js", text), &BuildLimits::default());
    compiled.unwrap().program
}

fn start(body: &str, reactions: &str) -> Case {
    let text = format!(
        "{PRELUDE}{WORK}
        export const Root = workflow(class {{
          wake() {{ this.isAwake = true }}
          async run() {{ const seen = []; {body}; await ask(seen.join()) }}
        }});"
    );
    Case::new(&text, compile, reactions)
}

#[track_caller]
pub(super) fn assert_requests(case: &mut Case, expected: &str) {
    let requests = case.pass(300).requests();
    assert_eq!(requests, expected, "{:?}", case.view().error);
}

#[test]
fn the_work_after_any_input_continues_in_another_turn() {
    let body = "await stream(async () => { await busy(); seen.push('done') })";
    for chunks_or_progress in ["c", "p"] {
        assert_requests(&mut start(body, chunks_or_progress), "stream:A done:B");
    }
    let reply = "await ask('photo'); await busy(); seen.push('done')";
    for large_or_small in ["L", "+"] {
        assert_requests(&mut start(reply, large_or_small), "photo:A done:B");
    }
    assert_requests(&mut start("await busy(); seen.push('done')", ""), "done:A");
}

#[test]
fn the_budget_of_work_does_not_depend_on_its_input() {
    let long = "for (let n = 0; n < 4; n++) await busy(); seen.push('done')";
    let after_reply = format!("await ask('photo'); {long}");
    assert_requests(&mut start(&after_reply, "+"), "photo:A done:B");
    assert_requests(&mut start(&after_reply, "L"), "photo:A done:B");
    let after_stream = format!("await stream(() => {{}}); {long}");
    assert_requests(&mut start(&after_stream, "c"), "stream:A done:B");
}

#[test]
fn a_turn_that_fits_its_limits_is_not_divided() {
    // The bug rolls back the whole turn, with its request.
    let fitting = "await ask('photo'); ask('early'); for (let n = 0; n < 4; n++) { burn(); await null; } seen[0].missing";
    assert_requests(&mut start(fitting, "L"), "photo:A");
}

#[test]
fn no_input_overtakes_the_jobs_of_an_earlier_one() {
    let body = "await stream(() => {});
        const reply = ask('quick').then(() => seen.push('reply')), timer = sleep(0).then(() => seen.push('timer'));
        send('Root/1', { type: 'wake' });
        const message = until(() => this.isAwake).then(() => seen.push('message'));
        await busy(); seen.push('jobs');
        await Promise.all([reply, timer, message]); seen.push(...seen.splice(1).sort())";
    let expected = "stream:A quick:B jobs,message,reply,timer:C";
    assert_requests(&mut start(body, "c"), expected);
}

#[test]
fn a_cancellation_of_a_suspended_continuation_runs_the_undos() {
    let body = "await saga(async () => { await pay(); await stream(() => {}); await busy(); seen[0].missing })";
    let mut case = start(body, "+c");
    assert!(case.pass(300).is_suspended());
    assert_requests(case.cancel(), "pay:A stream:B refund200:C");
    assert_eq!(case.view().status, InstanceStatus::Killed);
}

#[test]
fn one_job_still_has_a_limit() {
    let mut case = start("await stream(() => {}); await busy(); for (;;) burn()", "c");
    assert!(case.pass(300).is_suspended());
    assert_eq!(case.view().error.unwrap().code, "E0402");
}

#[test]
fn a_fix_resumes_a_run_whose_continuation_has_failed() {
    let body = "await ask('pay'); await stream(() => {}); await busy(); seen.push(seen[0].missing)";
    let mut case = start(body, "+c");
    assert!(case.pass(300).is_suspended());
    assert_requests(
        case.edit("seen[0].missing", "'fixed'"),
        "pay:A stream:B fixed:C",
    );
}

#[test]
fn a_run_whose_turns_were_divided_migrates() {
    let body =
        "await stream(() => {}); await busy(); await until(() => this.isAwake); seen.push('old')";
    let mut case = start(body, "c");
    case.pass(300)
        .edit("'old'", "'new'")
        .send(r#"{ "type": "wake" }"#);
    assert_requests(&mut case, "stream:A new:B");
}
