// Events, signals, message channels and URLs.

export async function work(pause) {
  const log = [];
  const target = new EventTarget();
  const stop = new AbortController();
  target.addEventListener("note", event => log.push([event.detail, event.eventPhase]), { signal: stop.signal });
  target.addEventListener("note", { handleEvent: event => event.preventDefault() }, { once: true });
  for (const detail of [1, 2, 3]) {
    await pause();
    if (detail === 3) stop.abort();
    log.push(target.dispatchEvent(new CustomEvent("note", { detail, cancelable: true })));
  }

  const timeout = AbortSignal.timeout(20);
  const either = AbortSignal.any([timeout, new AbortController().signal]);
  const keepAlive = setTimeout(() => {}, 1000);
  const abort = await new Promise(resolve => (either.onabort = resolve));
  clearTimeout(keepAlive);
  log.push([abort.isTrusted, either.reason.name, either.reason.code === DOMException.TIMEOUT_ERR, timeout.aborted]);

  const [outer, inner] = [new MessageChannel(), new MessageChannel()];
  const buffer = new Uint8Array([7]).buffer;
  outer.port1.postMessage({ reply: inner.port2, buffer, map: new Map([[1, 2]]) }, [inner.port2, buffer]);
  await pause();
  outer.port2.onmessage = ({ data }) => data.reply.postMessage([new Uint8Array(data.buffer)[0], data.map.get(1)]);
  log.push(buffer.byteLength, (await new Promise(resolve => (inner.port1.onmessage = resolve))).data);
  for (const port of [outer.port1, inner.port1]) port.close();

  const url = new URL("../x?b=2&a=1#top", "https://example.com/p/q/");
  const names = url.searchParams.keys();
  log.push(names.next().value);
  await pause();
  url.searchParams.append("c", "é &");
  log.push([...names], url.href);
  return log;
}
