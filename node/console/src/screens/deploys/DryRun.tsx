// The dry run of a migration, with the controls that override its decisions. Each override repeats the dry run.
import { Box, Button, Group, Loader, Pill, Text } from "@mantine/core";
import { CircleCheck, RefreshCw } from "lucide-react";
import { type ReactNode, useState } from "react";
import type { Schemas } from "../../api/client";
import { ActionButton } from "../../components/ActionButton";
import { EmptyState } from "../../components/EmptyState";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Loading } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { formatCount, plural } from "../../lib/format";
import type { SourceFile } from "./draft";
import { LineDialog, RenameDialog } from "./MappingDialogs";
import { MigrationReport, Proceed } from "./MigrationReport";
import {
  lineToMap,
  neededRisks,
  type Overrides,
  type Risk,
  RISKS,
  suggestsRecompute,
  suggestsRename,
  totals,
  type Wait,
  warningNote,
  withMapping,
  withRisks,
} from "./plan";

export interface DryRunResult {
  workers: Schemas["MigratedView"][] | undefined;
  error: unknown;
  isRunning: boolean;
  repeat: () => unknown;
}

interface OverrideProps {
  overrides: Overrides;
  onChange: (overrides: Overrides) => void;
}

export interface DryRunProps extends OverrideProps {
  result: DryRunResult;
  filesOf: (worker: string) => SourceFile[];
  /** Returns the command that performs the migration with these overrides. */
  commandFor: (overrides: Overrides) => string;
}

/** Returns why a migration cannot start: only one whose dry run is on the screen can. */
export function notReviewed({ workers, error, isRunning }: DryRunResult): string | undefined {
  if (isRunning) return "Wait for the dry run";
  return error != null || !workers ? "The dry run has failed" : undefined;
}

/** Describes the outcome of a dry run in one sentence. */
export function summarize(workers: Schemas["MigratedView"][], { restart }: Pick<Overrides, "restart">): string {
  const { movable, blocked } = totals(workers);
  if (movable + blocked === 0) return "No running instances need to be migrated.";
  const moving = `${plural(movable, "instance")} will migrate${warningNote(workers.flatMap(({ waits }) => waits))}`;
  if (blocked === 0) return `${moving}.`;
  return `${moving}, and ${formatCount(blocked)} will ${restart ? "restart from the top" : "not"}.`;
}

/** The text of a confirmation: what will happen, and the risks that the user has accepted. */
export function Consequences({ result, overrides }: Pick<DryRunProps, "result" | "overrides">): ReactNode {
  return (
    <>
      <Text size="sm" fw={600}>
        {summarize(result.workers ?? [], overrides)}
      </Text>
      {overrides.accept.map((risk) => (
        <Text key={risk} size="sm" mt={4}>
          Accepted: {RISKS[risk]}
        </Text>
      ))}
      <Text size="sm" mt={4}>
        Instances may have moved on since the dry run, so each is checked again. The migration continues if you close
        this tab.
      </Text>
    </>
  );
}

function AcceptButton({
  risks,
  label,
  overrides,
  onChange,
}: OverrideProps & { risks: Risk[]; label?: string }): ReactNode {
  const noun = risks.length === 1 ? "risk" : "risks";
  return (
    <ActionButton
      size="xs"
      danger
      label={`${label ?? `Accept ${noun}`}: ${risks.join(", ")}`}
      permission="deploy"
      confirm={{
        title: `Accept the ${noun} ${risks.map((risk) => `“${risk}”`).join(", ")}?`,
        confirmLabel: `Accept ${noun}`,
        body: `${risks.map((risk) => RISKS[risk]).join(" ")} This applies to every instance in this migration. Nothing changes until you start it.`,
      }}
      onAction={() => onChange(withRisks(overrides, risks))}
    />
  );
}

