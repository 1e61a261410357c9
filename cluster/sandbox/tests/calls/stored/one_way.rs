//! Tests that edition 2 discards the answer to a `send`, and that edition 1 delivers it.

use super::*;

#[test]
fn an_answer_calls_a_method_only_in_edition_1() {
    for send in [
        "remote('Audit', { wait: false }).add()",
        "send(Http, { url: 'http://localhost' })",
        "remote(Echo, 'a', { wait: false }).add()",
        "send(Echo, {})",
        "send(Tree, {})",
    ] {
        let script = format!(
            "export const Echo = act(async () => reply(await receive(), {{ type: 'add' }}));
             export const Tree = act(() => waitFor(m => true, m => reply(m, {{ type: 'add' }})));
             export const Sum = act(class {{ n = 0; go() {{ {send} }} add() {{ return this.n++ }} }});
             export const Main = act(async () => {{ await remote(Sum).go(); await sleep(9); return remote(Sum).add() }});"
);
        for (edition, calls) in [(1, "1"), (2, "0")] {
            let mut world = World::stored(edition, &script, |_| Some(answer(r#"{"type":"add"}"#)));
            assert_eq!(world.at(9).result(), calls, "{send}");
            assert_eq!(world.dead_letters(), 0, "{send}");
        }
    }
}
