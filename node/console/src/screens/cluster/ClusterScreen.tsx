// The health of the cluster: its problems, nodes, groups, shards and backlog.
import { Alert, Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { CircleAlert, Info, TriangleAlert } from "lucide-react";
import type { ReactNode } from "react";
import { api } from "../../api/client";
import { POLL_MS, useInfo } from "../../api/queries";
import { CommandLine } from "../../components/CommandLine";
import { ErrorText } from "../../components/ErrorAlert";
import { Facts } from "../../components/Facts";
import { Page } from "../../components/Page";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { StatusBadge } from "../../components/StatusBadge";
import { formatCount, plural } from "../../lib/format";
import { TONE_COLORS } from "../../lib/status";
import { Backlog } from "./Backlog";
import { Backups } from "./Backups";
import { type Finding, findProblems } from "./findings";
import { Groups } from "./Groups";
import { type Cluster, isMoving, nodeName, sortNodes, totalLoad } from "./model";
import { Nodes } from "./Nodes";
import { Rebalance } from "./Rebalance";
import { Shards } from "./Shards";

const ICONS = { danger: CircleAlert, warning: TriangleAlert, info: Info };
const MOVING_POLL_MS = 1000;

function Health({ cluster }: { cluster: Cluster }): ReactNode {
  const severity = findProblems(cluster)[0]?.severity;
  if (severity === "danger") return <StatusBadge status="needs attention" tone="danger" />;
  return severity === "warning" ? <StatusBadge status="degraded" tone="warning" /> : <StatusBadge status="healthy" />;
}

function Problem({ finding: { severity, title, fix, commands } }: { finding: Finding }): ReactNode {
  const Icon = ICONS[severity];
  return (
    <Alert color={TONE_COLORS[severity]} role="status" icon={<Icon size={16} />} styles={{ body: { minWidth: 0 } }}>
      <Stack gap={4} align="flex-start">
        <Text inherit fw={600} style={{ overflowWrap: "anywhere" }}>
          <ErrorText text={title} />
        </Text>
        {fix}
        {commands?.map((command) => (
          <CommandLine key={command} command={command} />
        ))}
      </Stack>
    </Alert>
  );
}

function Summary({ cluster }: { cluster: Cluster }): ReactNode {
  const { nodes, shards } = cluster;
  const version = useInfo().data?.version;
  const count = (part: unknown[], all: unknown[]): string =>
    `${formatCount(part.length)} of ${formatCount(all.length)}`;
  return (
    <Section>
      <Facts
        items={[
          {
            label: "Reachable nodes",
            value: count(
              nodes.filter(({ state }) => state !== "silent"),
              nodes,
            ),
          },
          {
            label: "Shards with a leader",
            value: count(
              shards.filter(({ leader }) => leader != null),
              shards,
            ),
          },
          { label: "Replicas per shard", value: Math.min(cluster.replicas ?? 0, nodes.length) },
          { label: "Load", value: `${plural(totalLoad(cluster), "command")}/s` },
          { label: "Version", value: version && `${version}, semantics ${cluster.semantics}` },
        ]}
      />
    </Section>
  );
}

export default function ClusterScreen(): ReactNode {
  const query = useQuery({
    queryKey: ["cluster", "status"],
    queryFn: ({ signal }) => api.GET("/v1/cluster", { signal }),
    select: sortNodes,
    refetchInterval: ({ state }) => (state.data?.shards.some(isMoving) ? MOVING_POLL_MS : POLL_MS),
  });
  const { data } = query;
  return (
    <Page
      title="Cluster"
      badges={data && !query.error && <Health cluster={data} />}
      description={data && `The cluster “${data.name}”, as seen by ${nodeName(data, data.answered_by)}`}
      actions={<Rebalance />}
    >
      <QueryState query={query} rows={8}>
        {(cluster) => (
          <>
            {findProblems(cluster).map((finding) => (
              <Problem key={finding.title} finding={finding} />
            ))}
            <Summary cluster={cluster} />
            <Backups cluster={cluster} />
            <Nodes cluster={cluster} />
            <Groups cluster={cluster} />
            <Shards cluster={cluster} />
            <Backlog />
          </>
        )}
      </QueryState>
    </Page>
  );
}
