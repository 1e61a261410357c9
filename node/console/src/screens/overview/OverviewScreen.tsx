// The Overview screen: totals, failures, activity and counts for the namespace.
import { useQuery } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { api, type Schemas } from "../../api/client";
import { POLL_MS } from "../../api/queries";
import { Page } from "../../components/Page";
import { QueryState } from "../../components/QueryState";
import { useLetterCounts } from "../dead-letters/letters";
import { countOf, useCounts } from "../instances/counts";
import { Activity } from "./Activity";
import { FailingServices } from "./FailingServices";
import { Failures } from "./Failures";
import { FirstRun } from "./FirstRun";
import { Totals } from "./Totals";
import { UndeclaredHosts } from "./UndeclaredHosts";
import { UnsafeWorkers } from "./UnsafeWorkers";
import { WorkerCounts } from "./WorkerCounts";

function Dashboard({ workers }: { workers: Schemas["CountView"][] }): ReactElement {
  return (
    <>
      <Totals workers={workers} />
      <Activity />
      <Failures />
      <FailingServices />
      <WorkerCounts workers={workers} />
    </>
  );
}

/** Follows the user through the first deploy. Dead letters are shown even if no instance has started. */
function WithoutInstances(): ReactElement {
  const letters = useLetterCounts({}).data?.letters;
  const deployed = useQuery({
    queryKey: ["overview", "workers"],
    queryFn: ({ signal }) => api.GET("/v1/programs", { signal }),
    refetchInterval: POLL_MS,
  });
  if (letters) return <Dashboard workers={[]} />;
  return (
    <QueryState query={deployed}>
      {({ workers }) => <FirstRun worker={workers.find(({ reactive }) => !reactive)?.name} />}
    </QueryState>
  );
}

export default function OverviewScreen(): ReactElement {
  const counts = useCounts();
  return (
    <Page title="Overview">
      <UnsafeWorkers />
      <UndeclaredHosts />
      <QueryState query={counts} rows={8}>
        {({ workers }) => (countOf(workers) > 0 ? <Dashboard workers={workers} /> : <WithoutInstances />)}
      </QueryState>
    </Page>
  );
}
