// Finds the instances of a worker by expressions on their present or past state.
import { Button, Stack } from "@mantine/core";
import { ScanSearch } from "lucide-react";
import { type ReactElement, useState } from "react";
import { EmptyState } from "../../../components/EmptyState";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { Section } from "../../../components/Section";
import { clusterNow } from "../../../lib/clock";
import { formatTime } from "../../../lib/format";
import { type UrlParams, useUrlState } from "../../../lib/navigation";
import { useTimeZone } from "../../../lib/time";
import { AmberFrame, MomentBar } from "../../past";
import { QueryForm } from "./QueryForm";
import { QueryResults } from "./QueryResults";
import { queryCommand, querySpec, type StateQuerySpec, unsupportedFilters } from "./request";
import { useScan } from "./useScan";

function NotStarted({ spec }: { spec: StateQuerySpec }): ReactElement {
  return (
    <Section>
      {spec.worker ? (
        <EmptyState title="Ready to run" icon={ScanSearch} command={queryCommand(spec)}>
          A query reads every instance of {spec.worker}, so it starts only when you run it. You can stop it at any time.
        </EmptyState>
      ) : (
        <EmptyState title="Choose a worker" icon={ScanSearch}>
          A query evaluates expressions on the state of each instance of one worker.
        </EmptyState>
      )}
    </Section>
  );
}

function Query({ params }: { params: UrlParams }): ReactElement {
  const [, setParams] = useUrlState();
  const [zone] = useTimeZone();
  const [startedMs, setStartedMs] = useState(clusterNow);
  const spec = querySpec(params, startedMs);
  const scan = useScan(spec);
  const run = (patch: UrlParams): void => {
    const now = clusterNow();
    setStartedMs(now);
    setParams(patch);
    scan.start(querySpec({ ...params, ...patch }, now));
  };
  // Once there are results, moving in time is a request for the same query at that time.
  const moveTo = (atMs: number | undefined): void =>
    (scan.status === "idle" ? setParams : run)({ at: atMs?.toString() });
  return (
    <AmberFrame
      active={spec.atMs !== undefined}
      notice={`Showing states at ${formatTime(spec.atMs ?? 0, zone)}`}
      onLive={() => moveTo(undefined)}
    >
      <Stack gap="md">
        <Section>
          <QueryForm params={params} onRun={run} />
        </Section>
        <MomentBar value={spec.atMs} onChange={moveTo} />
        <ErrorAlert error={scan.error} onRetry={scan.resume} />
        {scan.status === "idle" && <NotStarted spec={spec} />}
        {scan.status !== "idle" && (scan.status !== "failed" || scan.rows.length > 0) && (
          <QueryResults key={`${startedMs} ${JSON.stringify(spec)}`} spec={spec} scan={scan} />
        )}
      </Stack>
    </AmberFrame>
  );
}

/** Refuses a filter that the list has left in the URL, because a query without it would select other instances. */
export function StateQuery({ params }: { params: UrlParams }): ReactElement {
  const [, setParams] = useUrlState();
  const filters = unsupportedFilters(params);
  if (filters.length === 0) return <Query params={params} />;
  const remove = (): void => setParams(Object.fromEntries(filters.map(([param]) => [param, null])));
  return (
    <Section>
      <EmptyState
        title="These filters work only in the list"
        icon={ScanSearch}
        action={<Button onClick={remove}>Remove them</Button>}
      >
        A query cannot filter by {filters.map(([, name]) => name).join(" or ")}.
      </EmptyState>
    </Section>
  );
}
