// `node:stream/consumers`.

import { Blob } from "../../web/blob.ts";
import { Buffer, toBuffer } from "../internal/buffer.ts";

type Source = AsyncIterable<unknown>;

async function buffer(source: Source): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of source) chunks.push(toBuffer("chunk", chunk));
  return Buffer.concat(chunks);
}

async function text(source: Source): Promise<string> {
  return (await buffer(source)).toString().replace(/^\ufeff/, "");
}

export default {
  buffer,
  text,
  json: async (source: Source): Promise<unknown> => JSON.parse(await text(source)),
  arrayBuffer: async (source: Source): Promise<ArrayBuffer> => (await buffer(source)).buffer,
  blob: async (source: Source): Promise<Blob> => new Blob([await buffer(source)]),
};
