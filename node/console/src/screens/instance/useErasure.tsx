// The action that removes an instance and everything that was recorded about it.
import { List, Stack, Text } from "@mantine/core";
import { useQueryClient } from "@tanstack/react-query";
import { Eraser } from "lucide-react";
import { api } from "../../api/client";
import { isTransient, localError } from "../../api/errors";
import { notifyError, useAction } from "../../api/useAction";
import type { Action } from "../../components/action";
import { troupe } from "../../lib/command";
import { useGo } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { addressOf, type Instance, isRunning, pathOf } from "./model";

const CONSEQUENCES = (
  <Stack gap="sm">
    <div>
      <Text size="sm" fw={600}>
        This cannot be undone. It removes:
      </Text>
      <List size="sm" mt={4} spacing={2}>
        <List.Item>The instance and its state</List.Item>
        <List.Item>The history of all its runs, with their output and logs</List.Item>
        <List.Item>Its stored replies and its dead letters</List.Item>
      </List>
    </div>
    <Text size="sm">
      Its children remain, as do the messages that it sent to other instances. Existing backups keep their copy until
      they are deleted.
    </Text>
  </Stack>
);

async function erase(instance: Instance, command: string): Promise<void> {
  try {
    await api.POST("/v1/workers/{name}/instances/{key}/erase", { params: { path: pathOf(instance) } });
  } catch (error) {
    // If the instance is already gone, so is the dialog, but dead letters in other shards may remain.
    if (isTransient(error)) {
      notifyError(localError(503, "The erasure may be incomplete", `Repeat it here, or run: ${command}`));
    }
    throw error;
  }
}

export function useErasure(instance: Instance, disabledReason: string | false): Action {
  const { name } = instance;
  const address = addressOf(instance);
  const command = troupe("erase", address);
  const [client, go] = [useQueryClient(), useGo()];
  const action = useAction(() => erase(instance, command), {
    success: `Erased ${address}`,
    inlineError: true,
    onSuccess() {
      go(paths.instances({ worker: name }));
      // Steps and stories are cached as immutable, and a new instance with this key reuses the step numbers.
      client.removeQueries({ predicate: ({ queryKey }) => queryKey[0] !== "shared" });
    },
  });
  return {
    label: "Erase",
    icon: Eraser,
    permission: "erase",
    worker: name,
    command,
    onAction: () => action.mutateAsync(),
    danger: true,
    disabledReason: disabledReason || (isRunning(instance) && "Cancel or kill the run first."),
    confirm: { title: `Erase ${address}?`, confirmLabel: "Erase instance", phrase: address, body: CONSEQUENCES },
  };
}
