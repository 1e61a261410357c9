// Edits the filter expression and the columns of a state query.
import { ActionIcon, Button, Code, Group, Stack, Text, TextInput } from "@mantine/core";
import { Play, Plus, X } from "lucide-react";
import { type ReactElement, useState } from "react";
import type { UrlParams } from "../../../lib/navigation";
import { columnsOf } from "./request";

const CODE_INPUT = { classNames: { input: "mono" }, spellCheck: false, autoComplete: "off", autoCapitalize: "off" };

const OPTIONAL_INPUTS = [
  { name: "table", label: "Rows of the table", placeholder: "visits" },
  { name: "by", label: "Group by", placeholder: "s.day" },
  { name: "sum", label: "Sum", placeholder: "s.cents" },
] as const;

function ColumnInputs(props: { columns: string[]; onChange: (columns: string[]) => void }): ReactElement {
  const { columns, onChange } = props;
  return (
    <Group gap="xs" align="flex-end">
      {columns.map((column, index) => (
        <TextInput
          // oxlint-disable-next-line no-array-index-key -- a column is identified by its position
          key={index}
          {...CODE_INPUT}
          label={`Column ${index + 1}`}
          placeholder="s"
          value={column}
          onChange={(event) => onChange(columns.with(index, event.currentTarget.value))}
          flex="0 1 240px"
          rightSection={
            columns.length > 1 && (
              <ActionIcon
                variant="subtle"
                color="gray"
                size={24}
                aria-label={`Remove column ${index + 1}`}
                onClick={() => onChange(columns.toSpliced(index, 1))}
              >
                <X size={14} />
              </ActionIcon>
            )
          }
        />
      ))}
      <Button variant="subtle" px="xs" leftSection={<Plus size={14} />} onClick={() => onChange([...columns, ""])}>
        Add column
      </Button>
    </Group>
  );
}

interface QueryFormProps {
  params: UrlParams;
  onRun: (params: UrlParams) => void;
}

export function QueryForm({ params, onRun }: QueryFormProps): ReactElement {
  const inUrl = {
    expression: params.expression ?? "",
    columns: params.columns ? columnsOf(params) : [""],
    table: params.table ?? "",
    by: params.by ?? "",
    sum: params.sum ?? "",
  };
  const [draft, setDraft] = useState(inUrl);
  const [source, setSource] = useState(JSON.stringify(inUrl));
  if (source !== JSON.stringify(inUrl)) {
    setSource(JSON.stringify(inUrl));
    setDraft(inUrl);
  }
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        onRun({ ...draft, columns: draft.columns.filter((column) => column.trim()).join("\n") });
      }}
    >
      <Stack gap="sm">
        <Group gap="xs" align="flex-end">
          <TextInput
            {...CODE_INPUT}
            label="Filter expression"
            placeholder="s.balance < 0"
            value={draft.expression}
            onChange={(event) => setDraft({ ...draft, expression: event.currentTarget.value })}
            flex="1 1 260px"
          />
          <Button type="submit" leftSection={<Play size={14} />} disabled={!params.worker}>
            Run query
          </Button>
        </Group>
        <Group gap="xs">
          {OPTIONAL_INPUTS.map(({ name, label, placeholder }) => (
            <TextInput
              key={name}
              {...CODE_INPUT}
              label={label}
              placeholder={placeholder}
              value={draft[name]}
              onChange={(event) => setDraft({ ...draft, [name]: event.currentTarget.value })}
              flex="0 1 240px"
            />
          ))}
        </Group>
        {!draft.by.trim() && !draft.sum.trim() && (
          <ColumnInputs columns={draft.columns} onChange={(columns) => setDraft({ ...draft, columns })} />
        )}
        <Text size="xs" c="dimmed">
          Expressions are JavaScript and run on the node. <Code>s</Code> is the instance with its getters, or a row.{" "}
          <Code>w</Code> has the fields key, status, step (the turn number), steps (those in which it waits), failures,
          waiting (the mailbox size), started and states.
        </Text>
      </Stack>
    </form>
  );
}
