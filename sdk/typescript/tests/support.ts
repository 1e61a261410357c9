// Helpers of the tests: waiting for conditions, and servers that stand in for a node.

import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo, Server } from "node:net";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { WebSocketServer, type WebSocket } from "ws";

export const SHOP = "tests/workers/shop.ts";

export async function eventually<Value>(condition: () => Value | Promise<Value>): Promise<NonNullable<Value>> {
  const deadline = Date.now() + 30_000;
  for (;;) {
    const value = await condition();
    if (value) return value;
    if (Date.now() > deadline) throw new Error(`TIMEOUT: ${condition}`);
    await sleep(5);
  }
}

export function gate(): { promise: Promise<void>; open(): void } {
  let open = () => {};
  return { promise: new Promise(resolve => (open = resolve)), open };
}

export async function collect<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all = [];
  for await (const item of items) all.push(item);
  return all;
}

export async function listen(server: Server, scheme = "http"): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Returns the URL of a port that was just closed. */
export async function deadUrl(): Promise<string> {
  const server = createServer();
  const url = await listen(server);
  await once(server.close(), "close");
  return url;
}

export type Responder = (response: ServerResponse, request: IncomingMessage) => void;

export const json = (status: number, body: unknown, headers = {}): Responder => response => {
  response.writeHead(status, { "content-type": "application/json", ...headers }).end(JSON.stringify(body));
};
export const problem = (status: number, code: string, headers = {}) => json(status, { code, detail: `a ${code}` }, headers);
export const hangUp: Responder = response => response.destroy();

/** Serves each request with the next responder. The last one repeats. */
export async function mockHttp(t: TestContext, ...responders: Responder[]) {
  const requests: IncomingMessage[] = [];
  const server = createServer((request, response) => {
    const responder = responders[Math.min(requests.push(request), responders.length) - 1];
    request.resume().on("end", () => responder?.(response, request));
  });
  t.after(() => server.close().closeAllConnections());
  return { url: await listen(server), requests };
}

/** The node's side of the service socket, which a test drives frame by frame. */
export class MockNode {
  url = "";
  socket!: WebSocket;
  messages = 0;
  /** The frames that the test has not taken yet. */
  readonly frames: any[] = [];

  static async start(t: TestContext, maxBytes = 1 << 20): Promise<MockNode> {
    const node = new MockNode();
    const server = createServer();
    const sockets = new WebSocketServer({ server }).on("connection", socket => {
      node.socket = socket;
      socket.on("message", data => {
        const frames = String(data).split("\n").map(line => JSON.parse(line));
        node.messages++;
        node.frames.push(...frames);
        if (frames[0].type === "hello") node.send({ type: "welcome", version: 1, max_bytes: maxBytes });
      });
    });
    t.after(() => {
      for (const socket of sockets.clients) socket.terminate();
      server.close();
    });
    node.url = await listen(server);
    return node;
  }

  send(...frames: object[]): void {
    this.socket.send(frames.map(frame => JSON.stringify(frame)).join("\n"));
  }

  /** Removes and returns the first frame of a type. */
  async take(type: string): Promise<any> {
    const frame = await eventually(() => this.frames.find(one => one.type === type));
    this.frames.splice(this.frames.indexOf(frame), 1);
    return frame;
  }

  /** Returns when the host has processed everything that was sent before, and what it sent in response has arrived. */
  async settle(): Promise<void> {
    for (let round = 0; round < 2; round++) {
      this.socket.ping();
      await once(this.socket, "pong");
    }
  }
}

export function request(id: string, body: unknown = null, more: object = {}): object {
  return { type: "request", id, key: `key-${id}`, attempt: 1, timeout_ms: 600_000, body, ...more };
}
