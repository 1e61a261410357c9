// One version of a worker: its interface, its source, and its differences from another version.
import { Badge, Box, Group, NativeSelect, Tabs } from "@mantine/core";
import { ArrowRightLeft } from "lucide-react";
import type { ReactNode } from "react";
import type { Schemas } from "../../api/client";
import { ActionButton } from "../../components/ActionButton";
import { CodeView } from "../../components/Code";
import { CopyIcon } from "../../components/CopyIcon";
import { EmptyState } from "../../components/EmptyState";
import { Facts } from "../../components/Facts";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { formatTime } from "../../lib/format";
import { useGo, useUrlState } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { handlerTerm, versionKind } from "../../lib/terms";
import { useTimeZone } from "../../lib/time";
import classes from "./deploys.module.css";
import { findFile } from "./plan";
import { useVersion } from "./queries";
import { SourceDiff } from "./SourceDiff";

type Details = Schemas["VersionDetails"];
type Props = { name: string; versions: Schemas["VersionView"][] };

function Names({ names }: { names: string[] }): ReactNode {
  if (names.length === 0) return "none";
  return (
    <Group gap={4}>
      {names.map((name) => (
        <Badge key={name} color="gray" ff="monospace" fw={400} title={name}>
          {name}
        </Badge>
      ))}
    </Group>
  );
}

function Interface({ details }: { details: Details }): ReactNode {
  const { kind, model, handlers } = details;
  const options = Object.entries(details.options)
    // `actor` implies this option; its script does not state it.
    .filter(([name]) => name !== "daemon" || model !== "actor")
    .map(([name, value]) => `${name}: ${value}`);
  return (
    <Box p="md">
      <Facts
        layout="rows"
        items={[
          { label: "Written as", value: versionKind(details) },
          { label: "Options", value: <Names names={options} /> },
          kind === "class" && { label: `${handlerTerm(model)}s`, value: <Names names={handlers} /> },
          { label: "Queries", value: <Names names={details.queries} /> },
        ]}
      />
    </Box>
  );
}

function Source({ details: { files, file: entry } }: { details: Details }): ReactNode {
  const [params, setParams] = useUrlState();
  const file = findFile(files, params.file) ?? findFile(files, entry) ?? files[0];
  const line = Number.parseInt(params.line ?? "", 10);
  if (!file) return <EmptyState title="This version has no source files" />;
  return (
    <>
      <Group className={classes.heading} mt={-1} gap={8} wrap="nowrap">
        {files.length > 1 ? (
          <NativeSelect
            size="xs"
            aria-label="File"
            data={files.map(({ name }) => name)}
            value={file.name}
            onChange={(event) => setParams({ file: event.currentTarget.value, line: null })}
          />
        ) : (
          <span className="mono">{file.name}</span>
        )}
        <CopyIcon value={file.source} label="Copy source" />
      </Group>
      <CodeView
        code={file.source}
        label={`Source of ${file.name}`}
        highlights={line > 0 ? [{ line }] : []}
        scrollToLine={line > 0 ? line : undefined}
      />
    </>
  );
}

function Changes({ name, versions, details }: Props & { details: Details }): ReactNode {
  const [params, setParams] = useUrlState();
  const [zone] = useTimeZone();
  const others = versions.filter(({ program }) => program !== details.program);
  const previous = versions[versions.findIndex(({ program }) => program === details.program) + 1];
  const base = others.find(({ program }) => program === params.base) ?? previous ?? others[0];
  const query = useVersion(name, base?.program);
  if (!base) return <EmptyState title="This is the only version">The next deploy can be compared with it.</EmptyState>;
  return (
    <>
      <Group px="md" py={8} gap={8} fz="sm">
        <label htmlFor="base-version">Changes since</label>
        <NativeSelect
          id="base-version"
          size="xs"
          data={others.map(({ program, deployed_ms, current }) => ({
            value: program,
            label: `${program.slice(0, 8)} · ${formatTime(deployed_ms, zone)}${current ? " · current" : ""}`,
          }))}
          value={base.program}
          onChange={(event) => setParams({ base: event.currentTarget.value })}
        />
      </Group>
      <QueryState query={query}>{(before) => <SourceDiff before={before.files} after={details.files} />}</QueryState>
    </>
  );
}

export function VersionPanel({ name, hash, versions }: Props & { hash: string }): ReactNode {
  const go = useGo();
  const [{ tab }, setParams] = useUrlState();
  const query = useVersion(name, hash);
  const current = versions.find((version) => version.current);
  return (
    <Section
      flush
      title={
        <>
          Version <span className="mono">{hash.slice(0, 8)}</span>
        </>
      }
      actions={
        <>
          <CopyIcon value={hash} label="Copy version hash" />
          {current && current.program !== hash && (
            <ActionButton
              size="xs"
              label="Restore this version"
              icon={ArrowRightLeft}
              permission="deploy"
              onAction={() => go(paths.worker(name, { migrate: hash }))}
            />
          )}
        </>
      }
    >
      <QueryState query={query} rows={8}>
        {(details) => (
          <>
            <Interface details={details} />
            <Tabs
              keepMounted={false}
              value={tab === "changes" ? tab : "source"}
              onChange={(value) => setParams({ tab: value === "source" ? null : value })}
            >
              <Tabs.List>
                <Tabs.Tab value="source">Source</Tabs.Tab>
                <Tabs.Tab value="changes">Changes</Tabs.Tab>
              </Tabs.List>
              <Tabs.Panel value="source" className={classes.code}>
                <Source details={details} />
              </Tabs.Panel>
              <Tabs.Panel value="changes">
                <Changes name={name} versions={versions} details={details} />
              </Tabs.Panel>
            </Tabs>
          </>
        )}
      </QueryState>
    </Section>
  );
}
