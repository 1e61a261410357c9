// The screen "Cluster".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function ClusterScreen(): ReactNode {
  return <Page title="Cluster" />;
}
