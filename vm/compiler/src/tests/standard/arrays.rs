//! Tests of `Array`, buffers, typed arrays and `DataView` in standard programs.

use super::{assert_results, evaluate};

/// Asserts that the error of each function body contains a text.
#[track_caller]
fn assert_errors(cases: &[(&str, &str)]) {
    for (body, expected) in cases {
        let error = evaluate(body);
        assert!(error.contains(expected), "{body}: {error}");
    }
}

#[test]
fn array_methods_keep_or_fill_holes() {
    assert_results(&[
        ("return Object.keys([1, , 3].map(x => x * 2))", "0,2"),
        ("return Object.keys([1, , 3, ,].reverse())", "1,3"),
        ("return Object.keys([1, , 3].toReversed())", "0,1,2"),
        ("return Object.keys([, 1].concat([, 2], 3))", "1,3,4"),
        (
            "const a = [3, , undefined, 1].sort(); return [a, Object.keys(a)].join('|')",
            "1,3,,|0,1,2",
        ),
        (
            "return [[, 1].includes(undefined), [, 1].indexOf(undefined)]",
            "true,-1",
        ),
        ("return new Array(3).fill(7).with(-1, 8)", "7,7,8"),
        ("return [1, [2, , [3, [4]]]].flat(2).length", "4"),
    ]);
}

#[test]
fn array_methods_accept_any_array_like_object() {
    assert_results(&[
        ("return Array.prototype.map.call('ab', c => c + c)", "aa,bb"),
        ("return Array.from({ length: 3 }, (_, i) => i * i)", "0,1,4"),
        (
            "const o = { length: 2 ** 53 - 2 }; [].push.call(o, 'x'); return Object.keys(o)",
            "length,9007199254740990",
        ),
        (
            "const o = { 0: 'a', 2: 'c', length: 3 }; [].shift.call(o); return JSON.stringify(o)",
            r#"{"1":"c","length":2}"#,
        ),
        (
            "const log = [], set = (t, k, v) => (log.push(k), Reflect.set(t, k, v));
             new Proxy([1, 2], { set }).unshift(0); return log",
            "2,1,0,length",
        ),
        (
            "class List extends Array {} return List.of(1, 2).filter(x => x > 1) instanceof List",
            "true",
        ),
    ]);
    assert_errors(&[
        ("Object.freeze([1]).push(2)", "frozen"),
        (
            "[].push.call({ length: 2 ** 53 - 1 }, 1)",
            "MAX_SAFE_INTEGER",
        ),
        ("new Array(1.5)", "Invalid array length"),
    ]);
}

#[test]
fn fast_paths_respect_inherited_elements_and_changes_by_callbacks() {
    assert_results(&[
        (
            "Array.prototype[1] = 'p'; const a = [0, , 2]; a.shift(); return Object.hasOwn(a, 0) && a",
            "p,2",
        ),
        (
            "let seen; Object.defineProperty(Object.prototype, 1, { set(v) { seen = v; } });
             const a = [0]; a.push(5); return `${seen} ${Object.hasOwn(a, 1)} ${a.length}`",
            "5 false 2",
        ),
        (
            "const a = [1, 2, 3]; return a.map(x => (a.length = 1, x))",
            "1,,",
        ),
        (
            "const a = [1, 2, 3, 4]; a.splice({ valueOf: () => (a.length = 1, 0) }, 1); return a.length",
            "3",
        ),
    ]);
}

#[test]
fn splice_gives_the_same_result_in_bulk_and_element_by_element() {
    let body = "
        for (const start of [0, 30, 62, 64]) for (const count of [0, 1, 3]) for (const items of [[], ['a', 'b']]) {
            const [plain, proxied] = [0, 1].map(() => Array.from({ length: 64 }, (_, i) => i));
            delete plain[40]; delete proxied[40];
            const copy = plain.toSpliced(start, count, ...items);
            const removed = [plain, new Proxy(proxied, {})].map(a => a.splice(start, count, ...items).join());
            if (removed[0] !== removed[1] || `${plain}` !== `${proxied}` || `${plain}` !== `${copy}`) return [start, count];
        }
        return 'equal'";
    assert_eq!(evaluate(body), "equal");
}

