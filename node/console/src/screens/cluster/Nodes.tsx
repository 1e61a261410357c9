// The members of the cluster, with the actions that drain them.
import { Group, Progress, Text } from "@mantine/core";
import { LogIn, LogOut } from "lucide-react";
import type { ReactNode } from "react";
import { api } from "../../api/client";
import { useAction } from "../../api/useAction";
import { ActionMenu } from "../../components/ActionMenu";
import { type Column, DataTable } from "../../components/DataTable";
import { Section } from "../../components/Section";
import { StatusBadge } from "../../components/StatusBadge";
import { troupe } from "../../lib/command";
import { formatCount, formatDuration, plural } from "../../lib/format";
import { type Cluster, isDrained, type Member, nodeName, nodeRef, totalLoad } from "./model";

function NodeActions({ cluster, member }: { cluster: Cluster; member: Member }): ReactNode {
  const name = nodeName(cluster, member.id);
  const node = nodeRef(cluster, member);
  const init = { params: { path: { node } } };
  const drain = useAction(() => api.POST("/v1/cluster/nodes/{node}/drain", init), {
    success: `Draining ${name}`,
    inlineError: true,
  });
  const undrain = useAction(() => api.POST("/v1/cluster/nodes/{node}/undrain", init), {
    success: `${name} accepts replicas again`,
  });
  const others = cluster.nodes.filter(({ id, state }) => id !== member.id && state === "live").length;
  const body = (
    <>
      The cluster moves its {plural(member.replicas, "replica")}, and the leadership of {plural(member.leads, "shard")},
      to other nodes.
      {others < (cluster.replicas ?? 0) && (
        <Text inherit fw={600} mt="xs">
          Shards will have only {others} of {cluster.replicas} replicas until another node joins or you undrain this
          one.
        </Text>
      )}
    </>
  );
  return (
    <ActionMenu
      compact
      label={`Actions for ${name}`}
      actions={[
        member.state !== "draining" && {
          label: "Drain",
          icon: LogOut,
          permission: "admin",
          danger: true,
          disabledReason: others === 0 && "No other node is live",
          command: troupe("cluster", "drain", node),
          confirm: { title: `Drain ${name}?`, body },
          onAction: drain.mutateAsync,
        },
        member.state !== "live" && {
          label: "Undrain",
          icon: LogIn,
          permission: "admin",
          command: troupe("cluster", "undrain", node),
          onAction: undrain.mutateAsync,
        },
      ]}
    />
  );
}

function Clock({ node: { clock_ahead_ms: ahead, wrong_clock } }: { node: Member }): ReactNode {
  if (ahead == null) return "unknown";
  const offset = `${ahead > 0 ? "+" : ""}${formatDuration(ahead)}`;
  return wrong_clock ? <StatusBadge status="wrong" tone="danger" label={`wrong: ${offset}`} /> : offset;
}

function Load({ load, total }: { load: number; total: number }): ReactNode {
  const percent = Math.min(100, (100 * load) / Math.max(total, 1));
  return (
    <Group gap={8} wrap="nowrap" justify="flex-end">
      {formatCount(load)}/s
      <Progress w={56} size="sm" value={percent} aria-label="Share of the cluster's load" />
    </Group>
  );
}

const ZONE: Column<Member> = {
  id: "zone",
  header: "Zone",
  minWidth: 90,
  hideBelow: "xs",
  cell: ({ zone }) => zone ?? "—",
};

function columns(cluster: Cluster): Column<Member>[] {
  return [
    {
      id: "node",
      header: "Node",
      minWidth: 80,
      cell: ({ id }) => (
        <Text span inherit fw={500} title={`Id ${id}; in logs ${id.toString(16).padStart(16, "0")}`}>
          {nodeName(cluster, id)}
        </Text>
      ),
    },
    {
      id: "state",
      header: "State",
      width: 104,
      cell: (node) => <StatusBadge status={isDrained(node) ? "drained" : node.state} />,
    },
    ...(cluster.nodes.some(({ zone }) => zone) ? [ZONE] : []),
    {
      id: "address",
      header: "Address",
      grow: 1.6,
      hideBelow: "lg",
      cell: ({ http }) => <span className="mono">{http}</span>,
    },
    { id: "leads", header: "Leads", width: 60, align: "right", cell: ({ leads }) => leads },
    {
      id: "replicas",
      header: "Replicas",
      width: 80,
      align: "right",
      hideBelow: "xs",
      cell: ({ replicas }) => replicas,
    },
    {
      id: "load",
      header: "Load",
      align: "right",
      minWidth: 130,
      hideBelow: "sm",
      cell: ({ load = 0 }) => <Load load={load} total={totalLoad(cluster)} />,
    },
    {
      id: "clock",
      header: "Clock",
      align: "right",
      minWidth: 120,
      grow: 0.6,
      hideBelow: "sm",
      cell: (node) => <Clock node={node} />,
    },
    {
      id: "semantics",
      header: "Semantics",
      width: 96,
      align: "right",
      hideBelow: "md",
      cell: (node) => node.semantics?.join(" to "),
    },
    {
      id: "actions",
      header: "",
      width: 48,
      align: "right",
      cell: (member) => <NodeActions cluster={cluster} member={member} />,
    },
  ];
}

export function Nodes({ cluster }: { cluster: Cluster }): ReactNode {
  return (
    <Section flush title="Nodes">
      <DataTable
        label="Nodes"
        rows={cluster.nodes}
        columns={columns(cluster)}
        rowId={({ id }) => String(id)}
        maxHeight={456}
      />
    </Section>
  );
}
