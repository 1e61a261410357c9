// The progress and the rows of a state query.
import { Alert, Button, Loader, Text } from "@mantine/core";
import { SearchX, Square, StepForward, Terminal } from "lucide-react";
import type { ReactElement } from "react";
import { CopyIcon } from "../../../components/CopyIcon";
import { type Column, DataTable } from "../../../components/DataTable";
import { EmptyState } from "../../../components/EmptyState";
import { JsonPreview } from "../../../components/JsonView";
import { InstanceLink } from "../../../components/links";
import { Section } from "../../../components/Section";
import { StatusBadge } from "../../../components/StatusBadge";
import { Time } from "../../../components/Time";
import { plural, splitAddress } from "../../../lib/format";
import { paths } from "../../../lib/paths";
import { BulkActions } from "../bulk/BulkActions";
import { SelectionSummary, useSelection } from "../bulk/selection";
import { Toolbar } from "../Toolbar";
import { isGrouped, queryCommand, type ResultRow, type StateQuerySpec } from "./request";
import type { Group, Scan } from "./useScan";

function columnsFor({ columns: expressions, table }: StateQuerySpec): Column<ResultRow>[] {
  const key = { id: "key", header: "Key", minWidth: 120, cell: (row: ResultRow) => <JsonPreview value={row.key} /> };
  const whole = table ? "Row" : "State";
  return [
    { id: "instance", header: "Instance", minWidth: 140, cell: (row) => <InstanceLink address={row.address} /> },
    { id: "status", header: "Status", width: 136, hideBelow: "sm", cell: (row) => <StatusBadge status={row.status} /> },
    ...(table ? [key] : []),
    ...expressions.map((expression, index) => ({
      id: `value-${index}`,
      header: expression === "s" ? whole : expression,
      minWidth: 120,
      grow: expressions.length === 1 ? 3 : 1,
      cell: (row: ResultRow) => <JsonPreview value={row.values[index]} />,
    })),
    { id: "started", header: "Started", width: 104, hideBelow: "md", cell: (row) => <Time ms={row.startedMs} /> },
  ];
}

function groupColumns({ by, sum, table }: StateQuerySpec): Column<Group>[] {
  const columns: (Column<Group> | false)[] = [
    by !== undefined && {
      id: "value",
      header: by,
      minWidth: 140,
      cell: (it) => <JsonPreview value={JSON.parse(it.json)} />,
    },
    { id: "count", header: table ? "Rows" : "Instances", minWidth: 100, cell: (it) => it.count },
    sum !== undefined && { id: "sum", header: `Sum of ${sum}`, minWidth: 120, cell: (it) => it.sum },
  ];
  return columns.filter((column) => column !== false);
}

function ScanProgress({ scan }: { scan: Scan }): ReactElement {
  const { status, rows, groups, totals } = scan;
  const matches = groups.reduce((count, group) => count + group.count, rows.length);
  const isPartial = status === "stopped" || status === "failed";
  return (
    <>
      {status === "running" && <Loader size="xs" />}
      <Text size="sm" c="dimmed" role="status">
        {isPartial && "Stopped: "}
        {plural(matches, "match", "matches")} in {plural(totals.looked_at, "instance")}
        {status !== "done" && " so far"}
      </Text>
      {status !== "done" && (
        <Button
          variant="default"
          size="compact-sm"
          leftSection={isPartial ? <StepForward size={14} /> : <Square size={12} />}
          onClick={isPartial ? scan.resume : scan.stop}
        >
          {isPartial ? "Continue" : "Stop"}
        </Button>
      )}
    </>
  );
}

function Omissions({ scan: { totals, firstThrown }, unit }: { scan: Scan; unit: string }): ReactElement {
  return (
    <>
      {totals.threw > 0 && (
        <Alert color="yellow" radius={0} py="xs" style={{ overflowWrap: "anywhere" }}>
          Omitted {plural(totals.threw, unit)} for which an expression threw an error. The first was {firstThrown}
        </Alert>
      )}
      {totals.gone > 0 && (
        <Alert color="yellow" radius={0} py="xs">
          Omitted {plural(totals.gone, "instance")} whose history at that time has been pruned.
        </Alert>
      )}
    </>
  );
}

export function QueryResults({ spec, scan }: { spec: StateQuerySpec; scan: Scan }): ReactElement {
  const selection = useSelection();
  const disabledReason = spec.atMs === undefined ? undefined : "Return to the present to make changes";
  const empty = (
    <EmptyState title={scan.status === "done" ? "No instances match" : "No matches so far"} icon={SearchX}>
      The filter expression is true for none of the scanned instances.
    </EmptyState>
  );
  return (
    <Section flush>
      <Toolbar
        actions={
          <>
            <CopyIcon value={queryCommand(spec)} label="Copy as command" icon={Terminal} />
            <BulkActions
              selected={selection.addresses}
              candidates={scan.rows.filter(({ address }) => selection.selected[address])}
              disabledReason={disabledReason}
            />
          </>
        }
      >
        <ScanProgress scan={scan} />
        {selection.addresses.length > 0 && <SelectionSummary selection={selection} />}
      </Toolbar>
      <Omissions scan={scan} unit={spec.table ? "row" : "instance"} />
      {isGrouped(spec) ? (
        <DataTable
          label="Query results"
          rows={scan.groups}
          columns={groupColumns(spec)}
          rowId={(group) => group.json}
          empty={empty}
        />
      ) : (
        <DataTable
          label="Query results"
          rows={scan.rows}
          columns={columnsFor(spec)}
          rowId={(row) => (spec.table ? `${row.address} ${JSON.stringify(row.key)}` : row.address)}
          rowHref={({ address }) => paths.instance(splitAddress(address).name, splitAddress(address).key)}
          selection={spec.table ? undefined : selection}
          empty={empty}
        />
      )}
    </Section>
  );
}
