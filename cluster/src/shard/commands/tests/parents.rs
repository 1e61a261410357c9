//! Tests of exit notices, and of children that write to their parent's output.

use super::calls::Pair;
use super::next_runs::{emitted, use_version_2};
use super::scripts::{bench as old_bench, send_json};
use super::*;
use crate::codes;

const PARENT: &str = "
const Child = act((self, { config, fail, outbox }) => sequence(() => [
  whenState(readState(config, c => c.how === 'fail'), fail({ left: 3 })),
  whenState(readState(config, c => c.how === 'throw'), send(outbox, readState(config, c => c.not.there))),
]));
export const Parent = act((self, { outbox }) => waitFor(m => m.how, m =>
  spawn(Child, m, () => waitFor(m => m.type === 'exit', m => send(outbox, readState(m, m => m.error))), { watch: true })));
";

const OUTBOX: &str = "
const Child = act((self, { outbox }) => sequence(() => [send(outbox, 'of the child'), delay(10), send(outbox, 'late')]));
export const Parent = act((self, { outbox, complete }) => waitFor(m => m.go, () =>
  sequence(() => [spawn(Child, outbox), send(outbox, 'own'), complete()])));
";

fn child_error(bench: &mut Bench, how: &str) -> String {
    let parent = format!("Parent/{how}");
    send_json(bench, &parent, &format!(r#"{{ "how": "{how}" }}"#));
    emitted(bench, &parent).remove(0)
}

#[test]
fn a_watching_parent_receives_the_error_of_its_child() {
    let mut bench = old_bench(&[("parent.js", PARENT)]);
    let before = child_error(&mut bench, "fail");
    assert!(before.starts_with(r#"{"code":"E0305""#), "{before}");
    let mut bench = old_bench(&[("parent.js", PARENT)]);
    use_version_2(&mut bench);
    assert_eq!(child_error(&mut bench, "fail"), r#"{"left":3}"#);
    let thrown = child_error(&mut bench, "throw");
    assert!(thrown.starts_with(r#"{"code":"E0301""#), "{thrown}");
}

#[test]
fn a_child_may_write_into_the_output_of_its_parent() {
    let mut bench = old_bench(&[("parent.js", OUTBOX)]);
    use_version_2(&mut bench);
    send_json(&mut bench, "Parent/a", r#"{ "go": true }"#);
    bench.advance(10);
    let expected = [r#""own""#, r#""of the child""#, r#""late""#];
    assert_eq!(emitted(&bench, "Parent/a"), expected);
    assert_eq!(bench.status("Parent/a"), "completed");
    assert_eq!(bench.dead(), [] as [&str; 0]);
    bench.advance(2 * crate::limits::ShardLimits::default().ended_ms);
    assert_eq!(bench.status("Parent/a"), "none");
}

#[test]
fn the_output_of_a_parent_in_another_shard_is_found() {
    let mut pair = Pair::new(&[("parent.js", OUTBOX)]);
    let home = crate::shard_of(&address("Parent/default"), 2).0 as usize;
    send_json(&mut pair.0[home], "Parent/default", r#"{ "go": true }"#);
    pair.settle(false);
    let took = emitted(&pair.0[home], "Parent/default");
    assert_eq!(took, [r#""own""#, r#""of the child""#]);
}

#[test]
fn output_for_a_missing_instance_is_a_dead_letter() {
    const WRITER: &str = "
export const Writer = act(() => waitFor(m => m.to, m => send(readState(m, m => m.to), 'hello')));
";
    let mut bench = old_bench(&[("writer.js", WRITER)]);
    use_version_2(&mut bench);
    let to = r#"{ "to": { "$address": "outbox:Nobody/default" } }"#;
    send_json(&mut bench, "Writer/a", to);
    assert_eq!(bench.dead(), [codes::UNKNOWN_INSTANCE]);
}
