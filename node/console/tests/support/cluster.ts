// Runs a secured cluster on loopback: a NATS server, the nodes and the service `Payments`.

import { type ChildProcess, execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import type { NatsConnection } from "@nats-io/transport-node";
import { servePayments } from "./payments.ts";
import { findProgram, freePorts, killProcess, REPOSITORY, startProcess, waitUntil } from "./processes.ts";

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

export type ClusterNode = { name: string; url: string; process?: ChildProcess };

function troupe(...args: string[]): string {
  return execFileSync(BINARY, args, { encoding: "utf8", stdio: "pipe" }).trim();
}

export class Cluster {
  readonly nodes: ClusterNode[] = [];
  readonly #directory = mkdtempSync(path.join(tmpdir(), "troupe-console-"));
  readonly #secrets = path.join(this.#directory, "secrets");
  readonly #tokens = new Map<string, string>();
  #bus = "";
  #nats?: ChildProcess;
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
    const [busPort, ...httpPorts] = await freePorts(size + 1);
    await this.#startBus(String(busPort));
    this.nodes.push(
      ...httpPorts.map((port, index) => ({ name: `node-${index + 1}`, url: `http://127.0.0.1:${port}` })),
    );
    await Promise.all(this.nodes.map((node) => this.startNode(node.name)));
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => killProcess(node.process)));
    await this.#payments?.close();
    await killProcess(this.#nats);
    rmSync(this.#directory, { recursive: true, force: true });
  }

  /** Starts a node with its previous address and data unless it is running, and waits until it is ready. */
  async startNode(name: string): Promise<void> {
    const node = this.node(name);
    const log = path.join(this.#directory, `${name}.log`);
    const settings = {
      cluster: NAME,
      name,
      bus: this.#bus,
      http: new URL(node.url).host,
      data: path.join(this.#directory, name),
      secrets: this.#secrets,
      expect: this.nodes.length,
      shards: 4,
      groups: 2,
      split_after: "never",
      zone: name.replace("node", "zone"),
      trace_url: TRACE_URL,
    };
    const config = path.join(this.#directory, `${name}.toml`);
    writeFileSync(
      config,
      Object.entries(settings)
        .map(([key, value]) => `${key} = ${JSON.stringify(value)}\n`)
        .join(""),
    );
    const child = (node.process ??= await startProcess(BINARY, ["node", "--config", config], log));
    const hasExited = (): boolean => child.exitCode !== null || child.signalCode !== null;
    await waitUntil(`${name} is ready`, async () => hasExited() || (await fetch(`${node.url}/readyz`)).ok);
    if (hasExited()) throw new Error(`${name} exited:\n${readFileSync(log, "utf8")}`);
  }

  /** Kills a node. The `page` fixture starts it again after the test. */
  async killNode(name: string): Promise<void> {
    const node = this.node(name);
    await killProcess(node.process);
    node.process = undefined;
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

  async #startBus(port: string): Promise<void> {
    const seed = troupe("secrets", "key", this.#secrets, "payments", "--may", "serve */Payments");
    const config = path.join(this.#directory, "nats.conf");
    writeFileSync(config, troupe("secrets", "nats", this.#secrets, "--cluster", NAME));
    const program = findProgram("TROUPE_TEST_NATS_SERVER", "nats-server");
    const args = ["--config", config, "--addr", "127.0.0.1", "--port", port];
    this.#nats = await startProcess(program, args, path.join(this.#directory, "nats.log"));
    this.#bus = `nats://127.0.0.1:${port}`;
    this.#payments = await waitUntil("NATS accepts connections", () => servePayments(this.#bus, NAME, seed));
  }
}
