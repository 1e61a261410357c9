// The open waits of a run with their stacks, and the sources of a reactive function.
import { Text } from "@mantine/core";
import type { ReactNode } from "react";
import type { Schemas } from "../../../api/client";
import { ErrorText } from "../../../components/ErrorAlert";
import { JsonView } from "../../../components/JsonView";
import { InstanceLink } from "../../../components/links";
import { Time } from "../../../components/Time";
import { StackTrace } from "../Location";
import type { Instance } from "../model";
import { Block, FirstBlocks } from "./Block";

/** Describes a wait, with a link if it waits for another instance. */
function WaitTitle({ text, instance }: { text: string; instance: Instance }): ReactNode {
  const target = instance.waits_for?.find((address) => text.endsWith(` ${address}`));
  return (
    <>
      Waits for <ErrorText text={target ? text.slice(0, -target.length) : text} />
      {target && <InstanceLink address={target} />}
    </>
  );
}

export function Waits({ instance }: { instance: Instance }): ReactNode {
  const { waits = [], stacks = [] } = instance;
  const blocks = waits.map(({ waits_for, at, until_ms }, index) => {
    // A workflow or actor has one stack for each wait, in the same order. A command tree has none.
    const stack = stacks[index];
    const frames = stack?.frames.map((frame) => ({ ...frame.at, function: frame.function })) ?? (at ? [at] : []);
    const aside = (
      <>
        {until_ms != null && (
          <Text span inherit c="dimmed">
            until <Time ms={until_ms} mode="datetime" />
          </Text>
        )}
        {stack?.caller && (
          <Text span inherit c="dimmed">
            called by <InstanceLink address={stack.caller} />
          </Text>
        )}
      </>
    );
    return (
      <Block key={index} title={<WaitTitle text={waits_for} instance={instance} />} aside={aside}>
        <StackTrace instance={instance} frames={frames} />
      </Block>
    );
  });
  return (
    <FirstBlocks noun="wait" limit={3}>
      {blocks}
    </FirstBlocks>
  );
}

export function Sources({ computed }: { computed: Schemas["ReactiveView"] }): ReactNode {
  const hasFailed = computed.error !== undefined;
  return (
    <>
      <Block title={hasFailed ? "Error" : "Value"}>
        <JsonView value={hasFailed ? computed.error : computed.value} maxHeight={160} />
      </Block>
      <FirstBlocks noun="source" limit={3}>
        {computed.sources.map(({ source, version }) => (
          <Block
            key={source}
            title={`Reads ${source}`}
            aside={
              <Text span inherit c="dimmed">
                {version == null ? (
                  "no value yet"
                ) : source.startsWith("clock ") ? (
                  <Time ms={version} mode="datetime" />
                ) : (
                  `version ${version}`
                )}
              </Text>
            }
          />
        ))}
      </FirstBlocks>
    </>
  );
}
