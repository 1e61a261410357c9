// The requests that `../http.mjs` makes in Node.js and in a worker.

import { once } from "node:events";
import http from "node:http";
import { Readable } from "node:stream";
import { json, text } from "node:stream/consumers";

const responseTo = async request => (await once(request, "response"))[0];
const failureOf = async request => (({ name, code }) => [name, code])((await once(request, "error"))[0]);

export async function work(port) {
  const base = `http://127.0.0.1:${port}`;
  const agent = new http.Agent({ keepAlive: true });
  const headers = { "Content-Type": "text/plain", "X-Note": ["a", "b"] };
  const target = { host: "127.0.0.1", port, path: "/echo?q=1" };
  const upload = http.request({ ...target, method: "post", auth: "u:p", headers, agent });
  upload.once("socket", () => Readable.from(["é", Buffer.of(255)]).pipe(upload));
  const echo = await responseTo(upload);
  const echoed = [echo.statusCode, echo.statusMessage, echo.headers["set-cookie"], await json(echo), echo.complete];

  const moved = await responseTo(http.get(new URL("/moved", base)));
  const lines = await text(await responseTo(http.get(`${base}/events`)));

  const silent = http.get(`${base}/silent`, { timeout: 50 }).on("timeout", () => silent.destroy());
  const timedOut = await failureOf(silent);
  const aborted = await failureOf(http.get(`${base}/silent`, { signal: AbortSignal.timeout(50) }));
  const [broken] = await failureOf(http.get(`${base}/broken`));
  const redirect = [moved.statusCode, moved.headers.location, await text(moved)];
  return { echoed, redirect, lines, timedOut, aborted, broken };
}
