// The screen "New deploy".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function NewDeployScreen(): ReactNode {
  return <Page title="New deploy" />;
}
