// The error of a run, and the side effects that it left unresolved.
import { Text } from "@mantine/core";
import type { ReactNode } from "react";
import type { Schemas } from "../../../api/client";
import { ErrorCode } from "../../../components/ErrorCode";
import { JsonView } from "../../../components/JsonView";
import { StatusBadge } from "../../../components/StatusBadge";
import { formatCount } from "../../../lib/format";
import classes from "../instance.module.css";
import { LocationLink, StackTrace } from "../Location";
import type { Instance } from "../model";
import { Block, FirstBlocks } from "./Block";

export interface FailureProps {
  instance: Instance;
  error: Schemas["ErrorView"];
  /** Whether the run has continued after the error. */
  isResolved?: boolean;
}

export function Failure({ instance, error, isResolved }: FailureProps): ReactNode {
  const { code, message, stack = [], value } = error;
  return (
    <Block title={isResolved ? "Earlier error" : "Error"} aside={<ErrorCode code={code} />}>
      <Text inherit c={isResolved ? undefined : "red"} fw={500} className={classes.log} lineClamp={8}>
        {message}
      </Text>
      <StackTrace instance={instance} frames={isResolved ? stack.slice(0, 1) : stack} />
      {value !== undefined && <JsonView value={value} label="Error value" depth={1} maxHeight={160} />}
    </Block>
  );
}

export function Unresolved({ instance }: { instance: Instance }): ReactNode {
  const blocks = (instance.unresolved ?? []).map(({ kind, at, count, message }, index) => (
    <Block
      key={index}
      title={count > 1 ? `${formatCount(count)} unresolved side effects` : "Unresolved side effect"}
      aside={
        <>
          <StatusBadge status={kind} tone={kind === "undo-failed" ? "danger" : "warning"} />
          <LocationLink instance={instance} at={at} />
        </>
      }
    >
      {message}
    </Block>
  ));
  return (
    <FirstBlocks noun="side effect" limit={3}>
      {blocks}
    </FirstBlocks>
  );
}
