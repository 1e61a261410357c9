// Says that results are incomplete while the cluster indexes existing data.
import { Alert } from "@mantine/core";
import { Hourglass } from "lucide-react";
import type { ReactElement } from "react";

export function IndexingNotice(): ReactElement {
  return (
    <Alert color="blue" role="status" radius={0} py="xs" icon={<Hourglass size={16} />}>
      The cluster is indexing existing instances after an upgrade. Some are missing here until it finishes.
    </Alert>
  );
}
