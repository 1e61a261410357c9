// A chart with a table of the same data. ECharts loads when the first chart is shown.
import { Button, Group, Skeleton } from "@mantine/core";
import { ChartColumn, Table2 } from "lucide-react";
import { type ReactNode, Suspense, useState } from "react";
import { type Column, DataTable } from "./DataTable";
import type { EChartProps } from "./EChart";
import { lazyPart } from "./lazyPart";

export type { ChartColors } from "./EChart";

const EChart = lazyPart(() => import("./EChart"));

export interface ChartProps extends Omit<EChartProps, "height"> {
  height?: number;
  /** The alternative for those who cannot use the chart. */
  table: { columns: string[]; rows: ReactNode[][] };
}

function ChartTable({ label, table, height }: Required<Pick<ChartProps, "label" | "table" | "height">>): ReactNode {
  const columns = table.columns.map((header, index): Column<ReactNode[]> => ({
    id: String(index),
    header,
    cell: (row) => row[index],
  }));
  return (
    <DataTable
      label={label}
      rows={table.rows}
      columns={columns}
      rowId={(_, index) => String(index)}
      maxHeight={Math.max(height, 240)}
    />
  );
}

export function Chart({ table, height = 240, ...chart }: ChartProps): ReactNode {
  const [asTable, setAsTable] = useState(false);
  return (
    <div style={{ minWidth: 0 }}>
      {asTable ? (
        <ChartTable label={chart.label} table={table} height={height} />
      ) : (
        <Suspense fallback={<Skeleton height={height} aria-busy />}>
          <EChart height={height} {...chart} />
        </Suspense>
      )}
      <Group justify="flex-end" mt={4}>
        <Button
          variant="subtle"
          color="gray"
          size="compact-xs"
          h={24}
          leftSection={asTable ? <ChartColumn size={13} /> : <Table2 size={13} />}
          onClick={() => setAsTable(!asTable)}
        >
          {asTable ? "Show as chart" : "Show as table"}
        </Button>
      </Group>
    </div>
  );
}
