// `MessageChannel`, `MessagePort` and `MessageEvent`. Both ports of a channel are in the same instance.
// @globals MessageChannel MessageEvent MessagePort

import { HandlerSlot, fire } from "./event-target.ts";
import type { EventOptions, Handler } from "./event-target.ts";
import { Event, EventTarget } from "./events.ts";
import { DOMException } from "./exceptions.ts";
import { INTERNAL, defineInterfaces, isObject, requireArguments, toOptions, toText } from "./idl.ts";

declare function structuredClone<T>(value: T): T;

interface Message {
  data: unknown;
  lastEventId: string;
  origin: string;
  ports: readonly MessagePort[];
  source: MessagePort | null;
}

let entangle: (first: MessagePort, second: MessagePort) => void;

export class MessageEvent extends Event {
  #message: Message;

  constructor(type: unknown, options?: EventOptions & Partial<Message>) {
    requireArguments(arguments.length, 1, "MessageEvent");
    super(type, options);
    const { data = null, lastEventId = "", origin = "", ports: given = [], source = null } = toOptions(options);
    const ports = Object.freeze([...given]);
    if (!(source === null ? ports : [source, ...ports]).every(port => port instanceof MessagePort)) {
      throw new TypeError("`ports` and `source` must be MessagePorts");
    }
    this.#message = { data, lastEventId: `${lastEventId}`, origin: toText(origin), ports, source };
  }

  get data(): unknown {
    return this.#message.data;
  }

  get lastEventId(): string {
    return this.#message.lastEventId;
  }

  get origin(): string {
    return this.#message.origin;
  }

  get ports(): readonly MessagePort[] {
    return this.#message.ports;
  }

  get source(): MessagePort | null {
    return this.#message.source;
  }
}

function cloneError(message: string): DOMException {
  return new DOMException(message, "DataCloneError");
}

/** Copies a message. The transferred ports keep their identity, and the transferred buffers are detached. */
function copyMessage(data: unknown, transfer: unknown[], ports: MessagePort[]): unknown {
  let copy: { data: unknown; ports: unknown[] };
  try {
    copy = structuredClone({ data, ports });
  } catch (error) {
    throw error instanceof TypeError ? cloneError(error.message) : error;
  }
  for (const item of transfer) if (item instanceof ArrayBuffer) item.transfer();
  if (ports.length === 0) return copy.data;
  // `structuredClone` has made an empty object of each port.
  const standIns = [...copy.ports];
  const objects = new Set<object>([copy]);
  for (const object of objects) {
    for (const [name, value] of ArrayBuffer.isView(object) ? [] : Object.entries(object)) {
      if (standIns.includes(value)) Reflect.set(object, name, ports[standIns.indexOf(value)]);
      else if (isObject(value)) objects.add(value);
    }
  }
  return copy.data;
}

export class MessagePort extends EventTarget {
  #other: MessagePort | undefined;
  #queue: MessageEvent[] = [];
  #isStarted = false;
  #onmessage = new HandlerSlot();
  #onmessageerror = new HandlerSlot();

  static {
    entangle = (first, second) => {
      first.#other = second;
      second.#other = first;
    };
  }

  constructor(token: symbol) {
    if (token !== INTERNAL) throw new TypeError("a port has no constructor; use `new MessageChannel()`");
    super();
  }

  get onmessage(): Handler {
    return this.#onmessage.handler;
  }

  set onmessage(handler: Handler) {
    this.#onmessage.set(this, "message", handler);
    this.start();
  }

  get onmessageerror(): Handler {
    return this.#onmessageerror.handler;
  }

  set onmessageerror(handler: Handler) {
    this.#onmessageerror.set(this, "messageerror", handler);
  }

  postMessage(data: unknown, options?: Iterable<unknown> | { transfer?: Iterable<unknown> }): void {
    requireArguments(arguments.length, 1, "postMessage");
    const transfer = [...(isObject(options) && Symbol.iterator in options ? options : (options?.transfer ?? []))];
    for (const [at, item] of transfer.entries()) {
      const canMove = item instanceof ArrayBuffer ? !item.detached : item instanceof MessagePort && item !== this;
      if (!canMove || transfer.indexOf(item) !== at) throw cloneError(`item ${at} cannot be transferred`);
    }
    const ports = transfer.filter(item => item instanceof MessagePort);
    const event = new MessageEvent("message", { data: copyMessage(data, transfer, ports), ports });
    const other = this.#other;
    if (!other) return;
    other.#queue.push(event);
    if (other.#isStarted) other.#schedule(event);
  }

  start(): void {
    if (this.#isStarted) return;
    this.#isStarted = true;
    for (const event of this.#queue) this.#schedule(event);
  }

  close(): void {
    if (this.#other) this.#other.#other = undefined;
    this.#other = undefined;
    this.#queue = [];
  }

  #schedule(event: MessageEvent): void {
    // Cancellation clears timers without notice, so this one also delivers any earlier messages.
    setTimeout(() => {
      while (this.#queue.includes(event)) fire(this, this.#queue.shift()!);
    }, 0);
  }
}

export class MessageChannel {
  #port1 = new MessagePort(INTERNAL);
  #port2 = new MessagePort(INTERNAL);

  constructor() {
    entangle(this.#port1, this.#port2);
  }

  get port1(): MessagePort {
    return this.#port1;
  }

  get port2(): MessagePort {
    return this.#port2;
  }
}

defineInterfaces({ MessageChannel, MessageEvent, MessagePort });
