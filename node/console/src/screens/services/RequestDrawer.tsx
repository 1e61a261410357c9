// The details of one open request to a service.
import { Drawer, Group, Stack, Title } from "@mantine/core";
import { CircleCheck, RotateCw } from "lucide-react";
import type { ReactNode } from "react";
import { api, type Schemas } from "../../api/client";
import { useAction } from "../../api/useAction";
import { ActionButton } from "../../components/ActionButton";
import { EmptyState } from "../../components/EmptyState";
import { Facts } from "../../components/Facts";
import { JsonView } from "../../components/JsonView";
import { InstanceLink, MessageLink } from "../../components/links";
import { StatusBadge } from "../../components/StatusBadge";
import { Time } from "../../components/Time";
import { option, troupe } from "../../lib/command";
import { formatCount, splitAddress } from "../../lib/format";
import { CallError } from "./shared";

type Request = Schemas["ServiceRequestView"];

function Retry({ from, call, isHeld }: { from: string; call: string; isHeld: boolean }): ReactNode {
  const { name, key } = splitAddress(from);
  const retry = useAction(
    () => api.POST("/v1/workers/{name}/instances/{key}/calls/{call}/retry", { params: { path: { name, key, call } } }),
    { success: `Retrying the call of ${from}` },
  );
  return (
    <Group>
      <ActionButton
        label="Retry now"
        icon={RotateCw}
        permission="operate"
        worker={name}
        disabledReason={isHeld && "The request is queued behind an earlier one of this instance"}
        command={troupe("calls", "retry", from, option("--call", call))}
        onAction={retry.mutateAsync}
      />
    </Group>
  );
}

function Details({ request }: { request: Request }): ReactNode {
  const { from, call, status, last_error, next_retry_ms } = request;
  return (
    <Stack>
      <Facts
        layout="rows"
        items={[
          { label: "Status", value: <StatusBadge status={status} /> },
          { label: call ? "Waiting instance" : "Sender", value: from ? <InstanceLink address={from} /> : "a client" },
          { label: "Story", value: <MessageLink id={request.id} /> },
          { label: "Sent", value: <Time ms={request.at_ms} mode="datetime" /> },
          { label: "Failed attempts", value: formatCount(request.attempts) },
          last_error && { label: "Last error", value: <CallError error={last_error} /> },
          next_retry_ms != null && { label: "Next retry", value: <Time ms={next_retry_ms} /> },
          { label: "Expires", value: <Time ms={request.expires_ms} /> },
        ]}
      />
      {from && call && <Retry from={from} call={call} isHeld={status === "held"} />}
      <Title order={3}>Message</Title>
      <JsonView value={request.message} label="Message" depth={3} />
    </Stack>
  );
}

export interface RequestDrawerProps {
  service: string;
  /** Absent if the request is not among the loaded ones. */
  request: Request | undefined;
  onClose: () => void;
}

export function RequestDrawer({ service, request, onClose }: RequestDrawerProps): ReactNode {
  return (
    <Drawer opened size={520} title={`Request to ${service}`} onClose={onClose}>
      {request ? (
        <Details request={request} />
      ) : (
        <EmptyState icon={CircleCheck} title="This request is not in the list">
          It was answered or withdrawn, or it is further down in the queue.
        </EmptyState>
      )}
    </Drawer>
  );
}
