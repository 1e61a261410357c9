//! Tests of the fundamental objects, errors, collections, JSON, `structuredClone` and `console`.

use std::cell::RefCell;

use vm::bytecode::standard::FileOrigin;
use vm::data::value::Value;
use vm::data::{Address, Data};
use vm::error::Trap;
use vm::image::Intrinsic;
use vm::machine::Machine;
use vm::machine::host::Host;
use vm::machine::memory::Memory;
use vm::{BuildLimits, Limits, Source};

use super::assert_results;

#[derive(Default)]
struct Console(RefCell<Vec<String>>);

impl Host<'_> for Console {
    fn now_ms(&self) -> Result<f64, Trap> {
        Ok(1234.0)
    }

    fn random_bits(&self) -> Result<u64, Trap> {
        Ok(u64::MAX)
    }

    fn print(&self, line: String) {
        self.0.borrow_mut().push(line);
    }
}

/// Runs a script with the globals `address` and `frozen`. Returns its console output, or the code of its error.
fn output(script: &str, limits: &Limits) -> String {
    let source = Source::new("test.js", script);
    let compiled =
        crate::functions::compile_standard(&source, FileOrigin::Package, &BuildLimits::default());
    let module = compiled.unwrap_or_else(|errors| panic!("{script}: {errors:?}"));
    let address = Data::from("Cart/7".parse::<Address>().unwrap());
    let frozen = Data::from_json(r#"{"list":[1,{"a":2}]}"#, limits).unwrap();
    let (console, memory) = (Console::default(), Memory::default());
    let mut machine = Machine::new(&module.code, &console, limits, &memory);
    for (name, data) in [("address", &address), ("frozen", &frozen)] {
        let value = machine.adopt(Value::of(data)).unwrap();
        machine
            .set(Intrinsic::GlobalObject.id(), name, value)
            .unwrap();
    }
    match machine.run_modules() {
        Ok(_) => console.0.borrow().join("\n"),
        Err(trap) => machine.script_error(trap).code,
    }
}

#[track_caller]
fn assert_output(cases: &[(&str, &str)]) {
    for (script, expected) in cases {
        assert_eq!(output(script, &Limits::default()), *expected, "{script}");
    }
}

#[test]
fn object_functions_follow_key_order_and_attributes() {
    assert_results(&[
        (
            "return Object.keys({ b: 1, 2: 1, a: 1, 1: 1, [Symbol()]: 1 })",
            "1,2,b,a",
        ),
        ("return Object.keys(new (class { #a = 1; b = 2 })())", "b"),
        (
            "return Object.entries({ get a() { delete this.b; return 1 }, b: 2, c: 3 })",
            "a,1,c,3",
        ),
        (
            "return Object.values(Object.assign({ a: 0 }, null, 'x', { a: 1 }))",
            "x,1",
        ),
        (
            "return Object.fromEntries(new Map([['__proto__', 1]])).__proto__",
            "1",
        ),
        ("return Object.groupBy([1, 2, 3], n => n % 2)[1]", "1,3"),
        (
            "const a = Object.freeze([1]); try { a[0] = 2 } catch (e) { return [e.name, a, Object.isFrozen(a)] }",
            "TypeError,1,true",
        ),
        (
            "const o = Object.seal({ a: 1 }); o.a = 2; return [o.a, Object.isSealed(o), Object.isFrozen(o)]",
            "2,true,false",
        ),
        (
            "return [Object.is(0, -0), Object.is(NaN, NaN), Object.is(1n, 1n)]",
            "false,true,true",
        ),
        (
            "const o = {}; o.__defineGetter__('a', () => 1); return Object.create(o).__lookupGetter__('a')()",
            "1",
        ),
        (
            "return [null, [], new Proxy([], {}), new Map(), true].map(v => Object.prototype.toString.call(v).slice(8, -1))",
            "Null,Array,Array,Map,Boolean",
        ),
    ]);
}

#[test]
fn functions_bind_and_show_their_source() {
    assert_results(&[
        (
            "function f(a, b) { return [this.x, a, b] } const g = f.bind({ x: 1 }, 2); return [g(3), g.name, g.length]",
            "1,2,3,bound f,1",
        ),
        (
            "class A { constructor(x) { this.x = x } } const B = A.bind(null, 5); return [new B().x, new B() instanceof B]",
            "5,true",
        ),
        ("return String(a =>  a + 1)", "a =>  a + 1"),
        (
            "return String(Object.keys)",
            "function keys() { [native code] }",
        ),
        (
            "try { Function('return this') } catch (e) { return e.name }",
            "EvalError",
        ),
        (
            "try { globalThis.eval('1') } catch (e) { return e.name }",
            "EvalError",
        ),
    ]);
}

#[test]
fn proxies_reflect_and_symbols() {
    assert_results(&[
        (
            "return Reflect.get({ get a() { return this.b } }, 'a', { b: 4 })",
            "4",
        ),
        (
            "class A {} class B {} return Reflect.construct(A, [], B) instanceof B",
            "true",
        ),
        (
            "return new (new Proxy(class {}, { construct: (_, [a]) => ({ a }) }))(3).a",
            "3",
        ),
        (
            "const { proxy, revoke } = Proxy.revocable({}, {}); revoke(); try { proxy.a } catch (e) { return e.name }",
            "TypeError",
        ),
        (
            "return [Symbol.for('1') === Symbol.for(1), Symbol.keyFor(Symbol.for('a')), Symbol.keyFor(Symbol('a'))]",
            "true,a,",
        ),
        (
            "return [Symbol('a').description, Symbol().toString(), Object(Symbol.iterator) == Symbol.iterator]",
            "a,Symbol(),true",
        ),
    ]);
}

#[test]
fn errors_have_causes_and_stacks() {
    assert_results(&[
        (
            "const e = new RangeError('m', { cause: 1 }); return [e, e.cause, Object.keys(e).length]",
            "RangeError: m,1,0",
        ),
        ("return AggregateError(new Set([1, 2]), 'm').errors", "1,2"),
        (
            r"class E extends Error { constructor() { super('m') } } function fail() { return new E() } return fail().stack.split('\n')[1].split(' (')[0]",
            "    at fail",
        ),
        (
            r"const o = { name: 'N' }; function inner() { Error.captureStackTrace(o, inner) } function outer() { inner() } outer(); return o.stack.split(' (')[0]",
            "N\n    at outer",
        ),
        (
            "try { Error.captureStackTrace(Object.freeze({})) } catch (e) { return e.name }",
            "TypeError",
        ),
    ]);
}

#[test]
fn collections_iterate_live_and_combine() {
    assert_results(&[
        (
            "const m = new Map([[NaN, 1], [-0, 2], [1n, 3]]); return [m.get(NaN), m.get(0), m.get(1n), m.get(1), m.size]",
            "1,2,3,,3",
        ),
        (
            "const s = new Set([1, 2, 3]), seen = []; for (const n of s) { seen.push(n); if (n == 1) { s.delete(2); s.add(4) } } return seen",
            "1,3,4",
        ),
        (
            "const m = new Map([[1, 1]]), i = m.keys(); i.next(); m.clear(); m.set(2, 2); return i.next().value",
            "2",
        ),
        (
            "const a = new Set([1, 2]), b = new Set([2, 3]); return [a.union(b), a.intersection(b), a.difference(b), a.symmetricDifference(b)].map(s => [...s].join(''))",
            "123,2,1,13",
        ),
        (
            "const a = new Set([1]), b = new Map([[1, 0], [2, 0]]); return [a.isSubsetOf(b), a.isSupersetOf(b), a.isDisjointFrom(b)]",
            "true,false,false",
        ),
        ("return Map.groupBy([1, 2, 3], n => n > 1).get(true)", "2,3"),
        (
            "const s = Symbol(); return new WeakMap([[s, 1]]).get(s)",
            "1",
        ),
        (
            "try { new WeakSet([Symbol.for('a')]) } catch (e) { return e.name }",
            "TypeError",
        ),
    ]);
}

#[test]
fn json_converts_both_ways() {
    assert_results(&[
        (
            "return JSON.stringify({ a: [undefined, NaN], b() {}, c: new Date(0), d: Object('s'), e: Symbol() })",
            r#"{"a":[null,null],"c":"1970-01-01T00:00:00.000Z","d":"s"}"#,
        ),
        (
            "return JSON.stringify({ a: [1], b: {}, c: 1 }, ['b', 'a', 'b'], 1)",
            "{\n \"b\": {},\n \"a\": [\n  1\n ]\n}",
        ),
        (
            "const a = []; a.push({ a }); try { JSON.stringify(a) } catch (e) { return e.name }",
            "TypeError",
        ),
        (
            "let a = []; for (let i = 0; i < 999; i++) a = [a]; return JSON.stringify(structuredClone(a)).length",
            "2000",
        ),
        (
            r#"return JSON.stringify(JSON.parse('{"a":[1,2],"b":3,"0":4}', (k, v) => k == 'b' ? undefined : v.length ?? v))"#,
            r#"{"0":4,"a":2}"#,
        ),
        (
            r#"return Object.keys(JSON.parse('{"__proto__":1}'))"#,
            "__proto__",
        ),
        (r#"return JSON.parse('"\ud800"').charCodeAt(0)"#, "55296"),
        (
            "try { JSON.parse('[1,]') } catch (e) { return e.name }",
            "SyntaxError",
        ),
    ]);
}

#[test]
fn structured_clone_keeps_types_and_identities() {
    assert_results(&[
        (
            "const a = { m: new Map() }; a.m.set(a, new Set([a])); const b = structuredClone(a); return [b !== a, b.m.get(b).has(b)]",
            "true,true",
        ),
        (
            "const [d, r, e] = structuredClone([new Date(5), /a/g, new TypeError('m', { cause: [1] })]); return [+d, r, e, e.cause]",
            "5,/a/g,TypeError: m,1",
        ),
        (
            "const a = new Int16Array([1, 2]), [b, c] = structuredClone([a, a.subarray(1)]); c[0] = 9; return [a, b, b instanceof Int16Array]",
            "1,2,1,9,true",
        ),
        (
            "const a = new ArrayBuffer(2), b = structuredClone(a, { transfer: [a] }); return [a.byteLength, b.byteLength]",
            "0,2",
        ),
        (
            "const a = structuredClone([, 1, ,]); return [a.length, Object.keys(a)]",
            "3,1",
        ),
        (
            "try { structuredClone({ f() {} }) } catch (e) { return e.message }",
            "a function cannot be cloned",
        ),
    ]);
}

#[test]
fn the_console_writes_json_with_readable_extensions() {
    assert_output(&[
        (
            "console.log('a', 1, undefined, { b: ['c', undefined], d: undefined }, new Error('m'))",
            r#"a 1 undefined {"b":["c",null]} Error: m"#,
        ),
        (
            "console.warn(1n, Symbol('s'), new Map([['a', new Set([1, undefined])]]), [/a/g, new TypeError('m')])",
            r#"1n Symbol(s) Map {"a" => Set {1,undefined}} [/a/g,[TypeError: m]]"#,
        ),
        (
            "class Point { x = new Uint8Array(2); self = this } console.error(new Point())",
            r#"Point {"x":Uint8Array [0,0],"self":[Circular]}"#,
        ),
        ("console.info({ toJSON() { throw 1 } })", "an object"),
        (
            "console.assert(true, 'a'); console.time(); console.group(); console.assert(0, 'b', 1)",
            "Assertion failed: b 1",
        ),
        (
            "console.trace('a')",
            "Trace: a\n    at (module) (test.js:1:1)",
        ),
        (
            "console.log(now(), uuid())",
            "1234 ffffffff-ffff-4fff-bfff-ffffffffffff",
        ),
    ]);
}

#[test]
fn addresses_and_frozen_data_pass_through() {
    assert_output(&[
        (
            "console.log(address, address.toString(), [address, Object(address)], 'toJSON' in address)",
            r#"Cart/7 Cart/7 [{"$address":"Cart/7"},{"$address":"Cart/7"}] false"#,
        ),
        (
            "console.log(structuredClone([address])[0] === address, new Set([address]).has(address), Object.keys(address))",
            "true true []",
        ),
        (
            "const copy = structuredClone(frozen); copy.list[1].a++; copy.list.push(4); console.log(frozen, copy)",
            r#"{"list":[1,{"a":2}]} {"list":[1,{"a":3},4]}"#,
        ),
        (
            "console.log(Object.isFrozen(frozen), Object.freeze(frozen) === frozen, Object.keys(frozen.list))",
            r#"true true ["0","1"]"#,
        ),
    ]);
}

#[test]
fn endless_and_huge_inputs_end_at_a_limit() {
    let limits = Limits::with([
        ("turn_instructions", 20_000),
        ("turn_allocated_bytes", 1 << 20),
    ])
    .unwrap();
    let codes = [
        vm::codes::LIMIT_INSTRUCTIONS.code,
        vm::codes::LIMIT_MEMORY.code,
    ];
    for script in [
        "JSON.stringify(new Array(2 ** 32 - 1))",
        "JSON.stringify({}, new Array(2 ** 32 - 1))",
        "const next = () => ({ get a() { return next() } }); JSON.stringify(next())",
        "const next = () => ({ get a() { return next() } }); structuredClone(next())",
        "let a = []; for (let i = 0; i < 60; i++) a = [a, a]; console.log(a)",
        "JSON.parse('[0,0]', function (k, v) { this[1] = this; return v })",
        "JSON.parse('[0,0]', function (k, v) { this[1] = new Array(2 ** 32 - 1); return v })",
        "const s = new Set([0]); s.forEach(n => s.add(n + 1))",
        "new Set().union({ size: 1, has() {}, keys: () => ({ next: () => ({}) }) })",
        "const p = new Proxy({}, { getPrototypeOf: () => p }); ({}).isPrototypeOf(p)",
        "Reflect.apply(Object, null, { length: 2 ** 53 })",
    ] {
        let code = output(script, &limits);
        assert!(codes.contains(&code.as_str()), "{script}: {code}");
    }
}
