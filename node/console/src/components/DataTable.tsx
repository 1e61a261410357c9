// A table that draws only its visible rows and loads further pages on demand.
import { Checkbox, VisuallyHidden } from "@mantine/core";
import { useVirtualizer } from "@tanstack/react-virtual";
import {
  type CSSProperties,
  type KeyboardEvent,
  type MouseEvent,
  type ReactNode,
  useRef,
  useSyncExternalStore,
} from "react";
import { useGo } from "../lib/navigation";
import classes from "./DataTable.module.css";
import { EmptyState } from "./EmptyState";
import { LoadMore, type MoreRows } from "./LoadMore";

export interface Column<Row> {
  id: string;
  /** An empty header is replaced by `id` for screen readers. */
  header: ReactNode;
  cell: (row: Row) => ReactNode;
  /** A fixed width in pixels. Other columns share the remaining space in proportion to `grow`. */
  width?: number;
  grow?: number;
  minWidth?: number;
  align?: "right";
  /** Hides the column when the window is narrower than this breakpoint. */
  hideBelow?: keyof typeof BREAKPOINTS;
  /** Wraps long content instead of cutting it off. */
  wrap?: boolean;
}

export interface DataTableProps<Row> {
  /** The accessible name. */
  label: string;
  rows: Row[];
  columns: Column<Row>[];
  rowId: (row: Row, index: number) => string;
  rowHref?: (row: Row) => string | undefined;
  onRowClick?: (row: Row) => void;
  /** The id of the row to highlight. */
  activeId?: string;
  selection?: { selected: Record<string, boolean>; onChange: (selected: Record<string, boolean>) => void };
  more?: MoreRows;
  empty?: ReactNode;
  maxHeight?: number | string;
}

const BREAKPOINTS = { xs: 576, sm: 768, md: 992, lg: 1200, xl: 1408 };
const ROW_HEIGHT = 40;
const MIN_WIDTH = 96;
const CHECKBOX_WIDTH = 34;
const CONTROLS = "a, button, input, label, select, textarea";

function onResize(listener: () => void): () => void {
  addEventListener("resize", listener);
  return () => removeEventListener("resize", listener);
}

function layout<Row>(columns: Column<Row>[], selectable: boolean): CSSProperties {
  const least = columns.map(({ width, minWidth }) => width ?? minWidth ?? MIN_WIDTH);
  const tracks = columns.map(({ width, grow = 1 }, index) =>
    width ? `${width}px` : `minmax(${least[index]}px, ${grow}fr)`,
  );
  return {
    "--columns": (selectable ? [`${CHECKBOX_WIDTH}px`, ...tracks] : tracks).join(" "),
    minWidth: least.reduce((sum, width) => sum + width, selectable ? CHECKBOX_WIDTH + 16 : 16),
  } as CSSProperties;
}

function Cell<Row>({ column, role, children }: { column?: Column<Row>; role: string; children: ReactNode }): ReactNode {
  return (
    <div role={role} className={classes.cell} data-align={column?.align} data-wrap={column?.wrap || undefined}>
      {children}
    </div>
  );
}

interface BodyRowProps<Row> {
  row: Row;
  index: number;
  columns: Column<Row>[];
  table: DataTableProps<Row>;
  measure: (element: HTMLDivElement | null) => void;
}

/** Returns the selection with these rows added or removed. */
function withRows(selected: Record<string, boolean>, ids: string[], isSelected: boolean): Record<string, boolean> {
  const all = { ...selected, ...Object.fromEntries(ids.map((id) => [id, isSelected])) };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value));
}

