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
import { queryCommand, type ResultRow, type StateQuerySpec } from "./request";
import type { Scan } from "./useScan";

function columnsFor(expressions: string[]): Column<ResultRow>[] {
  return [
    { id: "instance", header: "Instance", minWidth: 140, cell: (row) => <InstanceLink address={row.address} /> },
    { id: "status", header: "Status", width: 136, hideBelow: "sm", cell: (row) => <StatusBadge status={row.status} /> },
    ...expressions.map((expression, index) => ({
      id: `value-${index}`,
      header: expression === "s" ? "State" : expression,
      minWidth: 120,
      grow: expressions.length === 1 ? 3 : 1,
      cell: (row: ResultRow) => <JsonPreview value={row.values[index]} />,
    })),
    { id: "started", header: "Started", width: 104, hideBelow: "md", cell: (row) => <Time ms={row.startedMs} /> },
  ];
}

function ScanProgress({ scan }: { scan: Scan }): ReactElement {
  const { status, rows, totals } = scan;
  const isPartial = status === "stopped" || status === "failed";
  return (
    <>
      {status === "running" && <Loader size="xs" />}
      <Text size="sm" c="dimmed" role="status">
        {isPartial && "Stopped: "}
        {plural(rows.length, "match", "matches")} in {plural(totals.looked_at, "instance")}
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

function Omissions({ scan: { totals, firstThrown } }: { scan: Scan }): ReactElement {
  return (
    <>
      {totals.threw > 0 && (
        <Alert color="yellow" radius={0} py="xs" style={{ overflowWrap: "anywhere" }}>
          Omitted {plural(totals.threw, "instance")} for which an expression threw an error. The first was {firstThrown}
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
      <Omissions scan={scan} />
      <DataTable
        label="Query results"
        rows={scan.rows}
        columns={columnsFor(spec.columns)}
        rowId={(row) => row.address}
        rowHref={({ address }) => paths.instance(splitAddress(address).name, splitAddress(address).key)}
        selection={selection}
        empty={
          <EmptyState title={scan.status === "done" ? "No instances match" : "No matches so far"} icon={SearchX}>
            The filter expression is true for none of the scanned instances.
          </EmptyState>
        }
      />
    </Section>
  );
}
