// One HTTP request to one node. Uses `node:http`, because `fetch` neither accepts a CA nor reports whether a failed
// request was sent.

import http from "node:http";
import https from "node:https";
import type { SecureContext } from "node:tls";

const CONNECT_MS = 5000;
/** Below the 60 seconds after which a node closes an idle connection. */
const IDLE_MS = 30_000;

export interface Attempt {
  url: URL;
  method: string;
  path: string;
  headers: Record<string, string>;
  body: string | undefined;
  signal: AbortSignal | undefined;
  /** How long the node may take to start its response. */
  timeoutMs: number;
  /** Set once a connection exists. Before that, the node cannot have received the request. */
  sent?: boolean;
}

export class Connections {
  readonly #plain = new http.Agent({ keepAlive: true, timeout: IDLE_MS });
  readonly #secure: https.Agent;

  constructor(secureContext: SecureContext | undefined) {
    this.#secure = new https.Agent({ keepAlive: true, timeout: IDLE_MS, secureContext });
  }

  /** Resolves when the response's headers have arrived. */
  open(attempt: Attempt): Promise<http.IncomingMessage> {
    const { url, method, path, headers, signal, timeoutMs } = attempt;
    const secure = url.protocol === "https:";
    return new Promise((resolve, reject) => {
      const agent = secure ? this.#secure : this.#plain;
      const request = (secure ? https : http).request(url, { method, path, headers, signal, agent });
      const expireAfter = (ms: number) => setTimeout(() => request.destroy(new Error(`timed out after ${ms} ms`)), ms);
      let timer = expireAfter(CONNECT_MS);
      const connected = () => {
        attempt.sent = true;
        clearTimeout(timer);
        if (!request.destroyed) timer = expireAfter(timeoutMs);
      };
      request.on("socket", socket => {
        if (request.reusedSocket) connected();
        else socket.once(secure ? "secureConnect" : "connect", connected);
      });
      request.on("response", response => {
        clearTimeout(timer);
        resolve(response);
      });
      request.on("error", error => {
        clearTimeout(timer);
        reject(error);
      });
      request.end(attempt.body);
    });
  }

  close(): void {
    this.#plain.destroy();
    this.#secure.destroy();
  }
}

/** Yields the text of a body. Fails if the node is silent for too long; time that the consumer takes does not count. */
export async function* read(response: http.IncomingMessage, silenceMs: number): AsyncGenerator<string> {
  const watch = () => setTimeout(() => response.destroy(new Error(`no data for ${silenceMs} ms`)), silenceMs);
  let timer = watch();
  try {
    for await (const text of response.setEncoding("utf8")) {
      clearTimeout(timer);
      yield text as string;
      timer = watch();
    }
  } finally {
    clearTimeout(timer);
  }
}
