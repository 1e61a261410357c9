// Edits the source of an instance, and replays its history with the result.
import { Button, Group, NativeSelect, Stack, Text } from "@mantine/core";
import { type ReactNode, useState } from "react";
import type { Schemas } from "../../api/client";
import { useWorkers } from "../../api/queries";
import { CodeEditor, DiffView } from "../../components/Code";
import { ErrorAlert } from "../../components/ErrorAlert";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { download } from "../../lib/browser";
import { troupe } from "../../lib/command";
import { plural } from "../../lib/format";
import { addressOf, useProgram } from "../past/queries";
import { TaskButton } from "../past/TaskButton";
import { useTask } from "../past/useTask";
import { type Replay, replayWith } from "./replay";
import { ReplayResult } from "./ReplayResult";

type Files = Schemas["SourceFile"][];

interface EditorProps {
  original: Schemas["VersionDetails"];
  /** The deployed version, if the instance runs another. */
  deployed: Schemas["VersionDetails"] | undefined;
  draft: Draft;
  onChange: (draft: Draft) => void;
  onSubmit: () => void;
}

interface Draft {
  /** The name of the entry file. */
  file: string;
  files: Files;
  manifest?: Files[number] | null;
}

function Editor({ original, deployed, draft, onChange, onSubmit }: EditorProps): ReactNode {
  const [opened, setOpened] = useState(draft.file);
  const [showsDiff, setShowsDiff] = useState(false);
  const { name, source } = draft.files.find((file) => file.name === opened) ??
    draft.files[0] ?? { name: "", source: "" };
  const before = original.files.find((file) => file.name === name)?.source ?? "";
  const edit = (text: string): void =>
    onChange({
      ...draft,
      files: draft.files.map((file) => (file.name === name ? { name, source: text } : file)),
    });
  const button = (label: string, onClick: () => void, disabled = false): ReactNode => (
    <Button variant="default" size="xs" disabled={disabled} onClick={onClick}>
      {label}
    </Button>
  );
  const actions = (
    <>
      {draft.files.length > 1 && (
        <NativeSelect
          size="xs"
          aria-label="File"
          data={draft.files.map((file) => file.name)}
          value={name}
          onChange={(event) => setOpened(event.currentTarget.value)}
        />
      )}
      {deployed && button("Load deployed version", () => onChange(deployed))}
      {button(showsDiff ? "Edit" : "Show changes", () => setShowsDiff(!showsDiff), !showsDiff && source === before)}
      {button("Reset", () => onChange(original), draft === original)}
      {button("Download", () => download(name.slice(name.lastIndexOf("/") + 1), source))}
    </>
  );
  return (
    <Section
      title={name}
      description="The recorded inputs are replayed with this code. Nothing is deployed."
      actions={actions}
    >
      {showsDiff ? (
        <DiffView label={`Changes to ${name}`} before={before} after={source} maxHeight={420} />
      ) : (
        <CodeEditor label={`Source of ${name}`} value={source} onChange={edit} onSubmit={onSubmit} maxHeight={420} />
      )}
    </Section>
  );
}

function Workbench({
  instance,
  original,
}: {
  instance: Schemas["InstanceView"];
  original: Schemas["VersionDetails"];
}): ReactNode {
  const current = useWorkers().data?.workers.find(({ name }) => name === instance.name)?.program;
  const deployed = useProgram(instance.name, current ?? original.program).data;
  const [draft, setDraft] = useState<Draft>(original);
  const [replayed, setReplayed] = useState<Draft>();
  const task = useTask<Replay>();
  const start = (): void => {
    const files = draft.files.filter(({ name }) => name === draft.file);
    const modules = draft.files.filter(({ name }) => name !== draft.file);
    if (draft.manifest) modules.push(draft.manifest);
    setReplayed(draft);
    task.start((signal, report) => replayWith(instance, { files, modules }, instance.step, signal, report));
  };
  const progress =
    task.data && `${task.status === "stopped" ? "Stopped after" : "Compared"} ${plural(task.data.compared, "turn")}.`;
  return (
    <Stack>
      <Editor
        original={original}
        deployed={deployed?.program === original.program ? undefined : deployed}
        draft={draft}
        onChange={setDraft}
        onSubmit={start}
      />
      <Group gap="sm">
        <TaskButton
          label="Replay"
          task={task}
          command={troupe("replay", addressOf(instance), "--with", draft.file, "--limit", instance.step)}
          onStart={start}
        />
        <Text component="output" size="sm" c="dimmed">
          {task.data && replayed !== draft ? "The result below is for earlier code. Replay again." : progress}
        </Text>
      </Group>
      <ErrorAlert error={task.error} />
      {task.data && <ReplayResult instance={instance} replay={task.data} isComplete={task.status === "done"} />}
    </Stack>
  );
}

/** The editor starts with the program that the instance runs. */
export function ForkCode({ instance }: { instance: Schemas["InstanceView"] }): ReactNode {
  // A migration must not replace the user's edits.
  const [program] = useState(instance.program);
  const query = useProgram(instance.name, program);
  return <QueryState query={query}>{(original) => <Workbench instance={instance} original={original} />}</QueryState>;
}
