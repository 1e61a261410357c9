// Replays the history of an instance and compares it with what was recorded.
import { Alert, Group, Stack, Text } from "@mantine/core";
import { CircleCheck, CircleX, TriangleAlert } from "lucide-react";
import type { ReactNode } from "react";
import { api, type Schemas } from "../../api/client";
import { ErrorAlert } from "../../components/ErrorAlert";
import { AppLink } from "../../components/links";
import { Section } from "../../components/Section";
import { troupe } from "../../lib/command";
import { formatCount, plural } from "../../lib/format";
import { stepHref } from "./position";
import { addressOf, type InstanceName } from "./queries";
import { TaskButton } from "./TaskButton";
import { useTask } from "./useTask";

function Verdict({ instance, result }: { instance: InstanceName; result: Schemas["VerificationView"] }): ReactNode {
  const { turns, from, first_difference: difference, is_present: isPresent } = result;
  if (difference != null || isPresent === false) {
    return (
      <Alert color="red" icon={<CircleX size={16} />} title="The replay differs from history">
        {difference == null ? (
          "The replayed state differs from the current one. "
        ) : (
          <>
            The first difference is at{" "}
            <AppLink href={stepHref(instance, difference)}>turn {formatCount(difference)}</AppLink>, so later past
            states are unreliable.{" "}
          </>
        )}
        Please report this as a bug.
      </Alert>
    );
  }
  if (from == null) {
    return (
      <Alert color="yellow" icon={<TriangleAlert size={16} />} title="Nothing was verified">
        No turn to replay from is retained.
      </Alert>
    );
  }
  return (
    <Alert color="green" icon={<CircleCheck size={16} />} title="The replay matches history">
      {plural(turns, "turn")} replayed as recorded{isPresent && ", and the replayed state equals the current one"}.
      {!result.is_whole && ` Turns before ${formatCount(from)} were not verified, because history has been pruned.`}
    </Alert>
  );
}

/** The replay runs on the node, on request. */
export function Verify({ instance }: { instance: InstanceName }): ReactNode {
  const task = useTask<Schemas["VerificationView"]>();
  const params = { path: { name: instance.name, key: instance.key } };
  const start = (): void =>
    task.start((signal) => api.GET("/v1/workers/{name}/instances/{key}/verification", { params, signal }));
  return (
    <Section title="Verify history">
      <Stack gap="sm">
        <Group gap="xs" justify="space-between">
          <Text size="sm" c="dimmed" flex="1 1 240px">
            Replays every retained turn, and compares its effects and the final state with the record.
          </Text>
          <TaskButton label="Verify" task={task} command={troupe("verify", addressOf(instance))} onStart={start} />
        </Group>
        <ErrorAlert error={task.error} />
        {task.data && <Verdict instance={instance} result={task.data} />}
      </Stack>
    </Section>
  );
}
