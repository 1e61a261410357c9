// Chooses the forward proxy for a node from the standard environment variables, and connects through it.

import { setMaxListeners } from "node:events";
import type { Agent } from "node:http";
import { BlockList, isIP } from "node:net";
import tls from "node:tls";
import { TroupeError } from "./errors.js";

const LOOPBACK = ["localhost", "127.0.0.0/8", "::1"];

/** Returns the proxy for a node, or `undefined` for a direct connection. */
export function proxyFor(url: URL, option: string | false | undefined): URL | undefined {
  if (option === false) return undefined;
  const text = option || variable(`${url.protocol.slice(0, -1)}_proxy`) || variable("all_proxy");
  const exceptions = option ? [] : [...LOOPBACK, ...variable("no_proxy").toLowerCase().split(/[\s,]+/)];
  if (!text || exceptions.some(pattern => matches(url, pattern))) return undefined;
  const full = text.includes("://") ? text : `http://${text}`;
  if (URL.canParse(full) && /^https?:/i.test(full)) return new URL(full);
  // The URL is left out, because it can contain a password.
  const hint = "correct it, list the node in NO_PROXY, or pass `proxy: false`";
  throw new TroupeError("E-setting", `the proxy for ${url.origin} is not an http or https URL`, { hint });
}

export function isLoopback(url: URL): boolean {
  return LOOPBACK.some(pattern => matches(url, pattern));
}

function variable(name: string): string {
  return (process.env[name] || process.env[name.toUpperCase()] || "").trim();
}

function hostOf(url: URL): string {
  return url.hostname.replace(/^\[|\]$/g, "");
}

/** Tests an entry of NO_PROXY: `*`, an address, a network, or a domain with its subdomains, each with an optional port. */
function matches(url: URL, pattern: string): boolean {
  if (pattern === "*") return true;
  const [, name = pattern, port] = /^\[(.+)\](?::(\d+))?$/.exec(pattern) ?? /^([^:]+):(\d+)$/.exec(pattern) ?? [];
  if (!name || (port && port !== (url.port || (url.protocol === "https:" ? "443" : "80")))) return false;
  const host = hostOf(url);
  const version = isIP(host);
  if (!version) return `.${host}`.endsWith(`.${name.replace(/^\*?\./, "")}`);
  const [family, width] = version === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  const [address = "", bits = String(width)] = name.split("/");
  if (isIP(address) !== version || !/^\d+$/.test(bits) || Number(bits) > width) return false;
  const network = new BlockList();
  network.addSubnet(address, Number(bits), family);
  return network.check(host, family);
}

export interface ProxyOptions {
  agent: Agent;
  secureContext: tls.SecureContext | undefined;
}

/** Connections through proxies. */
export class Proxies {
  readonly #secureContext: tls.SecureContext | undefined;
  readonly #agents = new Map<string, Promise<Agent>>();
  readonly #closing = new AbortController();

  constructor(secureContext: tls.SecureContext | undefined) {
    this.#secureContext = secureContext;
    setMaxListeners(0, this.#closing.signal);
  }

  /** Returns the options of a request to `url`. With `tunnel`, it uses CONNECT. */
  async options(url: URL, proxy: URL, tunnel: boolean): Promise<ProxyOptions> {
    const host = hostOf(url);
    const key = `${tunnel} ${proxy.href} ${host}`;
    const agent = this.#agents.get(key) ?? this.#createAgent(proxy, tunnel, host);
    this.#agents.set(key, agent);
    return { agent: await agent, secureContext: this.#secureContext };
  }

  /** Closes all connections, including those that wait for the proxy's response. */
  close(): void {
    this.#closing.abort();
  }

  /** The packages are CommonJS, so a static import would break ES module bundles that need no proxy. */
  async #createAgent(proxy: URL, tunnel: boolean, host: string): Promise<Agent> {
    const options = { keepAlive: true, secureContext: this.#secureContext, signal: this.#closing.signal };
    if (!tunnel) return new (await import("http-proxy-agent")).HttpProxyAgent(proxy, options);
    const agent = new (await import("https-proxy-agent")).HttpsProxyAgent(proxy, options);
    // In a tunnel to an IP address, Node.js would compare the certificate with the name of the proxy. It reuses a
    // connection only if this check belongs to the agent, and not to the request.
    agent.options.checkServerIdentity = (_, certificate) => tls.checkServerIdentity(host, certificate);
    return agent;
  }
}
