// Keeps a WebSocket open to one of the nodes, and batches the frames that are sent on it.

import WebSocket from "ws";
import { clearInterval, clearTimeout, now, pause, setImmediate, setInterval, setTimeout } from "../clock.js";
import { backoffMs, segment, type Cluster } from "../cluster.js";
import { TroupeError, connectionError, messageOf, responseError } from "../errors.js";
import { Proxies } from "../proxy.js";
import { directAddress } from "../redirect.js";
import { parseFrame, type Frame } from "./frames.js";

const HANDSHAKE_MS = 10_000;
/** A node sends a ping every 10 seconds. */
const SILENCE_MS = 30_000;
/** The delay before another attempt after a node has denied access. */
const DENIED_MS = 5000;
/** The number of characters after which a batch is sent without waiting for the end of the tick. */
const BATCH_LENGTH = 128 * 1024;
const CONGESTED_BYTES = 1024 * 1024;
const GOING_AWAY = 1001;
const CLOSED_ABNORMALLY = 1006;
/** A connection that breaks after a shorter silence was not closed for being idle. */
const IDLE_MS = 500;

export type Logger = (message: string, error?: unknown) => void;

export interface Peer {
  /** Called when a socket has opened. Frames that were sent before are lost. */
  opened(): void;
  received(frame: Frame): void;
}

export class Link {
  readonly #cluster: Cluster;
  readonly #service: string;
  readonly #peer: Peer;
  readonly #log: Logger;
  readonly #closing = new AbortController();
  #socket: WebSocket | undefined;
  /** The period of the pings that keep a proxy from closing the socket, once one has done so. */
  #pingMs: number | undefined;
  #batch = "";
  #welcomed = false;
  #everWelcomed = false;
  #waiters: (() => void)[] = [];

  constructor(cluster: Cluster, service: string, peer: Peer, log: Logger) {
    this.#cluster = cluster;
    this.#service = service;
    this.#peer = peer;
    this.#log = log;
  }

  get isConnected(): boolean {
    return this.#welcomed;
  }

