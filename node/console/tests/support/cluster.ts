// Runs a secured cluster on loopback: a NATS server, the nodes and the service `Payments`.

import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import type { NatsConnection } from "@nats-io/transport-node";
import { servePayments } from "./payments.ts";
import { Launcher, REPOSITORY, waitUntil } from "./processes.ts";

export const BINARY = process.env.TROUPE_TEST_BINARY || path.join(REPOSITORY, "target/debug/troupe");
const NAME = "console";

/** The setting `trace_url`. Tests compare links with it, and never open them. */
export const TRACE_URL = "http://127.0.0.1:16686/trace/{trace}";

/** The permission of each client that exists from the start. */
export const PERMISSIONS = {
  admin: "admin",
  reader: "read shop",
  "order-reader": "read shop/Order",
  sender: "send shop",
  operator: "operate shop",
  deployer: "deploy shop",
  monitor: "status",
} as const;

export type Client = keyof typeof PERMISSIONS;

export type ClusterNode = { name: string; url: string; isStarted?: boolean };

function troupe(...args: string[]): string {
  return execFileSync(BINARY, args, { encoding: "utf8", stdio: "pipe" }).trim();
}

export class Cluster {
  readonly nodes: ClusterNode[] = [];
  readonly #directory = mkdtempSync(path.join(tmpdir(), "troupe-console-"));
  readonly #secrets = path.join(this.#directory, "secrets");
  readonly #tokens = new Map<string, string>();
  readonly #launcher = new Launcher();
  #bus = "";
  #payments?: NatsConnection;

  /** The address of the first node. */
  get url(): string {
    return this.node("node-1").url;
  }

  /** The text of `access.toml`. Nodes notice a change after a moment. */
  get access(): string {
    return readFileSync(path.join(this.#secrets, "access.toml"), "utf8");
  }

  set access(text: string) {
    const file = path.join(this.#secrets, "access.toml");
    writeFileSync(`${file}.new`, text, { mode: 0o600 });
    renameSync(`${file}.new`, file);
  }

  /** Writes a file in the secrets directory. */
  writeSecret(name: string, text: string): void {
    writeFileSync(path.join(this.#secrets, name), text, { mode: 0o600 });
  }

  node(name: string): ClusterNode {
    const node = this.nodes.find((candidate) => candidate.name === name);
    if (!node) throw new Error(`the cluster has no node named ${name}`);
    return node;
  }

  token(client: Client): string {
    const token = this.#tokens.get(client);
    if (!token) throw new Error(`the client ${client} has no token; start the cluster first`);
    return token;
  }

  /** Starts all processes, and waits until the nodes are ready. Call `stop` even if this fails. */
  async start(size: number): Promise<void> {
    this.#tokens.set("admin", troupe("secrets", "new", this.#secrets, "--admin", "admin"));
    for (const [client, permission] of Object.entries(PERMISSIONS)) {
      if (client !== "admin") this.#addClient(client, [permission]);
    }
    await this.#startBus();
    for (let number = 1; number <= size; number++) this.nodes.push({ name: `node-${number}`, url: "" });
    await Promise.all(this.nodes.map((node) => this.startNode(node.name)));
  }

  async stop(): Promise<void> {
    await this.#payments?.close();
    await this.#launcher.close();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  /** Starts a node with its previous address and data unless it is running, and waits until it is ready. */
  async startNode(name: string): Promise<void> {
    const node = this.node(name);
    const directory = path.join(this.#directory, name);
    const settings = {
      cluster: NAME,
      bus: this.#bus,
      secrets: this.#secrets,
      expect: this.nodes.length,
      shards: 4,
      groups: 2,
      split_after: "never",
      zone: name.replace("node", "zone"),
      trace_url: TRACE_URL,
    };
    if (!node.isStarted) {
      node.isStarted = true;
      node.url = await this.#launcher.request(directory, "node", { command: [BINARY], settings });
    }
    await this.#launcher.request(directory, "ready");
  }

  /** Kills a node. The `page` fixture starts it again after the test. */
  async killNode(name: string): Promise<void> {
    this.node(name).isStarted = false;
    await this.#launcher.request(path.join(this.#directory, name), "kill");
  }

  /** Adds a client with permissions such as `read test-3`, and returns its token once all nodes accept it. */
  async createToken(...permissions: string[]): Promise<string> {
    const token = this.#addClient(`on-call-${this.#tokens.size}`, permissions);
    await this.#waitForStatus(token, 200);
    return token;
  }

  /** Removes the client of a token from `createToken`, and waits until all nodes reject it. */
  async revokeToken(token: string): Promise<void> {
    const client = [...this.#tokens].find(([, candidate]) => candidate === token)?.[0];
    const tables = this.access.split(/^(?=\[)/m);
    this.access = tables.filter((table) => !table.startsWith(`[who.${client}]`)).join("");
    await this.#waitForStatus(token, 401);
  }

  #addClient(client: string, permissions: string[]): string {
    const token = troupe("secrets", "token", this.#secrets, client, ...permissions.flatMap((may) => ["--may", may]));
    this.#tokens.set(client, token);
    return token;
  }

  async #waitForStatus(token: string, status: number): Promise<void> {
    const headers = { Authorization: `Bearer ${token}` };
    for (const node of this.nodes) {
      const probe = async (): Promise<boolean> => (await fetch(`${node.url}/v1/whoami`, { headers })).status === status;
      await waitUntil(`${node.name} answers the token with ${status}`, probe);
    }
  }

  async #startBus(): Promise<void> {
    const seed = troupe("secrets", "key", this.#secrets, "payments", "--may", "serve */Payments");
    const config = path.join(this.#directory, "nats.conf");
    writeFileSync(config, troupe("secrets", "nats", this.#secrets, "--cluster", NAME));
    const command = ["--config", config];
    this.#bus = await this.#launcher.request(path.join(this.#directory, "nats"), "nats", { command });
    this.#payments = await servePayments(this.#bus, NAME, seed);
  }
}
