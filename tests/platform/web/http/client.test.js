// The messages that `fetch` exchanges with `Http`. Run with `troupe test`.

import { Impatient, Racer, Reader, Sender } from "./client.js";

const HEAD = { status: 200, url: "https://example.com/events", headers: {}, stream: 7 };
const batch = (offset, ...chunks) => working("1s", { type: "chunks", attempt: 1, offset, chunks });

/** A mock reports progress only once, so each further answer is that of the resent request. */
async function read(answers, input = {}) {
  const reader = new Reader({ input });
  await reader.answer(Http, () => answers.shift());
  await reader.advance(20_000);
  const texts = reader.emittedMessages.filter(message => typeof message !== "object");
  return { texts, result: reader.result, open: reader.openCalls.length };
}

const INTERRUPTED = ["TypeError", "terminated", "E-http-connection", true, expect.any(String)];

test("a request leaves out reserved headers and foreign options", async () => {
  const headers = { Host: "a", traceparent: "b", Authorization: "Bearer key" };
  const sender = new Sender({ input: { body: "hi", options: { headers, retry: { limit: 2 }, timeout: false } } });
  await sender.answer(Http, request => ({ body: request }));
  expect(sender.result).toEqual({
    url: "https://example.com/",
    method: "POST",
    headers: { authorization: headers.Authorization, "content-type": "text/plain;charset=UTF-8" },
    body: "hi",
    raw: true,
    standard: true,
    idleTimeout: 600_000,
    stream: true,
  });
});

test("a stream is sent as one message, with the timeout of Troupe", async () => {
  const sender = new Sender({ input: { parts: ["a", "b"], options: { timeout: "5s" } } });
  await sender.advance(5000);
  expect(sender.emittedMessages[0].base64).toBe("YWI=");
  expect(sender.emittedMessages[0].idleTimeout).toBeUndefined();
  expect(sender.result).toBe("E0317");
});

test("a failure has its details in the cause", async () => {
  const reader = new Impatient();
  await reader.answer(Http, () => ({ type: "error", code: "E-http-connection", message: "refused", passing: true }));
  expect(reader.result).toEqual(["TypeError", "fetch failed", "E-http-connection", true, "refused"]);
});

test("parts arrive in order, and the reply ends them", async () => {
  const answers = () => [batch(0, HEAD, "a"), batch(2, { base64: "ww==" }, { base64: "qQ==" }), {}];
  expect(await read(answers())).toEqual({ texts: ["OK", "a", "é"], result: "end", open: 0 });
  expect((await read(answers(), { whole: true })).result).toBe("aé");
});

test.each([
  ["a gap", batch(3, "c")],
  ["a second head", batch(0, HEAD, "c")],
  ["a whole response", { status: 200, body: "c" }],
])("%s after the head terminates the body", async (_, answer) => {
  expect(await read([batch(0, HEAD, "a"), answer])).toEqual({ texts: ["OK", "a"], result: INTERRUPTED, open: 0 });
});

test("a late reader gets the received parts before the error", async () => {
  const { texts, result } = await read([batch(0, HEAD, "a", "b"), refuse(400, "broken")], { delay: 10_000 });
  expect(texts).toEqual(["OK", "a", "b"]);
  expect(result[1]).toBe("terminated");
});

test("cancelling the body or aborting the signal ends the call", async () => {
  const cancelled = await read([batch(0, HEAD, "break"), batch(2, "x")]);
  expect(cancelled).toEqual({ texts: ["OK", "break"], result: "end", open: 0 });
  const { result, open } = await read([batch(0, HEAD, "abort"), batch(2, "x")]);
  expect([result[0], result[1], open]).toEqual(["RangeError", "enough", 0]);
});

test("every 256 KiB that the script takes is acknowledged", async () => {
  const part = "x".repeat(100 << 10);
  const reader = new Reader({ input: { whole: true } });
  await reader.answer(Http, request => (request.url ? batch(0, HEAD, ...Array(7).fill(part)) : undefined));
  await reader.advance(1);
  const acknowledgements = reader.emittedMessages.filter(message => message.read);
  expect(acknowledgements).toEqual([300, 600].map(kibibytes => ({ stream: 7, read: kibibytes << 10 })));
});

test("the repetition of a request that has lost a race waits for the first, and is not sent", async () => {
  const racer = new Racer();
  await racer.advance(1000);
  expect([racer.status, racer.openCalls.length]).toEqual(["waiting", 1]);
  await racer.reply(Http, { status: 200, body: "paid" });
  expect([racer.status, racer.emitted.length]).toEqual(["completed", 1]);
});
