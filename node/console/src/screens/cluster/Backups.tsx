// The destination, schedule and latest result of scheduled backups.
import type { ReactNode } from "react";
import { Facts } from "../../components/Facts";
import { Section } from "../../components/Section";
import { Time } from "../../components/Time";
import { formatBytes } from "../../lib/format";
import type { Cluster } from "./model";

export function Backups({ cluster: { backup } }: { cluster: Cluster }): ReactNode {
  if (!backup) return null;
  const { to, schedule, latest } = backup;
  const newest = latest && (
    <span title={latest.name}>
      <Time ms={latest.at_ms} clock="system" />, {formatBytes(latest.bytes)}
    </span>
  );
  return (
    <Section>
      <Facts
        items={[
          { label: "Latest backup", value: newest ?? "None yet" },
          { label: "Backup schedule", value: <span className="mono">{schedule}</span> },
          { label: "Backup destination", value: <span className="mono">{to}</span> },
        ]}
      />
    </Section>
  );
}
