// Asks for a JSON value: a message, or the reply of a service.
import { Autocomplete, Button, Group, Modal, Stack, Text } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { JsonEditor } from "../../components/Code";
import { parseJson, prettyJson } from "../../lib/json";

export interface ValueRequest {
  title: string;
  /** The value to start from. */
  value: unknown;
  /** If set, the dialog also asks for the name of a service. */
  service?: { name: string; suggestions: string[] };
  onSave: (value: unknown, service: string) => void;
}

function ValueForm({ request, onClose }: { request: ValueRequest; onClose: () => void }): ReactNode {
  const [text, setText] = useState(() => prettyJson(request.value ?? null));
  const [service, setService] = useState(request.service?.name ?? "");
  const { value, error } = parseJson(text);
  const isValid = error === undefined && (!request.service || service.trim() !== "");
  const save = (): void => {
    if (!isValid) return;
    request.onSave(value, service.trim());
    onClose();
  };
  return (
    <Stack gap="sm">
      {request.service && (
        <Autocomplete
          label="Service"
          description="Every call to it gets the reply below, including calls that are open at the fork point."
          data={request.service.suggestions}
          value={service}
          onChange={setService}
        />
      )}
      <JsonEditor
        label="JSON value"
        value={text}
        onChange={setText}
        onSubmit={save}
        minHeight={180}
        maxHeight="50dvh"
      />
      {error !== undefined && (
        <Text size="sm" c="red">
          Invalid JSON: {error}
        </Text>
      )}
      <Group gap="xs" justify="flex-end">
        <Button variant="default" onClick={onClose}>
          Cancel
        </Button>
        <Button disabled={!isValid} onClick={save}>
          Save
        </Button>
      </Group>
    </Stack>
  );
}

/** Returns a function that opens the dialog, and the dialog itself. */
export function useValueDialog(): [(request: ValueRequest) => void, ReactNode] {
  const [current, setCurrent] = useState<{ request: ValueRequest; number: number }>();
  const [opened, setOpened] = useState(false);
  const close = (): void => setOpened(false);
  const open = (request: ValueRequest): void => {
    setCurrent({ request, number: (current?.number ?? 0) + 1 });
    setOpened(true);
  };
  const dialog = (
    <Modal opened={opened} onClose={close} size="lg" title={current?.request.title}>
      {current && <ValueForm key={current.number} request={current.request} onClose={close} />}
    </Modal>
  );
  return [open, dialog];
}
