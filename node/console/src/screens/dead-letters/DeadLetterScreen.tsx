// One dead letter: its error, its message and the source line that failed.
import { Grid, Group, Stack, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { MailCheck, MailQuestion } from "lucide-react";
import { type ReactElement, useState } from "react";
import { api } from "../../api/client";
import { isStatus } from "../../api/errors";
import { POLL_MS } from "../../api/queries";
import { ActionButton } from "../../components/ActionButton";
import { EmptyState } from "../../components/EmptyState";
import { ErrorCode } from "../../components/ErrorCode";
import { Facts } from "../../components/Facts";
import { JsonView } from "../../components/JsonView";
import { AppLink, MessageLink } from "../../components/links";
import { Page } from "../../components/Page";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { Time } from "../../components/Time";
import { splitAddress } from "../../lib/format";
import { usePathParams } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { type Letter, type LetterAction, useLetterActions } from "./letters";
import { Recipient } from "./Recipient";
import { StackTrace } from "./StackTrace";

function Actions({ letter, onDone }: { letter: Letter; onDone: (action: LetterAction) => void }): ReactElement {
  const { retry, discard } = useLetterActions(letter, onDone);
  return (
    <>
      <ActionButton {...retry} primary />
      <ActionButton {...discard} />
    </>
  );
}

function Details({ letter }: { letter: Letter }): ReactElement {
  const { cause } = letter;
  const similar = paths.deadLetters({ to: splitAddress(letter.to).name, code: cause.code });
  return (
    <>
      <Section
        title="Error"
        actions={
          <AppLink href={similar} fz="sm">
            Similar dead letters
          </AppLink>
        }
      >
        <Stack gap="md">
          <Group gap="xs" align="baseline">
            <ErrorCode code={cause.code} />
            <Text fw={500} flex="1 1 240px" style={{ overflowWrap: "anywhere", whiteSpace: "pre-wrap" }}>
              {cause.message}
            </Text>
          </Group>
          {cause.value !== undefined && <JsonView value={cause.value} label="Error value" />}
          <Facts
            items={[
              { label: "Recipient", value: <Recipient address={letter.to} /> },
              { label: "Sender", value: letter.from ? <Recipient address={letter.from} /> : "A client" },
              { label: "Time", value: <Time ms={letter.at_ms} mode="datetime" /> },
              { label: "Story", value: <MessageLink id={letter.id} /> },
            ]}
          />
        </Stack>
      </Section>
      <Grid>
        <Grid.Col span={{ base: 12, lg: cause.stack?.length ? 5 : 12 }} miw={0}>
          <Section title="Message">
            <JsonView value={letter.message} label="Message body" depth={3} />
          </Section>
        </Grid.Col>
        <Grid.Col span={{ base: 12, lg: 7 }} miw={0}>
          <StackTrace letter={letter} />
        </Grid.Col>
      </Grid>
    </>
  );
}

/** `letter` is the last known content, and `action` is what this tab did with it. */
function Removed({ letter, action }: { letter: Letter | undefined; action: LetterAction | undefined }): ReactElement {
  const back = <AppLink href={paths.deadLetters()}>All dead letters</AppLink>;
  if (letter && action === "retry") {
    const links = (
      <Group justify="center">
        <Recipient address={letter.to} />
        {back}
      </Group>
    );
    return (
      <EmptyState title="The message was sent again" icon={MailCheck} action={links}>
        If it fails again, it becomes a new dead letter.
      </EmptyState>
    );
  }
  return (
    <EmptyState title={action ? "The message was discarded" : "No such dead letter"} icon={MailQuestion} action={back}>
      {!action && "It may have been retried or discarded."}
    </EmptyState>
  );
}

export default function DeadLetterScreen(): ReactElement {
  const { shard, number } = usePathParams("shard", "number");
  const [done, setDone] = useState<LetterAction>();
  const query = useQuery({
    queryKey: ["dead-letters", "letter", shard, number],
    queryFn: ({ signal }) =>
      api.GET("/v1/dead-letters/{shard}/{number}", {
        params: { path: { shard: Number(shard), number: Number(number) } },
        signal,
      }),
    enabled: !done,
    refetchInterval: ({ state }) => !isStatus(state.error, 404) && POLL_MS,
  });
  const letter = query.data;
  const isRemoved = done !== undefined || isStatus(query.error, 404);
  return (
    <Page
      title={`Dead letter ${shard}/${number}`}
      breadcrumbs={[{ label: "Dead letters", href: paths.deadLetters() }]}
      actions={letter && !isRemoved && <Actions letter={letter} onDone={setDone} />}
    >
      {isRemoved ? (
        <Section>
          <Removed letter={letter} action={done} />
        </Section>
      ) : (
        <QueryState query={query}>{(data) => <Details letter={data} />}</QueryState>
      )}
    </Page>
  );
}
