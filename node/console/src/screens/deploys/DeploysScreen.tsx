// The screen "Deploys".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function DeploysScreen(): ReactNode {
  return <Page title="Deploys" />;
}
