//! Tests of the web APIs. Results are written as JSON, and are those of Node.js 20 unless a test says otherwise.

use super::evaluate;

/// Functions that the cases use.
const HELPERS: &str = r#"
    const errorOf = f => { try { f(); return "nothing" } catch (error) { return error.name } };
    const utf8 = text => new TextEncoder().encode(text);
    const hex = buffer => [...new Uint8Array(buffer)].map(byte => byte.toString(16).padStart(2, "0")).join("");
    const hmacKey = (secret, hash, usages = ["sign", "verify"]) =>
        crypto.subtle.importKey("raw", utf8(secret), { name: "HMAC", hash }, false, usages);
"#;

/// Asserts the result of each function body. They share one program, so that the runtime is compiled once.
#[track_caller]
fn check(cases: &[(&str, &str)]) {
    let bodies: Vec<String> = cases
        .iter()
        .map(|(body, _)| format!("async () => {{ {body} }}"))
        .collect();
    let results = evaluate(&format!(
        "{HELPERS} const results = [];
        for (const run of [{}]) results.push(await run().then(JSON.stringify, String));
        return results.join('\\n');",
        bodies.join(",")
    ));
    assert_eq!(results.lines().count(), cases.len(), "{results}");
    for ((body, expected), result) in cases.iter().zip(results.lines()) {
        assert_eq!(result, *expected, "{body}");
    }
}

#[test]
fn urls_are_parsed() {
    check(&[
        (
            r#"const u = new URL("HTTPS://me:p%40@A.COM:8443/a/../b c/é?x=1 2#f g"); return [u.href, u.origin]"#,
            r#"["https://me:p%40@a.com:8443/b%20c/%C3%A9?x=1%202#f%20g","https://a.com:8443"]"#,
        ),
        (
            r#"const u = new URL("ws://me:pw@a:81/b?c#d");
               return [u.protocol, u.username, u.password, u.host, u.hostname, u.port, u.pathname, u.search,
                 u.hash]"#,
            r##"["ws:","me","pw","a:81","a","81","/b","?c","#d"]"##,
        ),
        (
            r##"return ["../x", "//b/c", "?q", "#h", "", "mailto:a@b"].map(r => new URL(r,
                 "http://a:80/b/c/d?e").href)"##,
            r#"["http://a/b/x","http://b/c","http://a/b/c/d?q","http://a/b/c/d?e#h","http://a/b/c/d?e","mailto:a@b"]"#,
        ),
        (
            r#"return ["http://münchen.de", "http://0x7f.1", "http://[0:0::1]:81",
                 "http:\\\\a\\b"].map(u => new URL(u).href)"#,
            r#"["http://xn--mnchen-3ya.de/","http://127.0.0.1/","http://[::1]:81/","http://a/b"]"#,
        ),
        (
            r#"return ["", "/a", "http://", "http://a b", "http://a:65536", "x:"].map(u => URL.canParse(u))"#,
            "[false,false,false,false,false,true]",
        ),
        (
            r#"try { new URL("nowhere") } catch (e) { return [e.name, e.code, e.input] }"#,
            r#"["TypeError","ERR_INVALID_URL","nowhere"]"#,
        ),
    ]);
}

#[test]
fn urls_are_modified() {
    check(&[
        (
            r#"const u = new URL("http://a/b");
               Object.assign(u, { protocol: "https", host: "c:1", pathname: "d e", search: "f", hash: "g",
                 username: "h" });
               return u"#,
            r#""https://h@c:1/d%20e?f#g""#,
        ),
        (
            r#"const u = new URL("http://a:1/"); u.port = "x"; u.hostname = ""; u.protocol = "other"; return `${u}`"#,
            r#""http://a:1/""#,
        ),
        (
            r#"return ["blob:https://a/b", "blob:blob:https://a", "file:///a",
                 "data:,a"].map(u => new URL(u).origin)"#,
            r#"["https://a","null","null","null"]"#,
        ),
        (
            r#"return new URL("blob:".repeat(5000)).origin"#,
            r#""null""#,
        ),
        (
            r#"const u = new URL("http://a/?a=%20~"), p = u.searchParams, r = [u.search]; p.append("b", "1");
               r.push(u.href); u.search = "c=2"; r.push([...p]); p.delete("c"); return [r, u.href]"#,
            r#"[["?a=%20~","http://a/?a=+%7E&b=1",[["c","2"]]],"http://a/"]"#,
        ),
        (
            r#"const u = new URL("http://a/?a=1"), p = u.searchParams; u.hash = "x"; p.set("a", 2);
               u.pathname = "p"; const h = u.href; u.href = "http://b?z";
               return [h, [...p], p === u.searchParams]"#,
            r#"["http://a/p?a=2#x",[["z",""]],true]"#,
        ),
        (
            "return [URL, URLSearchParams, Headers, Response,
                 AbortSignal].map(c => c.prototype[Symbol.toStringTag])",
            r#"["URL","URLSearchParams","Headers","Response","AbortSignal"]"#,
        ),
    ]);
}

