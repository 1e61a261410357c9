//! Tests of `String`, `RegExp`, `Number`, `BigInt` and `Date`.

use super::{assert_results, evaluate};

#[test]
fn strings_have_wrappers_and_iterators() {
    assert_results(&[
        (
            "const s = new String('ab'); return [typeof s, s.length, s[1], Object.keys(s), s + 'c'];",
            "object,2,b,0,1,abc",
        ),
        (
            "class S extends String {} return [new S('x') instanceof S, new S('x').toUpperCase()];",
            "true,X",
        ),
        (
            "return [String(Symbol('a')), String(12n), String.prototype.length, ''.padEnd.length];",
            "Symbol(a),12,0,1",
        ),
        (
            "try { new String(Symbol()); } catch (error) { return error.name; }",
            "TypeError",
        ),
        (
            r"return [...'a\u{1F600}\uD800'].map(part => part.length);",
            "1,2,1",
        ),
        (
            "return String.raw({ raw: ['a', 'b', 'c'] }, 1, 2, 3);",
            "a1b2c",
        ),
        (
            r"return [''.trimLeft === ''.trimStart, 'a'.link('\x22').length, 'a'.bold()];",
            "true,22,<b>a</b>",
        ),
        (
            r"return [escape('a ü\u20ac'), unescape('%41%u0042%u12%'), encodeURIComponent(new String('é'))];",
            "a%20%FC%u20AC,AB%u12%,%C3%A9",
        ),
    ]);
}

#[test]
fn string_methods_delegate_to_pattern_objects() {
    assert_results(&[
        (
            "return 'a'.replace({ [Symbol.replace]: (text, to) => text + to }, 'b');",
            "ab",
        ),
        (
            "return 'a'.split({ [Symbol.split]: (text, limit) => [text, limit] }, 3);",
            "a,3",
        ),
        (
            r"return ['a.b'.search('\\.'), 'a1'.match(1).index, [...'aXa'.matchAll('a')].map(m => m.index)];",
            "1,1,0,2",
        ),
        (
            "try { 'a'.startsWith({ [Symbol.match]: true }); } catch (error) { return error.name; }",
            "TypeError",
        ),
        (
            "try { 'a'.replaceAll(/a/, ''); } catch (error) { return error.name; }",
            "TypeError",
        ),
        (
            "const r = /a/; r[Symbol.match] = false; return '/a/'.startsWith(r);",
            "true",
        ),
    ]);
}

#[test]
fn regular_expressions_are_ordinary_objects() {
    assert_results(&[
        (
            r"const m = /(?<y>\d+)-(x)?/d.exec('a12-'); return JSON.stringify([m, m.index, m.groups, m.indices.groups, Object.getPrototypeOf(m.groups)]);",
            r#"[["12-","12",null],1,{"y":"12"},{"y":[1,3]},null]"#,
        ),
        (
            "const r = /a/g; return [r.test('aa'), r.lastIndex, r.test('aa'), r.test('aa'), r.lastIndex];",
            "true,1,true,false,0",
        ),
        (
            "try { Object.freeze(/a/g).test('b'); } catch (error) { return error.name; }",
            "TypeError",
        ),
        (
            "const r = /a/; return [RegExp(r) === r, new RegExp(r, 'yi'), r.compile('/', 'g'), RegExp.prototype];",
            r"true,/a/iy,/\//g,/(?:)/",
        ),
        (
            "RegExp.prototype.exec = () => null; return ['a'.replace(/a/, 'b'), /a/.test('a'), 'bab'.split(/a/)];",
            "a,false,bab",
        ),
        (
            "Object.defineProperty(RegExp.prototype, 'global', { value: false }); return 'aa'.replace(/a/g, 'b');",
            "ba",
        ),
        (
            "const all = 'ab'.matchAll(/./g); return [all.next().value, all.next().done, all.next().done, all];",
            "a,false,true,[object RegExp String Iterator]",
        ),
    ]);
}

#[test]
fn numbers_and_bigints_convert() {
    assert_results(&[
        (
            "return [new Number(255).toString(16), Number(2n ** 64n), Number.parseInt === parseInt, Math];",
            "ff,18446744073709552000,true,[object Math]",
        ),
        (
            "return [BigInt('0x10'), BigInt(1e21), BigInt(true), Object(-255n).toString(16)];",
            "16,1000000000000000000000,1,-ff",
        ),
        (
            "return [BigInt.asIntN(8, 128n), BigInt.asIntN(8, -129n), BigInt.asUintN(8, -1n), BigInt.asIntN(0, 5n), BigInt.asIntN(2 ** 50, -5n)];",
            "-128,127,255,0,-5",
        ),
        (
            "try { BigInt(1.5); } catch (error) { return error.name; }",
            "RangeError",
        ),
        (
            "try { BigInt.asUintN(2 ** 50, -1n); } catch (error) { return error.name; }",
            "RangeError",
        ),
        (
            "try { Math.abs(1n); } catch (error) { return error.name; }",
            "TypeError",
        ),
    ]);
}

