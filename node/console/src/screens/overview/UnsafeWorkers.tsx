// The deployed workers whose stored programs have rules under which a retry can repeat a write.
import { Alert, List } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { TriangleAlert } from "lucide-react";
import { Fragment, type ReactElement } from "react";
import { AppLink } from "../../components/links";
import { paths } from "../../lib/paths";
import { problemsQuery } from "./problems";

/** Shows nothing if there are none. `Failures` reports an error of the query. */
export function UnsafeWorkers(): ReactElement | null {
  const workers = useQuery(problemsQuery).data?.unsafe_workers ?? [];
  if (workers.length === 0) return null;
  return (
    <Alert color="yellow" role="note" title="Workers with unsafe rules" icon={<TriangleAlert size={16} />}>
      <List size="sm" spacing={4} style={{ overflowWrap: "anywhere" }}>
        {[...new Set(workers.map((it) => it.message))].map((message) => (
          <List.Item key={message}>
            {workers
              .filter((it) => it.message === message)
              .map(({ worker }, at) => (
                <Fragment key={worker}>
                  {at > 0 && ", "}
                  <AppLink href={paths.worker(worker)} td="underline">
                    {worker}
                  </AppLink>
                </Fragment>
              ))}
            : {message}
          </List.Item>
        ))}
      </List>
    </Alert>
  );
}
