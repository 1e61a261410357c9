// Starts and stops the services of a process.

import nodeCluster from "node:cluster";
import { clearTimeout, setTimeout } from "../clock.js";
import { Cluster, atLeast, type ConnectOptions } from "../cluster.js";
import { TroupeError } from "../errors.js";
import { Dispatcher } from "./dispatcher.js";
import type { Logger } from "./link.js";
import type { Service } from "./service.js";

/** The longest delay that `setTimeout` supports. */
const LONGEST_TIMER_MS = 2 ** 31 - 1;

export interface HostOptions extends ConnectOptions {
  /** The number of requests that each service handles at a time. Default: 32. */
  concurrency?: number | undefined;
  /** How long a shutdown waits for running handlers before it aborts them. Default: 25,000. */
  graceMs?: number | undefined;
  /** Starts a graceful shutdown. */
  signal?: AbortSignal | undefined;
  /** Receives exceptions of handlers and connection problems. Default: `console.error`. */
  log?: Logger | undefined;
}

/** Services that are running in this process. */
export class Host implements AsyncDisposable {
  /** Resolves when all services have stopped. */
  readonly closed: Promise<void>;
  readonly #dispatchers: Dispatcher[];
  readonly #graceMs: number;
  #grace: NodeJS.Timeout | undefined;

  /** @internal */
  constructor(services: Service | readonly Service[], options: HostOptions) {
    const { signal, log = logToConsole } = options;
    const cluster = new Cluster(options);
    const concurrency = atLeast(1, options.concurrency ?? 32, "concurrency");
    if (!Number.isSafeInteger(concurrency)) throw new TroupeError("E-setting", "`concurrency` must be an integer");
    this.#graceMs = Math.min(atLeast(0, options.graceMs ?? 25_000, "graceMs"), LONGEST_TIMER_MS);
    this.#dispatchers = checked(services).map(service => new Dispatcher(cluster, service, concurrency, log));
    const close = () => this.#drain();
    this.closed = this.#run().finally(() => signal?.removeEventListener("abort", close));
    if (signal?.aborted) close();
    else signal?.addEventListener("abort", close);
  }

  /** Whether every service is connected to a node now. Suitable for a readiness probe. */
  get isConnected(): boolean {
    return this.#dispatchers.every(dispatcher => dispatcher.link.isConnected);
  }

  /** Resolves when every service is connected, or the host has stopped. */
  async connected(): Promise<void> {
    await Promise.race([this.closed, Promise.all(this.#dispatchers.map(dispatcher => dispatcher.link.connected()))]);
  }

  /** Takes no more requests, waits for running handlers and for their answers to be committed, and disconnects. */
  close(): Promise<void> {
    this.#drain();
    return this.closed;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #run(): Promise<void> {
    const runs = this.#dispatchers.map(dispatcher => dispatcher.run());
    try {
      await Promise.all(runs);
    } catch (error) {
      this.#drain();
      await Promise.allSettled(runs);
      throw error;
    } finally {
      clearTimeout(this.#grace);
    }
  }

  #drain(): void {
    if (this.#grace) return;
    this.#grace = setTimeout(() => this.#dispatchers.forEach(dispatcher => dispatcher.stop()), this.#graceMs).unref();
    for (const dispatcher of this.#dispatchers) dispatcher.drain();
  }
}

/** Starts services, and resolves once they are connected. Installs no signal handlers. */
export async function startHost(services: Service | readonly Service[], options: HostOptions = {}): Promise<Host> {
  const host = new Host(services, options);
  await host.connected();
  return host;
}

/**
 * Runs services until SIGTERM, SIGINT, `options.signal` or the disconnection of a cluster worker, and resolves after a
 * graceful shutdown. A second signal ends the process at once.
 */
export async function serve(services: Service | readonly Service[], options: HostOptions = {}): Promise<void> {
  const host = new Host(services, options);
  const { worker } = nodeCluster;
  const close = () => void host.close().catch(() => {});
  const uninstall = () => process.off("SIGTERM", shutDown).off("SIGINT", shutDown);
  const shutDown = () => {
    uninstall();
    // The channel to the primary would keep alive a worker that the signal was meant to end.
    if (worker) process.channel?.unref();
    close();
  };
  process.on("SIGTERM", shutDown).on("SIGINT", shutDown);
  worker?.on("disconnect", close);
  try {
    await host.closed;
  } finally {
    uninstall();
    worker?.off("disconnect", close);
  }
}

function checked(services: Service | readonly Service[]): Service[] {
  const all = [services].flat();
  if (all.length === 0 || !all.every(service => typeof service?.handle === "function")) {
    throw new TroupeError("E-setting", "expected one or more services, as returned by `service`");
  }
  const repeated = all.find((service, index) => all.findIndex(other => other.name === service.name) < index);
  if (repeated) throw new TroupeError("E-setting", `the service \`${repeated.name}\` is listed twice`);
  return all;
}

function logToConsole(message: string, error?: unknown): void {
  if (error === undefined) console.error("troupe: %s", message);
  else console.error("troupe: %s:", message, error);
}
