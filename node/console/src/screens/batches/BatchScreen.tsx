// The screen "Batch".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function BatchScreen(): ReactNode {
  return <Page title="Batch" />;
}
