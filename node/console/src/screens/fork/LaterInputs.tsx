// The messages and replies after the fork point, each of which the fork can keep, omit or replace.
import { Box, Button, Stack, Text } from "@mantine/core";
import { useInfiniteQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, type Schemas } from "../../api/client";
import { type Column, DataTable } from "../../components/DataTable";
import { EmptyState } from "../../components/EmptyState";
import { JsonPreview } from "../../components/JsonView";
import { AppLink } from "../../components/links";
import { QueryState } from "../../components/QueryState";
import { formatCount } from "../../lib/format";
import { stepHref } from "../past/position";
import { addressOf, type InstanceName } from "../past/queries";
import { omitKey, type Plan } from "./plan";
import { useValueDialog } from "./ValueDialog";

type Event = Schemas["HistoryEvent"];
type Choice = "Keep" | "Omit" | "Replace";

const CHOICES: Choice[] = ["Keep", "Omit", "Replace"];

function choiceOf({ without, replace }: Plan, { step }: Event): Choice {
  return without.includes(step) ? "Omit" : step in replace ? "Replace" : "Keep";
}

function Input({ event, plan }: { event: Event; plan: Plan }): ReactNode {
  const choice = choiceOf(plan, event);
  return (
    <Stack gap={0}>
      <Text size="xs" c="dimmed">
        {event.input}
        {event.from && ` from ${event.from}`}
      </Text>
      {event.message !== undefined && (
        <Text
          size="sm"
          td={choice === "Keep" ? undefined : "line-through"}
          c={choice === "Keep" ? undefined : "dimmed"}
        >
          <JsonPreview value={event.message} maxLength={160} />
        </Text>
      )}
      {choice === "Replace" && <JsonPreview value={plan.replace[event.step]} maxLength={160} />}
    </Stack>
  );
}

function columns(instance: InstanceName, plan: Plan, choose: (event: Event, choice: Choice) => void): Column<Event>[] {
  const buttons = (event: Event): ReactNode => (
    <Button.Group>
      {CHOICES.map((choice) => (
        <Button
          key={choice}
          size="compact-sm"
          variant={choice !== choiceOf(plan, event) ? "default" : choice === "Keep" ? "light" : "filled"}
          aria-label={`${choice} turn ${event.step}`}
          aria-pressed={choice === choiceOf(plan, event)}
          onClick={() => choose(event, choice)}
        >
          {choice}
        </Button>
      ))}
    </Button.Group>
  );
  return [
    {
      id: "step",
      header: "Turn",
      width: 68,
      cell: ({ step }) => <AppLink href={stepHref(instance, step)}>{formatCount(step)}</AppLink>,
    },
    {
      id: "input",
      header: "Input",
      minWidth: 204,
      wrap: true,
      cell: (event) => (
        <>
          <Input event={event} plan={plan} />
          <Box hiddenFrom="sm" my={4}>
            {buttons(event)}
          </Box>
        </>
      ),
    },
    { id: "choice", header: "In the fork", width: 204, hideBelow: "sm", cell: buttons },
  ];
}

interface Props {
  instance: InstanceName;
  step: number;
  plan: Plan;
  onChange: (patch: Partial<Plan>) => void;
}

/** Lists the inputs after `step`. */
export function LaterInputs({ instance, step, plan, onChange }: Props): ReactNode {
  const [ask, dialog] = useValueDialog();
  const path = { name: instance.name, key: instance.key };
  const query = useInfiniteQuery({
    queryKey: ["fork", "inputs", addressOf(instance), step],
    queryFn: ({ pageParam: cursor, signal }) =>
      api.GET("/v1/workers/{name}/instances/{key}/history", {
        params: { path, query: { cursor, input: "message,reply" } },
        signal,
      }),
    initialPageParam: step + 1,
    getNextPageParam: ({ next }: Schemas["HistoryPage"]) => (next == null ? undefined : Number(next)),
  });
  const choose = (event: Event, choice: Choice): void => {
    const without = plan.without.filter((other) => other !== event.step);
    const replace = omitKey(plan.replace, event.step);
    if (choice !== "Replace")
      return onChange({ replace, without: choice === "Omit" ? [...without, event.step] : without });
    ask({
      title: `Replace the input of turn ${formatCount(event.step)}`,
      value: event.step in plan.replace ? plan.replace[event.step] : event.message,
      onSave: (value) => onChange({ without, replace: { ...replace, [event.step]: value } }),
    });
  };
  const empty = (
    <EmptyState title="No later inputs">
      The instance received no message or reply after turn {formatCount(step)}. Fork at an earlier turn, or add a
      message.
    </EmptyState>
  );
  return (
    <>
      <QueryState query={query}>
        {({ pages }) => (
          <DataTable
            label="Later inputs"
            rows={pages.flatMap((page) => page.events)}
            columns={columns(instance, plan, choose)}
            rowId={(event) => String(event.step)}
            more={query}
            maxHeight={380}
            empty={empty}
          />
        )}
      </QueryState>
      {dialog}
    </>
  );
}
