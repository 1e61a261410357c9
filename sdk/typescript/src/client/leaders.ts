// Finds the node that leads an instance's shard, which saves the cluster from forwarding the request.

import type { IHasher } from "hash-wasm";
import { now } from "../clock.js";
import type { Cluster } from "../cluster.js";

/** In a request, the version of the client's map. In a response, the current map if it has another version. */
export const LEADERS = "troupe-leaders";

/** How long a node is left out after its first failure. The time doubles, because a firewall may hide the node. */
const AVOID_MS = 5000;
const AVOID_MS_MAX = 600_000;

interface LeaderMap {
  version: string;
  shards: number;
  urls: string[];
  /** The first shard of each group in ascending order, and its leader as an index into `urls`. */
  groups: [number, number | null][];
}

interface Routes {
  shards: bigint;
  groups: { first: number; leader: URL | undefined }[];
  hasher: IHasher;
}

export class Leaders {
  readonly #cluster: Cluster;
  readonly #avoided = new Map<string, { untilMs: number; periodMs: number }>();
  #version = "-";
  #routes: Routes | undefined;
  #hasher: Promise<IHasher> | undefined;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Returns the headers that ask for a newer map. */
  headers(): Record<string, string> {
    return this.#cluster.leaderRouting ? { [LEADERS]: this.#version } : {};
  }

  /** Adopts the map of a response. A map that cannot be used costs only speed, so this never fails. */
  async update(header: string): Promise<void> {
    try {
      const map = JSON.parse(header) as LeaderMap;
      if (!this.#cluster.leaderRouting || !/^\w+$/.test(map.version) || map.version === this.#version) return;
      this.#version = map.version;
      const urls = this.#reachable(map.urls.map(url => new URL(url)));
      const groups = map.groups.map(([first, index]) => ({ first, leader: index === null ? undefined : urls[index] }));
      if (!(map.shards > 0 && groups.some(group => group.leader))) {
        this.#routes = undefined;
        return;
      }
      const hasher = await (this.#hasher ??= createHasher(this.#cluster.namespace));
      this.#routes = { shards: BigInt(map.shards), groups, hasher };
    } catch {
      this.#routes = undefined;
    }
  }

  /** Returns the leader for an instance key, unless it is unknown or has failed recently. */
  find(key: string | undefined): URL | undefined {
    // The shard of an instance without a key depends on its worker's name, which a rename can forward.
    if (!this.#routes || key === undefined || key === "default") return undefined;
    const { shards, groups, hasher } = this.#routes;
    const keyGroup = /^\{([^}]+)\}/.exec(key)?.[1] ?? key;
    const shard = Number(BigInt(`0x${hasher.init().update(keyGroup).digest()}`) % shards);
    const leader = groups.findLast(group => group.first <= shard)?.leader;
    return leader && (this.#avoided.get(leader.href)?.untilMs ?? 0) <= now() ? leader : undefined;
  }

  succeeded(url: URL): void {
    this.#avoided.delete(url.href);
  }

  failed(url: URL): void {
    const previous = this.#avoided.get(url.href);
    if (previous && previous.untilMs > now()) return;
    const periodMs = previous ? Math.min(2 * previous.periodMs, AVOID_MS_MAX) : AVOID_MS;
    this.#avoided.set(url.href, { untilMs: now() + periodMs, periodMs });
  }

  /** Blanks the URLs that are out of bounds. A client that knows only a load balancer must not go around it. */
  #reachable(advertised: URL[]): (URL | undefined)[] {
    const known = this.#cluster.urls.find(url => advertised.some(it => it.href === url.href));
    return advertised.map(url => (url.protocol === known?.protocol && !this.#cluster.proxyOf(url) ? url : undefined));
  }
}

/** Returns the function with which the nodes hash the keys of a namespace. */
async function createHasher(namespace: string): Promise<IHasher> {
  // Most clusters have one group, and their clients need not load the library.
  const { createXXHash3, xxhash3 } = await import("hash-wasm");
  const seed = await xxhash3(namespace);
  return createXXHash3(parseInt(seed.slice(8), 16), parseInt(seed.slice(0, 8), 16));
}
