// The screen "Instances".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function InstancesScreen(): ReactNode {
  return <Page title="Instances" />;
}
