// The form that sends a message, calls a handler or starts a run. The Send page and the Send dialog share it.
import { Button, Group, Stack, Text } from "@mantine/core";
import { useDebouncedValue } from "@mantine/hooks";
import { useQuery } from "@tanstack/react-query";
import { Send } from "lucide-react";
import { type ReactNode, useState } from "react";
import { useCan } from "../../api/permissions";
import { ActionButton } from "../../components/ActionButton";
import { CommandLine } from "../../components/CommandLine";
import { ErrorAlert } from "../../components/ErrorAlert";
import { BodyFields, DeliveryFields, TargetFields } from "./Fields";
import { deployedWorkerQuery, useProgram } from "./program";
import { commandOf, type Draft, draftProblem } from "./request";
import { SendResult } from "./SendResult";
import { useSubmission } from "./useSubmission";

export interface SendFormProps {
  /** The initial values. */
  initial: Pick<Draft, "worker" | "key"> & Partial<Draft>;
  /** The program of the receiving run, if it is known. Otherwise the deployed one supplies the handlers. */
  program?: string;
  /** Makes the worker and the key editable, and reports their changes. */
  onTargetChange?: (target: Pick<Draft, "worker" | "key">) => void;
}

const EMPTY = { message: "", args: "", config: "", handler: "", isExistingOnly: false };

/** Fills in the choices that the user has not made, and replaces those that do not apply to the worker. */
function complete(edits: SendFormProps["initial"], handlers: string[]): Draft {
  const wanted = edits.mode ?? "handler";
  const mode = wanted === "handler" && handlers.length === 0 ? "message" : wanted;
  const wait = edits.wait ?? (mode === "handler" ? "reply" : "turn");
  const handler = handlers.find((name) => name === edits.handler) ?? "";
  return { ...EMPTY, ...edits, mode, handler, wait: mode === "start" && wait === "reply" ? "turn" : wait };
}

export function SendForm({ initial, program, onTargetChange }: SendFormProps): ReactNode {
  const [edits, setEdits] = useState(initial);
  const submission = useSubmission();
  const [name] = useDebouncedValue(edits.worker, 250);
  const canRead = useCan("read", name);
  const deployed = useQuery({ ...deployedWorkerQuery(name), enabled: canRead && name !== "" && !program }).data;
  const version = useProgram(name, program ?? deployed?.program).data;
  const draft = complete(edits, version?.handlers ?? []);
  const change = (patch: Partial<Draft>): void => {
    const next = { ...edits, ...patch };
    setEdits((old) => ({ ...old, ...patch }));
    if ("worker" in patch || "key" in patch) onTargetChange?.({ worker: next.worker, key: next.key });
  };
  const problem = deployed?.reactive ? "A reactive function receives no messages." : draftProblem(draft, version);
  const canSend = useCan("send", draft.worker);
  const send = (): void => {
    if (canSend && !problem && !submission.isPending) submission.send(draft);
  };
  const isRetry = submission.isRetry(draft);
  return (
    <Stack gap="sm">
      {onTargetChange && <TargetFields draft={draft} onChange={change} deployed={deployed} />}
      <BodyFields draft={draft} onChange={change} version={version} onSubmit={send} />
      <Group justify="space-between" align="flex-end" gap="sm">
        <DeliveryFields draft={draft} onChange={change} />
        <Group gap={8}>
          {submission.isPending && (
            <Button variant="default" onClick={submission.stop}>
              Stop waiting
            </Button>
          )}
          <ActionButton
            primary
            label={isRetry ? "Retry" : draft.mode === "start" ? "Start run" : "Send message"}
            icon={Send}
            permission="send"
            worker={draft.worker || undefined}
            disabledReason={problem ?? (submission.isPending && "Waiting for the response.")}
            onAction={send}
          />
        </Group>
      </Group>
      {!problem && <CommandLine command={commandOf(draft, version)} />}
      <ErrorAlert error={submission.error} />
      {isRetry && (
        <Text size="sm">Retrying is safe: it uses the same idempotency key, so the request is applied only once.</Text>
      )}
      {submission.receipt && <SendResult key={submission.receipt.id} receipt={submission.receipt} />}
    </Stack>
  );
}
