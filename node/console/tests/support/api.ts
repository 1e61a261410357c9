// A client of the HTTP API, with which tests prepare data and check the effects of what they do in the browser.

import { randomUUID } from "node:crypto";
import type { components } from "../../generated/schema.d.ts";
import { waitUntil } from "./processes.ts";

export type Schemas = components["schemas"];
type Instance = Schemas["InstanceView"];

/** Returns the API path of the instance `NAME/KEY`. */
export function instancePath(address: string): string {
  const slash = address.indexOf("/");
  return `/workers/${address.slice(0, slash)}/instances/${encodeURIComponent(address.slice(slash + 1))}`;
}

/** A path is relative to the namespace, as in `/programs`, unless it starts with `/v1/`. An error status throws. */
export class Api {
  readonly url: string;
  readonly namespace: string;
  readonly #token: string;

  constructor(url: string, token: string, namespace: string) {
    this.url = url;
    this.namespace = namespace;
    this.#token = token;
  }

  get<T>(path: string): Promise<T> {
    return this.#request("GET", path);
  }

  post<T>(path: string, body?: unknown): Promise<T> {
    return this.#request("POST", path, body);
  }

  delete<T>(path: string): Promise<T> {
    return this.#request("DELETE", path);
  }

  /** Deploys scripts, given as a map from file name to source. */
  deploy(files: Record<string, string>, migrate?: Schemas["MigrateRequest"]): Promise<Schemas["DeployResponse"]> {
    return this.post("/programs", {
      files: Object.entries(files).map(([name, source]) => ({ name, source })),
      migrate,
    });
  }

  /** Sends a message to `NAME` or `NAME/KEY`. By default, it waits until the message has been processed. */
  send(to: string, message: unknown, wait: "commit" | "turn" | "outcome" = "turn"): Promise<Schemas["Accepted"]> {
    return this.post(`${to.includes("/") ? instancePath(to) : `/workers/${to}`}/messages?wait=${wait}`, message);
  }

  instance(address: string): Promise<Instance> {
    return this.get(instancePath(address));
  }

  /** Waits until an instance has a status or meets a condition, and returns it. */
  waitFor(address: string, goal: Instance["status"] | ((instance: Instance) => unknown)): Promise<Instance> {
    return waitUntil(`${address} matches ${String(goal)}`, async () => {
      const instance = await this.instance(address);
      if (typeof goal === "function" ? goal(instance) : instance.status === goal) return instance;
      throw new Error(`last seen: ${JSON.stringify(instance).slice(0, 2000)}`);
    });
  }

  async deadLetters(): Promise<Schemas["DeadLetterView"][]> {
    return (await this.get<Schemas["DeadLetterPage"]>("/dead-letters?limit=1000")).dead_letters;
  }

  async #request<T>(method: string, path: string, body?: unknown): Promise<T> {
    const url = this.url + (path.startsWith("/v1/") ? path : `/v1/ns/${this.namespace}${path}`);
    const headers = { Authorization: `Bearer ${this.#token}`, "Idempotency-Key": randomUUID() };
    // A shard answers 503 during an election, which a busy machine can cause at any time.
    const response = await waitUntil(`${method} ${path} is served`, async () => {
      const attempt = await fetch(url, { method, headers, body: JSON.stringify(body) });
      if (attempt.status === 503) throw new Error(await attempt.text());
      return attempt;
    });
    if (!response.ok) throw new Error(`${method} ${path} returned ${response.status}: ${await response.text()}`);
    return (await response.json()) as T;
  }
}