function WaitControls({
  wait,
  files,
  overrides,
  onChange,
}: OverrideProps & { wait: Wait; files: SourceFile[] }): ReactNode {
  const [dialog, setDialog] = useState<"line" | "name">();
  const from = lineToMap(wait);
  const risks = neededRisks([wait]);
  const mapping = {
    onMap: (old: string, to: string) => onChange(withMapping(overrides, old, to)),
    onClose: () => setDialog(undefined),
  };
  return (
    <>
      {from && (
        <Button size="xs" variant={wait.to ? "subtle" : "default"} onClick={() => setDialog("line")}>
          {wait.to ? "Change line" : "Choose line"}
        </Button>
      )}
      {suggestsRename(wait) && (
        <Button size="xs" variant="default" onClick={() => setDialog("name")}>
          Map a new name
        </Button>
      )}
      {risks.length > 0 && <AcceptButton risks={risks} overrides={overrides} onChange={onChange} />}
      {suggestsRecompute(wait) && (
        <AcceptButton
          risks={[...risks.filter((risk) => risk !== "values"), "recompute"]}
          overrides={overrides}
          onChange={onChange}
        />
      )}
      {dialog === "line" && from && <LineDialog wait={wait} from={from} files={files} {...mapping} />}
      {dialog === "name" && <RenameDialog {...mapping} />}
    </>
  );
}

function ActiveOverrides({ overrides, onChange }: OverrideProps): ReactNode {
  const { accept, place, restart } = overrides;
  const without = [
    ...accept.map((risk) => [`accept ${risk}`, { accept: accept.filter((other) => other !== risk) }] as const),
    ...place.map((pair) => [`place ${pair}`, { place: place.filter((other) => other !== pair) }] as const),
    ...(restart ? [["restart", { restart: false }] as const] : []),
  ];
  if (without.length === 0) return null;
  return (
    <Group px="md" py={8} gap={8} fz="sm" role="group" aria-label="Overrides">
      Overrides
      {without.map(([label, patch]) => (
        <Pill
          key={label}
          size="md"
          bg="var(--mantine-color-indigo-light)"
          className="mono"
          withRemoveButton
          removeButtonProps={{ "aria-label": `Remove ${label}`, "aria-hidden": false, tabIndex: 0 }}
          onRemove={() => onChange({ ...overrides, ...patch })}
        >
          {label}
        </Pill>
      ))}
    </Group>
  );
}

function Result({ result, filesOf, commandFor, ...override }: DryRunProps): ReactNode {
  const { workers, error, isRunning } = result;
  if (error != null && !isRunning) {
    return (
      <Box p="md">
        <ErrorAlert error={error} />
      </Box>
    );
  }
  if (!workers) return <Loading />;
  if (workers.every(({ waits }) => waits.length === 0)) {
    return <EmptyState icon={CircleCheck} title="No running instance uses another version" />;
  }
  const risks = neededRisks(workers.flatMap(({ waits }) => waits));
  return (
    <div aria-busy={isRunning}>
      <MigrationReport
        dryRun
        workers={workers}
        filesOf={filesOf}
        restart={override.overrides.restart}
        controls={(wait, worker) => <WaitControls wait={wait} files={filesOf(worker)} {...override} />}
      />
      {risks.length > 0 && !override.overrides.restart && (
        <Proceed command={commandFor(withRisks(override.overrides, risks))}>
          <AcceptButton label="Accept all" risks={risks} {...override} />
        </Proceed>
      )}
    </div>
  );
}

export function DryRun(props: DryRunProps): ReactNode {
  const { result, overrides, onChange } = props;
  const { blocked } = totals(result.workers ?? []);
  const outcome = notReviewed(result) ?? summarize(result.workers ?? [], overrides);
  const restartBody =
    "Every instance that cannot migrate starts again from the top of the new script. States with unchanged names keep their values. A restarted instance sends its earlier messages again, including requests to services.";
  return (
    <Section
      flush
      title="Dry run"
      description={<output>{result.isRunning ? "Migrating a copy of each running instance…" : outcome}</output>}
      actions={
        <>
          {blocked > 0 && !overrides.restart && (
            <ActionButton
              size="xs"
              danger
              label="Restart the rest"
              permission="deploy"
              confirm={{
                title: "Restart the instances that cannot migrate?",
                confirmLabel: "Allow restarts",
                body: restartBody,
              }}
              onAction={() => onChange({ ...overrides, restart: true })}
            />
          )}
          <Button
            size="xs"
            variant="default"
            leftSection={result.isRunning ? <Loader size={14} /> : <RefreshCw size={14} />}
            onClick={() => result.isRunning || result.repeat()}
          >
            Run again
          </Button>
        </>
      }
    >
      <ActiveOverrides overrides={overrides} onChange={onChange} />
      <Result {...props} />
    </Section>
  );
}
