// The screen "Batches".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function BatchesScreen(): ReactNode {
  return <Page title="Batches" />;
}