#[test]
fn query_strings_are_parsed_and_serialized() {
    check(&[
        (
            r#"return [...new URLSearchParams("??a=1&&b&=c&d=%zz+%C3%A9%ff&e=f=g")]"#,
            r#"[["?a","1"],["b",""],["","c"],["d","%zz é�"],["e","f=g"]]"#,
        ),
        (
            r#"return `${new URLSearchParams({ "a b": "~*-._!é", c: null, d: "\ud800" })}`"#,
            r#""a+b=%7E*-._%21%C3%A9&c=null&d=%EF%BF%BD""#,
        ),
        (
            r#"const p = new URLSearchParams([["b", 1], ["a", 2], ["b", 3], ["a", 4]]); p.sort();
               const s = `${p}`; p.set("a", 5); p.delete("b", "3"); return [s, `${p}`, p.size]"#,
            r#"["a=2&a=4&b=1&b=3","a=5&b=1",2]"#,
        ),
        (
            r#"const p = new URLSearchParams("a=1&a=2");
               return [p.get("a"), p.get("b"), p.getAll("a"), p.has("a", "2"), p.has("a", "3"), [...p.keys()],
                 [...p.values()]]"#,
            r#"["1",null,["1","2"],true,false,["a","a"],["1","2"]]"#,
        ),
        (
            r#"const p = new URLSearchParams("a&b&c"), r = []; p.forEach((v, k) => { r.push(k); p.delete("b") });
               return r"#,
            r#"["a","c"]"#,
        ),
        (
            r#"return [() => new URLSearchParams([["a"]]), () => new URLSearchParams(["ab"]),
                 () => new URLSearchParams().append("a")].map(errorOf)"#,
            r#"["TypeError","TypeError","TypeError"]"#,
        ),
    ]);
}

#[test]
fn text_is_converted_to_and_from_bytes() {
    check(&[
        (
            r#"return [...new TextEncoder().encode("aé€😀\ud800")]"#,
            "[97,195,169,226,130,172,240,159,152,128,239,191,189]",
        ),
        (
            r#"return [0, 1, 2, 3, 6, 7, 9].map(n => new TextEncoder().encodeInto("aé😀",
                 new Uint8Array(n))).map(r => [r.read, r.written])"#,
            "[[0,0],[1,1],[1,1],[2,3],[2,3],[4,7],[4,7]]",
        ),
        (
            "return [[0xef, 0xbb, 0xbf, 97], [0xf0, 0x9f, 97], [0xc0, 0x80], [0xed, 0xa0,
                 0x80]].map(b => new TextDecoder().decode(new Uint8Array(b)))",
            r#"["a","�a","��","���"]"#,
        ),
        (
            "const d = new TextDecoder();
               return [...[0xef, 0xbb, 0xbf, 0xe2, 0x82, 0xac, 0xf0].map(b => d.decode(Uint8Array.of(b),
                 { stream: true })), d.decode()]",
            r#"["","","","","","€","","�"]"#,
        ),
        (
            "const b = Uint8Array.of(97, 98, 99, 100);
               return [b.buffer, b.subarray(1, 3), new DataView(b.buffer, 3)].map(s => new TextDecoder().decode(s))",
            r#"["abcd","bc","d"]"#,
        ),
        (
            r#"return new TextDecoder("UTF8", { ignoreBOM: true }).decode(Uint8Array.of(0xef, 0xbb, 0xbf)).length"#,
            "1",
        ),
        (
            r#"return [() => new TextDecoder("utf-8", { fatal: true }).decode(Uint8Array.of(255)),
                 () => new TextDecoder("x"), () => new TextDecoder().decode("a")].map(errorOf)"#,
            r#"["TypeError","RangeError","TypeError"]"#,
        ),
    ]);
}

#[test]
fn base64_is_decoded_forgivingly() {
    check(&[
        (
            r#"return [btoa(""), btoa("a"), btoa("\xff\0"), btoa(null), atob(" Y Q\n=="), atob("YR"), atob("/wA")]"#,
            r#"["","YQ==","/wA=","bnVsbA==","a","a","ÿ\u0000"]"#,
        ),
        (
            r#"return [...new Set(["Y", "YQ=", "Y===", "YQ==YQ==", "-_", "é"].map(s => errorOf(() => atob(s))))]"#,
            r#"["InvalidCharacterError"]"#,
        ),
        (
            r#"return errorOf(() => btoa("€"))"#,
            r#""InvalidCharacterError""#,
        ),
    ]);
}

