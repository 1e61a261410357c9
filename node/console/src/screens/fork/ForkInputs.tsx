// Describes a fork with other inputs, and runs it.
import { Checkbox, Grid, Group, NativeSelect, NumberInput, Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { type ReactNode, useState } from "react";
import { api, type Schemas } from "../../api/client";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Section } from "../../components/Section";
import { formatCount } from "../../lib/format";
import { useUrlState } from "../../lib/navigation";
import { parseStep } from "../past/position";
import { addressOf, type InstanceName } from "../past/queries";
import { TaskButton } from "../past/TaskButton";
import { useTask } from "../past/useTask";
import { Additions } from "./Additions";
import { ForkResult } from "./ForkResult";
import { LaterInputs } from "./LaterInputs";
import { forkCommand, usePlan } from "./plan";

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
const DURATIONS = [
  { value: "", label: "To the last turn" },
  { value: "1m", label: "1 minute", ms: MINUTE_MS },
  { value: "1h", label: "1 hour", ms: 60 * MINUTE_MS },
  { value: "1d", label: "1 day", ms: DAY_MS },
  { value: "7d", label: "7 days", ms: 7 * DAY_MS },
  { value: "30d", label: "30 days", ms: 30 * DAY_MS },
];
/** Without a step in the URL, the fork starts at most this many steps before the latest. */
const DEFAULT_STEPS_BACK = 20;

/** Returns the time of a step, or `undefined` while it loads or if it is not retained. */
function useStepTime({ name, key }: InstanceName, step: number): { ms: number | undefined; isPending: boolean } {
  const params = { path: { name, key }, query: { cursor: step, limit: 1 } };
  const { data, isPending } = useQuery({
    queryKey: ["fork", "time", name, key, step],
    queryFn: ({ signal }) => api.GET("/v1/workers/{name}/instances/{key}/history", { params, signal }),
  });
  return { ms: data?.events[0]?.at_ms, isPending };
}

function ForkPoint({ instance, step }: { instance: Schemas["InstanceView"]; step: number }): ReactNode {
  const [, setParams] = useUrlState();
  // Typing `25` passes through `2`, which must not move the fork point.
  const [typed, setTyped] = useState<number | string>();
  const confirm = (): void => {
    const next = parseStep(String(typed));
    if (next !== undefined)
      setParams({ step: Math.min(Math.max(next, instance.history_first), instance.step) }, { replace: true });
    setTyped(undefined);
  };
  return (
    <NumberInput
      label="Fork after turn"
      description={`${formatCount(instance.history_first)} to ${formatCount(instance.step)}`}
      allowDecimal={false}
      allowNegative={false}
      hideControls
      value={typed ?? step}
      onChange={setTyped}
      onBlur={confirm}
      onKeyDown={(event) => event.key === "Enter" && confirm()}
    />
  );
}

interface SettingsProps {
  instance: Schemas["InstanceView"];
  step: number;
  live: boolean;
  /** Omitting or replacing an input implies that the others are delivered. */
  isLiveImplied: boolean;
}

function Settings({ instance, step, live, isLiveImplied }: SettingsProps): ReactNode {
  const [params, setParams] = useUrlState();
  return (
    <Section title="Fork">
      <Stack gap="sm">
        <Group grow align="flex-start" gap="sm">
          <ForkPoint instance={instance} step={step} />
          <NativeSelect
            label="Simulate"
            description="In virtual time"
            data={DURATIONS.map(({ value, label }) => ({ value, label }))}
            value={params.for ?? ""}
            onChange={(event) => setParams({ for: event.currentTarget.value }, { replace: true })}
          />
        </Group>
        <Checkbox
          label="Deliver the external inputs that arrived later"
          checked={live}
          disabled={isLiveImplied}
          onChange={(event) =>
            setParams({ live: event.currentTarget.checked ? undefined : "false" }, { replace: true })
          }
        />
      </Stack>
    </Section>
  );
}

/** The fork runs on request, in a sandbox on the node. */
export function ForkInputs({ instance }: { instance: Schemas["InstanceView"] }): ReactNode {
  const [params] = useUrlState();
  const [defaultStep] = useState(Math.max(instance.history_first, instance.step - DEFAULT_STEPS_BACK));
  const step = Math.min(parseStep(params.step) ?? defaultStep, instance.step);
  const [plan, updatePlan] = usePlan(step);
  const [start, end] = [useStepTime(instance, step), useStepTime(instance, instance.step)];
  const task = useTask<{ request: Schemas["ForkRequest"]; view: Schemas["ForkView"] }>();

  const isLiveImplied = plan.without.length > 0 || Object.keys(plan.replace).length > 0;
  const live = isLiveImplied || params.live !== "false";
  const recordedMs = start.ms === undefined || end.ms === undefined ? 0 : end.ms - start.ms;
  const forMs =
    DURATIONS.find(({ value }) => value === params.for)?.ms ?? (Math.ceil(recordedMs / MINUTE_MS) + 1) * MINUTE_MS;
  const request = { at: String(step), for_ms: forMs, live, ...plan };
  const path = { name: instance.name, key: instance.key };
  const run = (): void =>
    task.start(async (signal) => ({
      request,
      view: await api.POST("/v1/workers/{name}/instances/{key}/fork", { params: { path }, body: request, signal }),
    }));
  const isOutdated = task.data && JSON.stringify(task.data.request) !== JSON.stringify(request);
  return (
    <Stack>
      <Grid gap="md">
        <Grid.Col span={{ base: 12, lg: 5 }}>
          <Stack>
            <Settings instance={instance} step={step} live={live} isLiveImplied={isLiveImplied} />
            <Additions instance={instance} plan={plan} onChange={updatePlan} />
          </Stack>
        </Grid.Col>
        <Grid.Col span={{ base: 12, lg: 7 }}>
          <Section
            flush
            title="Later inputs"
            description={`Inputs after turn ${formatCount(step)}. Workers that run in the fork send their own messages instead.`}
          >
            <LaterInputs instance={instance} step={step} plan={plan} onChange={updatePlan} />
          </Section>
        </Grid.Col>
      </Grid>
      <Group gap="sm">
        <TaskButton
          label="Run fork"
          task={task}
          disabled={start.isPending || end.isPending}
          command={forkCommand(addressOf(instance), request)}
          onStart={run}
        />
        <Text component="output" size="sm" c="dimmed">
          {isOutdated
            ? "The result below is for earlier settings. Run the fork again."
            : task.data && "The fork has finished."}
        </Text>
      </Group>
      <ErrorAlert error={task.error} />
      {task.data && <ForkResult address={addressOf(instance)} view={task.data.view} />}
    </Stack>
  );
}
