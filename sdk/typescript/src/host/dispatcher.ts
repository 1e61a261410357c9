// Runs the requests of one service. Its state outlives sockets, so handlers continue while the node is unreachable.

import { clearInterval, now, setInterval } from "../clock.js";
import type { Cluster } from "../cluster.js";
import { Execution, type Owner } from "./execution.js";
import type { AckFrame, Frame, RequestFrame } from "./frames.js";
import { Link, type Logger, type Peer } from "./link.js";
import type { Service } from "./service.js";

/** The period of the one timer that serves the heartbeats and deadlines of all requests. */
const TICK_MS = 250;

export class Dispatcher implements Owner, Peer {
  readonly service: Service;
  readonly link: Link;
  readonly log: Logger;
  maxBytes = 0;
  readonly #concurrency: number;
  /** The latest execution of each request, until its last frame has been acknowledged. */
  readonly #byId = new Map<string, Execution>();
  /** The last execution in the queue of each idempotency key. */
  readonly #byKey = new Map<string, Execution>();
  readonly #unacknowledged = new Map<number, { execution: Execution; frame: string }>();
  #lastSeq = 0;
  #draining = false;
  /** Whether the node has confirmed that it sends no more requests on this socket. */
  #drained = false;

  constructor(cluster: Cluster, service: Service, concurrency: number, log: Logger) {
    this.service = service;
    this.log = log;
    this.link = new Link(cluster, service.name, this, log);
    this.#concurrency = concurrency;
  }

  /** Serves until `drain` or `stop` has closed the link. */
  async run(): Promise<void> {
    const timer = setInterval(() => {
      const nowMs = now();
      for (const execution of this.#byId.values()) execution.tick(nowMs);
      this.#closeIfDone();
    }, TICK_MS);
    await this.link.run().finally(() => clearInterval(timer));
  }

  /** Stops taking requests, and closes the link when the others have been answered. */
  drain(): void {
    this.#draining = true;
    this.link.send('{"type":"drain"}');
    this.#closeIfDone();
  }

  /** Closes the link and aborts the handlers. The node retries their requests. */
  stop(): void {
    if (this.#byId.size > 0) this.log(`${this.service.name}: stopping with ${this.#byId.size} unfinished requests`);
    this.link.close();
    for (const execution of this.#byId.values()) execution.cancel("the service is shutting down");
  }

  opened(): void {
    const running = [...this.#byId.values()].filter(execution => execution.phase !== "ended");
    const concurrency = this.#draining ? 0 : this.#concurrency;
    this.#drained = this.#draining;
    const ids = running.map(execution => execution.request.id);
    this.link.send(JSON.stringify({ type: "hello", version: 1, concurrency, running: ids }));
    for (const execution of running) execution.heartbeat();
    for (const { frame } of this.#unacknowledged.values()) this.link.send(frame);
  }

  received(frame: Frame): void {
    if (frame.type === "request") this.#request(frame);
    else if (frame.type === "ack") this.#acknowledge(frame);
    else if (frame.type === "cancel") this.#byId.get(frame.id)?.cancel("the caller no longer waits");
    else if (frame.type === "welcome") this.maxBytes = frame.max_bytes;
    else if (frame.type === "drain") this.#drained = true;
    this.#closeIfDone();
  }

  sendReliably(execution: Execution, type: string, fields: string): number {
    const seq = ++this.#lastSeq;
    const frame = `{"type":"${type}","id":${execution.id},"seq":${seq},${fields}}`;
    this.#unacknowledged.set(seq, { execution, frame });
    this.link.send(frame);
    return seq;
  }

  forget(seq: number): void {
    this.#unacknowledged.delete(seq);
  }

  released(execution: Execution): void {
    // If the request has been repeated, the new execution has taken over its slot.
    if (this.#byId.get(execution.request.id) !== execution) return;
    this.#byId.delete(execution.request.id);
    this.link.send(`{"type":"release","id":${execution.id}}`);
    this.#closeIfDone();
  }

  #request(request: RequestFrame): void {
    const earlier = this.#byId.get(request.id);
    if (earlier && this.#join(earlier, request)) return;
    const execution = new Execution(this, request);
    const predecessor = this.#byKey.get(request.key);
    this.#byId.set(request.id, execution);
    this.#byKey.set(request.key, execution);
    if (predecessor) predecessor.successor = execution;
    else void this.#runInOrder(execution);
  }

  /** Serves a repeated request from its earlier execution. Returns false if the handler must run again. */
  #join(earlier: Execution, request: RequestFrame): boolean {
    if (earlier.cancellation) return false;
    if (earlier.phase !== "ended") {
      earlier.expireAfter(request.timeout_ms);
      earlier.heartbeat();
      return true;
    }
    const seq = earlier.seq ?? 0;
    const answer = earlier.ending?.type === "answer" ? this.#unacknowledged.get(seq) : undefined;
    if (answer) this.link.send(answer.frame);
    else this.forget(seq);
    return answer !== undefined;
  }

  async #runInOrder(first: Execution): Promise<void> {
    for (let next: Execution | undefined = first; next; next = next.successor) await next.run();
    this.#byKey.delete(first.request.key);
  }

  #acknowledge({ seq, wanted, error }: AckFrame): void {
    const execution = this.#unacknowledged.get(seq)?.execution;
    if (!execution) return;
    this.forget(seq);
    if (error) this.log(`${this.service.name}: the node rejected a value and failed the call: ${error}`);
    if (execution.phase === "ended") this.#byId.delete(execution.request.id);
    else if (error || wanted === false) execution.cancel(error ?? "the caller no longer waits for these chunks");
    else execution.acknowledged();
  }

  #closeIfDone(): void {
    if (this.#draining && this.#byId.size === 0 && (this.#drained || !this.link.isConnected)) this.link.close();
  }
}