#[test]
fn digests_and_signatures_match_other_implementations() {
    check(&[
        (
            r#"return Promise.all(["SHA-1", "sha-256", { name: "SHA-384" },
                 "SHA-512"].map(async h => hex(await crypto.subtle.digest(h, utf8("abc"))).slice(-16)))"#,
            r#"["7850c26c9cd0d89d","b410ff61f20015ad","58baeca134c825a7","2a9ac94fa54ca49f"]"#,
        ),
        (
            r#"const k = await hmacKey("Jefe", "SHA-256");
               return [hex(await crypto.subtle.sign("HMAC", k, utf8("what do ya want for nothing?"))), k.type,
                 k.algorithm.length, k.usages]"#,
            r#"["5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843","secret",32,["sign","verify"]]"#,
        ),
        (
            r#"const k = await hmacKey("k".repeat(200), "SHA-512"), s = await crypto.subtle.sign("HMAC", k,
                 utf8("a"));
               return [hex(s).slice(-16), ...await Promise.all([[s, "a"], [s, "b"], [s.slice(1), "a"]].map(([s,
                 m]) => crypto.subtle.verify("HMAC", k, s, utf8(m))))]"#,
            r#"["139fd6438556deee",true,false,false]"#,
        ),
        (
            r#"return Promise.all([crypto.subtle.digest("MD5", utf8("")), crypto.subtle.digest("SHA-1", "a"),
                 hmacKey("", "SHA-1"), hmacKey("k", "SHA-1", []), crypto.subtle.sign("HMAC", await hmacKey("k",
                 "SHA-1", ["verify"]), utf8(""))].map(p => p.catch(e => e.name)))"#,
            r#"["NotSupportedError","TypeError","DataError","SyntaxError","InvalidAccessError"]"#,
        ),
        (
            "return [new Float64Array(1), new DataView(new ArrayBuffer(1)),
                 new Uint8Array(65537)].map(a => errorOf(() => crypto.getRandomValues(a)))",
            r#"["TypeMismatchError","TypeMismatchError","QuotaExceededError"]"#,
        ),
    ]);
}

#[test]
fn signals_and_events_notify_their_listeners() {
    check(&[
        (
            r#"const e = new DOMException("m", "AbortError");
               return [e.name, e.message, e.code, e instanceof Error, `${e}`, new DOMException().name,
                 new DOMException("", "DataCloneError").code]"#,
            r#"["AbortError","m",20,true,"AbortError: m","Error",25]"#,
        ),
        (
            r#"const c = new AbortController(), r = []; c.signal.onabort = e => r.push(e.type);
               c.signal.addEventListener("abort", { handleEvent: e => r.push(e.target === c.signal) });
               c.abort(); c.abort(1); return [r, c.signal.reason.name]"#,
            r#"[["abort",true],"AbortError"]"#,
        ),
        (
            "return [AbortSignal.abort(null).reason, errorOf(() => AbortSignal.abort().throwIfAborted()),
                 errorOf(() => new AbortSignal())]",
            r#"[null,"AbortError","TypeError"]"#,
        ),
        (
            r#"const a = new AbortController(), b = new AbortController(), s = AbortSignal.any([a.signal,
                 b.signal]), r = [s.aborted];
               b.abort("b"); a.abort("a"); return [r, s.reason]"#,
            r#"[[false],"b"]"#,
        ),
        (
            r#"const c = new AbortController(), s = AbortSignal.any([AbortSignal.any([c.signal])]), r = [];
               s.onabort = () => r.push(s.reason); c.signal.onabort = () => r.push("source"); c.abort("x");
               return r"#,
            r#"["source","x"]"#,
        ),
        (
            r#"const t = new EventTarget(), c = new AbortController(), r = [], f = () => r.push("f");
               t.addEventListener("x", f); t.addEventListener("x", f);
               t.addEventListener("x", () => r.push("once"), { once: true });
               t.addEventListener("x", () => r.push("signal"), { signal: c.signal });
               t.dispatchEvent(new Event("x")); c.abort(); t.dispatchEvent(new Event("x")); return r"#,
            r#"["f","once","signal","f"]"#,
        ),
        (
            r#"const t = new EventTarget(), r = []; t.addEventListener("x", e => { e.preventDefault();
               e.stopImmediatePropagation() }); t.addEventListener("x", () => r.push(1));
               return [t.dispatchEvent(new Event("x", { cancelable: true })), r]"#,
            "[false,[]]",
        ),
    ]);
}

