// Lists what a restart, cancellation or kill does to a run's open calls, undos, children and mailbox.
import { List, Stack, Text } from "@mantine/core";
import type { ReactNode } from "react";
import { ErrorAlert } from "../../components/ErrorAlert";
import { JsonPreview } from "../../components/JsonView";
import { SourceLine } from "../../components/links";
import { plural } from "../../lib/format";
import { useProgram } from "../send/program";
import { callOutcome, describeCall } from "./calls";
import { type Instance, parseLocation } from "./model";
import { useCalls } from "./queries";

export type Ending = "restart" | "cancel" | "kill";

const EFFECTS: Record<Ending, string> = {
  restart: "Starts a new run at the top of the deployed script, with the input, state and mailbox of this run.",
  cancel: "Undoes the completed steps of the run's open sagas, and then ends the run.",
  kill: "Ends the run immediately. It runs no undos and no cleanup, and an actor loses its fields and schedules.",
};

function Part({ title, note, items }: { title: string; note?: string; items: ReactNode[] }): ReactNode {
  if (items.length === 0) return null;
  return (
    <div>
      <Text size="sm" fw={600}>
        {title}
      </Text>
      {note && (
        <Text size="sm" c="dimmed">
          {note}
        </Text>
      )}
      <List size="sm" mt={4} spacing={2} aria-label={title} style={{ overflowWrap: "anywhere" }}>
        {items.map((item, index) => (
          <List.Item key={index}>{item}</List.Item>
        ))}
      </List>
    </div>
  );
}

const REPEATED_MAX = 20;

function RepeatedCalls({ instance }: { instance: Instance }): ReactNode {
  const { data, error } = useCalls(instance);
  if (!data?.repeats_on_restart) return <ErrorAlert error={error} />;
  const calls = data.calls.filter((call) => !call.is_undo);
  const items = calls.slice(0, REPEATED_MAX).map((call) => `${describeCall(call)}: ${callOutcome(call)}`);
  if (calls.length > REPEATED_MAX || data.is_partial) items.push("Further calls are not listed.");
  const alternative = instance.status === "suspended" ? " Resume the run instead to keep its keys." : "";
  return (
    <Part
      title="Calls that will be repeated"
      note={`The new run has new idempotency keys, so services perform them again.${alternative}`}
      items={items}
    />
  );
}

export function Consequences({ instance, ending }: { instance: Instance; ending: Ending }): ReactNode {
  const { calls = [], undos = [], children = [], waits_for = [], mailbox } = instance;
  const files = useProgram(instance.name, instance.program).data?.files;
  const undo = (at: string): ReactNode => {
    const location = parseLocation(at);
    if (!location) return at;
    const source = files?.find((file) => file.name === location.file)?.source;
    return <SourceLine {...location} text={source?.split("\n")[location.line - 1]} />;
  };
  const workers = waits_for.filter((target) => target !== "limit" && !calls.some((call) => call.service === target));
  const openCalls = [
    ...calls.map(({ id, service, request }) => (
      <span key={id}>
        {service} {request !== undefined && <JsonPreview value={request} />}
      </span>
    )),
    ...workers.filter((target) => !children.includes(target)),
  ];
  return (
    <Stack gap="sm">
      <Text size="sm">{EFFECTS[ending]}</Text>
      {ending === "restart" && <RepeatedCalls instance={instance} />}
      <Part
        title="Open calls"
        note="The run stops waiting for them, but they may still take effect."
        items={openCalls}
      />
      <Part
        title={ending === "cancel" ? "Undos that will run" : "Undos that will be lost"}
        note={
          ending === "cancel"
            ? undefined
            : "Their steps remain as unresolved side effects. Cancel the run to undo them."
        }
        items={undos.map(undo)}
      />
      {ending !== "restart" && (
        <Part
          title="Running children"
          note="A child is cancelled if the run awaits its result. The others continue."
          items={children}
        />
      )}
      {ending !== "restart" && mailbox > 0 && (
        <Text size="sm">The mailbox holds {plural(mailbox, "message")} that the run will not process.</Text>
      )}
      {openCalls.length === 0 && undos.length === 0 && (
        <Text size="sm" c="dimmed">
          The run has no open calls and no undos.
        </Text>
      )}
    </Stack>
  );
}
