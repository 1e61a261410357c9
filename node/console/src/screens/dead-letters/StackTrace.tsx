// The stack trace of a dead letter's error, with the source around the selected frame.
import { Button, Group, Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { api, type Schemas } from "../../api/client";
import { isStatus } from "../../api/errors";
import { CodeView } from "../../components/Code";
import { ProgramHash } from "../../components/links";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { splitAddress } from "../../lib/format";
import { useUrlState } from "../../lib/navigation";
import { type Letter, letterId } from "./letters";

function absentIfNotFound(error: unknown): undefined {
  if (!isStatus(error, 404)) throw error;
}

/**
 * Finds the program that the stack refers to; a dead letter does not record it. That is the recipient's program, unless
 * it was deployed after the error, as after a migration. Then it is the version that was current at the time.
 */
async function programAtError(letter: Letter, signal: AbortSignal): Promise<Schemas["VersionDetails"] | null> {
  const { name, key } = splitAddress(letter.to);
  const [instance, page] = await Promise.all([
    api.GET("/v1/workers/{name}/instances/{key}", { params: { path: { name, key } }, signal }).catch(absentIfNotFound),
    api.GET("/v1/programs/{name}/versions", { params: { path: { name } }, signal }).catch(absentIfNotFound),
  ]);
  const versions = page?.versions ?? [];
  const isLater = versions.some((one) => one.program === instance?.program && one.deployed_ms > letter.at_ms);
  const current = versions.find((version) => version.deployed_ms <= letter.at_ms)?.program;
  const hash = isLater ? (current ?? instance?.program) : (instance?.program ?? current);
  if (!hash) return null;
  const details = api.GET("/v1/programs/{name}/versions/{hash}", { params: { path: { name, hash } }, signal });
  return (await details.catch(absentIfNotFound)) ?? null;
}

function FrameSource({ letter, frame }: { letter: Letter; frame: Schemas["StackFrame"] }): ReactElement {
  const query = useQuery({
    queryKey: ["dead-letters", "source", letterId(letter)],
    queryFn: ({ signal }) => programAtError(letter, signal),
    staleTime: "static",
  });
  return (
    <QueryState query={query} rows={6}>
      {(version) => {
        const file = version?.files.find(({ name }) => name === frame.file);
        if (!version || !file) {
          return (
            <Text size="sm" c="dimmed">
              The source of {frame.file} is not available.
            </Text>
          );
        }
        return (
          <Stack gap={6}>
            <CodeView
              code={file.source}
              label={`Source of ${file.name}`}
              highlights={[{ line: frame.line, tone: "danger" }]}
              scrollToLine={frame.line}
              maxHeight={280}
            />
            <Group gap={6}>
              <Text size="xs" c="dimmed">
                {file.name} in version
              </Text>
              <ProgramHash hash={version.program} worker={splitAddress(letter.to).name} />
            </Group>
          </Stack>
        );
      }}
    </QueryState>
  );
}

export function StackTrace({ letter }: { letter: Letter }): ReactElement | null {
  const [params, setParams] = useUrlState();
  const stack = letter.cause.stack ?? [];
  const selected = stack[Number(params.frame)] ?? stack[0];
  if (!selected) return null;
  return (
    <Section title="Stack trace">
      <Stack gap="sm">
        <Stack gap={2} mah={200} style={{ overflowY: "auto" }}>
          {stack.map((frame, index) => (
            <Button
              // oxlint-disable-next-line no-array-index-key -- recursion repeats frames
              key={index}
              variant={frame === selected ? "light" : "subtle"}
              color={frame === selected ? undefined : "gray"}
              className="mono"
              fw={400}
              px="xs"
              flex="none"
              justify="flex-start"
              aria-pressed={frame === selected}
              onClick={() => setParams({ frame: index || null }, { replace: true })}
            >
              {frame.function} at {frame.file}:{frame.line}:{frame.column}
            </Button>
          ))}
        </Stack>
        <FrameSource letter={letter} frame={selected} />
      </Stack>
    </Section>
  );
}
