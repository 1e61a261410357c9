// A test fixture for any runner: a real node with temporary data, the test's services, and an adjustable clock.

import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";
import { Client } from "../client/client.js";
import { Transport } from "../client/transport.js";
import { Cluster, type ConnectOptions } from "../cluster.js";
import { TroupeError } from "../errors.js";
import type { Context } from "../host/context.js";
import { startHost, type Host } from "../host/host.js";
import type { Service } from "../host/service.js";
import { encode } from "../json.js";
import { DevNode } from "./node.js";

/** Bounds one `advance`, which can fire many timers. */
const ADVANCE_MS = 600_000;

export interface TestOptions {
  /** The scripts to deploy, as paths relative to the working directory or as `file:` URLs. */
  scripts?: readonly (string | URL)[];
  /** The services to run in this process. */
  services?: readonly Service[];
  /** With `skipping`, the default, time also passes by itself. With `manual`, only `advance` moves it. */
  clock?: "skipping" | "manual";
  /** Runs a handler again with the same key after it has succeeded, as if its answer had been lost. */
  duplicate?: boolean;
  /** The number of requests that each service handles at a time. Default: 32. */
  concurrency?: number;
  /** The `troupe` program. Default: `TROUPE_BINARY`, the one in the project's packages, or the one on the `PATH`. */
  binary?: string;
  /** Further arguments of `troupe dev`. */
  args?: readonly string[];
}

/** A request that a service received. */
export interface RecordedRequest {
  /** The `type` of the message, which names the handler. */
  type: string | undefined;
  /** The `args` of the message, or the message itself as the only item. */
  args: any[];
  body: any;
  key: string;
  attempt: number;
}

/** A number of milliseconds, or a string such as `"30s"`, `"1h30m"` or `"2 days"`. */
export type Duration =
  | number
  | `${number | `${number},${number}`}${"" | " "}${DurationUnit}`
  | `${number}${"w" | "d" | "h" | "m" | "s"}${`${number}` | `${string}${0 | 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9}`}${string}`;

/** The symbol or the name of a unit of time. */
type DurationUnit =
  | "w" | "d" | "h" | "m" | "s" | "ms" | "us" | "ns"
  | `${"wk" | "week" | "day" | "hr" | "hour" | "min" | "minute" | "second"}${"" | "s"}`
  | `${`${"" | "m" | "u" | "n"}sec` | `${"milli" | "micro" | "nano"}${"" | "second"}`}${"" | "s"}`;

/** A running node. Close it with `close` or `await using`. If the test process dies first, the node is killed too. */
export class TestEnvironment<Module = any> implements AsyncDisposable {
  readonly url: string;
  readonly client: Client<Module>;
  readonly #node: DevNode;
  readonly #transport: Transport;
  readonly #requests = new Map<string, RecordedRequest[]>();
  #host: Host | undefined;
  #closed: Promise<void> | undefined;

