// The pages for an unknown URL and for a screen that fails to load or render.
import { Button } from "@mantine/core";
import { CircleAlert, Compass } from "lucide-react";
import type { ReactNode } from "react";
import { toProblem } from "../api/errors";
import { EmptyState } from "../components/EmptyState";
import { RouterLink } from "../components/links";
import { Page } from "../components/Page";
import { Section } from "../components/Section";
import { paths } from "../lib/paths";

export function NotFound(): ReactNode {
  const action = (
    <Button component={RouterLink} href={paths.overview()} variant="default">
      Go to the start page
    </Button>
  );
  return (
    <Page title="Page not found">
      <Section>
        <EmptyState icon={Compass} title="There is no page at this address" action={action}>
          Check the link, or search for what you need.
        </EmptyState>
      </Section>
    </Page>
  );
}

export function Crash({ error }: { error: unknown }): ReactNode {
  const { detail } = toProblem(error);
  const isMissingChunk = /dynamically imported|module script|preload/i.test(detail);
  return (
    <Page title={isMissingChunk ? "Reload required" : "Unexpected error"}>
      <Section>
        <EmptyState
          icon={CircleAlert}
          title={isMissingChunk ? "Part of the console could not be loaded" : "This page could not be shown"}
          action={<Button onClick={() => location.reload()}>Reload</Button>}
        >
          {isMissingChunk ? "The node was upgraded or is unreachable. Reloading keeps this address." : detail}
        </EmptyState>
      </Section>
    </Page>
  );
}
