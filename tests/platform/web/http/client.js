import { emit, sleep, step, workflow } from "troupe";

const describe = error => [error.name, error.message, error.code, error.passing, error.cause?.message];

async function read({ delay = 0, whole }) {
  const stop = new AbortController();
  const response = await fetch("https://example.com/events#end", { signal: stop.signal });
  emit(response.statusText);
  await sleep(delay);
  if (whole) return await response.text();
  for await (const text of response.body.pipeThrough(new TextDecoderStream())) {
    emit(text);
    if (text === "break") break;
    if (text === "abort") stop.abort(new RangeError("enough"));
  }
  return "end";
}

/** Reads a response in parts, and reports what happens. */
export const Reader = workflow(async (input = {}) => read(input).catch(describe));

/** The same with one try, so that the script sees a transient failure. */
export const Impatient = workflow(async () => step("read", () => read({}), { retry: false, otherwise: describe }));

async function post({ parts, body, options }) {
  if (parts) body = ReadableStream.from(parts).pipeThrough(new TextEncoderStream());
  return (await fetch("https://example.com/", { method: "POST", body, duplex: "half", ...options })).json();
}

export const Sender = workflow(async input => step("post", () => post(input), { retry: false, otherwise: error => error.code }));

/** Repeats a request that has lost a race, through a wrapper such as libraries have. */
export const Racer = workflow(async () => {
  const charge = async () => (await fetch("https://example.com/charge", { method: "POST" })).body;
  await Promise.race([charge(), sleep("1s")]);
  await charge();
});
