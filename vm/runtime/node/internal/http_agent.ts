// The class `Agent`. The node pools connections itself, so an agent only holds options.

import { EventEmitter } from "./emitter.ts";
import { unsupported } from "./errors.ts";
import { legacyClass } from "./host.ts";

/** The options that would change the peer or how it is authenticated. */
const CONNECTION_OPTIONS =
  "ca cert key pfx checkServerIdentity socketPath localAddress lookup createConnection".split(" ");

export interface Agent extends EventEmitter {
  options: Record<string, unknown>;
}

export function agentClass(protocol: string, defaultPort: number): new (options?: object) => Agent {
  class Methods extends EventEmitter {
    declare options: Record<string, unknown>;

    /** There are no sockets to close. */
    destroy(): void {}
  }
  return legacyClass(Methods, function Agent(this: unknown, options?: object): Agent {
    const agent = this instanceof Methods ? this : (Object.create(Methods.prototype) as Methods);
    Reflect.apply(EventEmitter, agent, []);
    const { keepAlive = false, maxSockets = Infinity, maxFreeSockets = 256 } = { ...options } as Agent["options"];
    const limits = { keepAlive, maxSockets, maxFreeSockets };
    const pools = { requests: {}, sockets: {}, freeSockets: {} };
    return Object.assign(agent, { protocol, defaultPort, options: { ...options } }, limits, pools);
  });
}

/** Throws if a request or its agent asks for a connection that `fetch` cannot make. */
export function checkConnection(request: Record<string, unknown>): void {
  const agent = (request.agent || {}) as Record<string, unknown>;
  const options = { ...(agent.options as object), ...request };
  const name = options.rejectUnauthorized === false ? "rejectUnauthorized" : CONNECTION_OPTIONS.find(it => options[it]);
  if (name) throw unsupported(`the option \`${name}\` of an HTTP request`, "omit it, or use a service");
  // Agents for proxies and tunnels open their connections in one of these methods.
  if (typeof (agent.connect ?? agent.callback) === "function") {
    throw unsupported("an HTTP agent that opens its own connections", "omit it, or use a service");
  }
}
