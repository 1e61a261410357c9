// The outcome of a migration or its dry run: each old wait beside its new line, or the reason why instances stay.
import { Group, SimpleGrid, Stack, Text, Title } from "@mantine/core";
import { Fragment, type ReactNode } from "react";
import type { Schemas } from "../../api/client";
import { CommandLine } from "../../components/CommandLine";
import { ErrorText } from "../../components/ErrorAlert";
import { JsonView } from "../../components/JsonView";
import { InstanceLink } from "../../components/links";
import { StatusBadge } from "../../components/StatusBadge";
import { plural } from "../../lib/format";
import { parseJson } from "../../lib/json";
import classes from "./deploys.module.css";
import type { SourceFile } from "./draft";
import { type DifferenceGroup, differenceGroups, findFile, hasWarning, parseLocation, type Wait } from "./plan";

export interface MigrationReportProps {
  workers: Schemas["MigratedView"][];
  /** Returns the files of a worker's new program. */
  filesOf: (worker: string) => SourceFile[];
  dryRun: boolean;
  restart: boolean;
  controls?: (wait: Wait, worker: string) => ReactNode;
}

function Side({ label, blocked, children }: { label: ReactNode; blocked?: boolean; children: ReactNode }): ReactNode {
  return (
    <div className={classes.side} data-blocked={blocked || undefined}>
      <Text size="xs" c="dimmed" mb={2}>
        {label}
      </Text>
      {children}
    </div>
  );
}

function Destination({ wait, files }: { wait: Wait; files: SourceFile[] }): ReactNode {
  if (!wait.to) {
    return (
      <Side label="Reason" blocked>
        <ErrorText text={wait.why ?? "the instances started during the migration"} />
      </Side>
    );
  }
  const to = parseLocation(wait.to);
  if (!to) return <Side label="Continues at">{wait.to}</Side>;
  return (
    <Side label={`Continues at ${wait.to}`}>
      <code className="mono">{findFile(files, to.file)?.source.split("\n")[to.line - 1]?.trim()}</code>
    </Side>
  );
}

/** The node truncates long states, which are then no longer JSON. */
function State({ label, text }: { label: string; text: string }): ReactNode {
  const parsed = parseJson(text);
  return (
    <Side label={label}>
      {"value" in parsed ? (
        <JsonView value={parsed.value} label={label} maxHeight={240} />
      ) : (
        <code className="mono">{text}</code>
      )}
    </Side>
  );
}

function Outcome({ wait, dryRun, restart }: { wait: Wait; dryRun: boolean; restart: boolean }): ReactNode {
  if (dryRun && hasWarning(wait)) return <StatusBadge status="can migrate with a warning" tone="info" />;
  if (wait.to)
    return <StatusBadge status={dryRun ? "can migrate" : "not migrated yet"} tone={dryRun ? "success" : "info"} />;
  if (!dryRun) return <StatusBadge status="not migrated" tone="warning" />;
  return <StatusBadge status={restart ? "will restart" : "cannot migrate"} tone={restart ? "danger" : "warning"} />;
}

function WaitGroup({ wait, worker, ...report }: MigrationReportProps & { wait: Wait; worker: string }): ReactNode {
  const { filesOf, dryRun, restart, controls } = report;
  const { examples, instances, states } = wait;
  return (
    <Stack gap={8} className={classes.wait} role="group" aria-label={`${worker} at ${wait.at}`}>
      <Group justify="space-between" gap={8}>
        <Group gap="4px 10px" flex="1 1 260px">
          <Outcome wait={wait} dryRun={dryRun} restart={restart} />
          <b>{plural(instances, "instance")}</b>
          {examples.map((key) => (
            <InstanceLink key={key} name={worker} instanceKey={key} />
          ))}
          {instances > examples.length && (
            <Text span inherit c="dimmed">
              and {plural(instances - examples.length, "other")}
            </Text>
          )}
        </Group>
        {controls && <Group gap={8}>{controls(wait, worker)}</Group>}
      </Group>
      <SimpleGrid cols={{ base: 1, sm: 2 }} spacing={8} verticalSpacing={8}>
        <Side label={`Waits at ${wait.at}`}>
          <code className="mono">{wait.text}</code>
        </Side>
        <Destination wait={wait} files={filesOf(worker)} />
        {states && <State label={`State of ${worker}/${examples[0]} before`} text={states.before} />}
        {states && <State label={`State of ${worker}/${examples[0]} after`} text={states.after} />}
      </SimpleGrid>
      {wait.remedy && (
        <Text inherit>
          <b>Remedy:</b>{" "}
          <ErrorText text={wait.remedy.replaceAll(/--(?:restart|(?:accept|place) [^\s,;]+(?:,\w+)*)/g, "`$&`")} />
        </Text>
      )}
    </Stack>
  );
}

function Difference({ group, worker }: { group: DifferenceGroup; worker: string }): ReactNode {
  const { difference, example, instances, isWarning } = group;
  const label = `${isWarning ? "Warning" : "Refusal"} for ${worker}: ${difference.summary}`;
  return (
    <Stack gap={8} className={classes.wait} role="group" aria-label={label}>
      <Group gap="4px 10px">
        <StatusBadge status={isWarning ? "warning" : "refused"} tone={isWarning ? "info" : "danger"} />
        <b>{plural(instances, "instance")}</b>
        <span>
          <ErrorText text={difference.summary} />
        </span>
      </Group>
      <SimpleGrid cols={{ base: 1, sm: 2 }} spacing={8} verticalSpacing={8}>
        <Side label={<InstanceLink name={worker} instanceKey={example} />}>
          <code className="mono">{difference.did}</code>
        </Side>
        <Side label="The new code" blocked={!isWarning}>
          <code className="mono">{difference.would}</code>
        </Side>
      </SimpleGrid>
    </Stack>
  );
}

/** The command that accepts the risks of a report, with a control or a note above it. */
export function Proceed({ command, children }: { command: string; children: ReactNode }): ReactNode {
  return (
    <Stack gap={8} className={classes.wait} role="group" aria-label="To proceed">
      <Group justify="space-between" gap={8}>
        <b>To proceed</b>
        {children}
      </Group>
      <CommandLine command={command} />
    </Stack>
  );
}

export function MigrationReport(props: MigrationReportProps): ReactNode {
  return props.workers
    .map((worker) => ({ ...worker, groups: differenceGroups(worker) }))
    .filter(({ waits, groups }) => waits.length + groups.length > 0)
    .map(({ name, waits, groups }) => (
      <Fragment key={name}>
        <Title order={3} className={classes.heading}>
          {name}
        </Title>
        {groups.map((group, index) => (
          <Difference key={index} group={group} worker={name} />
        ))}
        {waits
          .toSorted((one, other) => Number(Boolean(one.to)) - Number(Boolean(other.to)))
          .map((wait, index) => (
            <WaitGroup key={index} {...props} wait={wait} worker={name} />
          ))}
      </Fragment>
    ));
}
