// The Source tab: the files of an instance's program, with the waiting and failing lines marked.
import { Select, Text } from "@mantine/core";
import { FileX } from "lucide-react";
import type { ReactNode } from "react";
import type { Schemas } from "../../../api/client";
import { CodeView } from "../../../components/Code";
import { EmptyState } from "../../../components/EmptyState";
import { QueryState } from "../../../components/QueryState";
import { Section } from "../../../components/Section";
import { StatusBadge } from "../../../components/StatusBadge";
import { troupe } from "../../../lib/command";
import { useUrlState } from "../../../lib/navigation";
import type { Tone } from "../../../lib/status";
import { useProgram } from "../../send/program";
import classes from "../instance.module.css";
import { blockingError, type Location, type ScopeProps, waitLocations } from "../model";

interface MarkedLine extends Location {
  tone: Tone;
  status: string;
}

function markedLines(props: ScopeProps): MarkedLine[] {
  const failed = blockingError(props)?.stack?.slice(0, 1) ?? [];
  const waiting = props.scope.earlier ? [] : waitLocations(props.instance);
  const marks = [
    ...failed.map(({ file, line }) => ({ file, line, tone: "danger" as const, status: "failed" })),
    ...waiting.map(({ file, line }) => ({ file, line, tone: "info" as const, status: "waiting" })),
  ];
  return marks.filter(
    (mark, index) => marks.findIndex(({ file, line }) => file === mark.file && line === mark.line) === index,
  );
}

function Files({ program, marks }: { program: Schemas["VersionDetails"]; marks: MarkedLine[] }): ReactNode {
  const [params, setParams] = useUrlState();
  const names = program.files.map((file) => file.name);
  const name = params.file ?? marks.find((mark) => names.includes(mark.file))?.file ?? program.file;
  const source = program.files.find((file) => file.name === name)?.source;
  const marked = marks.filter((mark) => mark.file === name);
  const line = /^[1-9]\d*$/.test(params.line ?? "") ? Number(params.line) : undefined;
  const selected = line === undefined || marked.some((mark) => mark.line === line) ? [] : [{ line }];
  const actions = (
    <>
      {marked.slice(0, 4).map((mark) => (
        <StatusBadge key={mark.line} status={mark.status} label={`${mark.status} at line ${mark.line}`} />
      ))}
      {(names.length > 1 || source === undefined) && (
        <Select
          size="xs"
          aria-label="File"
          data={names}
          allowDeselect={false}
          value={name}
          onChange={(file) => setParams({ file, line: null })}
        />
      )}
    </>
  );
  return (
    <Section
      flush
      title={
        <Text span inherit style={{ overflowWrap: "anywhere" }}>
          {name}
        </Text>
      }
      actions={actions}
    >
      {source === undefined ? (
        <EmptyState icon={FileX} title="This file is not available">
          The program stores the source of the project, but not of its packages.
        </EmptyState>
      ) : (
        <div className={classes.source}>
          <CodeView
            code={source}
            label={`Source of ${name}`}
            highlights={[...marked, ...selected]}
            scrollToLine={line ?? marked[0]?.line}
            maxHeight="max(360px, 60dvh)"
          />
        </div>
      )}
    </Section>
  );
}

export function SourceTab(props: ScopeProps): ReactNode {
  const { name } = props.instance;
  const hash = (props.scope.earlier ?? props.instance).program;
  const program = useProgram(name, hash);
  const missing = (
    <EmptyState icon={FileX} title="The program is no longer available" command={troupe("versions", name)}>
      The cluster does not retain the program of this run.
    </EmptyState>
  );
  if (!hash) return missing;
  return (
    <QueryState query={program} rows={10} notFound={missing}>
      {(details) => <Files program={details} marks={markedLines(props)} />}
    </QueryState>
  );
}
