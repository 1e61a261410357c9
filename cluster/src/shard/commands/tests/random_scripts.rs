//! Runs each kind of worker with random messages and timing, to check that the cache does not affect results.

use super::next_runs::{emitted, use_version_2};
use super::random::{Random, for_seeds};
use super::scripts::{bench, send_json};
use super::*;

const SEEDS: u64 = 100;
const MESSAGES: u64 = 12;
const START_MS: u64 = 1_000;

/// A worker that follows the instructions in each message and then emits its state.
const SCRIPT: &str = "
export const W = act((self, { outbox, complete, fail }) => withState(() => 0, n => sequence(() => [
  send(outbox, computeState(n, n => ['begin', n])),
  whileLoop(() => waitFor(m => true, m => sequence(() => [
    modifyState(n, computeState([m], m => n => n + m.add)),
    whenState(readState(m, m => m.trap), modifyState(n, n => n.not.there)),
    whenState(readState(m, m => m.rest > 0), delay(readState(m, m => m.rest))),
    whenState(readState(m, m => Date.now() < m.until), modifyState(n, n => n.not.there)),
    whenState(readState(m, m => m.fail), fail('asked')),
    whenState(readState(m, m => m.end), complete()),
    send(outbox, n),
  ])TIMEOUT)),
])), OPTIONS);
";

/// Optional timeouts whose handler fails repeatedly.
const TIMEOUTS: [&str; 2] = [
    "",
    ", { timeout: 31, otherwise: modifyState(n, n => n.not.there) }",
];

const OPTIONS: [&str; 8] = [
    "{ daemon: true }",
    "{ daemon: true, key: m => 'default' }",
    "{ daemon: true, restart: { attempts: 2, backoff: 7 } }",
    "{ daemon: true, restart: { from: 'start', attempts: 2, backoff: 7 } }",
    "{ daemon: true, restart: { policy: 'never' } }",
    "{ key: m => 'default' }",
    "{ key: m => 'default', reuse: 'reject' }",
    "{ restart: { attempts: 2, backoff: 7 } }",
];

fn messages(random: &mut Random) -> Vec<(u64, String)> {
    let mut at_ms = 0;
    let mut one = |_| {
        at_ms += random.below(40);
        let fields = match random.below(10) {
            0..=2 => String::new(),
            3 | 4 => format!(r#", "rest": {}"#, 1 + random.below(60)),
            5 => r#", "trap": true"#.to_owned(),
            6 => r#", "fail": true"#.to_owned(),
            7 => r#", "end": true"#.to_owned(),
            8 => format!(r#", "rest": 5, "end": {}"#, random.below(2) == 0),
            _ => format!(
                r#", "rest": 5, "until": {}"#,
                START_MS + at_ms + random.below(60)
            ),
        };
        (
            at_ms,
            format!(r#"{{ "add": {}{fields} }}"#, 1 + random.below(9)),
        )
    };
    (0..MESSAGES).map(&mut one).collect()
}

/// Runs the messages in a shard with the given cache budget.
fn run(script: &str, messages: &[(u64, String)], cache_bytes: usize) -> Bench {
    let mut bench = bench(&[]);
    bench.shard.set_cache_budget(cache_bytes);
    use_version_2(&mut bench);
    super::scripts::deploy(&mut bench, "w.js", script);
    for (at_ms, message) in messages {
        advance_to(&mut bench, START_MS + at_ms);
        send_json(&mut bench, "W/default", message);
    }
    advance_to(&mut bench, START_MS + 100_000);
    bench
}

/// Fires each timer at its time.
fn advance_to(bench: &mut Bench, to_ms: u64) {
    let due = |bench: &Bench| {
        let actions = bench.shard.rebuild_actions().unwrap().into_iter();
        let mut timers = actions.filter_map(|action| match action {
            Action::Timer { at_ms } => Some(at_ms),
            _ => None,
        });
        timers.next().filter(|at_ms| *at_ms <= to_ms)
    };
    while let Some(at_ms) = due(bench) {
        bench.now_ms = bench.now_ms.max(at_ms);
        bench.one(Command::TimerFired);
    }
    bench.now_ms = to_ms;
}

#[test]
fn a_shard_without_a_cache_computes_the_same_state() {
    for_seeds(SEEDS, |seed| {
        let mut random = Random(seed);
        let script = SCRIPT.replace("OPTIONS", random.pick(&OPTIONS));
        let script = script.replace("TIMEOUT", random.pick(&TIMEOUTS));
        let messages = messages(&mut random);
        let kept = run(&script, &messages, usize::MAX);
        let read = run(&script, &messages, 1);
        let seen = |bench: &Bench| (emitted(bench, "W/default"), bench.dead());
        assert_eq!(seen(&kept), seen(&read), "{messages:#?}\n{script}");
        assert_eq!(kept.shard.state_hash(), read.shard.state_hash(), "{script}");
    });
}
