// The screen "Overview".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function OverviewScreen(): ReactNode {
  return <Page title="Overview" />;
}
