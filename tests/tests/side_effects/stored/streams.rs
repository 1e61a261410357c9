//! The mailbox and the undos of edition 2 during work that needs several turns. The notation is that of `keys`.

use cluster::record::InstanceStatus;

use crate::side_effects::case::Case;
use crate::side_effects::stored::steps::TOP;
use crate::side_effects::streams::{WORK, assert_requests};

fn start(body: &str, reactions: &str) -> Case {
    let definition = format!("async self => {{ const seen = []; {body}; await ask(seen.join()) }}");
    Case::with(&format!("{TOP}{WORK}"), &definition, reactions)
}

#[test]
fn no_input_overtakes_the_jobs_of_an_earlier_one() {
    let body = "await stream(() => {});
        const reply = ask('quick').then(() => seen.push('reply')), timer = sleep(0).then(() => seen.push('timer'));
        send(self, 'hello');
        const message = receive().then(() => seen.push('message'));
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
