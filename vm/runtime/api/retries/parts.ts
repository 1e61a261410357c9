// Records the parts of a streamed response, so that a later try can get them again.

/** The most that is stored of a streamed response. A later try sends the request of a longer one again, with its key. */
const BYTES_MAX = 1 << 20;

/** A progress report of `Http`. `offset` is the index of the first of `chunks`. */
export interface Batch {
  type?: string;
  offset: number;
  chunks?: (string | { base64?: string })[];
}

export interface Parts {
  /**
   * The batches, until they are too large or incomplete. A model sends most of its tokens in a batch each, so one that only
   * continues the previous batch with a string is kept as that string.
   */
  all: (Batch | string)[] | undefined;
  bytes: number;
  /** The offset of a batch that continues the previous one. */
  next?: number;
}

export function recordPart(parts: Parts, batch: Batch): void {
  const { type, offset, chunks = [] } = batch;
  for (const chunk of chunks) parts.bytes += typeof chunk === "string" ? chunk.length : (chunk.base64?.length ?? 0);
  if (parts.bytes > BYTES_MAX) parts.all = undefined;
  const continues = type === "chunks" && offset === parts.next && chunks.length === 1;
  parts.all?.push(continues && typeof chunks[0] === "string" ? chunks[0] : batch);
  parts.next = type === "chunks" && chunks.length > 0 ? offset + chunks.length : undefined;
}

export function replayParts({ all = [] }: Parts, receive: (batch: Batch) => void): void {
  let batch: Batch | undefined;
  for (const part of all.slice()) {
    batch = typeof part === "string" ? { ...batch, offset: batch!.offset + batch!.chunks!.length, chunks: [part] } : part;
    receive(batch);
  }
}
