// One HTTP request to one node. Uses `node:http`, because `fetch` neither accepts a CA nor reports whether a failed
// request was sent.

import http from "node:http";
import https from "node:https";
import { clearTimeout, setTimeout } from "../clock.js";
import type { Cluster } from "../cluster.js";
import { Proxies } from "../proxy.js";
import { directAddress } from "../redirect.js";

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
  readonly #cluster: Cluster;
  readonly #proxies: Proxies;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#secure = new https.Agent({ keepAlive: true, timeout: IDLE_MS, secureContext: cluster.secureContext });
    this.#proxies = new Proxies(cluster.secureContext);
  }

  /** Resolves when the response's headers have arrived. */
  async open(attempt: Attempt): Promise<http.IncomingMessage> {
    const { url, path } = attempt;
    const secure = url.protocol === "https:";
    const proxy = this.#cluster.proxies.get(url);
    if (!proxy) return this.#redirect(attempt, await send(attempt, { agent: secure ? this.#secure : this.#plain }));
    // Outside a tunnel, the keys `.` and `..` would be removed from the path.
    return send(attempt, await this.#proxies.options(url, proxy, secure || /\/\.\.?([/?]|$)/.test(path)));
  }

  /** If the direct address refuses the connection, as through a tunnel, the redirect's body explains why. */
  async #redirect(attempt: Attempt, response: http.IncomingMessage): Promise<http.IncomingMessage> {
    const url = directAddress(attempt.url, response);
    if (!url) return response;
    const direct = { ...attempt, url, sent: false };
    try {
      const answer = await send(direct, { agent: this.#plain });
      response.resume();
      return answer;
    } catch (error) {
      if (!direct.sent) return response;
      response.resume();
      throw error;
    }
  }

  close(): void {
    this.#plain.destroy();
    this.#secure.destroy();
    this.#proxies.close();
  }
}

function send(attempt: Attempt, options: https.RequestOptions): Promise<http.IncomingMessage> {
  const { url, method, path, headers, signal, timeoutMs } = attempt;
  const secure = url.protocol === "https:";
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const request = (secure ? https : http).request(url, { ...options, method, path, headers });
    // A request that still waits for a proxy's tunnel reports no error when it is destroyed.
    const fail = (error: Error) => {
      clearTimeout(timer);
      request.destroy(error);
      reject(error);
    };
    const abort = () => fail(new Error("the request was aborted"));
    const expireAfter = (ms: number) => setTimeout(() => fail(new Error(`timed out after ${ms} ms`)), ms);
    let timer = expireAfter(CONNECT_MS);
    const connected = () => {
      attempt.sent = true;
      clearTimeout(timer);
      if (!request.destroyed) timer = expireAfter(timeoutMs);
    };
    signal?.addEventListener("abort", abort);
    request.on("close", () => signal?.removeEventListener("abort", abort));
    request.on("socket", socket => {
      if (request.reusedSocket) return connected();
      // A write can fail after the response has ended, when Node.js no longer listens for errors of the socket.
      socket.on("error", () => {});
      if (secure || socket.connecting) socket.once(secure ? "secureConnect" : "connect", connected);
      else connected();
    });
    request.on("response", response => {
      clearTimeout(timer);
      resolve(response);
    });
    request.on("error", fail);
    request.end(attempt.body);
  });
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
