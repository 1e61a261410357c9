//! Tests that values cross between workflows and actors intact, and reach all other receivers as JSON.

use sandbox::recording::RecordedValue;

use super::*;

const ECHO: &str = "import { actor } from 'troupe';
export const Echo = actor(class {
  echo(value) { return value }
  fail(cause) { throw new Error('no', { cause }) }
});";
const TREE: &str = "export const Tree = act(() => waitFor(m => true, m => reply(m, readState(m, m => typeof m.at))));";

/// Runs a script beside `Echo`, `Tree`, and services that answer with the request.
fn start(script: &str) -> World {
    let imports = "import { FinalError, call, remote, spawn, workflow } from 'troupe';";
    let programs = [ECHO, TREE, &format!("{imports}{script}")].map(compile);
    World::with(vm::semantics::LATEST, programs.into(), |request| {
        Some(RequestEvent::Answer(Some(request.body.clone())))
    })
}

#[test]
fn values_cross_intact() {
    let script = "
      const Child = workflow(async input => input);
      const Failing = workflow(async cause => { throw new FinalError('no', { cause }) });
      export const Main = workflow(async () => {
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
          v => remote('Echo', 1).echo(v),
          v => remote('Echo', 1).fail(v).catch(e => e.cause),
          v => spawn(Child, v),
          v => spawn(Failing, v).catch(e => e.cause),
        ];
        const changed = [];
        for (const [s, [value, isIntact]] of samples.entries())
          for (const [r, route] of routes.entries())
            if (!await route(value).then(isIntact).catch(() => false)) changed.push([s, r]);
        return changed;
      })";
    assert_eq!(start(script).at(1).result(), "[]");
}

fn outcome(call: &str) -> World {
    start(&format!(
        "class Money {{ cents = 1 }}
         export const Main = workflow(async () => {{
           try {{ return await {call} }} catch (e) {{ return `${{e.code}} ${{e.message}}` }}
         }})"
    ))
}

#[test]
fn other_receivers_get_json() {
    let value = "{ at: new Date(0), no: undefined, list: [undefined, -0, new Money()], own: { toJSON: () => 1 } }";
    let world = outcome(&format!("call('Bank', {value})"));
    assert_eq!(
        world.requests()[0].body.data().unwrap().to_json(),
        r#"{"at":"1970-01-01T00:00:00.000Z","list":[null,0,{"cents":1}],"own":1}"#
    );
    let world = outcome(&format!("call('Tree', {value})"));
    assert_eq!(world.result(), r#""string""#);
}

#[test]
fn a_value_that_would_change_is_refused_with_its_path() {
    for (call, problem) in [
        (
            "remote('Echo', 1).echo({ a: new Money() })",
            "`args[0].a` is an instance of `Money`",
        ),
        (
            "remote('Echo', 1).echo([() => 1])",
            "`args[0][0]` is a function",
        ),
        (
            "call('Bank', (o => o.a = o)({}))",
            "`a` is a circular reference",
        ),
        ("call('Bank', { a: [NaN] })", "`a[0]` is NaN"),
        ("call('Tree', { a: new Set() })", "`a` is a Set"),
        (
            "call('Bank', { a: new Uint8Array(1) })",
            "`a` is binary data",
        ),
    ] {
        let result = outcome(call).result();
        assert!(
            result.contains("E0303") && result.contains(problem),
            "{result}"
        );
    }
}

#[test]
fn a_recording_keeps_tagged_values_readable() {
    let set = vm::data::tagged::Tag::Set.with(vec!["ann".into()]).unwrap();
    let recorded = RecordedValue::of(&set);
    assert!(recorded.0.to_string().contains("ann"));
    assert_eq!(recorded.data().unwrap(), set);
}
