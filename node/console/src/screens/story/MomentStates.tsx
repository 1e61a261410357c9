// The states of all instances of a story at one moment.
import { Text } from "@mantine/core";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, type Schemas } from "../../api/client";
import { POLL_MS } from "../../api/queries";
import { type Column, DataTable } from "../../components/DataTable";
import { JsonPreview } from "../../components/JsonView";
import { AppLink, InstanceLink } from "../../components/links";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { option, troupe } from "../../lib/command";
import { formatCount, splitAddress } from "../../lib/format";
import { CopyCommand } from "../past/CopyCommand";
import { stepHref } from "../past/position";
import { inTurn, PAST_CACHE_MS } from "../past/queries";
import type { Entry } from "./model";

/** The node's limit for one request. */
const INSTANCES_MAX = 200;

function State({ last }: Pick<Schemas["InstanceAtView"], "last">): ReactNode {
  if (last?.state?.length)
    return <JsonPreview value={last.state.length > 1 ? last.state : last.state[0]} maxLength={300} />;
  return (
    <Text span size="sm" c="dimmed">
      {!last ? "Not started yet" : last.event.outcome === "taken" ? "No state" : `No state (${last.event.outcome})`}
    </Text>
  );
}

const COLUMNS: Column<Schemas["InstanceAtView"]>[] = [
  { id: "instance", header: "Instance", minWidth: 130, cell: ({ instance }) => <InstanceLink address={instance} /> },
  {
    id: "step",
    header: "Turn",
    width: 104,
    hideBelow: "sm",
    cell: ({ instance, last }) =>
      last && (
        <AppLink href={stepHref(splitAddress(instance), last.event.step)}>Turn {formatCount(last.event.step)}</AppLink>
      ),
  },
  { id: "state", header: "State", grow: 4, minWidth: 170, wrap: true, cell: ({ last }) => <State last={last} /> },
];

/** Shows the present if no message is selected. */
export function MomentStates({ moments, selected }: { moments: Entry[]; selected: Entry | undefined }): ReactNode {
  const all = [...new Set(moments.map(({ message }) => message.to))];
  // Of too many instances, keep those up to the one that the selected message reached.
  const end = Math.max(INSTANCES_MAX, all.indexOf(selected?.message.to ?? "") + 1);
  const body = { instances: all.slice(end - INSTANCES_MAX, end), at: selected?.message.id };
  const query = useQuery({
    queryKey: ["story", "moment", body],
    queryFn: ({ signal }) => inTurn(signal, (timeout) => api.POST("/v1/moments", { body, signal: timeout })),
    placeholderData: keepPreviousData,
    refetchInterval: selected ? false : POLL_MS * Math.ceil(body.instances.length / 20),
    staleTime: selected ? Infinity : 0,
    gcTime: PAST_CACHE_MS,
  });
  const description = selected
    ? `After ${selected.message.to} processed ${selected.message.kind}. No instance shows the effect of a turn that another has not taken yet.`
    : "Move the time bar to see all instances at one moment in the past.";
  const limit = all.length > INSTANCES_MAX ? ` Showing ${INSTANCES_MAX} of ${formatCount(all.length)} instances.` : "";
  return (
    <Section
      flush
      title={selected ? "States at this moment" : "States now"}
      description={description + limit}
      actions={<CopyCommand command={troupe("replay", body.instances, option("--at", body.at))} of="States" />}
    >
      <QueryState query={query} rows={3}>
        {({ instances }) => (
          <DataTable
            label="States"
            rows={instances}
            columns={COLUMNS}
            rowId={({ instance }) => instance}
            activeId={selected?.message.to}
            maxHeight={400}
          />
        )}
      </QueryState>
    </Section>
  );
}
