// Shows what became of a message. Some outcomes are errors although their HTTP status is 200.
import { Alert, Group, Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { createElement, type ReactNode } from "react";
import { api } from "../../api/client";
import { useCan } from "../../api/permissions";
import { ErrorCode } from "../../components/ErrorCode";
import { JsonView } from "../../components/JsonView";
import { AppLink, InstanceLink, SourceLine, TraceLink } from "../../components/links";
import { paths } from "../../lib/paths";
import { statusIcon, type Tone, TONE_COLORS } from "../../lib/status";
import type { Receipt } from "./request";

type Verdict = [tone: Tone, title: string, text?: string];

const OUTCOMES: Record<string, Verdict> = {
  waiting: ["success", "Processed", "The run continues."],
  completed: ["success", "The run completed"],
  kept: ["info", "Kept in the mailbox", "The run is not waiting for this message yet."],
  dropped: ["danger", "The message was dropped", "It matches none of the run's waits."],
  failed: ["danger", "Processing failed"],
  "dead-letter": ["danger", "The message became a dead letter"],
  killed: ["warning", "The run was killed"],
  cancelled: ["warning", "The run was cancelled"],
  ended: ["warning", "The run has ended", "A later run has started since."],
};

function verdictOf({ draft, accepted }: Receipt): Verdict {
  if (!accepted) return ["success", "The worker replied"];
  const status = accepted.outcome?.status;
  if (status === "waiting" && draft.mode === "start") return ["success", "The run started"];
  if (status) return OUTCOMES[status] ?? ["info", `Outcome: ${status}`];
  if (draft.wait === "commit") return ["success", "Accepted", "The request is stored and will be processed."];
  return ["info", "Accepted, but still pending", "The wait timed out. The request is stored and will be processed."];
}

/** Returns the receiving instance. If the worker's `key` option chose it, the response may not name it. */
function useRecipient({ draft, id, accepted }: Receipt): string | undefined {
  const known = accepted?.instance ?? (draft.key ? `${draft.worker}/${draft.key}` : undefined);
  const { data } = useQuery({
    queryKey: ["send", "message", id],
    queryFn: ({ signal }) =>
      api.GET("/v1/messages/{id}", { params: { path: { id }, query: { wait: "turn" } }, signal }),
    enabled: known === undefined,
  });
  return known ?? data?.applied?.to;
}

export function SendResult({ receipt }: { receipt: Receipt }): ReactNode {
  const { id, accepted, reply } = receipt;
  const [tone, title, text] = verdictOf(receipt);
  const { error, result, dead_letter } = accepted?.outcome ?? {};
  const [shard, number] = dead_letter?.split("/") ?? [];
  const recipient = useRecipient(receipt);
  const canRead = useCan("read");
  const frame = error?.stack?.[0];
  const [label, value] = accepted ? (error ? ["Error value", error.value] : ["Result", result]) : ["Reply", reply];
  return (
    <Stack gap="sm">
      <Alert
        color={TONE_COLORS[tone]}
        title={title}
        role={tone === "danger" ? "alert" : "status"}
        icon={createElement(statusIcon("", tone), { size: 16 })}
      >
        <Stack gap={4} style={{ overflowWrap: "anywhere" }}>
          {text && <Text inherit>{text}</Text>}
          {accepted?.duplicate && (
            <Text inherit>The earlier attempt had been applied, so this one changed nothing.</Text>
          )}
          {error && (
            <Text inherit>
              <ErrorCode code={error.code} /> {error.message}{" "}
              {frame && <SourceLine file={frame.file} line={frame.line} />}
            </Text>
          )}
          <Group gap="0 16px" lh="24px">
            {recipient && <InstanceLink address={recipient} />}
            {canRead && <AppLink href={paths.story(id)}>Story</AppLink>}
            {canRead && shard && number && (
              <AppLink href={paths.deadLetter(shard, number)}>Dead letter {dead_letter}</AppLink>
            )}
            <TraceLink trace={accepted?.trace} />
          </Group>
        </Stack>
      </Alert>
      {value !== undefined && (
        <div>
          <Text size="sm" fw={600}>
            {label}
          </Text>
          <JsonView value={value} label={label} maxHeight={320} />
        </div>
      )}
    </Stack>
  );
}
