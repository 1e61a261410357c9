// The matrix of shards and nodes. A shard's row opens its details.
import { Group, SegmentedControl, Text, VisuallyHidden } from "@mantine/core";
import { useMediaQuery } from "@mantine/hooks";
import { Circle, CircleCheck, Crown } from "lucide-react";
import { createElement, type ReactNode } from "react";
import { type Column, DataTable } from "../../components/DataTable";
import { EmptyState } from "../../components/EmptyState";
import { AppLink } from "../../components/links";
import { Section } from "../../components/Section";
import { StatusBadge } from "../../components/StatusBadge";
import { formatCount } from "../../lib/format";
import { useUrlState } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { statusIcon, TONE_COLORS } from "../../lib/status";
import {
  type Cluster,
  type Condition,
  describeAgreement,
  describeMove,
  isMoving,
  nodeName,
  replicaCondition,
  type Shard,
  shardCondition,
} from "./model";
import { ShardDrawer } from "./ShardDrawer";

/** Beyond this number of nodes, the matrix shows only the shapes. */
const LABELLED_NODES_MAX = 5;

function Mark({ condition, compact }: { condition: Condition | undefined; compact?: boolean }): ReactNode {
  if (!condition) return <VisuallyHidden>no replica</VisuallyHidden>;
  const { label, tone } = condition;
  return (
    <Group
      gap={6}
      wrap="nowrap"
      title={label}
      c={tone === "neutral" ? "dimmed" : TONE_COLORS[tone]}
      fw={tone === "neutral" ? 400 : 500}
    >
      {createElement(tone === "accent" ? Crown : statusIcon(label, tone), { size: 14, style: { flex: "none" } })}
      {compact ? <VisuallyHidden>{label}</VisuallyHidden> : label}
    </Group>
  );
}

function columns(cluster: Cluster, isPhone: boolean, show: string | undefined): Column<Shard>[] {
  const compact = isPhone || cluster.nodes.length > LABELLED_NODES_MAX;
  const status = (shard: Shard): ReactNode => {
    const condition = shardCondition(cluster, shard);
    return isPhone ? (
      <Mark condition={condition} compact />
    ) : (
      <StatusBadge status={condition.label} tone={condition.tone} />
    );
  };
  const nodes = cluster.nodes.map((node): Column<Shard> => {
    const name = nodeName(cluster, node.id);
    return {
      id: String(node.id),
      header: <span title={name}>{name}</span>,
      minWidth: compact ? 64 : 120,
      cell: (shard) => <Mark condition={replicaCondition(shard, node)} compact={compact} />,
    };
  });
  const moves: Column<Shard> = {
    id: "move",
    header: "Move",
    grow: 2,
    minWidth: 160,
    hideBelow: "sm",
    wrap: true,
    cell: (shard) => describeMove(cluster, shard),
  };
  return [
    {
      id: "shard",
      header: "Shard",
      width: isPhone ? 54 : 64,
      cell: ({ id }) => (
        <AppLink
          href={paths.cluster({ shard: id, show })}
          display="block"
          lh="24px"
          fw={500}
          aria-label={`Shard ${id}`}
        >
          {id}
        </AppLink>
      ),
    },
    { id: "status", header: "Status", width: isPhone ? 56 : 124, cell: status },
    ...nodes,
    ...(cluster.shards.some(isMoving) ? [moves] : []),
    {
      id: "load",
      header: "Load",
      width: 80,
      align: "right",
      hideBelow: "sm",
      cell: ({ load = 0 }) => `${formatCount(load)}/s`,
    },
    {
      id: "applied",
      header: "Applied",
      width: 100,
      align: "right",
      hideBelow: "lg",
      cell: ({ applied }) => formatCount(applied),
    },
    { id: "agreed", header: "Replicas agree", width: 140, align: "right", hideBelow: "md", cell: describeAgreement },
  ];
}

export function Shards({ cluster }: { cluster: Cluster }): ReactNode {
  const [params, setParams] = useUrlState();
  const isPhone = useMediaQuery("(max-width: 47.99em)", false, { getInitialValueInEffect: false });
  const unhealthy = cluster.shards.filter((shard) => shardCondition(cluster, shard).tone !== "success");
  const busiest = cluster.shards.toSorted((one, other) => (other.load ?? 0) - (one.load ?? 0));
  const show = params.show === "unhealthy" || params.show === "busiest" ? params.show : "all";
  const selected = cluster.shards.find(({ id }) => String(id) === params.shard);
  return (
    <Section
      flush
      title="Shards"
      description={
        <Text span inherit>
          <Crown size={11} /> leader, <Circle size={11} /> follower. Select a shard for details.
        </Text>
      }
      actions={
        <SegmentedControl
          size="xs"
          aria-label="Shards to show"
          value={show}
          onChange={(value) => setParams({ show: value === "all" ? null : value })}
          data={[
            { value: "all", label: `All (${formatCount(cluster.shards.length)})` },
            { value: "unhealthy", label: `Not healthy (${formatCount(unhealthy.length)})` },
            { value: "busiest", label: "Busiest first" },
          ]}
        />
      }
    >
      <DataTable
        label="Shards"
        rows={{ all: cluster.shards, unhealthy, busiest }[show]}
        columns={columns(cluster, isPhone, params.show)}
        rowId={({ id }) => String(id)}
        activeId={params.shard}
        onRowClick={({ id }) => setParams({ shard: id })}
        maxHeight={496}
        empty={<EmptyState icon={CircleCheck} title="All shards are healthy" />}
      />
      {selected && <ShardDrawer cluster={cluster} shard={selected} onClose={() => setParams({ shard: null })} />}
    </Section>
  );
}
