// The open service calls of a run, and the actions that retry, answer or fail them.
import { Stack, Text, TextInput } from "@mantine/core";
import { RotateCw } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api, type Schemas } from "../../../api/client";
import { useCan } from "../../../api/permissions";
import { useAction } from "../../../api/useAction";
import { ActionButton } from "../../../components/ActionButton";
import { Facts } from "../../../components/Facts";
import { JsonPreview, JsonView } from "../../../components/JsonView";
import { AppLink } from "../../../components/links";
import { StatusBadge } from "../../../components/StatusBadge";
import { Time } from "../../../components/Time";
import { option, troupe } from "../../../lib/command";
import { formatCount } from "../../../lib/format";
import { parseJson, previewJson } from "../../../lib/json";
import { paths } from "../../../lib/paths";
import { usePastStep } from "../../past";
import { JsonField, verbatim } from "../../send/JsonField";
import { addressOf, awaitsDecision, IN_THE_PAST, type Instance, pathOf } from "../model";
import { Block, FirstBlocks } from "./Block";
import { Due } from "./Due";

interface CallProps {
  instance: Instance;
  call: Schemas["CallView"];
}

const NO_RETRY: Record<string, string> = {
  held: "An earlier request of this instance holds the call back.",
  "no-request": "The script retries this call itself.",
};

function CallActions({ instance, call }: CallProps): ReactNode {
  const { id, service } = call;
  const [reply, setReply] = useState(service === "Http" ? '{ "status": 200, "body": "" }' : "");
  const [message, setMessage] = useState("");
  const params = { path: { ...pathOf(instance), call: id } };
  const route = "/v1/workers/{name}/instances/{key}/calls/{call}";
  const retry = useAction(() => api.POST(`${route}/retry`, { params }), { success: `Retrying the call to ${service}` });
  const answer = useAction(() => api.POST(`${route}/answer`, { params, ...verbatim(reply) }), {
    success: `Answered the call to ${service}`,
    inlineError: true,
  });
  const fail = useAction(() => api.POST(`${route}/fail`, { params, body: { message: message || undefined } }), {
    success: `Failed the call to ${service}`,
    inlineError: true,
  });
  const past = usePastStep() !== undefined && IN_THE_PAST;
  const common = { size: "xs", permission: "operate", worker: instance.name, disabledReason: past } as const;
  // A leading space keeps a value such as -1 from being read as a flag.
  const command = (verb: string, value = ""): string =>
    troupe("calls", verb, addressOf(instance), value.startsWith("-") ? ` ${value}` : value, option("--call", id));
  const answerForm = (
    <Stack gap="sm">
      <Text size="sm">The run continues as if {service} had sent this reply, and the request is withdrawn.</Text>
      <JsonField
        label="Reply"
        description="It must have the shape that the script expects."
        value={reply}
        onChange={setReply}
      />
    </Stack>
  );
  const failForm = (
    <Stack gap="sm">
      <Text size="sm">
        The request is withdrawn, and the script receives a permanent error. The run fails unless it catches it.
      </Text>
      <TextInput
        label="Error message"
        placeholder="an operator ended the call"
        value={message}
        onChange={(event) => setMessage(event.target.value)}
      />
    </Stack>
  );
  return (
    <>
      <ActionButton
        {...common}
        primary
        label="Retry now"
        icon={RotateCw}
        command={command("retry")}
        disabledReason={past || NO_RETRY[call.status]}
        onAction={() => retry.mutateAsync()}
      />
      <ActionButton
        {...common}
        label="Answer"
        command={command("answer", reply || "REPLY")}
        onAction={() => answer.mutateAsync()}
        confirm={{
          title: `Answer the call to ${service}`,
          confirmLabel: "Answer call",
          body: answerForm,
          disabled: parseJson(reply).error !== undefined,
        }}
      />
      <ActionButton
        {...common}
        danger
        label="Fail"
        command={command("fail", message)}
        onAction={() => fail.mutateAsync()}
        confirm={{ title: `Fail the call to ${service}`, confirmLabel: "Fail call", body: failForm }}
      />
    </>
  );
}

function Request({ value }: { value: unknown }): ReactNode {
  return previewJson(value).endsWith("…") ? (
    <JsonView value={value} label="Request" depth={1} maxHeight={160} />
  ) : (
    <JsonPreview value={value} />
  );
}

function Call({ instance, call }: CallProps): ReactNode {
  const { service, status, attempts, last_error, next_retry_ms, expires_ms, note, request } = call;
  const canReadServices = useCan("read");
  const progress = (
    <>
      {attempts > 0 ? `${formatCount(attempts)} failed` : "None failed"}
      {last_error && (
        <>
          , the last <Time ms={last_error.at_ms} />
        </>
      )}
      {next_retry_ms != null && (
        <>
          {" "}
          · next <Due ms={next_retry_ms} />
        </>
      )}
      {expires_ms != null && (
        <>
          {" "}
          · expires <Time ms={expires_ms} />
        </>
      )}
    </>
  );
  const error = last_error && (
    <Text span inherit c="red" fw={500} title={last_error.code}>
      {last_error.status} {last_error.message}
    </Text>
  );
  return (
    <Block
      title={<>Call to {canReadServices ? <AppLink href={paths.service(service)}>{service}</AppLink> : service}</>}
      aside={<StatusBadge status={status} />}
      // The decisions have the same names, and only they resume the run.
      actions={!awaitsDecision(instance) && <CallActions instance={instance} call={call} />}
    >
      <Facts
        layout="rows"
        items={[
          { label: "Last error", value: error },
          { label: "Problem", value: note },
          { label: "Attempts", value: progress },
          request !== undefined && { label: "Request", value: <Request value={request} /> },
        ]}
      />
    </Block>
  );
}

export function Calls({ instance }: { instance: Instance }): ReactNode {
  const failingFirst = (instance.calls ?? []).toSorted((a, b) => Number(!a.last_error) - Number(!b.last_error));
  return (
    <FirstBlocks noun="call" limit={2}>
      {failingFirst.map((call) => (
        <Call key={call.id} instance={instance} call={call} />
      ))}
    </FirstBlocks>
  );
}
