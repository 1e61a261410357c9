// Picks, lists and edits the files of a deploy.
import { ActionIcon, Button, Checkbox, Group, Stack, Text, Textarea, TextInput, UnstyledButton } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { FileUp, FolderUp, Upload, X } from "lucide-react";
import { type ReactNode, useRef } from "react";
import { CodeEditor } from "../../components/Code";
import { EmptyState } from "../../components/EmptyState";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Section } from "../../components/Section";
import { troupe } from "../../lib/command";
import { plural } from "../../lib/format";
import { useUrlState } from "../../lib/navigation";
import classes from "./deploys.module.css";
import { type Draft, EXTENSIONS, hasManifest, isPackageFile, readFiles, withFiles } from "./draft";
import { findFile, type Location } from "./plan";

interface DraftProps {
  draft: Draft;
  onChange: (draft: Draft) => void;
}

function Picker({ folder, onPick }: { folder?: boolean; onPick: (files: File[]) => void }): ReactNode {
  const input = useRef<HTMLInputElement>(null);
  const Icon = folder ? FolderUp : FileUp;
  return (
    <>
      <Button variant="default" size="xs" leftSection={<Icon size={14} />} onClick={() => input.current?.click()}>
        {folder ? "Add folder" : "Add files"}
      </Button>
      <input
        ref={input}
        hidden
        multiple
        type="file"
        aria-label={folder ? "Project folder" : "Script files"}
        {...(folder ? { webkitdirectory: "" } : { accept: EXTENSIONS.join(",") })}
        onChange={({ currentTarget }) => {
          if (currentTarget.files?.length) onPick([...currentTarget.files]);
          // Otherwise picking the same file again, after changing it, would raise no event.
          currentTarget.value = "";
        }}
      />
    </>
  );
}

function FileList({ draft, onChange, active }: DraftProps & { active: string }): ReactNode {
  const [, setParams] = useUrlState();
  const own = draft.files.filter(({ name }) => !isPackageFile(name));
  const entriesExcept = (name: string): string[] => draft.entries.filter((entry) => entry !== name);
  const setEntry = (name: string, isEntry: boolean): void =>
    onChange({ ...draft, entries: isEntry ? [...draft.entries, name] : entriesExcept(name) });
  const remove = (name: string): void =>
    onChange({ ...draft, files: draft.files.filter((file) => file.name !== name), entries: entriesExcept(name) });
  return (
    <div className={classes.files}>
      <Group px="md" py={8} gap={12} fz="xs" c="dimmed" aria-hidden>
        <span>Entry</span>
        <span>File</span>
      </Group>
      {own.map(({ name }) => (
        <Group key={name} className={classes.file} gap={0} wrap="nowrap" data-active={name === active || undefined}>
          <Checkbox
            size="xs"
            w={42}
            flex="none"
            aria-label={`${name} is an entry file`}
            checked={draft.entries.includes(name)}
            onChange={(event) => setEntry(name, event.currentTarget.checked)}
          />
          <UnstyledButton
            flex={1}
            miw={0}
            h={28}
            aria-current={name === active}
            onClick={() => setParams({ file: name, line: null }, { replace: true })}
          >
            <Text size="xs" ff="monospace" truncate title={name}>
              {name}
            </Text>
          </UnstyledButton>
          <ActionIcon variant="subtle" color="gray" aria-label={`Remove ${name}`} onClick={() => remove(name)}>
            <X size={14} />
          </ActionIcon>
        </Group>
      ))}
      {own.length < draft.files.length && (
        <Text px="md" py={8} size="xs" c="dimmed">
          and {plural(draft.files.length - own.length, "file")} of packages
        </Text>
      )}
    </div>
  );
}

function Variables({ draft, onChange }: DraftProps): ReactNode {
  return (
    <Section title="Variables">
      <Stack gap="sm" maw={640}>
        <TextInput
          label="Environment"
          description="One of the manifest's environments."
          value={draft.environment}
          onChange={(event) => onChange({ ...draft, environment: event.currentTarget.value.trim() })}
        />
        <Textarea
          autosize
          minRows={2}
          label="Values"
          description="One NAME=VALUE on each line. They are stored with the program, so leave out secrets."
          spellCheck={false}
          value={draft.variables}
          onChange={(event) => onChange({ ...draft, variables: event.currentTarget.value })}
        />
      </Stack>
    </Section>
  );
}

export interface DraftEditorProps extends DraftProps {
  /** The lines that have errors. */
  errors: Location[];
  onSubmit: () => void;
}

export function DraftEditor({ draft, onChange, errors, onSubmit }: DraftEditorProps): ReactNode {
  const [params] = useUrlState();
  const upload = useMutation({ mutationFn: readFiles, onSuccess: (files) => onChange(withFiles(draft, files)) });
  const own = draft.files.filter(({ name }) => !isPackageFile(name));
  const file = findFile(own, params.file) ?? findFile(own, draft.entries[0]) ?? own[0];
  const line = Math.max(0, Number.parseInt(params.line ?? "", 10)) || undefined;
  const marks = errors
    .filter((error) => error.file === file?.name)
    .map((error) => ({ line: error.line, tone: "danger" as const }));
  const edit = (source: string): void =>
    onChange({ ...draft, files: draft.files.map((other) => (other === file ? { name: file.name, source } : other)) });
  return (
    <>
      <ErrorAlert error={upload.error} />
      <Section
        flush
        title="Files"
        description="Each entry file becomes a program, together with the files that it imports. With no entry chosen, the manifest's entries are deployed. For npm packages, add the project's folder."
        actions={
          <>
            <Picker onPick={upload.mutate} />
            <Picker folder onPick={upload.mutate} />
          </>
        }
      >
        {file ? (
          <div className={classes.workspace}>
            <FileList draft={draft} onChange={onChange} active={file.name} />
            <CodeEditor
              label={`Source of ${file.name}`}
              language={file.name.endsWith(".json") ? "json" : "javascript"}
              value={file.source}
              highlights={marks.length > 0 || !line ? marks : [{ line }]}
              scrollToLine={line}
              onChange={edit}
              onSubmit={onSubmit}
            />
          </div>
        ) : (
          <EmptyState icon={Upload} title="Add the scripts to deploy" command={troupe("deploy", "FILE", "--dry-run")}>
            You review the changes and their effect on running instances before anything is deployed.
          </EmptyState>
        )}
      </Section>
      {hasManifest(draft) && <Variables draft={draft} onChange={onChange} />}
    </>
  );
}
