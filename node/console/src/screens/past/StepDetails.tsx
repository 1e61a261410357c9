// One step: its input, state changes and messages, beside the lines that ran.
import { Alert, Button, Group, Stack, Text, Title } from "@mantine/core";
import { GitFork, Waypoints } from "lucide-react";
import { type ReactNode, useState } from "react";
import type { Schemas } from "../../api/client";
import { useCan } from "../../api/permissions";
import { ErrorCode } from "../../components/ErrorCode";
import { JsonPreview, JsonView } from "../../components/JsonView";
import { InstanceLink, RouterLink, TraceLink } from "../../components/links";
import { Section } from "../../components/Section";
import { StatusBadge } from "../../components/StatusBadge";
import { Time } from "../../components/Time";
import { troupe } from "../../lib/command";
import { formatCount, plural } from "../../lib/format";
import { paths } from "../../lib/paths";
import { outcomeLabel } from "../../lib/status";
import { ChangeList } from "./ChangeList";
import { CopyCommand } from "./CopyCommand";
import { Evaluate } from "./Evaluate";
import classes from "./past.module.css";
import { addressOf } from "./queries";
import { StepInput } from "./StepInput";
import { StepSource } from "./StepSource";
import { useWhy } from "./Why";

interface Props {
  instance: Schemas["InstanceView"];
  view: Schemas["StepView"];
}

function Heading({ instance, view: { event } }: Props): ReactNode {
  const canReadStories = useCan("read");
  // A fork keeps the step at which it starts, so it starts one step earlier if this step's input can be changed.
  const isEditable = ["message", "reply"].includes(event.input) && event.step > instance.history_first;
  const fork = paths.fork(instance.name, instance.key, { step: event.step - Number(isEditable) });
  return (
    <Group justify="space-between" gap="xs">
      <Group gap="xs">
        <Title order={2} size="h4">
          Turn {formatCount(event.step)}
        </Title>
        {event.input !== "attempt" && (
          <StatusBadge status={event.outcome} label={outcomeLabel(event.input, event.outcome)} />
        )}
        <Text size="sm" c="dimmed">
          <Time ms={event.at_ms} mode="precise" />
        </Text>
        <CopyCommand command={troupe("debug", addressOf(instance), "--at", event.step, "--do", "here")} of="Turn" />
      </Group>
      <Group gap="xs">
        {event.trace && <TraceLink trace={event.trace} button />}
        {event.id && canReadStories && (
          <Button
            variant="default"
            leftSection={<Waypoints size={14} />}
            component={RouterLink}
            href={paths.story(event.id)}
          >
            Story
          </Button>
        )}
        <Button variant="default" leftSection={<GitFork size={14} />} component={RouterLink} href={fork}>
          What if…
        </Button>
      </Group>
    </Group>
  );
}

function SentMessages({ sent }: { sent: Schemas["SentView"][] }): ReactNode {
  const [limit, setLimit] = useState(10);
  return (
    <Stack gap="sm">
      {sent.length === 0 && (
        <Text size="sm" c="dimmed">
          This turn sent no messages.
        </Text>
      )}
      {sent.slice(0, limit).map(({ kind, to, message, line }, index) => (
        <Stack key={index} gap={4}>
          <Group gap="xs" justify="space-between">
            <Text size="sm" className={classes.wrap}>
              <b>{kind}</b> to <InstanceLink address={to} />
            </Text>
            <Text size="xs" c="dimmed" className="mono">
              {line}
            </Text>
          </Group>
          {typeof message === "object" && message !== null ? (
            <JsonView value={message} label={`Message ${index + 1}`} depth={sent.length > 1 ? 0 : 1} maxHeight={240} />
          ) : (
            <JsonPreview value={message} />
          )}
        </Stack>
      ))}
      {sent.length > limit && (
        <Button variant="subtle" size="compact-sm" onClick={() => setLimit(limit + 100)}>
          Show more of {plural(sent.length, "message")}
        </Button>
      )}
    </Stack>
  );
}

function Notes({ notes }: { notes: string[] }): ReactNode {
  return (
    <Section title="Logs">
      {notes.map((note, index) => (
        <Text key={index} size="sm" className={`mono ${classes.wrap}`} style={{ whiteSpace: "pre-wrap" }}>
          {note}
        </Text>
      ))}
    </Section>
  );
}

function NoTurn({ instance, view: { event } }: Props): ReactNode {
  const isAttempt = event.input === "attempt";
  const isPruned = !isAttempt && instance.history_first > 1;
  const reason = isPruned
    ? "Either no script ran in this turn, or the history that its replay would start from has been pruned."
    : "The turn has no lines, state changes or messages to show.";
  return (
    <Section title={isPruned ? "This turn cannot be replayed" : "No script ran in this turn"}>
      <Text size="sm" className={classes.wrap}>
        {isAttempt ? event.outcome : reason}
      </Text>
    </Section>
  );
}

/** Shows a step of an instance. */
export function StepDetails({ instance, view }: Props): ReactNode {
  const { event, turn } = view;
  const why = useWhy(instance, event.step);
  const [selection, setSelection] = useState<{ step: number; index: number | undefined }>();
  const selected = selection?.step === event.step ? selection.index : undefined;
  return (
    <Stack>
      <Heading instance={instance} view={view} />
      {event.error && (
        <Alert color="red" className={classes.wrap}>
          <ErrorCode code={event.error.code} /> {event.error.message}
          {event.error.stack?.[0] && ` (${event.error.stack[0].file}:${event.error.stack[0].line})`}
        </Alert>
      )}
      <div className={classes.columns}>
        <Stack>
          <Section title="Input">
            <StepInput event={event} />
          </Section>
          {turn && (
            <Section title="State changes">
              <ChangeList
                before={turn.before}
                after={turn.after}
                empty="The state did not change."
                action={why.button}
              />
            </Section>
          )}
          {turn && (
            <Section title="Messages sent">
              <SentMessages sent={turn.sent} />
            </Section>
          )}
          {event.notes && event.notes.length > 0 && <Notes notes={event.notes} />}
        </Stack>
        {turn ? (
          <Stack>
            <StepSource
              worker={instance.name}
              program={view.program ?? instance.program}
              turn={turn}
              thrownAt={event.error?.stack?.[0]}
              selected={selected}
              onSelect={(index) => setSelection({ step: event.step, index })}
            />
            <Evaluate instance={instance} view={view} selected={selected} />
          </Stack>
        ) : (
          <NoTurn instance={instance} view={view} />
        )}
      </div>
      {why.dialog}
    </Stack>
  );
}
