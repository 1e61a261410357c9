// Offers the inputs that an instance, or others of its worker, received earlier.
import { Button, Menu, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { ChevronDown, History } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api, type Schemas } from "../../api/client";
import { isStatus, toProblem } from "../../api/errors";
import { useCan } from "../../api/permissions";
import { Time } from "../../components/Time";
import { previewJson } from "../../lib/json";

const INSTANCES_READ = 8;
const EXAMPLES_MAX = 8;

type Example = Schemas["HistoryEvent"] & { key: string };

export interface ExamplesProps {
  worker: string;
  instanceKey: string;
  /** `start` offers inputs, and `message` offers messages. */
  input: "message" | "start";
  /** The word for what is offered. */
  noun: string;
  onChoose: (value: unknown) => void;
}

/** Returns what distinguishes one kind of message from another: its `type`, or else its property names. */
function kindOf(message: unknown): string {
  if (typeof message !== "object" || message === null) return typeof message;
  return "type" in message ? previewJson(message.type) : Object.keys(message).slice(0, 20).join();
}

/** Returns the latest input of each kind, preferring those of the instance itself. */
async function readExamples(name: string, ownKey: string, input: string, signal: AbortSignal): Promise<Example[]> {
  const { instances } = await api.GET("/v1/workers/{name}/instances", {
    params: { path: { name }, query: { limit: INSTANCES_READ } },
    signal,
  });
  const keys = new Set([ownKey, ...instances.map((instance) => instance.key)].filter(Boolean));
  const read = async (key: string): Promise<Example[]> => {
    const params = { path: { name, key }, query: { order: "newest", input, limit: 20 } } as const;
    try {
      const { events } = await api.GET("/v1/workers/{name}/instances/{key}/history", { params, signal });
      return events.filter((event) => event.message !== undefined).map((event) => Object.assign(event, { key }));
    } catch (error) {
      if (isStatus(error, 404)) return [];
      throw error;
    }
  };
  const byKind = new Map<string, Example>();
  for (const example of (await Promise.all([...keys].map(read))).flat()) {
    if (!byKind.has(kindOf(example.message))) byKind.set(kindOf(example.message), example);
  }
  return [...byKind.values()].slice(0, EXAMPLES_MAX);
}

export function Examples({ worker, instanceKey, input, noun, onChoose }: ExamplesProps): ReactNode {
  const [opened, setOpened] = useState(false);
  const canRead = useCan("read", worker);
  const { data, error } = useQuery({
    queryKey: ["send", "examples", worker, instanceKey, input],
    queryFn: ({ signal }) => readExamples(worker, instanceKey, input, signal),
    enabled: opened,
  });
  if (!worker || !canRead) return null;
  const status = error ? toProblem(error).detail : data ? `No earlier ${noun} was found.` : "Loading…";
  return (
    <Menu opened={opened} onChange={setOpened} position="bottom-end" width="min(480px, 100vw - 16px)">
      <Menu.Target>
        <Button variant="default" leftSection={<History size={14} />} rightSection={<ChevronDown size={14} />}>
          Use an earlier {noun}
        </Button>
      </Menu.Target>
      <Menu.Dropdown>
        {!data?.length && <Menu.Item disabled>{status}</Menu.Item>}
        {data?.map(({ key, step, at_ms, message }) => (
          <Menu.Item key={`${step} ${key}`} styles={{ itemLabel: { minWidth: 0 } }} onClick={() => onChoose(message)}>
            <Text inherit truncate>
              <span className="mono">{previewJson(message)}</span>
            </Text>
            <Text size="xs" c="dimmed" truncate>
              {worker}/{key} · <Time ms={at_ms} />
            </Text>
          </Menu.Item>
        ))}
      </Menu.Dropdown>
    </Menu>
  );
}
