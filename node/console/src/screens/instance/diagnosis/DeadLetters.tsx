// The messages to an instance that could not be processed.
import { useQuery } from "@tanstack/react-query";
import { RotateCw } from "lucide-react";
import type { ReactNode } from "react";
import { api, type Schemas } from "../../../api/client";
import { useCan } from "../../../api/permissions";
import { useAction } from "../../../api/useAction";
import { ActionButton } from "../../../components/ActionButton";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { ErrorCode } from "../../../components/ErrorCode";
import { JsonPreview } from "../../../components/JsonView";
import { AppLink } from "../../../components/links";
import { Time } from "../../../components/Time";
import { troupe } from "../../../lib/command";
import { paths } from "../../../lib/paths";
import { usePastStep } from "../../past";
import classes from "../instance.module.css";
import { addressOf, IN_THE_PAST, type Instance } from "../model";
import { Block } from "./Block";

const SHOWN = 2;

function DeadLetter({ letter }: { letter: Schemas["DeadLetterView"] }): ReactNode {
  const { shard, number, message, cause, at_ms } = letter;
  const name = `${shard}/${number}`;
  const retry = useAction(
    () => api.POST("/v1/dead-letters/{shard}/{number}/retry", { params: { path: { shard, number } } }),
    {
      success: `Retried dead letter ${name}`,
    },
  );
  const isPast = usePastStep() !== undefined;
  return (
    <Block
      title={<AppLink href={paths.deadLetter(shard, number)}>Dead letter {name}</AppLink>}
      aside={
        <>
          <ErrorCode code={cause.code} />
          <Time ms={at_ms} />
        </>
      }
      actions={
        <ActionButton
          size="xs"
          label="Retry message"
          icon={RotateCw}
          permission="operate"
          command={troupe("dead-letters", "retry", name)}
          disabledReason={isPast && IN_THE_PAST}
          onAction={() => retry.mutateAsync()}
        />
      }
    >
      <JsonPreview value={message} maxLength={150} />
    </Block>
  );
}

export function DeadLetters({ instance }: { instance: Instance }): ReactNode {
  const to = addressOf(instance);
  const { data, error, refetch } = useQuery({
    // The search can be slow, so it is repeated only when the run or its error changes.
    queryKey: ["instance", instance.name, instance.key, "dead-letters", instance.run, instance.status, instance.error],
    queryFn: ({ signal }) => api.GET("/v1/dead-letters", { params: { query: { to, limit: SHOWN + 1 } }, signal }),
    enabled: useCan("read"),
    placeholderData: (previous) => previous,
  });
  if (!data) {
    return (
      error && (
        <Block title="Dead letters">
          <ErrorAlert error={error} onRetry={refetch} />
        </Block>
      )
    );
  }
  return (
    <>
      {data.dead_letters.slice(0, SHOWN).map((letter) => (
        <DeadLetter key={`${letter.shard}/${letter.number}`} letter={letter} />
      ))}
      {data.dead_letters.length > SHOWN && (
        <div className={classes.block}>
          <AppLink href={paths.deadLetters({ to })}>Show all dead letters to this instance</AppLink>
        </div>
      )}
    </>
  );
}
