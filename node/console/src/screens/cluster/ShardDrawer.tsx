// The details of one shard, and the transfer of its leadership.
import { Drawer, Group, NativeSelect, Stack, Text, Title } from "@mantine/core";
import { Crown } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../api/client";
import { useAction } from "../../api/useAction";
import { ActionButton } from "../../components/ActionButton";
import { CommandLine } from "../../components/CommandLine";
import { Facts } from "../../components/Facts";
import { StatusBadge } from "../../components/StatusBadge";
import { troupe } from "../../lib/command";
import { formatCount, plural } from "../../lib/format";
import { recoverCommand } from "./findings";
import {
  type Cluster,
  describeAgreement,
  describeMove,
  groupLabel,
  nodeName,
  nodeRef,
  replicaCondition,
  type Shard,
  shardCondition,
  workingReplicas,
} from "./model";

type Props = { cluster: Cluster; shard: Shard };

function Transfer({ cluster, shard }: Props): ReactNode {
  const [chosen, setChosen] = useState<string>();
  const candidates = workingReplicas(cluster, shard)
    .filter((node) => node.id !== shard.leader && node.state === "live" && !node.wrong_clock)
    .map((node) => ({ value: nodeRef(cluster, node), label: nodeName(cluster, node.id) }));
  const to = (candidates.find(({ value }) => value === chosen) ?? candidates[0])?.value ?? "";
  const transfer = useAction(
    () => api.POST("/v1/cluster/shards/{shard}/transfer", { params: { path: { shard: shard.id } }, body: { to } }),
    { success: `Requested the transfer of ${groupLabel(cluster, shard.id)}` },
  );
  return (
    <>
      <Text size="sm" c="dimmed">
        A transfer applies to the whole group ({groupLabel(cluster, shard.id)}). Requests pause for a few milliseconds.
        The node remains the preferred leader until the next transfer or rebalance.
      </Text>
      <Group gap={8} align="flex-end">
        {to && (
          <NativeSelect
            label="New leader"
            data={candidates}
            value={to}
            onChange={(event) => setChosen(event.currentTarget.value)}
          />
        )}
        <ActionButton
          label="Transfer leadership"
          icon={Crown}
          permission="admin"
          disabledReason={!to && "No other live node has a working replica"}
          command={to && troupe("cluster", "transfer", "--shard", shard.id, "--to", to)}
          onAction={transfer.mutateAsync}
        />
      </Group>
    </>
  );
}

export function ShardDrawer({ cluster, shard, onClose }: Props & { onClose: () => void }): ReactNode {
  const { label, tone } = shardCondition(cluster, shard);
  const replicas = cluster.nodes.map((node) => {
    const replica = replicaCondition(shard, node);
    return (
      replica && {
        label: nodeName(cluster, node.id),
        value: <StatusBadge status={replica.label} tone={replica.tone} />,
      }
    );
  });
  return (
    <Drawer opened size={480} title={`Shard ${shard.id}`} onClose={onClose}>
      <Stack gap="sm">
        <Facts
          layout="rows"
          items={[
            { label: "Status", value: <StatusBadge status={label} tone={tone} /> },
            { label: "Group", value: groupLabel(cluster, shard.id) },
            { label: "Move", value: describeMove(cluster, shard) },
            shard.asked?.leader != null && { label: "Preferred leader", value: nodeName(cluster, shard.asked.leader) },
            { label: "Load", value: `${plural(shard.load ?? 0, "command")}/s` },
            { label: "Applied index", value: formatCount(shard.applied) },
            { label: "State hash", value: <span className="mono">{shard.state_hash.slice(0, 12)}</span> },
            { label: "Replicas agree", value: describeAgreement(shard) },
            { label: "Incarnation", value: shard.incarnation },
          ]}
        />
        <Title order={3} mt="sm">
          Replicas
        </Title>
        <Facts layout="rows" items={replicas} />
        <Title order={3} mt="sm">
          Leadership
        </Title>
        {tone === "danger" ? (
          <>
            <Text size="sm">
              Start the missing nodes if you can. If the replicas are permanently lost or have diverged, this command
              shows what a recovery of the shard's group would lose.
            </Text>
            <CommandLine command={recoverCommand(cluster, shard)} />
          </>
        ) : (
          <Transfer cluster={cluster} shard={shard} />
        )}
      </Stack>
    </Drawer>
  );
}
