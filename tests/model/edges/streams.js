// Workers whose streams fail, or make requests.

import { step, workflow } from "troupe";

const numbers = () => ReadableStream.from([1, 2, 3]);
const pass = () => new TransformStream();

async function drain(stream) {
  const chunks = [];
  for await (const chunk of stream) chunks.push(chunk);
  return chunks;
}

function broken() {
  const bug = new TransformStream({ transform: (chunk, controller) => controller.enqueue(chunk.missing.field) });
  return numbers().pipeThrough(pass()).pipeThrough(bug).pipeThrough(pass());
}

export const Uncaught = workflow(() => drain(broken()));

export const Caught = workflow(async () => {
  const [first, second] = broken().tee();
  void second.cancel();
  return await drain(first).catch(error => error.name);
});

export const Released = workflow(() => {
  const reader = numbers().getReader();
  const writer = pass().writable.getWriter();
  reader.releaseLock();
  writer.releaseLock();
  return "released";
});

export const Upload = workflow(() => {
  const write = async number => void (await fetch(`https://shop.example/parts/${number}`, { method: "POST" }));
  return step("upload", () => numbers().pipeThrough(pass()).pipeTo(new WritableStream({ write })));
});

export const Returned = workflow(() => ({ stream: numbers() }));

const CHAIN_LENGTH = 150;
const LINKS = {
  tee(stream) {
    const [kept, dropped] = stream.tee();
    void dropped.cancel();
    return kept;
  },
  from: stream => ReadableStream.from(stream),
  proxy: stream => new Proxy(stream, {}).pipeThrough(new Proxy(pass(), {})),
};

export const Chain = workflow(async ({ link, isBytes, isCancelled }) => {
  let stream = isBytes ? new Blob(["abc"]).stream() : numbers();
  for (let count = 0; count < CHAIN_LENGTH; count++) stream = LINKS[link](stream);
  if (isCancelled) await stream.cancel();
  return (await drain(stream)).length;
});