#[test]
fn headers_are_validated_combined_and_sorted() {
    check(&[
        (
            r#"const h = new Headers([["B", " 1\t"], ["a", 2], ["b", "3"], ["Set-Cookie", "x=1"], ["set-cookie",
                 "y=2"]]);
               return [[...h], h.get("B"), h.get("c"), h.getSetCookie()]"#,
            r#"[[["a","2"],["b","1, 3"],["set-cookie","x=1"],["set-cookie","y=2"]],"1, 3",null,["x=1","y=2"]]"#,
        ),
        (
            r#"const h = new Headers({ a: 1 }), c = new Headers(h); c.append("a", 2); h.set("b", 3);
               h.delete("A"); return [[...h.keys()], [...c.values()]]"#,
            r#"[["b"],["1, 2"]]"#,
        ),
        (
            r#"return [{ "a b": 1 }, { a: "x\ny" }, { a: "€" }, [["a"]], null,
                 "a"].map(i => errorOf(() => new Headers(i)))"#,
            r#"["TypeError","TypeError","TypeError","TypeError","TypeError","TypeError"]"#,
        ),
    ]);
}

#[test]
fn requests_and_responses_hold_their_bodies() {
    check(&[
        (
            r#"const r = new Request("http://A/b#c", { method: "post", body: new URLSearchParams({ a: "b c" }) });
               return [r.url, r.method, [...r.headers], await r.clone().text()]"#,
            r#"["http://a/b#c","POST",[["content-type","application/x-www-form-urlencoded;charset=UTF-8"]],"a=b+c"]"#,
        ),
        (
            r#"const a = new Request("http://a", { method: "PUT", body: "x" }), b = new Request(a,
                 { headers: { n: 1 } });
               return [a.bodyUsed, b.method, [...b.headers], await b.text()]"#,
            r#"[true,"PUT",[["n","1"]],"x"]"#,
        ),
        (
            r#"return [["/a"], ["http://u:p@a"], ["http://a", { body: "" }], ["http://a", { method: "TRACE" }],
                 ["http://a", { redirect: "x" }]].map(a => errorOf(() => new Request(...a)))"#,
            r#"["TypeError","TypeError","TypeError","TypeError","TypeError"]"#,
        ),
        (
            r#"const r = new Response("é", { status: 404, statusText: "No" });
               return [r.ok, r.status, r.statusText, [...r.headers], hex(await r.arrayBuffer()), r.bodyUsed,
                 await r.text().catch(e => e.name), errorOf(() => r.clone())]"#,
            r#"[false,404,"No",[["content-type","text/plain;charset=UTF-8"]],"c3a9",true,"TypeError","TypeError"]"#,
        ),
        (
            "const r = new Response();
               return [r.body, await r.text(), await r.text(), r.bodyUsed, await r.json().catch(e => e.name)]",
            r#"[null,"","",false,"SyntaxError"]"#,
        ),
        (
            r#"const b = utf8("\ufeff[1]"), r = new Response(b); b.fill(0);
               new Uint8Array(await r.clone().arrayBuffer()).fill(0); return [[...r.headers], await r.json()]"#,
            "[[],[1]]",
        ),
        (
            r#"const r = Response.json({ a: 1 }, { status: 201 }), d = Response.redirect("http://a");
               return [[...r.headers], await r.json(), d.status, [...d.headers], errorOf(() => d.headers.set("a",
                 1)), Response.error().status]"#,
            r#"[[["content-type","application/json"]],{"a":1},302,[["location","http://a/"]],"TypeError",0]"#,
        ),
        (
            r#"return [() => new Response("", { status: 204 }), () => new Response(null, { status: 600 }),
                 () => Response.json(undefined), () => Response.redirect("http://a", 200)].map(errorOf)"#,
            r#"["TypeError","RangeError","TypeError","RangeError"]"#,
        ),
        (
            r#"const r = [];
               for await (const chunk of new Response(new Response("ab").body).body) r.push(...chunk); return r"#,
            "[97,98]",
        ),
    ]);
}

#[test]
fn work_on_large_inputs_is_refused_before_it_starts() {
    // This leaves less memory than one copy of the text needs.
    let setup = "new ArrayBuffer(6e7); const text = 'a'.repeat(3e6);";
    assert_eq!(evaluate(&format!("{setup} return btoa('a')")), "YQ==");
    for work in [
        "new TextEncoder().encode(text)",
        "btoa(text)",
        "atob(text)",
        "new URLSearchParams(text)",
        "new URL('http://' + 'é'.repeat(3e4))",
        "new URL('http://a').host = 'é'.repeat(3e4)",
    ] {
        let result = evaluate(&format!("{setup} {work}"));
        assert!(result.contains("limit exceeded"), "{work}: {result}");
    }
    let long = "return URL.canParse('data:,' + '%41'.repeat(1e4)) && URL.canParse('http://a?' + 'é'.repeat(3e4))";
    assert_eq!(evaluate(long), "true");
}
