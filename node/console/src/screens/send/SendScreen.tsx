// The Send page.
import { Box } from "@mantine/core";
import type { ReactNode } from "react";
import { Page } from "../../components/Page";
import { Section } from "../../components/Section";
import { useUrlState } from "../../lib/navigation";
import { SendForm } from "./SendForm";

export default function SendScreen(): ReactNode {
  const [{ worker = "", key = "" }, setParams] = useUrlState();
  return (
    <Page title="Send" description="Send a message, call a method, or start a run.">
      <Box maw={820}>
        <Section>
          <SendForm initial={{ worker, key }} onTargetChange={(target) => setParams(target, { replace: true })} />
        </Section>
      </Box>
    </Page>
  );
}
