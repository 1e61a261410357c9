// The page of one instance: why it stands still, what it did, and the actions that repair it.
import { Button, Group } from "@mantine/core";
import { SearchX } from "lucide-react";
import { type ReactNode, useEffect } from "react";
import { CopyIcon } from "../../components/CopyIcon";
import { EmptyState } from "../../components/EmptyState";
import { Labels } from "../../components/Labels";
import { RouterLink } from "../../components/links";
import { Page, type PageProps } from "../../components/Page";
import { QueryState } from "../../components/QueryState";
import { StatusBadge } from "../../components/StatusBadge";
import { option, troupe } from "../../lib/command";
import { usePathParams, useUrlState } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { PastFrame } from "../past";
import { Actions } from "./Actions";
import { Diagnosis } from "./diagnosis/Diagnosis";
import { addressOf, type Instance, type Scope } from "./model";
import { type RunsQuery, useInstance, useRuns } from "./queries";
import { ALL_RUNS } from "./RunSelector";
import { Summary } from "./Summary";
import { InstanceTabs } from "./tabs/InstanceTabs";

function heading(name: string, key: string): Pick<PageProps, "title" | "breadcrumbs"> {
  return {
    title: `${name}/${key}`,
    breadcrumbs: [
      { label: "Instances", href: paths.instances() },
      { label: name, href: paths.instances({ worker: name }) },
    ],
  };
}

/** Resolves `?run=`. A run whose history is no longer retained falls back to the latest one. */
function useScope(instance: Instance, runs: RunsQuery): Scope {
  const [{ run }] = useUrlState();
  const isEarlier = run !== undefined && run !== ALL_RUNS && run !== instance.run;
  const earlier = runs.data?.pages.flatMap((page) => page.runs).find((found) => isEarlier && found.run === run);
  const { fetchNextPage } = runs;
  const isOnLaterPage = isEarlier && !earlier && runs.hasNextPage && !runs.isFetching && !runs.isError;
  useEffect(() => {
    if (isOnLaterPage) void fetchNextPage();
  }, [isOnLaterPage, fetchNextPage]);
  return run === ALL_RUNS ? {} : { run: earlier?.run ?? instance.run, earlier };
}

function InstancePage({ instance }: { instance: Instance }): ReactNode {
  const runs = useRuns(instance);
  const scope = useScope(instance, runs);
  return (
    <Page
      {...heading(instance.name, instance.key)}
      badges={
        <>
          <CopyIcon value={addressOf(instance)} label="Copy address" />
          <StatusBadge status={instance.status} />
          {instance.undoes && <StatusBadge status="undoing" />}
          <Labels labels={instance.labels} worker={instance.name} />
        </>
      }
      actions={<Actions instance={instance} scope={scope} />}
    >
      <Summary instance={instance} scope={scope} runs={runs} />
      <Diagnosis instance={instance} scope={scope} />
      <InstanceTabs instance={instance} scope={scope} />
    </Page>
  );
}

function Missing({ name, instanceKey }: { name: string; instanceKey: string }): ReactNode {
  return (
    <EmptyState
      icon={SearchX}
      title="No such instance"
      command={troupe("start", name, option("--key", instanceKey))}
      action={
        <Group gap={8} justify="center">
          <Button variant="default" component={RouterLink} href={paths.instances({ worker: name })}>
            List instances
          </Button>
          <Button variant="default" component={RouterLink} href={paths.send({ worker: name, key: instanceKey })}>
            Send a message
          </Button>
        </Group>
      }
    >
      It has not started yet, was erased, or ended and is no longer retained. This page updates when it starts.
    </EmptyState>
  );
}

export default function InstanceScreen(): ReactNode {
  const { name, key } = usePathParams("name", "key");
  const query = useInstance(name, key);
  const state = (
    <QueryState query={query} rows={8} notFound={<Missing name={name} instanceKey={key} />}>
      {(instance) => (
        <PastFrame>
          <InstancePage instance={instance} />
        </PastFrame>
      )}
    </QueryState>
  );
  return query.data ? state : <Page {...heading(name, key)}>{state}</Page>;
}
