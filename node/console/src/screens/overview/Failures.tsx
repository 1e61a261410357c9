// The instances that need attention, grouped by error code and source line.
import { Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { CircleCheck } from "lucide-react";
import type { ReactElement } from "react";
import type { Schemas } from "../../api/client";
import { type Column, DataTable } from "../../components/DataTable";
import { EmptyState } from "../../components/EmptyState";
import { AppLink, InstanceLink } from "../../components/links";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { StatusBadge } from "../../components/StatusBadge";
import { Time } from "../../components/Time";
import { formatCount } from "../../lib/format";
import { paths } from "../../lib/paths";
import { handlerTerm } from "../../lib/terms";
import { ErrorLine } from "../instances/ErrorLine";
import { IndexingNotice } from "../instances/IndexingNotice";
import { deployedWorkerQuery } from "../send/program";
import { problemsQuery } from "./problems";

type Problem = Schemas["ProblemGroup"];

const listOf = ({ worker, id }: Problem): string => paths.instances({ worker, problem: id });

function Cause({ problem }: { problem: Problem }): ReactElement {
  return (
    <Stack gap={0} miw={0} w="100%">
      {problem.status === "unresolved" ? (
        <Text inherit truncate title={problem.message}>
          <span className="mono">{problem.code}</span> {problem.message}
        </Text>
      ) : (
        <ErrorLine error={problem} />
      )}
      <Text size="xs" c="dimmed" truncate>
        {problem.worker}
        {problem.file && ` at ${problem.file}:${problem.line}`}
      </Text>
    </Stack>
  );
}

function Status({ problem: { worker, status } }: { problem: Problem }): ReactElement {
  const isHandler = status === "handler-failed";
  const deployed = useQuery({ ...deployedWorkerQuery(worker), enabled: isHandler }).data;
  const label = isHandler && deployed ? `${handlerTerm(deployed.model).toLowerCase()} failed` : undefined;
  return <StatusBadge status={status} label={label} />;
}

const COLUMNS: Column<Problem>[] = [
  { id: "cause", header: "Error", grow: 4, minWidth: 180, wrap: true, cell: (row) => <Cause problem={row} /> },
  { id: "status", header: "Status", width: 150, hideBelow: "sm", cell: (row) => <Status problem={row} /> },
  {
    id: "latest",
    header: "Latest instance",
    width: 190,
    hideBelow: "md",
    cell: ({ worker, examples: [key] }) => key !== undefined && <InstanceLink name={worker} instanceKey={key} />,
  },
  { id: "last", header: "Last failure", width: 116, hideBelow: "sm", cell: (row) => <Time ms={row.last_ms} /> },
  {
    id: "instances",
    header: "Instances",
    width: 96,
    align: "right",
    cell: (row) => <AppLink href={listOf(row)}>{formatCount(row.instances)}</AppLink>,
  },
];

export function Failures(): ReactElement {
  const query = useQuery(problemsQuery);
  return (
    <QueryState query={query} rows={3}>
      {({ problems, indexing, is_more }) => (
        <Section
          title="Failures"
          description={is_more && "Only the largest groups are listed, and their counts are lower bounds."}
          flush
        >
          {indexing && <IndexingNotice />}
          <DataTable
            label="Failures"
            rows={problems}
            columns={COLUMNS}
            rowId={(row) => row.id}
            rowHref={listOf}
            maxHeight={360}
            empty={<EmptyState title="No instance has failed or needs attention" icon={CircleCheck} />}
          />
        </Section>
      )}
    </QueryState>
  );
}
