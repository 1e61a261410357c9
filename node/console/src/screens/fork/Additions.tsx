// The messages and service replies that a fork adds.
import { ActionIcon, Button, Group, Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Pencil, Plus, X } from "lucide-react";
import type { ReactNode } from "react";
import { api, type Schemas } from "../../api/client";
import { useCan } from "../../api/permissions";
import { JsonPreview } from "../../components/JsonView";
import { Section } from "../../components/Section";
import { omitKey, type Plan } from "./plan";
import { useValueDialog } from "./ValueDialog";

interface ItemProps {
  label: string;
  value: unknown;
  onEdit: () => void;
  onRemove: () => void;
}

function Item({ label, value, onEdit, onRemove }: ItemProps): ReactNode {
  return (
    <Group gap={4} wrap="nowrap" align="flex-start">
      <Stack gap={0} flex={1} miw={0}>
        <Text size="xs" c="dimmed" truncate>
          {label}
        </Text>
        <JsonPreview value={value} maxLength={160} />
      </Stack>
      <ActionIcon variant="subtle" color="gray" aria-label={`Edit: ${label}`} onClick={onEdit}>
        <Pencil size={14} />
      </ActionIcon>
      <ActionIcon variant="subtle" color="gray" aria-label={`Remove: ${label}`} onClick={onRemove}>
        <X size={14} />
      </ActionIcon>
    </Group>
  );
}

function useServiceNames(instance: Schemas["InstanceView"]): string[] {
  const { data } = useQuery({
    queryKey: ["fork", "services"],
    queryFn: ({ signal }) => api.GET("/v1/services", { signal }),
    enabled: useCan("read"),
  });
  const called = (instance.calls ?? []).map((call) => call.service);
  return [...new Set([...called, ...(data?.services ?? []).map((service) => service.name)])];
}

interface Props {
  instance: Schemas["InstanceView"];
  plan: Plan;
  onChange: (patch: Partial<Plan>) => void;
}

/** Lists the additions, with buttons to add, edit and remove them. */
export function Additions({ instance, plan: { messages, answers }, onChange }: Props): ReactNode {
  const [ask, dialog] = useValueDialog();
  const suggestions = useServiceNames(instance);
  const editMessage = (index: number): void =>
    ask({
      title: "Deliver a message at the fork point",
      value: index < messages.length ? messages[index] : { type: "" },
      onSave: (value) => onChange({ messages: messages.toSpliced(index, 1, value) }),
    });
  const editAnswer = (name?: string): void =>
    ask({
      title: "Answer the calls to a service",
      value: name === undefined ? {} : answers[name],
      service: { name: name ?? suggestions.find((other) => !Object.hasOwn(answers, other)) ?? "", suggestions },
      onSave: (value, service) => onChange({ answers: { ...omitKey(answers, name ?? service), [service]: value } }),
    });
  return (
    <Section
      title="Additional inputs"
      description="By default, a service call that matches history gets its recorded reply."
    >
      <Stack gap="sm">
        {messages.map((message, index) => (
          <Item
            key={index}
            label={`Message ${index + 1}`}
            value={message}
            onEdit={() => editMessage(index)}
            onRemove={() => onChange({ messages: messages.toSpliced(index, 1) })}
          />
        ))}
        {Object.entries(answers).map(([name, answer]) => (
          <Item
            key={name}
            label={`Reply from ${name}`}
            value={answer}
            onEdit={() => editAnswer(name)}
            onRemove={() => onChange({ answers: omitKey(answers, name) })}
          />
        ))}
        <Group gap="xs">
          <Button variant="default" leftSection={<Plus size={14} />} onClick={() => editMessage(messages.length)}>
            Add a message
          </Button>
          <Button variant="default" leftSection={<Plus size={14} />} onClick={() => editAnswer()}>
            Answer a service
          </Button>
        </Group>
      </Stack>
      {dialog}
    </Section>
  );
}
