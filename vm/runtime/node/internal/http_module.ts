// What `node:http` and `node:https` have in common.

import { coded, refusals } from "./errors.ts";
import type { Callback } from "./host.ts";
import { agentClass } from "./http_agent.ts";
import { ClientRequest } from "./http_request.ts";

function optionsOf(address: string): object {
  const url = runtime.parseUrl(address);
  if (!url) throw Object.assign(coded(new TypeError("Invalid URL"), "ERR_INVALID_URL"), { input: address });
  const { protocol, hostname, port, pathname, search, username, password } = url;
  const auth = username || password ? decodeURIComponent(`${username}:${password}`) : undefined;
  return { protocol, hostname, port, auth, path: pathname + search };
}

/** A result of `url.parse` also has `href`, but its other properties may have been changed. */
function isUrl(value: unknown): boolean {
  return typeof value === "string" || ("href" in Object(value) && !("path" in Object(value)));
}

export function httpModule(name: string, defaultPort: number): object {
  const Agent = agentClass(`${name}:`, defaultPort);

  function request(...args: unknown[]): ClientRequest {
    const onResponse = args.find(argument => typeof argument === "function") as Callback | undefined;
    const address = isUrl(args[0]) ? optionsOf((args[0] as { href?: string }).href ?? (args[0] as string)) : {};
    const options = Object.assign(address, ...args.filter(argument => typeof argument === "object"));
    const protocol = options.protocol || `${name}:`;
    if (protocol !== `${name}:`) {
      throw coded(new TypeError(`Protocol "${protocol}" not supported. Expected "${name}:"`), "ERR_INVALID_PROTOCOL");
    }
    return new ClientRequest({ ...options, protocol, agent: options.agent ?? module.globalAgent }, onResponse);
  }

  const module = {
    Agent,
    globalAgent: new Agent({ keepAlive: true }),
    request,
    get: (...args: unknown[]): ClientRequest => request(...args).end(),
    ...refusals(name, "createServer Server ServerResponse OutgoingMessage", "receive requests as webhooks"),
  };
  return module;
}
