// Previews and starts a rebalance.
import { Paper, Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Scale } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api, type Schemas } from "../../api/client";
import { useAction } from "../../api/useAction";
import { ActionButton } from "../../components/ActionButton";
import { ConfirmDialog } from "../../components/ConfirmDialog";
import { type Column, DataTable } from "../../components/DataTable";
import { QueryState } from "../../components/QueryState";
import { troupe } from "../../lib/command";
import { formatCount, plural } from "../../lib/format";
import { formatRange, groupOf, nodeNames } from "./model";

function Plan({ plan: { changes, cluster } }: { plan: Schemas["RebalanceView"] }): ReactNode {
  const shards = new Map(cluster.shards.map((shard) => [shard.id, shard]));
  const change = (before: number[], after: number[]): string =>
    after.length === 0 ? "unchanged" : `${nodeNames(cluster, before) || "none"} → ${nodeNames(cluster, after)}`;
  const list = (id: number | null | undefined): number[] => (id == null ? [] : [id]);
  const columns: Column<Schemas["PlacementView"]>[] = [
    {
      id: "shard",
      header: "Shards",
      width: 88,
      cell: ({ shard }) => formatRange(groupOf(cluster, shard) ?? { first: shard, last: shard }),
    },
    {
      id: "load",
      header: "Load",
      width: 72,
      hideBelow: "xs",
      cell: ({ shard }) => `${formatCount(groupOf(cluster, shard)?.load ?? 0)}/s`,
    },
    {
      id: "leader",
      header: "Leader",
      wrap: true,
      cell: ({ shard, leader }) => change(list(shards.get(shard)?.leader), list(leader)),
    },
    {
      id: "replicas",
      header: "Replicas",
      wrap: true,
      cell: ({ shard, replicas }) => change(shards.get(shard)?.replicas ?? [], replicas),
    },
  ];
  return (
    <Stack gap="sm">
      <Text size="sm" fw={600}>
        {changes.length > 0
          ? `${plural(changes.length, "group")} will move.`
          : "Leaders and replicas are already balanced by count and by load."}
      </Text>
      {changes.length > 0 && (
        <Paper withBorder style={{ overflow: "clip" }}>
          <DataTable
            label="Planned moves"
            rows={changes}
            columns={columns}
            rowId={({ shard }) => String(shard)}
            maxHeight={280}
          />
        </Paper>
      )}
      <Text size="sm">
        A rebalance also clears the leaders chosen by transfers. It measures the load again, so its moves can differ
        from this preview.
      </Text>
    </Stack>
  );
}

function RebalanceDialog({ onClose }: { onClose: () => void }): ReactNode {
  const plan = useQuery({
    queryKey: ["cluster", "rebalance"],
    queryFn: ({ signal }) => api.POST("/v1/cluster/rebalance", { body: { dry_run: true }, signal }),
    staleTime: "static",
    gcTime: 0,
  });
  const rebalance = useAction(() => api.POST("/v1/cluster/rebalance", { body: {} }), {
    success: ({ changes }) =>
      changes.length > 0 ? `Moving ${plural(changes.length, "group")}` : "The cluster is balanced",
    inlineError: true,
  });
  return (
    <ConfirmDialog
      opened
      size={620}
      title="Rebalance the cluster?"
      confirmLabel="Rebalance"
      command={troupe("cluster", "rebalance")}
      disabled={!plan.data}
      onConfirm={rebalance.mutateAsync}
      onClose={onClose}
    >
      <QueryState query={plan} rows={3}>
        {(data) => <Plan plan={data} />}
      </QueryState>
    </ConfirmDialog>
  );
}

export function Rebalance(): ReactNode {
  const [opened, setOpened] = useState(false);
  return (
    <>
      <ActionButton label="Rebalance" icon={Scale} permission="admin" onAction={() => setOpened(true)} />
      {opened && <RebalanceDialog onClose={() => setOpened(false)} />}
    </>
  );
}
