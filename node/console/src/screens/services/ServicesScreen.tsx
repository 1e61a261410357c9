// The screen "Services".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function ServicesScreen(): ReactNode {
  return <Page title="Services" />;
}
