// Says that the node is unreachable, and links to the same page on the other nodes.
import { Alert, Anchor, Group } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useLocation } from "@tanstack/react-router";
import { Unplug } from "lucide-react";
import { type ReactNode, useEffect, useSyncExternalStore } from "react";
import { api, reachable } from "../api/client";
import { useCan } from "../api/permissions";
import { queryClient } from "../api/queries";

async function otherNodes(): Promise<{ name: string; origin: string }[]> {
  const cluster = await api.GET("/v1/cluster");
  return cluster.nodes
    .filter((node) => node.id !== cluster.answered_by && node.state !== "silent" && /^https?:\/\//.test(node.http))
    .map((node) => ({ name: node.name, origin: node.http.replace(/\/$/, "") }));
}

function NodeLink({ name, origin }: { name: string; origin: string }): ReactNode {
  const search = useLocation({ select: (location) => location.searchStr });
  return (
    <Anchor href={origin + location.pathname + search} inherit underline="always">
      {name}
    </Anchor>
  );
}

export function ConnectionBanner(): ReactNode {
  const isReachable = useSyncExternalStore(reachable.subscribe, reachable.get);
  const { data: nodes = [] } = useQuery({
    queryKey: ["shared", "other-nodes"],
    queryFn: otherNodes,
    enabled: useCan("status"),
    refetchInterval: isReachable ? 60_000 : 2000,
    staleTime: 60_000,
  });
  useEffect(() => {
    if (isReachable) return;
    // When the node is back, repeats the queries that failed meanwhile.
    return () => void queryClient.refetchQueries({ type: "active", predicate: ({ state }) => state.error !== null });
  }, [isReachable]);
  if (isReachable) return null;
  return (
    <Alert color="red" icon={<Unplug size={16} />} title={`Cannot reach the node at ${location.host}`} mb="md">
      The console reconnects by itself. Until then, this page may be out of date.
      {nodes.length > 0 && (
        <Group gap="xs" mt={4}>
          Open this page on another node:
          {nodes.map((node) => (
            <NodeLink key={node.origin} {...node} />
          ))}
        </Group>
      )}
    </Alert>
  );
}