function BodyRow<Row>({ row, index, columns, table, measure }: BodyRowProps<Row>): ReactNode {
  const { selection } = table;
  const id = table.rowId(row, index);
  const isSelected = selection?.selected[id] === true;
  const go = useGo();
  const href = table.rowHref?.(row);
  const isClickable = href !== undefined || table.onRowClick !== undefined;
  const activate = (event: MouseEvent | KeyboardEvent): void => {
    table.onRowClick?.(row);
    if (href && (event.ctrlKey || event.metaKey)) open(href);
    else if (href) go(href);
  };
  const onClick = (event: MouseEvent<HTMLElement>): void => {
    // React also passes on the clicks in dialogs and menus that a cell has opened.
    const { target, currentTarget } = event;
    const isOnRow = target instanceof Element && currentTarget.contains(target) && !target.closest(CONTROLS);
    if (isOnRow && !getSelection()?.toString()) activate(event);
  };
  const onKeyDown = (event: KeyboardEvent<HTMLElement>): void => {
    const { target, currentTarget, key } = event;
    if (target !== currentTarget) return;
    if (key === "Enter") activate(event);
    const next = { ArrowDown: currentTarget.nextSibling, ArrowUp: currentTarget.previousSibling }[key];
    if (!(next instanceof HTMLElement)) return;
    event.preventDefault();
    next.focus();
  };
  return (
    <div
      ref={measure}
      role="row"
      className={classes.row}
      aria-rowindex={index + 2}
      aria-current={id === table.activeId || undefined}
      data-index={index}
      data-active={id === table.activeId || isSelected || undefined}
      {...(isClickable && { "data-clickable": true, tabIndex: 0, onClick, onKeyDown })}
    >
      {selection && (
        <Cell role="cell">
          <Checkbox
            size="xs"
            aria-label={`Select ${id}`}
            checked={isSelected}
            onChange={() => selection.onChange(withRows(selection.selected, [id], !isSelected))}
          />
        </Cell>
      )}
      {columns.map((column) => (
        <Cell key={column.id} role="cell" column={column}>
          {column.cell(row)}
        </Cell>
      ))}
    </div>
  );
}

function HeaderRow<Row>({ columns, table }: { columns: Column<Row>[]; table: DataTableProps<Row> }): ReactNode {
  const { selection } = table;
  const ids = selection ? table.rows.map(table.rowId) : [];
  const count = ids.filter((id) => selection?.selected[id] === true).length;
  return (
    <div role="row" className={classes.row} aria-rowindex={1}>
      {selection && (
        <Cell role="columnheader">
          <VisuallyHidden>Selection</VisuallyHidden>
          <Checkbox
            size="xs"
            aria-label="Select all loaded rows"
            checked={count > 0 && count === ids.length}
            indeterminate={count > 0 && count < ids.length}
            onChange={() => selection.onChange(withRows(selection.selected, ids, count < ids.length))}
          />
        </Cell>
      )}
      {columns.map((column) => (
        <Cell key={column.id} role="columnheader" column={column}>
          {column.header || <VisuallyHidden>{column.id}</VisuallyHidden>}
        </Cell>
      ))}
    </div>
  );
}

export function DataTable<Row>(props: DataTableProps<Row>): ReactNode {
  const { label, rows, rowId, selection, more, empty, maxHeight = "max(360px, 100dvh - 250px)" } = props;
  const scroller = useRef<HTMLDivElement>(null);
  const windowWidth = useSyncExternalStore(onResize, () => innerWidth);
  const columns = props.columns.filter(({ hideBelow }) => !hideBelow || windowWidth >= BREAKPOINTS[hideBelow]);
  const virtualizer = useVirtualizer({
    count: rows.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => ROW_HEIGHT,
    overscan: 12,
    useFlushSync: false,
  });
  const items = virtualizer.getVirtualItems();
  if (rows.length === 0 && !more?.hasNextPage) return empty ?? <EmptyState title="Nothing to show" />;
  return (
    <div ref={scroller} className={classes.scroller} style={{ maxHeight }} tabIndex={0}>
      <div
        role="table"
        aria-label={label}
        aria-rowcount={more?.hasNextPage ? -1 : rows.length + 1}
        style={layout(columns, selection !== undefined)}
      >
        <div role="rowgroup" className={classes.head}>
          <HeaderRow columns={columns} table={props} />
        </div>
        <div role="rowgroup" style={{ height: virtualizer.getTotalSize(), paddingTop: items[0]?.start }}>
          {items.map(({ index }) => {
            const row = rows[index];
            return (
              row !== undefined && (
                <BodyRow
                  key={rowId(row, index)}
                  row={row}
                  index={index}
                  columns={columns}
                  table={props}
                  measure={virtualizer.measureElement}
                />
              )
            );
          })}
        </div>
      </div>
      {more?.hasNextPage && (
        <LoadMore more={more} count={rows.length} isNearEnd={(items.at(-1)?.index ?? 0) >= rows.length - 1} />
      )}
    </div>
  );
}
