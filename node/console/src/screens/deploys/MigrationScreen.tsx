// The screen "Migration".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function MigrationScreen(): ReactNode {
  return <Page title="Migration" />;
}
