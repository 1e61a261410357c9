// The screen "Instance".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function InstanceScreen(): ReactNode {
  return <Page title="Instance" />;
}