  /** Whether the node reads more slowly than frames are sent. */
  get isCongested(): boolean {
    return (this.#socket?.bufferedAmount ?? 0) > CONGESTED_BYTES;
  }

  /** Resolves when a node has accepted the service. */
  connected(): Promise<void> {
    return this.#welcomed ? Promise.resolve() : new Promise(resolve => this.#waiters.push(resolve));
  }

  /** Sends a frame at the end of this tick, or drops it if no socket is open. */
  send(frame: string): void {
    if (this.#socket?.readyState !== WebSocket.OPEN) return;
    if (this.#batch.length + frame.length > BATCH_LENGTH) this.#flush();
    if (this.#batch) {
      this.#batch += `\n${frame}`;
    } else {
      this.#batch = frame;
      setImmediate(this.#flush);
    }
  }

  close(): void {
    if (this.#closing.signal.aborted) return;
    this.#closing.abort();
    this.#flush();
    const socket = this.#socket;
    socket?.close(1000);
    // A node that hangs does not complete the closing handshake.
    setTimeout(() => socket?.terminate(), 1000).unref();
  }

  /** Connects and reconnects until `close`. Rejects only if the first connection cannot be established. */
  async run(): Promise<void> {
    const { urls, retryForMs } = this.#cluster;
    const { signal } = this.#closing;
    const deadline = now() + retryForMs;
    const reported = new Set<string>();
    let failures: TroupeError[] = [];
    let rounds = 0;
    // A random start spreads the processes of a service over the nodes.
    for (let index = Math.floor(Math.random() * urls.length); !signal.aborted; index++) {
      const started = now();
      const { error, welcomed } = await this.#connect(urls[index % urls.length] as URL);
      if (signal.aborted) break;
      // A connection that ends at once counts as a failure, so that a persistent fault does not cause a busy loop.
      if (welcomed && now() - started > 1000) {
        [failures, rounds] = [[], 0];
        reported.clear();
      } else {
        failures.push(error);
      }
      const exhausted = failures.length === urls.length;
      const hopeless = exhausted && (failures.every(isPermanent) || now() >= deadline);
      if (!this.#everWelcomed && (hopeless || isDenial(error))) throw error;
      if (!reported.has(error.message)) this.#log(`${this.#service}: ${error.message}; reconnecting`);
      reported.add(error.message);
      if (!exhausted) continue;
      await pause(failures.every(isDenial) ? DENIED_MS : backoffMs(rounds++), signal);
      failures = [];
    }
  }

  readonly #flush = (): void => {
    if (this.#batch && this.#socket?.readyState === WebSocket.OPEN) this.#socket.send(this.#batch);
    this.#batch = "";
  };

  /** Serves one socket, and resolves to the reason why it closed. */
  async #connect(url: URL): Promise<{ error: TroupeError; welcomed: boolean }> {
    let error: TroupeError;
    const proxy = this.#cluster.proxies.get(url);
    const proxies = new Proxies(this.#cluster.secureContext);
    try {
      const route = `/services/${segment(this.#service, "the service's name")}/connect`;
      const options = {
        headers: this.#cluster.credentials(),
        secureContext: this.#cluster.secureContext,
        handshakeTimeout: HANDSHAKE_MS,
        perMessageDeflate: false,
        ...(proxy && ((await proxies.options(url, proxy, true)) as object)),
      };
      const open = (address: URL): WebSocket => {
        this.#closing.signal.throwIfAborted();
        return new WebSocket(address.origin.replace("http", "ws") + this.#cluster.path(url, route), options);
      };
      const redirect: { to?: URL | undefined } = {};
      this.#socket = open(url).on("unexpected-response", (_, response) => (redirect.to = directAddress(url, response)));
      error = await this.#serve(this.#socket, url);
      if (redirect.to) {
        this.#socket = open(redirect.to);
        const reason = await this.#serve(this.#socket, url);
        // Through a tunnel, the direct address is unreachable, and the redirect explains why.
        if (this.#everWelcomed || reason.status !== undefined) error = reason;
      }
    } catch (cause) {
      error = cause instanceof TroupeError ? cause : connectionError(url, cause);
    }
    proxies.close();
    const welcomed = this.#welcomed;
    this.#welcomed = false;
    this.#socket = undefined;
    this.#batch = "";
    return { error, welcomed };
  }

  #serve(socket: WebSocket, url: URL): Promise<TroupeError> {
    let reason: TroupeError | undefined;
    let end!: (error: TroupeError) => void;
    const ended = new Promise<TroupeError>(resolve => (end = resolve));
    const abandon = (error: TroupeError) => {
      reason ??= error;
      // During the handshake, the `close` event depends on `process.nextTick`, which a test may have replaced.
      if (socket.readyState === WebSocket.CONNECTING) end(reason);
      socket.terminate();
    };
    const stopHandshake = () => {
      if (socket.readyState === WebSocket.CONNECTING) abandon(connectionError(url, "the host is closing"));
    };
    const silence = setTimeout(() => abandon(connectionError(url, `silent for ${SILENCE_MS} ms`)), SILENCE_MS);
    const ping = () => socket.readyState === WebSocket.OPEN && socket.ping();
    const pings = this.#pingMs === undefined ? undefined : setInterval(ping, this.#pingMs);
    let receivedAtMs = now();
    const received = () => {
      silence.refresh();
      receivedAtMs = now();
    };
    this.#closing.signal.addEventListener("abort", stopHandshake);
    socket.on("open", () => this.#peer.opened());
    socket.on("ping", received).on("pong", received);
    socket.on("error", cause => (reason ??= connectionError(url, cause)));
    socket.on("message", data => {
      received();
      try {
        for (const line of data.toString().split("\n")) if (line && !reason) this.#receive(parseFrame(line));
      } catch (error) {
        abandon(error instanceof TroupeError ? error : new TroupeError("E-internal", messageOf(error)));
      }
    });
    socket.on("unexpected-response", (_, response) => {
      let text = "";
      response.setEncoding("utf8").on("data", part => (text = (text + part).slice(0, 65_536)));
      response.on("error", () => {}).on("close", () => abandon(responseError(url, response.statusCode ?? 0, text)));
    });
    socket.on("close", code => {
      const idleMs = now() - receivedAtMs;
      if (this.#welcomed && code === CLOSED_ABNORMALLY && idleMs > IDLE_MS) this.#pingMs = idleMs / 2;
      const what = code === GOING_AWAY ? "is stopping" : `closed the connection (${code})`;
      end(reason ?? new TroupeError("E-unavailable", `${url.origin} ${what}`));
    });
    return ended.finally(() => {
      clearTimeout(silence);
      clearInterval(pings);
      this.#closing.signal.removeEventListener("abort", stopHandshake);
    });
  }

  #receive(frame: Frame): void {
    if (this.#closing.signal.aborted) return;
    if (frame.type === "fault") throw new TroupeError(frame.code, frame.detail);
    this.#peer.received(frame);
    if (frame.type !== "welcome") return;
    this.#welcomed = this.#everWelcomed = true;
    for (const resolve of this.#waiters.splice(0)) resolve();
  }
}

/** Tests whether a node rejected the service, which the other nodes would do too. */
function isDenial(error: TroupeError): boolean {
  return error.code !== "E-bad-response" && [307, 400, 401, 403, 404, 409].includes(error.status ?? 0);
}

/** Tests whether another attempt at the same URL would fail in the same way. */
function isPermanent(error: TroupeError): boolean {
  return ["E-setting", "E-bad-response", "E-https", "E-bad-frame", "E-bad-address"].includes(error.code);
}
