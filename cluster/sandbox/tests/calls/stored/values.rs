//! Tests that values cross between workers of edition 2 intact, and reach all other receivers as JSON.

use vm::Semantics;

use super::*;

const ECHO: &str = "export const Echo = act(class {
  echo(value) { return value }
  show(value) { return typeof value.at + Object.keys(value) }
  fail(cause) { throw new Error('no', { cause }) }
  map() { return { of: new Map() } }
});";

#[test]
fn values_cross_intact() {
    let script = "
      const Child = act(async (self, { config }) => config);
      const Failing = act(async (self, { config }) => { throw new Error('no', { cause: config }) });
      export const Replier = act(async () => { const m = await receive(); reply(m, m.v) });
      export const Main = act(async () => {
        const samples = [
          ...[undefined, null, NaN, -0, -Infinity, -(2n ** 70n)].map(s => [s, v => Object.is(v, s)]),
          [new Date(5), v => v.getTime() === 5],
          [new Date(NaN), v => isNaN(v.getTime())],
          [new Map([[1n, new Set([undefined])]]), v => v.get(1n).has(undefined)],
          [{ a: undefined, b: [undefined] }, v => 'a' in v && v.b[0] === undefined],
          [new Int16Array([1, -2, 3]).subarray(1), v => v instanceof Int16Array && v.join() === '-2,3'],
          [new Uint8Array([7]).buffer, v => new DataView(v).getUint8(0) === 7],
          [new DataView(new Uint8Array([7, 8]).buffer, 1), v => v.getUint8(0) === 8],
          [/a+/gi, v => String(v) === '/a+/gi' && v.test('A')],
          [new RangeError('x', { cause: 1n }), v => v instanceof RangeError && v.cause === 1n],
        ];
        const routes = [
          v => remote('Echo').echo(v),
          v => remote('Echo').fail(v).catch(e => e.cause),
          v => call(Replier, { v }),
          v => spawn(Child, v, { result: true }),
          v => spawn(Failing, v, { result: true }).catch(e => e.cause),
          async v => { spawn(Child, v, { watch: true }); return (await receive()).result },
        ];
        const changed = [];
        for (const [s, [value, isIntact]] of samples.entries())
          for (const [r, route] of routes.entries())
            if (!await route(value).then(isIntact).catch(() => false)) changed.push([s, r]);
        return changed;
      })";
    assert_eq!(
        World::stored_under(Semantics::new(5), &[(2, ECHO), (2, script)], |_| None)
            .at(1)
            .result(),
        "[]"
    );
}

fn outcome((caller, callee): (u32, u32), call: &str) -> World {
    let script = format!(
        "class Money {{ cents = 1 }}
         export const Tree = act(() => waitFor(m => true, m => reply(m, readState(m, m => typeof m.at))));
         export const Main = act(async () => {{
           try {{ return await {call} }} catch (e) {{ return `${{e.code}} ${{e.message}}` }}
         }})"
);
    World::stored_under(
        Semantics::new(5),
        &[(callee, ECHO), (caller, &script)],
        |request| Some(RequestEvent::Answer(Some(request.body.clone()))),
    )
}

#[test]
fn other_receivers_get_json() {
    let value = "{ at: new Date(0), no: undefined, list: [undefined, NaN, -0, new Money()],
      error: new Error('x', { cause: 1n }), own: { toJSON: () => 1 } }";
    let requests = [1, 2].map(|edition| {
        outcome((edition, 1), &format!("call(Bank, {value})")).requests()[0]
            .body
            .clone()
    });
    assert_eq!(requests[0], requests[1]);
    assert_eq!(
        outcome((2, 1), &format!("remote('Echo').show({value})")).result(),
        r#""stringat,list,error,own""#
    );
    assert_eq!(
        outcome((2, 1), &format!("call(Tree, {value})")).result(),
        r#""string""#
    );
    for call in [
        "remote('Echo').echo()",
        "remote('Echo').fail(1).catch(e => ({ ...e }))",
    ] {
        assert_eq!(
            outcome((1, 2), call).result(),
            outcome((1, 1), call).result()
        );
    }
}

#[test]
fn a_value_that_would_change_is_refused_with_its_path() {
    for (editions, call, problem) in [
        (
            (2, 2),
            "remote('Echo').echo({ a: new Money() })",
            "`args[0].a` is an instance of `Money`",
        ),
        (
            (2, 2),
            "remote('Echo').echo([() => 1])",
            "`args[0][0]` is a function",
        ),
        (
            (2, 2),
            "call(Bank, (o => o.a = o)({}))",
            "`a` is a circular reference",
        ),
        ((2, 1), "remote('Echo').echo(1n)", "`args[0]` is a BigInt"),
        ((1, 2), "remote('Echo').map()", "`of` is a Map"),
        ((2, 2), "call(Tree, { a: new Set() })", "`a` is a Set"),
        (
            (2, 2),
            "call(Bank, { a: new Uint8Array(1) })",
            "`a` is binary data",
        ),
    ] {
        let result = outcome(editions, call).result();
        assert!(
            result.contains("E0303") && result.contains(problem),
            "{result}"
        );
    }
}
