// The actions in an instance's header.
import { Button, Menu } from "@mantine/core";
import { Ban, GitFork, OctagonX, Pause, Play, RotateCcw, Send, Waypoints } from "lucide-react";
import { type ReactNode, useRef, useState } from "react";
import { api } from "../../api/client";
import { isTransient } from "../../api/errors";
import { useCan } from "../../api/permissions";
import { useAction } from "../../api/useAction";
import type { Action } from "../../components/action";
import { ActionButton } from "../../components/ActionButton";
import { ActionMenu } from "../../components/ActionMenu";
import { RouterLink, TraceLink } from "../../components/links";
import { newIdempotencyKey } from "../../lib/browser";
import { troupe } from "../../lib/command";
import { paths } from "../../lib/paths";
import { usePastStep } from "../past";
import { SendDialog } from "../send/SendDialog";
import { Consequences, type Ending } from "./Consequences";
import {
  addressOf,
  IN_THE_PAST,
  type Instance,
  isRunning,
  pathOf,
  requiresDecision,
  type ScopeProps,
  workerPaused,
} from "./model";
import { useLatestStep } from "./queries";
import { useErasure } from "./useErasure";

const ENDINGS = {
  restart: { label: "Restart", icon: RotateCcw, done: "Restarted" },
  cancel: { label: "Cancel", icon: Ban, done: "Requested the cancellation of" },
  kill: { label: "Kill", icon: OctagonX, done: "Killed" },
};

function end(instance: Instance, ending: Ending, idempotencyKey: string): Promise<unknown> {
  const [path, headers] = [pathOf(instance), { "Idempotency-Key": idempotencyKey }];
  if (ending === "restart")
    return api.POST("/v1/workers/{name}/instances/{key}/restart", { params: { path }, headers });
  const query = { undo: ending === "cancel" };
  return api.DELETE("/v1/workers/{name}/instances/{key}", { params: { path, query }, headers });
}

function useEnding(instance: Instance, ending: Ending, disabledReason: string | false): Action {
  const { label, icon, done } = ENDINGS[ending];
  const address = addressOf(instance);
  // A retry after an unknown outcome repeats the key, so that it cannot end a run that has started since.
  const unanswered = useRef<string>(undefined);
  const action = useAction(
    async () => {
      const key = unanswered.current ?? newIdempotencyKey();
      unanswered.current = undefined;
      return end(instance, ending, key).catch((error: unknown) => {
        if (isTransient(error)) unanswered.current = key;
        throw error;
      });
    },
    { success: `${done} ${address}`, inlineError: true },
  );
  return {
    label,
    icon,
    permission: "operate",
    worker: instance.name,
    command: troupe(ending, address),
    onAction: () => action.mutateAsync(),
    danger: ending !== "restart",
    disabledReason,
    confirm: {
      title: `${label} ${address}?`,
      confirmLabel: `${label} run`,
      size: 620,
      body: <Consequences instance={instance} ending={ending} />,
    },
  };
}

function isFailedWorkflow({ status, model }: Instance): boolean {
  return status === "failed" && model === "workflow";
}

/** Returns why a resume would not continue a paused, suspended or failed run. */
function resumeProblem(instance: Instance): string | false {
  if (instance.can_continue === false) return "The run cannot continue after this failure. Restart starts a new one.";
  if (instance.is_worker_paused) return workerPaused(instance);
  return requiresDecision(instance) && "The run needs a decision: choose Resend, Answer or Fail below.";
}

function PauseButton({ instance, disabledReason }: { instance: Instance; disabledReason: string | false }): ReactNode {
  const verb = ["paused", "suspended"].includes(instance.status) || isFailedWorkflow(instance) ? "resume" : "pause";
  const problem = verb === "resume" && resumeProblem(instance);
  const action = useAction(
    async (wanted: typeof verb) => {
      const { status, error } = await api.POST(`/v1/workers/{name}/instances/{key}/${wanted}`, {
        params: { path: pathOf(instance) },
      });
      if (wanted === "resume" && status === "failed") throw new Error(`The run has failed: ${error?.message}`);
      if (wanted === "resume" && status === "suspended")
        throw new Error(`The run was suspended again: ${error?.message}`);
    },
    { success: (_, wanted) => `${wanted === "pause" ? "Paused" : "Resumed"} ${addressOf(instance)}` },
  );
  return (
    <ActionButton
      label={verb === "pause" ? "Pause" : "Resume"}
      icon={verb === "pause" ? Pause : Play}
      primary={verb === "resume" && !problem}
      permission="operate"
      worker={instance.name}
      command={troupe(verb, addressOf(instance))}
      disabledReason={disabledReason || problem}
      onAction={() => action.mutateAsync(verb)}
    />
  );
}

export function Actions({ instance, scope }: ScopeProps): ReactNode {
  const { name, key } = instance;
  const pastStep = usePastStep();
  const [isSending, setSending] = useState(false);
  const latest = useLatestStep(instance, pastStep ?? scope.earlier?.last_step);
  const canReadStories = useCan("read");
  const past = (pastStep !== undefined || scope.earlier !== undefined) && IN_THE_PAST;
  const ended = past || (!isRunning(instance) && "The run has ended.");
  const reactive = instance.computed != null && "Not available for a reactive function.";
  const completed =
    instance.status === "completed" && "A completed run cannot be restarted. Start a new one with Send.";
  const restart = useEnding(instance, "restart", past || reactive || completed);
  const cancel = useEnding(instance, "cancel", ended || reactive);
  const kill = useEnding(instance, "kill", ended);
  const erase = useErasure(instance, past);
  return (
    <>
      <ActionButton
        label="Send"
        icon={Send}
        permission="send"
        worker={name}
        disabledReason={past || reactive}
        onAction={() => setSending(true)}
      />
      <PauseButton instance={instance} disabledReason={isFailedWorkflow(instance) ? past : ended || reactive} />
      <ActionButton {...(isRunning(instance) ? cancel : restart)} key={String(isRunning(instance))} />
      <Button
        variant="default"
        component={RouterLink}
        href={paths.fork(name, key, { step: pastStep ?? scope.earlier?.last_step ?? instance.step })}
        leftSection={<GitFork size={14} />}
      >
        What if
      </Button>
      <TraceLink trace={latest?.trace} button />
      <ActionMenu actions={[isRunning(instance) ? restart : cancel, kill, erase]}>
        {latest?.id && canReadStories && (
          <Menu.Item component={RouterLink} href={paths.story(latest.id)} leftSection={<Waypoints size={14} />}>
            Story of turn {latest.step}
          </Menu.Item>
        )}
      </ActionMenu>
      <SendDialog
        worker={name}
        instanceKey={key}
        runningProgram={isRunning(instance) ? instance.program : undefined}
        opened={isSending}
        onClose={() => setSending(false)}
      />
    </>
  );
}
