// Links from stack traces and script locations to the Source tab.
import { Text } from "@mantine/core";
import type { ReactNode } from "react";
import { SourceLine } from "../../components/links";
import { useUrlState } from "../../lib/navigation";
import classes from "./instance.module.css";
import { type Instance, type Location, parseLocation, sourceHref } from "./model";

export interface LocationLinkProps {
  instance: Instance;
  /** A location, or `FILE:LINE`. */
  at: Location | string;
  text?: string;
}

export function LocationLink({ instance, at, text }: LocationLinkProps): ReactNode {
  const [{ run }] = useUrlState();
  const location = typeof at === "string" ? parseLocation(at) : at;
  if (!location) return typeof at === "string" && <span className="mono">{at}</span>;
  return (
    <SourceLine file={location.file} line={location.line} text={text} href={sourceHref(instance, location, run)} />
  );
}

export interface Frame extends Location {
  function?: string;
  text?: string;
}

/** A stack, innermost frame first. */
export function StackTrace({ instance, frames }: { instance: Instance; frames: Frame[] }): ReactNode {
  if (frames.length === 0) return null;
  return (
    <ol className={classes.stack} aria-label="Stack">
      {frames.map((frame, index) => (
        <li key={index}>
          <Text span inherit c="dimmed">
            at{" "}
          </Text>
          {frame.function && frame.function !== "(anonymous)" && `${frame.function} `}
          <LocationLink instance={instance} at={frame} text={frame.text} />
        </li>
      ))}
    </ol>
  );
}
