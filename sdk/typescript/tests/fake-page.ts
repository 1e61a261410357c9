// A browser client whose sockets, timers and network events a test drives step by step.

import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import { connect, type ConnectOptions, type LiveClient, type Store } from "@troupe/sdk/browser";

/** Lets the client's promises and microtasks run. */
export const settle = (): Promise<void> => setImmediate();

/** The node's side of a live socket. */
export class FakeSocket {
  onopen: ((event: unknown) => void) | null = null;
  onmessage: ((event: unknown) => void) | null = null;
  onerror: ((event: unknown) => void) | null = null;
  onclose: ((event: unknown) => void) | null = null;
  isClosed = false;
  readonly #frames: any[] = [];

  constructor(readonly url: string) {}

  send(text: string): void {
    assert.ok(!this.isClosed);
    this.#frames.push(JSON.parse(text));
  }

  close(): void {
    this.isClosed = true;
  }

  /** Removes and returns the frames that the client has sent. */
  async take(): Promise<any[]> {
    await settle();
    return this.#frames.splice(0);
  }

  emit(...frames: object[]): void {
    for (const frame of frames) this.onmessage?.({ data: JSON.stringify(frame) });
  }

  ready(fields: object = {}): void {
    const identity = { namespace: "default", user: "ann", connection: "c1" };
    this.emit({ type: "ready", ...identity, expires_in_ms: 600_000, message_bytes: 1000, ...fields });
  }

  drop(code = 1006, reason = ""): void {
    this.onclose?.({ code, reason });
  }
}

export class FakePage {
  readonly live: LiveClient;
  readonly sockets: FakeSocket[] = [];
  readonly events = new EventTarget();
  /** The token of the last socket that `accept` has opened. */
  token = "";
  #tokens = 0;
  readonly #t: TestContext;

  constructor(t: TestContext, options: Partial<ConnectOptions> = {}) {
    this.#t = t;
    t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
    const { sockets, events } = this;
    const globals = {
      location: { href: "https://app.test/boards/1?tab=2" },
      addEventListener: events.addEventListener.bind(events),
      removeEventListener: events.removeEventListener.bind(events),
    };
    Object.assign(globalThis, globals);
    class WebSocket extends FakeSocket {
      constructor(url: string) {
        super(url);
        sockets.push(this);
      }
    }
    this.live = connect({ token: () => `token-${++this.#tokens}`, WebSocket, ...options });
    t.after(() => {
      this.live.close();
      for (const name of Object.keys(globals)) Reflect.deleteProperty(globalThis, name);
    });
  }

  get socket(): FakeSocket {
    return this.sockets.at(-1) ?? assert.fail("the client has opened no socket");
  }

  get state(): [string, string | undefined] {
    const { state, error } = this.live.status.get();
    return [state, error?.code];
  }

  async advance(ms: number): Promise<void> {
    await settle();
    this.#t.mock.timers.tick(ms);
    await settle();
  }

  /** Waits out the backoff, and returns how long it was. */
  async nextSocket(): Promise<number> {
    await settle();
    let waitedMs = 0;
    for (; this.sockets.length === 0 || this.socket.isClosed; waitedMs += 50) {
      assert.ok(waitedMs < 60_000, "the client does not connect");
      await this.advance(50);
    }
    return waitedMs;
  }

  /** Completes the next handshake, and returns the frames that follow it. */
  async accept(ready: object = {}): Promise<any[]> {
    await this.nextSocket();
    this.socket.onopen?.({});
    const [auth, ...others] = await this.socket.take();
    assert.deepEqual([auth.type, others], ["auth", []]);
    this.token = auth.token;
    this.socket.ready(ready);
    return this.socket.take();
  }

  reconnect(ready: object = {}): Promise<any[]> {
    this.socket.drop();
    return this.accept(ready);
  }
}

/** Subscribes, and returns the list to which each snapshot is added. */
export function record<Snapshot>(store: Store<Snapshot>): Snapshot[] {
  const snapshots: Snapshot[] = [];
  store.subscribe(snapshot => snapshots.push(snapshot));
  return snapshots;
}

/** Returns the result of a call or the code of its error, so that a call can fail before the test awaits it. */
export function outcome(call: Promise<unknown>): Promise<unknown> {
  return call.catch(error => error.code ?? error);
}
