"use edition 2";

const describe = error => [error.name, error.message, error.code, error.passing, error.cause?.message];

/** Reads a response in parts, and reports what happens. */
export const Reader = act(async (self, { config, outbox }) => {
  const stop = new AbortController();
  try {
    const response = await fetch("https://example.com/events#end", { signal: stop.signal, ...config.options });
    send(outbox, response.statusText);
    await sleep(config.delay ?? 0);
    if (config.whole) return await response.text();
    for await (const text of response.body.pipeThrough(new TextDecoderStream())) {
      send(outbox, text);
      if (text === "break") break;
      if (text === "abort") stop.abort(new RangeError("enough"));
    }
    return "end";
  } catch (error) {
    return describe(error);
  }
});

export const Sender = act(async (self, { config }) => {
  const body = config.parts ? ReadableStream.from(config.parts).pipeThrough(new TextEncoderStream()) : config.body;
  const response = await fetch("https://example.com/", { method: "POST", body, duplex: "half", ...config.options });
  return response instanceof Response ? response.json() : response;
});

/** Repeats a request that has lost a race, through a wrapper such as libraries have. */
export const Racer = act(async () => {
  const charge = async () => (await fetch("https://example.com/charge", { method: "POST" })).body;
  await Promise.race([charge(), sleep("1s")]);
  await charge();
});
