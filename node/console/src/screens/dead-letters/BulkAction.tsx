// Retries or discards all dead letters that match a filter, after showing how many there are.
import { Stack, Text } from "@mantine/core";
import { type ReactElement, useState } from "react";
import { api, type Schemas } from "../../api/client";
import { useAction } from "../../api/useAction";
import { ActionButton } from "../../components/ActionButton";
import { ConfirmDialog } from "../../components/ConfirmDialog";
import { Facts } from "../../components/Facts";
import { QueryState } from "../../components/QueryState";
import { clusterNow } from "../../lib/clock";
import { option, troupe } from "../../lib/command";
import { formatCount, plural } from "../../lib/format";
import { useTimeZone } from "../../lib/time";
import { useDialogOpener } from "../instances/bulk/useDialogOpener";
import { type Condition, Conditions } from "../instances/filters/FilterSummary";
import { boundsOptions, describeBounds } from "../instances/filters/timeRange";
import { LETTER_ACTIONS, type LetterAction, type LetterFilter, useLetterCounts } from "./letters";

const GROUPS_SHOWN = 8;
const EFFECTS = {
  retry:
    "Each message is sent again, in its original order. One that fails again becomes a new dead letter. " +
    "A service may perform a request twice if it is older than 23 hours.",
  discard: "The messages are deleted permanently.",
};

function amount({ letters, is_more }: Schemas["DeadLetterCounts"]): string {
  return `${is_more ? "at least " : ""}${plural(letters, "dead letter")}`;
}

function Breakdown({ groups }: Schemas["DeadLetterCounts"]): ReactElement {
  return (
    <Stack gap={2}>
      {groups.slice(0, GROUPS_SHOWN).map(({ worker, code, letters }) => (
        <Text key={`${worker} ${code}`} size="sm">
          {formatCount(letters)} to {worker} with <span className="mono">{code}</span>
        </Text>
      ))}
      {groups.length > GROUPS_SHOWN && <Text size="sm">and others</Text>}
    </Stack>
  );
}

interface BulkDialogProps {
  action: LetterAction;
  filter: LetterFilter;
  onClose: () => void;
}

function BulkDialog({ action, filter, onClose }: BulkDialogProps): ReactElement {
  const [zone] = useTimeZone();
  const { label, done } = LETTER_ACTIONS[action];
  const counts = useLetterCounts(filter);
  const run = useAction(() => api.POST(`/v1/dead-letters/${action}`, { body: filter }), {
    success: ({ letters }) => `${done} ${plural(letters, "dead letter")}`,
    inlineError: true,
  });
  const conditions: Condition[] = [
    ["to", filter.to],
    ["error", filter.code],
    ["time", describeBounds(filter, zone)],
  ];
  return (
    <ConfirmDialog
      opened
      onClose={onClose}
      title={`${label} dead letters`}
      confirmLabel={`${label} ${counts.data ? amount(counts.data) : "dead letters"}`}
      onConfirm={() => run.mutateAsync()}
      command={troupe(
        "dead-letters",
        action,
        option("--to", filter.to),
        option("--code", filter.code),
        boundsOptions(filter),
      )}
      danger={action === "discard"}
      disabled={!counts.data || (counts.data.letters === 0 && !counts.data.is_more)}
      size="lg"
    >
      <QueryState query={counts} rows={3}>
        {(data) => (
          <Stack gap="md">
            <Text size="sm">
              The filter matches <b>{amount(data)}</b>. Any that arrive from now on are not affected.
            </Text>
            <Facts
              layout="rows"
              items={[
                { label: "Filter", value: <Conditions conditions={conditions} all="All dead letters" /> },
                data.letters > 0 && { label: "Messages", value: <Breakdown {...data} /> },
                { label: "Effect", value: EFFECTS[action] },
              ]}
            />
          </Stack>
        )}
      </QueryState>
    </ConfirmDialog>
  );
}

interface BulkActionProps {
  action: LetterAction;
  filter: LetterFilter;
  /** The time of the newest dead letter on screen, if there is one. */
  newestMs: number | undefined;
}

export function BulkAction({ action, filter, newestMs }: BulkActionProps): ReactElement {
  const [pinned, setPinned] = useState<LetterFilter>();
  const [opener, close] = useDialogOpener(() => setPinned(undefined));
  // An end time keeps out letters that arrive after the count. It is exclusive, and a test clock may stand still.
  const open = (): void => {
    const now = Math.max(clusterNow(), newestMs ?? 0) + 1;
    setPinned({ ...filter, before_ms: Math.min(filter.before_ms ?? now, now) });
  };
  return (
    <div ref={opener}>
      <ActionButton
        label={`${LETTER_ACTIONS[action].label} all…`}
        icon={LETTER_ACTIONS[action].icon}
        permission="operate"
        disabledReason={newestMs === undefined ? "No dead letters match" : undefined}
        danger={action === "discard"}
        onAction={open}
      />
      {pinned && <BulkDialog action={action} filter={pinned} onClose={close} />}
    </div>
  );
}