  private constructor(node: DevNode) {
    this.#node = node;
    this.url = node.url;
    this.client = new Client(this.#connectOptions);
    this.#transport = new Transport(new Cluster(this.#connectOptions));
  }

  /** @internal */
  static async start<Module>(options: TestOptions): Promise<TestEnvironment<Module>> {
    const scripts = (options.scripts ?? []).map(path => (typeof path === "string" ? path : fileURLToPath(path)));
    const args = ["--clock", options.clock ?? "skipping", ...(options.args ?? []), "--", ...scripts];
    const node = new DevNode(options.binary ?? (process.env.TROUPE_BINARY || defaultBinary()), args);
    try {
      await node.start();
      const env = new TestEnvironment<Module>(node);
      await env.#startServices(options);
      return env;
    } catch (error) {
      await node.remove();
      throw error;
    }
  }

  /**
   * Moves the clock forward, and returns the new time. Timers fire in order; before each, and at the end, workers and
   * running handlers finish their work. `advance(0)` only waits for that.
   */
  async advance(duration: Duration, { timeoutMs }: { timeoutMs?: number } = {}): Promise<Date> {
    const body = encode({ advance: duration, timeout_ms: timeoutMs }, "the duration");
    const request = { method: "POST", route: "/dev/clock", body, once: true, waitMs: ADVANCE_MS } as const;
    return new Date((await this.#transport.json<{ now_ms: number }>(request)).body.now_ms);
  }

  /** Returns the node's time. */
  async now(): Promise<Date> {
    const { body } = await this.#transport.json<{ now_ms: number }>({ method: "GET", route: "/dev/clock" });
    return new Date(body.now_ms);
  }

  /** Kills the node, starts it again with the same data and URL, and waits for the services to reconnect. */
  async crash(): Promise<void> {
    await this.#node.kill();
    if (this.#closed) throw new TroupeError("E-cancelled", "the test environment is closed");
    await this.#node.start();
    await this.#host?.connected();
  }

  /** Returns the requests that a service has received so far, in order. */
  requests(service: string | Service): RecordedRequest[] {
    const name = typeof service === "string" ? service : service.name;
    const requests = this.#requests.get(name);
    if (!requests) throw new TroupeError("E-setting", `\`${name}\` is not among the \`services\` of this test`);
    return [...requests];
  }

  /** Returns the last megabyte of the node's log, including the workers' logs. */
  logs(): string {
    return this.#node.log;
  }

  /** Aborts the handlers, kills the node and removes its data. */
  close(): Promise<void> {
    return (this.#closed ??= this.#close());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** The empty values override the developer's environment variables. */
  get #connectOptions(): ConnectOptions {
    return { url: this.url, namespace: "default", token: "", authority: "", proxy: false };
  }

  async #startServices({ services = [], duplicate, concurrency }: TestOptions): Promise<void> {
    if (services.length === 0) return;
    const observed = services.map(service => {
      const requests: RecordedRequest[] = [];
      this.#requests.set(service.name, requests);
      const recorded = recording(service, requests);
      return duplicate ? duplicating(recorded) : recorded;
    });
    const log = (message: string, error?: unknown) => {
      this.#node.log += `${message}\n`;
      // Without this, a bug in a handler would show only as a test that hangs while the request is retried.
      if (error !== undefined) console.error("troupe: %s:", message, error);
    };
    this.#host = await startHost(observed, { ...this.#connectOptions, concurrency, graceMs: 0, log });
  }

  async #close(): Promise<void> {
    this.client.close();
    this.#transport.close();
    await Promise.all([this.#host?.close(), this.#node.remove()]);
  }
}

/** Starts a node, deploys the scripts and connects the services. */
export function startTroupe<Module = any>(options: TestOptions = {}): Promise<TestEnvironment<Module>> {
  return TestEnvironment.start(options);
}

/** In Jest, `structuredClone` returns objects of another realm, which strict comparisons reject. */
function copy(message: unknown): any {
  return JSON.parse(JSON.stringify(message ?? null));
}

function recording(service: Service, requests: RecordedRequest[]): Service {
  const handle: Service["handle"] = (message, ctx) => {
    const body = copy(message);
    const args = Array.isArray(body?.args) ? body.args : [body];
    requests.push({ type: body?.type, args, body, key: ctx.key, attempt: ctx.attempt });
    return service.handle(message, ctx);
  };
  return { name: service.name, handle };
}

function duplicating(service: Service): Service {
  const handle: Service["handle"] = async (message, ctx) => {
    const { key, attempt, deadline, signal, progress, emit, defer } = ctx;
    const repeat: Context = { key, attempt: attempt + 1, deadline, signal, progress, emit, defer };
    await service.handle(copy(message), { ...repeat, attempt, progress() {}, async emit() {} });
    return service.handle(message, repeat);
  };
  return { name: service.name, handle };
}

/** Bypasses the launcher of the npm packages, because killing that would leave the node running. */
function defaultBinary(): string {
  try {
    return createRequire(`${process.cwd()}/`).resolve(`@troupe/cli-${process.platform}-${process.arch}/troupe`);
  } catch {
    return "troupe";
  }
}
