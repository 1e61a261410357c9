// Names for nodes, and the condition of shards and their replicas.
import type { Schemas } from "../../api/client";
import { formatBytes, formatCount } from "../../lib/format";
import type { Tone } from "../../lib/status";

export type Cluster = Schemas["ClusterView"];
export type Member = Schemas["NodeView"];
export type Shard = Schemas["ShardView"];
export type ShardGroup = Schemas["GroupView"];

/** Returns the group that replicates a shard. */
export function groupOf({ groups = [] }: Cluster, shard: number): ShardGroup | undefined {
  return groups.find(({ first, last }) => first <= shard && shard <= last);
}

/** Formats a range of shards as `3` or `0–7`. */
export function formatRange({ first, last }: Schemas["ShardRange"]): string {
  return first === last ? String(first) : `${first}–${last}`;
}

/** Names the group of a shard as `shard 3` or `shards 0–7`. */
export function groupLabel(cluster: Cluster, shard: number): string {
  const range = groupOf(cluster, shard) ?? { first: shard, last: shard };
  return `${range.first === range.last ? "shard" : "shards"} ${formatRange(range)}`;
}

/** Returns what identifies a node in a request or command: its name, or its id if the name is not unique. */
export function nodeRef({ nodes }: Cluster, node: Member): string {
  return nodes.some((other) => other.name === node.name && other.id !== node.id) ? String(node.id) : node.name;
}

export function nodeName(cluster: Cluster, id: number): string {
  const node = cluster.nodes.find((other) => other.id === id);
  if (!node) return String(id);
  return nodeRef(cluster, node) === node.name ? node.name : `${node.name} (${id})`;
}

export function nodeNames(cluster: Cluster, ids: number[]): string {
  return ids
    .map((id) => nodeName(cluster, id))
    .toSorted()
    .join(", ");
}

export function isDrained({ state, leads, replicas }: Member): boolean {
  return state === "draining" && leads + replicas === 0;
}

/** Returns the nodes whose replica of a shard is reachable, and neither diverged nor damaged. */
export function workingReplicas({ nodes }: Cluster, { replicas, fenced = [], damaged = [] }: Shard): Member[] {
  const works = ({ id, state }: Member): boolean => state !== "silent" && !fenced.includes(id) && !damaged.includes(id);
  return nodes.filter((node) => replicas.includes(node.id) && works(node));
}

export function isUnderReplicated(cluster: Cluster, shard: Shard): boolean {
  return workingReplicas(cluster, shard).length < Math.min(cluster.replicas ?? 0, cluster.nodes.length);
}

/** Returns the requested placement until the shard has reached it. A transfer stays listed as a preference. */
function pendingPlacement({ asked, leader, replicas }: Shard): Shard["asked"] {
  const isReached = (asked?.leader ?? leader) === leader && asked?.replicas.every((id) => replicas.includes(id));
  return isReached ? undefined : asked;
}

export function isMoving(shard: Shard): boolean {
  return Boolean(shard.moving ?? pendingPlacement(shard));
}

export interface Condition {
  label: string;
  tone: Tone;
}

export function shardCondition(cluster: Cluster, shard: Shard): Condition {
  if (shard.stopped) return { label: "stopped", tone: "danger" };
  if (shard.leader == null) return { label: "no leader", tone: "danger" };
  if (isMoving(shard)) return { label: "moving", tone: "info" };
  if (isUnderReplicated(cluster, shard)) return { label: "degraded", tone: "warning" };
  return shard.behind?.length ? { label: "lagging", tone: "warning" } : { label: "healthy", tone: "success" };
}

/** Describes a node's part in a shard, if it has one. */
export function replicaCondition(shard: Shard, { id, state }: Member): Condition | undefined {
  if (shard.fenced?.includes(id)) return { label: "diverged", tone: "danger" };
  if (shard.damaged?.includes(id)) return { label: "damaged", tone: "danger" };
  const isMember = shard.replicas.includes(id);
  if (isMember && state === "silent") return { label: "unreachable", tone: "danger" };
  if (shard.leader === id) return { label: "leader", tone: "accent" };
  const lag = shard.behind?.find(({ node }) => node === id);
  if (lag?.snapshot_bytes != null) return { label: `snapshot ${formatBytes(lag.snapshot_bytes)}`, tone: "warning" };
  if (lag) return { label: `${formatCount(lag.entries)} behind`, tone: "warning" };
  if (shard.asked?.leader === id) return { label: "next leader", tone: "info" };
  if (isMember) return { label: "follower", tone: "neutral" };
  return shard.asked?.replicas.includes(id) ? { label: "planned", tone: "info" } : undefined;
}

/** Describes the move of a shard that is in progress or was requested. */
export function describeMove(cluster: Cluster, shard: Shard): string | undefined {
  const { moving, reason, caught_up_percent } = shard;
  const asked = pendingPlacement(shard);
  if (moving)
    return `${moving}${caught_up_percent == null ? "" : `, ${caught_up_percent}%`}${reason ? ` (${reason})` : ""}`;
  if (!asked) return undefined;
  const leader = asked.leader == null ? [] : [`leader ${nodeName(cluster, asked.leader)}`];
  const replicas = asked.replicas.length > 0 ? [`replicas ${nodeNames(cluster, asked.replicas)}`] : [];
  return `requested: ${[...leader, ...replicas].join(" and ")} (${asked.by})`;
}

export function describeAgreement({ agreed, stopped }: Shard): string {
  if (agreed == null) return "not yet";
  return `${stopped ? "no majority at" : "up to"} ${formatCount(agreed)}`;
}

export function sortNodes(cluster: Cluster): Cluster {
  const nodes = cluster.nodes.toSorted((one, other) => one.name.localeCompare(other.name, "en", { numeric: true }));
  return { ...cluster, nodes };
}

export function totalLoad({ shards }: Cluster): number {
  return shards.reduce((sum, { load = 0 }) => sum + load, 0);
}
