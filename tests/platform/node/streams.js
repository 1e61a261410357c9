// `node:events`, `node:stream`, `node:zlib` and the compression streams.

import EventEmitter, { errorMonitor, on, once } from "node:events";
import { Duplex, PassThrough, Readable, Transform, Writable } from "node:stream";
import { buffer, json, text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { TransformStream } from "node:stream/web";
import { inherits, promisify } from "node:util";
import zlib from "node:zlib";

const failure = promise => promise.then(() => "no error", error => [error.name, error.code]);

function Legacy() {
  EventEmitter.call(this, { captureRejections: true });
}
inherits(Legacy, EventEmitter);

async function events(pause) {
  const [emitter, log] = [new Legacy(), []];
  const note = name => (...args) => log.push([name, ...args.map(String)]);
  emitter.on("removeListener", name => name === "b" && log.push("removed"));
  emitter.on("a", note("on")).once("a", note("once")).prependListener("a", note("first"));
  emitter.on(errorMonitor, note("seen"));
  const [ticks, next] = [on(emitter, "a", { close: ["end"] }), once(emitter, "a")];
  await pause();
  log.push(emitter.emit("a", 1), emitter.emit("a", 2, 3), emitter.emit("end"), emitter.listenerCount("a"), await next);
  for await (const args of ticks) log.push(args);
  emitter.on("b", () => Promise.reject(new RangeError("late"))).emit("b");
  log.push(await failure(once(emitter, "never")), await failure((async () => emitter.emit("error", "text"))()));
  log.push(await failure(once(emitter, "never", { signal: AbortSignal.abort() })));
  return [log, emitter.removeAllListeners().eventNames()];
}

async function streams(pause) {
  const written = [];
  const sink = () =>
    new Writable({ write: (chunk, _, done) => pause().then(() => done(void written.push(`${chunk}`))) });
  const upper = new Transform({ transform: (chunk, _, done) => done(null, `${chunk}`.toUpperCase()) });
  await pipeline(Readable.from(["a", "b"]), upper, sink());
  await Readable.toWeb(Readable.from([Buffer.from("c")])).pipeTo(Writable.toWeb(sink()));
  const broken = new Readable({ read: () => broken.destroy(new RangeError("broken")) });
  const pair = Duplex.fromWeb(new TransformStream());
  pair.end('{"a":1}');
  return [
    written,
    await failure(pipeline(broken, new PassThrough())),
    await json(pair),
    await text(Readable.fromWeb(new Blob(["x€"]).stream()).setEncoding("hex")),
    await Readable.from([1, 2, 3]).map(it => it * 2).filter(it => it > 2).toArray(),
  ];
}

async function compression(pause) {
  const data = "troupe €".repeat(300);
  // Python's gzip has written this, with a file name.
  const foreign = Buffer.from("H4sICAAAAAAC/2EudHh0AMtIzcnJV8hAJwHjUT2NFwAAAA==", "base64");
  const gzip = zlib.createGzip({ level: 9 });
  const unzipped = gzip.pipe(zlib.createUnzip());
  gzip.write("flushed");
  gzip.flush();
  const [early] = await once(unzipped, "data");
  const rest = text(unzipped);
  await pause();
  gzip.end("rest");
  const through = (input, ...stages) =>
    buffer(stages.reduce((it, stage) => it.pipeThrough(stage), new Blob([input]).stream()));
  const damaged = Buffer.from(foreign).fill(0, foreign.length - 8, foreign.length - 4);
  return [
    `${early}|${await rest}`,
    `${zlib.gunzipSync(Buffer.concat([foreign, foreign, Buffer.alloc(3)]))}`,
    await text(Readable.from([...foreign].map(byte => Buffer.of(byte))).pipe(zlib.createGunzip())),
    `${zlib.gunzipSync(foreign.subarray(0, -4), { finishFlush: zlib.constants.Z_SYNC_FLUSH })}`,
    `${await promisify(zlib.inflate)(zlib.deflateSync(data))}` === data,
    `${zlib.inflateRawSync(await through(data, new CompressionStream("deflate-raw")))}` === data,
    `${await through(data, new CompressionStream("gzip"), new DecompressionStream("gzip"))}` === data,
    [zlib.gzipSync(data).length < 100, zlib.deflateSync("a", { level: 0 }).toString("hex"), zlib.crc32("a")],
    await Promise.all([damaged, foreign.subarray(0, 20), "plain"].map(it => failure(promisify(zlib.gunzip)(it)))),
    await failure(promisify(zlib.gunzip)(foreign, { maxOutputLength: 5 })),
  ];
}

export async function work(pause) {
  return { events: await events(pause), streams: await streams(pause), compression: await compression(pause) };
}
