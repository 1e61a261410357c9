// The raft groups with their ranges of shards, and the action that splits one.
import { Split } from "lucide-react";
import type { ReactNode } from "react";
import { api } from "../../api/client";
import { useAction } from "../../api/useAction";
import { ActionMenu } from "../../components/ActionMenu";
import { type Column, DataTable } from "../../components/DataTable";
import { Section } from "../../components/Section";
import { StatusBadge } from "../../components/StatusBadge";
import { troupe } from "../../lib/command";
import { formatCount } from "../../lib/format";
import { type Cluster, formatRange, nodeName, nodeNames, shardCondition, type ShardGroup } from "./model";

function GroupActions({ group }: { group: ShardGroup }): ReactNode {
  const range = formatRange(group);
  const split = useAction(() => api.POST("/v1/cluster/split", { body: { shard: group.first } }), {
    success: `Split shards ${range}`,
    inlineError: true,
  });
  return (
    <ActionMenu
      compact
      label={`Actions for group ${group.group}`}
      actions={[
        {
          label: "Split",
          icon: Split,
          permission: "admin",
          danger: true,
          disabledReason: group.first === group.last && "The group has only one shard",
          command: troupe("cluster", "split", group.first, "--yes"),
          confirm: {
            title: `Split shards ${range} into two groups?`,
            body:
              "The halves can use different nodes and cores, but messages between them become slower. " +
              "Only a backup and restore can merge them again.",
          },
          onAction: split.mutateAsync,
        },
      ]}
    />
  );
}

function columns(cluster: Cluster): Column<ShardGroup>[] {
  const status = ({ first }: ShardGroup): ReactNode => {
    const shard = cluster.shards.find(({ id }) => id === first);
    const condition = shard && shardCondition(cluster, shard);
    return condition && <StatusBadge status={condition.label} tone={condition.tone} />;
  };
  return [
    { id: "group", header: "Group", width: 64, hideBelow: "sm", cell: ({ group }) => group },
    { id: "shards", header: "Shards", width: 88, cell: formatRange },
    { id: "status", header: "Status", width: 112, cell: status },
    {
      id: "leader",
      header: "Leader",
      minWidth: 80,
      cell: ({ leader }) => (leader == null ? "none" : nodeName(cluster, leader)),
    },
    {
      id: "replicas",
      header: "Replicas",
      grow: 2,
      hideBelow: "sm",
      cell: ({ replicas }) => nodeNames(cluster, replicas),
    },
    {
      id: "load",
      header: "Load",
      width: 80,
      align: "right",
      hideBelow: "sm",
      cell: ({ load }) => `${formatCount(load)}/s`,
    },
    { id: "actions", header: "", width: 48, align: "right", cell: (group) => <GroupActions group={group} /> },
  ];
}

/** Shows nothing if each group has one shard, because the table of shards then has the same rows. */
export function Groups({ cluster }: { cluster: Cluster }): ReactNode {
  const { groups = [] } = cluster;
  if (groups.every(({ first, last }) => first === last)) return null;
  return (
    <Section flush title="Groups" description="The shards of a group have one log, one leader and the same replicas.">
      <DataTable
        label="Groups"
        rows={groups}
        columns={columns(cluster)}
        rowId={({ group }) => String(group)}
        maxHeight={336}
      />
    </Section>
  );
}
