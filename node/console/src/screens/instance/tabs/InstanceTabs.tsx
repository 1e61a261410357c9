// The tabs of the instance page. Only the selected one is mounted, so only it polls or streams.
import { Badge, Stack, Tabs } from "@mantine/core";
import type { ReactNode } from "react";
import { formatCount } from "../../../lib/format";
import { useUrlState } from "../../../lib/navigation";
import { StepsTab, TimeBar, usePastStep } from "../../past";
import type { ScopeProps } from "../model";
import { TimelineTab } from "../timeline/TimelineTab";
import { LogsTab } from "./LogsTab";
import { MailboxTab } from "./MailboxTab";
import { OutputTab } from "./OutputTab";
import { SourceTab } from "./SourceTab";
import { StateTab } from "./StateTab";

interface Tab {
  id: string;
  label: string;
  Content: (props: ScopeProps) => ReactNode;
  hasTimeBar?: boolean;
}

const TIMELINE: Tab = { id: "timeline", label: "Timeline", Content: TimelineTab, hasTimeBar: true };
const TABS: Tab[] = [
  TIMELINE,
  { id: "steps", label: "Turns", Content: StepsTab, hasTimeBar: true },
  { id: "state", label: "State", Content: StateTab, hasTimeBar: true },
  { id: "output", label: "Output", Content: OutputTab },
  { id: "logs", label: "Logs", Content: LogsTab },
  { id: "mailbox", label: "Mailbox", Content: MailboxTab },
  { id: "source", label: "Source", Content: SourceTab },
];

export function InstanceTabs({ instance, scope }: ScopeProps): ReactNode {
  const [{ tab }, setParams] = useUrlState();
  const isPast = usePastStep() !== undefined;
  const { id: selected, Content, hasTimeBar } = TABS.find(({ id }) => id === tab) ?? TIMELINE;
  const queued = instance.mailbox > 0 && <Badge component="span">{formatCount(instance.mailbox)}</Badge>;
  return (
    <Tabs
      value={selected}
      onChange={(id) => setParams({ tab: id === TIMELINE.id ? null : id, file: null, line: null })}
    >
      <Tabs.List aria-label="Instance details">
        {TABS.map(({ id, label }) => (
          <Tabs.Tab key={id} value={id} rightSection={id === "mailbox" && queued}>
            {label}
          </Tabs.Tab>
        ))}
      </Tabs.List>
      {TABS.map(({ id }) => (
        <Tabs.Panel key={id} value={id} pt="sm">
          {id === selected && (
            <Stack gap="sm">
              {(hasTimeBar || isPast) && <TimeBar instance={instance} />}
              <Content instance={instance} scope={scope} />
            </Stack>
          )}
        </Tabs.Panel>
      ))}
    </Tabs>
  );
}
