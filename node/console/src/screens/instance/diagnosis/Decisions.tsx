// The decisions with which an operator resumes a run that a step has suspended.
import { Stack, Text, TextInput } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { api } from "../../../api/client";
import { useAction } from "../../../api/useAction";
import { ActionButton, type ActionButtonProps } from "../../../components/ActionButton";
import { option, troupe } from "../../../lib/command";
import { parseJson } from "../../../lib/json";
import { usePastStep } from "../../past";
import { JsonField, verbatim } from "../../send/JsonField";
import classes from "../instance.module.css";
import { addressOf, IN_THE_PAST, type Instance, pathOf, workerPaused } from "../model";
import { Block } from "./Block";

const MEANINGS = {
  resend: "The request was not performed. Troupe sends it again.",
  answer: "The request was performed. The step continues with the answer that you enter.",
  fail: "The request was not performed, and counts as refused. Unless the script catches that, its sagas are undone.",
};

function Choice({ meaning, ...button }: ActionButtonProps & { meaning: string }): ReactNode {
  return (
    <>
      <ActionButton {...button} />
      <Text size="sm">{meaning}</Text>
    </>
  );
}

export function Decisions({ instance }: { instance: Instance }): ReactNode {
  const address = addressOf(instance);
  const [answer, setAnswer] = useState("");
  const [reason, setReason] = useState("");
  // A new suspension is no error here: the decision has been applied, and an open dialog would invite a second one.
  const resume = useAction(
    (json: string) =>
      api.POST("/v1/workers/{name}/instances/{key}/resume", { params: { path: pathOf(instance) }, ...verbatim(json) }),
    {
      success: ({ status }) => `Resumed ${address}${status === "suspended" ? ", which was suspended again" : ""}`,
      inlineError: true,
    },
  );
  const past = usePastStep() !== undefined && IN_THE_PAST;
  const disabledReason = past || (instance.is_worker_paused && workerPaused(instance));
  const common = { size: "xs", permission: "operate", worker: instance.name, disabledReason } as const;
  const answerForm = (
    <Stack gap="sm">
      <Text size="sm">{MEANINGS.answer}</Text>
      <JsonField
        label="Answer"
        description="The reply of the service, or the JSON body of the HTTP response."
        value={answer}
        onChange={setAnswer}
      />
    </Stack>
  );
  const failForm = (
    <Stack gap="sm">
      <Text size="sm">{MEANINGS.fail}</Text>
      <TextInput label="Reason" data-autofocus value={reason} onChange={(event) => setReason(event.target.value)} />
    </Stack>
  );
  return (
    <Block title="Check with the receiver, and decide">
      <div className={classes.choices}>
        <Choice
          {...common}
          label="Resend"
          meaning={MEANINGS.resend}
          command={troupe("resume", address, "--resend")}
          onAction={() => resume.mutateAsync('{"action":"resend"}')}
          confirm={{
            title: `Resend the request of ${address}?`,
            confirmLabel: "Resend request",
            body: <Text size="sm">If the receiver has already performed the request, it may do so a second time.</Text>,
          }}
        />
        <Choice
          {...common}
          label="Answer"
          meaning={MEANINGS.answer}
          command={troupe("resume", address, option("--answer", answer || "JSON"))}
          onAction={() => resume.mutateAsync(`{"action":"answer","value":${answer}}`)}
          confirm={{
            title: `Answer the request of ${address}`,
            confirmLabel: "Answer request",
            body: answerForm,
            disabled: parseJson(answer).error !== undefined,
          }}
        />
        <Choice
          {...common}
          danger
          label="Fail"
          meaning={MEANINGS.fail}
          command={troupe("resume", address, option("--fail", reason || "REASON"))}
          onAction={() => resume.mutateAsync(JSON.stringify({ action: "fail", message: reason }))}
          confirm={{
            title: `Fail the request of ${address}`,
            confirmLabel: "Fail request",
            body: failForm,
            disabled: reason.trim() === "",
          }}
        />
      </div>
    </Block>
  );
}
