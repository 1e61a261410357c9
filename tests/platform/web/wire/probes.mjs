// The probes: a request, and the bytes with which a server answers it. A probe without a response gets an echo.

import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from "node:zlib";

const TEXT = Array.from({ length: 300 }, (_, number) => number * 7919).join();
const LARGE = Buffer.from(TEXT.repeat(1500));
const HEADERS = {
  authorization: "Bearer a", cookie: "a=1", "proxy-authorization": "Basic b", "x-custom": "c", range: "bytes=5-9",
  "if-none-match": '"e"', "content-language": "de", "content-location": "/here", "content-type": "text/csv",
};

export function response(status, headers = [], body = "") {
  const length = headers.some(line => /^(content-length|transfer-encoding)/.test(line)) ? [] : [`content-length: ${body.length}`];
  const head = [`HTTP/1.1 ${typeof status === "number" ? `${status} Some Text` : status}`, ...headers, ...length, "connection: close", "", ""];
  return Buffer.concat([Buffer.from(head.join("\r\n"), "latin1"), Buffer.from(body)]);
}

const coded = (coding, body, ...more) => ({ response: response(200, [`content-encoding: ${coding}`, ...more], body) });
const moved = (status, to, init) => ({ response: response(status, [`location: ${to}`]), init });
const flipped = (bytes, at) => bytes.map((byte, index) => (index === bytes.length - at ? byte ^ 1 : byte));
/** Node.js returns a part of such a body, or its compressed bytes, as if that were the content. */
const mustFail = probe => ({ ...probe, expected: { error: "TypeError" } });

export function probes(otherOrigin) {
  const all = {};
  for (const status of [301, 302, 303, 307, 308]) {
    for (const method of ["GET", "HEAD", "POST", "PUT"]) {
      const init = { method, headers: HEADERS, body: method.startsWith("P") ? "a,b" : undefined };
      all[`${method} with ${status} within the origin`] = moved(status, "/echo", init);
      all[`${method} with ${status} to another origin`] = moved(status, `${otherOrigin}/echo`, init);
    }
  }
  for (const [coding, compress] of [["gzip", gzipSync], ["deflate", deflateSync], ["deflate", deflateRawSync], ["br", brotliCompressSync]]) {
    const [name, body] = [`${coding} from ${compress === deflateRawSync ? "a raw stream" : "the usual one"}`, compress(TEXT)];
    all[name] = coded(coding, body);
    all[`${name}, large`] = coded(coding, compress(LARGE));
    all[`${name}, as events`] = coded(coding, body, "content-type: text/event-stream");
    all[`${name}, empty`] = coded(coding, "");
    all[`${name}, cut`] = mustFail(coded(coding, body.subarray(0, 200)));
    all[`${name}, cut events`] = mustFail(coded(coding, body.subarray(0, 200), "content-type: text/event-stream"));
  }
  return {
    ...all,
    "20 redirects": moved(302, "/chain/19"),
    "21 redirects": moved(302, "/chain/20"),
    "a redirect without a location": { response: response(302, [], "stay") },
    "a redirect with a space and a fragment": moved(302, "/echo?a b#part"),
    "a redirect to a file": moved(302, "file:///missing"),
    "a redirect with credentials": moved(302, `${otherOrigin.replace("//", "//ann:x@")}/echo`),
    "a manual redirect": { ...moved(302, "/echo", { redirect: "manual" }), headers: ["location"] },
    "a forbidden redirect": moved(302, "/echo", { redirect: "error" }),
    "status 300": moved(300, "/echo"),
    "two members of gzip": coded("gzip", Buffer.concat([gzipSync("a"), gzipSync("b")])),
    "two codings": coded("gzip, BR", brotliCompressSync(gzipSync(TEXT))),
    "two codings in two headers": coded("gzip", deflateSync(gzipSync(TEXT)), "content-encoding: deflate"),
    "gzip with padding": coded("gzip", Buffer.concat([gzipSync(TEXT), Buffer.alloc(8)])),
    "x-gzip": coded("x-gzip", gzipSync(TEXT)),
    "a word that is no coding": coded("utf-8", "plain"),
    "gzip with a wrong checksum": mustFail(coded("gzip", flipped(gzipSync(TEXT), 6))),
    "deflate with a wrong checksum": mustFail(coded("deflate", flipped(deflateSync(TEXT), 1))),
    "text that claims to be gzip": mustFail(coded("gzip", "plain text, and nothing else")),
    "a coding that was not offered": mustFail(coded("zstd", "28b52ffd")),
    "HEAD of gzip": { response: response(200, ["content-encoding: gzip", "content-length: 9"]), init: { method: "HEAD" }, headers: ["content-length"] },
    "a body shorter than its length": { response: response(200, ["content-length: 9"], "abc") },
    "chunks without an end": mustFail({ response: response(200, ["transfer-encoding: chunked"], "3\r\nabc\r\n") }),
    "chunks with a trailer": { response: response(200, ["transfer-encoding: chunked"], "3;a=b\r\nabc\r\n0\r\nx-sum: 1\r\n\r\n") },
    "a body until the connection ends": { response: Buffer.from("HTTP/1.0 200 OK\r\n\r\nabc") },
    "two lengths": { response: response(200, ["content-length: 3", "content-length: 2"], "abc") },
    "early hints": { response: Buffer.concat([Buffer.from("HTTP/1.1 103 Early Hints\r\nlink: </a>\r\n\r\n"), response(200, [], "abc")]) },
    "status 204": { response: response("204 No Content") },
    "status 304": { response: response("304 Not Modified", ["content-encoding: gzip"]) },
    "status 599": { response: response(599, [], "odd") },
    "a Latin-1 header": { response: response(200, ["x-name: M\xfcller"]), headers: ["x-name"] },
    "a UTF-8 header": { response: response(200, ["x-name: M\xc3\xbcller"]), headers: ["x-name"] },
    "repeated and empty headers": { response: response(200, ["x-a: 1", "X-A:  2", "x-b:"]), headers: ["x-a", "x-b"] },
    cookies: { response: response(200, ["set-cookie: a=1; Expires=Wed, 21 Oct 2026 07:28:00 GMT", "set-cookie: b=2"]) },
    "default headers": {},
    "a Latin-1 request header": { init: { headers: { "x-name": "M\xfcller" } } },
    "repeated request headers": { init: { headers: [["x-a", "1"], ["x-a", "2"]] } },
    "own values of default headers": { init: { headers: { accept: "text/csv", "accept-encoding": "br" } } },
    "a text body": { init: { method: "POST", body: "12 €" } },
    "a binary body": { init: { method: "PUT" }, upload: [0, 255] },
    "no body": { init: { method: "POST" } },
    DELETE: { init: { method: "DELETE" } },
  };
}
