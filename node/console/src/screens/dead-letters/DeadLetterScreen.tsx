// The screen "Dead letter".
import type { ReactNode } from "react";
import { Page } from "../../components/Page";

export default function DeadLetterScreen(): ReactNode {
  return <Page title="Dead letter" />;
}
