// The instances that match the filter, with the selection and the announcement of new rows.
import { Button, Text } from "@mantine/core";
import { ArrowUp, Boxes, RefreshCw, SearchX, Terminal } from "lucide-react";
import { type ReactElement, useState } from "react";
import { CopyIcon } from "../../components/CopyIcon";
import { DataTable } from "../../components/DataTable";
import { EmptyState } from "../../components/EmptyState";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { clusterNow } from "../../lib/clock";
import { troupe } from "../../lib/command";
import { formatCount, plural } from "../../lib/format";
import type { UrlParams } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { BulkActions } from "./bulk/BulkActions";
import type { Candidate } from "./bulk/resumable";
import { type Selection, SelectionSummary, useSelection } from "./bulk/selection";
import { INSTANCE_COLUMNS } from "./columns";
import { countOf, useCounts } from "./counts";
import { ClearFilters } from "./filters/controls";
import { FILTER_PARAMS, filterOptions, type InstanceFilter, instanceFilter, isUnfiltered } from "./filters/filter";
import { IndexingNotice } from "./IndexingNotice";
import { Toolbar } from "./Toolbar";
import { addressOf, type InstanceList as List, useInstanceList } from "./useInstanceList";

function NoInstances({ filter }: { filter: InstanceFilter }): ReactElement {
  if (isUnfiltered({ ...filter, worker: undefined })) {
    return (
      <EmptyState title="No instances yet" icon={Boxes} command={troupe("send", filter.worker ?? "WORKER", "{}")}>
        An instance starts when its worker receives a message.
      </EmptyState>
    );
  }
  return (
    <EmptyState title="No instances match" icon={SearchX} action={<ClearFilters names={FILTER_PARAMS} />}>
      Matching instances appear here as soon as there are any.
    </EmptyState>
  );
}

/** The node keeps counts by worker and status only, and counts cancelled instances as killed. */
function Total({ filter, list }: { filter: InstanceFilter; list: List }): ReactElement {
  const workers = useCounts().data?.workers.filter(({ name }) => !filter.worker || name === filter.worker);
  const isCounted = filter.status !== "cancelled" && isUnfiltered({ ...filter, worker: undefined, status: undefined });
  const loaded = list.rows.filter((row) => !row.isOutdated).length;
  let text = plural(loaded, "instance");
  if (list.query.hasNextPage) {
    text = workers && isCounted ? plural(countOf(workers, filter.status), "instance") : `${text} so far`;
  }
  return (
    <Text size="sm" c="dimmed">
      {text}
    </Text>
  );
}

function Changes({ list, onShow }: { list: List; onShow: () => void }): ReactElement {
  const count = list.arrivals.length;
  const hasOutdated = list.rows.some((row) => row.isOutdated);
  return (
    <div role="status">
      {(count > 0 || hasOutdated) && (
        <Button
          variant="light"
          size="compact-sm"
          leftSection={count > 0 ? <ArrowUp size={14} /> : <RefreshCw size={14} />}
          onClick={onShow}
        >
          {count > 0 ? `Show ${formatCount(count)}${list.hasMoreArrivals ? "+" : ""} new` : "Refresh"}
        </Button>
      )}
    </div>
  );
}

/** Returns the instances to which a bulk action applies, if the list has the current status of each. */
function candidates(list: List, { addresses, selected }: Selection): Candidate[] | undefined {
  const current = [...list.arrivals, ...list.rows.filter((row) => !row.isOutdated)];
  if (addresses.length === 0) return list.query.hasNextPage || list.hasMoreArrivals ? undefined : current;
  const ticked = current.filter((row) => selected[addressOf(row)]);
  return ticked.length === addresses.length ? ticked : undefined;
}

interface SnapshotProps {
  filter: InstanceFilter;
  openedMs: number;
  selection: Selection;
  onReopen: (ms: number) => void;
}

function Snapshot({ filter, openedMs, selection, onReopen }: SnapshotProps): ReactElement {
  const list = useInstanceList(filter, openedMs);
  // The estimate of the cluster's time may be slightly behind.
  const show = (): void =>
    onReopen(Math.max(clusterNow() + 1, openedMs + 1, ...list.arrivals.map((row) => row.started_ms + 1)));
  const command = troupe("list", filter.worker, "--order", "newest", filterOptions(filter));
  return (
    <QueryState query={list.query} rows={10}>
      {() => (
        <Section flush>
          <Toolbar
            actions={
              <>
                <CopyIcon value={command} label="Copy as command" icon={Terminal} />
                <BulkActions selected={selection.addresses} filter={filter} candidates={candidates(list, selection)} />
              </>
            }
          >
            {selection.addresses.length > 0 ? (
              <SelectionSummary selection={selection} />
            ) : (
              <Total filter={filter} list={list} />
            )}
            <Changes list={list} onShow={show} />
          </Toolbar>
          {list.isIndexing && <IndexingNotice />}
          <DataTable
            label="Instances"
            rows={list.rows}
            columns={INSTANCE_COLUMNS}
            rowId={addressOf}
            rowHref={(row) => paths.instance(row.name, row.key)}
            selection={selection}
            more={list.query}
            maxHeight="max(360px, 100dvh - 256px)"
            empty={<NoInstances filter={filter} />}
          />
        </Section>
      )}
    </QueryState>
  );
}

/** Remount this when the filter changes, so that no hidden row stays selected. */
export function InstanceList({ params }: { params: UrlParams }): ReactElement {
  // The bound is exclusive, and on a manual clock many runs have started exactly now.
  const [openedMs, setOpenedMs] = useState(() => clusterNow() + 1);
  const selection = useSelection();
  const filter = instanceFilter(params, openedMs - 1);
  return <Snapshot key={openedMs} filter={filter} openedMs={openedMs} selection={selection} onReopen={setOpenedMs} />;
}
