// The hosts that workers have written to, and that their manifests do not declare.
import { Alert, Code, List, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { TriangleAlert } from "lucide-react";
import type { ReactElement } from "react";
import { problemsQuery } from "./problems";

/** Shows nothing if there are none. `Failures` reports an error of the query. */
export function UndeclaredHosts(): ReactElement | null {
  const entries = useQuery(problemsQuery).data?.undeclared_hosts ?? [];
  if (entries.length === 0) return null;
  return (
    <Alert color="yellow" role="note" title="Undeclared hosts" icon={<TriangleAlert size={16} />}>
      <Text size="sm" mb={4}>
        A write to these hosts that gets no definite answer suspends its run. Add each to <Code>hosts</Code> in the
        manifest: with <Code>true</Code> if it honours idempotency keys or a repetition is harmless, and otherwise with{" "}
        <Code>false</Code>.
      </Text>
      <List size="sm" spacing={4} style={{ overflowWrap: "anywhere" }}>
        {[...new Set(entries.map((it) => it.host))].map((host) => (
          <List.Item key={host}>
            <Code>{`"${host}": { "idempotent": true }`}</Code> for{" "}
            {entries
              .filter((it) => it.host === host)
              .map((it) => it.worker)
              .join(", ")}
          </List.Item>
        ))}
      </List>
    </Alert>
  );
}