#[test]
fn sorting_is_stable_and_tolerates_any_comparator() {
    assert_results(&[
        (
            "return ['b1', 'a1', 'b2', 'a2'].sort((x, y) => x.charCodeAt(0) - y.charCodeAt(0))",
            "a1,a2,b1,b2",
        ),
        ("return [10, 9, 1].toSorted()", "1,10,9"),
        (
            "let n = 0; return [5, 1, 4, 2, 3].sort(() => n++ % 3 - 1).sort()",
            "1,2,3,4,5",
        ),
        (
            "return Array.from(Float64Array.of(NaN, 0, -0, 10, 9).sort(), x => Object.is(x, -0) ? '-0' : x)",
            "-0,0,9,10,NaN",
        ),
        ("return BigInt64Array.of(2n, -1n).toSorted()", "-1,2"),
    ]);
}

#[test]
fn typed_arrays_convert_elements_and_share_buffers() {
    assert_results(&[
        ("return new Uint8Array([257, -1, 1.9])", "1,255,1"),
        (
            "return new Uint8ClampedArray(Float32Array.of(300, -1, 2.5))",
            "255,0,2",
        ),
        (
            "const a = Int16Array.of(1, 2, 3); a.subarray(1).fill(-1); a.slice(0).fill(9); return a",
            "1,-1,-1",
        ),
        (
            "const a = Uint8Array.of(1, 2, 3, 4); a.set(a.subarray(0, 3), 1); return a",
            "1,1,2,3",
        ),
        (
            "return Uint16Array.of(1, 2, 3).copyWithin(0, 1).reverse().map(x => x * 256)",
            "768,768,512",
        ),
        (
            "return [...Int8Array.of(7).with(0, 200).entries()]",
            "0,-56",
        ),
        (
            "const view = new DataView(new ArrayBuffer(4), 1); view.setInt16(1, -2);
             return [new Uint8Array(view.buffer), view.getUint16(1, true)]",
            "0,0,255,254,65279",
        ),
    ]);
    assert_errors(&[
        ("new BigInt64Array(new Uint8Array(1))", "cannot mix"),
        ("new Uint32Array(new ArrayBuffer(8), 2)", "multiple of 4"),
        (
            "new DataView(new ArrayBuffer(4)).getFloat64(0)",
            "only 4 are available",
        ),
    ]);
}

#[test]
fn views_follow_a_buffer_that_is_resized_or_transferred() {
    let setup = "const b = new ArrayBuffer(4, { maxByteLength: 8 }), all = new Uint8Array(b).fill(1), two = new Uint8Array(b, 2, 2);";
    assert_results(&[
        (
            &format!(
                "{setup} b.resize(3); const n = two.length; b.resize(5); return [n, two, all].join('|')"
            ),
            "0|1,0|1,1,1,0,0",
        ),
        (
            &format!(
                "{setup} const c = b.transfer(5); return [b.detached, all.length, c.resizable, new Uint8Array(c)]"
            ),
            "true,0,true,1,1,1,1,0",
        ),
    ]);
    assert_errors(&[
        (&format!("{setup} b.resize(9)"), "maxByteLength"),
        (
            &format!("{setup} all.fill({{ valueOf: () => (b.transfer(), 1) }})"),
            "detached",
        ),
    ]);
}

#[test]
fn huge_and_cyclic_inputs_end_with_an_error() {
    let (memory, depth) = ("E0402", "E0403");
    assert_errors(&[
        ("new ArrayBuffer(2 ** 40)", "4 GiB"),
        ("new Float64Array(2 ** 53 - 1)", "4 GiB"),
        ("new Uint8Array(2 ** 31)", memory),
        (
            "new ArrayBuffer(0, { maxByteLength: 2 ** 31 }).resize(2 ** 31)",
            memory,
        ),
        ("new Array(2 ** 32 - 1).join('x'.repeat(2 ** 20))", memory),
        ("const a = []; a.push(a); a.join()", depth),
    ]);
}
