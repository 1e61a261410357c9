// Runs the queries and getters of a worker on an instance's current state.
import { Button, Group, Select, Stack, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { Play } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../../api/client";
import { CommandLine } from "../../../components/CommandLine";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { JsonView } from "../../../components/JsonView";
import { Section } from "../../../components/Section";
import { option, troupe } from "../../../lib/command";
import { parseJson } from "../../../lib/json";
import { addressOf, type Instance, pathOf } from "../model";

export function Queries({ instance, names }: { instance: Instance; names: string[] }): ReactNode {
  const [query, setQuery] = useState(names[0] ?? "");
  const [text, setText] = useState("");
  const args = text.trim() ? `[${text}]` : undefined;
  const isInvalid = args !== undefined && parseJson(args).error !== undefined;
  const run = useMutation({
    mutationFn: () =>
      api.GET("/v1/workers/{name}/{key}/query/{query}", {
        params: { path: { ...pathOf(instance), query }, query: { args } },
      }),
  });
  return (
    <Section title="Queries">
      <Stack
        component="form"
        gap="sm"
        onSubmit={(event) => {
          event.preventDefault();
          run.mutate();
        }}
      >
        <Group gap={8} align="flex-end">
          <Select
            label="Query"
            flex="1 1 120px"
            data={names}
            allowDeselect={false}
            value={query}
            onChange={(name) => {
              setQuery(name ?? query);
              run.reset();
            }}
          />
          <TextInput
            label="Arguments"
            flex="1 1 120px"
            placeholder='5, "text"'
            classNames={{ input: "mono" }}
            value={text}
            error={isInvalid}
            onChange={(event) => setText(event.target.value)}
          />
          <Button type="submit" leftSection={<Play size={14} />} loading={run.isPending} disabled={isInvalid}>
            Run query
          </Button>
        </Group>
        <div aria-live="polite">
          {isInvalid && "Enter JSON values, separated by commas."}
          <ErrorAlert error={run.error} />
          {run.data && <JsonView value={run.data.value} label="Query result" maxHeight={320} />}
        </div>
        <CommandLine command={troupe("get", addressOf(instance), option("--query", query), option("--args", args))} />
      </Stack>
    </Section>
  );
}
