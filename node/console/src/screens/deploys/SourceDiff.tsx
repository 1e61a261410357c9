// The differences between the source files of two programs.
import { Badge, Group, Text } from "@mantine/core";
import type { ReactNode } from "react";
import { DiffView } from "../../components/Code";
import { QueryState } from "../../components/QueryState";
import classes from "./deploys.module.css";
import type { SourceFile } from "./draft";
import { useVersion } from "./queries";

interface Change {
  name: string;
  before?: string;
  after?: string;
}

/** Pairs files by name. The first files are the entries, which correspond even if their names differ. */
function changes(before: SourceFile[], after: SourceFile[]): Change[] {
  const unpaired = new Map(before.map((file) => [file.name, file.source]));
  const entry = before[0]?.name ?? "";
  const isEntryRenamed = !after.some(({ name }) => name === entry);
  const paired = after.map(({ name, source }, index): Change => {
    const oldName = index === 0 && isEntryRenamed && !unpaired.has(name) ? entry : name;
    const change = { name, before: unpaired.get(oldName), after: source };
    unpaired.delete(oldName);
    return change;
  });
  const removed = [...unpaired].map(([name, source]): Change => ({ name, before: source }));
  return [...paired, ...removed].filter((change) => change.before !== change.after);
}

export function SourceDiff({ before, after }: { before: SourceFile[]; after: SourceFile[] }): ReactNode {
  const changed = changes(before, after);
  if (changed.length === 0) {
    return (
      <Text p="md" size="sm" c="dimmed">
        The source files are identical. Packages and variables are not compared.
      </Text>
    );
  }
  return changed.map((change) => (
    <div key={change.name} className={classes.code}>
      <Group className={classes.heading} gap={8}>
        <span className="mono">{change.name}</span>
        {change.before === undefined && <Badge color="green">added</Badge>}
        {change.after === undefined && <Badge color="red">removed</Badge>}
      </Group>
      <DiffView label={`Changes to ${change.name}`} before={change.before ?? ""} after={change.after ?? ""} />
    </div>
  ));
}

/** Compares files with a stored version of a worker. */
export function DiffFromVersion({ name, hash, files }: { name: string; hash: string; files: SourceFile[] }): ReactNode {
  const query = useVersion(name, hash);
  return <QueryState query={query}>{(before) => <SourceDiff before={before.files} after={files} />}</QueryState>;
}
