// History and a fork side by side: final states, messages and warnings.
import { Alert, Badge, Button, Group, List, SimpleGrid, Stack, Text } from "@mantine/core";
import { TriangleAlert } from "lucide-react";
import { type ReactNode, useState } from "react";
import type { Schemas } from "../../api/client";
import { type Column, DataTable } from "../../components/DataTable";
import { JsonPreview, JsonView } from "../../components/JsonView";
import { InstanceLink } from "../../components/links";
import { Section } from "../../components/Section";
import { StatusBadge } from "../../components/StatusBadge";
import { formatDuration, plural } from "../../lib/format";
import { ChangeList } from "../past/ChangeList";
import { isEqual } from "../past/changes";

type Outcome = Schemas["ForkInstanceView"];
type Message = Schemas["ForkMessageView"];

const INSTANCES_PAGE = 10;

function differs({ then, now, status, status_then: statusThen, result, result_then: resultThen }: Outcome): boolean {
  return status !== statusThen || !isEqual(then, now) || !isEqual(result, resultThen);
}

interface SideProps {
  title: string;
  status: string | null | undefined;
  states: unknown[];
  result: unknown;
}

function Side({ title, status, states, result }: SideProps): ReactNode {
  return (
    <Stack gap={6} miw={0} role="group" aria-label={title}>
      <Group gap="xs">
        <Text size="sm" fw={600}>
          {title}
        </Text>
        <StatusBadge status={status ?? "not involved"} />
      </Group>
      {states.map((state, index) => (
        <JsonView key={index} value={state} label={`State ${index + 1}`} depth={1} maxHeight={260} />
      ))}
      {states.length === 0 && (
        <Text size="sm" c="dimmed">
          No state.
        </Text>
      )}
      {result !== undefined && (
        <Text size="sm">
          Result: <JsonPreview value={result} maxLength={300} />
        </Text>
      )}
    </Stack>
  );
}

function Comparison({ outcome }: { outcome: Outcome }): ReactNode {
  const isDifferent = differs(outcome);
  return (
    <Section
      title={<InstanceLink address={outcome.instance} />}
      actions={<Badge color={isDifferent ? "yellow" : "gray"}>{isDifferent ? "differs" : "unchanged"}</Badge>}
    >
      <Stack gap="md">
        {isDifferent && <ChangeList before={outcome.then} after={outcome.now} empty="The state is the same." />}
        <SimpleGrid cols={{ base: 1, sm: 2 }} spacing="xl" verticalSpacing="md">
          <Side title="History" status={outcome.status_then} states={outcome.then} result={outcome.result_then} />
          <Side title="Fork" status={outcome.status} states={outcome.now} result={outcome.result} />
        </SimpleGrid>
      </Stack>
    </Section>
  );
}

const MESSAGE: Column<Message> = {
  id: "message",
  header: "Message",
  wrap: true,
  cell: ({ kind, from, to, message }) => (
    <Stack gap={0}>
      <Text size="xs" c="dimmed">
        {kind} from {from} to {to}
      </Text>
      <JsonPreview value={message} maxLength={300} />
    </Stack>
  ),
};
const TIME: Column<Message> = {
  id: "time",
  header: "Time",
  width: 96,
  cell: ({ at_ms }) => `+${formatDuration(at_ms)}`,
};

function Messages({
  title,
  messages,
  description,
}: {
  title: string;
  messages: Message[];
  description?: string;
}): ReactNode {
  const none = (
    <Text size="sm" c="dimmed" p="md">
      None.
    </Text>
  );
  return (
    <Section flush title={title} description={description}>
      <DataTable
        label={title}
        rows={messages}
        columns={description ? [MESSAGE] : [TIME, MESSAGE]}
        rowId={(_, index) => String(index)}
        maxHeight={400}
        empty={none}
      />
    </Section>
  );
}

/** The result appears below a form that can fill the screen. */
function reveal(element: HTMLElement | null): void {
  element?.scrollIntoView({ block: "center" });
}

/** Shows the forked instance and those that differ; the unchanged ones on request. */
export function ForkResult({ address, view }: { address: string; view: Schemas["ForkView"] }): ReactNode {
  const rank = (outcome: Outcome): number => (outcome.instance === address ? 0 : differs(outcome) ? 1 : 2);
  const outcomes = view.instances.toSorted((one, other) => rank(one) - rank(other));
  const [limit, setLimit] = useState(Math.min(outcomes.filter((outcome) => rank(outcome) < 2).length, INSTANCES_PAGE));
  const different = outcomes.filter(differs).length;
  const isSame = different === 0 && view.then.length === 0 && view.now.length === 0;
  const rest = outcomes.slice(limit);
  return (
    <Stack>
      <Alert
        ref={reveal}
        role="status"
        color={isSame ? "gray" : "blue"}
        title={isSame ? "The fork ends like history" : "The fork differs from history"}
      >
        {different} of {plural(outcomes.length, "instance")} ended differently. Messages: {view.same} unchanged,{" "}
        {view.then.length} only in history, {view.now.length} only in the fork.
      </Alert>
      {view.warnings && view.warnings.length > 0 && (
        <Alert color="yellow" icon={<TriangleAlert size={16} />} title={plural(view.warnings.length, "warning")}>
          <List size="sm" style={{ overflowWrap: "anywhere" }}>
            {view.warnings.map((warning) => (
              <List.Item key={warning}>{warning}</List.Item>
            ))}
          </List>
        </Alert>
      )}
      {outcomes.slice(0, limit).map((outcome) => (
        <Comparison key={outcome.instance} outcome={outcome} />
      ))}
      {rest.length > 0 && (
        <Button variant="subtle" mr="auto" onClick={() => setLimit(limit + INSTANCES_PAGE)}>
          Show more instances ({rest.length} {rest.some(differs) ? "left" : "unchanged"})
        </Button>
      )}
      {view.then.length + view.now.length > 0 && (
        <SimpleGrid cols={{ base: 1, md: 2 }} style={{ alignItems: "start" }}>
          <Messages title="Sent only in history" messages={view.then} />
          <Messages title="Sent only in the fork" messages={view.now} />
        </SimpleGrid>
      )}
      {view.unanswered && view.unanswered.length > 0 && (
        <Messages
          title="Unanswered calls"
          description="History has no reply to these calls. Use “Answer a service” to continue past them."
          messages={view.unanswered}
        />
      )}
    </Stack>
  );
}
