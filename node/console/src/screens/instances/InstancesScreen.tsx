// The Instances screen: a filtered list, or a query over the states of one worker's instances.
import { SegmentedControl } from "@mantine/core";
import { type ReactElement, Suspense } from "react";
import { usePermissions } from "../../api/permissions";
import { lazyPart } from "../../components/lazyPart";
import { Forbidden, Loading } from "../../components/QueryState";
import { Page } from "../../components/Page";
import { useClock } from "../../lib/clock";
import { useUrlState } from "../../lib/navigation";
import { FILTER_PARAMS } from "./filters/filter";
import { FilterBar } from "./filters/FilterBar";
import { InstanceList } from "./InstanceList";

// The time bar would take the list over the size limit of the first load.
const StateQuery = lazyPart(async () => ({ default: (await import("./search/StateQuery")).StateQuery }));

const VIEWS = [
  { value: "list", label: "List" },
  { value: "query", label: "Query state" },
];

export default function InstancesScreen(): ReactElement {
  const [params, setParams] = useUrlState();
  const { can, workers } = usePermissions();
  const defaultWorker = can("read") ? undefined : workers("read")[0];
  const worker = params.worker || defaultWorker;
  const isQuery = params.view === "query";
  const effective = { ...params, worker };
  const clock = useClock();
  // A jump of the clock moves a recent period, and so changes the filter.
  const filterId = JSON.stringify([FILTER_PARAMS.map((name) => params[name]), params.last && clock(0)]);

  let content = <InstanceList key={filterId} params={effective} />;
  if (isQuery) content = <StateQuery params={effective} />;
  if (!can("read", worker)) content = <Forbidden permission="read" worker={worker} />;

  return (
    <Page
      title="Instances"
      actions={
        <SegmentedControl
          aria-label="View"
          data={VIEWS}
          value={isQuery ? "query" : "list"}
          onChange={(view) => setParams({ view: view === "query" ? view : null })}
        />
      }
    >
      {(can("read") || defaultWorker) && <FilterBar defaultWorker={defaultWorker} forStateQuery={isQuery} />}
      <Suspense fallback={<Loading />}>{content}</Suspense>
    </Page>
  );
}
