// The replies of the `Http` service, and the errors that `fetch` makes of them.

/** A reply or an error of `Http`. A mock may leave out any field, and its `body` may be any JSON value. */
export interface Outcome {
  type?: string;
  status?: number;
  statusText?: string;
  url?: string;
  headers?: Record<string, unknown>;
  body?: unknown;
  base64?: string;
  /** In the head of a response that arrives in parts, the identifier for acknowledgements. */
  stream?: unknown;
  code?: string;
  message?: string;
  passing?: boolean;
}

const REFUSALS = ["E-http-not-allowed", "E-secret-host", "E-secret-place", "E-secret-unknown"];

export type Chunk = string | { base64: string };

/** A progress report. The first item of a response is its head, and `offset` is the index of the first of `chunks`. */
export interface Batch {
  type?: string;
  offset: number;
  chunks: (Outcome | Chunk)[];
}

/**
 * Retry libraries compare the message with that of Node.js, so the details are in `cause`. A request that the node's
 * settings refuse has no counterpart there and must not be retried, so its message names the reason.
 */
export function networkError(text: "fetch failed" | "terminated", failure: Outcome): TypeError {
  const { code, message, passing = false } = failure;
  const cause = Object.assign(new Error(message), { code });
  const isRefused = REFUSALS.includes(code ?? "");
  return Object.assign(new TypeError(isRefused ? `${text}: ${message}` : text, { cause }), { code, passing });
}

export function decodeBase64(text: string): ArrayBuffer {
  const bytes = runtime.decodeBase64(text);
  if (!bytes) throw new TypeError("`base64` in the reply of Http is not valid Base64");
  return bytes;
}
