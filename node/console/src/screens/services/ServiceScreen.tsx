// The screen "Service".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function ServiceScreen(): ReactNode {
  return <Page title="Service" />;
}
