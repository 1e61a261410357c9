// Streams, text streams and encodings, with turns ending while data is in flight.

const bytes = (...values) => new Uint8Array(values);

async function drain(stream) {
  const chunks = [];
  for await (const chunk of stream) chunks.push(chunk);
  return chunks;
}

function decodeBytewise(label, data) {
  const decoder = new TextDecoder(label);
  return data.map(byte => decoder.decode(bytes(byte), { stream: true })).concat(decoder.decode());
}

export async function work(pause) {
  const results = {};
  const parts = ["a\ud83d", "\ude00é", "z"];
  const source = new ReadableStream({
    async pull(controller) {
      await pause();
      if (parts.length > 0) controller.enqueue(parts.shift());
      else controller.close();
    },
  });
  const upper = new TransformStream({ transform: (chunk, controller) => controller.enqueue(chunk.toUpperCase()) });
  const decoded = source.pipeThrough(new TextEncoderStream()).pipeThrough(new TextDecoderStream());
  results.branches = await Promise.all(decoded.pipeThrough(upper).tee().map(drain));

  // A queue that has become empty is used again.
  let controller;
  const queued = new ReadableStream({ start: given => void (controller = given) }).getReader();
  results.rounds = [];
  for (const count of [3, 1, 2]) {
    for (let at = 0; at < count; at++) controller.enqueue(`${count}.${at}`);
    await pause();
    for (let at = 0; at < count; at++) results.rounds.push((await queued.read()).value);
  }

  const reader = new Blob(["abcde"]).stream().getReader({ mode: "byob" });
  const first = await reader.read(new Uint8Array(3));
  await pause();
  const second = await reader.read(new Uint8Array(3));
  results.byob = [[...first.value], [...second.value], (await reader.read(new Uint8Array(3))).done];

  const stop = new AbortController();
  const sink = new WritableStream({ abort: reason => void (results.abortedWith = reason.name) });
  const piped = new ReadableStream().pipeTo(sink, { signal: stop.signal }).catch(error => error);
  await pause();
  stop.abort();
  results.piped = (await piped) instanceof DOMException;

  results.decoded = [
    decodeBytewise("utf-8", [0xef, 0xbb, 0xbf, 0xe2, 0x82, 0xac, 0xe2]),
    decodeBytewise("utf-16le", [0xff, 0xfe, 0x3d, 0xd8, 0x00, 0xde, 0x41, 0x00]),
    decodeBytewise("shift_jis", [0x41, 0x82, 0xa0, 0x82, 0xa2]),
    decodeBytewise("iso-2022-jp", [0x41, 0x1b, 0x24, 0x42, 0x24, 0x22, 0x24, 0x24, 0x1b, 0x28, 0x42, 0x42]),
    new TextDecoder("latin2").decode(bytes(0xb1)),
  ];
  return results;
}
