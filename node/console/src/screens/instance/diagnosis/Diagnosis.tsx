// The panel that explains why an instance stands still, beside the source line responsible.
import { ActionIcon, Text, Title } from "@mantine/core";
import { ChevronDown, ChevronUp } from "lucide-react";
import { createElement, type CSSProperties, type ReactNode, useState } from "react";
import { CodeView } from "../../../components/Code";
import { CommandLine } from "../../../components/CommandLine";
import { JsonView } from "../../../components/JsonView";
import { troupe } from "../../../lib/command";
import { useUrlState } from "../../../lib/navigation";
import { statusIcon, type Tone, TONE_COLORS } from "../../../lib/status";
import { usePastStep } from "../../past";
import { useProgram } from "../../send/program";
import classes from "../instance.module.css";
import { awaitsDecision, blockingError, type ScopeProps, waitLocations } from "../model";
import { Block } from "./Block";
import { Calls } from "./Calls";
import { DeadLetters } from "./DeadLetters";
import { Decisions } from "./Decisions";
import { Failure, Unresolved } from "./Failure";
import { verdictOf } from "./verdict";
import { Sources, Waits } from "./Waits";

function Excerpt({ tone, ...props }: ScopeProps & { tone: Tone }): ReactNode {
  const { instance, scope } = props;
  const files = useProgram(instance.name, (scope.earlier ?? instance).program).data?.files;
  const failed = blockingError(props)?.stack;
  const candidates = failed ?? (scope.earlier ? [] : waitLocations(instance));
  // The innermost frames may be in a package, whose source is not stored.
  const at = candidates.find(({ file }) => files?.some(({ name }) => name === file));
  const file = files?.find(({ name }) => name === at?.file);
  if (!at || !file) return null;
  const lines = failed ? [at] : candidates.filter((location) => location.file === at.file);
  return (
    <div className={classes.excerpt}>
      <CodeView
        code={file.source}
        label={`Excerpt of ${file.name}`}
        highlights={lines.map(({ line }) => ({ line, tone: failed ? "danger" : tone }))}
        scrollToLine={at.line}
        maxHeight="100%"
      />
    </div>
  );
}

function Details({ instance, scope }: ScopeProps): ReactNode {
  const error = blockingError({ instance, scope });
  if (scope.earlier) return error && <Failure instance={instance} error={error} />;
  const lastError = instance.status === "waiting" || instance.status === "paused" ? instance.error : undefined;
  return (
    <>
      {error && <Failure instance={instance} error={error} />}
      {/* The key keeps the text of one decision from being offered for the next suspension. */}
      {awaitsDecision(instance) && <Decisions instance={instance} key={instance.error?.message} />}
      {instance.result !== undefined && (
        <Block title="Result">
          <JsonView value={instance.result} label="Result" maxHeight={160} />
        </Block>
      )}
      {instance.computed && <Sources computed={instance.computed} />}
      {instance.deadlock && (
        <Block title="End the deadlock by failing one of its calls">
          <CommandLine command={troupe("unblock", `${instance.name}/${instance.key}`)} />
        </Block>
      )}
      <Calls instance={instance} />
      {!error && !instance.computed && <Waits instance={instance} />}
      {lastError && <Failure instance={instance} error={lastError} isResolved />}
      {instance.labels_error && <Block title="Labels are missing">{instance.labels_error}</Block>}
      <Unresolved instance={instance} />
      <DeadLetters instance={instance} />
    </>
  );
}

export function Diagnosis({ instance, scope }: ScopeProps): ReactNode {
  const { tone, title, detail } = verdictOf({ instance, scope });
  const [{ tab }] = useUrlState();
  const [choice, setChoice] = useState<boolean>();
  // The Steps tab needs the room, and shows source lines of its own.
  const isOpen = choice ?? tab !== "steps";
  const describesPresent = usePastStep() !== undefined && !scope.earlier;
  const hue = `--mantine-color-${TONE_COLORS[tone]}`;
  const color = {
    "--tone": `var(${hue}-text)`,
    "--tint": `var(${hue}-light)`,
    "--edge": `var(${hue}-5)`,
  } as CSSProperties;
  return (
    <section className={classes.panel} style={color} aria-label="Diagnosis">
      <header>
        {createElement(statusIcon((scope.earlier ?? instance).status, tone), { size: 18 })}
        <Title order={2} maw="calc(100% - 28px)">
          {describesPresent && "Now: "}
          {title}
        </Title>
        {detail && (
          <Text size="sm" c="dimmed">
            {detail}
          </Text>
        )}
        <ActionIcon
          className={classes.toggle}
          variant="subtle"
          color="gray"
          aria-label="Details"
          aria-expanded={isOpen}
          onClick={() => setChoice(!isOpen)}
        >
          {isOpen ? <ChevronUp size={16} /> : <ChevronDown size={16} />}
        </ActionIcon>
      </header>
      {isOpen && (
        <div className={classes.body}>
          <div className={classes.blocks}>
            <Details instance={instance} scope={scope} />
          </div>
          <Excerpt instance={instance} scope={scope} tone={tone} />
        </div>
      )}
    </section>
  );
}
