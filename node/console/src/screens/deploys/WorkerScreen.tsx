// The screen "Worker".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function WorkerScreen(): ReactNode {
  return <Page title="Worker" />;
}
