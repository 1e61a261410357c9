// The Steps tab: the selected step, and the tools that work on the whole history.
import { Button, Group, Stack } from "@mantine/core";
import { ChartLine, Search, ShieldCheck } from "lucide-react";
import type { ReactNode } from "react";
import type { Schemas } from "../../api/client";
import { QueryState } from "../../components/QueryState";
import { useUrlState } from "../../lib/navigation";
import { DownloadTest } from "./DownloadTest";
import { FindStep } from "./FindStep";
import { MissingStep } from "./MissingStep";
import { Plot } from "./Plot";
import { usePastStep } from "./position";
import { isRetained, useStep } from "./queries";
import { StepDetails } from "./StepDetails";
import { Verify } from "./Verify";

const TOOLS = [
  { id: "find", label: "Find a turn", Icon: Search, Panel: FindStep },
  { id: "plot", label: "Plot a value", Icon: ChartLine, Panel: Plot },
  { id: "verify", label: "Verify history", Icon: ShieldCheck, Panel: Verify },
];

/** Shows the step that the time bar selects, or the latest one. */
export function StepsTab({ instance }: { instance: Schemas["InstanceView"] }): ReactNode {
  const [params, setParams] = useUrlState();
  const step = usePastStep() ?? instance.step;
  const query = useStep(instance, step);
  const tool = TOOLS.find(({ id }) => id === params.tool);
  return (
    <Stack>
      <Group gap="xs">
        {TOOLS.map(({ id, label, Icon }) => (
          <Button
            key={id}
            variant={id === tool?.id ? "light" : "default"}
            leftSection={<Icon size={14} />}
            aria-expanded={id === tool?.id}
            onClick={() => setParams({ tool: id === tool?.id ? undefined : id }, { replace: true })}
          >
            {label}
          </Button>
        ))}
        <DownloadTest subject={{ instance }} />
      </Group>
      {tool && <tool.Panel instance={instance} step={step} />}
      {isRetained(instance, step) ? (
        <QueryState query={query}>{(view) => <StepDetails instance={instance} view={view} />}</QueryState>
      ) : (
        <MissingStep instance={instance} step={step} />
      )}
    </Stack>
  );
}
