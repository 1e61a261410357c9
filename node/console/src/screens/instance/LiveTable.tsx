// Shows a live list as a table, and the state of its stream.
import { Button, Group, Text } from "@mantine/core";
import { Archive, ArrowUp } from "lucide-react";
import { type ReactNode, useRef } from "react";
import { DataTable, type DataTableProps } from "../../components/DataTable";
import { ErrorAlert } from "../../components/ErrorAlert";
import { QueryState } from "../../components/QueryState";
import { StatusBadge } from "../../components/StatusBadge";
import { formatCount } from "../../lib/format";
import classes from "./instance.module.css";
import type { Instance } from "./model";
import type { LiveList } from "./useLiveList";

export function StreamBadge<Item>({ list: { stream } }: { list: LiveList<Item> }): ReactNode {
  if (stream.status === "live") return <StatusBadge status="live" />;
  return stream.status === "reconnecting" && <StatusBadge status="reconnecting" />;
}

export function LiveTable<Item, Row>({ list, ...table }: { list: LiveList<Item> } & DataTableProps<Row>): ReactNode {
  const scroller = useRef<Element>(undefined);
  const isScrolled = (): boolean => (scroller.current?.scrollTop ?? 0) > 0;
  const showNew = (): void => {
    scroller.current?.scrollTo({ top: 0 });
    list.setHolding(false);
  };
  return (
    <QueryState query={list.query} rows={6}>
      {() => (
        <div className={classes.live}>
          {list.stream.status === "failed" && <ErrorAlert error={list.stream.error} />}
          <div
            onScrollCapture={({ target }) => {
              if (target instanceof Element) scroller.current = target;
              list.setHolding(isScrolled());
            }}
            onFocusCapture={() => list.setHolding(true)}
            onBlurCapture={() => list.setHolding(isScrolled())}
          >
            <DataTable more={list.query} {...table} />
          </div>
          {list.held > 0 && (
            <Button
              className={classes.held}
              size="xs"
              radius="xl"
              leftSection={<ArrowUp size={14} />}
              onClick={showNew}
            >
              Show {formatCount(list.held)} new
            </Button>
          )}
        </div>
      )}
    </QueryState>
  );
}

/** Marks the start of the retained history, if earlier steps were pruned. */
export function PrunedNote({ instance }: { instance: Instance }): ReactNode {
  if (instance.history_first <= 1) return null;
  return (
    <Group gap={8} wrap="nowrap" c="dimmed" className={classes.footnote}>
      <Archive size={14} />
      <Text size="sm">The history before turn {formatCount(instance.history_first)} was pruned.</Text>
    </Group>
  );
}
