// Dialogs that map a line or a name of the old script to one of the new script.
import { Group, NativeSelect, NumberInput, Stack, Text, TextInput } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { CodeView } from "../../components/Code";
import { ConfirmDialog } from "../../components/ConfirmDialog";
import type { SourceFile } from "./draft";
import { findFile, parseLocation, type Wait } from "./plan";

interface MappingProps {
  onMap: (from: string, to: string) => void;
  onClose: () => void;
}

export interface LineDialogProps extends MappingProps {
  wait: Wait;
  /** The old line, as `FILE:LINE`. */
  from: string;
  files: SourceFile[];
}

export function LineDialog({ wait, from, files, onMap, onClose }: LineDialogProps): ReactNode {
  const start = parseLocation(wait.to) ?? parseLocation(from);
  const [file, setFile] = useState(findFile(files, start?.file) ?? files[0]);
  const [line, setLine] = useState<number | string>("");
  const chosen = typeof line === "number" && line > 0 ? line : undefined;
  return (
    <ConfirmDialog
      opened
      size={880}
      title={`Choose the new line for ${from}`}
      confirmLabel="Use this line"
      disabled={!chosen || !file}
      onConfirm={() => onMap(from, `${file?.name}:${chosen}`)}
      onClose={onClose}
    >
      <Stack gap="sm">
        <Text size="sm">
          Click the line of the new script that corresponds to{" "}
          <code className="mono">{from === wait.at && wait.text ? wait.text : from}</code>
        </Text>
        <CodeView
          code={file?.source ?? ""}
          label="New source"
          maxHeight="45dvh"
          scrollToLine={start?.line}
          highlights={chosen ? [{ line: chosen }] : []}
          onLineClick={setLine}
        />
        <Group gap="sm">
          <NativeSelect
            label="File"
            data={files.map(({ name }) => name)}
            value={file?.name}
            onChange={(event) => setFile(findFile(files, event.currentTarget.value))}
          />
          <NumberInput label="Line" w={100} min={1} allowDecimal={false} hideControls value={line} onChange={setLine} />
        </Group>
      </Stack>
    </ConfirmDialog>
  );
}

export function RenameDialog({ onMap, onClose }: MappingProps): ReactNode {
  const [from, setFrom] = useState("");
  const [to, setTo] = useState("");
  return (
    <ConfirmDialog
      opened
      title="Map a renamed state, field or variable"
      confirmLabel="Use this name"
      disabled={!from.trim() || !to.trim()}
      onConfirm={() => onMap(from.trim(), to.trim())}
      onClose={onClose}
    >
      <Text size="sm" mb="sm">
        Instances keep the value under its new name. Write a private field as <code className="mono">#name</code>. For a
        function, enter its old and new line.
      </Text>
      <Group grow>
        <TextInput
          label="Old name"
          data-autofocus
          value={from}
          onChange={(event) => setFrom(event.currentTarget.value)}
        />
        <TextInput label="New name" value={to} onChange={(event) => setTo(event.currentTarget.value)} />
      </Group>
    </ConfirmDialog>
  );
}
