// Moves to a step at which an expression is true.
import { Group, NativeSelect, Stack, Text } from "@mantine/core";
import { type ReactNode, useState } from "react";
import type { Schemas } from "../../api/client";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Section } from "../../components/Section";
import { troupe } from "../../lib/command";
import { formatCount } from "../../lib/format";
import { useUrlState } from "../../lib/navigation";
import { exampleExpression, EXPRESSION_HELP, ExpressionInput } from "./ExpressionInput";
import { toFunction } from "./expressions";
import { addressOf, searchSteps, type StepSearch } from "./queries";
import { TaskButton } from "./TaskButton";
import { type Task, useTask } from "./useTask";

const MODES = [
  { value: "first", label: "First match" },
  { value: "last", label: "Last match" },
  { value: "next", label: "Next match" },
  { value: "previous", label: "Previous match" },
];

function searchOf(mode: string, text: string, instance: Schemas["InstanceView"], step: number): StepSearch {
  return {
    find: mode === "last" || mode === "previous" ? "last" : "first",
    show: toFunction(text),
    from: Math.max(instance.history_first, mode === "next" ? step + 1 : 1),
    to: mode === "previous" ? step - 1 : instance.step,
  };
}

/** The task's data is the step that the search has reached, and finally the match. */
function describe({ status, data }: Task<number | null>): string {
  const at = data == null ? "" : ` at turn ${formatCount(data)}`;
  if (status === "running") return `Searching${at}…`;
  if (status === "stopped") return `Stopped${at}.`;
  if (status === "done") return data == null ? "No turn matches." : `Found a match${at}.`;
  return EXPRESSION_HELP;
}

/** The search runs on the node, on request. */
export function FindStep({ instance, step }: { instance: Schemas["InstanceView"]; step: number }): ReactNode {
  const [params, setParams] = useUrlState();
  const [text, setText] = useState(params.find ?? "");
  const [mode, setMode] = useState("first");
  const task = useTask<number | null>();
  const search = searchOf(mode, text.trim(), instance, step);

  const start = (): void => {
    setParams({ find: text }, { replace: true });
    task.start(async (signal, report) => {
      const found = search.from > search.to ? null : await searchSteps(instance, search, signal, report);
      if (found !== null) setParams({ step: found });
      return found;
    });
  };
  // The debugger has no relative search, so the command puts the bound in the condition.
  const bound = mode === "next" ? `w.step > ${step}` : mode === "previous" ? `w.step < ${step}` : undefined;
  const condition = bound ? `${bound} && (${search.show})(s, w)` : text.trim();
  return (
    <Section title="Find a turn">
      <Stack gap="xs">
        <Group gap="xs" align="flex-end">
          <ExpressionInput
            label="Condition"
            placeholder={`${exampleExpression(instance.state)} > 100`}
            value={text}
            onChange={setText}
            onSubmit={start}
          />
          <NativeSelect
            label="Go to"
            data={MODES}
            value={mode}
            onChange={(event) => setMode(event.currentTarget.value)}
          />
          <TaskButton
            label="Find"
            task={task}
            disabled={text.trim() === ""}
            command={troupe("debug", addressOf(instance), "--do", `${search.find} ${condition}`)}
            onStart={start}
          />
        </Group>
        <Text component="output" size="sm" c={task.status === "done" ? undefined : "dimmed"}>
          {describe(task)}
        </Text>
        <ErrorAlert error={task.error} />
      </Stack>
    </Section>
  );
}
