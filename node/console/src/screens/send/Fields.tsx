// The fields of the Send form.
import { Autocomplete, Checkbox, Group, SegmentedControl, Select, SimpleGrid, TextInput } from "@mantine/core";
import type { ReactNode } from "react";
import type { Schemas } from "../../api/client";
import { useWorkerNames } from "../../api/queries";
import { prettyJson } from "../../lib/json";
import { handlerTerm, inputTerm } from "../../lib/terms";
import { Examples } from "./Examples";
import { JsonField } from "./JsonField";
import type { Draft, Mode, Wait } from "./request";

export interface FieldProps {
  draft: Draft;
  onChange: (patch: Partial<Draft>) => void;
}

const MODES: { value: Mode; label: string }[] = [
  { value: "message", label: "Message" },
  { value: "start", label: "Start a run" },
];

const WAITS: { value: Wait; label: string }[] = [
  { value: "commit", label: "it is stored" },
  { value: "turn", label: "it is processed" },
  { value: "reply", label: "the worker replies" },
  { value: "outcome", label: "the run ends" },
];

function keyHint(worker: Schemas["DeployedWorkerView"] | undefined): string {
  if (!worker) return "Optional";
  return worker.daemon || worker.keyed ? "Optional: chosen by the worker" : "Optional: generated for a new run";
}

export function TargetFields({
  draft,
  onChange,
  deployed,
}: FieldProps & { deployed?: Schemas["DeployedWorkerView"] }): ReactNode {
  const names = useWorkerNames();
  return (
    <SimpleGrid cols={{ base: 1, xs: 2 }} spacing="sm">
      <Autocomplete
        label="Worker"
        placeholder="Name of the worker"
        data={names}
        // Once a worker is chosen, the list offers all of them again.
        filter={names.includes(draft.worker) ? ({ options }) => options : undefined}
        value={draft.worker}
        onChange={(worker) => onChange({ worker })}
      />
      <TextInput
        label="Key"
        placeholder={keyHint(deployed)}
        value={draft.key}
        onChange={(event) => onChange({ key: event.target.value })}
      />
    </SimpleGrid>
  );
}

/** Returns the fields that reproduce an earlier input. */
function fill(value: unknown, mode: Mode, handlers: string[]): Partial<Draft> {
  if (mode === "start") return { config: prettyJson(value) };
  const { type, args } = (value ?? {}) as { type?: unknown; args?: unknown };
  const isCall = typeof type === "string" && handlers.includes(type) && Array.isArray(args);
  return isCall && mode === "handler"
    ? { handler: type, args: prettyJson(args) }
    : { mode: "message", message: prettyJson(value) };
}

export function BodyFields({
  draft,
  onChange,
  version,
  onSubmit,
}: FieldProps & { version?: Schemas["VersionDetails"]; onSubmit: () => void }): ReactNode {
  const { mode } = draft;
  const handlers = version?.handlers ?? [];
  const term = handlerTerm(version?.model);
  const editor = (
    field: "message" | "args" | "config",
  ): { value: string; onChange: (text: string) => void; onSubmit: () => void } => ({
    value: draft[field],
    onChange: (text) => onChange({ [field]: text }),
    onSubmit,
  });
  return (
    <>
      <Group justify="space-between" gap={8}>
        <SegmentedControl
          aria-label="Kind of request"
          data={handlers.length > 0 ? [{ value: "handler" as const, label: term }, ...MODES] : MODES}
          value={mode}
          onChange={(chosen) => onChange({ mode: chosen })}
        />
        <Examples
          worker={draft.worker}
          instanceKey={draft.key}
          input={mode === "start" ? "start" : "message"}
          noun={mode === "start" ? inputTerm(version).toLowerCase() : "message"}
          onChoose={(value) => onChange(fill(value, mode, handlers))}
        />
      </Group>
      {mode === "handler" && (
        <>
          <Select
            label={term}
            placeholder={`Choose a ${term.toLowerCase()}`}
            data={handlers}
            allowDeselect={false}
            value={draft.handler || null}
            onChange={(handler) => onChange({ handler: handler ?? "" })}
          />
          <JsonField
            label="Arguments"
            description="A JSON array."
            placeholder="[]"
            minHeight={80}
            {...editor("args")}
          />
        </>
      )}
      {mode === "message" && (
        <JsonField label="Message" placeholder='{ "type": "…" }' minHeight={160} {...editor("message")} />
      )}
      {mode === "start" && (
        <>
          <JsonField
            label={inputTerm(version)}
            description="Leave it empty if the worker takes none."
            minHeight={80}
            {...editor("config")}
          />
          <JsonField label="First message" description="Optional." minHeight={80} {...editor("message")} />
        </>
      )}
    </>
  );
}

export function DeliveryFields({ draft, onChange }: FieldProps): ReactNode {
  const isStart = draft.mode === "start";
  return (
    <Group align="flex-end" gap="sm">
      <Select
        label="Wait until"
        w={200}
        data={WAITS.filter(({ value }) => !isStart || value !== "reply")}
        allowDeselect={false}
        value={draft.wait}
        onChange={(wait) => wait && onChange({ wait })}
      />
      {!isStart && (
        <Checkbox
          py={6}
          label="Existing run only"
          checked={draft.isExistingOnly}
          onChange={(event) => onChange({ isExistingOnly: event.target.checked })}
        />
      )}
    </Group>
  );
}
