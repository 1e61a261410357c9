// The source of a step, with the lines that ran and a way to walk through them.
import { ActionIcon, Group, NativeSelect, Skeleton, Stack, Text } from "@mantine/core";
import { ChevronLeft, ChevronRight } from "lucide-react";
import type { ReactNode } from "react";
import type { Schemas } from "../../api/client";
import { CodeView } from "../../components/Code";
import { ErrorAlert } from "../../components/ErrorAlert";
import { SourceLine } from "../../components/links";
import { Section } from "../../components/Section";
import { formatCount, plural } from "../../lib/format";
import type { Tone } from "../../lib/status";
import { ChangeList } from "./ChangeList";
import { useProgram } from "./queries";

type Turn = Schemas["TurnView"];
type Location = Pick<Schemas["LineView"], "file" | "line">;

/** The node traces at most this many commands of a turn. */
const COMMANDS_MAX = 1000;

function markLines(
  { turn, thrownAt, selected }: Pick<Props, "turn" | "thrownAt" | "selected">,
  file: string,
): { line: number; tone: Tone }[] {
  const tones = new Map<number, Tone>();
  const mark = (at: Location | undefined, tone: Tone): void => {
    if (at?.file === file) tones.set(at.line, tone);
  };
  for (const { at } of turn.commands) mark(at, "info");
  for (const { at, state } of turn.commands) if (state) mark(at, "success");
  mark(thrownAt, "danger");
  if (selected !== undefined) mark(turn.commands[selected]?.at, "warning");
  return [...tones].map(([line, tone]) => ({ line, tone })).toSorted((one, other) => one.line - other.line);
}

interface Props {
  worker: string;
  program: string;
  turn: Turn;
  /** The line at which the turn failed. */
  thrownAt: Location | undefined;
  /** The index of the selected command, if the user has entered the turn. */
  selected: number | undefined;
  onSelect: (index: number | undefined) => void;
}

function CommandPicker({ turn, selected, onSelect }: Pick<Props, "turn" | "selected" | "onSelect">): ReactNode {
  const noun = turn.stacks ? "statement" : "command";
  const options = turn.commands.map(({ at }, index) => ({
    value: String(index),
    label: `${formatCount(index + 1)}. ${at.file}:${at.line}`,
  }));
  const count = plural(options.length, noun);
  // Both buttons wrap around through the whole turn.
  const move = (offset: number): void => {
    const next = ((selected ?? -1) + 1 + offset + options.length + 1) % (options.length + 1);
    onSelect(next === 0 ? undefined : next - 1);
  };
  return (
    <Group gap={6} wrap="nowrap">
      <NativeSelect
        aria-label={`Executed ${noun}`}
        maw={200}
        data={[{ value: "", label: options.length >= COMMANDS_MAX ? `First ${count}` : `${count} ran` }, ...options]}
        value={selected === undefined ? "" : String(selected)}
        onChange={({ currentTarget: { value } }) => onSelect(value === "" ? undefined : Number(value))}
      />
      <ActionIcon.Group>
        <ActionIcon variant="default" size={32} aria-label={`Previous ${noun}`} onClick={() => move(-1)}>
          <ChevronLeft size={16} />
        </ActionIcon>
        <ActionIcon variant="default" size={32} aria-label={`Next ${noun}`} onClick={() => move(1)}>
          <ChevronRight size={16} />
        </ActionIcon>
      </ActionIcon.Group>
    </Group>
  );
}

function Line({ label, at }: { label: string; at: Schemas["LineView"] }): ReactNode {
  return (
    <Group gap="xs" wrap="nowrap" align="baseline">
      <Text size="xs" c="dimmed" w={72} flex="none">
        {label}
      </Text>
      <SourceLine file={at.file} line={at.line} text={at.text} />
    </Group>
  );
}

function Positions({ turn, thrownAt, selected }: Pick<Props, "turn" | "thrownAt" | "selected">): ReactNode {
  const command = selected === undefined ? undefined : turn.commands[selected];
  if (command) {
    const before = turn.commands.slice(0, selected).findLast(({ state }) => state)?.state ?? turn.before;
    return (
      <Stack gap={6}>
        <Line label="Selected" at={command.at} />
        <ChangeList before={before} after={command.state ?? before} empty="It left the state unchanged." />
      </Stack>
    );
  }
  // The trace of a failed turn names the wait that it was rolled back to, even if the run has ended.
  if (thrownAt) return turn.began_at && <Line label="Resumed at" at={turn.began_at} />;
  const stackTops = (turn.stacks ?? []).flatMap(({ frames }) => frames[0]?.at ?? []);
  const waits = stackTops.length > 0 ? stackTops : turn.waits_at ? [turn.waits_at] : [];
  const distinct = new Map(waits.map((at) => [`${at.file}:${at.line}`, at]));
  return (
    <Stack gap={4}>
      {turn.began_at && <Line label="Resumed at" at={turn.began_at} />}
      {[...distinct].map(([id, at]) => (
        <Line key={id} label="Waits at" at={at} />
      ))}
      {waits.length === 0 && (
        <Text size="sm" c="dimmed">
          The run waits for nothing after this turn.
        </Text>
      )}
    </Stack>
  );
}

/** Shows the file of the selected command, or else that in which the turn failed or first changed the state. */
export function StepSource({ worker, program, turn, thrownAt, selected, onSelect }: Props): ReactNode {
  const source = useProgram(worker, program);
  const main = turn.commands.find(({ state }) => state) ?? turn.commands[0];
  const focus = turn.commands[selected ?? -1]?.at ?? thrownAt ?? main?.at ?? turn.waits_at ?? turn.began_at;
  const name = focus?.file ?? source.data?.file ?? "";
  const file = source.data?.files.find((candidate) => candidate.name === name);
  const highlights = markLines({ turn, thrownAt, selected }, name);
  const selectLine = (line: number): void => {
    const index = turn.commands.findIndex(({ at }) => at.file === name && at.line === line);
    onSelect(index < 0 || index === selected ? undefined : index);
  };
  return (
    <Section
      title="Lines that ran"
      description={
        file && `${name}: blue lines ran, green lines changed the state${thrownAt ? ", the red line threw" : ""}.`
      }
      actions={turn.commands.length > 0 && <CommandPicker turn={turn} selected={selected} onSelect={onSelect} />}
    >
      <Stack gap="sm">
        {source.isPending && <Skeleton height={340} />}
        <ErrorAlert error={source.error} onRetry={() => void source.refetch()} />
        {file && (
          <CodeView
            label={`Source of ${name}`}
            code={file.source}
            highlights={highlights}
            scrollToLine={focus?.line}
            onLineClick={selectLine}
            maxHeight={340}
          />
        )}
        <Positions turn={turn} thrownAt={thrownAt} selected={selected} />
      </Stack>
    </Section>
  );
}
