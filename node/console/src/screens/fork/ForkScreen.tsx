// The screen "What if".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function ForkScreen(): ReactNode {
  return <Page title="What if" />;
}
