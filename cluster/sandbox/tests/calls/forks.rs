//! Tests that a fork without changes reproduces the calls of history.

use std::sync::Arc;

use sandbox::recording::{ForkSetup, ForkedInstance, LaterInput, Replacement, step_of};

use super::*;

#[test]
fn an_unchanged_fork_equals_history() {
    for request in [
        "service('Ids', { timeout: 10 }).next(new Date(0))",
        "step('id', () => service('Ids').next(), { repeat: true, retry: { backoff: 10 } })",
    ] {
        let script = format!(
            "import {{ service, sleep, step, workflow }} from 'troupe';
             export const Main = workflow(async () => {{
               await sleep(1);
               const ids = [];
               while (ids.length < 20) ids.push(await {request});
               return ids;
             }})"
        );
        assert_fork_equals_history(World::new(&script, answer_repeats), &script);
    }
}

/// Ignores the first attempt of each request, and answers later ones with a part of their key.
pub(super) fn answer_repeats(request: &Dispatch) -> Option<RequestEvent> {
    request
        .may_repeat
        .then(|| answer(&request.key.0[0].to_string()))
}

/// `Main` must begin with a sleep of one millisecond, and return an array.
pub(super) fn assert_fork_equals_history(mut world: World, script: &str) {
    assert!(world.at(700_000).result().starts_with('['));
    let main = address("Main/1");
    let history = cluster::query::history(world.sandbox.state(), &main, 1, 1000).unwrap();
    let mut steps = history
        .iter()
        .filter_map(|(number, record)| step_of(&main, *number, record).unwrap());
    let (start, program) = (steps.next().unwrap(), Arc::new(world.program));
    let programs = |_: &sandbox::recording::Step, _: &str| Some(Arc::clone(&program));
    let mut replay = sandbox::recording::Replay::new(&programs);
    replay.step(&start).unwrap();
    let later = steps.map(unchanged_input);
    let instance = ForkedInstance {
        instance: "Main/1".to_owned(),
        program: Arc::clone(&program),
        worker: replay.worker("Main/1").map(|(worker, _)| worker.clone()),
        timers: vec![(0, start.time + 1)],
        sources: Vec::new(),
        mailbox: Vec::new(),
        watcher: None,
        ended_as: None,
        ended_workflow: None,
        result_requests: Vec::new(),
        last_active_ms: None,
        later: later.collect(),
    };
    let fork = ForkSetup {
        at_ms: start.time,
        for_ms: 700_000,
        loaded: vec![instance],
        ..ForkSetup::default()
    };
    assert!(fork.run().unwrap().diverging().is_empty(), "{script}");
}

fn unchanged_input(step: sandbox::recording::Step) -> LaterInput {
    LaterInput {
        step,
        was_sent: false,
        replacement: Replacement::Same,
        is_idle_end: false,
        is_external_start: false,
        requested_by: None,
        waited_ms: 0,
    }
}
