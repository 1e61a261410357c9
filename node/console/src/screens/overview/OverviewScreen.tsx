// The Overview screen: totals, failures, activity and counts for the namespace.
import { Group, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { api, type Schemas } from "../../api/client";
import { usePermissions } from "../../api/permissions";
import { POLL_MS } from "../../api/queries";
import { AppLink } from "../../components/links";
import { Page } from "../../components/Page";
import { Forbidden, QueryState } from "../../components/QueryState";
import { paths } from "../../lib/paths";
import { useLetterCounts } from "../dead-letters/letters";
import { countOf, useCounts } from "../instances/counts";
import { Activity } from "./Activity";
import { FailingServices } from "./FailingServices";
import { Failures } from "./Failures";
import { FirstRun } from "./FirstRun";
import { Totals } from "./Totals";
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

function Restricted({ workers }: { workers: string[] }): ReactElement {
  return (
    <>
      <Forbidden permission="read" />
      {workers.length > 0 && (
        <Group gap="sm" justify="center">
          <Text size="sm">You can read the instances of:</Text>
          {workers.map((worker) => (
            <AppLink key={worker} href={paths.instances({ worker })}>
              {worker}
            </AppLink>
          ))}
        </Group>
      )}
    </>
  );
}

export default function OverviewScreen(): ReactElement {
  const permissions = usePermissions();
  const counts = useCounts();
  return (
    <Page title="Overview">
      {permissions.can("read") ? (
        <QueryState query={counts} rows={8}>
          {({ workers }) => (countOf(workers) > 0 ? <Dashboard workers={workers} /> : <WithoutInstances />)}
        </QueryState>
      ) : (
        <Restricted workers={permissions.workers("read")} />
      )}
    </Page>
  );
}