#[test]
fn dates_use_utc() {
    assert_results(&[
        (
            "return typeof Date.UTC(-Math.floor(1e36 / 12), 1e36);",
            "number",
        ),
        (
            "class D extends Date {} const d = new D(2026, 11, 25); d.setMonth(13, 1); return [d instanceof D, d.toJSON()];",
            "true,2027-02-01T00:00:00.000Z",
        ),
        (
            "const d = new Date(NaN); d.setYear(99); return [d.getYear(), d.toGMTString(), d - 0, d + 1];",
            "99,Fri, 01 Jan 1999 00:00:00 GMT,915148800000,Fri Jan 01 1999 00:00:00 GMT+0000 (Coordinated Universal Time)1",
        ),
        (
            "const d = new Date(0); d.setHours({ valueOf() { d.setTime(NaN); return 1; } }); return d.getTime();",
            "3600000",
        ),
        (
            "return [new Date(NaN).toJSON(), Date.prototype.toJSON.call({ toISOString: () => 'x' })];",
            ",x",
        ),
    ]);
}

/// The expected times are those of Node.js.
#[test]
fn common_date_formats_are_parsed() {
    let cases = [
        ("Fri, 25 Dec 2026 10:20:30 GMT", "2026-12-25T10:20:30.000Z"),
        ("Friday, 25-Dec-26 10:20:30 GMT", "2026-12-25T10:20:30.000Z"),
        ("Fri Dec  4 10:20:30 2026", "2026-12-04T10:20:30.000Z"),
        (
            "Fri Dec 25 2026 10:20:30 GMT+0130 (Somewhere)",
            "2026-12-25T08:50:30.000Z",
        ),
        ("Dec 25, 2026", "2026-12-25T00:00:00.000Z"),
        ("25 December 2026 3:04 PM EST", "2026-12-25T20:04:00.000Z"),
        ("December 25, 2026 12:00 am", "2026-12-25T00:00:00.000Z"),
        ("12/25/2026", "2026-12-25T00:00:00.000Z"),
        ("12/25/99 23:59:59.5", "1999-12-25T23:59:59.500Z"),
        ("2026/12/25", "2026-12-25T00:00:00.000Z"),
        ("2026-12-25 10:20", "2026-12-25T10:20:00.000Z"),
        ("2026-1-5", "2026-01-05T00:00:00.000Z"),
        (
            "2026-12-25 10:20:30.123456 -05:00",
            "2026-12-25T15:20:30.123Z",
        ),
        ("2026-12-25T10:20:30+0100", "2026-12-25T09:20:30.000Z"),
        ("2026-12-25t10:20:30z", "2026-12-25T10:20:30.000Z"),
        ("2026-02-30", "2026-03-02T00:00:00.000Z"),
        ("Dec 2026", "2026-12-01T00:00:00.000Z"),
        ("Dec 25", "2001-12-25T00:00:00.000Z"),
        ("Due-2026-03-04", "2026-03-04T00:00:00.000Z"),
        ("Wed-03-04-2026", "2026-03-04T00:00:00.000Z"),
        ("-002026-03-04 10:00", "-002026-03-04T10:00:00.000Z"),
        ("2026-13-01", "null"),
        ("2026-12-32", "null"),
        ("2026-12-25T25:00", "null"),
        ("2026-12-25T10", "null"),
        ("2026-12-25T", "null"),
        ("-000000-01-01T00:00Z", "null"),
        ("Dec 25 2026 13:00 PM", "null"),
        ("Dec 25th 2026", "null"),
        ("20261225", "null"),
        ("1798194030000", "null"),
        ("10:20", "null"),
        ("tomorrow", "null"),
        ("", "null"),
    ];
    for (text, expected) in cases {
        assert_eq!(
            evaluate(&format!("return new Date('{text}').toJSON();")),
            expected,
            "{text}"
        );
    }
}

#[test]
fn formatted_dates_are_parsed_back() {
    let body = "return [0, -1e14, -62e12, 1798194030000, 8.64e15, -8.64e15].filter(time =>
        ['toString', 'toUTCString', 'toISOString'].some(form => Date.parse(new Date(time)[form]()) !== time));";
    assert_eq!(evaluate(body), "");
}

#[test]
fn direct_searches_agree_with_the_exec_protocol() {
    let body = r"
        class Slow extends RegExp {}
        const uses = [
            (s, r) => s.match(r), (s, r) => s.search(r), (s, r) => s.split(r), (s, r) => s.split(r, 2),
            (s, r) => s.replace(r, '[$&$1$<n>$`]'), (s, r) => s.replace(r, (...all) => JSON.stringify(all)),
        ];
        const run = (use, text, r) => { r.lastIndex = 1; return JSON.stringify([use(text, r), r.lastIndex]); };
        const differences = [];
        for (const source of ['', 'a*', '(?<n>b)|(c)', '$'])
            for (const flags of ['', 'g', 'y', 'gu'])
                for (const text of ['', 'ab\u{1F600}aac'])
                    for (const use of uses)
                        if (run(use, text, new RegExp(source, flags)) !== run(use, text, new Slow(source, flags)))
                            differences.push([source, flags, text, use]);
        return differences;";
    assert_eq!(evaluate(body), "");
}

#[test]
fn unbounded_work_ends_at_a_limit() {
    for body in [
        "const r = /a/; r.exec = () => ({ length: 2 ** 53 }); 'a'.replace(r, '');",
        "new String('ab').repeat(2 ** 40);",
        "String.raw({ raw: { length: 2 ** 53, __proto__: new Proxy({}, { get: () => 'x'.repeat(1e6) }) } });",
    ] {
        let result = evaluate(body);
        assert!(result.contains("limit"), "{body}: {result}");
    }
}
