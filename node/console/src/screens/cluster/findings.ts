// Derives the cluster's problems and their fixes from its status, as `troupe doctor` does.
import type { Schemas } from "../../api/client";
import { troupe } from "../../lib/command";
import { plural } from "../../lib/format";
import {
  type Cluster,
  isDrained,
  isUnderReplicated,
  type Member,
  nodeName,
  nodeRef,
  type Shard,
  workingReplicas,
} from "./model";

export interface Finding {
  severity: "danger" | "warning" | "info";
  title: string;
  fix: string;
  commands?: string[];
}

const LISTED_MAX = 8;
const FIXES: Record<string, string> = {
  disk: "Free disk space on that node. It rejects new work until then.",
  replica: "Check that node's disk. A damaged replica is rebuilt automatically from an intact leader.",
  subscription: "Fix the cause. The node retries automatically.",
  secrets: "Correct the file in that node's secrets directory.",
  certificate: "Put a renewed certificate in that node's secrets directory.",
};

function ofResponder({ removed, off_bus, waits }: Cluster): Finding[] {
  if (removed) {
    const fix = "The data below is out of date. Use another node. After a recovery, keep this node's data directory.";
    return [{ severity: "danger", title: "This node was removed from the cluster", fix }];
  }
  if (off_bus) {
    const fix =
      "Healthy nodes may appear silent. Start the NATS server or repair the network; do not remove any nodes.";
    return [{ severity: "danger", title: "This node is disconnected from the bus", fix }];
  }
  if (!waits) return [];
  const fix =
    "The data below may be out of date. Start the missing nodes. If they are permanently lost, recover the cluster.";
  return [
    { severity: "danger", title: `This node is not ready: ${waits}`, fix, commands: ["troupe cluster recover --help"] },
  ];
}

function ofNode(cluster: Cluster, node: Member): Finding[] {
  const name = nodeName(cluster, node.id);
  const remove = troupe("cluster", "remove", nodeRef(cluster, node));
  const findings = (node.problems ?? []).map(({ kind, message, warning }: Schemas["NodeProblem"]): Finding => ({
    severity: warning ? "warning" : "danger",
    title: `${name}: ${message}`,
    fix: FIXES[kind] ?? "See that node's log.",
  }));
  if (node.state === "silent" && !cluster.off_bus) {
    const fix = "Start it, or repair the network. If it is permanently lost, drain it and then remove it.";
    findings.push({ severity: "danger", title: `${name} is silent`, fix, commands: [remove] });
  }
  if (node.wrong_clock) {
    const fix = "Synchronize it with NTP. The node cannot lead shards until then.";
    findings.push({ severity: "danger", title: `The clock of ${name} is wrong`, fix });
  }
  if (isDrained(node)) {
    const fix = "Stop the node and remove it, or undrain it to use it again.";
    findings.push({ severity: "info", title: `${name} is drained`, fix, commands: [remove] });
  } else if (node.state === "draining") {
    const fix = `It still has ${plural(node.replicas, "replica")}, and leads ${plural(node.leads, "shard")}.`;
    findings.push({ severity: "info", title: `${name} is draining`, fix });
  }
  return findings;
}

/** Returns the command that shows what recovering a shard from one of its replicas would lose. */
export function recoverCommand(cluster: Cluster, shard: Shard): string {
  const [survivor] = workingReplicas(cluster, shard);
  return troupe("cluster", "recover", "--shard", shard.id, "--from", survivor ? nodeRef(cluster, survivor) : "NODE");
}

function ofShards(cluster: Cluster): Finding[] {
  const find = (
    test: (shard: Shard) => unknown,
    severity: Finding["severity"],
    label: string,
    fix: string,
  ): Finding[] => {
    const shards = cluster.shards.filter(test);
    const [first] = shards;
    if (!first) return [];
    const ids =
      shards
        .slice(0, LISTED_MAX)
        .map(({ id }) => id)
        .join(", ") + (shards.length > LISTED_MAX ? ", …" : "");
    const commands = severity === "danger" && !cluster.off_bus ? [recoverCommand(cluster, first)] : [];
    return [{ severity, title: `${plural(shards.length, "shard")} ${label}: ${ids}`, fix, commands }];
  };
  const recover = "This command shows what a recovery would lose. Never recover on both sides of a network partition.";
  return [
    ...find((shard) => shard.stopped, "danger", "stopped because the replicas diverged", recover),
    ...find(
      (shard) => shard.leader == null && !shard.stopped,
      "danger",
      "without a leader",
      `An election takes less than a second. If this persists, start the missing nodes; recover only if they are permanently lost. ${recover}`,
    ),
    ...find(
      (shard) => isUnderReplicated(cluster, shard),
      "warning",
      "with too few working replicas",
      "The cluster adds replicas once a node that can take them is available.",
    ),
    ...find((shard) => shard.behind?.length, "warning", "with a lagging replica", "Replicas catch up automatically."),
  ];
}

function ofBackups({ backup }: Cluster): Finding[] {
  if (!backup) return [];
  if (backup.error != null) {
    const fix = `Check the nodes' credentials, and that they can write to ${backup.to}. They retry automatically.`;
    return [{ severity: "warning", title: `Backups are failing: ${backup.error}`, fix }];
  }
  // A backup that is in progress counts as missed.
  if (backup.missed <= 1) return [];
  const fix =
    "Search the nodes' logs for the cause. If a backup takes longer than its interval, lengthen the interval.";
  return [{ severity: "warning", title: `${plural(backup.missed, "scheduled backup")} were missed`, fix }];
}

const SEVERITIES = ["danger", "warning", "info"];

/** Returns the problems of a cluster, the most severe first. */
export function findProblems(cluster: Cluster): Finding[] {
  if (cluster.removed) return ofResponder(cluster);
  const all = [
    ...ofResponder(cluster),
    ...cluster.nodes.flatMap((node) => ofNode(cluster, node)),
    ...ofShards(cluster),
    ...ofBackups(cluster),
  ];
  return all.toSorted((one, other) => SEVERITIES.indexOf(one.severity) - SEVERITIES.indexOf(other.severity));
}
