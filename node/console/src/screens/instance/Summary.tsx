// The line of facts below an instance's heading.
import { Anchor, Tooltip } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { type ReactNode, useState } from "react";
import { POLL_MS } from "../../api/queries";
import { InstanceLink, ProgramHash } from "../../components/links";
import { StatusBadge } from "../../components/StatusBadge";
import { Duration, Time } from "../../components/Time";
import { versionKind } from "../../lib/terms";
import { deployedWorkerQuery, useProgram } from "../send/program";
import classes from "./instance.module.css";
import { isRunning, type ScopeProps } from "./model";
import type { RunsQuery } from "./queries";
import { RunSelector } from "./RunSelector";

const CHILDREN_SHOWN = 2;

function Item({ label, children }: { label: string; children: ReactNode }): ReactNode {
  if (!children) return null;
  return (
    <div>
      <dt>{label}</dt>
      <dd>{children}</dd>
    </div>
  );
}

function Children({ addresses }: { addresses: string[] }): ReactNode {
  const [showsAll, setShowsAll] = useState(false);
  const shown = showsAll ? addresses : addresses.slice(0, CHILDREN_SHOWN);
  return (
    <>
      {shown.map((address) => (
        <InstanceLink key={address} address={address} />
      ))}
      {shown.length < addresses.length && (
        <Anchor component="button" inherit onClick={() => setShowsAll(true)}>
          and {addresses.length - shown.length} more
        </Anchor>
      )}
    </>
  );
}

export function Summary({ instance, scope, runs }: ScopeProps & { runs: RunsQuery }): ReactNode {
  const { name, parent, children = [] } = instance;
  const { started_ms, ended_ms, program } = scope.earlier ?? instance;
  const version = useProgram(name, program).data;
  // A worker that exists only as a child is not deployed under its own name.
  const deployed = useQuery({
    ...deployedWorkerQuery(name),
    refetchInterval: ({ state }) => (state.data ? 5 * POLL_MS : false),
  }).data?.program;
  const isOpen = !scope.earlier && isRunning(instance);
  return (
    <dl className={classes.summary}>
      <Item label="Run">
        <RunSelector instance={instance} scope={scope} runs={runs} />
      </Item>
      <Item label="Started">
        <Time ms={started_ms} mode="datetime" />
      </Item>
      <Item label={isOpen ? "Running for" : "Ran for"}>
        {(isOpen || ended_ms != null) && <Duration from={started_ms} to={ended_ms} />}
      </Item>
      {program && (
        <Item label="Program">
          <ProgramHash hash={program} worker={deployed && name} />
          {version && <span>{versionKind(version)}</span>}
          {deployed && deployed !== program && (
            <Tooltip
              label={`The deployed program is ${deployed.slice(0, 8)}. A run keeps its program until it is migrated.`}
            >
              <span>
                <StatusBadge status="outdated" tone={instance.status === "completed" ? "neutral" : "warning"} />
              </span>
            </Tooltip>
          )}
        </Item>
      )}
      <Item label="Shard">{instance.node ? `${instance.shard} on ${instance.node}` : String(instance.shard)}</Item>
      <Item label="Parent">{parent && <InstanceLink address={parent} />}</Item>
      <Item label="Children">{children.length > 0 && <Children addresses={children} />}</Item>
    </dl>
  );
}
