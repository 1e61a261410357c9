// Evaluates an expression at a step, or before one statement of its turn.
import { Button, Group, Stack, Text, TextInput } from "@mantine/core";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { type ReactNode, useState } from "react";
import type { Schemas } from "../../api/client";
import { ErrorAlert } from "../../components/ErrorAlert";
import { JsonView } from "../../components/JsonView";
import { Section } from "../../components/Section";
import { troupe } from "../../lib/command";
import { CopyCommand } from "./CopyCommand";
import { toFunction } from "./expressions";
import { addressOf, fetchStep, type InstanceName, PAST_CACHE_MS } from "./queries";

interface Props {
  instance: InstanceName;
  view: Schemas["StepView"];
  /** The index of the selected command. */
  selected: number | undefined;
}

/** Once submitted, the expression follows the time bar, like a debugger's watch. */
export function Evaluate({ instance, view, selected }: Props): ReactNode {
  const [text, setText] = useState("");
  const [watched, setWatched] = useState<string>();
  const { step } = view.event;
  const hasVariables = view.turn?.stacks != null;
  const command = hasVariables ? selected : undefined;
  const fallback = hasVariables ? "w.variables" : "s";
  const { data, error } = useQuery({
    queryKey: ["past", "evaluate", addressOf(instance), step, command, watched],
    queryFn: ({ signal }) => fetchStep(instance, step, signal, { show: toFunction(watched ?? ""), command }),
    enabled: watched !== undefined,
    placeholderData: keepPreviousData,
    staleTime: Infinity,
    gcTime: PAST_CACHE_MS,
  });
  const enter = command === undefined ? "" : `in; ${"next; ".repeat(command)}`;
  const script = `${enter}print ${text.trim() || fallback}`;
  const when = command === undefined ? "after this turn" : "before the selected statement";
  return (
    <Section
      title={hasVariables ? "Variables" : "Evaluate"}
      description={`Evaluates an expression ${when}. s is the state${hasVariables ? ", and local variables are in scope" : ""}.`}
    >
      <Stack gap="sm">
        <form
          onSubmit={(event) => {
            event.preventDefault();
            setWatched(text.trim() || fallback);
          }}
        >
          <Group gap={6} wrap="nowrap">
            <TextInput
              flex={1}
              aria-label="Expression to evaluate"
              classNames={{ input: "mono" }}
              spellCheck={false}
              placeholder={fallback}
              value={text}
              onChange={(event) => setText(event.currentTarget.value)}
            />
            <Button type="submit" variant="default">
              Evaluate
            </Button>
            <CopyCommand command={troupe("debug", addressOf(instance), "--at", step, "--do", script)} of="Evaluate" />
          </Group>
        </form>
        <ErrorAlert error={error} />
        {data?.threw != null && (
          <Text size="sm" c="red">
            The expression threw: {data.threw}
          </Text>
        )}
        {data?.value !== undefined && <JsonView value={data.value} label="Value" maxHeight={320} />}
      </Stack>
    </Section>
  );
}
