// The addresses of the nodes and the credentials for them, from options or the environment.

import { readFileSync } from "node:fs";
import tls from "node:tls";
import { TroupeError, messageOf } from "./errors.js";
import { proxyFor } from "./proxy.js";

export interface ConnectOptions {
  /** The URL of a node, or several separated by commas. Default: `TROUPE_URL`, or `http://127.0.0.1:7070`. */
  url?: string | undefined;
  /** The URLs of several nodes. If one fails, the next is used. */
  urls?: readonly string[] | undefined;
  /** Default: `TROUPE_NAMESPACE`, or `default`. */
  namespace?: string | undefined;
  /** The bearer token. Takes precedence over `tokenFile`. */
  token?: string | undefined;
  /** A file with the token, which is read for each request. Default: `TROUPE_TOKEN_FILE`. */
  tokenFile?: string | undefined;
  /** A PEM file with CA certificates to trust in addition to those of Node.js. Default: `TROUPE_AUTHORITY`. */
  authority?: string | undefined;
  /** A client certificate and its key, as PEM text. */
  certificate?: { cert: string | Buffer; key: string | Buffer } | undefined;
  /** The URL of a forward proxy, or `false` for none. Default: `https_proxy` and the related variables. */
  proxy?: string | false | undefined;
  /** How long to keep retrying after a request, or the first connection of a service, has failed. Default: 30,000. */
  retryForMs?: number | undefined;
  /**
   * Whether to send a request directly to the node that leads its shard, even if that node is not among `urls`. This
   * applies if the cluster has several groups and `urls` has the address of a node. Default: `true`.
   */
  leaderRouting?: boolean | undefined;
}

export class Cluster {
  readonly urls: readonly URL[];
  readonly retryForMs: number;
  readonly namespace: string;
  readonly leaderRouting: boolean;
  readonly secureContext: tls.SecureContext | undefined;
  /** The proxy of each of `urls` that has one. */
  readonly proxies: ReadonlyMap<URL, URL | undefined>;
  readonly #proxy: ConnectOptions["proxy"];
  readonly #prefix: string;
  readonly #token: string | undefined;
  readonly #tokenFile: string | undefined;

  constructor(options: ConnectOptions) {
    const { env } = process;
    const urls = options.urls ?? (options.url ?? (env.TROUPE_URL || "http://127.0.0.1:7070")).split(",");
    if (urls.length === 0) throw new TroupeError("E-setting", "`urls` is empty; list at least one node");
    this.urls = urls.map(parseUrl);
    this.#proxy = options.proxy;
    this.proxies = new Map(this.urls.map(url => [url, this.proxyOf(url)]));
    this.leaderRouting = options.leaderRouting ?? true;
    this.retryForMs = atLeast(0, options.retryForMs ?? 30_000, "retryForMs");
    const namespace = options.namespace ?? (env.TROUPE_NAMESPACE || "default");
    this.namespace = namespace;
    this.#prefix = namespace === "default" ? "/v1" : `/v1/ns/${segment(namespace, "the namespace")}`;
    this.#token = options.token;
    this.#tokenFile = options.tokenFile ?? env.TROUPE_TOKEN_FILE;
    this.secureContext = secureContext(options.authority ?? env.TROUPE_AUTHORITY, options.certificate);
  }

  proxyOf(url: URL): URL | undefined {
    return proxyFor(url, this.#proxy);
  }

  /** Returns the full path of a route in the namespace. A node's URL can have a path, if it is behind a proxy. */
  path(url: URL, route: string): string {
    return url.pathname.replace(/\/$/, "") + this.#prefix + route;
  }

  /** Returns the headers that authenticate a request. */
  credentials(): Record<string, string> {
    const token = (this.#token ?? (this.#tokenFile ? readText(this.#tokenFile, "token file") : "")).trim();
    if (/[^!-~]/.test(token)) throw new TroupeError("E-setting", "the token must be one word of ASCII characters");
    return token ? { authorization: `Bearer ${token}` } : {};
  }
}

/** Encodes a name or key for use in a path. */
export function segment(text: string | number, subject: string): string {
  const valid = typeof text === "string" ? text !== "" && text.isWellFormed() : Number.isFinite(text);
  if (!valid) throw new TroupeError("E-bad-address", `${subject} must be non-empty Unicode text or a number`);
  return encodeURIComponent(text);
}

/** Checks a numeric option. */
export function atLeast(minimum: number, value: number, name: string): number {
  if (typeof value === "number" && value >= minimum) return value;
  throw new TroupeError("E-setting", `\`${name}\` is ${value}; it must be a number of at least ${minimum}`);
}

/** The delay before the next attempt, with jitter so that the clients of a restarted node do not return together. */
export function backoffMs(failures: number): number {
  return Math.min(50 * 2 ** failures, 2000) * (0.5 + Math.random() / 2);
}

function parseUrl(text: string): URL {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.username || url?.password) {
    throw new TroupeError("E-setting", `the URL of ${url.host} has credentials; use \`token\` or \`tokenFile\``);
  }
  if (url && /^https?:$/.test(url.protocol)) return url;
  throw new TroupeError("E-setting", `invalid URL ${JSON.stringify(text)}; expected one like http://127.0.0.1:7070`);
}

function secureContext(authority: string | undefined, own: ConnectOptions["certificate"]) {
  if (!authority && !own) return undefined;
  const pem = authority ? readText(authority, "CA file") : undefined;
  if (pem?.includes("-----BEGIN CERTIFICATE-----") === false) {
    throw new TroupeError("E-setting", `the CA file ${authority} has no certificate in PEM format`);
  }
  try {
    return tls.createSecureContext({ ...own, ca: pem && [...tls.rootCertificates, pem] });
  } catch (cause) {
    throw new TroupeError("E-setting", `invalid certificate or key: ${messageOf(cause)}`, { cause });
  }
}

function readText(file: string, kind: string): string {
  try {
    const bytes = readFileSync(file);
    // PowerShell writes UTF-16.
    if (bytes[0] === 0xfe && bytes[1] === 0xff) bytes.swap16();
    return bytes.toString(bytes[0] === 0xff && bytes[1] === 0xfe ? "utf16le" : "utf8");
  } catch (cause) {
    throw new TroupeError("E-setting", `cannot read the ${kind} ${file}: ${messageOf(cause)}`, { cause });
  }
}
