// The building blocks of the diagnosis panel.
import { Anchor, Group, Text } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { plural } from "../../../lib/format";
import classes from "../instance.module.css";

export interface BlockProps {
  title: ReactNode;
  /** Shown beside the title. */
  aside?: ReactNode;
  actions?: ReactNode;
  children?: ReactNode;
}

export function Block({ title, aside, actions, children }: BlockProps): ReactNode {
  return (
    <div className={classes.block}>
      <Group justify="space-between" gap={8}>
        <Group gap="2px 8px" miw={0}>
          <Text component="h3" size="sm" fw={600}>
            {title}
          </Text>
          {aside}
        </Group>
        {actions && <Group gap={6}>{actions}</Group>}
      </Group>
      {children}
    </div>
  );
}

/** Shows the first few blocks, and the others on request. */
export function FirstBlocks({
  noun,
  limit,
  children,
}: {
  noun: string;
  limit: number;
  children: ReactNode[];
}): ReactNode {
  const [showsAll, setShowsAll] = useState(false);
  if (children.length <= limit) return children;
  return (
    <>
      {showsAll ? children : children.slice(0, limit)}
      <div className={classes.block}>
        <Anchor component="button" size="sm" ta="left" aria-expanded={showsAll} onClick={() => setShowsAll(!showsAll)}>
          {showsAll ? `Show fewer ${noun}s` : `Show ${plural(children.length - limit, `more ${noun}`)}`}
        </Anchor>
      </div>
    </>
  );
}
