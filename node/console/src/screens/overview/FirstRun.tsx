// The steps from an empty namespace to its first instance.
import { Button, Stack, Text, Timeline } from "@mantine/core";
import { Check } from "lucide-react";
import type { ReactElement } from "react";
import { useCan } from "../../api/permissions";
import { CommandLine } from "../../components/CommandLine";
import { RouterLink } from "../../components/links";
import { Section } from "../../components/Section";
import { troupe } from "../../lib/command";
import { paths } from "../../lib/paths";

/** `worker` is a deployed worker, if there is one. */
export function FirstRun({ worker }: { worker: string | undefined }): ReactElement {
  const [canDeploy, canSend] = [useCan("deploy"), useCan("send", worker)];
  const steps = [
    {
      title: "Write a worker",
      text: "Create a project with a worker, a test and type declarations.",
      command: "troupe new hello",
    },
    {
      title: "Deploy it",
      text: "The cluster compiles the script and runs it; you operate no processes for it.",
      command: troupe("deploy", "FILE"),
      link: canDeploy && !worker && { label: "Upload a script", href: paths.newDeploy() },
    },
    {
      title: "Send it a message",
      text: "The first message starts an instance. This page then shows counts, failures and activity.",
      command: troupe("send", worker ?? "WORKER", "{}"),
      link: canSend && worker && { label: "Send a message", href: paths.send({ worker }) },
    },
  ];
  const next = worker ? 2 : 0;
  return (
    <Section
      title="Get started"
      description={worker ? "No instance has started yet." : "This namespace has no workers yet."}
    >
      <Timeline active={next - 1} bulletSize={24} lineWidth={2} maw={720} my="xs">
        {steps.map(({ title, text, command, link }, index) => (
          <Timeline.Item
            key={title}
            title={title}
            bullet={index < next ? <Check size={14} aria-label="Done" /> : <Text size="xs">{index + 1}</Text>}
          >
            {index >= next && (
              <Stack gap="xs">
                <Text size="sm" c="dimmed">
                  {text}
                </Text>
                <CommandLine command={command} />
                {link && (
                  <Button component={RouterLink} href={link.href} w="fit-content">
                    {link.label}
                  </Button>
                )}
              </Stack>
            )}
          </Timeline.Item>
        ))}
      </Timeline>
    </Section>
  );
}
