// Explains a value: the step that last changed it, its input, and the steps that caused that input.
import { Button, Group, Loader, Modal, Stack, Text, Timeline } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { type ReactNode, useState } from "react";
import { api, type Schemas } from "../../api/client";
import { isStatus } from "../../api/errors";
import { useCan } from "../../api/permissions";
import { ErrorAlert } from "../../components/ErrorAlert";
import { AppLink, RouterLink, SourceLine } from "../../components/links";
import { Time } from "../../components/Time";
import { curl, troupe } from "../../lib/command";
import { formatCount, splitAddress } from "../../lib/format";
import { formatSearch, paths } from "../../lib/paths";
import { ValueChange } from "./ChangeList";
import { isEqual, valueAt } from "./changes";
import { CopyCommand } from "./CopyCommand";
import { pathLabel, type StatePath, watchFunction } from "./expressions";
import classes from "./past.module.css";
import { stepHref } from "./position";
import { addressOf, fetchStep, searchSteps } from "./queries";
import { StepInput } from "./StepInput";

/** The number of causes to follow. The story has the rest. */
const CAUSES_MAX = 5;

interface Question {
  instance: Schemas["InstanceView"];
  path: StatePath;
  step: number;
}

/** Returns the messages that led to a message, nearest first, as far as they are retained and readable. */
async function fetchCauses(id: string, signal: AbortSignal): Promise<Schemas["StoryMessage"][]> {
  const chain: Schemas["StoryMessage"][] = [];
  let next: string | null | undefined = id;
  while (next && chain.length <= CAUSES_MAX) {
    try {
      const view: Schemas["MessageView"] = await api.GET("/v1/messages/{id}", {
        params: { path: { id: next } },
        signal,
      });
      if (view.applied) chain.push(view.applied);
      next = view.applied?.cause;
    } catch (error) {
      if (isStatus(error, 403)) break;
      throw error;
    }
  }
  return chain.slice(1);
}

interface Answer {
  view: Schemas["StepView"];
  causes: Schemas["StoryMessage"][];
}

async function explain({ instance, path, step }: Question, signal: AbortSignal): Promise<Answer | null> {
  const search = { find: "changed", show: watchFunction(path), from: instance.history_first, to: step } as const;
  const found = await searchSteps(instance, search, signal);
  if (found === null) return null;
  const view = await fetchStep(instance, found, signal);
  return { view, causes: view.event.id ? await fetchCauses(view.event.id, signal) : [] };
}

/** Returns the last line of a turn that changed a value. */
function changingLine(turn: Schemas["TurnView"], path: StatePath): Schemas["LineView"] | undefined {
  let value = valueAt(turn.before, path);
  let line: Schemas["LineView"] | undefined;
  for (const { at, state } of turn.commands) {
    if (!state || isEqual(value, valueAt(state, path))) continue;
    value = valueAt(state, path);
    line = at;
  }
  return line;
}

function whyCommand({ instance, path, step }: Question): string {
  const [state, ...keys] = path;
  // The debugger's `changed` takes a dotted path in the outermost state.
  if (state === 0 && keys.length > 0 && keys[0] !== "s" && keys.every((key) => /^[\w$-]+$/.test(String(key)))) {
    return troupe("debug", addressOf(instance), "--at", step, "--do", `changed ${keys.join(".")}`);
  }
  const route = `/v1/workers/${encodeURIComponent(instance.name)}/instances/${encodeURIComponent(instance.key)}/search`;
  return curl("GET", route + formatSearch({ find: "changed", show: watchFunction(path), to: step }));
}

function Explanation({ answer, path, onLeave }: { answer: Answer; path: StatePath; onLeave: () => void }): ReactNode {
  const { event, turn } = answer.view;
  const [before, after] = [valueAt(turn?.before, path), valueAt(turn?.after, path)];
  const line = turn && changingLine(turn, path);
  const isUnchanged = turn && isEqual(before, after);
  return (
    <Timeline active={0} bulletSize={12} lineWidth={2} className={classes.wrap}>
      <Timeline.Item title={`${isUnchanged ? "Unchanged since" : "Changed by"} turn ${formatCount(event.step)}`}>
        <Stack gap={8}>
          <Text size="xs" c="dimmed">
            <Time ms={event.at_ms} mode="precise" />
            {isUnchanged && ". Its last change is too old to reconstruct."}
          </Text>
          {turn && !isUnchanged && (
            <Text size="sm">
              <ValueChange before={before} after={after} />
            </Text>
          )}
          {line && <SourceLine file={line.file} line={line.line} text={line.text} />}
        </Stack>
      </Timeline.Item>
      <Timeline.Item title="Input of that turn">
        <StepInput event={event} />
      </Timeline.Item>
      {answer.causes.map((cause) => (
        <Timeline.Item key={cause.id} title={`Caused by ${cause.kind}`}>
          <Text size="sm">
            {cause.from && `from ${cause.from} `}to{" "}
            {cause.step == null ? (
              cause.to
            ) : (
              <AppLink href={stepHref(splitAddress(cause.to), cause.step)} onClick={onLeave}>
                {cause.to}, turn {formatCount(cause.step)}
              </AppLink>
            )}
          </Text>
        </Timeline.Item>
      ))}
    </Timeline>
  );
}

function WhyBody({ question, onClose }: { question: Question; onClose: () => void }): ReactNode {
  const canReadStories = useCan("read");
  const { data, error, isPending, refetch } = useQuery({
    queryKey: ["past", "why", addressOf(question.instance), question.step, question.path],
    queryFn: ({ signal }) => explain(question, signal),
    staleTime: Infinity,
  });
  const event = data?.view.event;
  return (
    <Stack>
      {isPending && (
        <Group gap="xs" component="output">
          <Loader size={16} /> Searching backwards from turn {formatCount(question.step)}…
        </Group>
      )}
      <ErrorAlert error={error} onRetry={() => void refetch()} />
      {data === null && <Text size="sm">No turn in the retained history changed this value.</Text>}
      {data && <Explanation answer={data} path={question.path} onLeave={onClose} />}
      <Group gap="xs" justify="flex-end">
        <CopyCommand command={whyCommand(question)} of="Why" />
        {isPending && (
          <Button variant="default" onClick={onClose}>
            Stop
          </Button>
        )}
        {event?.id && canReadStories && (
          <Button variant="default" component={RouterLink} href={paths.story(event.id)}>
            Open story
          </Button>
        )}
        {event && (
          <Button component={RouterLink} href={stepHref(question.instance, event.step)} onClick={onClose}>
            Go to turn {formatCount(event.step)}
          </Button>
        )}
      </Group>
    </Stack>
  );
}

/** Returns the "Why" buttons for the values after a step, and the one dialog that they open. */
export function useWhy(
  instance: Schemas["InstanceView"],
  step: number,
): { button: (path: StatePath) => ReactNode; dialog: ReactNode } {
  const [question, setQuestion] = useState<Question>();
  const [opened, setOpened] = useState(false);
  const close = (): void => setOpened(false);
  return {
    button: (path) => (
      <Button
        variant="subtle"
        size="compact-xs"
        h={24}
        flex="none"
        aria-label={`Why ${pathLabel(path)}`}
        onClick={() => {
          setQuestion({ instance, path, step });
          setOpened(true);
        }}
      >
        Why
      </Button>
    ),
    dialog: (
      <Modal
        opened={opened}
        onClose={close}
        size="lg"
        classNames={{ title: classes.wrap }}
        title={question && `Why does ${pathLabel(question.path)} have this value?`}
      >
        {question && <WhyBody question={question} onClose={close} />}
      </Modal>
    ),
  };
}
